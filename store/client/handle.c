#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/client/embedded.h"
#include "store/client/internal.h"
#include "store/client/process.h"
#include "store/client/supervise.h"
#include "store/frontend/pg/settings.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#define STACK_BYTES ((size_t)8 << 20)

/* --- waiting --- */

/* poll, which the application's signals do not end. */
static int poll_until(struct pollfd *fds, nfds_t count, int64_t deadline_ms)
{
	int64_t left;
	int rc;

	do {
		left = deadline_ms - clock_now_ms();
		rc = poll(fds, count, left <= 0 ? 0 : left > INT32_MAX ? INT32_MAX : (int)left);
	} while ((rc == 0 && left > 0) || (rc < 0 && errno == EINTR));
	return rc;
}

int wait_fd(struct mha *m, int fd, short events, int64_t deadline_ms)
{
	struct pollfd fds[2] = {{.fd = m->closing_fd, .events = POLLIN}, {.fd = fd, .events = events}};
	int rc = poll_until(fds, fd >= 0 ? 2 : 1, deadline_ms);

	if (rc < 0)
		return fail(MHA_ESYSTEM, "poll failed: %s", strerror(errno));
	if (rc == 0)
		return fail(MHA_EUNREACHABLE, "timed out waiting for a response");
	return fds[0].revents != 0 ? fail(MHA_ECLOSED, "the handle is being closed") : MHA_OK;
}

bool handle_wait(struct mha *m, int64_t deadline_ms)
{
	int64_t left_ms = deadline_ms - clock_now_ms();
	struct timespec until;

	if (left_ms <= 0)
		return false;
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += left_ms / 1000;
	until.tv_nsec += left_ms % 1000 * 1000000;
	if (until.tv_nsec >= 1000000000) {
		until.tv_sec++;
		until.tv_nsec -= 1000000000;
	}
	(void)pthread_cond_timedwait(&m->changed, &m->lock, &until);
	return true;
}

bool pause_for(struct mha *m, int ms)
{
	struct pollfd fd = {.fd = m->closing_fd, .events = POLLIN};

	return poll_until(&fd, 1, clock_now_ms() + ms) <= 0;
}

int64_t call_deadline(const struct mha *m)
{
	return clock_now_ms() + m->options.timeout_ms;
}

/* --- life --- */

/* The part of a handle that belongs to one process. */
static int attach_process(struct mha *m)
{
	pthread_condattr_t attr;
	int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

	if (fd < 0)
		return fail(MHA_ESYSTEM, "eventfd failed: %s", strerror(errno));
	pthread_mutex_init(&m->lock, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&m->changed, &attr);
	pthread_condattr_destroy(&attr);
	m->closing_fd = fd;
	m->calls = 0;
	m->lookups = NULL;
	m->idle = m->pinned = NULL;
	m->open_count = 0;
	m->renewals = (struct renewals){};
	m->pid = getpid();
	return MHA_OK;
}

/* A forked child leaves the inherited connections to its parent and opens its own. */
static int follow_fork(struct mha *m)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	int rc = MHA_OK;

	if (m->embedded != NULL)
		return fail(MHA_EINVAL, "the store runs in process %d: call mha_open after fork, or use mha_connect",
		            (int)m->pid);
	pthread_mutex_lock(&lock);
	if (m->pid != getpid())
		rc = attach_process(m);
	pthread_mutex_unlock(&lock);
	return rc;
}

int call_begin(struct mha *m)
{
	int rc = process_reserve_stdio();

	if (rc == MHA_OK && m->pid != getpid())
		rc = follow_fork(m);
	if (rc != MHA_OK)
		return rc;
	pthread_mutex_lock(&m->lock);
	if (m->is_closing)
		rc = MHA_ECLOSED;
	else
		m->calls++;
	pthread_mutex_unlock(&m->lock);
	return rc == MHA_OK ? rc : fail(rc, "the handle is being closed");
}

void call_end(struct mha *m)
{
	pthread_mutex_lock(&m->lock);
	if (--m->calls == 0 && m->is_closing)
		pthread_cond_broadcast(&m->changed);
	pthread_mutex_unlock(&m->lock);
}

int call_code(struct mha *m, int rc)
{
	bool is_for_later = rc == MHA_ECONFLICT || rc == MHA_ENOLEADER || rc == MHA_EUNREACHABLE;

	if ((!is_for_later && rc != MHA_EAMBIGUOUS) || pause_for(m, 0))
		return rc;
	if (is_for_later)
		return fail(MHA_ECLOSED, "the handle is being closed");
	return fail_sql(MHA_ECLOSED, "08007", "the handle is being closed; the statement may have been applied");
}

int thread_start(pthread_t *ret, void *(*run)(void *), void *arg)
{
	pthread_attr_t attr;
	sigset_t all, before;
	size_t bytes = 0;
	int rc;

	pthread_attr_init(&attr);
	pthread_attr_getstacksize(&attr, &bytes);
	if (bytes < STACK_BYTES)
		pthread_attr_setstacksize(&attr, STACK_BYTES);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(ret, &attr, run, arg);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return rc;
}

void handle_hold(struct mha *m)
{
	pthread_mutex_lock(&m->lock);
	m->references++;
	pthread_mutex_unlock(&m->lock);
}

void handle_release(struct mha *m)
{
	bool is_last;

	pthread_mutex_lock(&m->lock);
	is_last = --m->references == 0;
	pthread_mutex_unlock(&m->lock);
	if (!is_last)
		return;
	if (m->closing_fd >= 0)
		close(m->closing_fd);
	if (m->directory_fd >= 0)
		close(m->directory_fd);
	pthread_cond_destroy(&m->changed);
	pthread_mutex_destroy(&m->lock);
	lookups_forget(m);
	json_decref(m->settings);
	options_done(&m->options);
	free(m);
}

int handle_new(struct mha **ret)
{
	struct mha *m = mem_alloc(sizeof *m);
	int rc = process_reserve_stdio();

	if (rc == MHA_OK)
		rc = attach_process(m);
	if (rc != MHA_OK) {
		free(m);
		return rc;
	}
	m->references = 1;
	m->directory_fd = -1;
	*ret = m;
	return MHA_OK;
}

int handle_log_in(struct mha *m)
{
	struct session *s = NULL;
	int rc = pool_take(m, target_of(m), call_deadline(m), &s);

	if (rc != MHA_OK)
		return rc;
	m->began_leaderless = PQparameterStatus(s->pg, SETTING_UNCONFIRMED) != nullptr;
	pool_give(s);
	return MHA_OK;
}

int mha_connect(const char *options, mha **ret)
{
	struct mha *m = NULL;
	int rc = handle_new(&m);

	if (rc != MHA_OK)
		return rc;
	rc = options_read(options, FOR_CONNECT, &m->options);
	if (rc == MHA_OK)
		rc = hosts_read(m);
	if (rc == MHA_OK)
		rc = handle_log_in(m);
	if (rc == MHA_OK)
		rc = commit_prepare(m);
	if (rc != MHA_OK) {
		mha_close(m);
		return rc;
	}
	*ret = m;
	return MHA_OK;
}

void mha_shutdown(mha *m)
{
	uint64_t one = 1;

	if (m == NULL || m->pid != getpid())
		return;
	pthread_mutex_lock(&m->lock);
	m->is_closing = true;
	pthread_cond_broadcast(&m->changed);
	(void)!write(m->closing_fd, &one, sizeof one); /* a counter takes it, always */
	pthread_mutex_unlock(&m->lock);
}

void mha_close(mha *m)
{
	if (m == NULL || m->pid != getpid()) /* a child's exit handlers must not close its parent's handle */
		return;
	mha_shutdown(m);
	pthread_mutex_lock(&m->lock);
	while (m->calls > 0)
		pthread_cond_wait(&m->changed, &m->lock);
	pthread_mutex_unlock(&m->lock);
	pool_close(m);
	supervisor_stop(m->supervisor); /* it writes into the store */
	m->supervisor = NULL;
	embedded_stop(m->embedded);
	m->embedded = NULL;
	handle_release(m);
}

enum target target_of(const struct mha *m)
{
	return m->options.group != NULL ? TO_PRIMARY : TO_STORE;
}

void mha_free(void *p)
{
	free(p);
}
