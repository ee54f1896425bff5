#include "core/jobs/data/repo_state.h"

#include "core/base/object.h"
#include "core/ipc/field_rows.h"

#include <string.h>

#define RECORD struct job_record
static const struct field record_fields[] = {
        {FIELD("id", id, UINT)},
        {FIELD("started_at", started_at, UINT)},
        {FIELD("ended_at", ended_at, UINT)},
        {FIELD("scheduled", is_scheduled, BOOL)},
        {FIELD("stalled", is_stalled, BOOL)},
        {FIELD("error", error, TEXT)},
        {0},
};
#undef RECORD

#define RECORD struct repo_details
static const struct field details_fields[] = {
        {FIELD("attempts", attempts, UINT)},
        {FIELD("lost_leaders", lost_leaders, UINT)},
        {FIELD("source", source, STRING)},
        {FIELD("backup", backup, TEXT)},
        {FIELD("reached_at", reached_at, UINT)},
        {FIELD("commit_at", commit_at, UINT)},
        {FIELD("restore_ms", restore_ms, UINT)},
        {FIELD("check_ms", check_ms, UINT)},
        {FIELD("to", major, UINT)},
        {FIELD("check", is_check, BOOL)},
        {FIELD("outage_ms", outage_ms, UINT)},
        {FIELD("needed_bytes", needed_bytes, UINT)},
        {FIELD("kept_on", kept_on, STRING)},
        {FIELD("no_space", has_no_space, BOOL)},
        {FIELD("forced", is_forced, BOOL)},
        {FIELD("switched", is_switched, BOOL)},
        {FIELD("earlier_error", earlier_error, TEXT)},
        {FIELD("undo_backup", undo_backup, TEXT)},
        {FIELD("point", point.name, STRING)},
        {FIELD("point_id", point.id, STRING)},
        {0},
};
#undef RECORD

#define RECORD struct restore_job
static const struct field restore_fields[] = {
        {FIELD("wanted_node", wanted_node, NODE)}, {FIELD("node", node, NODE)},        {FIELD("copy", copy, UINT)},
        {FIELD("origin", origin, UINT)},           {FIELD("staged", is_staged, BOOL)}, {0},
};
#undef RECORD

#define RECORD struct repo_worker
static const struct field worker_fields[] = {
        {FIELD("task", task, UINT)},
        {FIELD("node", node, NODE)},
        {FIELD("op", op, ENUM), .names = backup_op_names},
        {FIELD("phase", phase, STRING)},
        {FIELD("token", token, STRING)},
        {FIELD("started_at", started_at, UINT)},
        {FIELD("epoch", epoch, UINT)},
        {FIELD("staged_position", staged_position, UINT)},
        {0},
};
#undef RECORD

#define RECORD struct replaced_data
static const struct field replaced_fields[] = {
        {FIELD("history", history, INT)},
        {FIELD("epoch", end.epoch, UINT)},
        {FIELD("timeline", end.log.timeline, UINT)},
        {FIELD("position", end.log.position, UINT)},
        {FIELD("primary", end.primary, KNOWN_SET)},
        {FIELD("upgraded", was_upgraded, BOOL)},
        {0},
};
#undef RECORD

#define RECORD struct repo_points
static const struct field points_fields[] = {
        {FIELD("point", attempt.name, STRING)},
        {FIELD("point_id", attempt.id, STRING)},
        {FIELD("point_phase", phase, UINT), .max = POINT_STORE},
        {FIELD("point_at", started_at, UINT)},
        {FIELD("point_groups", groups, MAP)}, /* NOLINT(bugprone-sizeof-expression) */
        {FIELD("point_error", error, TEXT)},
        {FIELD("failed_points", failed, MAP)}, /* NOLINT(bugprone-sizeof-expression) */
        {FIELD("deleted_points", deleted, HEAP)},
        {0},
};
#undef RECORD

#define RECORD struct repo_state
static const struct field state_fields[] = {
        {FIELD("token", token, STRING)},
        {FIELD("undo_backup", undo_backup, TEXT)},
        {FIELD("id", id, UINT)},
        {FIELD("since", since, UINT)},
        {FIELD("expired_at", expired_at, UINT)},
        {FIELD("calendar_at", calendar.at, UINT)},
        {FIELD("calendar_doubt_ms", calendar.doubt_ms, UINT)},
        {FIELD("origin_at", origin_at, UINT)},
        {FIELD("replaced", replaced, STRUCT), .fields = replaced_fields},
        {FIELD("replaced_before", replaced_before, STRUCT), .fields = replaced_fields},
        {FIELD("staged_nodes", staged, KNOWN_SET)},
        {FIELD("unaudited_nodes", unaudited, KNOWN_SET)},
        {FIELD("intact_at", intact_at, UINT)},
        {FIELD("", points, INLINE), .fields = points_fields},
        {0},
};
#undef RECORD

const char *repo_kind_name(enum repo_kind kind)
{
	static const char *const names[REPO_KIND_COUNT] = {"backup", "drill", "restore", "export", "upgrade"};

	return names[kind];
}

static void read_fields(const struct config *c, const struct field *table, const json_t *o, void *ret, struct err *e)
{
	if (fields_read(c, table, o, ret, e) != ERR_OK)
		(void)err_wrap(e, "the stored state of the backups is damaged");
}

/* A job of an unknown kind is left out. */
static void read_job(const struct config *c, const json_t *o, struct job_record *record, struct repo_details *details,
                     struct err *e)
{
	enum repo_kind kind = REPO_BACKUP;

	while (kind < REPO_KIND_COUNT && strcmp(object_text(o, "kind"), repo_kind_name(kind)) != 0)
		kind++;
	if (kind == REPO_KIND_COUNT)
		return;
	read_fields(c, record_fields, o, record, e);
	read_fields(c, details_fields, o, details, e);
	details->kind = kind;
	details->target = backup_target_read(json_object_get(o, "target"), NULL);
	for (enum job_result result = JOB_RUNNING; result < JOB_RESULT_COUNT; result++)
		if (strcmp(object_text(o, "result"), job_result_name(result)) == 0)
			record->result = result;
}

static int64_t read_history(const json_t *row, const char *key)
{
	return json_object_get(row, key) != NULL ? object_number(row, key) : REPO_NO_HISTORY;
}

void repo_state_read(const struct config *c, const json_t *row, struct repo_state *ret, struct err *e)
{
	read_fields(c, state_fields, row, ret, e);
	read_fields(c, restore_fields, json_object_get(row, "restore"), &ret->restore, e);
	read_fields(c, worker_fields, json_object_get(row, "worker"), &ret->worker, e);
	read_job(c, json_object_get(row, "job"), &ret->job.record, &ret->details, e);
	ret->restore.is_switched = ret->details.is_switched;
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++) {
		struct repo_result *last = &ret->last[kind];

		read_job(c, json_object_get(json_object_get(row, "last"), repo_kind_name(kind)), &last->record, &last->details,
		         e);
		ret->ok_at[kind] = object_number(json_object_get(row, "ok_at"), repo_kind_name(kind));
	}
	if (ret->staged == 0 && json_is_true(json_object_get(row, "staged")))
		ret->staged = node_bit((int)c->nodes_count) - 1;
	if (ret->calendar.at == 0)
		ret->calendar.at = ret->expired_at;
	ret->undo = read_history(row, "undo");
	ret->staged_undo = read_history(row, "staged_undo");
	ret->origin = backup_target_read(json_object_get(row, "origin"), NULL);
	ret->staged_target = backup_target_read(json_object_get(row, "staged_target"), NULL);
}

void repo_state_done(struct repo_state *s)
{
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		backup_target_set(&s->last[kind].details.target, NULL);
	backup_target_set(&s->details.target, NULL);
	backup_target_set(&s->origin, NULL);
	backup_target_set(&s->staged_target, NULL);
	backup_text_set(&s->points.deleted, NULL);
	json_decref(s->points.groups);
	json_decref(s->points.failed);
}

json_t *repo_state_job_json(const struct config *c, const struct job_record *record, const struct repo_details *details)
{
	json_t *o =
	        json_pack("{s:s,s:o*}", "kind", repo_kind_name(details->kind), "target", backup_target_json(details->target));

	if (record->result != JOB_RUNNING)
		json_object_update_new(o, json_pack("{s:s,s:s}", "result", job_result_name(record->result), "error", ""));
	fields_write(c, record_fields, record, o);
	fields_write(c, details_fields, details, o);
	return o;
}

json_t *repo_state_last_json(const struct config *c, const struct repo_state *s)
{
	json_t *o = json_object();

	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		if (s->last[kind].record.result != JOB_NONE)
			json_object_set_new(o, repo_kind_name(kind),
			                    repo_state_job_json(c, &s->last[kind].record, &s->last[kind].details));
	return o;
}

json_t *repo_state_json(const struct config *c, const struct repo_state *s)
{
	json_t *ok_at = json_object(), *restore = json_object();
	json_t *o = json_pack("{s:o,s:o,s:o,s:b,s:o*,s:o*}", "last", repo_state_last_json(c, s), "ok_at", ok_at, "restore",
	                      restore, "staged", s->staged != 0, "origin", backup_target_json(s->origin), "staged_target",
	                      backup_target_json(s->staged_target));

	fields_write(c, state_fields, s, o);
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		json_object_set_new(ok_at, repo_kind_name(kind), json_integer(s->ok_at[kind]));
	if (job_is_running(&s->job)) {
		json_object_set_new(o, "job", repo_state_job_json(c, &s->job.record, &s->details));
		fields_write(c, restore_fields, &s->restore, restore);
	}
	if (s->worker.task != 0) {
		json_object_set_new(o, "worker", json_object());
		fields_write(c, worker_fields, &s->worker, json_object_get(o, "worker"));
	}
	if (s->undo != REPO_NO_HISTORY)
		json_object_set_new(o, "undo", json_integer(s->undo));
	if (s->staged_undo != REPO_NO_HISTORY)
		json_object_set_new(o, "staged_undo", json_integer(s->staged_undo));
	return o;
}
