#include "store/frontend/session/schema.h"

#include "store/frontend/session/session.h"
#include "store/frontend/session/slow_load.h"
#include "store/frontend/statement/statement_cache.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define TRIES_MAX    100
#define SCHEMA_OTHER UINT32_MAX /* of a snapshot that is only known to differ from the shadow */

/* The row without a name has the version. */
#define ROWS    "SELECT name, sql, rowid FROM sqlite_master"
#define VERSION " UNION ALL SELECT NULL, NULL, schema_version + 1 FROM pragma_schema_version ORDER BY rowid"

static const struct work_stmt query = {.sql = ROWS VERSION, .returns_rows = true, .is_readonly = true, .is_unlogged = true};

static const struct session *owner_for(const struct session *s)
{
	return s->tx_has_ddl ? s : NULL;
}

bool schema_is_current(const struct session *s)
{
	const struct database *db = s->db;

	if (s->schema.is_outdated)
		return false;
	/* Who reads what is old may know an old schema, and does not wait for a leader to tell it a newer one. */
	if (exec_who(s).is_stale && shadow_epoch(db->shadow) > 1 && !db->is_uncommitted)
		return true;
	return db->schema_changes == db->loaded_changes && db->loaded_leadership == node_leader(s->f->node)->change_count &&
	       db->owner == owner_for(s);
}

bool schema_may_lag(const struct session *s)
{
	return (!node_leader(s->f->node)->is_self || exec_who(s).is_stale) && !s->tx_has_written;
}

bool schema_is_past(const struct session *s)
{
	return exec_reads_snapshot(s) && s->schema.snapshot != SCHEMA_ANY &&
	       s->schema.snapshot != shadow_version(s->db->shadow);
}

bool schema_retry(struct session *s, const struct statement *st)
{
	struct schema_view *view = &s->schema;

	if (view->tries == TRIES_MAX)
		return false;
	if (view->tries > 0 && exec_reads_snapshot(s)) /* the latest schema did not fit either */
		view->snapshot = SCHEMA_OTHER;
	view->tries++;
	view->had_only_names = !st->has_quoted_strings;
	view->is_outdated = true;
	view->needs_leader = statement_writes_or_locks(st);
	return true;
}

void schema_end_statement(struct session *s)
{
	snapshot_close(s);
	s->schema = (struct schema_view){.snapshot = s->schema.snapshot};
}

static void add_rows(struct shadow_load *l, const struct work_result *r)
{
	size_t i;

	for (i = 0; i < r->row_count; i++) {
		const struct dq_value *v = &r->values[i * r->column_count];

		if (r->column_count == 3 && v[0].type == DQ_TEXT)
			shadow_load_add_row(l, v[2].u.i, v[0].u.s.data, v[1].type == DQ_TEXT ? v[1].u.s.data : NULL);
		else if (r->column_count == 3)
			shadow_load_set_version(l, (uint32_t)v[2].u.i);
	}
}

static void end_load(struct session *s, const struct sqlerr *e)
{
	if (e != NULL && s->db->owner == s) /* the shadow lacks its last change */
		s->db->owner = NULL;
	s->op.loaded(s, e);
}

static void shown_cb(struct session *s)
{
	struct database *db = s->db;

	s->op.slow_load = NULL;
	if (s->op.load_into == db->past) {
		s->schema.snapshot = shadow_version(db->past);
	} else {
		db->loaded_changes = s->op.load_changes;
		db->loaded_leadership = s->op.load_leadership;
		db->owner = owner_for(s);
		db->is_uncommitted = db->owner != NULL;
	}
	end_load(s, NULL);
}

static void read_rows(struct session *s, bool tries_additions);

static void rows_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;
	struct shadow_load *load = op->load;

	if (r->error == NULL)
		add_rows(load, r);
	if (!r->is_last)
		return;
	op->work = NULL;
	op->load = NULL;
	if (r->error != NULL) {
		shadow_load_free(load);
		end_load(s, r->error);
	} else if (!shadow_load_is_enough(load, op->load_into)) {
		shadow_load_free(load);
		read_rows(s, false);
	} else if (slow_load_try(s, load, op->load_into, shown_cb, &op->slow_load)) {
		shown_cb(s);
	}
}

static void read_rows(struct session *s, bool tries_additions)
{
	struct work_for who = exec_who(s);
	struct work_stmt stmt = query;
	struct op *op = &s->op;
	int64_t last_rowid;

	if (tries_additions) {
		op->load = shadow_load_new_additions(s->db->shadow, &last_rowid);
		snprintf(op->load_sql, sizeof(op->load_sql), ROWS " WHERE rowid > %" PRId64 VERSION, last_rowid);
		stmt.sql = op->load_sql;
	} else {
		op->load = shadow_load_new();
	}
	op->load_changes = s->db->schema_changes;
	op->load_leadership = node_leader(s->f->node)->change_count;
	who.is_stale = who.is_stale && !s->schema.needs_leader;
	if (who.is_stale) /* old: enough for this session */
		op->load_changes--;
	if (s->has_slot && s->tx_has_ddl) /* otherwise it may read an old snapshot, and all sessions share the shadow */
		work_run(s->tx_work, &stmt, rows_cb, s);
	else
		op->work = work_read(&who, &stmt, rows_cb, s);
}

/* Versions compare only within one history: the committed one, or that of the session's own transaction. */
static bool shows_own_history(const struct session *s)
{
	const struct database *db = s->db;

	return db->loaded_leadership == node_leader(s->f->node)->change_count && (!db->is_uncommitted || db->owner == s);
}

void schema_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	s->op.loaded = cb;
	s->op.load_into = s->db->shadow;
	read_rows(s, shows_own_history(s));
}

void schema_load_past(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct database *db = s->db;

	if (db->past == NULL) {
		db->past = shadow_new(db->name);
		db->past_statements = statement_cache_new(db->past);
	}
	if (shadow_version(db->past) == s->schema.snapshot) {
		cb(s, NULL);
		return;
	}
	s->op.loaded = cb;
	s->op.load_into = db->past;
	s->op.load = shadow_load_new();
	work_run(s->tx_work, &query, rows_cb, s);
}

void schema_drop_load(struct session *s)
{
	slow_load_abandon(s->op.slow_load);
	s->op.slow_load = NULL;
}

bool schema_cancel_load(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	if (s->op.slow_load == NULL)
		return false;
	schema_drop_load(s);
	sqlerr_set(&e, "57014", LIMIT_CANCEL_USER);
	end_load(s, &e);
	return true;
}

void schema_commit(struct session *s)
{
	if (s->db->owner == s)
		s->db->is_uncommitted = false;
}

void schema_disown(struct session *s)
{
	if (!s->tx_has_ddl && (s->db == NULL || s->db->owner != s))
		return;
	schema_outdate(s->db);
	if (s->db->owner == s)
		s->db->owner = NULL;
}
