#include "core/ipc/backup_msg.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/ipc/field_rows.h"

#include <stdlib.h>
#include <string.h>

#define LIST_MAX      4096
#define REQUEST_BYTES 4096

const char *const backup_op_names[BACKUP_OP_COUNT + 1] = {
        [BACKUP_OP_NONE] = "",
        [BACKUP_OP_INIT] = "init",
        [BACKUP_OP_CHECK] = "check",
        [BACKUP_OP_LIST] = "list",
        [BACKUP_OP_ACCESS] = "access",
        [BACKUP_OP_EXPIRE] = "expire",
        [BACKUP_OP_DRILL] = "drill",
        [BACKUP_OP_PUT] = "put",
        [BACKUP_OP_GET] = "get",
        [BACKUP_OP_OWNERS] = "owners",
        [BACKUP_OP_REKEY] = "rekey",
        [BACKUP_OP_LOGS] = "logs",
        [BACKUP_OP_HOLD] = "hold",
        [BACKUP_OP_BASE] = "base",
        [BACKUP_OP_RESTORE] = "restore",
        [BACKUP_OP_DISCARD] = "discard",
        [BACKUP_OP_UPGRADE] = "upgrade",
        [BACKUP_OP_ANALYZE] = "analyze",
        [BACKUP_OP_FIND_KEPT] = "find_kept",
        [BACKUP_OP_RESTORE_KEPT] = "restore_kept",
};

static const char *const audit_names[] = {"", "none", "repair", "all", NULL};

/* NOLINTBEGIN(bugprone-sizeof-expression): the macros also take pointers */

#define RECORD struct backup_target
static const struct field target_fields[] = {
        {FIELD("time", time_ms, INT), PRESENT_IF(has_time)},
        {FIELD("backup", backup, HEAP)},
        {FIELD("position", position, HEAP)},
        {FIELD("undo", is_undo, BOOL)},
        {FIELD("final", is_final, BOOL)},
        {FIELD("history", history, INT), PRESENT_IF(has_history)},
        {FIELD("base", base, HEAP)},
        {0},
};
#undef RECORD

#define RECORD struct backup_cursor
static const struct field cursor_fields[] = {
        {FIELD("history", history, INT), ALWAYS},
        {FIELD("term", term, INT), ALWAYS},
        {FIELD("serial", serial, INT), ALWAYS},
        {FIELD("sum", id_sum, INT), ALWAYS},
        {FIELD("position", position, HEAP)},
        {FIELD("mark", mark, STRING), ALWAYS},
        {FIELD("setup", setup, STRING)},
        {FIELD("anchor", anchor, HEAP)},
        {FIELD("batches", batches, INT), ALWAYS},
        {FIELD("bytes", bytes, INT), ALWAYS},
        {FIELD("at", at_ms, INT)},
        {FIELD("boot", boot_ms, INT)},
        {0},
};
#undef RECORD

#define RECORD struct backup_entry
static const struct field entry_fields[] = {
        {FIELD("name", name, TEXT), ALWAYS},
        {FIELD("at", at_ms, INT), ALWAYS},
        {FIELD("history", history, INT), ALWAYS},
        {FIELD("bytes", bytes, INT), ALWAYS},
        {FIELD("added_bytes", added_bytes, INT), ALWAYS},
        {FIELD("version", version, UINT)},
        {FIELD("checked", is_checked, BOOL), ALWAYS},
        {FIELD("abandoned", is_abandoned, BOOL)},
        {FIELD("weekly", is_weekly, BOOL)},
        {FIELD("monthly", is_monthly, BOOL)},
        {FIELD("fault", fault, TEXT)},
        {0},
};
#undef RECORD

#define RECORD struct backup_pin
static const struct field pin_fields[] = {
        {FIELD("point", point.name, STRING)}, {FIELD("point_id", point.id, STRING)},
        {FIELD("backup", backup, TEXT)},      {FIELD("at", at_ms, INT)},
        {FIELD("groups", groups, MAP)},       {0},
};
#undef RECORD

#define RECORD struct backup_lack
static const struct field lack_fields[] = {
        {FIELD("version", version, UINT)},
        {FIELD("bytes", bytes, INT)},
        {FIELD("reason", reason, TEXT)},
        {0},
};
#undef RECORD

#define RECORD struct backup_range
static const struct field range_fields[] = {
        {FIELD("history", history, INT), ALWAYS},
        {FIELD("from", from_ms, INT), ALWAYS},
        {FIELD("to", to_ms, INT), ALWAYS},
        {FIELD("salvaged", salvaged_ms, INT)},
        {0},
};
#undef RECORD

/* Workers of 0.5.0 extend a range only if "needs_base" is present and false. */
#define RECORD struct backup_summary
static const struct field summary_fields[] = {
        {ELEMENTS("backups", backups, LIST, backup_count), .max = LIST_MAX, .fields = entry_fields, ALWAYS},
        {ELEMENTS("refuted", refuted, LIST, refuted_count), .max = LIST_MAX, .fields = entry_fields, ALWAYS},
        {ELEMENTS("ranges", ranges, LIST, range_count), .max = LIST_MAX, .fields = range_fields, ALWAYS},
        {ELEMENTS("pins", pins, LIST, pin_count), .max = LIST_MAX, .fields = pin_fields},
        {FIELD("needs_base", needs_base, BOOL), ALWAYS},
        {FIELD("damaged", is_damaged, BOOL), ALWAYS},
        {OBJECT("cursor", cursor, cursor_fields)},
        {0},
};
#undef RECORD

#define RECORD struct backup_base
static const struct field base_fields[] = {
        {FIELD("name", name, STRING)},
        {FIELD("data", data, HEAP)},
        {FIELD("extra", extra, HEAP)},
        {FIELD("setup", setup, STRING)},
        {FIELD("from", from, HEAP)},
        {FIELD("to", to, HEAP)},
        {FIELD("term", term, INT), ALWAYS},
        {FIELD("history", history, INT), ALWAYS},
        {FIELD("at", at_ms, INT), ALWAYS},
        {FIELD("bytes", bytes, INT), ALWAYS},
        {FIELD("added", added_bytes, INT), ALWAYS},
        {0},
};
#undef RECORD

#define RECORD struct backup_aws
static const struct field aws_fields[] = {
        {FIELD("AWS_ACCESS_KEY_ID", key_id, HEAP)},
        {FIELD("AWS_SECRET_ACCESS_KEY", secret_key, HEAP)},
        {FIELD("AWS_SESSION_TOKEN", session_token, HEAP)},
        {FIELD("AWS_DEFAULT_REGION", region, HEAP)},
        {0},
};
#undef RECORD

#define RECORD struct backup_repo
static const struct field repo_fields[] = {
        {FIELD("address", address, HEAP)},
        {FIELD("password", password, HEAP)},
        {FIELD("ssh_key", ssh_key, HEAP)},
        {FIELD("known_hosts", known_hosts, HEAP)},
        {FIELD("ca", ca, HEAP)},
        {FIELD("env", aws, STRUCT), .fields = aws_fields},
        {0},
};
#undef RECORD

#define RECORD struct backup_order
static const struct field order_fields[] = {
        {FIELD("op", op, ENUM), .names = backup_op_names},
        {OBJECT("repo", repo, repo_fields)},
        {FIELD("cluster", cluster, STRING)},
        {FIELD("token", token, STRING)},
        {FIELD("history", history, INT)},
        {FIELD("epoch", epoch, INT)},
        {FIELD("work_dir", work_dir, HEAP)},
        {FIELD("long_term", long_term.is_set, BOOL)},
        {FIELD("weeks", long_term.weeks, INT)},
        {FIELD("months", long_term.months, INT)},
        {FIELD("day", long_term.day, INT)},
        {FIELD("trusted_day", long_term.trusted_day, INT)},
        {FIELD("point", point.name, STRING)},
        {FIELD("point_id", point.id, STRING)},
        {FIELD("ticket", ticket, STRING)},
        {ELEMENTS("tickets", tickets, LIST, ticket_count), .max = LIST_MAX},
        {FIELD("unlock", may_unlock, BOOL)},
        {FIELD("may_be_locked", may_be_locked, BOOL)},
        {FIELD("take_over", may_take_over, BOOL)},
        {FIELD("announce", must_announce, BOOL)},
        {FIELD("doubt", is_in_doubt, BOOL)},
        {FIELD("keep_all", must_keep_all, BOOL)},
        {OBJECT("summary", summary, summary_fields)},
        {OBJECT("base", base, base_fields)},
        {FIELD("origin", origin, HEAP)},
        {FIELD("requested", is_requested, BOOL)},
        {FIELD("skips_idle", skips_idle, BOOL)},
        {FIELD("may_rest", may_rest, BOOL)},
        {FIELD("stopped", is_stopped, BOOL)},
        {FIELD("salvage", is_salvage, BOOL)},
        {FIELD("release", is_release, BOOL)},
        {FIELD("keep_ms", keep_ms, INT), PRESENT_IF(has_expiry)},
        {FIELD("audit", audit, ENUM), .names = audit_names},
        {FIELD("now", now_ms, INT)},
        {FIELD("spoiling", is_spoiling, BOOL)},
        {FIELD("deleted_points", deleted_points, HEAP)},
        {OBJECT("target", target, target_fields)},
        {OBJECT("cursor", cursor, cursor_fields)},
        {FIELD("copy_id", copy_id, INT)},
        {FIELD("copy", is_copy, BOOL)},
        {FIELD("forced", is_forced, BOOL)},
        {FIELD("repo_off", is_repo_off, BOOL)},
        {FIELD("kept_history", kept_history, UINT)},
        {FIELD("kept_epoch", kept_epoch, UINT)},
        {FIELD("major", major, UINT)},
        {FIELD("node", node, STRING)},
        {FIELD("dir", dir, HEAP)},
        {FIELD("file", file, HEAP)},
        {FIELD("at", at_ms, INT)},
        {FIELD("pinned", is_pinned, BOOL)},
        {FIELD("time", time_ms, INT)},
        {FIELD("name", name, HEAP)},
        {FIELD("seen", seen, STRING)},
        {FIELD("groups", groups, MAP)},
        {ELEMENTS("others", others, LIST, other_count), .max = LIST_MAX, .fields = repo_fields},
        {FIELD("remove", must_remove, BOOL)},
        {FIELD("required", is_required, BOOL)},
        {0},
};
#undef RECORD

#define RECORD struct backup_answer
static const struct field answer_fields[] = {
        {FIELD("phase", phase, TEXT)},
        {FIELD("bytes", bytes, INT)},
        {FIELD("total_bytes", total_bytes, INT)},
        {FIELD("activity", activity, INT), PRESENT_IF(has_activity)},
        {FIELD("done", is_done, BOOL)},
        {FIELD("code", code, UINT)},
        {FIELD("error", error, TEXT)},
        {FIELD("warning", warning, TEXT)},
        {FIELD("no_space", has_no_space, BOOL)},
        {FIELD("no_programs", has_no_programs, BOOL)},
        {FIELD("damaged", is_damaged, BOOL)},
        {FIELD("recorded", is_recorded, BOOL)},
        {FIELD("audit_due", is_audit_due, BOOL)},
        {FIELD("unlocked", has_unlocked, BOOL)},
        {FIELD("may_resume", may_resume, BOOL)},
        {FIELD("intact_at", intact_ms, INT)},
        {FIELD("partial", is_partial, BOOL)},
        {FIELD("writing", is_writing, BOOL)},
        {FIELD("found", found, TEXT)},
        {OBJECT("summary", summary, summary_fields)},
        {FIELD("ticket", ticket, STRING)},
        {FIELD("expired", has_expired, BOOL)},
        {FIELD("expiry_error", expiry_error, TEXT)},
        {FIELD("name", name, TEXT)},
        {FIELD("at", at_ms, INT)},
        {OBJECT("base", base, base_fields)},
        {FIELD("backup", backup, TEXT)},
        {FIELD("commit_at", commit_ms, INT)},
        {FIELD("reached_at", reached_ms, INT)},
        {OBJECT("origin", origin, target_fields)},
        {FIELD("settings", settings, MAP)},
        {ELEMENTS("lacks", lacks, LIST, lack_count), .max = LIST_MAX, .fields = lack_fields},
        {FIELD("kept_timeline", kept_timeline, UINT)},
        {FIELD("kept_position", kept_position, UINT)},
        {FIELD("has_shipped_logs", has_shipped_logs, BOOL)},
        {FIELD("outage_ms", outage_ms, INT)},
        {FIELD("needed_bytes", needed_bytes, INT)},
        {FIELD("seen", seen, STRING)},
        {FIELD("groups", groups, MAP)},
        {0},
};
#undef RECORD

/* NOLINTEND(bugprone-sizeof-expression) */

void backup_text_set(const char **p, const char *value)
{
	char *copy = value != NULL ? mem_strdup(value) : NULL;

	mem_free_secret((char *)*p);
	*p = copy;
}

static void *replace(const struct field *table, void *old, const void *value, size_t size)
{
	void *copy = fields_copy(table, value, size);

	fields_free(table, old);
	return copy;
}

void backup_target_set(struct backup_target **p, const struct backup_target *value)
{
	*p = replace(target_fields, *p, value, sizeof *value);
}

void backup_cursor_set(struct backup_cursor **p, const struct backup_cursor *value)
{
	*p = replace(cursor_fields, *p, value, sizeof *value);
}

void backup_summary_set(struct backup_summary **p, const struct backup_summary *value)
{
	*p = replace(summary_fields, *p, value, sizeof *value);
}

void backup_base_set(struct backup_base **p, const struct backup_base *value)
{
	*p = replace(base_fields, *p, value, sizeof *value);
}

void backup_repo_set(struct backup_repo **p, const struct backup_repo *value)
{
	*p = replace(repo_fields, *p, value, sizeof *value);
}

void backup_order_set(struct backup_order **p, const struct backup_order *value)
{
	*p = replace(order_fields, *p, value, sizeof *value);
}

void backup_answer_set(struct backup_answer **p, const struct backup_answer *value)
{
	*p = replace(answer_fields, *p, value, sizeof *value);
}

json_t *backup_target_json(const struct backup_target *target)
{
	return fields_json(target_fields, target);
}

json_t *backup_summary_json(const struct backup_summary *summary)
{
	return fields_json(summary_fields, summary);
}

json_t *backup_order_json(const struct backup_order *order)
{
	return fields_json(order_fields, order);
}

json_t *backup_answer_json(const struct backup_answer *answer)
{
	return fields_json(answer_fields, answer);
}

struct backup_target *backup_target_read(const json_t *o, struct err *e)
{
	return fields_new(target_fields, o, sizeof(struct backup_target), e);
}

struct backup_order *backup_order_read(const json_t *o, struct err *e)
{
	struct backup_order *order = fields_new(order_fields, o, sizeof *order, e);

	if (order != NULL && order->op == BACKUP_OP_NONE) {
		(void)err_set(e, ERR_PROTOCOL, "unknown backup operation \"%s\"", object_text(o, "op"));
		backup_order_set(&order, NULL);
	}
	return order;
}

struct backup_answer *backup_answer_read(const json_t *o)
{
	struct err e = ERR_INIT;
	struct backup_answer *answer = fields_new(answer_fields, o, sizeof *answer, &e);

	if (answer != NULL || o == NULL)
		return answer;
	answer = mem_alloc(sizeof *answer);
	answer->is_done = true;
	answer->code = ERR_PROTOCOL;
	(void)err_wrap(&e, "could not read the backup worker's answer");
	STR_COPY(answer->error, e.text);
	return answer;
}

static bool has_text(const char *text)
{
	return text != NULL && text[0] != '\0';
}

struct backup_target *backup_target_read_request(const json_t *o, struct err *e)
{
	struct backup_target *t = backup_target_read(o, NULL);
	size_t keys = 0;

	if (t != NULL && (t->has_time || t->is_undo || has_text(t->backup) || has_text(t->position)))
		keys++;
	if (t != NULL && has_text(t->base) && t->backup == NULL)
		keys++;
	if (t != NULL && json_object_size(o) == keys && json_dumpb(o, NULL, 0, 0) <= REQUEST_BYTES)
		return t;
	backup_target_set(&t, NULL);
	(void)err_set(e, ERR_INVAL,
	              "\"target\" must be {} for the latest state, or have one of \"time\" (ms since 1970), "
	              "\"backup\", \"point\", \"position\" and \"undo\"");
	return NULL;
}

char *backup_target_format(const struct backup_target *target)
{
	json_auto_t *o = backup_target_json(target);

	return json_dumps(o, JSON_COMPACT);
}

struct backup_target *backup_target_parse(const char *text)
{
	json_auto_t *o = json_loads(text, 0, NULL);

	return backup_target_read(o, NULL);
}

bool backup_target_is_latest(const struct backup_target *target)
{
	return !target->has_time && target->backup == NULL && target->position == NULL && !target->is_undo && !target->is_final;
}

bool backup_target_equals(const struct backup_target *a, const struct backup_target *b)
{
	json_auto_t *left = backup_target_json(a);
	json_auto_t *right = backup_target_json(b);

	return json_equal(left, right);
}

const struct backup_entry *backup_summary_find(const struct backup_summary *summary, const char *name)
{
	for (size_t i = 0; summary != NULL && i < summary->backup_count; i++)
		if (strcmp(summary->backups[i].name, name) == 0)
			return &summary->backups[i];
	return NULL;
}

struct backup_range *backup_summary_range(const struct backup_summary *summary, int64_t history)
{
	if (summary == NULL)
		return NULL;
	for (size_t i = summary->range_count; i-- > 0;)
		if (summary->ranges[i].history == history)
			return &summary->ranges[i];
	return NULL;
}

const char *backup_answer_lack(const struct backup_answer *answer, const struct backup_entry *base)
{
	for (size_t i = 0; answer != NULL && i < answer->lack_count; i++)
		if (answer->lacks[i].version == base->version && answer->lacks[i].bytes <= base->bytes)
			return answer->lacks[i].reason;
	return NULL;
}
