/* LIKE and GLOB, with SQLite's results. SQLite's own take the product of the two lengths within one instruction, where nothing
 * can interrupt them. Its planner does not use an index for these: the front end adds the range (text/glob_sql.h). */
#ifndef STORE_LIKE_H
#define STORE_LIKE_H

#include <sqlite3.h>

int like_register(sqlite3 *db); /* returns SQLite's code */

#endif
