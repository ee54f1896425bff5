/* Decisions as transactions: each checks that the generation still rules and that the group is where it was thought to be. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMIT_MS    3000
#define TOGETHER_MAX 16
#define APART_MS     1000 /* after a failure each is tried alone */

/* What is decided in one turn of the loop is one transaction: when a host with a hundred primaries dies, its groups do not wait
 * for a hundred commits one after the other. */
struct decisions {
	struct control *c;
	uint64_t generation;
	size_t count;
	uint64_t ids[TOGETHER_MAX];
	char groups[TOGETHER_MAX][NAME_SIZE];
	struct buf sql;
};

static void guard_epoch(struct buf *b, const struct commit *k)
{
	buf_puts(b, "INSERT OR REPLACE INTO decision_guard (id, ok) SELECT 1, EXISTS (SELECT 1 FROM db_group WHERE name = ");
	persist_quote(b, k->record.name);
	buf_printf(b, " AND epoch = %" PRIu64 ");", k->old_epoch);
}

static const char *node_name(const struct control *c, int node)
{
	return node == NODE_NONE ? "" : c->config->nodes[node].name;
}

/* An operation that answers a failure begins with that failure, and so does its first phase. */
static void write_operation(struct control *c, struct buf *b, const struct commit *k, int64_t now)
{
	const struct group_record *r = &k->record;

	if (k->is_op_begin) {
		buf_puts(b, "INSERT INTO operation (group_name, kind, from_node, to_node, generation, epoch, phase, "
		            "started_at, reason) VALUES (");
		persist_quote(b, r->name);
		buf_printf(b, ", '%s', '%s', '%s', %" PRIu64 ", %" PRIu64 ", '%s', %" PRId64 ", ", op_kind_name(r->op),
		           node_name(c, r->primary), node_name(c, r->target), c->generation, r->epoch,
		           group_state_name(r->state), now - k->detection_ms);
		persist_quote(b, k->event_text);
		buf_puts(b, ");");
		return;
	}
	if (r->op_id == 0 && !k->is_op_end)
		return;
	buf_printf(b, "UPDATE operation SET phase = '%s', to_node = '%s', epoch = %" PRIu64, group_state_name(r->state),
	           node_name(c, r->primary), r->epoch);
	if (r->op != OP_NONE)
		buf_printf(b, ", kind = '%s'", op_kind_name(r->op));
	if (k->is_op_end)
		buf_printf(b, ", ended_at = %" PRId64 ", result = '%s'", now, k->is_op_failed ? "failed" : "ok");
	buf_puts(b, ", reason = ");
	persist_quote(b, k->event_text);
	buf_puts(b, " WHERE id = (SELECT operation FROM db_group WHERE name = ");
	persist_quote(b, r->name);
	buf_puts(b, ");");
}

/* The operation goes on with another phase. Before db_group is written, which forgets it at its end. */
static void write_phase(struct control *c, struct buf *b, const struct commit *k, int64_t now)
{
	const struct group_record *r = &k->record;

	if (!c->has_phases || k->is_op_end || (!k->is_op_begin && r->op_id == 0))
		return;
	buf_puts(b, "INSERT OR IGNORE INTO operation_phase (operation, step, phase, started_at, reason) SELECT ");
	if (k->is_op_begin)
		buf_puts(b, "max(id)");
	else
		buf_puts(b, "id");
	buf_printf(b, ", %" PRIu64 ", '%s', %" PRId64 ", ", r->step, group_state_name(r->state), now - k->detection_ms);
	persist_quote(b, k->event_text);
	buf_puts(b, " FROM operation");
	if (!k->is_op_begin) {
		buf_puts(b, " WHERE id = (SELECT operation FROM db_group WHERE name = ");
		persist_quote(b, r->name);
		buf_puts(b, ")");
	}
	buf_puts(b, ";");
}

/* "n2,n3", or "n2,n3/2" when two of them have each commit: a build that cannot read that trusts nobody. */
static const char *format_sync(const struct control *c, const struct group_record *r, char *buf, size_t size)
{
	size_t len;

	codec_set_format(c->config, r->sync_set, buf, size);
	len = strlen(buf);
	if (r->sync_need > 1)
		snprintf(buf + len, size - len, "/%d", r->sync_need);
	return buf;
}

static void write_handover(const struct control *c, struct buf *b, const struct group_record *r)
{
	const struct handover *h = &r->handover;

	if (h->origin == 0)
		return;
	buf_printf(b,
	           "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:handover', '%" PRIu64 " %" PRIu64 " %" PRIu32
	           " %" PRIu64 " %d %s');",
	           r->name, r->epoch, r->step, h->start.timeline, h->start.position, h->is_clean,
	           node_name(c, __builtin_ctz(h->origin)));
}

static void write_group(struct control *c, struct buf *b, const struct commit *k)
{
	const struct group_record *r = &k->record;
	char names[MAX_NODES * NAME_SIZE];

	buf_printf(b,
	           "UPDATE db_group SET state = '%s', epoch = %" PRIu64 ", step = %" PRIu64
	           ", primary_node = '%s', target_node = '%s', sync_set = '%s', "
	           "paused = %d, early = %d, rule = %d, reason = ",
	           group_state_name(r->state), r->epoch, r->step, node_name(c, r->primary), node_name(c, r->target),
	           format_sync(c, r, names, sizeof names), r->is_paused, r->is_early, r->rule);
	persist_quote(b, r->reason);
	buf_puts(b, ", system_id = ");
	persist_quote(b, r->system_id);
	if (k->is_op_begin)
		buf_puts(b, ", operation = (SELECT max(id) FROM operation)");
	else if (k->is_op_end)
		buf_puts(b, ", operation = 0");
	buf_puts(b, " WHERE name = ");
	persist_quote(b, r->name);
	buf_puts(b, ";");
	buf_printf(b, "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:timeline', '%" PRIu32 "');", r->name,
	           r->timeline);
	buf_printf(b,
	           "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:promotion', '%" PRIu64 " %" PRId64 " %d');",
	           r->name, r->boot, r->skipped_ms, r->is_skipping);
	if (r->vip_moves > 0)
		buf_printf(b, "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:vip_moves', '%" PRId64 " %d');",
		           r->name, r->vip_moved_ms, r->vip_moves);
	stored_marks_write(b, c->config, r->name, r->marks);
	if (k->is_op_end)
		buf_printf(b,
		           "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:fork', '%" PRIu32 " %" PRIu64 "');",
		           r->name, r->fork.timeline, r->fork.position);
}

static void write_event(struct control *c, struct buf *b, const struct commit *k)
{
	static const char *const severities[] = {"info", "warning", "critical"};
	bool has_kind = c->schema.store >= EVENT_KIND_SCHEMA;

	if (k->is_plan_done)
		buf_printf(b, "DELETE FROM policy WHERE name = 'group:%s:switchover_at';", k->record.name);
	if (!k->is_event)
		return;
	buf_printf(b, "INSERT INTO event (at, generation, group_name, epoch, rule, severity, text%s) VALUES (",
	           has_kind ? ", kind, node" : "");
	buf_printf(b, "%" PRId64 ", %" PRIu64 ", ", clock_wall_ms(), c->generation);
	persist_quote(b, k->record.name);
	buf_printf(b, ", %" PRIu64 ", %d, '%s', ", k->record.epoch, k->record.rule, severities[k->severity]);
	persist_quote(b, k->event_text);
	if (has_kind)
		buf_printf(b, ", '%s', '%s'", notice_name(k->notice), node_name(c, k->node));
	buf_puts(b, ");");
	if (k->notice == NOTICE_PREPARE) /* for the next controller, which waits for the same acknowledgements */
		buf_printf(b,
		           "INSERT OR REPLACE INTO policy (name, value) SELECT 'group:%s:prepare', max(id) || ' %" PRId64
		           "' FROM event;",
		           k->record.name, k->record.prepare_ms);
}

static void log_decision(const struct commit *k)
{
	char obj[NAME_SIZE + 8];

	if (!k->is_event)
		return;
	snprintf(obj, sizeof obj, "group %s", k->record.name);
	if (k->severity == 0)
		log_info(obj, "rule %d: %s", k->record.rule, k->event_text);
	else
		log_warn(obj, "rule %d: %s", k->record.rule, k->event_text);
}

static enum commit_outcome judge(enum store_outcome outcome, const char *sqlstate)
{
	if (outcome == STORE_DONE)
		return COMMIT_DONE;
	/* 10506 and its like are ambiguous: whatever was meant may be there. 23514 is the guard: another generation rules. */
	if (outcome == STORE_UNKNOWN || strcmp(sqlstate, "23514") == 0)
		return COMMIT_LOST;
	return COMMIT_FAILED;
}

/* The last statement's one row: the operation of each group, then the newest event. */
static uint64_t read_id(const PGresult *res, size_t column)
{
	return res != NULL && PQntuples(res) == 1 ? strtoull(PQgetvalue(res, 0, (int)column), NULL, 10) : 0;
}

static void committed(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct decisions *d = arg;
	struct control *c = d->c;
	struct event e = {.type = EVENT_COMMITTED, .now_ms = clock_now_ms()};
	size_t i;

	e.u.committed.outcome = judge(outcome, sqlstate);
	e.u.committed.event_id = read_id(res, d->count);
	if (e.u.committed.outcome == COMMIT_FAILED)
		c->apart_until_ms = e.now_ms + APART_MS;
	/* What one outcome leads to may end this leadership. */
	for (i = 0; i < d->count && c->ctl != NULL && c->generation == d->generation; i++) {
		if (i == 0 && outcome != STORE_DONE)
			log_warn("controller", "could not commit a decision: %s %s", sqlstate, message);
		if (e.u.committed.outcome == COMMIT_LOST) {
			leadership_lost(c, "the outcome of a decision is unknown; reloading the cluster state");
			break;
		}
		if (e.u.committed.outcome == COMMIT_DONE)
			c->quorum_ms = e.now_ms;
		e.u.committed.commit_id = d->ids[i];
		e.u.committed.op_id = read_id(res, i);
		effects_controller(c, &e);
	}
	free(d);
}

static void write_decision(struct control *c, struct buf *b, const struct commit *k)
{
	int64_t now = clock_wall_ms();

	guard_epoch(b, k);
	write_operation(c, b, k, now);
	write_phase(c, b, k, now);
	write_handover(c, b, &k->record);
	write_event(c, b, k);
	write_group(c, b, k);
	log_decision(k);
}

void decisions_flush(struct control *c)
{
	struct decisions *d = c->decisions;
	size_t i;

	if (d == NULL)
		return;
	c->decisions = NULL;
	buf_puts(&d->sql, "SELECT ");
	for (i = 0; i < d->count; i++) {
		buf_puts(&d->sql, "(SELECT operation FROM db_group WHERE name = ");
		persist_quote(&d->sql, d->groups[i]);
		buf_puts(&d->sql, "), ");
	}
	buf_puts(&d->sql, "(SELECT max(id) FROM event)");
	store_session_query(c->store, d->sql.data, COMMIT_MS, committed, d);
	buf_done(&d->sql);
}

void decisions_warn(struct control *c, const char *group, const char *text)
{
	struct buf b = {0};
	char obj[NAME_SIZE + 8] = "cluster";

	if (group[0] != '\0')
		snprintf(obj, sizeof obj, "group %s", group);
	log_warn(obj, "%s", text);
	decisions_flush(c);
	persist_guard(&b, c->generation);
	buf_printf(&b,
	           "INSERT INTO event (at, generation, severity, group_name, text) VALUES (%" PRId64 ", %" PRIu64
	           ", 'warning', ",
	           clock_wall_ms(), c->generation);
	persist_quote(&b, group);
	buf_puts(&b, ", ");
	persist_quote(&b, text);
	buf_puts(&b, ");SELECT 1");
	store_session_query(c->store, b.data, COMMIT_MS, NULL, NULL);
	buf_done(&b);
}

void decisions_add(struct control *c, const struct commit *k)
{
	/* Programs acknowledge a prepared switchover by the number of its event, which is the newest one only if it stands
	 * alone. And a decision that the store refuses must not keep those of other groups from it for ever. */
	bool is_alone = k->notice == NOTICE_PREPARE || clock_now_ms() < c->apart_until_ms;
	struct decisions *d;

	if (is_alone)
		decisions_flush(c);
	if (c->decisions == NULL) {
		c->decisions = mem_alloc(sizeof *c->decisions);
		c->decisions->c = c;
		c->decisions->generation = c->generation;
		persist_guard(&c->decisions->sql, c->generation);
	}
	d = c->decisions;
	d->ids[d->count] = k->id;
	str_copy(d->groups[d->count++], sizeof d->groups[0], k->record.name);
	write_decision(c, &d->sql, k);
	if (is_alone || d->count == TOGETHER_MAX)
		decisions_flush(c);
}
