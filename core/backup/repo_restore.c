#include "core/backup/repo_restore.h"

#include "core/backup/repo_logs.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/jobs/catalog_records.h"
#include "core/leader/decisions.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>

#define COMMIT_MS    5000
#define RANGES_SHOWN 3

static int find_history(const struct repo_subject *s, int64_t at, json_int_t *ret, struct err *e)
{
	const json_t *ranges = json_object_get(s->summary, "ranges");
	size_t count = json_array_size(ranges);
	struct buf text = {0};
	char from[32], to[32];
	int rc;

	for (size_t i = count; i-- > 0;) {
		const json_t *range = json_array_get(ranges, i);

		if (at >= object_number(range, "from") && at <= object_number(range, "to")) {
			*ret = object_number(range, "history");
			return ERR_OK;
		}
	}
	if (count == 0)
		return err_set(e, ERR_REFUSED, "group %s has no backup yet", s->name);
	for (size_t i = count > RANGES_SHOWN ? count - RANGES_SHOWN : 0; i < count; i++)
		buf_printf(&text, "%sfrom %s to %s", text.len > 0 ? ", " : "",
		           clock_format_wall(object_number(json_array_get(ranges, i), "from"), from),
		           clock_format_wall(object_number(json_array_get(ranges, i), "to"), to));
	if (count > RANGES_SHOWN)
		buf_printf(&text, ", and %zu earlier: see `backup list`", count - RANGES_SHOWN);
	rc = err_set(e, ERR_REFUSED, "%s is outside the restorable range of group %s: %s", clock_format_wall(at, from), s->name,
	             text.data);
	buf_done(&text);
	return rc;
}

int repo_restore_check(const struct repo_subject *source, json_t *target, struct err *e)
{
	const json_t *time = json_object_get(target, "time"), *range = repo_logs_range(source);
	bool is_undo = json_is_true(json_object_get(target, "undo"));
	bool is_known = json_is_integer(time) || is_undo || object_text(target, "backup")[0] != '\0' ||
	                object_text(target, "position")[0] != '\0';
	json_int_t history;
	char text[32];

	if (!json_is_object(target) || json_object_size(target) != (size_t)is_known || json_dumpb(target, NULL, 0, 0) > 4096)
		return err_set(e, ERR_INVAL,
		               "\"target\" must be {} for the latest state, or have one of \"time\" (ms since 1970), "
		               "\"backup\", \"position\" and \"undo\"");
	if (is_undo && json_object_get(source->state, "undo") == NULL)
		return err_set(e, ERR_REFUSED, "group %s has no restore to undo", source->name);
	if (json_integer_value(time) > clock_wall_ms())
		return err_set(e, ERR_REFUSED, "the time is in the future: it is now %s",
		               clock_format_wall(clock_wall_ms(), text));
	if (time == NULL || source->summary == NULL || (range != NULL && json_integer_value(time) > object_number(range, "to")))
		return ERR_OK;
	return find_history(source, json_integer_value(time), &history, e);
}

int repo_restore_resolve(const struct repo_subject *source, json_t *target, json_t **ret, struct err *e)
{
	json_int_t history = object_number(source->state, "undo");
	json_t *time = json_object_get(target, "time");
	bool is_behind = source->round_error.code != ERR_OK;
	bool wants_present = json_object_size(target) == 0 && repo_is_on() &&
	                     ctl_find_group(leader_view(), source->name) != NULL && repo_logs_is_serving(source);

	if (time != NULL && find_history(source, json_integer_value(time), &history, e) != ERR_OK) {
		if (is_behind)
			return err_wrap(e, "%s", source->round_error.text);
		return ERR_REFUSED;
	}
	if (wants_present && is_behind)
		return err_set(e, ERR_REFUSED, "the latest logs are not in the repository (%s): fix that, or give --time",
		               source->round_error.text);
	if (wants_present && repo_logs_needs_base(source))
		return err_set(e, ERR_REFUSED,
		               "the latest state of group %s has no base backup yet: run `mha-shell backup create`, or give "
		               "--time",
		               source->name);
	if (time != NULL)
		*ret = json_pack("{s:O,s:I}", "time", time, "history", history);
	else if (json_object_get(target, "undo") != NULL)
		*ret = json_pack("{s:b,s:I}", "final", true, "history", history);
	else
		*ret = json_incref(target);
	return ERR_OK;
}

void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore)
{
	json_t *state = json_pack("{s:i,s:{s:i,s:s,s:I,s:s,s:O}}", "id", 1, "job", "id", 1, "kind", "restore", "started_at",
	                          (json_int_t)clock_wall_ms(), "source", object_text(restore, "source"), "target",
	                          json_object_get(restore, "target"));

	sql_add(sql, "UPDATE db_group SET paused = 1 WHERE name = ?;", group);
	repo_put_state(sql, group, state);
	json_decref(state);
}

struct pending_switch {
	struct repo_subject *subject;
	json_t *state;
};

static void switched(void *arg, const struct store_answer *got)
{
	struct pending_switch *p = arg;

	if (got->outcome == STORE_DONE)
		json_object_update(p->subject->state, p->state);
	json_decref(p->state);
	free(p);
}

/* The primary stays on its node, whose agent stops the old server before it creates the new one. So there is never a second
 * writable server (promise 1). */
void repo_restore_switch(struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	struct pending_switch *p = mem_alloc(sizeof *p);
	struct buf sql = {0};
	char text[160];

	*p = (struct pending_switch){s, json_deep_copy(s->state)};
	json_object_set_new(json_object_get(p->state, "job"), "switched", json_true());
	json_object_set(p->state, "origin", json_object_get(p->state, "staged_target"));
	if (g->state != STATE_NEW && g->state != STATE_CREATING)
		json_object_set_new(p->state, "undo", json_integer((json_int_t)g->history));
	txn_begin(&sql);
	txn_require(&sql, "EXISTS (SELECT 1 FROM db_group WHERE name = ? AND epoch = ?)", g->name, s->epoch);
	sql_add(&sql,
	        "UPDATE operation SET ended_at = ?, result = 'failed', reason = 'the group was restored' WHERE group_name = ? "
	        "AND result = '';",
	        clock_wall_ms(), g->name);
	sql_add(&sql,
	        "UPDATE db_group SET state = 'new', step = step + 1, system_id = '', sync_set = '', target_node = '', paused = "
	        "0, early = 0, operation = 0 WHERE name = ?;",
	        g->name);
	catalog_records_forget_servers(&sql, g->name);
	policy_drop(&sql, policy_name(g->name, NULL, "restored"));
	repo_put_state(&sql, g->name, p->state);
	snprintf(text, sizeof text, "group %s: switching to the restored data on %s", g->name, node_name(g->primary));
	txn_event(&sql, "warning", g->name, text);
	decisions_flush();
	txn_commit(&sql, COMMIT_MS, switched, p);
	leader_refresh("a group is switching to restored data");
}
