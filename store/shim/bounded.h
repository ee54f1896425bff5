/* json_patch() and unhex() can compute for minutes within one instruction, where nothing can interrupt them. These refuse
 * such arguments, and pass all others to SQLite's own functions on a second connection. */
#ifndef STORE_BOUNDED_H
#define STORE_BOUNDED_H

#include <sqlite3.h>

int bounded_register(sqlite3 *db); /* returns SQLite's code */

#endif
