#include "store/frontend/work/notify_source.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "store/db/writer_log.h"
#include "store/dq/names.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/feed.h"
#include "store/frontend/work/notify_replay.h"

#include <stdlib.h>
#include <string.h>

#define UNWATCHED_MS ((int64_t)6 * 3600 * 1000) /* the change log is kept this long after the last watcher was seen */

struct held {
	struct held *next;
	uint64_t revision;
	char *tables;
};

struct waiter {
	struct waiter *next;
	void (*done)(void *arg);
	void *arg;
};

struct notify_source {
	struct works *ws;
	uint64_t generation, counter; /* of the last revision that was given out */
	uint64_t revision;            /* the highest that is known to be committed */
	uint64_t last, last_event;    /* told */
	uint64_t settled_change;      /* leadership under which this node has caught up */
	uint64_t event_change;        /* leadership under which this node has committed an event */
	bool is_replaying;            /* what earlier leaders committed; own changes are held meanwhile */
	struct held *first, **end;    /* not told yet */
	struct replay *replays;
	struct reader_job *event_job;
	struct dq_value event_since;
	bool knows_events, has_new_events;
	int64_t watched_ms;
	struct waiter *waiters; /* for the change log to be on */
	bool is_stopped;
};

static struct database *users_database(const struct notify_source *n)
{
	return &n->ws->databases[0];
}

/* --- revisions --- */

static void note_revision(struct notify_source *n, uint64_t revision)
{
	if (revision <= n->revision)
		return;
	n->revision = revision;
	admin_set_revision(n->ws->admin, revision);
}

/* The generation grows with every change of leadership, and a user's write begins only after its lease was seen: so the
 * revisions of acknowledged commits grow for ever, without a word on disk. */
static uint64_t next_revision(void *arg)
{
	struct notify_source *n = arg;
	uint64_t generation = admin_lease_generation(n->ws->admin);

	if (!admin_lease_seen_since_leader(n->ws->admin))
		return 0;
	if (n->generation != generation)
		n->counter = 0;
	n->generation = generation;
	return (generation << 32) | ++n->counter;
}

/* --- telling --- */

void notify_change(struct works *ws, const struct change *c)
{
	struct notify_source *n = ws->notify;
	uint64_t *last = c->payload != NULL ? &n->last_event : &n->last;

	if (c->revision <= *last && !c->is_lost)
		return;
	if (c->revision > *last)
		*last = c->revision;
	if (c->payload == NULL)
		note_revision(n, c->revision);
	else
		n->knows_events = true;
	ws->listeners.tell(ws->listeners.arg, c);
}

uint64_t notify_last(const struct works *ws)
{
	return ws->notify->last;
}

uint64_t notify_last_event(const struct works *ws)
{
	return ws->notify->last_event;
}

static void tell(struct notify_source *n, const struct change *c)
{
	notify_change(n->ws, c);
	feed_tell(n->ws, c);
}

static struct held *pop_held(struct notify_source *n)
{
	struct held *h = n->first;

	n->first = h->next;
	if (n->first == NULL)
		n->end = &n->first;
	return h;
}

static void free_held(struct held *h)
{
	free(h->tables);
	free(h);
}

static void tell_held(struct notify_source *n)
{
	while (n->first != NULL && !n->is_replaying && admin_lease_seen_since_leader(n->ws->admin)) {
		struct held *h = pop_held(n);
		struct change c = {.revision = h->revision, .tables = h->tables};

		tell(n, &c);
		free_held(h);
	}
}

/* The next leader tells which of them have lasted. */
static void forget_held(struct notify_source *n)
{
	while (n->first != NULL)
		free_held(pop_held(n));
}

/* --- the cluster's events --- */

static void read_events(struct notify_source *n);

static void events_cb(void *arg, const struct dq_result *r)
{
	struct notify_source *n = arg;
	size_t i;

	if (r->is_last)
		n->event_job = NULL;
	for (i = 0; i < r->row_count; i++) {
		struct change c = notify_event_at(&r->values[2 * i]);

		if (c.payload != NULL)
			tell(n, &c);
		else
			n->last_event = c.revision;
		n->knows_events = true;
	}
	if (r->is_last && r->code == 0 && n->has_new_events)
		read_events(n);
}

/* Whoever has committed one leads: events are not held back until there is a lease, as what clients have written is. A
 * failover's first event would come too late else. */
static bool may_tell_events(const struct notify_source *n)
{
	const struct node_leader *l = node_leader(n->ws->node);

	return l->is_self && (n->event_change == l->change_count || admin_lease_seen_since_leader(n->ws->admin));
}

bool notify_tells_events(const struct works *ws)
{
	return may_tell_events(ws->notify) && ws->notify->knows_events;
}

static void read_events(struct notify_source *n)
{
	struct reader *reader = n->ws->databases[1].reader;

	n->has_new_events = true;
	if (n->event_job != NULL || n->is_stopped || !may_tell_events(n))
		return;
	n->has_new_events = false;
	n->event_since = (struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)n->last_event};
	n->event_job = reader_run(reader, n->knows_events ? NOTIFY_NEXT_EVENTS : NOTIFY_LAST_EVENT, &n->event_since,
	                          n->knows_events ? 1 : 0, events_cb, n);
}

/* --- the change log's switch --- */

static void log_switched_cb(void *arg, const struct dq_result *r)
{
	struct notify_source *n = arg;
	struct waiter *w, *next = n->waiters;

	if (r->code != 0)
		log_info("notify", "could not enable or disable the change log: %s", r->message);
	n->waiters = NULL;
	while ((w = next) != NULL) {
		next = w->next;
		if (w->done != NULL)
			w->done(w->arg);
		free(w);
	}
}

static void switch_log(struct notify_source *n, bool is_on)
{
	struct writer_stmt stmt = {.sql = is_on ? WRITER_LOG_CREATE : WRITER_LOG_EMPTY,
	                           .tables = is_on ? WRITER_LOG_TABLE "\0" : NULL,
	                           .is_alone = true,
	                           .is_ddl = true, /* the shadows may not know the table yet */
	                           .log_act = is_on ? WRITER_LOG_START : WRITER_LOG_STOP};

	writer_submit(users_database(n)->writer, &stmt, log_switched_cb, n);
}

void notify_watched(struct works *ws, void (*done)(void *arg), void *arg)
{
	struct notify_source *n = ws->notify;
	struct waiter *w;
	bool is_first = n->waiters == NULL;

	n->watched_ms = clock_now_ms();
	if (writer_is_logging(users_database(n)->writer) || !admin_lease_seen_since_leader(ws->admin) || n->is_stopped) {
		if (done != NULL)
			done(arg);
		return;
	}
	w = mem_alloc(sizeof(*w));
	w->done = done;
	w->arg = arg;
	w->next = n->waiters;
	n->waiters = w;
	if (is_first)
		switch_log(n, true);
}

static void stop_log_when_unwatched(struct notify_source *n)
{
	int64_t now_ms = clock_now_ms();

	if (now_ms - n->watched_ms < UNWATCHED_MS || !writer_is_logging(users_database(n)->writer))
		return;
	n->watched_ms = now_ms; /* either way the next look is some hours away */
	if (!works_is_watching(n->ws) && !feed_has_tables(n->ws))
		switch_log(n, false);
}

/* --- what the writers tell --- */

static void committed_cb(void *arg, uint64_t revision, const char *tables, bool is_ddl)
{
	struct notify_source *n = arg;
	struct held *h;

	database_committed(n->ws, users_database(n), is_ddl);
	admin_set_user_revision(n->ws->admin, revision);
	if (names_first(tables) == NULL || revision == 0)
		return;
	note_revision(n, revision);
	h = mem_alloc(sizeof(*h));
	h->revision = revision;
	h->tables = mem_alloc(names_size(tables));
	memcpy(h->tables, tables, names_size(tables));
	*n->end = h;
	n->end = &h->next;
	tell_held(n);
	stop_log_when_unwatched(n);
}

static void system_committed_cb(void *arg, uint64_t revision, const char *tables, bool is_ddl)
{
	struct notify_source *n = arg;

	database_committed(n->ws, &n->ws->databases[1], is_ddl);
	if (names_first(tables) != NULL)
		note_revision(n, revision);
	if (!names_have(tables, "event"))
		return;
	n->event_change = node_leader(n->ws->node)->change_count;
	read_events(n);
	feed_start_events(n->ws);
}

void notify_set_base(struct works *ws, uint64_t revision, uint64_t event)
{
	struct notify_source *n = ws->notify;

	if (revision > n->last)
		n->last = revision;
	note_revision(n, revision);
	if (event > n->last_event)
		n->last_event = event;
	n->knows_events = true;
}

/* --- a new leadership --- */

static void replayed_cb(void *arg, const struct change *c)
{
	struct notify_source *n = arg;

	notify_change(n->ws, c);
}

static void caught_up_cb(void *arg)
{
	struct notify_source *n = arg;
	uint64_t before = admin_lease_generation(n->ws->admin) << 32; /* above all that earlier leaders gave out */

	n->is_replaying = false;
	if (n->last < before)
		n->last = before;
	tell_held(n);
	feed_start(n->ws);
}

static void logging_cb(void *arg)
{
	struct notify_source *n = arg;

	if (n->is_stopped || !n->is_replaying)
		return;
	notify_forget_replay(n->ws, n);
	if (works_is_watching(n->ws))
		notify_replay(n->ws, n->last, replayed_cb, caught_up_cb, n);
	else
		caught_up_cb(n);
}

static void catch_up(struct notify_source *n)
{
	note_revision(n, admin_lease_generation(n->ws->admin) << 32);
	n->watched_ms = clock_now_ms();
	if (!works_has_listeners(n->ws) && n->event_change != n->settled_change) /* nobody has been told any yet */
		n->knows_events = false;
	read_events(n);
	feed_begin_again(n->ws);
	n->is_replaying = true;
	if (works_is_watching(n->ws) || feed_has_tables(n->ws))
		notify_watched(n->ws, logging_cb, n);
	else
		logging_cb(n);
}

static bool is_settled(const struct notify_source *n)
{
	const struct node_leader *l = node_leader(n->ws->node);

	return l->is_self && n->settled_change == l->change_count && !n->is_replaying && !n->is_stopped;
}

static void ready_for_feeds_cb(void *arg)
{
	struct notify_source *n = arg;

	if (is_settled(n))
		feed_start(n->ws);
}

void notify_feed_waits(struct works *ws)
{
	if (!is_settled(ws->notify)) { /* it is started in the end */
		if (may_tell_events(ws->notify))
			feed_start_events(ws);
		return;
	}
	if (feed_has_tables(ws))
		notify_watched(ws, ready_for_feeds_cb, ws->notify);
	else
		feed_start(ws);
}

void notify_source_poll(struct notify_source *n)
{
	const struct node_leader *l = node_leader(n->ws->node);

	if (!l->is_self) {
		replay_forget(&n->replays, NULL);
		n->is_replaying = false;
		forget_held(n);
	} else if (admin_lease_seen_since_leader(n->ws->admin)) {
		if (n->settled_change != l->change_count) {
			n->settled_change = l->change_count;
			catch_up(n);
		}
		tell_held(n);
	}
}

/* --- reading the log --- */

void notify_replay(struct works *ws, uint64_t since, notify_tap tap, void (*done)(void *arg), void *arg)
{
	replay_start(&ws->notify->replays, users_database(ws->notify)->reader, since, &(struct replay_user){tap, done, arg});
}

void notify_forget_replay(struct works *ws, const void *arg)
{
	replay_forget(&ws->notify->replays, arg);
}

/* --- life --- */

struct notify_source *notify_source_new(struct works *ws)
{
	struct notify_source *n = mem_alloc(sizeof(*n));
	struct writer_events events = {.next_revision = next_revision, .committed = committed_cb, .arg = n, .has_log = true};

	n->ws = ws;
	n->end = &n->first;
	writer_set_events(users_database(n)->writer, &events);
	events.committed = system_committed_cb;
	events.has_log = false;
	writer_set_events(ws->databases[1].writer, &events);
	return n;
}

void notify_source_stop(struct notify_source *n)
{
	n->is_stopped = true;
	replay_forget(&n->replays, NULL);
	if (n->event_job != NULL)
		reader_abandon(n->event_job);
	n->event_job = NULL;
}

void notify_source_free(struct notify_source *n)
{
	while (n->first != NULL)
		free_held(pop_held(n));
	free(n);
}
