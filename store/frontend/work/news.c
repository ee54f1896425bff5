#include "store/frontend/work/news.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/link.h"
#include "store/frontend/work/notify_source.h"
#include "store/frontend/work/work_frame.h"

#include <stdlib.h>

#define AGAIN_MS 50

struct waiter {
	struct waiter *next;
	int64_t until_ms;
	void (*done)(void *arg);
	void *arg;
};

struct news {
	struct works *ws;
	bool is_live, has_tables; /* the leader tells changes now: of tables too? */
	bool has_base;            /* what was told last is where to go on: somebody has listened since */
	bool has_base_of_tables;
	bool is_late; /* a session was told that it listens before it did */
	bool is_stopped;
	struct gate_waiter again;
	struct waiter *waiters;
};

static void look(struct news *n);

static void again_cb(struct gate_waiter *g, bool is_open)
{
	(void)is_open;
	look((struct news *)((char *)g - offsetof(struct news, again)));
}

static void look_soon(struct news *n, int64_t ms)
{
	int64_t at_ms = clock_now_ms() + ms;

	gate_leave(n->ws, &n->again);
	gate_wait(n->ws, &n->again, GATE_NOTHING, at_ms, at_ms, again_cb);
}

static struct waiter *take_waiter(struct news *n, int64_t until_ms)
{
	struct waiter **at = &n->waiters, *w;

	while (*at != NULL && (*at)->until_ms > until_ms)
		at = &(*at)->next;
	w = *at;
	if (w != NULL)
		*at = w->next;
	return w;
}

/* Those whose time has come; all when until_ms is INT64_MAX. Whoever is told may come back with the next one at once. */
static bool release(struct news *n, int64_t until_ms)
{
	bool has_any = false;
	struct waiter *w;

	while ((w = take_waiter(n, until_ms)) != NULL) {
		has_any = true;
		w->done(w->arg);
		free(w);
	}
	return has_any;
}

/* This node leads: the change log is its own business, and what it tells it knows. */
static void lead(struct news *n)
{
	struct waiter *w;

	n->is_live = false;
	n->has_base = n->has_base_of_tables = true;
	if (!works_is_watching(n->ws)) /* events need no log */
		(void)release(n, INT64_MAX);
	while ((w = take_waiter(n, INT64_MAX)) != NULL) {
		notify_watched(n->ws, w->done, w->arg);
		free(w);
	}
}

static void ask(struct news *n, bool wants_tables)
{
	struct watch_ask a = {.revision = n->has_base_of_tables ? notify_last(n->ws) : WATCH_NOW,
	                      .event = n->has_base ? notify_last_event(n->ws) : WATCH_NOW,
	                      .has_tables = wants_tables};

	n->is_live = false;
	n->has_tables = wants_tables;
	(void)link_watch(n->ws, &a); /* without a way there is another look */
}

static void look(struct news *n)
{
	bool wants_tables = works_is_watching(n->ws);

	if (node_leader(n->ws->node)->is_self) {
		lead(n);
		return;
	}
	if (!works_has_listeners(n->ws)) {
		n->has_base = n->has_base_of_tables = n->is_live = false;
		link_ignore(n->ws);
		(void)release(n, INT64_MAX);
		return;
	}
	if (!link_is_watching(n->ws) || (wants_tables && !n->has_tables))
		ask(n, wants_tables);
	if (release(n, clock_now_ms()))
		n->is_late = true;
	if (!n->is_live)
		look_soon(n, AGAIN_MS);
}

/* --- for others --- */

void news_listen(struct works *ws, void (*done)(void *arg), void *arg)
{
	struct news *n = ws->news;
	struct waiter *w = mem_alloc(sizeof(*w));

	w->until_ms = clock_now_ms() + FRONTEND_WAIT_MS;
	w->done = done;
	w->arg = arg;
	w->next = n->waiters;
	n->waiters = w;
	if (n->is_live && link_is_watching(ws) && (n->has_tables || !works_is_watching(ws)))
		(void)release(n, INT64_MAX);
	else
		look(n);
}

void news_poll(struct works *ws)
{
	if (!ws->news->is_stopped)
		look_soon(ws->news, 0); /* never from inside of what changes */
}

void news_live(struct works *ws, const struct watch_ask *last)
{
	struct news *n = ws->news;
	struct change lost = {.is_lost = true, .revision = last->revision};

	notify_set_base(ws, last->revision, last->event);
	n->is_live = n->has_base = true;
	n->has_base_of_tables = last->has_tables;
	if (n->is_late)
		notify_change(ws, &lost);
	n->is_late = false;
	(void)release(n, INT64_MAX);
}

/* --- life --- */

struct news *news_new(struct works *ws)
{
	struct news *n = mem_alloc(sizeof(*n));

	n->ws = ws;
	return n;
}

void news_stop(struct news *n)
{
	n->is_stopped = true;
	gate_leave(n->ws, &n->again);
	(void)release(n, INT64_MAX);
}

void news_free(struct news *n)
{
	free(n);
}
