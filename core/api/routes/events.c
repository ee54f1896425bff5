/* The event table as a list; a long poll asks again until there is something or the time is up. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/link/message_id.h"
#include "core/node/pending.h"
#include "core/records/records.h"

#include <stdlib.h>

#define DEFAULT_LIMIT 50
#define MAX_LIMIT     1000
#define MAX_WAIT_S    30
#define POLL_MS       250
#define QUERY_MS      3000
#define COLUMNS       "id, at, generation, group_name, epoch, rule, severity, text, kind, node, message"
#define FILTER        "at >= ? AND ? IN ('', group_name)"

struct events_job {
	struct http_request *http;
	const char *group; /* borrowed from http; "": any */
	bool has_after;
	uint64_t after, since_ms, limit;
	int64_t until_ms;
	int64_t newest; /* followers.newest before its last query */
};

/* The long polls that have found nothing. One query tells whether any of them has to ask again. */
static struct {
	int64_t newest; /* the highest event ID as last read */
	bool is_polling;
} followers;

static void ask(struct events_job *j);
static void poll_later(void);

static void ask_again(const struct pending *p, enum pending_outcome)
{
	ask(p->arg);
}

static const struct pending_kind follower = {.on_end = ask_again};

static void polled_cb(void *, const struct store_answer *got)
{
	bool is_failed = !store_has_row(got);
	struct pending *p;

	if (!is_failed)
		followers.newest = records_number(got->res, 0, 0);
	PENDING_FOREACH(p, &follower) {
		const struct events_job *j = p->arg;

		if (is_failed || j->newest != followers.newest || clock_now_ms() >= j->until_ms)
			pending_end(p, PENDING_READY);
	}
	followers.is_polling = false;
	poll_later();
}

static void poll_now(const struct pending *, enum pending_outcome)
{
	records_look("SELECT max(id) FROM event", QUERY_MS, polled_cb, nullptr);
}

static void poll_later(void)
{
	static const struct pending_kind next_poll = {.on_end = poll_now};

	if (followers.is_polling || pending_count(&follower) == 0)
		return;
	followers.is_polling = true;
	pending_begin(&next_poll, nullptr, clock_now_ms() + POLL_MS);
}

static json_t *event_json(const PGresult *res, int row)
{
	char when[32];
	json_t *event;

	event = json_pack("{s:I,s:s,s:I,s:s,s:I,s:I,s:s,s:o,s:s,s:s}", "id", (json_int_t)records_number(res, row, 0), "at",
	                  clock_format_wall(records_number(res, row, 1), when), "generation",
	                  (json_int_t)records_number(res, row, 2), "group", PQgetvalue(res, row, 3), "epoch",
	                  (json_int_t)records_number(res, row, 4), "rule", (json_int_t)records_number(res, row, 5), "severity",
	                  PQgetvalue(res, row, 6), "text", api_text(PQgetvalue(res, row, 7)), "kind", PQgetvalue(res, row, 8),
	                  "node", PQgetvalue(res, row, 9));
	if (records_number(res, row, 5) != 0)
		message_id_add_stored(event, "text", PQgetvalue(res, row, 10));
	return event;
}

static void answered(void *arg, const struct store_answer *got)
{
	struct events_job *j = arg;

	if (got->outcome == STORE_DONE && PQntuples(got->res) == 0 && clock_now_ms() < j->until_ms) {
		pending_begin(&follower, j, PENDING_FOREVER); /* a deadline for each would wake the controller as often */
		poll_later();
		return;
	}
	api_rows(j->http, got, "events", event_json);
	free(j);
}

static void ask(struct events_job *j)
{
	const char *sql;

	j->newest = followers.newest;
	if (j->has_after)
		sql = sql_bind("SELECT " COLUMNS " FROM event WHERE id > ? AND " FILTER " ORDER BY id LIMIT ?", j->after,
		               j->since_ms, j->group, j->limit);
	else
		sql = sql_bind("SELECT * FROM (SELECT " COLUMNS " FROM event WHERE " FILTER
		               " ORDER BY id DESC LIMIT ?) ORDER BY id",
		               j->since_ms, j->group, j->limit);
	records_look(sql, QUERY_MS, answered, j);
}

void api_events(struct http_request *r)
{
	const char *group = http_query(r, "group");
	struct events_job *j;
	uint64_t after = UINT64_MAX, since_ms = 0, limit = DEFAULT_LIMIT, wait = 0;

	if (!api_query_number(r, "after", INT64_MAX, &after))
		return;
	if (!api_query_number(r, "limit", MAX_LIMIT, &limit))
		return;
	if (!api_query_number(r, "since", INT64_MAX, &since_ms))
		return;
	if (!api_query_number(r, "wait", MAX_WAIT_S, &wait))
		return;
	j = mem_alloc(sizeof *j);
	j->http = r;
	j->group = group != nullptr ? group : "";
	j->has_after = after != UINT64_MAX;
	j->after = after;
	j->since_ms = since_ms;
	j->limit = limit;
	j->until_ms = clock_now_ms() + (int64_t)wait * 1000;
	ask(j);
}
