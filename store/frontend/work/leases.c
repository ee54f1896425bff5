#include "store/frontend/work/leases.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "store/dq/dq_sync.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/lease_table.h"
#include "store/frontend/work/work_place.h"

#include <assert.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define RETRY_MS   250 /* after a load or a write has failed */
#define PREEMPT_MS 50  /* between looks at the transactions in front of a write */
#define NEVER      INT64_MAX

TAILQ_HEAD(lease_queue, work);

/* A renewal only passes through `incoming`. Everything else is decided in a review, which visits every lease and every waiting
 * request. */
struct leases {
	struct lease_table table;
	struct lease_queue incoming, waiting; /* in the order of arrival */
	struct work *next;                    /* of the review in progress: an answer can remove any request */
	uv_timer_t timer;
	int64_t review_ms, retry_ms;
	bool is_stalled;       /* the last review found no leader with a lease here */
	struct sqlerr failure; /* of the last load or write, until the next review; no SQLSTATE: none */
};

static void timer_cb(uv_timer_t *timer);

static void review_at(struct leases *ls, int64_t at_ms)
{
	ls->review_ms = MIN(ls->review_ms, at_ms);
}

static void review_soon(struct leases *ls)
{
	ls->review_ms = 0;
	uv_timer_start(&ls->timer, timer_cb, 0, 0);
}

/* --- requests --- */

static const char *text(const struct work *w, enum lease_param param)
{
	return w->st.params[param].u.s.data;
}

static int64_t number(const struct work *w, enum lease_param param)
{
	return w->st.params[param].u.i;
}

static struct lease *lease_of(const struct leases *ls, const struct work *w)
{
	return lease_table_find(&ls->table, text(w, LEASE_PARAM_NAME));
}

static void dequeue(struct leases *ls, struct work *w)
{
	if (ls->next == w)
		ls->next = TAILQ_NEXT(w, lease.link);
	TAILQ_REMOVE(w->lease.queue, w, lease.link);
	w->lease.queue = nullptr;
}

static void enqueue(struct lease_queue *queue, struct work *w)
{
	TAILQ_INSERT_TAIL(queue, w, lease.link);
	w->lease.queue = queue;
}

/* --- answers --- */

static void succeed(struct work *w)
{
	work_answer(w, &(struct work_result){.is_last = true});
}

static void refuse(struct work *w, const struct sqlerr *e)
{
	work_answer_error(w, e, false, false);
}

/* What has only to do with the leadership is for the next leader to decide. */
static void refuse_for_now(struct work *w, const struct sqlerr *cause)
{
	struct sqlerr e = SQLERR_INIT;

	if (cause != nullptr && !str_is_one_of(cause->sqlstate, "57P03|40001|08007")) {
		refuse(w, cause);
		return;
	}
	gate_error(w->who.ws, GATE_LEADER | GATE_LEASE, &e);
	work_answer_error(w, &e, false, true);
}

void leases_refuse_token(const char *name, int64_t token, struct sqlerr *e)
{
	sqlerr_set(e, LEASE_SQLSTATE_LOST, "this user does not hold lease \"%s\" with token %" PRId64, name, token);
	sqlerr_hint(e, "It may have expired, or been released or revoked. Stop acting as its holder, and acquire it again.");
}

void leases_explain_rollback(const struct work *tx, struct sqlerr *e)
{
	if (tx != nullptr && tx->has_lost_lease)
		sqlerr_set(e, "40001", "a lease that the transaction requires has ended: the transaction was rolled back");
}

/* A new user can have the name of a dropped one. */
static bool is_of_user(const struct lease *l, const struct work *w)
{
	return strcmp(l->row.user, text(w, LEASE_PARAM_USER)) == 0 && l->row.user_id == number(w, LEASE_PARAM_USER_ID);
}

/* True: the lease is another user's, and the request has been refused. */
static bool refuse_stranger(struct work *w, const struct lease *l)
{
	struct sqlerr e;

	if (is_of_user(l, w))
		return false;
	sqlerr_set(&e, "42501", "permission denied: lease \"%s\" belongs to %suser \"%s\"", l->row.name,
	           strcmp(l->row.user, text(w, LEASE_PARAM_USER)) == 0 ? "an earlier " : "", l->row.user);
	refuse(w, &e);
	return true;
}

/* The request goes on waiting for its change to be committed, unless that has failed or takes too long. */
static void await_write(struct leases *ls, struct work *w)
{
	int64_t until_ms = w->st.lock_timeout_ms > 0 ? w->lease.changed_ms + w->st.lock_timeout_ms : NEVER;
	struct sqlerr e = SQLERR_INIT;

	if (ls->failure.sqlstate[0] != '\0') {
		refuse_for_now(w, &ls->failure);
	} else if (clock_now_ms() >= until_ms) {
		sqlerr_set(&e, "55P03", "canceling statement due to lock timeout");
		refuse(w, &e);
	} else {
		review_at(ls, until_ms);
	}
}

/* --- the verbs --- */

static bool is_held(const struct lease *l, int64_t now_ms)
{
	return l != nullptr && l->row.token != 0 && l->deadline_ms != NEVER && now_ms < l->deadline_ms;
}

static void set_free(struct leases *ls, struct lease *l)
{
	l->row.token = 0;
	l->row.is_revoked = false;
	lease_table_change(&ls->table, l);
}

static void renew(struct leases *ls, struct work *w)
{
	struct lease *l = lease_of(ls, w);
	int64_t now_ms = clock_now_ms(), token = number(w, LEASE_PARAM_TOKEN);
	struct sqlerr e;

	if (!is_held(l, now_ms) || l->row.token != token || l->row.is_revoked) {
		leases_refuse_token(text(w, LEASE_PARAM_NAME), token, &e);
		refuse(w, &e);
	} else if (!refuse_stranger(w, l)) {
		l->deadline_ms = now_ms + l->row.ttl_ms;
		succeed(w);
	}
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct dq_value *)a)->u.s.data, ((const struct dq_value *)b)->u.s.data);
}

static void list(struct leases *ls, struct work *w)
{
	static const char *const columns[] = {"name", "holder", "user_name", "token", "ttl_ms", "remaining_ms", "state"};
	const char *name = text(w, LEASE_PARAM_NAME);
	const struct lease *l = name[0] != '\0' ? lease_of(ls, w) : ls->table.leases;
	struct work_result result = {.is_last = true, .column_count = countof(columns), .columns = columns};
	int64_t now_ms = clock_now_ms();
	AUTO(buf_done) struct buf rows = {};

	for (; l != nullptr; l = name[0] != '\0' ? nullptr : l->hh.next) {
		if (!is_held(l, now_ms))
			continue;
		const struct dq_value row[countof(columns)] = {dq_param_text(l->row.name),
		                                               dq_param_text(l->row.holder),
		                                               dq_param_text(l->row.user),
		                                               dq_param_integer(l->row.token),
		                                               dq_param_integer(l->row.ttl_ms),
		                                               dq_param_integer(l->deadline_ms - now_ms),
		                                               dq_param_text(l->row.is_revoked ? "revoked" : "held")};

		buf_add(&rows, row, sizeof(row));
		result.row_count++;
	}
	if (result.row_count > 1)
		qsort(rows.data, result.row_count, rows.len / result.row_count, compare_names);
	result.values = (const void *)rows.data;
	work_answer(w, &result);
}

/* The holder counts with the time to live that it has asked for, so that must be the same too. */
static bool is_granted_to(const struct lease *l, const struct work *w)
{
	return !l->row.is_revoked && strcmp(l->row.key, text(w, LEASE_PARAM_KEY)) == 0 && is_of_user(l, w) &&
	       strcmp(l->row.holder, text(w, LEASE_PARAM_HOLDER)) == 0 && l->row.ttl_ms == number(w, LEASE_PARAM_TTL_MS);
}

static void grant(struct leases *ls, struct lease *l, const struct work *w)
{
	STR_COPY(l->row.holder, text(w, LEASE_PARAM_HOLDER));
	STR_COPY(l->row.user, text(w, LEASE_PARAM_USER));
	STR_COPY(l->row.key, text(w, LEASE_PARAM_KEY));
	l->row.user_id = number(w, LEASE_PARAM_USER_ID);
	l->row.ttl_ms = number(w, LEASE_PARAM_TTL_MS);
	l->row.token = lease_table_next_token(&ls->table);
	l->deadline_ms = NEVER;
	lease_table_change(&ls->table, l);
}

static void confirm(struct leases *ls, struct lease *l, struct work *w)
{
	static const char *const columns[] = {"token"};
	const struct dq_value token = dq_param_integer(l->row.token);

	l->deadline_ms = clock_now_ms() + l->row.ttl_ms;
	review_at(ls, l->deadline_ms);
	work_answer(w, &(struct work_result){.is_last = true,
	                                     .column_count = 1,
	                                     .row_count = 1,
	                                     .columns = columns,
	                                     .values = &token});
}

/* The request has changed the lease, or waits for another's change as if it had. */
static void note_change(struct work *w, const struct lease *l)
{
	if (w->lease.token != l->row.token)
		w->lease.changed_ms = clock_now_ms();
	w->lease.token = l->row.token;
}

static void acquire(struct leases *ls, struct work *w)
{
	struct lease *l = lease_of(ls, w);
	int64_t until_ms = w->lease.since_ms + number(w, LEASE_PARAM_WAIT_MS);
	struct sqlerr e = SQLERR_INIT;

	if (l == nullptr && HASH_COUNT(ls->table.leases) >= LEASE_COUNT_MAX) {
		sqlerr_set(&e, "54000", "the store cannot have more than %d leases: release some first", LEASE_COUNT_MAX);
		refuse(w, &e);
		return;
	}
	if (l == nullptr)
		l = lease_table_add(&ls->table, text(w, LEASE_PARAM_NAME));
	if (l->row.token == 0)
		grant(ls, l, w);

	if (is_granted_to(l, w) && lease_is_stored(l)) {
		confirm(ls, l, w);
	} else if (is_granted_to(l, w)) {
		note_change(w, l);
		await_write(ls, w);
	} else if (clock_now_ms() >= until_ms) {
		sqlerr_set(&e, LEASE_SQLSTATE_BUSY, "lease \"%s\" is held by \"%s\"%s", l->row.name, l->row.holder,
		           l->row.is_revoked ? ", and revoked: it is free when its time has run out" : "");
		refuse(w, &e);
	} else {
		review_at(ls, until_ms);
	}
}

static void release(struct leases *ls, struct work *w)
{
	struct lease *l = lease_of(ls, w);
	int64_t token = number(w, LEASE_PARAM_TOKEN);

	if (l != nullptr && l->row.token == token) {
		if (refuse_stranger(w, l))
			return;
		set_free(ls, l);
		review_at(ls, 0); /* the candidates are in front of this request */
	}
	if (l != nullptr && l->stored_token == token)
		await_write(ls, w);
	else
		succeed(w);
}

/* The holder may act until its time runs out, whatever it is told, so the lease stays taken until then. */
static void revoke_lease(struct leases *ls, struct work *w)
{
	struct lease *l = lease_of(ls, w);
	struct sqlerr e = SQLERR_INIT;

	if (w->lease.token == 0 && !is_held(l, clock_now_ms())) {
		sqlerr_set(&e, LEASE_SQLSTATE_LOST, "lease \"%s\" has no holder", text(w, LEASE_PARAM_NAME));
		refuse(w, &e);
		return;
	}
	if (w->lease.token == 0) {
		note_change(w, l);
		l->row.is_revoked = true;
		lease_table_change(&ls->table, l);
		log_info("store", "lease \"%s\" of \"%s\" is revoked by user \"%s\"", l->row.name, l->row.holder,
		         text(w, LEASE_PARAM_USER));
	}
	if (l != nullptr && l->stored_token == w->lease.token && !lease_is_stored(l))
		await_write(ls, w);
	else
		succeed(w);
}

/* --- the review --- */

static void expire(struct leases *ls)
{
	int64_t now_ms = clock_now_ms();
	struct lease *l, *next;

	HASH_ITER(hh, ls->table.leases, l, next) {
		if (l->row.token == 0 && lease_is_stored(l))
			lease_table_remove(&ls->table, l);
		else if (l->row.token != 0 && now_ms >= l->deadline_ms)
			set_free(ls, l);
		else if (l->row.token != 0)
			review_at(ls, l->deadline_ms);
	}
}

static void serve_waiting(struct leases *ls)
{
	for (struct work *w = TAILQ_FIRST(&ls->waiting); w != nullptr; w = ls->next) {
		ls->next = TAILQ_NEXT(w, lease.link);
		if (!lease_table_may_decide(&ls->table))
			refuse_for_now(w, nullptr);
		else if (number(w, LEASE_PARAM_VERB) == LEASE_ACQUIRE)
			acquire(ls, w);
		else if (number(w, LEASE_PARAM_VERB) == LEASE_RELEASE)
			release(ls, w);
		else
			revoke_lease(ls, w);
	}
}

/* An answer can bring a new request, so each pass takes only those that were there. */
static size_t count_incoming(const struct leases *ls)
{
	size_t count = 0;

	for (const struct work *w = TAILQ_FIRST(&ls->incoming); w != nullptr; w = TAILQ_NEXT(w, lease.link))
		count++;
	return count;
}

static void refuse_incoming(struct leases *ls, const struct sqlerr *cause)
{
	for (size_t left = count_incoming(ls); left > 0 && !TAILQ_EMPTY(&ls->incoming); left--)
		refuse_for_now(TAILQ_FIRST(&ls->incoming), cause);
}

static void review(struct leases *ls)
{
	struct lease_table *t = &ls->table;

	ls->review_ms = NEVER;
	if (!lease_table_is_current(t)) {
		lease_table_clear(t);
		ls->retry_ms = 0;
	}
	ls->is_stalled = !gate_is_open(t->ws, GATE_LEADER | GATE_LEASE);
	if (ls->is_stalled)
		refuse_incoming(ls, nullptr);
	else if (!t->is_loaded && ls->failure.sqlstate[0] != '\0')
		refuse_incoming(ls, &ls->failure);

	if (lease_table_may_decide(t))
		expire(ls);
	serve_waiting(ls);
	ls->failure.sqlstate[0] = '\0';

	if (ls->is_stalled)
		return;
	if (clock_now_ms() < ls->retry_ms)
		review_at(ls, ls->retry_ms);
	else
		lease_table_sync(t);
	if (t->step == LEASE_QUEUED)
		review_at(ls, clock_now_ms() + PREEMPT_MS);
}

static bool is_valid(const struct work *w)
{
	static const enum dq_type types[LEASE_PARAM_COUNT] = {DQ_TEXT, DQ_TEXT, DQ_INTEGER, DQ_INTEGER, DQ_INTEGER,
	                                                      DQ_TEXT, DQ_TEXT, DQ_INTEGER, DQ_INTEGER};

	if (w->st.param_count != LEASE_PARAM_COUNT)
		return false;
	for (size_t i = 0; i < LEASE_PARAM_COUNT; i++)
		if (w->st.params[i].type != types[i])
			return false;
	return number(w, LEASE_PARAM_VERB) >= LEASE_ACQUIRE && number(w, LEASE_PARAM_VERB) <= LEASE_LIST;
}

static void serve_incoming(struct leases *ls)
{
	for (size_t left = count_incoming(ls); left > 0 && !TAILQ_EMPTY(&ls->incoming); left--) {
		struct work *w = TAILQ_FIRST(&ls->incoming);

		if (!lease_table_may_decide(&ls->table)) {
			review_at(ls, 0);
			return;
		}
		dequeue(ls, w);
		if (number(w, LEASE_PARAM_VERB) == LEASE_RENEW) {
			renew(ls, w);
		} else if (number(w, LEASE_PARAM_VERB) == LEASE_LIST) {
			list(ls, w);
		} else {
			enqueue(&ls->waiting, w);
			review_at(ls, 0);
		}
	}
}

static void timer_cb(uv_timer_t *timer)
{
	struct leases *ls = timer->data;

	serve_incoming(ls);
	if (clock_now_ms() >= ls->review_ms)
		review(ls);
	if (ls->review_ms != NEVER && !uv_is_active((uv_handle_t *)timer))
		uv_timer_start(timer, timer_cb, ls->review_ms == 0 ? 0 : (uint64_t)MAX(ls->review_ms - clock_now_ms(), 1), 0);
}

static void synced_cb(struct lease_table *t, const struct sqlerr *e)
{
	struct leases *ls = t->ws->leases;

	if (e != nullptr) {
		ls->failure = *e;
		ls->retry_ms = clock_now_ms() + RETRY_MS;
	}
	review_soon(ls);
}

/* --- for work_here.c --- */

bool leases_is_request(const struct work *w)
{
	return strcmp(w->st.sql, LEASE_REQUEST_SQL) == 0 && is_valid(w);
}

void leases_start(struct work *w)
{
	struct leases *ls = w->who.ws->leases;

	w->lease = (struct lease_request){.since_ms = clock_now_ms()};
	w->lease.changed_ms = w->lease.since_ms;
	enqueue(&ls->incoming, w);
	uv_timer_start(&ls->timer, timer_cb, 0, 0);
}

void leases_leave(struct work *w)
{
	struct leases *ls;
	struct lease *l;

	if (w->lease.queue == nullptr)
		return;
	ls = w->who.ws->leases;
	dequeue(ls, w);

	/* Nobody knows the token yet, so the next candidate need not wait for it to expire. */
	l = w->lease.token != 0 ? lease_of(ls, w) : nullptr;
	if (l != nullptr && l->row.token == w->lease.token && l->deadline_ms == NEVER) {
		set_free(ls, l);
		review_soon(ls);
	}
}

void leases_note_statement(struct work *tx)
{
	if (tx->st.param_count == LEASE_PARAM_TOKEN + 1 && strcmp(tx->st.sql, LEASE_REQUIRE_SQL) == 0)
		buf_add(&tx->required_tokens, &tx->st.params[LEASE_PARAM_TOKEN].u.i, sizeof(int64_t));
}

/* --- life --- */

void leases_poll(struct leases *ls)
{
	if (ls->is_stalled || !lease_table_is_current(&ls->table))
		review_soon(ls);
}

struct leases *leases_new(struct works *ws)
{
	struct leases *ls = mem_alloc(sizeof(*ls));

	lease_table_init(&ls->table, ws, synced_cb);
	TAILQ_INIT(&ls->incoming);
	TAILQ_INIT(&ls->waiting);
	uv_timer_init(ws->loop, &ls->timer);
	ls->timer.data = ls;
	review_soon(ls);
	return ls;
}

static void closed_cb(uv_handle_t *timer)
{
	free(timer->data);
}

void leases_close(struct leases *ls)
{
	assert(TAILQ_EMPTY(&ls->incoming) && TAILQ_EMPTY(&ls->waiting));
	lease_table_done(&ls->table);
	uv_close((uv_handle_t *)&ls->timer, closed_cb);
}
