#include "core/base/clock.h"
#include "store/client/internal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

/* A server that has closed an idle session has made its socket readable; so have notices, and its last words before the end:
 * they are taken in. */
static bool is_alive(struct session *s)
{
	struct pollfd fd = {.fd = PQsocket(s->pg), .events = POLLIN};
	bool is_open = PQstatus(s->pg) == CONNECTION_OK;

	while (is_open && poll(&fd, 1, 0) != 0)
		is_open = PQconsumeInput(s->pg) == 1;
	return is_open;
}

static bool is_own(const struct session *s)
{
	return !s->is_foreign && pthread_equal(s->thread, pthread_self());
}

/* With the lock. An idle one for this target: this thread's own, or else the newest. NULL: none. */
static struct session *take_idle(struct mha *m, enum target target, bool is_any)
{
	struct session **link = &m->idle, *s;

	while (*link != NULL && ((*link)->target != target || !is_own(*link)))
		link = &(*link)->next;
	if (*link == NULL)
		link = &m->idle;
	while (*link != NULL && !is_any && (*link)->target != target)
		link = &(*link)->next;
	s = *link;
	if (s != NULL)
		*link = s->next;
	return s;
}

/* An idle session (*ret), or the right to open one (*ret NULL). */
static int take_place(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret)
{
	struct session *s = NULL, *other = NULL;
	int rc = MHA_OK;

	pthread_mutex_lock(&m->lock);
	while (rc == MHA_OK) {
		if (m->is_closing) {
			rc = fail(MHA_ECLOSED, "the handle is being closed");
			break;
		}
		s = take_idle(m, target, false);
		if (s != NULL)
			break;
		if (m->open_count < m->options.pool_size) {
			m->open_count++;
			break;
		}
		other = take_idle(m, target, true); /* leads elsewhere: its place is taken over */
		if (other != NULL)
			break;
		if (!handle_wait(m, deadline_ms))
			rc = fail(MHA_EUNREACHABLE, "all %d connections of the handle are in use: increase the option pool",
			          m->options.pool_size);
	}
	pthread_mutex_unlock(&m->lock);
	session_free(other);
	*ret = s;
	return rc;
}

static void free_place(struct mha *m)
{
	pthread_mutex_lock(&m->lock);
	m->open_count--;
	pthread_cond_broadcast(&m->changed);
	pthread_mutex_unlock(&m->lock);
}

/* The store keeps last_insert_rowid(), changes() and lastval() for each session. They are this thread's only on the session
 * that it used last, if no other thread has used that since; any other session forgets them first (session.c). On
 * PostgreSQL, a statement that asks for them is refused (sql.c). */
static void adopt(struct session *s, bool is_new)
{
	struct mha *m = s->mha;

	pthread_mutex_lock(&m->lock);
	for (struct session *other = m->idle; other != NULL; other = other->next)
		other->is_foreign = other->is_foreign || (other->target == s->target && is_own(other));
	s->is_foreign = s->target == target_of(m) && (is_new ? m->has_opened : !is_own(s));
	s->thread = pthread_self();
	m->has_opened = m->has_opened || s->target == TO_STORE;
	pthread_mutex_unlock(&m->lock);
}

int pool_take(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret)
{
	struct session *s = NULL;
	int rc = take_place(m, target, deadline_ms, &s);
	bool is_new;

	if (rc != MHA_OK)
		return rc;
	if (s != NULL && !is_alive(s)) {
		session_free(s);
		s = NULL;
	}
	is_new = s == NULL;
	if (is_new)
		rc = session_open(m, target, deadline_ms, &s);
	if (rc != MHA_OK) {
		free_place(m);
		return rc;
	}
	adopt(s, is_new);
	*ret = s;
	return MHA_OK;
}

/* --- pinned sessions --- */

/* With pool=1 all threads share one connection, and the session of a thread that has exited passes to another. Neither applies
 * to a session with a lock, which both threads would then hold. */
static bool may_inherit(const struct session *s)
{
	if (s->pin.is_private)
		return false;
	return s->mha->options.pool_size == 1 || (!s->pin.is_lent && tgkill(s->mha->pid, s->pin.thread, 0) != 0);
}

/* With the lock. */
static struct session *find_pinned(const struct mha *m)
{
	struct session *other = NULL;

	for (struct session *s = m->pinned; s != NULL; s = s->next) {
		if (!s->pin.is_lent && s->pin.thread == gettid())
			return s;
		if (other == NULL && may_inherit(s))
			other = s;
	}
	return other;
}

bool pool_has_pinned(struct mha *m)
{
	bool has_one;

	pthread_mutex_lock(&m->lock);
	has_one = find_pinned(m) != NULL;
	pthread_mutex_unlock(&m->lock);
	return has_one;
}

int pool_take_pinned(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret)
{
	struct session *s;
	unsigned lost;

	if (target != target_of(m))
		return MHA_OK;
	pthread_mutex_lock(&m->lock);
	while ((s = find_pinned(m)) != NULL && s->pin.is_lent) {
		if (m->is_closing || !handle_wait(m, deadline_ms)) {
			pthread_mutex_unlock(&m->lock);
			return fail(MHA_EUNREACHABLE, "the only connection of the handle is in use: increase the option pool");
		}
	}
	if (s != NULL)
		s->pin.is_lent = true;
	pthread_mutex_unlock(&m->lock);
	if (s == NULL)
		return MHA_OK;
	if (!s->is_broken && is_alive(s)) {
		adopt(s, false);
		*ret = s;
		return MHA_OK;
	}
	lost = s->holds;
	s->holds = 0;
	s->is_broken = true;
	pool_give(s);
	if (lost == HOLDS_NAMES)
		return MHA_OK;
	return fail_sql(MHA_ESQL, "08003",
	                "the connection was lost with this thread's session state, such as temporary tables or advisory locks: "
	                "create them again");
}

/* With the lock. Moves a lent session between the pool and the pinned ones. */
static void set_pinned(struct session *s, bool is_pinned)
{
	struct mha *m = s->mha;
	struct session **link = &m->pinned;

	while (*link != NULL && *link != s)
		link = &(*link)->next;
	if (is_pinned && *link == NULL) {
		*link = s;
		s->next = NULL;
		m->open_count--;
	} else if (!is_pinned && *link != NULL) {
		*link = s->next;
		m->open_count++;
	}
	s->pin.thread = is_pinned ? gettid() : 0;
	s->pin.is_private = (s->holds & HOLDS_LOCK) != 0;
	s->pin.is_lent = false;
}

/* --- returning sessions --- */

void pool_give(struct session *s)
{
	struct mha *m;
	bool is_kept;

	if (s == NULL)
		return;
	m = s->mha;
	if (s->is_broken || PQstatus(s->pg) != CONNECTION_OK || PQtransactionStatus(s->pg) != PQTRANS_IDLE) {
		s->is_broken = true; /* a pinned one remains, so that its loss is reported */
		PQfinish(s->pg);
		s->pg = NULL;
	}
	pthread_mutex_lock(&m->lock);
	is_kept = s->holds != 0 && !m->is_closing;
	set_pinned(s, is_kept);
	if (!is_kept && !s->is_broken && !m->is_closing && m->open_count <= m->options.pool_size) {
		s->next = m->idle;
		m->idle = s;
		is_kept = true;
	}
	if (!is_kept)
		m->open_count--;
	pthread_cond_broadcast(&m->changed);
	pthread_mutex_unlock(&m->lock);
	if (!is_kept)
		session_free(s);
}

void pool_close(struct mha *m)
{
	struct session **link = &m->pinned, *s;

	pthread_mutex_lock(&m->lock);
	while ((s = take_idle(m, TO_STORE, true)) != NULL)
		session_free(s);
	while ((s = *link) != NULL) {
		if (s->pin.is_lent) {
			link = &s->next;
		} else {
			*link = s->next;
			session_free(s);
		}
	}
	pthread_mutex_unlock(&m->lock);
}
