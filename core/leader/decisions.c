/* Decisions as transactions: each checks that the generation still rules and that the group is where it was thought to be. */
#include "core/leader/decisions.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/leader/leadership.h"
#include "core/leader/state_rows.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMIT_MS    3000
#define TOGETHER_MAX 16
#define APART_MS     1000 /* after a failure each is tried alone */

#define LAST_OPERATION "(SELECT max(id) FROM operation WHERE group_name = ?)"

/* What is decided in one turn of the loop is one transaction: when a host with a hundred primaries dies, its groups do not wait
 * for a hundred commits one after the other. */
struct decisions {
	uint64_t generation;
	size_t count;
	uint64_t ids[TOGETHER_MAX];
	char groups[TOGETHER_MAX][NAME_SIZE];
	struct buf sql;
};

static struct decisions *unsent; /* NULL: none */
static int64_t apart_until_ms;   /* each decision is a transaction of its own until then */

/* An operation that answers a failure begins with that failure, and so does its first phase. */
static void write_operation(struct buf *b, const struct commit *k, int64_t now)
{
	const struct group_record *r = &k->record;

	if (k->is_op_begin) {
		sql_add(b,
		        "INSERT INTO operation (group_name, kind, from_node, to_node, generation, epoch, phase, started_at, "
		        "reason) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?);",
		        r->name, op_kind_name(r->op), node_name(r->primary), node_name(r->target), this_node->generation,
		        r->epoch, group_phase_name(r), now - k->detection_ms, k->event_text);
		return;
	}
	if (r->op_id == 0 && !k->is_op_end)
		return;
	sql_add(b, "UPDATE operation SET phase = ?, to_node = ?, epoch = ?", group_phase_name(r), node_name(r->primary),
	        r->epoch);
	if (r->op != OP_NONE)
		sql_add(b, ", kind = ?", op_kind_name(r->op));
	if (k->is_op_end)
		sql_add(b, ", ended_at = ?, result = ?", now, k->is_op_failed ? "failed" : "ok");
	sql_add(b, ", reason = ? WHERE id = (SELECT operation FROM db_group WHERE name = ?);", k->event_text, r->name);
}

/* The operation goes on with another phase. Before db_group is written, which forgets it at its end. */
static void write_phase(struct buf *b, const struct commit *k, int64_t now)
{
	const struct group_record *r = &k->record;

	if (k->is_op_end || (!k->is_op_begin && r->op_id == 0))
		return;
	buf_puts(b, "INSERT OR IGNORE INTO operation_phase (operation, step, phase, started_at, reason) SELECT ");
	buf_puts(b, k->is_op_begin ? "max(id)" : "id");
	sql_add(b, ", ?, ?, ?, ? FROM operation", r->step, group_phase_name(r), now - k->detection_ms, k->event_text);
	if (!k->is_op_begin) {
		sql_add(b, " WHERE id = (SELECT operation FROM db_group WHERE name = ?)", r->name);
	}
	buf_puts(b, ";");
}

static void write_columns(struct buf *b, const struct commit *k, json_t *columns)
{
	const char *column;
	json_t *value;

	/* A leader of 0.5.0 would take a 1 that is left in `early` as permission to promote before the lease. */
	buf_puts(b, "UPDATE db_group SET early = 0");
	json_object_foreach(columns, column, value) {
		if (json_is_string(value))
			sql_add(b, ", ? = ?", SQL_IDENTIFIER(column), json_string_value(value));
		else
			sql_add(b, ", ? = ?", SQL_IDENTIFIER(column), json_integer_value(value));
	}
	if (k->is_op_begin)
		buf_puts(b, ", operation = (SELECT max(id) FROM operation)");
	else if (k->is_op_end)
		buf_puts(b, ", operation = 0");
	sql_add(b, " WHERE name = ?;", k->record.name);
}

static void write_event(struct buf *b, const struct commit *k)
{
	static const char *const severities[] = {"info", "warning", "critical"};

	if (!k->is_event)
		return;
	sql_add(b,
	        "INSERT INTO event (at, generation, group_name, epoch, rule, severity, text, kind, node) VALUES (?, ?, ?, ?, "
	        "?, ?, ?, ?, ?);",
	        clock_wall_ms(), this_node->generation, k->record.name, k->record.epoch, k->record.rule,
	        severities[k->severity], k->event_text, notice_name(k->notice), node_name(k->node));
}

/* Adds the message to the rows that have just got its text. */
static void write_message(struct buf *b, const struct commit *k)
{
	if (k->is_event)
		sql_add(b, "UPDATE event SET message = ? WHERE id = (SELECT max(id) FROM event);", k->message);
	if (k->record.op == OP_NONE && !k->is_op_end)
		return;
	sql_add(b, "UPDATE operation SET message = ? WHERE id = " LAST_OPERATION ";", k->message, k->record.name);
	sql_add(b, "UPDATE operation_phase SET message = ? WHERE operation = " LAST_OPERATION " AND reason = ?;", k->message,
	        k->record.name, k->event_text);
}

static void log_decision(const struct commit *k)
{
	char obj[NAME_SIZE + 8], rule[24] = "";

	if (!k->is_event)
		return;
	snprintf(obj, sizeof obj, "group %s", k->record.name);
	if (!k->is_reader)
		snprintf(rule, sizeof rule, "rule %d: ", k->record.rule);
	if (k->severity == 0)
		log_info(obj, "%s%s", rule, k->event_text);
	else
		log_warn(obj, "%s%s", rule, k->event_text);
}

static enum commit_outcome judge(enum store_outcome outcome, const char *sqlstate)
{
	if (outcome == STORE_DONE)
		return COMMIT_DONE;
	/* 10506 and its like are ambiguous: whatever was meant may be there. 23514 is the guard: another generation rules. */
	if (outcome == STORE_UNKNOWN || strcmp(sqlstate, TXN_GUARD_FAILED) == 0)
		return COMMIT_LOST;
	return COMMIT_FAILED;
}

/* The last statement's one row: the operation of each group, then the newest event. */
static uint64_t read_id(const PGresult *res, size_t column)
{
	return res != NULL && PQntuples(res) == 1 ? records_number(res, 0, (int)column) : 0;
}

static void committed(void *arg, const struct store_answer *got)
{
	struct decisions *d = arg;
	struct event e = {.type = EVENT_COMMITTED, .now_ms = clock_now_ms()};
	size_t i;

	e.u.committed.outcome = judge(got->outcome, got->sqlstate);
	e.u.committed.event_id = read_id(got->res, d->count);
	if (e.u.committed.outcome == COMMIT_FAILED)
		apart_until_ms = e.now_ms + APART_MS;
	/* What one outcome leads to may end this leadership. */
	for (i = 0; i < d->count && leader_view() != NULL && this_node->generation == d->generation; i++) {
		if (i == 0 && got->outcome != STORE_DONE)
			log_warn("controller", "could not commit a decision: %s %s", got->sqlstate, got->message);
		if (e.u.committed.outcome == COMMIT_LOST) {
			leadership_lost("the outcome of a decision is unknown; reloading the cluster state");
			break;
		}
		e.u.committed.commit_id = d->ids[i];
		e.u.committed.op_id = read_id(got->res, i);
		leader_step(&e);
	}
	free(d);
}

static void write_decision(struct buf *b, const struct group_record *before, const struct commit *k)
{
	AUTO(state_rows_done) struct state_rows rows = state_rows_of_commit(this_node->config, before, k);
	int64_t now = clock_wall_ms();

	txn_require(b, "EXISTS (SELECT 1 FROM db_group WHERE name = ? AND epoch = ?)", k->record.name, k->old_epoch);
	write_event(b, k);
	if (!k->is_reader) {
		write_operation(b, k, now);
		write_phase(b, k, now);
		write_columns(b, k, rows.group);
		write_message(b, k);
	}
	policy_put_rows(b, rows.policy);
	/* Only the store knows the number of the event. The next controller waits for its acknowledgements too. */
	if (k->notice == NOTICE_PREPARE)
		sql_add(b, "INSERT OR REPLACE INTO policy (name, value) SELECT ?, max(id) || ' ' || ? FROM event;",
		        policy_name(k->record.name, NULL, PREPARE_ROW), k->record.prepare_ms);
	log_decision(k);
}

void decisions_flush(void)
{
	struct decisions *d = unsent;
	size_t i;

	if (d == NULL)
		return;
	unsent = NULL;
	buf_puts(&d->sql, "SELECT ");
	for (i = 0; i < d->count; i++) {
		sql_add(&d->sql, "(SELECT operation FROM db_group WHERE name = ?), ", d->groups[i]);
	}
	buf_puts(&d->sql, "(SELECT max(id) FROM event)");
	records_query(d->sql.data, COMMIT_MS, committed, d);
	buf_done(&d->sql);
}

void decisions_warn(const char *group, const char *text)
{
	char obj[NAME_SIZE + 8] = "cluster";

	if (group[0] != '\0')
		snprintf(obj, sizeof obj, "group %s", group);
	log_warn(obj, "%s", text);
	decisions_flush();
	txn_note("warning", group, text, COMMIT_MS);
}

void decisions_add(const struct commit *k)
{
	/* Programs acknowledge a prepared switchover by the number of its event, which is the newest one only if it stands
	 * alone. And a decision that the store refuses must not keep those of other groups from it for ever. */
	bool is_alone = k->notice == NOTICE_PREPARE || clock_now_ms() < apart_until_ms;
	struct decisions *d;

	if (is_alone)
		decisions_flush();
	if (unsent == NULL) {
		unsent = mem_alloc(sizeof *unsent);
		unsent->generation = this_node->generation;
		txn_begin(&unsent->sql);
	}
	d = unsent;
	d->ids[d->count] = k->id;
	str_copy(d->groups[d->count++], sizeof d->groups[0], k->record.name);
	write_decision(&d->sql, ctl_find_group(leader_view(), k->record.name), k);
	if (is_alone || d->count == TOGETHER_MAX)
		decisions_flush();
}
