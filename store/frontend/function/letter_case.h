/* The simple case mappings of Unicode 14.0. Indexes and generated columns hold their results, so they never change, and no
 * library of the host is asked. */
#ifndef STORE_FRONTEND_LETTER_CASE_H
#define STORE_FRONTEND_LETTER_CASE_H

#include <stdint.h>

[[nodiscard]] uint32_t letter_case_lower(uint32_t code);
[[nodiscard]] uint32_t letter_case_upper(uint32_t code);

#endif
