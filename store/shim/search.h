/* instr(), replace() and the trim functions, with SQLite's results. SQLite's own take quadratic time within one instruction,
 * where nothing can interrupt them. */
#ifndef STORE_SEARCH_H
#define STORE_SEARCH_H

#include <sqlite3.h>

int search_register(sqlite3 *db); /* returns SQLite's code */

#endif
