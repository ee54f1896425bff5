/* Result columns, as dqlite may see them. It gets their names and declared types from our hooks (dqlite_hooks.h).
 *
 * Declared types: dqlite converts a value by them and aborts the process on one that it does not expect (a REAL under DATETIME,
 * a text under BOOLEAN). It is told that there are none, and sends every value as it is stored.
 *
 * Names: dqlite repeats them in front of each batch of rows, and ends a batch at a fixed size. Names that fill it leave room
 * for no row, and it would send names for ever. It is told seven characters at the most. */
#ifndef STORE_COLUMN_H
#define STORE_COLUMN_H

#define COLUMN_SHORT_SIZE 8

/* What still leaves room for a row in the 4 kB batches of release 0.5, which may be the leader. */
#define COLUMN_MAX_COUNT 500

/* The name that dqlite is told: the same when it is short, else a hash of it. It is the same for every compilation of a
 * statement. Returns ret. */
const char *column_short_name(const char *name, char ret[COLUMN_SHORT_SIZE]);

#endif
