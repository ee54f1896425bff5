#include "store/frontend/session/watch.h"

#include "core/base/clock.h"
#include "core/sql/lease_terms.h"
#include "store/dq/dq_sync.h"
#include "store/dq/names.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/right.h"
#include "store/frontend/session/session.h"
#include "store/frontend/session/watch_span.h"
#include "store/frontend/statement/watch_syntax.h"
#include "store/frontend/work/news.h"
#include "store/shim/connection.h"
#include "store/shim/history.h"

#include <string.h>

#define PART_BYTES ((size_t)128 << 10) /* of one read, and of what a session is given at a time; plus one change */
#define TAIL_BYTES ((size_t)2 << 20)
#define TURN_NS    CLOCK_NS_PER_MS /* in one iteration of the loop */
#define TICK_MS    1000            /* a commit whose outcome its leader never learned is not announced */
#define RETRY_MS   100

TAILQ_HEAD(watcher_queue, watcher);

struct watcher {
	struct session *session;
	struct watch_stream *stream;
	struct watch_place place; /* up to which it has been sent; revision 0: it must reread */
	LIST_ENTRY(watcher) session_link;
	struct watcher_queue *queue; /* one of its stream's */
	TAILQ_ENTRY(watcher) link;
};

enum queue {
	QUEUE_CURRENT, /* at the end of the tail */
	QUEUE_READY,   /* to be looked at */
	QUEUE_BLOCKED, /* until watch_resume */
	QUEUE_BEHIND,  /* at a place that is not in memory */
	QUEUE_COUNT
};

struct watch_stream {
	LIST_ENTRY(watch_stream) link;
	struct frontend *f;
	char *table, *history;
	struct buf query;
	struct watcher_queue queues[QUEUE_COUNT];
	size_t watcher_count;

	struct watch_span tail;  /* the latest changes; empty until a read has reached the end of the history */
	struct watch_span older; /* the last read for a watcher that is behind */
	bool has_news;           /* the history may go on behind the tail */

	/* One read at a time. */
	struct work *work;
	bool reads_tail, is_paused;
	struct watch_place from;
	struct dq_value params[2];
	struct watch_span incoming;
	size_t row_count;

	uv_idle_t turn;
	uv_timer_t tick;
	unsigned handles_open;
};

static void read_next(struct watch_stream *t);

/* --- watchers --- */

static void move(struct watcher *w, enum queue queue)
{
	if (w->queue != nullptr)
		TAILQ_REMOVE(w->queue, w, link);
	w->queue = &w->stream->queues[queue];
	TAILQ_INSERT_TAIL(w->queue, w, link);
}

static void closed_cb(uv_handle_t *handle)
{
	struct watch_stream *t = handle->data;

	if (--t->handles_open > 0)
		return;
	watch_span_done(&t->tail);
	watch_span_done(&t->older);
	watch_span_done(&t->incoming);
	buf_done(&t->query);
	free(t->table);
	free(t->history);
	free(t);
}

/* The stream closes with its last watcher. Its memory lasts until the end of this iteration of the loop. */
static void remove_watcher(struct watcher *w)
{
	struct watch_stream *t = w->stream;

	TAILQ_REMOVE(w->queue, w, link);
	LIST_REMOVE(w, session_link);
	free(w);
	if (--t->watcher_count > 0)
		return;
	LIST_REMOVE(t, link);
	work_abandon(t->work);
	t->work = nullptr;
	uv_close((uv_handle_t *)&t->turn, closed_cb);
	uv_close((uv_handle_t *)&t->tick, closed_cb);
}

static void tell_reread(struct watcher *w)
{
	AUTO(buf_done) struct buf payload = {};
	struct session *s = w->session;

	watch_put_reread(&payload, w->stream->table);
	remove_watcher(w);
	(void)notify_add(s, 0, WATCH_CHANNEL, payload.data);
	notify_idle(s);
}

/* --- sending --- */

static bool can_take(const struct session *s)
{
	return s->phase == SESSION_READY && s->tx == TX_NONE && !s->is_busy && !s->simple.is_active && !s->is_writing;
}

static void serve(struct watcher *w)
{
	struct watch_stream *t = w->stream;
	struct session *s = w->session;
	const struct watch_span *span = &t->tail;
	size_t index;

	/* A change that follows a REVOKE is not sent: after a schema change, the privileges are read again first. */
	bool knows_privileges = right_reads_all(s) || role_has_current_privileges(s);
	if (w->place.revision == 0 || (knows_privileges && !right_may_read(s, t->table))) {
		tell_reread(w);
		return;
	}
	if (!knows_privileges || !can_take(s)) {
		move(w, QUEUE_BLOCKED);
		return;
	}
	if (!watch_span_find(span, w->place, &index)) {
		span = &t->older;
		if (!watch_span_find(span, w->place, &index) || index + 1 == span->count) {
			move(w, QUEUE_BEHIND);
			return;
		}
	}
	index = watch_span_copy(span, index, PART_BYTES, &s->out);
	w->place = span->items[index].place;
	move(w, span == &t->tail && index + 1 == span->count ? QUEUE_CURRENT : QUEUE_READY);
	if (s->out.len > 0)
		s->protocol->flush(s);
}

/* Each watcher gets all that has come by its turn, so a busy node sends larger parts and not more of them. */
static void turn_cb(uv_idle_t *turn)
{
	struct watch_stream *t = turn->data;
	int64_t ends_ns = clock_now_ns() + TURN_NS;
	struct watcher *w;

	while ((w = TAILQ_FIRST(&t->queues[QUEUE_READY])) != nullptr && clock_now_ns() < ends_ns)
		serve(w);
	if (w == nullptr)
		uv_idle_stop(turn);
	read_next(t);
}

static void wake(struct watch_stream *t, enum queue queue)
{
	for (struct watcher *w; (w = TAILQ_FIRST(&t->queues[queue])) != nullptr;)
		move(w, QUEUE_READY);
	uv_idle_start(&t->turn, turn_cb);
}

void watch_resume(struct session *s)
{
	struct watcher *w;

	LIST_FOREACH(w, &s->listening.watchers, session_link)
	{
		if (w->queue != &w->stream->queues[QUEUE_BLOCKED])
			continue;
		move(w, QUEUE_READY);
		uv_idle_start(&w->stream->turn, turn_cb);
	}
}

/* --- reading --- */

/* What is in memory may belong to a table that is gone. The watchers at other places then find out by a read of their own. */
static void take_gap(struct watch_stream *t, bool is_for_all)
{
	struct watcher *w;

	if (t->reads_tail || is_for_all) {
		watch_span_done(&t->tail);
		watch_span_done(&t->older);
	}
	for (int i = 0; i < QUEUE_COUNT; i++)
		TAILQ_FOREACH(w, &t->queues[i], link)
			if (is_for_all || watch_place_compare(w->place, t->from) == 0)
				w->place.revision = 0;
	wake(t, QUEUE_CURRENT);
	wake(t, QUEUE_BEHIND);
}

static void take_span(struct watch_stream *t, bool is_complete)
{
	if (t->reads_tail) {
		watch_span_append(&t->tail, &t->incoming);
		t->has_news = t->has_news || !is_complete;
		if (t->incoming.count > 1)
			wake(t, QUEUE_CURRENT);

		size_t index = 0;
		while (t->tail.messages.len > TAIL_BYTES && index + 1 < t->tail.count &&
		       t->tail.messages.len - t->tail.items[index + 1].end >= TAIL_BYTES / 2)
			index++;
		if (index > 0)
			watch_span_forget(&t->tail, index);
	} else {
		struct watch_span *place = t->tail.count == 0 && is_complete ? &t->tail : &t->older;

		if (t->tail.count > 0 && watch_place_compare(watch_span_end(&t->incoming), watch_span_end(&t->tail)) > 0)
			t->has_news = true;
		watch_span_done(place);
		*place = t->incoming;
		t->incoming = (struct watch_span){};
	}
	wake(t, QUEUE_BEHIND);
}

static void tick_cb(uv_timer_t *tick);

static void read_cb(void *arg, const struct work_result *r)
{
	struct watch_stream *t = arg;
	bool has_gap = false;
	size_t i = 0;

	for (; r->error == nullptr && i < r->row_count && !has_gap && t->incoming.messages.len < PART_BYTES; i++)
		has_gap = !watch_span_add_row(&t->incoming, t->table, t->from, &r->values[i * r->column_count]);
	t->row_count += i;
	bool is_full = t->incoming.messages.len >= PART_BYTES || t->row_count == WATCH_SPAN_ROWS;
	if (!r->is_last && !has_gap && t->incoming.messages.len < PART_BYTES)
		return;
	if (!r->is_last)
		work_abandon(t->work);
	t->work = nullptr;

	if (r->error != nullptr && strcmp(r->error->sqlstate, "42P01") != 0) {
		t->has_news = t->is_paused = true;
		uv_timer_start(&t->tick, tick_cb, RETRY_MS, TICK_MS);
	} else if (r->error != nullptr || has_gap || t->incoming.count == 0) {
		take_gap(t, r->error != nullptr);
	} else {
		take_span(t, !is_full);
	}
	watch_span_done(&t->incoming);
	if (!t->is_paused)
		turn_cb(&t->turn);
}

/* The tail and the watchers that are behind take turns. */
static void read_next(struct watch_stream *t)
{
	const struct watcher *behind = TAILQ_FIRST(&t->queues[QUEUE_BEHIND]);
	bool wants_tail = t->has_news && t->tail.count > 0;

	if (t->work != nullptr || t->is_paused || t->watcher_count == 0 || (!wants_tail && behind == nullptr))
		return;
	t->reads_tail = behind == nullptr || (wants_tail && !t->reads_tail);
	t->from = t->reads_tail ? watch_span_end(&t->tail) : behind->place;
	if (t->reads_tail)
		t->has_news = false;
	t->row_count = 0;
	t->params[0] = dq_param_integer(t->from.revision);
	t->params[1] = dq_param_integer(t->from.ordinal);

	const struct work_for who = {.ws = &t->f->works, .db = &t->f->works.databases[0]};
	const struct work_stmt query = {.sql = t->query.data,
	                                .params = t->params,
	                                .param_count = countof(t->params),
	                                .is_readonly = true,
	                                .returns_rows = true};
	t->work = work_read(&who, &query, read_cb, t);
}

/* Frees what every watcher has had, and lets serve() check the privileges of those that get nothing. */
static void tick_cb(uv_timer_t *tick)
{
	struct watch_stream *t = tick->data;

	if (t->tail.count > 1 && TAILQ_EMPTY(&t->queues[QUEUE_READY]) && TAILQ_EMPTY(&t->queues[QUEUE_BEHIND])) {
		watch_span_forget(&t->tail, t->tail.count - 1);
		watch_span_done(&t->older);
	}
	t->has_news = true;
	t->is_paused = false;
	wake(t, QUEUE_CURRENT);
	wake(t, QUEUE_BLOCKED);
}

void watch_tell(struct frontend *f, const struct change *c)
{
	struct watch_stream *t;

	LIST_FOREACH(t, &f->watch_streams, link)
	{
		if (!c->is_lost && !names_have(c->tables, t->table) && !names_have(c->tables, t->history))
			continue;
		t->has_news = true;
		uv_idle_start(&t->turn, turn_cb); /* the writer is in the middle of its answers */
	}
}

/* --- the procedures --- */

static struct watch_stream *stream_of(struct frontend *f, const char *table)
{
	struct watch_stream *t;
	struct buf history = {};

	LIST_FOREACH(t, &f->watch_streams, link)
	if (strcmp(t->table, table) == 0)
		return t;

	t = mem_alloc(sizeof(*t));
	t->f = f;
	t->table = mem_strdup(table);
	buf_printf(&history, HISTORY_PREFIX "%s", table);
	t->history = history.data;
	watch_span_put_query(&t->query, table);
	for (int i = 0; i < QUEUE_COUNT; i++)
		TAILQ_INIT(&t->queues[i]);
	uv_idle_init(f->loop, &t->turn);
	uv_timer_init(f->loop, &t->tick);
	t->turn.data = t->tick.data = t;
	t->handles_open = 2;
	uv_timer_start(&t->tick, tick_cb, TICK_MS, TICK_MS);
	LIST_INSERT_HEAD(&f->watch_streams, t, link);
	return t;
}

static void end_watch(struct session *s, const char *table)
{
	for (struct watcher *w = LIST_FIRST(&s->listening.watchers), *next; w != nullptr; w = next) {
		next = LIST_NEXT(w, session_link);
		if (table == nullptr || sqlite3_stricmp(w->stream->table, table) == 0)
			remove_watcher(w);
	}
}

void watch_end_all(struct session *s)
{
	end_watch(s, nullptr);
	buf_done(&s->listening.request.query);
	free(s->listening.request.call);
	s->listening.request.call = nullptr;
}

static void listening_cb(void *arg)
{
	struct session *s = arg;

	if (s->phase == SESSION_READY && s->op.done != nullptr) {
		watch_tell(s->f, &(struct change){.tables = s->listening.request.call->table}); /* commits before now */
		local_finish(s, "CALL");
	}
	session_unref(s);
}

static void add_watcher(struct session *s, const struct sqlerr *failure)
{
	const struct watch_call *q = s->listening.request.call;
	struct sqlerr e = SQLERR_INIT;

	if (failure == nullptr && !right_may_read(s, q->table)) {
		(void)right_refuse_reading(s, q->table, &e);
		failure = &e;
	}
	if (failure != nullptr) {
		exec_finish(s, failure);
		return;
	}

	end_watch(s, q->table);
	struct watcher *w = mem_alloc(sizeof(*w));
	*w = (struct watcher){.session = s, .stream = stream_of(s->f, q->table), .place.revision = q->revision};
	w->place.ordinal = q->ordinal >= 0 ? q->ordinal : WATCH_WHOLE;
	w->stream->watcher_count++;
	LIST_INSERT_HEAD(&s->listening.watchers, w, session_link);
	move(w, QUEUE_BLOCKED);
	s->refs++;
	news_listen(&s->f->works, listening_cb, s);
}

static int refuse_table(const char *table, struct sqlerr *e)
{
	sqlerr_set(e, "42P01", "table \"%s\" does not exist or has no history", table);
	if (strcasecmp(table, LEASE_TABLE) == 0)
		sqlerr_hint(e, "LISTEN \"table:" LEASE_TABLE "\", and CALL mha_lease_list() after each notification.");
	else
		sqlerr_hint(e, "Turn it on with ALTER TABLE ... ENABLE HISTORY.");
	return ERR_SQL;
}

/* By the leader's answer, this node has heard of every earlier GRANT. */
static void found_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct watch_call *q = s->listening.request.call;
	struct sqlerr e = SQLERR_INIT;

	if (r->error == nullptr && r->row_count > 0 && q->revision < 0)
		q->revision = r->values[0].u.i;
	if (!r->is_last)
		return;
	s->op.work = nullptr;
	if (r->error != nullptr && strcmp(r->error->sqlstate, "42P01") == 0) {
		(void)refuse_table(q->table, &e);
		exec_finish(s, &e);
	} else if (r->error != nullptr) {
		exec_fail_work(s, r);
	} else if (right_reads_all(s) || role_has_current_privileges(s)) {
		add_watcher(s, nullptr);
	} else {
		role_read(s, add_watcher);
	}
}

static int check_call(const struct session *s, const struct watch_call *call, struct sqlerr *e)
{
	if (call->is_unwatch)
		return ERR_OK;
	if (s->tx == TX_EXPLICIT || s->has_slot)
		return sqlerr_set(e, "25001", "CALL mha_watch cannot run inside a transaction block");
	return s->db->is_system ? refuse_table(call->table, e) : ERR_OK;
}

static void find_history(struct session *s)
{
	struct watch_request *q = &s->listening.request;
	AUTO(sqlite3_free_local)
	char *sql = sqlite3_mprintf("SELECT coalesce(max(revision), 0) FROM \"" HISTORY_PREFIX "%w\"", q->call->table);

	buf_clear(&q->query);
	buf_puts(&q->query, sql);

	const struct work_for who = {.ws = &s->f->works, .db = s->db};
	const struct work_stmt query = {.sql = q->query.data, .is_readonly = true, .returns_rows = true};
	s->op.work = work_read(&who, &query, found_cb, s);
}

bool watch_run(struct session *s)
{
	struct watch_request *q = &s->listening.request;
	const struct exec_input *in = &s->op.in;
	struct sqlerr e = SQLERR_INIT;

	if (!watch_syntax_is_call(in->st))
		return false;
	if (q->call == nullptr)
		q->call = mem_alloc(sizeof(*q->call));
	if (watch_syntax_read(in->st, in->params, in->param_count, q->call, &e) != ERR_OK ||
	    check_call(s, q->call, &e) != ERR_OK) {
		exec_finish(s, &e);
	} else if (q->call->is_unwatch) {
		end_watch(s, q->call->table);
		local_finish(s, "CALL");
	} else {
		find_history(s);
	}
	return true;
}
