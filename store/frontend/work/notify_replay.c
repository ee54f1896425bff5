#include "store/frontend/work/notify_replay.h"

#include "store/dq/names.h"

#include <stdlib.h>

/* The lowest revision comes first in any case: it tells whether the log reaches back far enough. */
#define QUERY                                                                                                                  \
	"SELECT revision, table_name FROM mha_change"                                                                          \
	" WHERE revision > ?1 OR revision = (SELECT min(revision) FROM mha_change) ORDER BY revision, table_name"

struct change notify_event_at(const struct dq_value *row)
{
	struct change c = {.revision = (uint64_t)row[0].u.i, .payload = row[1].type == DQ_TEXT ? row[1].u.s.data : NULL};

	return c;
}

struct replay {
	struct replay *next, **at;
	struct reader_job *job;
	struct dq_value since;
	struct replay_user user;
	bool has_begun, is_complete;
	uint64_t revision; /* whose tables are being gathered */
	struct buf tables;
};

static void drop(struct replay *r)
{
	if (r->job != NULL)
		reader_abandon(r->job);
	*r->at = r->next;
	if (r->next != NULL)
		r->next->at = r->at;
	buf_done(&r->tables);
	free(r);
}

static void tell_gathered(struct replay *r)
{
	struct change c = {.revision = r->revision, .tables = r->tables.data};

	if (r->tables.len > 0 && r->is_complete && r->revision > (uint64_t)r->since.u.i)
		r->user.tap(r->user.arg, &c);
	buf_clear(&r->tables);
}

static void add_row(struct replay *r, const struct dq_value *row)
{
	uint64_t revision = (uint64_t)row[0].u.i;

	if (!r->has_begun)
		r->is_complete = revision <= (uint64_t)r->since.u.i;
	r->has_begun = true;
	if (revision != r->revision)
		tell_gathered(r);
	r->revision = revision;
	names_add(&r->tables, row[1].u.s.data);
}

static void rows_cb(void *arg, const struct dq_result *result)
{
	struct replay *r = arg;
	struct replay_user user = r->user;
	struct change lost = {.is_lost = true};
	size_t i;

	for (i = 0; i < result->row_count; i++)
		add_row(r, &result->values[2 * i]);
	if (!result->is_last)
		return;
	r->job = NULL;
	if (result->code == 0)
		tell_gathered(r);
	lost.revision = r->revision;
	if (!r->is_complete || result->code != 0) /* no log, an empty or a shorter one, or no answer */
		user.tap(user.arg, &lost);
	drop(r);
	user.done(user.arg);
}

void replay_start(struct replay **list, struct reader *reader, uint64_t since, const struct replay_user *user)
{
	struct replay *r = mem_alloc(sizeof(*r));

	r->user = *user;
	r->since = (struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)since};
	r->next = *list;
	r->at = list;
	if (r->next != NULL)
		r->next->at = &r->next;
	*list = r;
	r->job = reader_run(reader, QUERY, &r->since, 1, rows_cb, r);
}

void replay_forget(struct replay **list, const void *arg)
{
	struct replay *r, *next;

	for (r = *list; r != NULL; r = next) {
		next = r->next;
		if (arg == NULL || r->user.arg == arg)
			drop(r);
	}
}
