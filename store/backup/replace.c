#include "store/backup/replace.h"

#include "core/base/try.h"
#include "core/sql/lease_terms.h"
#include "core/sql/own_functions.h"
#include "core/sql/revocation.h"
#include "store/backup/backup_extract.h"
#include "store/backup/backup_source.h"
#include "store/dq/names.h"
#include "store/shim/connection.h"
#include "store/shim/history.h"
#include "store/shim/size_limit.h"

#include <jansson.h>
#include <stdlib.h>

/* The definition of the table s with its indexes. */
#define DEFINITION                                                                                                             \
	"(SELECT json_group_array(iif(type = 'table', without_grants(sql), sql)) FROM sqlite_schema"                           \
	" WHERE tbl_name = s.name AND type <> 'trigger')"

/* In an order in which they can be dropped. Only a table whose rows can be compared by rowid has a definition. */
enum { OBJECT_IS_WATCHED, OBJECT_NAME, OBJECT_DROP, OBJECT_DEFINITION, OBJECT_IS_OUTCOMES, OBJECT_TEXTS };
static const char objects_sql[] =
        "SELECT s.type <> 'trigger' AND s.name NOT GLOB 'sqlite_*' AND s.name NOT GLOB '_mha_*',"
        " s.name, printf('DROP %s IF EXISTS \"%w\"', s.type, s.name),"
        " CASE WHEN t.type = 'table' AND NOT t.wr AND s.name NOT GLOB 'sqlite_*' AND s.name <> ''"
        " AND NOT EXISTS (SELECT 1 FROM pragma_table_xinfo(s.name) c WHERE c.name LIKE 'rowid') THEN " DEFINITION " END,"
        " s.type = 'table' AND s.name = 'client_commit' AND instr(s.sql, 'is_applied'),"
        " (SELECT group_concat(sql, char(10)) FROM sqlite_schema WHERE tbl_name = s.tbl_name COLLATE NOCASE)"
        " FROM sqlite_schema s LEFT JOIN pragma_table_list(s.name) t ON s.type = 'table'"
        " WHERE s.type <> 'index' AND s.name <> 'sqlite_sequence'"
        " AND NOT (s.type = 'table' AND s.name IN ('mha_change', '" REPLACE_RECEIPT "'))"
        " AND s.name NOT IN ('" LEASE_TABLE "', '" LEASE_TOKEN_TABLE "', '" REVOCATION_TABLE "')"
        " ORDER BY s.type = 'table', s.rootpage > 0";

struct plan {
	struct replace *replace;
	struct backup_db backup, present;
	json_t *definitions; /* of the backup's tables, as keys */
	struct buf compared, ignored;
};

static void plan_done(struct plan *p)
{
	backup_db_close(&p->backup);
	backup_db_close(&p->present);
	json_decref(p->definitions);
	buf_done(&p->compared);
	buf_done(&p->ignored);
}

static const char *text_of(sqlite3_stmt *object, int column)
{
	return (const char *)sqlite3_column_text(object, column);
}

static int note_definition(struct plan *p, sqlite3_stmt *object, struct err *)
{
	if (text_of(object, OBJECT_TEXTS) != NULL && own_functions_in(text_of(object, OBJECT_TEXTS)))
		p->replace->stores_functions = true;
	if (history_table_of(text_of(object, OBJECT_NAME)) != NULL)
		p->replace->has_history = true;
	if (text_of(object, OBJECT_DEFINITION) != NULL)
		json_object_set_new_nocheck(p->definitions, text_of(object, OBJECT_DEFINITION), json_true());
	return ERR_OK;
}

/* The library learns from client_commit whether an interrupted commit was applied, which a restore must not change. A
 * history goes on, and records the restore (HISTORY_INTERRUPT). */
static int keep_or_drop(struct plan *p, sqlite3_stmt *object, struct err *e)
{
	if (sqlite3_column_int(object, OBJECT_IS_OUTCOMES) != 0 || history_table_of(text_of(object, OBJECT_NAME)) != NULL)
		names_add(&p->ignored, text_of(object, OBJECT_NAME));
	else if (json_object_get(p->definitions, text_of(object, OBJECT_DEFINITION)) != NULL)
		names_add(&p->compared, text_of(object, OBJECT_NAME));
	else
		return dq_sync_exec(p->replace->to, text_of(object, OBJECT_DROP), NULL, 0, e);
	return ERR_OK;
}

static void without_grants_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	const struct replace *r = sqlite3_user_data(ctx);
	const char *sql = (const char *)sqlite3_value_text(args[0]);
	struct buf text = {};

	if (sql == NULL)
		return;
	r->keep_grants(&text, sql, NULL);
	sqlite3_result_text(ctx, text.data, -1, free);
}

static int visit_objects(struct plan *p, sqlite3 *db, int (*visit)(struct plan *p, sqlite3_stmt *object, struct err *e),
                         struct err *e)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *object = NULL;
	int step;

	sqlite3_create_function(db, "without_grants", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, p->replace, without_grants_function,
	                        NULL, NULL);
	if (sqlite3_prepare_v2(db, objects_sql, -1, &object, NULL) != SQLITE_OK)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	while ((step = sqlite3_step(object)) == SQLITE_ROW) {
		if (sqlite3_column_int(object, OBJECT_IS_WATCHED) != 0)
			names_add(&p->replace->tables, text_of(object, OBJECT_NAME));
		TRY(visit(p, object, e));
	}
	if (step != SQLITE_DONE)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	return ERR_OK;
}

static bool has_no_revocation_since(const struct backup_db *backup, const struct backup_db *present)
{
	static const char sql[] = "SELECT mark FROM " REVOCATION_TABLE;
	int64_t mark = backup_db_number(backup, sql, 0);

	return mark != 0 && mark == backup_db_number(present, sql, 0);
}

/* Lists the tables and views that have privileges in `db`, and do not exist in `other`. */
static int list_granted(sqlite3 *db, sqlite3 *other, struct buf *names, struct err *e)
{
	static const char list[] =
	        "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND sql <> without_grants(sql)";
	static const char find[] = "SELECT 1 FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE";
	AUTO(sqlite3_finalize_local) sqlite3_stmt *object = NULL, *twin = NULL;
	int step;

	if (sqlite3_prepare_v2(db, list, -1, &object, NULL) != SQLITE_OK)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	if (sqlite3_prepare_v2(other, find, -1, &twin, NULL) != SQLITE_OK)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(other));
	while ((step = sqlite3_step(object)) == SQLITE_ROW) {
		sqlite3_bind_text(twin, 1, text_of(object, 0), -1, SQLITE_TRANSIENT);
		if (sqlite3_step(twin) != SQLITE_ROW)
			names_add(names, text_of(object, 0));
		sqlite3_reset(twin);
	}
	if (step != SQLITE_DONE)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	return ERR_OK;
}

int replace_begin(struct replace *r, const char *earlier_id, struct err *e)
{
	int64_t count = 0, mode;

	r->to = dq_sync_new(r->address, "config");
	/* As for clients (size_limit.c): no page is written before the commit, and freed pages are not overwritten. */
	TRY(dq_sync_exec(r->to, RESTORE_LOAD_PRAGMAS "; PRAGMA cache_spill = OFF", NULL, 0, e));
	TRY(dq_sync_number(r->to, "PRAGMA secure_delete = FAST", &mode, e));
	TRY(dq_sync_exec(r->to, "BEGIN IMMEDIATE", NULL, 0, e));
	TRY(dq_sync_exec(r->to, "CREATE TABLE IF NOT EXISTS " REPLACE_RECEIPT " (id TEXT)", NULL, 0, e));
	TRY(dq_sync_number_for(r->to, "SELECT count(*) FROM " REPLACE_RECEIPT " WHERE id = ?", earlier_id, &count, e));
	if (count > 0)
		return err_set(e, ERR_EXISTS, "the restore has already committed");
	return ERR_OK;
}

static int load(struct replace *r, const char *path, struct err *e)
{
	AUTO(plan_done) struct plan p = {.replace = r, .definitions = json_object()};
	struct backup_info info;

	/* The changed pages stay in memory until the commit, and any page of the backup may be among them. */
	TRY(backup_file_read(path, &info, e));
	TRY(memory_limit_require((int64_t)info.parts[0].bytes, NULL, e));

	TRY(backup_extract_open(path, &p.backup, e));
	TRY(backup_source_pin(r->node, "config", &p.present, e));
	names_add_all(&p.ignored, "mha_change\0" REPLACE_RECEIPT "\0" REVOCATION_TABLE "\0");
	names_add_all(&p.ignored, LEASE_TABLE "\0" LEASE_TOKEN_TABLE "\0"); /* their holders are still running */
	TRY(visit_objects(&p, p.backup.db, note_definition, e));
	TRY(visit_objects(&p, p.present.db, keep_or_drop, e));

	const struct restore_kept kept = {&p.present, p.compared.data, p.ignored.data, r->keep_grants,
	                                  has_no_revocation_since(&p.backup, &p.present)};
	TRY(list_granted(p.present.db, p.backup.db, &r->removed_granted, e));
	if (!kept.returns_grants)
		TRY(list_granted(p.backup.db, p.present.db, &r->returned_bare, e));
	TRY(restore_load_over(&p.backup, &kept, r->to, &r->progress, e));
	if (p.present.source->has_failed) /* its rows would have counted as missing */
		return err_set(e, ERR_IO, "the present data became unreadable");
	return ERR_OK;
}

int replace_load(struct replace *r, const char *path, struct err *e)
{
	TRY(load(r, path, e));

	/* The backup is closed by now, so its memory counts as free. */
	return memory_limit_require(MEMORY_COMMIT_COPIES * size_limit_exempt_bytes(), &r->tightest_peer, e);
}

int replace_commit(struct replace *r, const char *id, struct err *e)
{
	const struct dq_value param = dq_param_text(id);

	TRY(dq_sync_exec(r->to, "INSERT INTO " REPLACE_RECEIPT " VALUES (?)", &param, 1, e));
	return dq_sync_exec(r->to, "COMMIT", NULL, 0, e);
}

void replace_done(struct replace *r)
{
	dq_sync_free(r->to);
	buf_done(&r->tables);
	buf_done(&r->removed_granted);
	buf_done(&r->returned_bare);
}
