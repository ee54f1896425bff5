/* Whose value opens doors: for texts that leave a host, and for what is shown to many. */
#ifndef BASE_SECRET_H
#define BASE_SECRET_H

#include <stdbool.h>
#include <stddef.h>

/* Does name[len] stand for a password, a key, a token? */
bool secret_is_name(const char *name, size_t len);

/* The same for a setting: commands and connection strings may have such things in them. */
bool secret_is_setting(const char *name, size_t len);

#endif
