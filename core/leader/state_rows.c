#include "core/leader/state_rows.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/ipc/fields.h"
#include "core/records/policy_rows.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define MAX_FIELDS 6

enum word_type {
	WORD_END,
	WORD_BOOL,
	WORD_INT,
	WORD_U32,
	WORD_U64,
	WORD_ADDED_U64, /* earlier releases neither write nor read it */
	WORD_MS,
	WORD_STAMP,    /* belongs to an earlier row; this row counts only while both have the same value */
	WORD_NODE,     /* a node is the last field of its row; it may be missing, or may have left the cluster */
	WORD_NODE_BIT, /* the same */
	WORD_TEXT,     /* this type and the following ones fill a row */
	WORD_IDS,
	WORD_MARKS
};

struct word {
	enum word_type type;
	size_t offset, size;
};

struct row {
	const char *key;
	struct word words[MAX_FIELDS + 1];
};

/* clang-format off */
#define WORD(owner, type, member) {WORD_##type, offsetof(struct owner, member), sizeof((struct owner){}.member)}
#define RECORD(type, member)      WORD(group_record, type, member)
#define MARK(type, member)        WORD(mark, type, member)

static const struct row layout[] = {
    {"message", {RECORD(TEXT, message)}},
    {MARKS_ROW, {RECORD(MARKS, marks)}},
    {"timeline", {RECORD(U32, timeline)}},
    {"promotion", {RECORD(U64, boot), RECORD(MS, skipped_ms), RECORD(BOOL, is_skipping), RECORD(ADDED_U64, ordered_boot)}},
    {"vip_moves", {RECORD(MS, vip_moved_ms), RECORD(INT, vip_moves)}},
    {"backoff", {RECORD(MS, backoff.seen_ms), RECORD(INT, backoff.level), RECORD(INT, backoff.ailments),
        RECORD(MS, backoff.failed_ms), RECORD(INT, backoff.failures), RECORD(NODE_BIT, backoff.left)}},
    {"fork", {RECORD(U32, fork.timeline), RECORD(U64, fork.position)}},
    {"history", {RECORD(U64, history), RECORD(U64, replaced_history)}},
    {"last_resort", {RECORD(U64, unfit_epoch), RECORD(U64, keep_epoch)}},
#ifndef STATE_ROWS_BREAK_ROW /* the simulator's self-test must notice */
    {"lossless", {RECORD(U64, lossless.from), RECORD(U64, lossless.to)}},
#endif
    {"unlogged", {RECORD(U64, unlogged.epoch), RECORD(NODE_BIT, unlogged.node)}},
    {"restored", {RECORD(U64, restored_epoch)}},
    {"handover", {RECORD(STAMP, epoch), RECORD(STAMP, step), RECORD(U32, handover.start.timeline),
        RECORD(U64, handover.start.position), RECORD(BOOL, handover.is_clean), RECORD(NODE_BIT, handover.origin)}},
    {READER_ROW, {RECORD(U64, reader.lease), RECORD(NODE_BIT, reader.node)}},
    {PREPARE_ROW, {RECORD(U64, prepare_id), RECORD(MS, prepare_ms)}},
    {PLAN_ROW, {RECORD(MS, planned_ms), RECORD(NODE, planned_target)}},
    {"goal", {RECORD(INT, goal.kind), RECORD(INT, halted_from), RECORD(INT, source), RECORD(U64, goal.copy),
        RECORD(NODE, goal.node)}},
    {"copy", {RECORD(STAMP, goal.copy), RECORD(INT, goal.origin), RECORD(U64, replaced.epoch),
        RECORD(U32, replaced.log.timeline), RECORD(U64, replaced.log.position), RECORD(NODE_BIT, replaced.primary)}},
    {"boots", {RECORD(IDS, boots)}},
    {"earlier_histories", {RECORD(IDS, earlier_histories)}},
};

/* The row "marks" has "NODE FIELDS;" for each instance. */
static const struct word mark_words[] = {
    MARK(U32, high.timeline), MARK(U64, high.position), MARK(BOOL, is_rolled_back), MARK(MS, rolled_back_ms),
    MARK(ADDED_U64, incarnation), {}};
/* clang-format on */

void state_rows_done(struct state_rows *rows)
{
	json_decref(rows->group);
	json_decref(rows->policy);
	*rows = (struct state_rows){};
}

/* --- from the record to rows --- */

static const char *name_of(const struct config *c, int node)
{
	return node == NODE_NONE ? "" : c->nodes[node].name;
}

/* Appends the fields. False: they say nothing that a missing row would not say. */
static bool format_words(const struct config *c, const struct word *words, const void *base, struct buf *b)
{
	bool has_value = false;

	for (const struct word *w = words; w->type != WORD_END; w++) {
		const void *at = (const char *)base + w->offset;
		uint64_t number;

		if (w != words)
			buf_puts(b, " ");
		if (w->type == WORD_NODE) {
			buf_puts(b, name_of(c, *(const int *)at));
			continue;
		}
		if (w->type == WORD_BOOL)
			number = *(const bool *)at;
		else if (w->type == WORD_NODE_BIT)
			number = *(const node_set *)at;
		else if (w->type == WORD_INT || w->type == WORD_U32)
			number = *(const uint32_t *)at;
		else
			number = *(const uint64_t *)at;
		has_value |= number != 0 && w->type != WORD_STAMP;
		if (w->type != WORD_NODE_BIT)
			buf_printf(b, "%" PRIu64, number);
		else if (number != 0)
			buf_puts(b, name_of(c, __builtin_ctzll(number)));
	}
	return has_value;
}

static void format_ids(const struct id_list *list, struct buf *b)
{
	for (int i = 0; i < MAX_NODES; i++)
		if (list->ids[i] != 0)
			buf_printf(b, "%" PRIu64 ",", list->ids[i]);
}

static void format_marks(const struct config *c, const struct mark *marks, struct buf *b)
{
	for (int node = 0; node < (int)c->nodes_count; node++) {
		if (marks[node].high.position == 0 && marks[node].rolled_back_ms == 0)
			continue;
		buf_printf(b, "%s ", name_of(c, node));
		format_words(c, mark_words, &marks[node], b);
		buf_puts(b, ";");
	}
}

static void format_row(const struct config *c, const struct row *row, const struct group_record *r, json_t *policy)
{
	const void *first = (const char *)r + row->words[0].offset;
	AUTO(buf_done) struct buf text = {};

	if (row->words[0].type == WORD_TEXT)
		buf_puts(&text, first);
	else if (row->words[0].type == WORD_IDS)
		format_ids(first, &text);
	else if (row->words[0].type == WORD_MARKS)
		format_marks(c, first, &text);
	else if (!format_words(c, row->words, r, &text))
		buf_clear(&text);
	json_object_set_new(policy, policy_name(r->name, nullptr, row->key),
	                    text.len > 0 ? json_string_nocheck(text.data) : json_null());
}

/* "n2,n3", or "n2,n3/2" when two of them have each commit: a build that cannot read that trusts nobody. */
static json_t *format_sync(const struct config *c, const struct group_record *r)
{
	char names[MAX_NODES * NAME_SIZE];

	fields_set_format(c, r->sync_set, names, sizeof names);
	return r->sync_need > 1 ? json_sprintf("%s/%d", names, r->sync_need) : json_string(names);
}

struct state_rows state_rows_format(const struct config *c, const struct group_record *r)
{
	struct state_rows rows = {json_object(), json_object()};

	json_object_set_new(rows.group, "state", json_string(group_state_name(r->state)));
	json_object_set_new(rows.group, "epoch", json_integer((json_int_t)r->epoch));
	json_object_set_new(rows.group, "step", json_integer((json_int_t)r->step));
	json_object_set_new(rows.group, "primary_node", json_string(name_of(c, r->primary)));
	json_object_set_new(rows.group, "target_node", json_string(name_of(c, r->target)));
	json_object_set_new(rows.group, "sync_set", format_sync(c, r));
	json_object_set_new(rows.group, "paused", json_integer(r->is_paused));
	json_object_set_new(rows.group, "rule", json_integer(r->rule));
	/* These quote a server, whose text may not be UTF-8. */
	json_object_set_new(rows.group, "reason", json_string_nocheck(r->reason));
	json_object_set_new(rows.group, "system_id", json_string_nocheck(r->system_id));

	for (size_t i = 0; i < countof(layout); i++)
		format_row(c, &layout[i], r, rows.policy);
	for (int node = 0; node < (int)c->nodes_count; node++)
		json_object_set_new(rows.policy, policy_name(r->name, name_of(c, node), BEEN_SYNC_ROW),
		                    (r->been_sync & node_bit(node)) != 0 ? json_string("yes") : json_null());
	return rows;
}

void state_rows_add(const struct config *c, const struct group_record *r, const char *key, json_t *policy)
{
	const struct row *row = layout;

	while (strcmp(row->key, key) != 0) {
		row++;
		assert(row < layout + countof(layout));
	}
	format_row(c, row, r, policy);
}

struct state_rows state_rows_of_commit(const struct config *c, const struct group_record *before, const struct commit *k)
{
	AUTO(state_rows_done) struct state_rows old = state_rows_format(c, before);
	struct state_rows rows = state_rows_format(c, &k->record);
	const char *name;
	json_t *value;

	assert(strcmp(before->name, k->record.name) == 0 && before->epoch == k->old_epoch);

	/* A row that the decision has not changed stays as it is: an operator may have replaced the plan meanwhile. */
	json_object_foreach(old.policy, name, value)
		if (json_equal(value, json_object_get(rows.policy, name)))
			json_object_del(rows.policy, name);
	if (k->is_reader) {
		json_decref(rows.group);
		rows.group = nullptr;
		return rows;
	}
	/* Marks are also stored between decisions, so `before` may have older ones than the store. */
	state_rows_add(c, &k->record, MARKS_ROW, rows.policy);
	return rows;
}

/* --- from rows to the record --- */

static void clear_words(const struct word *words, void *base)
{
	for (const struct word *w = words; w->type != WORD_END; w++)
		if (w->type != WORD_STAMP && w->type != WORD_NODE)
			memset((char *)base + w->offset, 0, w->size);
}

static int parse_words(const struct config *c, char *text, const struct word *words, void *base, struct err *e)
{
	static const uint64_t max[] = {[WORD_BOOL] = 1,          [WORD_INT] = INT32_MAX,        [WORD_U32] = UINT32_MAX,
	                               [WORD_U64] = UINT64_MAX,  [WORD_ADDED_U64] = UINT64_MAX, [WORD_MS] = INT64_MAX,
	                               [WORD_STAMP] = UINT64_MAX};

	for (const struct word *w = words; w->type != WORD_END; w++) {
		const char *word = text != nullptr ? strsep(&text, " ") : "";
		void *at = (char *)base + w->offset;
		uint64_t number = 0;

		if (w->type == WORD_NODE_BIT)
			number = node_bit(fields_node(c, word));
		else if (w->type != WORD_NODE && (w->type != WORD_ADDED_U64 || word[0] != '\0'))
			TRY(str_to_u64(word, "field", 0, max[w->type], &number, e));

		/* An earlier release takes steps and begins restores without updating the rows that it does not know. */
		if (w->type == WORD_STAMP && number != *(uint64_t *)at)
			break;
		if (w->type == WORD_NODE)
			*(int *)at = fields_node(c, word);
		else if (w->type == WORD_NODE_BIT)
			*(node_set *)at = (node_set)number;
		else if (w->type == WORD_BOOL)
			*(bool *)at = number != 0;
		else if (w->type == WORD_INT || w->type == WORD_U32)
			*(uint32_t *)at = (uint32_t)number;
		else
			*(uint64_t *)at = number;
	}
	return ERR_OK;
}

static int parse_ids(char *text, struct id_list *list, struct err *e)
{
	for (int i = 0; i < MAX_NODES && text != nullptr && text[0] != '\0'; i++)
		TRY(str_to_u64(strsep(&text, ","), "id", 1, UINT64_MAX, &list->ids[i], e));
	return ERR_OK;
}

static int parse_marks(const struct config *c, char *text, struct mark *marks, struct err *e)
{
	while (text != nullptr && text[0] != '\0') {
		char *entry = strsep(&text, ";");
		int node = fields_node(c, strsep(&entry, " "));
		struct mark mark = {};

		TRY(parse_words(c, entry, mark_words, &mark, e));
		if (node != NODE_NONE)
			marks[node] = mark;
	}
	return ERR_OK;
}

static int parse_row(const struct config *c, const struct row *row, const char *value, struct group_record *r, struct err *e)
{
	AUTO(free_local) char *text = mem_strdup(value);
	void *first = (char *)r + row->words[0].offset;

	if (row->words[0].type == WORD_TEXT)
		str_copy(first, row->words[0].size, text);
	else if (row->words[0].type == WORD_IDS)
		TRY(parse_ids(text, first, e));
	else if (row->words[0].type == WORD_MARKS)
		TRY(parse_marks(c, text, first, e));
	else if (text[0] != '\0')
		TRY(parse_words(c, text, row->words, r, e));
	if (r->goal.kind > GOAL_RESTORE || r->halted_from >= STATE_COUNT || r->source > SOURCE_STAGED)
		return err_set(e, ERR_INVAL, "unknown goal");
	return ERR_OK;
}

/* Nobody can be trusted with acknowledged commits when a node of the set is unknown. */
static int parse_sync(const struct config *c, const char *value, struct group_record *r, struct err *e)
{
	AUTO(free_local) char *text = mem_strdup(value);
	char *need = text;

	r->sync_set = 0;
	r->sync_need = 0;
	if (!fields_set_parse(c, strsep(&need, "/"), &r->sync_set))
		return err_set(e, ERR_INVAL, "group \"%s\": its synchronous set names an unknown node: %s", r->name, value);
	if (r->sync_set != 0)
		r->sync_need = need != nullptr ? (int)strtol(need, nullptr, 10) : 1;
	return ERR_OK;
}

int state_rows_parse(const struct config *c, const struct state_rows *rows, struct group_record *r, struct err *e)
{
	int rc = parse_sync(c, object_text(rows->group, "sync_set"), r, e);

	r->state = group_state_parse(object_text(rows->group, "state"));
	r->epoch = (uint64_t)object_number(rows->group, "epoch");
	r->step = (uint64_t)object_number(rows->group, "step");
	r->primary = fields_node(c, object_text(rows->group, "primary_node"));
	r->target = fields_node(c, object_text(rows->group, "target_node"));
	r->is_paused = object_number(rows->group, "paused") != 0;
	r->rule = (int)object_number(rows->group, "rule");
	STR_COPY(r->reason, object_text(rows->group, "reason"));
	STR_COPY(r->system_id, object_text(rows->group, "system_id"));

	for (const struct row *row = layout; row < layout + countof(layout); row++) {
		const char *name = policy_name(r->name, nullptr, row->key);

		clear_words(row->words, r);
		if (parse_row(c, row, object_text(rows->policy, name), r, e) == ERR_OK)
			continue;
		clear_words(row->words, r);
		rc = err_wrap(e, "row \"%s\" of table policy is malformed", name);
	}
	r->been_sync = 0;
	for (int node = 0; node < (int)c->nodes_count; node++)
		if (json_is_string(json_object_get(rows->policy, policy_name(r->name, name_of(c, node), BEEN_SYNC_ROW))))
			r->been_sync |= node_bit(node);
	if (!group_is_halted(r)) /* release 0.5.0 does not update the row when the halt ends */
		r->goal.kind = GOAL_SERVE;
	return rc;
}
