/* Work on another node: the side that asks. */
#include "store/frontend/work/link.h"

#include "core/base/clock.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/news.h"
#include "store/frontend/work/notify_source.h"
#include "store/frontend/work/wire.h"
#include "store/frontend/work/work_frame.h"
#include "store/frontend/work/work_place.h"
#include "store/raft/front.h"

#include <stdlib.h>
#include <string.h>

#define LINGER_MS 150 /* who is alive has answered by then */

struct link {
	TAILQ_ENTRY(link) next;
	struct works *ws;
	uint64_t leader_id;
	struct wire *wire;
	bool is_ready; /* the leader has greeted: until then nothing has left */
	struct buf early;
	struct work *works; /* uthash, by id */
	uint32_t last_id;
	struct gate_waiter linger;
	bool is_watched; /* changes come through it */
};

/* Changes of the schema are heard of through a link, so without one they are not. */
static void outdate_all(struct works *ws)
{
	size_t i;

	for (i = 0; i < FRONTEND_DATABASES; i++)
		schema_outdate(&ws->databases[i]);
}

/* --- the end of a link --- */

static void forget(struct link *l, struct work *w)
{
	HASH_DEL(l->works, w);
	w->link = NULL;
}

/* What happened to it when the leader cannot be asked any more. */
static void answer_cut(struct work *w, bool was_sent)
{
	struct sqlerr e = SQLERR_INIT;

	if (w->kind == WORK_ROLLBACK) {
		struct work_result done = {.is_last = true};

		work_answer(w, &done);
	} else if (w->kind == WORK_RUN || (w->kind == WORK_COMMIT && !was_sent)) {
		sqlerr_set(&e, "40001", "connection to the leader lost: the transaction was rolled back");
		sqlerr_hint(&e, "Retry the transaction.");
		work_answer_error(w, &e, true, false);
	} else if (was_sent && (w->kind == WORK_WRITE || w->is_committing)) {
		sqlerr_set(&e, "08007", "connection to the leader lost during commit: the outcome is unknown");
		sqlerr_hint(&e, "Check whether the transaction was applied before you retry it.");
		work_answer_error(w, &e, true, false);
	} else {
		sqlerr_set(&e, "57P03", "the leader is not responding: retry shortly");
		work_answer_error(w, &e, false, true);
	}
}

static void cut(struct link *l)
{
	struct work *w;

	outdate_all(l->ws);
	if (l->is_watched)
		news_poll(l->ws);
	TAILQ_REMOVE(&l->ws->links, l, next); /* first: what is tried again must not come here */
	gate_leave(l->ws, &l->linger);
	while ((w = l->works) != NULL) {
		forget(l, w);
		if (w->is_busy)
			answer_cut(w, l->is_ready);
		else
			w->is_lost = true;
	}
	wire_close(l->wire);
	buf_done(&l->early);
	free(l);
}

/* --- answers --- */

static void take_answer(struct link *l, struct msg_in *m)
{
	struct work_outcome earlier[WORK_REPEATS_MAX];
	struct work_result r;
	struct sqlerr e = SQLERR_INIT;
	struct work *w = NULL;
	void *memory;
	uint32_t id;

	if (work_frame_get_answer(m, &id, &r, &e, &memory))
		HASH_FIND(hh, l->works, &id, sizeof(id), w);
	if (w != NULL && w->kind == WORK_RUN && w->st.repeat_count > 0 && !work_frame_get_earlier(m, &r, earlier))
		w = NULL;
	if (w != NULL && w->is_busy) /* else it was left in the meantime */
		work_answer(w, &r);
	free(memory);
}

static void take_news(struct link *l, struct msg_in *m)
{
	struct watch_ask last;
	struct change c;

	if (!l->is_watched)
		return;
	if (m->type == FRAME_LIVE && work_frame_get_watch(m, &last))
		news_live(l->ws, &last);
	else if (m->type == FRAME_CHANGE && work_frame_get_change(m, &c))
		notify_change(l->ws, &c);
	if (!works_has_listeners(l->ws))
		news_poll(l->ws);
}

/* A non-voter can learn of a leader whose Raft messages it refuses (node_hint.h). That leader gets no work either. */
static void take_hello(struct link *l, struct msg_in *m)
{
	if (strstr(msg_get_string(m), FEATURE_PUBLISH) == NULL) {
		cut(l);
		return;
	}
	l->is_ready = true;
	buf_add(wire_out(l->wire), l->early.data, l->early.len);
	buf_clear(&l->early);
	wire_flush(l->wire);
}

static void frame_cb(void *arg, struct msg_in *m)
{
	struct link *l = arg;
	unsigned database;

	if (m->type == FRAME_ANSWER) {
		take_answer(l, m);
	} else if (m->type == FRAME_SCHEMA) {
		database = (unsigned)msg_get_i32(m);
		if (!m->is_bad && database < FRONTEND_DATABASES)
			schema_outdate(&l->ws->databases[database]);
	} else if (m->type == FRAME_CHANGE || m->type == FRAME_LIVE) {
		take_news(l, m);
	} else if (m->type == FRAME_HELLO && !l->is_ready) {
		take_hello(l, m);
	}
}

static void broken_cb(void *arg)
{
	cut(arg);
}

/* --- the way to the leader --- */

static struct link *link_open(struct works *ws, const struct node_leader *leader, struct err *e)
{
	static const struct wire_events events = {frame_cb, broken_cb, NULL};
	struct link *l;
	int fd;

	if (node_connect(ws->node, leader->address, FRONT_SQL, &fd, e) != ERR_OK)
		return NULL;
	l = mem_alloc(sizeof(*l));
	l->ws = ws;
	l->leader_id = leader->id;
	l->wire = wire_new(ws->loop, fd, &events, l);
	TAILQ_INSERT_TAIL(&ws->links, l, next);
	outdate_all(ws);
	return l;
}

/* NULL when there is no leader, or no way to it. */
static struct link *link_to_leader(struct works *ws)
{
	const struct node_leader *leader = node_leader(ws->node);
	struct err e = ERR_INIT;
	struct link *l;

	TAILQ_FOREACH(l, &ws->links, next)
	if (l->leader_id == leader->id)
		return l;
	return leader->id != 0 && !leader->is_self ? link_open(ws, leader, &e) : NULL;
}

static struct buf *out_of(struct link *l)
{
	return l->is_ready ? wire_out(l->wire) : &l->early;
}

static void unreachable_cb(struct gate_waiter *g, bool is_open)
{
	(void)is_open;
	answer_cut(work_of(g), false);
}

static void there_start(struct work *w)
{
	struct link *l = w->link;
	struct work_ask q = {.kind = w->kind, .database = (unsigned)(w->who.db - w->who.ws->databases), .st = w->st};

	if (l == NULL && !w->is_tx)
		l = link_to_leader(w->who.ws);
	if (l == NULL) {
		gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, 0, 0, unreachable_cb);
		return;
	}
	if (w->link == NULL) {
		w->link = l;
		w->id = ++l->last_id;
		HASH_ADD(hh, l->works, id, sizeof(w->id), w);
	}
	q.id = w->id;
	work_frame_put_ask(out_of(l), &q);
	wire_flush(l->wire);
}

static void send_id(struct work *w, enum work_frame_type type)
{
	if (w->link == NULL)
		return;
	work_frame_put_id(out_of(w->link), type, w->id);
	wire_flush(w->link->wire);
}

static void there_cancel(struct work *w)
{
	send_id(w, FRAME_CANCEL);
}

static void there_pause(struct work *w, bool is_paused)
{
	if (w->kind == WORK_READ)
		send_id(w, is_paused ? FRAME_PAUSE : FRAME_GO_ON);
}

static void there_leave(struct work *w)
{
	if (w->link == NULL)
		return;
	if (w->is_busy || w->is_tx)
		send_id(w, FRAME_LEAVE);
	forget(w->link, w);
}

const struct work_place work_there = {there_start, there_cancel, there_leave, there_pause};

/* --- the watch --- */

void link_ignore(struct works *ws)
{
	struct link *l;

	TAILQ_FOREACH(l, &ws->links, next)
	{
		if (!l->is_watched)
			continue;
		l->is_watched = false;
		work_frame_put_id(out_of(l), FRAME_IGNORE, 0);
		wire_flush(l->wire);
	}
}

bool link_watch(struct works *ws, const struct watch_ask *a)
{
	struct link *l = link_to_leader(ws);

	link_ignore(ws);
	if (l == NULL)
		return false;
	l->is_watched = true;
	work_frame_put_watch(out_of(l), FRAME_WATCH, a);
	wire_flush(l->wire);
	return true;
}

bool link_is_watching(const struct works *ws)
{
	uint64_t leader_id = node_leader(ws->node)->id;
	const struct link *l;

	TAILQ_FOREACH(l, &ws->links, next)
	if (l->is_watched)
		return l->leader_id == leader_id;
	return false;
}

/* --- changes of the leader --- */

static void lingered_cb(struct gate_waiter *g, bool is_open)
{
	(void)is_open;
	cut((struct link *)((char *)g - offsetof(struct link, linger)));
}

/* Locks and subscriptions end before their sessions can send anything to another leader. An answer can end other work. */
static void end_service(struct link *l)
{
	struct work *w = l->works;

	while (w != NULL) {
		if (!service_is_request(w)) {
			w = w->hh.next;
			continue;
		}
		there_leave(w);
		answer_cut(w, true);
		w = l->works;
	}
}

void link_leader_changed(struct works *ws)
{
	const struct node_leader *leader = node_leader(ws->node);
	int64_t until_ms = clock_now_ms() + LINGER_MS;
	struct link *l;

	TAILQ_FOREACH(l, &ws->links, next)
	{
		if (l->leader_id != leader->id)
			end_service(l);
		/* While none is known the old one may well be the next. */
		if (leader->id != 0 && l->leader_id != leader->id && !l->linger.is_waiting)
			gate_wait(ws, &l->linger, GATE_NOTHING, until_ms, until_ms, lingered_cb);
		else if (l->leader_id == leader->id)
			gate_leave(ws, &l->linger);
	}
}

void link_close_all(struct works *ws)
{
	while (!TAILQ_EMPTY(&ws->links))
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each one takes itself out of the list */
		cut(TAILQ_FIRST(&ws->links));
}
