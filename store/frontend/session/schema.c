#include "store/frontend/session/schema.h"

#include "store/frontend/session/session.h"

#include <string.h>

#define SCHEMA_QUERY "SELECT name, sql, rowid FROM sqlite_master ORDER BY rowid"

static const struct session *owner_for(const struct session *s)
{
	return s->tx_has_ddl ? s : NULL;
}

bool schema_is_current(const struct session *s)
{
	const struct database *db = s->db;

	/* Who reads what is old may know an old schema, and does not wait for a leader to tell it a newer one. */
	if (exec_who(s).is_stale && !s->has_slot && shadow_epoch(db->shadow) > 1 && db->owner == NULL)
		return true;
	return db->schema_changes == db->loaded_changes && db->loaded_leadership == node_leader(s->f->node)->change_count &&
	       db->owner == owner_for(s);
}

bool schema_may_lag(const struct session *s)
{
	return (!node_leader(s->f->node)->is_self || exec_who(s).is_stale) && !s->tx_has_written;
}

static void add_rows(struct shadow_load *l, const struct work_result *r)
{
	size_t i;

	for (i = 0; i < r->row_count; i++) {
		const struct dq_value *v = &r->values[i * r->column_count];

		if (r->column_count == 3 && v[0].type == DQ_TEXT)
			shadow_load_add_row(l, v[2].u.i, v[0].u.s.data, v[1].type == DQ_TEXT ? v[1].u.s.data : NULL);
	}
}

static void rows_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;

	if (r->is_last)
		op->work = NULL;
	if (r->error == NULL)
		add_rows(op->load, r);
	if (!r->is_last)
		return;
	if (r->error != NULL) {
		shadow_load_free(op->load);
		op->load = NULL;
		op->loaded(s, r->error);
		return;
	}
	shadow_load_finish(op->load, s->db->shadow);
	op->load = NULL;
	s->db->loaded_changes = op->load_changes;
	s->db->loaded_leadership = op->load_leadership;
	if (exec_who(s).is_stale) /* old: enough for this session */
		s->db->loaded_changes = s->db->schema_changes - 1;
	s->db->owner = owner_for(s);
	op->loaded(s, NULL);
}

void schema_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	static const struct work_stmt stmt = {.sql = SCHEMA_QUERY, .returns_rows = true, .is_readonly = true};
	struct work_for who = exec_who(s);

	s->op.loaded = cb;
	s->op.load = shadow_load_new();
	s->op.load_changes = s->db->schema_changes;
	s->op.load_leadership = node_leader(s->f->node)->change_count;
	if (s->has_slot && s->tx_has_ddl) /* otherwise it may read an old snapshot, and all sessions share the shadow */
		work_run(s->tx_work, &stmt, rows_cb, s);
	else
		s->op.work = work_read(&who, &stmt, rows_cb, s);
}
