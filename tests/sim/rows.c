#include "tests/sim/rows.h"

#include "core/base/try.h"
#include "core/leader/state_rows.h"

#include <string.h>

/* A process runs one world at a time. */
static struct config_node nodes[SIM_NODES];
static struct config config = {.nodes = nodes};
static struct {
	struct state_rows rows;
	struct group_record seen; /* w->store.rec when it last agreed with the rows */
} stored[SIM_GROUPS];

void rows_start(const struct world *w)
{
	static char names[SIM_NODES][NAME_SIZE];

	config.nodes_count = (unsigned)w->node_count;
	for (int node = 0; node < w->node_count; node++) {
		STR_COPY(names[node], w->hosts[node].name);
		nodes[node].name = names[node];
	}
	for (int group = 0; group < SIM_GROUPS; group++) {
		state_rows_done(&stored[group].rows);
		stored[group].seen = (struct group_record){};
	}
}

static size_t find_difference(const void *a, const void *b, size_t size)
{
	size_t at = 0;

	if (memcmp(a, b, size) == 0)
		return size;
	while (((const char *)a)[at] == ((const char *)b)[at])
		at++;
	return at;
}

/* What has been written without a decision. Marks move every second, so their row is made only when it is needed. */
static void store_other_changes(const struct world *w, int group)
{
	const struct group_record *rec = &w->store.rec[group];

	if (stored[group].rows.policy != nullptr) {
		state_rows_add(&config, rec, MARKS_ROW, stored[group].rows.policy);
		memcpy(stored[group].seen.marks, rec->marks, sizeof rec->marks);
	}
	if (find_difference(rec, &stored[group].seen, sizeof *rec) == sizeof *rec)
		return;
	state_rows_done(&stored[group].rows);
	stored[group].rows = state_rows_format(&config, rec);
}

/* The tables operation and operation_phase are not simulated. */
static void copy_unsimulated(struct group_record *to, const struct group_record *from)
{
	to->op = from->op;
	to->op_id = from->op_id;
	memcpy(to->restarts.at_ms, from->restarts.at_ms, sizeof to->restarts.at_ms);
	memcpy(to->failovers.at_ms, from->failovers.at_ms, sizeof to->failovers.at_ms);
}

static void parse(struct world *w, int group, struct group_record *r)
{
	struct err e = ERR_INIT;

	if (state_rows_parse(&config, &stored[group].rows, r, &e) != ERR_OK)
		violate(w, "the store cannot be read: %s", e.text);
}

static void clear_tail(char *text, size_t size)
{
	memset(text + strlen(text), 0, size - strlen(text));
}

static void close_gaps(struct id_list *list)
{
	struct id_list closed = {};

	for (int i = 0, count = 0; i < MAX_NODES; i++)
		if (list->ids[i] != 0)
			closed.ids[count++] = list->ids[i];
	*list = closed;
}

/* Records that mean the same get the same bytes. */
static void normalize(struct group_record *r)
{
	clear_tail(r->system_id, sizeof r->system_id);
	clear_tail(r->reason, sizeof r->reason);
	clear_tail(r->message, sizeof r->message);
	for (int node = 0; node < MAX_NODES; node++) /* an empty mark has no author */
		if (r->marks[node].high.position == 0)
			r->marks[node].incarnation = 0;
	close_gaps(&r->boots);
	close_gaps(&r->earlier_histories);
#ifndef __clang__ /* which has no such function, and only lints this file */
	__builtin_clear_padding(r);
#endif
}

/* Bytes are compared, so that a new field is covered without a change here. */
static void check_stored(struct world *w, int group, const struct group_record *before, const struct commit *k)
{
	struct group_record decided = k->record, read = *before;
	size_t at;

	parse(w, group, &read);
	copy_unsimulated(&read, &decided);
	read.resumed = decided.resumed; /* is not meant to be stored */
	/* Operators write these rows, and may have done so since the controller read them. */
	read.restored_epoch = before->restored_epoch;
	read.planned_target = before->planned_target;
	if (decided.planned_ms == before->planned_ms)
		read.planned_ms = before->planned_ms;

	normalize(&decided);
	normalize(&read);
	at = find_difference(&decided, &read, sizeof read);
	if (at < sizeof read)
		violate(w, "the store forgets what rule %d has decided for %s: byte %zu of struct group_record", decided.rule,
		        decided.name, at);
}

void rows_commit(struct world *w, int group, const struct group_record *before, const struct commit *k)
{
	AUTO(state_rows_done) struct state_rows rows = state_rows_of_commit(&config, before, k);
	struct group_record *rec = &w->store.rec[group];

	store_other_changes(w, group);
	json_object_update(stored[group].rows.policy, rows.policy);
	if (!k->is_reader) {
		json_object_update(stored[group].rows.group, rows.group);
		copy_unsimulated(rec, &k->record);
		if ((w->broken & BROKEN_GENERATION) == 0) /* else `before` may be a deposed controller's */
			check_stored(w, group, before, k);
	}
	parse(w, group, rec);
	memcpy(&stored[group].seen, rec, sizeof *rec);
}

void rows_load(struct world *w, int group)
{
	struct group_record *rec = &w->store.rec[group];

	store_other_changes(w, group);
	parse(w, group, rec);
	memcpy(&stored[group].seen, rec, sizeof *rec);
}
