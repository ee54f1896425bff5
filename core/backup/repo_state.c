#include "core/backup/repo_state.h"

#include "core/base/log.h"
#include "core/base/object.h"
#include "core/ipc/fields.h"
#include "core/node/node.h"

#include <string.h>

#define FIELD(record, name, member, kind)                                                                                      \
	.key = (name), .offset = offsetof(struct record, member), .size = sizeof(((struct record *)0)->member),                \
	.type = FIELD_##kind

static const struct field record_fields[] = {
        {FIELD(job_record, "id", id, UINT)},
        {FIELD(job_record, "started_at", started_at, UINT)},
        {FIELD(job_record, "ended_at", ended_at, UINT)},
        {FIELD(job_record, "scheduled", is_scheduled, BOOL)},
        {FIELD(job_record, "stalled", is_stalled, BOOL)},
        {FIELD(job_record, "error", error, TEXT)},
        {0},
};

static const struct field details_fields[] = {
        {FIELD(repo_details, "attempts", attempts, UINT)},
        {FIELD(repo_details, "source", source, STRING)},
        {FIELD(repo_details, "backup", backup, TEXT)},
        {FIELD(repo_details, "reached_at", reached_at, UINT)},
        {FIELD(repo_details, "commit_at", commit_at, UINT)},
        {FIELD(repo_details, "restore_ms", restore_ms, UINT)},
        {FIELD(repo_details, "to", major, UINT)},
        {FIELD(repo_details, "check", is_check, BOOL)},
        {FIELD(repo_details, "no_space", has_no_space, BOOL)},
        {FIELD(repo_details, "switched", is_switched, BOOL)},
        {FIELD(repo_details, "earlier_error", earlier_error, TEXT)},
        {FIELD(repo_details, "undo_backup", undo_backup, TEXT)},
        {0},
};

static const struct field restore_fields[] = {
        {FIELD(restore_job, "wanted_node", wanted_node, NODE)},
        {FIELD(restore_job, "node", node, NODE)},
        {FIELD(restore_job, "copy", copy, UINT)},
        {FIELD(restore_job, "staged", is_staged, BOOL)},
        {0},
};

static const struct field worker_fields[] = {
        {FIELD(repo_worker, "task", task, UINT)},
        {FIELD(repo_worker, "node", node, NODE)},
        {FIELD(repo_worker, "op", op, STRING)},
        {FIELD(repo_worker, "phase", phase, STRING)},
        {FIELD(repo_worker, "token", token, STRING)},
        {FIELD(repo_worker, "started_at", started_at, UINT)},
        {FIELD(repo_worker, "epoch", epoch, UINT)},
        {FIELD(repo_worker, "staged_position", staged_position, UINT)},
        {0},
};

static const struct field state_fields[] = {
        {FIELD(repo_state, "token", token, STRING)},
        {FIELD(repo_state, "undo_backup", undo_backup, TEXT)},
        {FIELD(repo_state, "id", id, UINT)},
        {FIELD(repo_state, "since", since, UINT)},
        {FIELD(repo_state, "expired_at", expired_at, UINT)},
        {FIELD(repo_state, "calendar_at", calendar.at, UINT)},
        {FIELD(repo_state, "calendar_doubt_ms", calendar.doubt_ms, UINT)},
        {FIELD(repo_state, "origin_at", origin_at, UINT)},
        {FIELD(repo_state, "staged_nodes", staged, KNOWN_SET)},
        {0},
};

const char *repo_kind_name(enum repo_kind kind)
{
	static const char *const names[REPO_KIND_COUNT] = {"backup", "drill", "restore", "export", "upgrade"};

	return names[kind];
}

static void read_fields(const struct field *table, const json_t *o, void *ret)
{
	struct err e = ERR_INIT;

	if (fields_read(this_node->config, table, o, ret, &e) != ERR_OK)
		log_warn("backup", "the stored state of the backups is damaged: %s", e.text);
}

/* A job of an unknown kind is left out. */
static void read_job(const json_t *o, struct job_record *record, struct repo_details *details)
{
	enum repo_kind kind = REPO_BACKUP;

	while (kind < REPO_KIND_COUNT && strcmp(object_text(o, "kind"), repo_kind_name(kind)) != 0)
		kind++;
	if (kind == REPO_KIND_COUNT)
		return;
	read_fields(record_fields, o, record);
	read_fields(details_fields, o, details);
	details->kind = kind;
	details->target = json_incref(json_object_get(o, "target"));
	for (enum job_result result = JOB_RUNNING; result < JOB_RESULT_COUNT; result++)
		if (strcmp(object_text(o, "result"), job_result_name(result)) == 0)
			record->result = result;
}

static int64_t read_history(const json_t *row, const char *key)
{
	return json_object_get(row, key) != NULL ? object_number(row, key) : REPO_NO_HISTORY;
}

void repo_state_read(const json_t *row, struct repo_state *ret)
{
	read_fields(state_fields, row, ret);
	read_fields(restore_fields, json_object_get(row, "restore"), &ret->restore);
	read_fields(worker_fields, json_object_get(row, "worker"), &ret->worker);
	read_job(json_object_get(row, "job"), &ret->job.record, &ret->details);
	ret->restore.is_switched = ret->details.is_switched;
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++) {
		struct repo_result *last = &ret->last[kind];

		read_job(json_object_get(json_object_get(row, "last"), repo_kind_name(kind)), &last->record, &last->details);
		ret->ok_at[kind] = object_number(json_object_get(row, "ok_at"), repo_kind_name(kind));
	}
	if (ret->staged == 0 && json_is_true(json_object_get(row, "staged")))
		ret->staged = node_bit((int)this_node->config->nodes_count) - 1;
	if (ret->calendar.at == 0)
		ret->calendar.at = ret->expired_at;
	ret->undo = read_history(row, "undo");
	ret->staged_undo = read_history(row, "staged_undo");
	ret->origin = json_incref(json_object_get(row, "origin"));
	ret->staged_target = json_incref(json_object_get(row, "staged_target"));
}

void repo_state_done(struct repo_state *s)
{
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		json_decref(s->last[kind].details.target);
	json_decref(s->details.target);
	json_decref(s->origin);
	json_decref(s->staged_target);
}

json_t *repo_state_job_json(const struct job_record *record, const struct repo_details *details)
{
	json_t *o = json_pack("{s:s,s:O*}", "kind", repo_kind_name(details->kind), "target", details->target);

	if (record->result != JOB_RUNNING)
		json_object_update_new(o, json_pack("{s:s,s:s}", "result", job_result_name(record->result), "error", ""));
	fields_write(this_node->config, record_fields, record, o);
	fields_write(this_node->config, details_fields, details, o);
	return o;
}

json_t *repo_state_last_json(const struct repo_state *s)
{
	json_t *o = json_object();

	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		if (s->last[kind].record.result != JOB_NONE)
			json_object_set_new(o, repo_kind_name(kind),
			                    repo_state_job_json(&s->last[kind].record, &s->last[kind].details));
	return o;
}

json_t *repo_state_json(const struct repo_state *s)
{
	json_t *ok_at = json_object(), *restore = json_object();
	json_t *o = json_pack("{s:o,s:o,s:o,s:b,s:O*,s:O*}", "last", repo_state_last_json(s), "ok_at", ok_at, "restore",
	                      restore, "staged", s->staged != 0, "origin", s->origin, "staged_target", s->staged_target);

	fields_write(this_node->config, state_fields, s, o);
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++)
		json_object_set_new(ok_at, repo_kind_name(kind), json_integer(s->ok_at[kind]));
	if (job_is_running(&s->job)) {
		json_object_set_new(o, "job", repo_state_job_json(&s->job.record, &s->details));
		fields_write(this_node->config, restore_fields, &s->restore, restore);
	}
	if (s->worker.task != 0) {
		json_object_set_new(o, "worker", json_object());
		fields_write(this_node->config, worker_fields, &s->worker, json_object_get(o, "worker"));
	}
	if (s->undo != REPO_NO_HISTORY)
		json_object_set_new(o, "undo", json_integer(s->undo));
	if (s->staged_undo != REPO_NO_HISTORY)
		json_object_set_new(o, "staged_undo", json_integer(s->staged_undo));
	return o;
}
