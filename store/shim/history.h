/* The history of a table (docs/adr/0127-history-and-row-watches.md). The table HISTORY_PREFIX + its name is the switch and
 * holds the changes. They are collected in memory while a transaction runs, and written just before its commit, when the
 * revision is known. For dqlite's connections; any thread that holds the connection. Functions that return int return SQLite's
 * codes. */
#ifndef STORE_HISTORY_H
#define STORE_HISTORY_H

#include "core/base/str.h"

#include <sqlite3.h>
#include <stdint.h>

#define HISTORY_PREFIX      "mha_history_"
#define HISTORY_AUTHOR_SIZE 64

/* Beyond these, changes are replaced by a row that tells watchers to reread. One commit also gets at most half of a history. */
#define HISTORY_ROW_MAX_BYTES    (1 << 20)
#define HISTORY_COMMIT_MAX_BYTES (4 << 20)

/* A format of sqlite3_mprintf, for the table's name and its limit. The columns behind new_row are the store's own:
 *   is_last         of its commit in this table
 *   types           a letter for each value of old_row, then of new_row (history_row.h)
 *   complete_since  the latest revision, up to this row, at which watchers had to reread
 *   end_bytes       the size of all rows that were ever added, up to this one */
#define HISTORY_DEFINITION                                                                                                     \
	"CREATE TABLE \"%w\" (revision BIGINT NOT NULL, ordinal INTEGER NOT NULL, changed_at TIMESTAMPTZ NOT NULL,"            \
	" user_name TEXT NOT NULL, operation TEXT NOT NULL, old_row JSON, new_row JSON, is_last BOOLEAN NOT NULL,"             \
	" types TEXT NOT NULL, complete_since BIGINT NOT NULL, end_bytes BIGINT NOT NULL, max_bytes BIGINT AS (%lld),"         \
	" PRIMARY KEY (revision, ordinal)) WITHOUT ROWID"
#define HISTORY_REREAD "reread" /* an operation */

/* Must precede the COMMIT of a transaction that has run a statement with an author, or that COMMIT fails. The parameter is the
 * commit's revision. */
#define HISTORY_FUNCTION "mha_record"
#define HISTORY_WRITE    "SELECT 1 WHERE " HISTORY_FUNCTION "(?) IS NOT NULL"

/* The same for a transaction that has replaced rows without recording them: every history tells its watchers to reread, or is
 * dropped if its table is gone. With revision 0, each history takes one that no commit has. */
#define HISTORY_INTERRUPT(cause) "SELECT 1 WHERE " HISTORY_FUNCTION "(?, '" cause "') IS NOT NULL"

/* The table whose history has this name, within `name`; nullptr: it is no such name. */
[[nodiscard]] const char *history_table_of(const char *name);

/* For each connection that dqlite opens. */
[[nodiscard]] int history_register(sqlite3 *db);

/* is_float4 tells whether a column of the table with this definition has PostgreSQL's type real. Until this call, none has. */
void history_set_float4_test(bool (*is_float4)(const char *definition, const char *column));

/* --- statements that can write a table with a history --- */

struct history_author {
	char user[HISTORY_AUTHOR_SIZE];
	bool is_ddl;
};

/* Puts the author into the mark with which sql ends (interrupt.h), and finds it in a statement's text. */
void history_sign(struct buf *sql, const char *user, bool is_ddl);
[[nodiscard]] bool history_signature(const char *sql, struct history_author *ret);

/* Before it is compiled: SQLite would otherwise empty a table without visiting its rows. */
void history_prepare(sqlite3 *db);

/* Around its run, inside a transaction. After an error of either, it has failed and must be rolled back. */
[[nodiscard]] int history_begin_statement(sqlite3 *db, const struct history_author *author);
[[nodiscard]] int history_end_statement(sqlite3 *db, bool has_succeeded);

/* For every statement that has succeeded, since it may be about a savepoint. */
void history_note_statement(sqlite3_stmt *stmt);

/* What HISTORY_WRITE would write now. */
[[nodiscard]] size_t history_pending_bytes(sqlite3 *db);

#endif
