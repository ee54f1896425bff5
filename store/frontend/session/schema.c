#include "store/frontend/session/schema.h"

#include "store/frontend/session/session.h"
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

/* True: the last row has come, and sh shows the schema. */
static bool take_rows(struct session *s, const struct work_result *r, struct shadow *sh)
{
	struct op *op = &s->op;
	struct shadow_load *load = op->load;

	if (r->error == NULL)
		add_rows(load, r);
	if (!r->is_last)
		return false;
	op->work = NULL;
	op->load = NULL;
	if (r->error != NULL || !shadow_load_is_enough(load, sh)) {
		shadow_load_free(load);
		return false;
	}
	shadow_load_finish(load, sh);
	return true;
}

static void rows_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (take_rows(s, r, s->db->shadow)) {
		s->db->loaded_changes = s->op.load_changes;
		s->db->loaded_leadership = s->op.load_leadership;
		s->db->owner = owner_for(s);
		s->db->is_uncommitted = s->db->owner != NULL;
	} else if (r->is_last && r->error == NULL) {
		schema_load(s, s->op.loaded);
		return;
	}
	if (r->is_last)
		s->op.loaded(s, r->error);
}

static void begin_load(struct session *s, struct shadow_load *load, void (*cb)(struct session *s, const struct sqlerr *e))
{
	s->op.loaded = cb;
	s->op.load = load;
	s->op.load_changes = s->db->schema_changes;
	s->op.load_leadership = node_leader(s->f->node)->change_count;
}

void schema_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct work_for who = exec_who(s);

	who.is_stale = who.is_stale && !s->schema.needs_leader;
	begin_load(s, shadow_load_new(), cb);
	if (who.is_stale) /* old: enough for this session */
		s->op.load_changes--;
	if (s->has_slot && s->tx_has_ddl) /* otherwise it may read an old snapshot, and all sessions share the shadow */
		work_run(s->tx_work, &query, rows_cb, s);
	else
		s->op.work = work_read(&who, &query, rows_cb, s);
}

void schema_load_change(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct work_stmt additions = query;
	int64_t last_rowid;

	if (s->db->owner != s || !s->has_slot || exec_who(s).is_stale) {
		schema_load(s, cb);
		return;
	}
	begin_load(s, shadow_load_new_additions(s->db->shadow, &last_rowid), cb);
	snprintf(s->op.load_sql, sizeof(s->op.load_sql), ROWS " WHERE rowid > %" PRId64 VERSION, last_rowid);
	additions.sql = s->op.load_sql;
	work_run(s->tx_work, &additions, rows_cb, s);
}

static void past_rows_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (take_rows(s, r, s->db->past))
		s->schema.snapshot = shadow_version(s->db->past);
	if (r->is_last)
		s->op.loaded(s, r->error);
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
	s->op.load = shadow_load_new();
	work_run(s->tx_work, &query, past_rows_cb, s);
}
