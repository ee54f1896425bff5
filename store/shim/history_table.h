/* The tables that hold the histories: adding a commit within the limit, and following schema changes. Inside the history. */
#ifndef STORE_HISTORY_TABLE_H
#define STORE_HISTORY_TABLE_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

/* One row of a history. The texts are borrowed. */
struct history_entry {
	const char *user, *operation, *old_row, *new_row, *types; /* a row may be nullptr */
	int64_t ordinal;
};

#define HISTORY_TOO_LARGE "{\"cause\":\"too much data\"}" /* the new_row of HISTORY_REREAD */

[[nodiscard]] size_t history_entry_bytes(const struct history_entry *entry);

[[nodiscard]] int history_table_find(sqlite3 *db, const char *table, bool *ret_has_history);

/* Adds one commit's entries, of which there is at least one, and deletes the oldest commits that exceed the limit. */
[[nodiscard]] int history_table_append(sqlite3 *db, const char *table, int64_t revision, const char *time,
                                       const struct history_entry *entries, size_t count);

/* The tables of the schema. Zero-initialized is empty. */
struct history_schema {
	struct history_schema_table *tables;
	size_t count;
};
[[nodiscard]] int history_schema_read(sqlite3 *db, struct history_schema *ret); /* end it also after an error */
void history_schema_done(struct history_schema *schema);

/* Renames and drops histories as their tables were since `before`, and calls cb for each table with a history whose definition
 * has changed. is_new: it had no history under this name. */
typedef void history_changed_cb(void *arg, const char *table, bool is_new);
[[nodiscard]] int history_schema_follow(sqlite3 *db, const struct history_schema *before, history_changed_cb *cb, void *arg);

#endif
