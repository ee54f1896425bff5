#include "core/host/system/store_watch.h"

#include "core/host/system/process_state.h"
#include "core/node/restart.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define EVERY_MS    1000
#define TICK_MAX_MS 500 /* after a longer gap this process has not run, and the store may not have either */

/* How long the store may leave a question unanswered in each state. Time in a disk wait never counts, and a runnable process is
 * charged only the CPU time that it gets. */
static const int64_t limits_ms[PROCESS_STOPPED + 1] =
        {[PROCESS_UNKNOWN] = 8000, [PROCESS_SLEEPING] = 3000, [PROCESS_RUNNABLE] = 8000, [PROCESS_STOPPED] = 1500};

void store_watch_done(struct store_watch *w)
{
	if (w->fd >= 0)
		close(w->fd);
	w->fd = -1;
}

int64_t store_watch_silent_ms(const struct store_watch *w, int64_t now_ms)
{
	return w->fd >= 0 ? now_ms - w->asked_ms : 0;
}

static void knock(struct store_watch *w, const struct config *c, int64_t now_ms)
{
	static const unsigned char ssl_request[8] = {0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f};
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	struct ucred peer = {0};
	socklen_t size = sizeof peer;

	w->next_ms = now_ms + EVERY_MS;
	if (snprintf(sa.sun_path, sizeof sa.sun_path, "%s/.s.PGSQL.%u", c->run_dir, c->ports.sql) >= (int)sizeof sa.sun_path)
		return;
	w->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (w->fd < 0)
		return;
	/* A queue that is full (EAGAIN) says nothing by itself: the knocks before it are what counts. */
	if (connect(w->fd, (struct sockaddr *)&sa, sizeof sa) != 0 ||
	    getsockopt(w->fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
	    send(w->fd, ssl_request, sizeof ssl_request, MSG_NOSIGNAL) != (ssize_t)sizeof ssl_request) {
		store_watch_done(w);
		return;
	}
	w->peer_pid = peer.pid;
	w->asked_ms = w->looked_ms = now_ms;
	w->cpu_ms = -1;
	w->used = 0;
}

void store_watch_charge(struct store_watch *w, const struct process_state *p, int64_t now_ms)
{
	int64_t ms = now_ms - w->looked_ms < TICK_MAX_MS ? now_ms - w->looked_ms : TICK_MAX_MS;

	if (p->activity == PROCESS_RUNNABLE) {
		int64_t cpu_ms = w->cpu_ms >= 0 && p->cpu_ms > w->cpu_ms ? p->cpu_ms - w->cpu_ms : 0;

		ms = cpu_ms < ms ? cpu_ms : ms;
	}
	if (p->activity == PROCESS_DISK_WAIT)
		w->used = 0;
	else
		w->used += (double)ms / (double)limits_ms[p->activity];
	w->looked_ms = now_ms;
	w->cpu_ms = p->cpu_ms;
}

void store_watch_tick(struct store_watch *w, const struct config *c, int64_t now_ms)
{
	struct process_state state;
	char why[64], answer;

	if (w->fd < 0) {
		if (now_ms >= w->next_ms)
			knock(w, c, now_ms);
		return;
	}
	/* An answer, or its end: either way somebody is there, or nobody. */
	if (recv(w->fd, &answer, 1, 0) >= 0 || (errno != EAGAIN && errno != EINTR)) {
		store_watch_done(w);
		return;
	}
	state = process_state_read(w->peer_pid);
	store_watch_charge(w, &state, now_ms);
	if (w->used < 1)
		return;
	snprintf(why, sizeof why, "has not responded for %lld ms", (long long)(now_ms - w->asked_ms));
	restart_ask("stored", w->peer_pid, why);
	store_watch_done(w);
}
