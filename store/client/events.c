/* The cluster's events: notifications while there is a session, the event table for what came in between. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "store/client/subscription.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CATCH_UP_MS 6000 /* a node waits five seconds for a leader */
#define BATCH       1000 /* SHOW mha.events gives no more at once */
#define RETRY_MS    50

/* --- one event --- */

static int kind_of(const char *name)
{
	static const struct {
		const char *name;
		int kind;
	} kinds[] = {{"leader", MHA_EVENT_LEADER},       {"failover", MHA_EVENT_FAILOVER}, {"primary", MHA_EVENT_PRIMARY},
	             {"prepare", MHA_EVENT_PREPARE},     {"node_up", MHA_EVENT_NODE_UP},   {"node_down", MHA_EVENT_NODE_DOWN},
	             {"recovered", MHA_EVENT_RECOVERED}, {"given_up", MHA_EVENT_GIVEN_UP}};

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (strcmp(kinds[i].name, name) == 0)
			return kinds[i].kind;
	return MHA_EVENT_OTHER;
}

/* A switchover waits for those only who have asked for it by name. */
static bool prepares(const struct mha_subscription *s)
{
	return subscription_wants(s, MHA_EVENT_PREPARE);
}

static void tell(struct mha_subscription *s, const json_t *o)
{
	mha_event e = {.kind = kind_of(object_text(o, "kind")),
	               .must_ack = object_number(o, "must_ack") != 0,
	               .id = object_number(o, "id"),
	               .at_us = object_number(o, "at") * 1000,
	               .group = object_text(o, "group"),
	               .node = object_text(o, "node"),
	               .text = object_text(o, "text")};

	pthread_mutex_lock(&s->lock);
	if (e.id > s->last)
		s->last = e.id;
	if (e.kind == MHA_EVENT_PREPARE && prepares(s)) {
		e.must_ack = 1;
		s->prepare = e.id;
	} else if (e.kind == MHA_EVENT_PRIMARY) {
		s->prepare = 0; /* nobody waits any more */
	}
	pthread_mutex_unlock(&s->lock);
	role_events_note(s, &e);
	if (subscription_wants(s, e.kind))
		subscription_tell(s, &e);
}

/* From now on `last` is where they go on: whoever stores it as the last one that he saw misses nothing that is still there. */
static void tell_lost(struct mha_subscription *s, int64_t last)
{
	const mha_event e =
	        {.kind = MHA_EVENT_LOST,
	         .id = last,
	         .at_us = clock_wall_ms() * 1000,
	         .group = "",
	         .node = "",
	         .text = "cluster events were missed: old events were deleted, or the cluster was restored or replaced"};

	pthread_mutex_lock(&s->lock);
	s->last = last;
	pthread_mutex_unlock(&s->lock);
	subscription_tell(s, &e);
}

/* --- the beginning --- */

/* The newest events, and those that must be acknowledged; returned: json_decref. */
static int read_recent(struct mha_subscription *s, int64_t deadline_ms, json_t **ret, int64_t *ret_newest)
{
	PGresult *res = NULL;
	int rc = subscription_do(s, "SHOW mha.events", deadline_ms, &res);

	if (rc != MHA_OK)
		return rc;
	*ret = json_array();
	*ret_newest = 0;
	for (int row = 0; row < PQntuples(res); row++) {
		json_t *o = json_loads(PQgetvalue(res, row, 0), 0, NULL);

		if (object_number(o, "id") > *ret_newest)
			*ret_newest = object_number(o, "id");
		if (object_number(o, "must_ack") != 0)
			json_array_append(*ret, o);
		json_decref(o);
	}
	PQclear(res);
	return MHA_OK;
}

/* What was told and waits for an acknowledgement is not acknowledged by a new session. */
static int subscribe_by_name(struct mha_subscription *s, int64_t deadline_ms)
{
	char sql[128];

	pthread_mutex_lock(&s->lock);
	sqlite3_snprintf(sizeof sql, sql, "CALL mha_subscribe(%Q, %lld)", s->name,
	                 (long long)(s->prepare != 0 ? s->prepare - 1 : s->last));
	pthread_mutex_unlock(&s->lock);
	return subscription_do(s, sql, deadline_ms, NULL);
}

static int attach(struct mha_subscription *s, int64_t deadline_ms)
{
	int64_t newest = 0;
	int rc = subscription_do(s, "LISTEN mha_event", deadline_ms, NULL);

	if (rc == MHA_OK && !s->is_begun) {
		rc = read_recent(s, deadline_ms, &s->first, &newest);
		s->is_begun = rc == MHA_OK;
		if (s->last == 0)
			s->last = newest;
	}
	return rc == MHA_OK && prepares(s) ? subscribe_by_name(s, deadline_ms) : rc;
}

/* --- what was missed --- */

/* Whatever somebody must acknowledge is said to each new subscriber. */
static void tell_first(struct mha_subscription *s)
{
	int64_t last = s->last;
	size_t i;
	json_t *o;

	json_array_foreach(s->first, i, o) if (object_number(o, "id") <= last) tell(s, o);
	json_decref(s->first);
	s->first = NULL;
}

/* The table ends before what was told last: it is another one, or an older state of it. What somebody must acknowledge is said
 * all the same; and this session has told the cluster a number that is too high for its next switchovers to wait. */
static bool begin_again(struct mha_subscription *s)
{
	int64_t deadline_ms = clock_now_ms() + CATCH_UP_MS, newest;
	json_t *recent = NULL;

	if (read_recent(s, deadline_ms, &recent, &newest) != MHA_OK)
		return false;
	json_decref(s->first);
	s->first = recent;
	pthread_mutex_lock(&s->lock);
	s->prepare = 0;
	pthread_mutex_unlock(&s->lock);
	tell_lost(s, newest);
	tell_first(s);
	return !prepares(s) || subscribe_by_name(s, clock_now_ms() + CATCH_UP_MS) == MHA_OK;
}

/* From the last event that was told on, which shows that the table reaches as far. */
static int read_on(struct mha_subscription *s, PGresult **ret)
{
	char sql[64];

	snprintf(sql, sizeof sql, "SHOW mha.events %lld", (long long)(s->last > 0 ? s->last - 1 : 0));
	return subscription_do(s, sql, subscription_deadline(s, CATCH_UP_MS), ret);
}

/* Numbers have no gaps but where old events were removed. One word about them is enough for all that were gone when this was
 * read: whoever reads everything again after it sees what they did. */
static void tell_rows(struct mha_subscription *s, const PGresult *res)
{
	bool is_said = false;

	for (int row = 0; row < PQntuples(res); row++) {
		json_t *o = json_loads(PQgetvalue(res, row, 0), 0, NULL);
		int64_t id = object_number(o, "id");

		if (id > s->last + 1 && !is_said) {
			tell_lost(s, id - 1);
			is_said = true;
		}
		if (id > s->last)
			tell(s, o);
		json_decref(o);
	}
}

static bool catch_up(struct mha_subscription *s)
{
	int count = BATCH;

	while (count == BATCH) {
		PGresult *res = NULL;

		if (read_on(s, &res) != MHA_OK)
			return false;
		count = PQntuples(res);
		if (count == 0 && s->last > 0) {
			PQclear(res);
			return begin_again(s);
		}
		tell_first(s);
		tell_rows(s, res);
		PQclear(res);
	}
	return true;
}

static bool notice(struct mha_subscription *s, const json_t *o)
{
	if (json_object_get(o, "lost") != NULL || object_number(o, "id") > s->last + 1)
		return false;
	if (object_number(o, "id") > s->last)
		tell(s, o);
	return true;
}

/* --- the application's side --- */

static bool is_name(const char *name)
{
	size_t len = name != NULL ? strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") : 0;

	return len > 0 && len <= 32 && name[len] == '\0';
}

int mha_subscribe(mha *m, const char *name, unsigned kinds, int64_t after, mha_event_cb cb, void *arg, mha_subscription **ret)
{
	static const struct feed events = {attach, catch_up, notice, .has_spare = true};
	struct mha_subscription *s;

	if (!is_name(name))
		return fail(MHA_EINVAL, "invalid subscriber name: use 1 to 32 letters, digits, - and _");
	if (after < 0 || cb == NULL)
		return fail(MHA_EINVAL, after < 0 ? "invalid event ID in argument after" : "the callback must not be NULL");
	s = mem_alloc(sizeof *s);
	s->feed = &events;
	s->cb = cb;
	s->arg = arg;
	s->kinds = kinds;
	s->tells_roles = m->embedded == nullptr; /* a store in this process cannot be cut off */
	s->last = after;
	str_copy(s->name, sizeof s->name, name);
	return subscription_start(s, m, ret);
}

/* By its own session, which a switchover has in mind; else by any other: a new session of its own says the rest. */
static int acknowledge(struct mha_subscription *s, const char *sql, int64_t deadline_ms)
{
	struct session *other = NULL;
	uint64_t one = 1;
	int rc = subscription_do(s, sql, deadline_ms, NULL);

	(void)!write(s->wake_fd, &one, sizeof one); /* notifications may have come with the answer */
	if (rc == MHA_OK || rc == MHA_ECLOSED)
		return rc;
	rc = pool_take(s->mha, TO_STORE, deadline_ms, &other);
	if (rc != MHA_OK)
		return rc;
	rc = session_do(other, sql, deadline_ms, NULL);
	pool_give(other);
	return rc;
}

/* To do it twice does no harm, so whatever is unclear is done again. */
int mha_acknowledge(mha_subscription *s, int64_t id)
{
	int64_t deadline_ms = call_deadline(s->mha);
	char sql[64];
	int rc = call_begin(s->mha);

	if (rc != MHA_OK)
		return rc;
	pthread_mutex_lock(&s->lock);
	if (s->prepare <= id)
		s->prepare = 0;
	pthread_mutex_unlock(&s->lock);
	snprintf(sql, sizeof sql, "CALL mha_acknowledge(%lld)", (long long)id);
	do
		rc = acknowledge(s, sql, deadline_ms);
	while (rc != MHA_OK && rc != MHA_ECLOSED && rc != MHA_ESQL && clock_now_ms() + RETRY_MS < deadline_ms &&
	       pause_for(s->mha, RETRY_MS));
	rc = call_code(s->mha, rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc);
	call_end(s->mha);
	return rc;
}
