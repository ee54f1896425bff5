#include "store/frontend/work/work_place.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/frontend/work/database.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define CONTROL_WAIT_MS 100 /* the control process has better things to do than to wait */

static void choose(struct work *w);

struct work *work_of(struct gate_waiter *g)
{
	return (struct work *)((char *)g - offsetof(struct work, waiter));
}

/* --- answers --- */

static void free_one(struct work *w)
{
	if (w->place != NULL)
		w->place->leave(w);
	if (w->is_committing || w->is_retained)
		LIST_REMOVE(w, commit_link);
	gate_leave(w->who.ws, &w->waiter);
	buf_done(&w->notifications);
	free(w->request.own_params);
	free(w);
}

static void free_work(struct work *w)
{
	for (struct work *lock = LIST_FIRST(&w->locks), *next; lock != NULL; lock = next) {
		next = LIST_NEXT(lock, commit_link);
		free_one(lock);
	}
	free_one(w);
}

static bool is_end(const struct work *w, const struct work_result *r)
{
	if (!r->is_last || w->kind == WORK_RUN)
		return false;
	return w->kind != WORK_BEGIN || r->error != NULL;
}

static void deliver(struct work *w, const struct work_result *r)
{
	work_cb cb = w->cb;
	void *arg = w->arg;

	w->has_answered = true;
	if (r->is_last)
		w->is_busy = false;
	if (r->is_last && r->error == NULL && w->kind == WORK_BEGIN)
		w->is_tx = true;
	if (r->error != NULL && r->is_lost)
		w->is_lost = true;
	if (is_end(w, r)) {
		w->is_tx = false;
		free_work(w);
	}
	if (cb != NULL)
		cb(arg, r);
}

static void again_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);

	(void)is_open;
	choose(w);
}

/* Only what stands alone can move to another place: inside a transaction the place is its own. */
static bool may_try_again(const struct work *w, const struct work_result *r)
{
	return r->error != NULL && r->can_repeat && !w->has_answered && !w->is_guest && !w->is_canceled &&
	       w->kind <= WORK_BEGIN && clock_now_ms() + FRONTEND_PAUSE_MS < w->until_ms;
}

void work_answer(struct work *w, const struct work_result *r)
{
	if (!may_try_again(w, r)) {
		deliver(w, r);
		return;
	}
	w->place->leave(w);
	w->place = NULL;
	gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, clock_now_ms() + FRONTEND_PAUSE_MS, w->until_ms, again_cb);
}

void work_answer_error(struct work *w, const struct sqlerr *e, bool is_lost, bool can_repeat)
{
	struct work_result r = {.error = e, .is_lost = is_lost, .can_repeat = can_repeat, .is_last = true};

	work_answer(w, &r);
}

void work_answer_code(struct work *w, const struct dq_result *r)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_from_code(&e, r->code, r->message);
	work_answer(w, &(struct work_result){.error = &e, .is_outdated = r->code == SQLITE_SCHEMA, .is_last = true});
}

static void canceled_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);
	struct sqlerr e = SQLERR_INIT;

	(void)is_open;
	sqlerr_set(&e, "57014", "interrupted");
	work_answer_error(w, &e, false, false);
}

void work_answer_canceled(struct work *w)
{
	gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, 0, 0, canceled_cb);
}

/* --- the place --- */

static void known_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);
	struct sqlerr e = SQLERR_INIT;

	if (is_open) {
		choose(w);
		return;
	}
	gate_error(w->who.ws, w->who.is_control ? GATE_LEADER : GATE_KNOWN, &e);
	work_answer_error(w, &e, false, false);
}

static void held_cb(struct gate_waiter *g, bool)
{
	struct work *w = work_of(g);

	known_cb(g, w->is_canceled || clock_now_ms() < w->until_ms);
}

static void choose(struct work *w)
{
	struct works *ws = w->who.ws;
	bool is_local = w->who.is_stale && w->kind == WORK_READ;

	if (w->is_canceled) { /* while it had no place */
		work_answer_canceled(w);
		return;
	}
	if (!is_local && w->who.is_held != nullptr && *w->who.is_held) {
		gate_wait(ws, &w->waiter, GATE_NOTHING, clock_now_ms() + FRONTEND_PAUSE_MS, w->until_ms, held_cb);
		return;
	}
	if (is_local)
		w->place = &work_mirror;
	else if (gate_is_open(ws, GATE_LEADER | GATE_CONTROL))
		w->place = &work_here;
	else if (gate_is_open(ws, GATE_KNOWN) && !w->who.is_control)
		w->place = &work_there;
	if (w->place != NULL)
		w->place->start(w);
	else
		gate_wait(ws, &w->waiter, w->who.is_control ? GATE_LEADER | GATE_CONTROL : GATE_KNOWN, 0, w->until_ms,
		          known_cb);
}

/* --- asking --- */

static void ask(struct work *w, enum work_kind kind, const struct work_stmt *st, work_cb cb, void *arg)
{
	assert(!w->is_busy && !w->is_committing);
	w->kind = kind;
	if (st != NULL)
		w->st = *st;
	w->cb = cb;
	w->arg = arg;
	w->until_ms = clock_now_ms() + (w->who.is_control ? CONTROL_WAIT_MS : FRONTEND_WAIT_MS);
	w->is_busy = true;
	w->has_answered = w->is_canceled = w->has_timed_out = false;
	if (w->st.notification_bytes > 0 && (kind == WORK_COMMIT || kind == WORK_READ)) {
		buf_add(&w->notifications, w->st.notifications, w->st.notification_bytes);
		w->st.notifications = w->notifications.data;
	}
	if (kind == WORK_READ)
		w->is_committing = w->notifications.len > 0 && !service_is_request(w);
	else
		w->is_committing = kind == WORK_COMMIT || (kind == WORK_WRITE && !w->st.is_readonly);
	if (w->is_committing)
		LIST_INSERT_HEAD(&w->who.ws->commits, w, commit_link);
}

static struct work *work_new(const struct work_for *who, enum work_kind kind, const struct work_stmt *st, work_cb cb, void *arg)
{
	struct work *w = mem_alloc(sizeof(*w));

	w->who = *who;
	w->pid = st->client.pid;
	ask(w, kind, st, cb, arg);
	return w;
}

struct work *work_new_guest(const struct work_for *who, enum work_kind kind, const struct work_stmt *st, work_cb cb, void *arg)
{
	struct work *w = work_new(who, kind, st, cb, arg);

	w->is_guest = true;
	w->place = &work_here;
	w->place->start(w);
	return w;
}

static struct work *start(const struct work_for *who, enum work_kind kind, const struct work_stmt *st, work_cb cb, void *arg)
{
	struct work *w = work_new(who, kind, st, cb, arg);

	choose(w);
	return w;
}

struct work *work_read(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg)
{
	return start(who, WORK_READ, st, cb, arg);
}

struct work *work_write(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg)
{
	return start(who, WORK_WRITE, st, cb, arg);
}

/* It travels as a read-only write. */
struct work *work_await_migration(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg)
{
	struct work_stmt nothing = *st;

	nothing.sql = WORK_EMPTY_QUERY;
	nothing.is_readonly = true;
	return start(who, WORK_WRITE, &nothing, cb, arg);
}

struct work *work_begin(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg)
{
	return start(who, WORK_BEGIN, st, cb, arg);
}

void work_run(struct work *w, const struct work_stmt *st, work_cb cb, void *arg)
{
	assert(w->is_tx);
	ask(w, WORK_RUN, st, cb, arg);
	w->place->start(w);
}

void work_finish(struct work *w, bool is_commit, work_cb cb, void *arg)
{
	assert(w->is_tx);
	w->st.repeat_count = 0; /* the last statement's, whose parameters are gone */
	ask(w, is_commit ? WORK_COMMIT : WORK_ROLLBACK, NULL, cb, arg);
	w->place->start(w);
}

void work_commit(struct work *w, const struct work_stmt *st, work_cb cb, void *arg)
{
	w->st.notifications = st->notifications;
	w->st.notification_bytes = st->notification_bytes;
	work_finish(w, true, cb, arg);
}

/* The notifications travel with an empty read. */
struct work *work_notify(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg)
{
	struct work_stmt empty = *st;

	assert(!who->is_stale);
	empty.sql = WORK_EMPTY_QUERY;
	empty.is_readonly = empty.returns_rows = true;
	return start(who, WORK_READ, &empty, cb, arg);
}

bool work_is_idle_tx(const struct work *w)
{
	return w->is_tx && !w->is_busy;
}

bool work_is_forwarded(const struct work *w)
{
	return w->place == &work_there;
}

bool work_is_lost(const struct work *w)
{
	return w->is_lost;
}

void work_lose(struct work *w)
{
	if (!work_is_idle_tx(w))
		return;
	w->place->leave(w);
	w->is_lost = true;
}

void work_pause(struct work *w, bool is_paused)
{
	if (w->place != NULL)
		w->place->pause(w, is_paused);
}

void work_cancel(struct work *w)
{
	if (!w->is_busy)
		return;
	w->is_canceled = true;
	if ((w->waiter.needs & ~(unsigned)GATE_CONTROL) !=
	    GATE_LEASE_SEEN) /* a commit has been made: its answer is worth more */
		w->waiter.until_ms = 0;
	if (w->place != NULL)
		w->place->cancel(w);
}

/* --- abandoning --- */

/* The lock's next holder must see what this session is committing. The session's node does this when its client leaves, and the
 * leader when that node dies. */
static bool retain_lock(struct work *lock)
{
	struct work *commit = LIST_FIRST(&lock->who.ws->commits);

	if (!service_is_held_lock(lock))
		return false;
	while (commit != NULL && commit->pid != lock->pid)
		commit = LIST_NEXT(commit, commit_link);
	if (commit == NULL)
		return false;
	service_copy_lock(lock);
	lock->is_retained = true;
	LIST_INSERT_HEAD(&commit->locks, lock, commit_link);
	return true;
}

void work_abandon(struct work *w)
{
	if (w == NULL)
		return;
	w->cb = NULL;
	if (w->is_committing) {
		/* These were borrowed. A canceled write is never started again. */
		w->st.sql = WORK_EMPTY_QUERY;
		w->st.tables = NULL;
		w->st.params = NULL;
		w->st.param_count = 0;
		if (w->kind == WORK_WRITE)
			work_cancel(w);
	} else if (!retain_lock(w)) {
		free_work(w);
	}
}

void work_give_up(struct work *w)
{
	struct sqlerr e;
	work_cb cb = w->cb;
	void *arg = w->arg;

	if (!w->is_busy)
		return;
	sqlerr_set(&e, "57014", "interrupted");
	if (w->is_committing) {
		sqlerr_set(&e, "08007",
		           "the statement was canceled, but the store does not respond: it may still be committed");
		sqlerr_hint(&e, "Check whether it was applied before you repeat it.");
	}
	if (w->kind == WORK_RUN) { /* the session abandons its transaction */
		w->place->leave(w);
		gate_leave(w->who.ws, &w->waiter);
		w->is_busy = false;
		w->is_lost = true;
	} else {
		work_abandon(w);
	}
	cb(arg, &(struct work_result){.error = &e, .is_lost = true, .is_last = true});
}

void work_drop_abandoned(struct works *ws)
{
	for (struct work *w = LIST_FIRST(&ws->commits), *next; w != NULL; w = next) {
		next = LIST_NEXT(w, commit_link);
		if (w->cb == NULL)
			free_work(w);
	}
}
