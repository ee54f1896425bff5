#include "store/backup/restore_load.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "store/dq/names.h"
#include "store/shim/connection.h"
#include "store/shim/memory_limit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_VALUES 2000
#define BATCH_BYTES  ((size_t)1 << 20)
#define TX_BYTES     ((size_t)4 << 20)
#define LOAD_COPIES  2 /* the new database, and Raft's log of it */

struct load {
	sqlite3 *from;
	struct dq_sync *to;
	struct restore_progress *progress;
	struct restore_kept kept;
	size_t tx_bytes; /* written since BEGIN; 0: no transaction is open */
	struct err *e;
};

/* --- transactions --- */

static int commit(struct load *l)
{
	if (l->tx_bytes == 0 || l->kept.present != NULL)
		return 0;
	l->tx_bytes = 0;
	return dq_sync_exec(l->to, "COMMIT", NULL, 0, l->e);
}

static int ensure_transaction(struct load *l)
{
	if (l->progress->is_cancelled)
		return err_set(l->e, ERR_REFUSED, "the restore was cancelled");
	if (l->kept.present != NULL)
		return ERR_OK;
	if (l->tx_bytes >= TX_BYTES)
		TRY(commit(l));
	if (l->tx_bytes == 0) {
		TRY(dq_sync_exec(l->to, "BEGIN IMMEDIATE", NULL, 0, l->e));
		l->tx_bytes = 1;
	}
	return ERR_OK;
}

/* --- rows --- */

/* Rows on their way: one INSERT of many. The values borrow from `copies`. */
struct batch {
	struct buf head; /* INSERT INTO "t" (...) VALUES */
	struct buf values;
	bool is_delete; /* the head is DELETE ... IN (, and the values are rowids */
	struct dq_value params[BATCH_VALUES];
	size_t offsets[BATCH_VALUES]; /* of texts and blobs, in copies */
	size_t count, rows;
	struct buf copies;
};

static void batch_free(struct batch *b)
{
	buf_done(&b->head);
	buf_done(&b->values);
	buf_done(&b->copies);
	free(b);
}

DEFINE_RELEASE(struct batch *, batch_free)

static int flush(struct load *l, struct batch *b)
{
	AUTO(buf_done) struct buf sql = {};

	if (b->rows == 0)
		return ERR_OK;
	TRY(ensure_transaction(l));
	for (size_t i = 0; i < b->count; i++)
		if (b->params[i].type == DQ_TEXT || b->params[i].type == DQ_BLOB)
			b->params[i].u.s.data = b->copies.data + b->offsets[i];
	buf_add(&sql, b->head.data, b->head.len);
	buf_add(&sql, b->values.data, b->values.len);
	if (b->is_delete)
		buf_puts(&sql, ")");
	TRY(dq_sync_exec(l->to, sql.data, b->params, b->count, l->e));

	l->tx_bytes += sql.len + b->copies.len;
	atomic_fetch_add(&l->progress->rows, (int64_t)b->rows);
	b->rows = b->count = 0;
	buf_clear(&b->values);
	buf_clear(&b->copies);
	return ERR_OK;
}

/* One value: a parameter, or what a parameter cannot carry spelled out. */
static void add_value(struct batch *b, sqlite3_stmt *st, int column)
{
	struct dq_value *v = &b->params[b->count];
	int type = sqlite3_column_type(st, column);
	const void *data = type == SQLITE_TEXT   ? (const void *)sqlite3_column_text(st, column)
	                   : type == SQLITE_BLOB ? sqlite3_column_blob(st, column)
	                                         : NULL;
	size_t len = (size_t)sqlite3_column_bytes(st, column);

	if (type == SQLITE_NULL || (type == SQLITE_BLOB && len == 0)) {
		buf_puts(&b->values, type == SQLITE_NULL ? "NULL" : "x''");
		return;
	}
	if (type == SQLITE_INTEGER) {
		v->type = DQ_INTEGER;
		v->u.i = sqlite3_column_int64(st, column);
	} else if (type == SQLITE_FLOAT) {
		v->type = DQ_FLOAT;
		v->u.f = sqlite3_column_double(st, column);
	} else {
		/* On the wire a text ends with its first NUL. */
		/* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): what has a length has data */
		bool is_whole = type == SQLITE_BLOB || len == 0 || memchr(data, 0, len) == NULL;

		v->type = type == SQLITE_TEXT && is_whole ? DQ_TEXT : DQ_BLOB;
		v->u.s.len = len;
		b->offsets[b->count] = b->copies.len;
		buf_add(&b->copies, data, len);
		buf_add(&b->copies, "", 1);
		if (!is_whole) {
			buf_puts(&b->values, "CAST(? AS TEXT)");
			b->count++;
			return;
		}
	}
	buf_puts(&b->values, "?");
	b->count++;
}

static int add_row(struct load *l, struct batch *b, sqlite3_stmt *st)
{
	int columns = b->is_delete ? 1 : sqlite3_column_count(st);

	if (b->count + (size_t)columns > BATCH_VALUES || b->copies.len > BATCH_BYTES)
		TRY(flush(l, b));
	buf_puts(&b->values, b->rows++ == 0 ? "(" : ",(");
	for (int i = 0; i < columns; i++) {
		if (i > 0)
			buf_puts(&b->values, ",");
		add_value(b, st, i);
	}
	buf_puts(&b->values, ")");
	return ERR_OK;
}

static bool is_same_value(sqlite3_value *a, sqlite3_value *b)
{
	int type = sqlite3_value_type(a), bytes;

	if (type != sqlite3_value_type(b))
		return false;
	if (type == SQLITE_INTEGER)
		return sqlite3_value_int64(a) == sqlite3_value_int64(b);
	if (type == SQLITE_FLOAT)
		return sqlite3_value_double(a) == sqlite3_value_double(b);
	bytes = sqlite3_value_bytes(a);
	if (bytes != sqlite3_value_bytes(b))
		return false;
	return bytes == 0 || memcmp(sqlite3_value_blob(a), sqlite3_value_blob(b), (size_t)bytes) == 0;
}

static int find_row(sqlite3_stmt *lookup, sqlite3_stmt *row, bool *ret_is_found, struct err *e)
{
	sqlite3_reset(lookup);
	sqlite3_bind_int64(lookup, 1, sqlite3_column_int64(row, 0));

	int step = sqlite3_step(lookup);
	if (step != SQLITE_ROW && step != SQLITE_DONE)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(sqlite3_db_handle(lookup)));
	*ret_is_found = step == SQLITE_ROW;
	for (int i = 1; *ret_is_found && i < sqlite3_column_count(row); i++)
		*ret_is_found = is_same_value(sqlite3_column_value(lookup, i), sqlite3_column_value(row, i));
	return ERR_OK;
}

/* Sends the rows of `from` that `except` does not have. except may be NULL. */
static int select_rows(struct load *l, struct batch *b, const char *sql, sqlite3 *from, sqlite3 *except)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL, *lookup = NULL;
	AUTO(buf_done) struct buf lookup_sql = {};
	int step;

	if (sqlite3_prepare_v2(from, sql, -1, &st, NULL) != SQLITE_OK)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(from));
	buf_printf(&lookup_sql, "%s WHERE rowid = ?", sql);
	if (except != NULL && sqlite3_prepare_v2(except, lookup_sql.data, -1, &lookup, NULL) != SQLITE_OK)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(except));
	while ((step = sqlite3_step(st)) == SQLITE_ROW) {
		bool is_found = false;

		if (lookup != NULL)
			TRY(find_row(lookup, st, &is_found, l->e));
		if (!is_found)
			TRY(add_row(l, b, st));
	}
	if (step != SQLITE_DONE)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(from));
	return flush(l, b);
}

/* --- tables --- */

static void quote(struct buf *b, const char *name)
{
	AUTO(sqlite3_free_local) char *s = sqlite3_mprintf("\"%w\"", name);

	buf_puts(b, s);
}

static int delete_other_rows(struct load *l, const char *table, const char *select)
{
	AUTO(batch_free_local) struct batch *b = mem_alloc(sizeof *b);

	b->is_delete = true;
	buf_puts(&b->head, "DELETE FROM ");
	quote(&b->head, table);
	buf_puts(&b->head, " WHERE rowid IN (");
	return select_rows(l, b, select, l->kept.present->db, l->from);
}

static int copy_table(struct load *l, const char *table)
{
	sqlite3 *present = names_have(l->kept.compared, table) ? l->kept.present->db : NULL;
	AUTO(batch_free_local) struct batch *b = mem_alloc(sizeof *b);
	AUTO(backup_table_done) struct backup_table t = {};

	TRY(backup_table_describe(l->from, table, &t, l->e));
	buf_puts(&b->head, "INSERT OR ABORT INTO ");
	quote(&b->head, table);
	buf_printf(&b->head, " (%s) VALUES ", t.columns);
	if (present != NULL)
		TRY(delete_other_rows(l, table, t.select));
	return select_rows(l, b, t.select, l->from, present);
}

/* --- schema --- */

/* Calls one for (name, sql) of each row. */
static int each_object(struct load *l, const char *list, int (*one)(struct load *l, const char *name, const char *sql))
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL;
	int step;

	if (sqlite3_prepare_v2(l->from, list, -1, &st, NULL) != SQLITE_OK)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(l->from));
	while ((step = sqlite3_step(st)) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(st, 0);

		if (one(l, name, (const char *)sqlite3_column_text(st, 1)) != ERR_OK)
			return err_wrap(l->e, "%s", name);
	}
	if (step != SQLITE_DONE)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(l->from));
	return ERR_OK;
}

/* A restore must neither bring back a revoked privilege nor take a newer one away. */
static int create_with_present_grants(struct load *l, const char *name, const char *sql)
{
	static const char query[] = "SELECT sql FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE";
	sqlite3 *present = l->kept.present->db;
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL;
	AUTO(buf_done) struct buf text = {};
	int step;

	if (sqlite3_prepare_v2(present, query, -1, &st, NULL) != SQLITE_OK)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(present));
	sqlite3_bind_text(st, 1, name, -1, SQLITE_STATIC);
	step = sqlite3_step(st);
	if (step != SQLITE_ROW && step != SQLITE_DONE)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(present));
	if (step == SQLITE_DONE && l->kept.returns_grants)
		return dq_sync_exec(l->to, sql, NULL, 0, l->e);
	l->kept.keep_grants(&text, sql, step == SQLITE_ROW ? (const char *)sqlite3_column_text(st, 0) : NULL);
	return dq_sync_exec(l->to, text.data, NULL, 0, l->e);
}

/* name is "" if sql defines nothing that stays. */
static int create(struct load *l, const char *name, const char *sql)
{
	bool is_relation = strncmp(sql, "CREATE TABLE", 12) == 0 || strncmp(sql, "CREATE VIEW", 11) == 0 ||
	                   strncmp(sql, "CREATE VIRTUAL", 14) == 0;

	TRY(ensure_transaction(l));
	if (l->kept.keep_grants != NULL && is_relation && name[0] != '\0')
		return create_with_present_grants(l, name, sql);
	return dq_sync_exec(l->to, sql, NULL, 0, l->e);
}

static int create_unless_kept(struct load *l, const char *table, const char *sql)
{
	if (names_have(l->kept.compared, table) || names_have(l->kept.ignored, table))
		return 0;
	return create(l, table, sql);
}

/* What AUTOINCREMENT or ANALYZE has put there by itself gives way. */
static int empty_and_fill(struct load *l, const char *table, const char *)
{
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "DELETE FROM ");
	quote(&sql, table);
	TRY(ensure_transaction(l));
	TRY(dq_sync_exec(l->to, sql.data, NULL, 0, l->e));
	return copy_table(l, table);
}

static int fill(struct load *l, const char *table, const char *definition)
{
	(void)definition;
	if (names_have(l->kept.ignored, table))
		return 0;
	return copy_table(l, table);
}

static int read_number(struct load *l, const char *sql, int64_t *ret)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL;

	if (sqlite3_prepare_v2(l->from, sql, -1, &st, NULL) != SQLITE_OK || sqlite3_step(st) != SQLITE_ROW)
		return err_set(l->e, ERR_INVAL, "%s", sqlite3_errmsg(l->from));
	*ret = sqlite3_column_int64(st, 0);
	return ERR_OK;
}

static int set_pragma(struct load *l, const char *name)
{
	char sql[64];
	int64_t value;

	snprintf(sql, sizeof sql, "PRAGMA %s", name);
	TRY(read_number(l, sql, &value));
	snprintf(sql, sizeof sql, "PRAGMA %s = %" PRId64, name, value);
	return dq_sync_exec(l->to, sql, NULL, 0, l->e);
}

#define TABLES "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND "

static int load_all(struct load *l)
{
	int64_t has_sequences, has_statistics;

	TRY(read_number(l, "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_sequence'", &has_sequences));
	TRY(read_number(l, "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_stat1'", &has_statistics));

	TRY(each_object(l, TABLES "name NOT GLOB 'sqlite_*'", create_unless_kept));
	/* sqlite_sequence outlives the last table that uses it, and cannot be created directly. */
	if (has_sequences)
		TRY(create(l, "", "CREATE TABLE mha_counted (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE mha_counted"));
	TRY(each_object(l, TABLES "rootpage <> 0 AND name NOT GLOB 'sqlite_*'", fill));
	TRY(each_object(l, TABLES "name = 'sqlite_sequence'", empty_and_fill));
	TRY(each_object(l, "SELECT tbl_name, sql FROM sqlite_schema WHERE type = 'index' AND sql IS NOT NULL",
	                create_unless_kept));
	TRY(each_object(l,
	                "SELECT name, sql FROM sqlite_schema WHERE type IN ('view', 'trigger') ORDER BY type DESC, "
	                "rowid",
	                create));
	if (has_statistics) {
		TRY(create(l, "sqlite_stat1", "ANALYZE sqlite_schema"));
		TRY(each_object(l, TABLES "name GLOB 'sqlite_stat*'", empty_and_fill));
	}
	TRY(set_pragma(l, "user_version"));
	TRY(set_pragma(l, "application_id"));
	return commit(l);
}

static void count_rows(struct load *l)
{
	const struct backup_db d = {.db = l->from};
	struct backup_counts counts = {0};

	if (backup_db_count(&d, &counts, NULL) == 0)
		atomic_fetch_add(&l->progress->rows_total, counts.rows);
}

int restore_load(const struct backup_db *from, struct dq_sync *to, struct restore_progress *p, struct err *e)
{
	struct load l = {.from = from->db, .to = to, .progress = p, .e = e};
	int64_t bytes = backup_db_number(from,
	                                 "SELECT (page_count - freelist_count) * page_size"
	                                 " FROM pragma_page_count, pragma_freelist_count, pragma_page_size",
	                                 0);

	TRY(memory_limit_require(LOAD_COPIES * bytes, NULL, e));
	count_rows(&l);
	TRY(dq_sync_exec(to, RESTORE_LOAD_PRAGMAS, NULL, 0, e));
	TRY(load_all(&l));

	/* Migrations may follow. */
	return dq_sync_exec(to, "PRAGMA verbatim_rows = OFF", NULL, 0, e);
}

int restore_load_over(const struct backup_db *from, const struct restore_kept *kept, struct dq_sync *to,
                      struct restore_progress *p, struct err *e)
{
	struct load l = {.from = from->db, .to = to, .progress = p, .kept = *kept, .e = e};

	return load_all(&l);
}
