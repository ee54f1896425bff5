/* Named leases. Each has a thread that renews it and reports its loss. Every wait of that thread ends by the time of the loss,
 * so nothing that the store or the network does can delay the report. */
#include "core/base/clock.h"
#include "core/os/uuid.h"
#include "core/sql/lease_terms.h"
#include "store/client/internal.h"

#include <errno.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

#define AGAIN_MS      20
#define WAIT_SLICE_MS 2000 /* of a wait for the lease: in between, a candidate sees that its host still answers */
#define ANSWER_MS     6000 /* a node gives up on the leader sooner */
#define SLEEP_MS      1000 /* poll does not count a suspension of the host */

struct mha_lease {
	struct mha *mha;
	pid_t pid;
	char name[LEASE_TEXT_SIZE];
	int64_t token, ttl_ms;
	int64_t sent_ms;          /* of the last confirmed request */
	_Atomic int64_t until_ms; /* 0: it is lost */
	mha_lease_cb lost;
	void *arg;
	pthread_t thread;
	int wake_fd; /* readable: it is being released */
	atomic_bool is_ending;
};

/* --- one request --- */

static bool is_transient(int rc)
{
	return rc == MHA_EUNREACHABLE || rc == MHA_ENOLEADER || rc == MHA_EAMBIGUOUS || rc == MHA_ECONFLICT;
}

/* A session that has failed is closed, and the next one begins with another host. */
static int ask(struct session **session, const mha_statement *statement, int64_t deadline_ms, PGresult **ret)
{
	struct session *s = *session;
	struct mha *m = s->mha;
	const struct run r = {statement, 1, 0, deadline_ms, false};
	int rc = session_run(s, &r, ret, nullptr);

	if (s->is_broken) {
		m->last_good[TO_STORE] = (s->host + 1) % m->host_count;
		session_free(s);
		*session = nullptr;
	}
	return rc;
}

static int connect_and_ask(struct mha *m, struct session **session, const mha_statement *statement, int64_t answer_ms,
                           int64_t deadline_ms, PGresult **ret)
{
	int rc = *session == nullptr ? session_open(m, TO_STORE, deadline_ms, session) : MHA_OK;

	if (rc != MHA_OK)
		return rc;
	return ask(session, statement, MIN(clock_now_ms() + answer_ms, deadline_ms), ret);
}

static bool may_try_again(struct mha *m, int rc, int64_t deadline_ms)
{
	if (!is_transient(rc) || (rc == MHA_EUNREACHABLE && m->is_refused))
		return false;
	return clock_now_ms() + AGAIN_MS < deadline_ms && pause_for(m, AGAIN_MS);
}

/* --- the handle's session for renewals --- */

/* session: taken. A sixth of the shortest time to live leaves time to try two hosts that hang, and then a third. */
static void join_renewals(struct mha *m, struct session *session, int64_t ttl_ms)
{
	struct renewals *r = &m->renewals;

	pthread_mutex_lock(&m->lock);
	r->patience_ms = MIN(ttl_ms / 6, r->lease_count > 0 ? r->patience_ms : ANSWER_MS);
	if (r->lease_count++ == 0) {
		r->session = session;
		session = nullptr;
	}
	pthread_mutex_unlock(&m->lock);
	session_free(session);
}

static void leave_renewals(struct mha *m)
{
	struct session *session = nullptr;

	pthread_mutex_lock(&m->lock);
	if (--m->renewals.lease_count == 0) {
		session = m->renewals.session;
		m->renewals.session = nullptr;
	}
	pthread_mutex_unlock(&m->lock);
	session_free(session);
}

static int borrow_renewals(struct mha *m, int64_t deadline_ms, int64_t *ret_patience_ms)
{
	bool is_free;

	pthread_mutex_lock(&m->lock);
	while (m->renewals.is_lent && !m->is_closing && handle_wait(m, deadline_ms))
		continue;
	is_free = !m->renewals.is_lent;
	m->renewals.is_lent = true;
	*ret_patience_ms = m->renewals.patience_ms;
	pthread_mutex_unlock(&m->lock);
	return is_free ? MHA_OK : fail(MHA_EUNREACHABLE, "timed out waiting for a response");
}

static void return_renewals(struct mha *m)
{
	pthread_mutex_lock(&m->lock);
	m->renewals.is_lent = false;
	pthread_cond_broadcast(&m->changed);
	pthread_mutex_unlock(&m->lock);
}

/* --- the lease's thread --- */

/* Whoever sees that the time is up marks the lease as lost, so that a late confirmation cannot bring it back. */
static int64_t remaining_ms(struct mha_lease *l)
{
	int64_t until_ms = l->until_ms, left_ms;

	do
		left_ms = until_ms - clock_now_ms();
	while (left_ms <= 0 && !atomic_compare_exchange_weak(&l->until_ms, &until_ms, 0));
	return MAX(left_ms, 0);
}

static void extend(struct mha_lease *l, int64_t sent_ms)
{
	int64_t until_ms = l->until_ms;

	if (clock_now_ms() < until_ms &&
	    atomic_compare_exchange_strong(&l->until_ms, &until_ms, lease_lost_at(sent_ms, l->ttl_ms)))
		l->sent_ms = sent_ms;
}

static int renew(struct mha_lease *l)
{
	const mha_value values[] = {mha_text(l->name), mha_int(l->token)};
	const mha_statement statement = {"CALL mha_lease_renew($1, $2)", values, countof(values)};
	struct mha *m = l->mha;
	struct session **session = &m->renewals.session;
	int64_t until_ms = l->until_ms, patience_ms, sent_ms;
	int rc = borrow_renewals(m, until_ms, &patience_ms);

	if (rc != MHA_OK)
		return rc;
	if (*session == nullptr)
		rc = session_open(m, TO_STORE, MIN(clock_now_ms() + 3 * patience_ms, until_ms), session);
	sent_ms = clock_now_ms();
	if (rc == MHA_OK)
		rc = ask(session, &statement, MIN(sent_ms + patience_ms, until_ms), nullptr);
	return_renewals(m);
	if (rc == MHA_OK)
		extend(l, sent_ms);
	return rc;
}

/* Until the lease is lost, with the reason as the thread's last error, or is being released. */
static void keep(struct mha_lease *l)
{
	int64_t renew_ms = lease_renew_at(l->sent_ms, l->ttl_ms);
	char failure[512] = "this process did not run";

	while (!l->is_ending) {
		int64_t wake_ms = MIN(MIN(renew_ms, l->until_ms), clock_now_ms() + SLEEP_MS);
		int rc = wait_fd(l->mha, l->wake_fd, POLLIN, wake_ms);

		if (rc == MHA_ECLOSED)
			return;
		if (remaining_ms(l) == 0) {
			(void)fail(MHA_ELOST, "could not renew lease \"%s\" in time: %s", l->name, failure);
			return;
		}
		if (l->is_ending || clock_now_ms() < renew_ms)
			continue;
		rc = renew(l);
		if (rc == MHA_ELOST)
			return;
		STR_COPY(failure, rc == MHA_OK ? "this process did not run" : mha_errmsg());
		renew_ms = rc == MHA_OK ? lease_renew_at(l->sent_ms, l->ttl_ms) : clock_now_ms() + AGAIN_MS;
		if (rc == MHA_OK && remaining_ms(l) > l->ttl_ms / 2) /* it takes up to half a second */
			hosts_refresh(l->mha);
	}
}

/* The thread is a call of its own: mha_close waits for it. */
static void *run(void *arg)
{
	struct mha_lease *l = arg;
	char reason[1024];

	/* The first renewal may already need another host than the only one that was named. */
	if (l->mha->host_count == 1 && l->mha->learn_failures == 0)
		l->mha->learn_ms = 0;
	hosts_refresh(l->mha);
	keep(l);
	l->until_ms = 0;
	STR_COPY(reason, mha_errmsg());
	if (!l->is_ending && l->lost != nullptr)
		l->lost(l->arg, reason);
	leave_renewals(l->mha);
	call_end(l->mha);
	return nullptr;
}

/* --- acquiring --- */

static int check_text(const char *what, const char *text)
{
	if (text == nullptr || text[0] == '\0' || strlen(text) >= LEASE_TEXT_SIZE)
		return fail(MHA_EINVAL, "the %s of a lease must have 1 to %d bytes", what, LEASE_TEXT_SIZE - 1);
	return MHA_OK;
}

static int acquire_code(int rc)
{
	if (rc == MHA_ESQL && strcmp(mha_sqlstate(), LEASE_SQLSTATE_BUSY) == 0)
		return MHA_EBUSY;
	if (rc == MHA_ESQL && strncmp(mha_sqlstate(), "22", 2) == 0)
		return MHA_EINVAL;
	return rc;
}

/* With its key, the request can be repeated: after a lost answer, and after one that came so late that little of the lease is
 * certain, since the holder has to count from its sending. */
static int acquire(struct mha_lease *l, const char *holder, unsigned wait_ms, struct session **session)
{
	struct mha *m = l->mha;
	int64_t wait_until_ms = wait_ms == MHA_WAIT_FOREVER ? INT64_MAX / 2 : clock_now_ms() + wait_ms;
	int64_t deadline_ms = wait_until_ms + m->options.timeout_ms;
	char key[UUID_TEXT_SIZE];
	int rc;

	uuid_make(key);
	for (;;) {
		int64_t slice_ms = MIN(MAX(wait_until_ms - clock_now_ms(), 0), WAIT_SLICE_MS);
		const mha_value values[] = {mha_text(l->name), mha_text(holder), mha_int(l->ttl_ms), mha_int(slice_ms),
		                            mha_text(key)};
		const mha_statement statement = {"CALL mha_lease_acquire($1, $2, $3, $4, $5)", values, countof(values)};
		PGresult *res = nullptr;

		l->sent_ms = clock_now_ms();
		rc = acquire_code(connect_and_ask(m, session, &statement, slice_ms + ANSWER_MS, deadline_ms, &res));
		if (rc == MHA_OK)
			l->token = strtoll(PQgetvalue(res, 0, 0), nullptr, 10);
		PQclear(res);

		if (rc == MHA_OK && clock_now_ms() <= lease_renew_at(l->sent_ms, l->ttl_ms))
			return MHA_OK;
		if (rc == MHA_EBUSY && clock_now_ms() < wait_until_ms)
			hosts_refresh(m);
		else if (rc != MHA_OK && !may_try_again(m, rc, deadline_ms))
			return call_code(m, rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc);
	}
}

/* Between call_begin and call_end; on MHA_OK, the thread ends the call. */
static int start(struct mha_lease *l, const char *holder, unsigned wait_ms)
{
	struct session *session = nullptr;
	int rc;

	l->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (l->wake_fd < 0)
		return fail(MHA_ESYSTEM, "eventfd failed: %s", strerror(errno));
	rc = acquire(l, holder, wait_ms, &session);
	if (rc != MHA_OK) {
		session_free(session);
		return rc;
	}

	l->until_ms = lease_lost_at(l->sent_ms, l->ttl_ms);
	join_renewals(l->mha, session, l->ttl_ms);
	rc = thread_start(&l->thread, run, l);
	if (rc == 0)
		return MHA_OK;
	leave_renewals(l->mha);
	return fail(MHA_ESYSTEM, "could not start the lease's thread: %s", strerror(rc));
}

static void lease_free(struct mha_lease *l)
{
	if (l->wake_fd >= 0)
		close(l->wake_fd);
	handle_release(l->mha);
	free(l);
}

int mha_lease_acquire(mha *m, const char *name, const char *holder, unsigned ttl_ms, unsigned wait_ms, mha_lease_cb lost,
                      void *arg, mha_lease **ret)
{
	char own[LEASE_TEXT_SIZE], host[HOST_NAME_MAX + 1] = "";
	struct mha_lease *l;
	int rc;

	if (holder == nullptr) {
		(void)gethostname(host, sizeof(host) - 1);
		snprintf(own, sizeof(own), "%s:%d", host, (int)getpid());
		holder = own;
	}
	rc = check_text("name", name);
	if (rc == MHA_OK)
		rc = check_text("holder", holder);
	if (rc == MHA_OK)
		rc = call_begin(m);
	if (rc != MHA_OK)
		return rc;

	l = mem_alloc(sizeof(*l));
	*l = (struct mha_lease){.mha = m, .pid = getpid(), .ttl_ms = ttl_ms, .lost = lost, .arg = arg};
	STR_COPY(l->name, name);
	handle_hold(m);
	rc = start(l, holder, wait_ms);
	if (rc == MHA_OK) {
		*ret = l;
		return MHA_OK;
	}
	lease_free(l);
	call_end(m);
	return rc;
}

/* --- using and releasing --- */

int64_t mha_lease_token(const mha_lease *l)
{
	return l->token;
}

unsigned mha_lease_remaining_ms(const mha_lease *l)
{
	return l->pid == getpid() ? (unsigned)remaining_ms((struct mha_lease *)l) : 0;
}

int mha_tx_require(mha_tx *tx, const mha_lease *l)
{
	const mha_value values[] = {mha_text(l->name), mha_int(l->token)};

	return mha_tx_exec(tx, "CALL mha_lease_require($1, $2)", values, countof(values), nullptr);
}

/* It can wait for the write slot, so it does not use the session for renewals. Nor is it worth more time than the lease has. */
static int release(const struct mha_lease *l)
{
	const mha_value values[] = {mha_text(l->name), mha_int(l->token)};
	const mha_statement statement = {"CALL mha_lease_release($1, $2)", values, countof(values)};
	struct mha *m = l->mha;
	int64_t deadline_ms = MIN(call_deadline(m), clock_now_ms() + l->ttl_ms);
	struct session *session = nullptr;
	int rc;

	do
		rc = connect_and_ask(m, &session, &statement, ANSWER_MS, deadline_ms, nullptr);
	while (may_try_again(m, rc, deadline_ms));
	session_free(session);
	return call_code(m, rc);
}

int mha_lease_release(mha_lease *l)
{
	int rc;

	if (l == nullptr || l->pid != getpid())
		return MHA_OK;
	l->is_ending = true;
	(void)eventfd_write(l->wake_fd, 1);
	pthread_join(l->thread, nullptr);

	rc = call_begin(l->mha);
	if (rc == MHA_OK) {
		rc = release(l);
		call_end(l->mha);
	}
	lease_free(l);
	return rc;
}
