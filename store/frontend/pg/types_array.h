/* The types of arrays. */
#ifndef STORE_FRONTEND_TYPES_ARRAY_H
#define STORE_FRONTEND_TYPES_ARRAY_H

#include <stdint.h>

uint32_t array_of(uint32_t element);  /* int8 -> int8[]; what has no arrays here: text[] */
uint32_t array_element(uint32_t oid); /* int8[] -> int8; 0: no array */

#endif
