/* SQLite's INTEGER and REAL have 8 bytes, and PostgreSQL's have 4. An import declares such columns so that both agree. */
#ifndef SHELL_STORE_WIDEN_H
#define SHELL_STORE_WIDEN_H

#include "core/base/str.h"

/* The type that takes the place of a declared one; static. nullptr: it stays. */
[[nodiscard]] const char *widen_type(const char *declared);

/* Append a stored statement. If it creates a table of the sqlite dialect, its columns get those types. */
void widen_statement(struct buf *out, const char *sql);

#endif
