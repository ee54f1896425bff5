#include "store/client/subscription.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "store/node/node_identity.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

#define PING_MS       150 /* of silence. A host that is gone says nothing, and its successor may lead 300 ms later */
#define PING_LIMIT_MS 1000
#define LONE_MS       2000 /* a node that knows no leader for so long hears no news either */
#define ELECTION      45   /* latencies of the profile: three of Raft's election timeouts */
#define OTHERS_MS     1000 /* to try the other hosts, before the roles are told as unknown */
#define ATTACH_MS     6000 /* a node waits five seconds for a leader */
#define SPARE_MS      1000 /* to find one; as long until the next try, */
#define DOUBLINGS     5    /* and twice that, failure by failure */
#define PAUSE_MS      100

int subscription_do(struct mha_subscription *s, const char *sql, int64_t deadline_ms, PGresult **ret)
{
	int rc = MHA_EUNREACHABLE;

	pthread_mutex_lock(&s->lock);
	if (s->session != NULL && !s->session->is_broken)
		rc = session_do(s->session, sql, deadline_ms, ret);
	pthread_mutex_unlock(&s->lock);
	return rc;
}

int64_t subscription_deadline(const struct mha_subscription *s, int64_t limit_ms)
{
	int64_t deadline_ms = clock_now_ms() + limit_ms;

	return s->cut_off_ms != 0 && s->cut_off_ms < deadline_ms ? s->cut_off_ms : deadline_ms;
}

bool subscription_wants(const struct mha_subscription *s, int kind)
{
	return s->kinds == 0 || (s->kinds & 1U << kind) != 0;
}

void subscription_end(struct mha_subscription *s)
{
	pthread_mutex_lock(&s->lock);
	s->is_ending = true;
	pthread_mutex_unlock(&s->lock);
}

bool subscription_is_ending(struct mha_subscription *s)
{
	bool is_ending;

	pthread_mutex_lock(&s->lock);
	is_ending = s->is_ending;
	pthread_mutex_unlock(&s->lock);
	return is_ending;
}

void subscription_tell(struct mha_subscription *s, const mha_event *e)
{
	if (!subscription_is_ending(s))
		s->cb(s->arg, e);
}

static bool is_over(struct mha_subscription *s)
{
	return subscription_is_ending(s) || !pause_for(s->mha, 0);
}

/* --- the session --- */

/* fresh (may be NULL): taken. The one before is returned: session_free. */
static struct session *replace_session(struct mha_subscription *s, struct session *fresh)
{
	struct session *old;

	pthread_mutex_lock(&s->lock);
	old = s->session;
	s->session = fresh;
	pthread_mutex_unlock(&s->lock);
	return old;
}

/* NULL: there is none. Returned: session_free. */
static struct session *take_spare(struct mha_subscription *s)
{
	struct session *spare = s->spare;

	s->spare = NULL;
	return spare;
}

static void drop_sessions(struct mha_subscription *s)
{
	session_free(replace_session(s, NULL));
	session_free(take_spare(s));
}

/* In quiet times, and only until news come on fd. TCP's keepalive finds out when the spare's host is gone. */
static void keep_spare(struct mha_subscription *s, int fd)
{
	const struct detour d = {.host = s->session->host, .fds = {fd, s->wake_fd}};
	int rc;

	if (s->spare != NULL && PQconsumeInput(s->spare->pg) != 1)
		session_free(take_spare(s));
	if (!s->feed->has_spare || s->spare != NULL || clock_now_ms() < s->spare_at_ms)
		return;
	rc = session_open_second(s->mha, &d, clock_now_ms() + SPARE_MS, &s->spare);
	if (rc == MHA_EBUSY)
		return;
	s->spare_at_ms = rc == MHA_OK ? 0 : clock_now_ms() + (SPARE_MS << s->spare_failures);
	s->spare_failures = rc == MHA_OK ? 0 : s->spare_failures + (s->spare_failures < DOUBLINGS);
}

/* The old session ends last: if only a packet was lost, switchovers wait for this subscriber all the while. */
static int attach(struct mha_subscription *s, int64_t deadline_ms)
{
	struct session *old = replace_session(s, NULL), *fresh = take_spare(s);
	int rc = fresh != NULL ? MHA_OK : session_open(s->mha, TO_STORE, deadline_ms, &fresh);

	if (rc == MHA_OK) {
		fresh->is_cheap = true; /* the events of a failover come while the host that told them is gone */
		(void)replace_session(s, fresh);
		rc = s->feed->attach(s, deadline_ms);
	}
	session_free(old);
	return rc;
}

/* --- following --- */

/* False: the session is lost. *ret NULL: there is none now. The socket is read only when nothing is left, so that what a
 * slow application has not taken stays with the server. */
static bool next_notice(struct mha_subscription *s, PGnotify **ret, int *ret_fd)
{
	bool is_alive;

	pthread_mutex_lock(&s->lock);
	is_alive = !s->session->is_broken;
	*ret = is_alive ? PQnotifies(s->session->pg) : NULL;
	if (is_alive && *ret == NULL) {
		is_alive = PQconsumeInput(s->session->pg) == 1;
		*ret = is_alive ? PQnotifies(s->session->pg) : NULL;
	}
	*ret_fd = PQsocket(s->session->pg);
	pthread_mutex_unlock(&s->lock);
	return is_alive;
}

/* Until something comes; false: nothing has for long. */
static bool wait_for_news(struct mha_subscription *s, int fd)
{
	struct pollfd fds[3] = {{.fd = s->mha->closing_fd, .events = POLLIN},
	                        {.fd = s->wake_fd, .events = POLLIN},
	                        {.fd = fd, .events = POLLIN}};
	uint64_t count;
	int rc = poll(fds, 3, PING_MS);

	if (rc > 0 && fds[1].revents != 0)
		(void)!read(s->wake_fd, &count, sizeof count);
	return rc != 0;
}

static void note_profile(struct mha_subscription *s, const PGresult *node)
{
	int column = PQfnumber(node, "profile");
	unsigned latency_ms;

	if (column >= 0 && PQntuples(node) == 1 &&
	    identity_latency_ms(PQgetvalue(node, 0, column), &latency_ms, nullptr) == ERR_OK)
		s->election_ms = (int64_t)ELECTION * latency_ms;
}

int subscription_has_leader(struct mha_subscription *s, int64_t deadline_ms, bool *ret)
{
	PGresult *res = nullptr;

	TRY(subscription_do(s, "SHOW mha.node", deadline_ms, &res));
	int column = PQfnumber(res, "leader_id");
	*ret = column >= 0 && PQntuples(res) == 1 && strcmp(PQgetvalue(res, 0, column), "0") != 0;
	note_profile(s, res);
	PQclear(res);
	return MHA_OK;
}

/* Does the host answer, and does it know a leader? *lone_ms: since when it does not; 0: it does. */
static bool ping(struct mha_subscription *s, int64_t *lone_ms)
{
	int64_t now = clock_now_ms();
	bool has_leader;

	if (subscription_has_leader(s, now + PING_LIMIT_MS, &has_leader) != MHA_OK)
		return false;
	if (has_leader)
		*lone_ms = 0;
	else if (*lone_ms == 0)
		*lone_ms = now;
	return *lone_ms == 0 || now - *lone_ms < LONE_MS;
}

/* The next session begins with another host. */
static void turn_away(struct mha_subscription *s)
{
	struct mha *m = s->mha;

	pthread_mutex_lock(&s->lock);
	if (m->last_good[TO_STORE] == s->session->host)
		m->last_good[TO_STORE] = (s->session->host + 1) % m->host_count;
	pthread_mutex_unlock(&s->lock);
}

/* Until the session is lost or the subscription over. */
static void follow(struct mha_subscription *s)
{
	bool is_alive = s->feed->catch_up(s), has_heard_leader = is_alive;
	int64_t lone_ms = 0;
	PGnotify *n;
	int fd;

	if (has_heard_leader)
		s->cut_off_ms = 0;
	while (is_alive && !is_over(s)) {
		is_alive = next_notice(s, &n, &fd);
		if (n != NULL) {
			json_t *o = json_loads(n->extra, 0, NULL);

			PQfreemem(n);
			if (o != NULL && !s->feed->notice(s, o))
				is_alive = s->feed->catch_up(s);
			json_decref(o);
		} else if (is_alive && !wait_for_news(s, fd)) {
			if (s->mha->host_count == 1) /* a program that only listens makes no call that would learn the others */
				hosts_refresh(s->mha);
			keep_spare(s, fd);
			is_alive = ping(s, &lone_ms);
			if (is_alive && lone_ms == 0 && s->tells_roles)
				role_events_restore(s);
		}
	}
	if (!is_alive)
		turn_away(s);
	if (s->tells_roles && has_heard_leader)
		s->cut_off_ms = (lone_ms != 0 ? lone_ms : clock_now_ms()) + MAX(LONE_MS, s->election_ms) + OTHERS_MS;
}

/* A server has refused the user, and not just this connection. The message of a failed login has the SQLSTATE (dial.c). */
static bool is_denied(const struct mha_subscription *s)
{
	return s->mha->is_refused && (strstr(mha_errmsg(), ":  28") != NULL || strstr(mha_errmsg(), ":  42501: ") != NULL);
}

/* Until there is a new session, or the subscription is over. */
static void reattach(struct mha_subscription *s)
{
	while (!is_over(s)) {
		if (s->cut_off_ms != 0 && clock_now_ms() >= s->cut_off_ms) {
			s->cut_off_ms = 0;
			role_events_lose(s);
		}
		if (attach(s, subscription_deadline(s, ATTACH_MS)) == MHA_OK)
			return;
		if (s->feed->denied != NULL && is_denied(s))
			s->feed->denied(s);
		(void)pause_for(s->mha, PAUSE_MS);
	}
}

static void *run(void *arg)
{
	struct mha_subscription *s = arg;
	struct mha *m = s->mha;

	while (!is_over(s)) {
		follow(s);
		reattach(s);
	}
	drop_sessions(s);
	call_end(m);
	return NULL;
}

/* --- life --- */

static void free_subscription(struct mha_subscription *s)
{
	struct mha *m = s->mha;

	drop_sessions(s);
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	pthread_mutex_destroy(&s->lock);
	json_decref(s->first);
	json_decref(s->commit);
	json_decref(s->roles.groups);
	buf_done(&s->told);
	free(s);
	handle_release(m);
}

/* What is wrong with the options is told at once, all else tried until the handle's time is up. */
static int attach_first(struct mha_subscription *s)
{
	int64_t deadline_ms = call_deadline(s->mha);
	int rc;

	do
		rc = attach(s, deadline_ms);
	while ((rc == MHA_ENOLEADER || rc == MHA_EAMBIGUOUS) && clock_now_ms() + PAUSE_MS < deadline_ms &&
	       pause_for(s->mha, PAUSE_MS));
	return call_code(s->mha, rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc);
}

static int start_thread(struct mha_subscription *s)
{
	int rc = thread_start(&s->thread, run, s);

	return rc == 0 ? MHA_OK : fail(MHA_ESYSTEM, "could not start the subscription thread: %s", strerror(rc));
}

/* The thread is a call of its own: mha_close waits for it. */
int subscription_start(struct mha_subscription *s, struct mha *m, mha_subscription **ret)
{
	int rc;

	s->mha = m;
	s->pid = getpid();
	handle_hold(m);
	pthread_mutex_init(&s->lock, NULL);
	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	rc = s->wake_fd >= 0 ? call_begin(m) : fail(MHA_ESYSTEM, "eventfd failed: %s", strerror(errno));
	if (rc != MHA_OK) {
		free_subscription(s);
		return rc;
	}
	rc = attach_first(s);
	pthread_mutex_lock(&s->lock); /* the thread waits until *ret is there: its first callback may want to acknowledge */
	if (rc == MHA_OK)
		rc = start_thread(s);
	if (rc == MHA_OK)
		*ret = s;
	pthread_mutex_unlock(&s->lock);
	if (rc != MHA_OK) {
		call_end(m);
		free_subscription(s);
	}
	return rc;
}

void mha_unsubscribe(mha_subscription *s)
{
	uint64_t one = 1;

	if (s == NULL || s->pid != getpid())
		return;
	subscription_end(s);
	(void)!write(s->wake_fd, &one, sizeof one);
	pthread_join(s->thread, NULL);
	free_subscription(s);
}
