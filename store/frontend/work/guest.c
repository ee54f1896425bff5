/* Work of other nodes, on the node that leads. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/feed.h"
#include "store/frontend/work/link.h"
#include "store/frontend/work/survey.h"
#include "store/frontend/work/wire.h"
#include "store/frontend/work/work_frame.h"

#include <stdlib.h>
#include <string.h>

#define QUEUE_LONG_BYTES ((size_t)4 << 20)
#define QUEUE_MAX_BYTES  ((size_t)128 << 20)
#define REPEAT_MS        5 /* after which no further repeat begins: they share one statement_timeout */

struct guest {
	TAILQ_ENTRY(guest) next;
	struct works *ws;
	struct wire *wire;
	struct guest_work *works; /* uthash, by id */
	struct feed *feed;        /* NULL: its sessions do not listen */
};

struct guest_work {
	UT_hash_handle hh;
	uint32_t id;
	struct guest *g;
	struct work *work;
	enum work_kind kind; /* of the request that runs or ran last */
	char *text;          /* the bytes of the request: the statement points into them */
	struct dq_value *values;
	bool is_too_much;
	bool is_held; /* the other node's client is slow */
	/* Of a request with repeats. */
	struct work_stmt st; /* with those that have not begun */
	int64_t repeat_until_ms;
	struct buf earlier; /* struct work_outcome */
};

/* --- answers --- */

static void free_request(struct guest_work *gw)
{
	free(gw->text);
	free(gw->values);
	buf_done(&gw->earlier);
	gw->text = NULL;
	gw->values = NULL;
}

static void end_work(struct guest_work *gw)
{
	HASH_DEL(gw->g->works, gw);
	free_request(gw);
	free(gw);
}

/* Rows wait in the store while the client or the way to it is slower. */
static void pace(struct guest_work *gw)
{
	if (gw->kind == WORK_READ)
		work_pause(gw->work, gw->is_held || wire_queued(gw->g->wire) > QUEUE_LONG_BYTES);
}

static void written_cb(void *arg)
{
	const struct guest *g = arg;
	struct guest_work *gw;

	if (g->feed != NULL)
		feed_written(g->feed);
	for (gw = g->works; gw != NULL; gw = gw->hh.next)
		pace(gw);
}

static void answer_cb(void *arg, const struct work_result *r)
{
	struct guest_work *gw = arg;
	struct wire *wire = gw->g->wire;
	struct sqlerr e = SQLERR_INIT;
	struct work_result too_much = {.error = &e, .is_last = true};
	bool is_over = gw->kind != WORK_RUN && (gw->kind != WORK_BEGIN || r->error != NULL);

	gw->is_too_much = gw->is_too_much || wire_queued(wire) > QUEUE_MAX_BYTES;
	if (!gw->is_too_much) {
		work_frame_put_answer(wire_out(wire), gw->id, r);
	} else if (r->is_last) {
		sqlerr_set(&e, "54000", "the result exceeds the buffer limit of %zu MB: select fewer rows or fetch them faster",
		           QUEUE_MAX_BYTES >> 20);
		work_frame_put_answer(wire_out(wire), gw->id, r->error != NULL ? r : &too_much);
	}
	wire_flush(wire);
	if (!r->is_last) {
		pace(gw);
		return;
	}
	if (is_over)
		end_work(gw);
	else
		free_request(gw);
}

/* False: none is left, or there is no time for it. */
static bool take_repeat(struct guest_work *gw)
{
	struct msg_in list = {.body = gw->st.repeats, .len = gw->st.repeat_bytes};

	if (gw->st.repeat_count == 0 || clock_now_ms() >= gw->repeat_until_ms ||
	    !work_frame_get_values(&list, gw->values, gw->st.param_count))
		return false;
	gw->st.repeat_count--;
	gw->st.repeats = list.body;
	gw->st.repeat_bytes = list.len;
	return true;
}

static void repeated_cb(void *arg, const struct work_result *r)
{
	struct guest_work *gw = arg;
	struct work_result all = *r;

	if (!r->is_last)
		return;
	if (r->error == nullptr && take_repeat(gw)) {
		buf_add(&gw->earlier, &(struct work_outcome){r->changes, r->effect}, sizeof(struct work_outcome));
		if (r->effect.is_known)
			gw->st.last_id = r->effect.last_id;
		work_run(gw->work, &gw->st, repeated_cb, gw);
		return;
	}
	all.earlier = (const void *)gw->earlier.data;
	all.earlier_count = gw->earlier.len / sizeof(struct work_outcome);
	answer_cb(gw, &all);
}

/* --- requests --- */

static struct guest_work *find(struct guest *g, uint32_t id)
{
	struct guest_work *gw;

	HASH_FIND(hh, g->works, &id, sizeof(id), gw);
	return gw;
}

static bool begin_work(struct guest *g, const struct work_ask *q, char *text, struct dq_value *values)
{
	struct work_for who = {.ws = g->ws, .db = &g->ws->databases[q->database]};
	struct guest_work *gw;

	if (find(g, q->id) != NULL)
		return false;
	gw = mem_alloc(sizeof(*gw));
	gw->g = g;
	gw->id = q->id;
	gw->kind = q->kind;
	gw->text = text;
	gw->values = values;
	HASH_ADD(hh, g->works, id, sizeof(gw->id), gw);
	gw->work = work_new_guest(&who, q->kind, &q->st, answer_cb, gw);
	return true;
}

static bool continue_work(struct guest *g, const struct work_ask *q, char *text, struct dq_value *values)
{
	struct guest_work *gw = find(g, q->id);

	if (gw == NULL || !work_is_idle_tx(gw->work))
		return false;
	gw->kind = q->kind;
	gw->text = text;
	gw->values = values;
	gw->st = q->st;
	gw->repeat_until_ms = clock_now_ms() + REPEAT_MS;
	if (q->kind == WORK_RUN)
		work_run(gw->work, &q->st, q->st.repeat_count > 0 ? repeated_cb : answer_cb, gw);
	else if (q->kind == WORK_COMMIT)
		work_commit(gw->work, &q->st, answer_cb, gw);
	else
		work_finish(gw->work, false, answer_cb, gw);
	return true;
}

/* The request is copied: it must outlive the bytes that came in. */
static bool take_ask(struct guest *g, const struct msg_in *m)
{
	struct msg_in copy = *m;
	char *text = mem_alloc(m->len + 1);
	struct dq_value *values;
	struct work_ask q;
	bool ok;

	memcpy(text, m->body, m->len);
	copy.body = text;
	ok = work_frame_get_ask(&copy, &q, &values) && q.database < FRONTEND_DATABASES;
	ok = ok && (q.kind <= WORK_BEGIN ? begin_work(g, &q, text, values) : continue_work(g, &q, text, values));
	if (!ok) {
		free(text);
		free(values);
	}
	return ok;
}

static void leave(struct guest_work *gw)
{
	if (gw == NULL)
		return;
	work_abandon(gw->work);
	end_work(gw);
}

/* --- the connection --- */

static void guest_close(struct guest *g)
{
	while (g->works != NULL)
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each one takes itself out of the list */
		leave(g->works);
	feed_free(g->feed);
	TAILQ_REMOVE(&g->ws->guests, g, next);
	wire_close(g->wire);
	free(g);
}

static bool watch(struct guest *g, struct msg_in *m)
{
	struct watch_ask a;

	feed_free(g->feed);
	g->feed = NULL;
	if (m->type == FRAME_IGNORE)
		return true;
	if (!work_frame_get_watch(m, &a))
		return false;
	g->feed = feed_new(g->ws, g->wire, &a);
	return true;
}

static void frame_cb(void *arg, struct msg_in *m)
{
	struct guest *g = arg;
	struct guest_work *gw;
	bool ok = true;

	if (m->type == FRAME_ASK) {
		ok = take_ask(g, m);
	} else if (m->type == FRAME_PAUSE || m->type == FRAME_GO_ON) {
		gw = find(g, (uint32_t)msg_get_i32(m));
		if (gw != NULL) {
			gw->is_held = m->type == FRAME_PAUSE;
			pace(gw);
		}
	} else if (m->type == FRAME_CANCEL || m->type == FRAME_LEAVE) {
		gw = find(g, (uint32_t)msg_get_i32(m)); /* NULL: its answer is on the way */
		if (gw != NULL && m->type == FRAME_CANCEL)
			work_cancel(gw->work);
		else
			leave(gw);
	} else if (m->type == FRAME_WATCH || m->type == FRAME_IGNORE) {
		ok = watch(g, m);
	} else if (m->type == FRAME_SURVEY) {
		ok = survey_answer(g->ws, m, g->wire);
	}
	if (!ok) {
		log_warn("sql", "invalid forwarded request from another node; closing the connection");
		guest_close(g);
	}
}

static void broken_cb(void *arg)
{
	guest_close(arg);
}

void guest_accept(struct works *ws, uv_stream_t *server)
{
	static const struct wire_events events = {frame_cb, broken_cb, written_cb};
	struct guest *g = mem_alloc(sizeof(*g));

	g->ws = ws;
	g->wire = wire_accept(ws->loop, server, &events, g);
	TAILQ_INSERT_TAIL(&ws->guests, g, next);
	if (!wire_is_own(g->wire)) { /* whatever else found the name has no business here */
		guest_close(g);
		return;
	}
	msg_put_simple(wire_out(g->wire), FRAME_HELLO, FEATURE_PUBLISH);
	wire_flush(g->wire);
}

void guest_close_all(struct works *ws)
{
	while (!TAILQ_EMPTY(&ws->guests))
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each one takes itself out of the list */
		guest_close(TAILQ_FIRST(&ws->guests));
}

void guest_tell_schema(struct works *ws, const struct database *db)
{
	struct guest *g;

	TAILQ_FOREACH(g, &ws->guests, next)
	{
		work_frame_put_id(wire_out(g->wire), FRAME_SCHEMA, (uint32_t)(db - ws->databases));
		wire_flush(g->wire);
	}
}
