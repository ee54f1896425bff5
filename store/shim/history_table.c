#include "store/shim/history_table.h"

#include "core/base/try.h"
#include "core/sql/token.h"
#include "store/shim/connection.h"
#include "store/shim/history.h"
#include "store/shim/interrupt.h"

#include <stdarg.h>
#include <string.h>
#include <sys/param.h>

#define ENTRY_OVERHEAD_BYTES 64         /* its numbers, its time and its cell */
#define TRIM_BYTES           (32 << 10) /* deleted beyond the need, so that few commits write the oldest pages */

/* The format is sqlite3_mprintf's. */
static int prepare(sqlite3 *db, sqlite3_stmt **ret, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	AUTO(sqlite3_free_local) char *sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	return sql != nullptr ? sqlite3_prepare_v2(db, sql, -1, ret, nullptr) : SQLITE_NOMEM;
}

static int execute(sqlite3 *db, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	AUTO(sqlite3_free_local) char *sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	return sql != nullptr ? sqlite3_exec(db, sql, nullptr, nullptr, nullptr) : SQLITE_NOMEM;
}

int history_table_find(sqlite3 *db, const char *table, bool *ret_has_history)
{
	AUTO(buf_done) struct buf name = {};

	buf_printf(&name, HISTORY_PREFIX "%s", table);
	int rc = sqlite3_table_column_metadata(db, "main", name.data, nullptr, nullptr, nullptr, nullptr, nullptr, nullptr);
	if (rc != SQLITE_OK && rc != SQLITE_ERROR)
		return rc;
	*ret_has_history = rc == SQLITE_OK;
	return SQLITE_OK;
}

/* --- adding --- */

/* What the last row says; all 0 if there is none. */
struct tail {
	int64_t revision, complete_since, end_bytes, max_bytes;
	int64_t first_end_bytes; /* of the first row */
};

static int read_tail(sqlite3 *db, const char *table, struct tail *ret)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *query = nullptr;

	TRY(prepare(db, &query,
	            "SELECT revision, complete_since, end_bytes, max_bytes,"
	            " (SELECT end_bytes FROM \"" HISTORY_PREFIX "%w\" ORDER BY revision, ordinal LIMIT 1)"
	            " FROM \"" HISTORY_PREFIX "%w\" ORDER BY revision DESC, ordinal DESC LIMIT 1",
	            table, table));
	*ret = (struct tail){};
	if (sqlite3_step(query) == SQLITE_ROW)
		*ret = (struct tail){sqlite3_column_int64(query, 0), sqlite3_column_int64(query, 1),
		                     sqlite3_column_int64(query, 2), sqlite3_column_int64(query, 3),
		                     sqlite3_column_int64(query, 4)};
	return sqlite3_reset(query);
}

size_t history_entry_bytes(const struct history_entry *entry)
{
	size_t bytes = ENTRY_OVERHEAD_BYTES + strlen(entry->user) + strlen(entry->types);

	if (entry->old_row != nullptr)
		bytes += strlen(entry->old_row);
	if (entry->new_row != nullptr)
		bytes += strlen(entry->new_row);
	return bytes;
}

/* Moves t behind the row. */
static int insert(sqlite3_stmt *stmt, struct tail *t, const struct history_entry *entry, bool is_last)
{
	if (strcmp(entry->operation, HISTORY_REREAD) == 0)
		t->complete_since = t->revision;
	t->end_bytes += (int64_t)history_entry_bytes(entry);

	TRY(sqlite3_bind_int64(stmt, 1, t->revision));
	TRY(sqlite3_bind_int64(stmt, 2, entry->ordinal));
	TRY(sqlite3_bind_text(stmt, 3, entry->user, -1, SQLITE_STATIC));
	TRY(sqlite3_bind_text(stmt, 4, entry->operation, -1, SQLITE_STATIC));
	TRY(sqlite3_bind_text(stmt, 5, entry->old_row, -1, SQLITE_STATIC));
	TRY(sqlite3_bind_text(stmt, 6, entry->new_row, -1, SQLITE_STATIC));
	TRY(sqlite3_bind_int(stmt, 7, is_last));
	TRY(sqlite3_bind_text(stmt, 8, entry->types, -1, SQLITE_STATIC));
	TRY(sqlite3_bind_int64(stmt, 9, t->complete_since));
	TRY(sqlite3_bind_int64(stmt, 10, t->end_bytes));
	(void)sqlite3_step(stmt);
	return sqlite3_reset(stmt);
}

/* Whole commits go, and never the last one, from which watchers resume. The search visits only rows that are deleted. */
static int trim(sqlite3 *db, const char *table, const struct tail *t)
{
	if (t->max_bytes == 0 || t->end_bytes - t->first_end_bytes <= t->max_bytes)
		return SQLITE_OK;

	int64_t kept_bytes = t->max_bytes - MIN(TRIM_BYTES, t->max_bytes / 8);
	return execute(db,
	               "DELETE FROM \"" HISTORY_PREFIX
	               "%w\" WHERE revision <= min(%lld, (SELECT revision FROM \"" HISTORY_PREFIX
	               "%w\" WHERE end_bytes > %lld ORDER BY revision, ordinal LIMIT 1))",
	               table, (long long)t->revision - 1, table, (long long)(t->end_bytes - kept_bytes));
}

int history_table_append(sqlite3 *db, const char *table, int64_t revision, const char *time,
                         const struct history_entry *entries, size_t count)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *stmt = nullptr;
	struct history_entry reread = {entries[0].user, HISTORY_REREAD, nullptr, HISTORY_TOO_LARGE, "", entries[0].ordinal};
	size_t bytes = 0, largest = 0;
	struct tail t;

	TRY(read_tail(db, table, &t));
	if (revision == 0) /* the last one that its generation could have */
		revision = t.revision | UINT32_MAX;

	/* Only rows from another cluster's backup can be ahead. They would hide the new ones from the watchers. */
	if (t.revision >= revision) {
		TRY(execute(db, "DELETE FROM \"" HISTORY_PREFIX "%w\" WHERE revision >= %lld", table, (long long)revision));
		TRY(read_tail(db, table, &t));
		t.complete_since = revision;
	}
	t.revision = revision;

	/* One commit must not displace the whole history. */
	for (size_t i = 0; i < count; i++) {
		size_t entry_bytes = history_entry_bytes(&entries[i]);

		bytes += entry_bytes;
		if (entry_bytes > largest)
			reread.user = entries[i].user;
		largest = MAX(largest, entry_bytes);
	}
	if (t.max_bytes != 0 && (int64_t)bytes > t.max_bytes / 2) {
		entries = &reread;
		count = 1;
	}

	TRY(prepare(db, &stmt, "INSERT INTO \"" HISTORY_PREFIX "%w\" VALUES (?, ?, %Q, ?, ?, ?, ?, ?, ?, ?, ?)", table, time));
	for (size_t i = 0; i < count; i++)
		TRY(insert(stmt, &t, &entries[i], i + 1 == count));
	return trim(db, table, &t);
}

/* --- schema changes --- */

struct history_schema_table {
	char *name, *definition;
	int64_t root_page;
};

int history_schema_read(sqlite3 *db, struct history_schema *ret)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *query = nullptr;

	TRY(prepare(db, &query,
	            INTERRUPT_GUEST "SELECT name, sql, rootpage FROM sqlite_master WHERE type = 'table' AND rootpage > 0"));
	while (sqlite3_step(query) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(query, 0);
		const char *definition = (const char *)sqlite3_column_text(query, 1);

		if (name == nullptr || definition == nullptr)
			return SQLITE_NOMEM;
		ret->tables = mem_resize(ret->tables, (ret->count + 1) * sizeof(*ret->tables));
		ret->tables[ret->count++] =
		        (struct history_schema_table){mem_strdup(name), mem_strdup(definition), sqlite3_column_int64(query, 2)};
	}
	return sqlite3_reset(query);
}

void history_schema_done(struct history_schema *schema)
{
	for (size_t i = 0; i < schema->count; i++) {
		free(schema->tables[i].name);
		free(schema->tables[i].definition);
	}
	free(schema->tables);
	*schema = (struct history_schema){};
}

static const struct history_schema_table *find(const struct history_schema *schema, const char *name)
{
	for (size_t i = 0; i < schema->count; i++)
		if (sqlite3_stricmp(schema->tables[i].name, name) == 0)
			return &schema->tables[i];
	return nullptr;
}

/* A renamed table keeps its pages. One that was rebuilt can get those of a dropped one, but its name is not new. */
static const struct history_schema_table *find_renamed(const struct history_schema *before, const struct history_schema *after,
                                                       const struct history_schema_table *old)
{
	for (size_t i = 0; old != nullptr && i < after->count; i++)
		if (after->tables[i].root_page == old->root_page && find(before, after->tables[i].name) == nullptr)
			return &after->tables[i];
	return nullptr;
}

/* Comments hold notes, such as privileges, which do not concern a watcher. */
static bool is_same_definition(const char *a, const char *b)
{
	const char *a_end = a + strlen(a), *b_end = b + strlen(b);
	struct token x = token_next_solid(a, a_end), y = token_next_solid(b, b_end);

	while (x.kind != TOKEN_END && x.len == y.len && memcmp(x.at, y.at, x.len) == 0) {
		x = token_next_solid(x.at + x.len, a_end);
		y = token_next_solid(y.at + y.len, b_end);
	}
	return x.kind == TOKEN_END && y.kind == TOKEN_END;
}

/* By a detour, since the names may differ only in case. */
static int rename_history(sqlite3 *db, const char *history, const char *table)
{
	TRY(execute(db, INTERRUPT_GUEST "ALTER TABLE \"%w\" RENAME TO mha_renamed", history));
	return execute(db, INTERRUPT_GUEST "ALTER TABLE mha_renamed RENAME TO \"" HISTORY_PREFIX "%w\"", table);
}

int history_schema_follow(sqlite3 *db, const struct history_schema *before, history_changed_cb *cb, void *arg)
{
	AUTO(history_schema_done) struct history_schema after = {};

	TRY(history_schema_read(db, &after));
	for (size_t i = 0; i < after.count; i++) {
		const char *history = after.tables[i].name, *name = history_table_of(history);

		if (name == nullptr)
			continue;
		const struct history_schema_table *old = find(before, name), *table = find(&after, name);
		if (table == nullptr)
			table = find_renamed(before, &after, old);

		if (table == nullptr) {
			TRY(execute(db, INTERRUPT_GUEST "DROP TABLE \"%w\"", history));
		} else if (strcmp(table->name, name) != 0) {
			TRY(rename_history(db, history, table->name));
			cb(arg, table->name, true);
		} else if (old == nullptr || find(before, history) == nullptr) {
			cb(arg, name, true);
		} else if (old->root_page != table->root_page || !is_same_definition(old->definition, table->definition) ||
		           strcmp(find(before, history)->definition, after.tables[i].definition) != 0) {
			cb(arg, name, false);
		}
	}
	return SQLITE_OK;
}
