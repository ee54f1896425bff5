/* dqlite never reads from its connections to peers. It notices that one has ended only when a message is lost on it, and after
 * a restart of the peer that message is a vote: the election begins anew a second later. So such a connection outlives its
 * other end. The front dials again by itself, and repeats dqlite's greeting; to Raft, what was said in between are lost
 * messages.
 *
 * Only a leader is to notice: to a follower that does not answer it sends all of its news again with every heartbeat, and stops
 * only when it knows that nobody is there. */
#include "core/base/clock.h"
#include "store/raft/front_link.h"

#include <sys/socket.h>

/* Between two attempts: when dqlite has something to say, and when not. Then it would wait as long itself. */
#define REDIAL_MS 100
#define LOOK_MS   1000

bool link_sleep(struct link *l)
{
	const struct raft_stream *o = l->out.raft;

	if (o == NULL || l->out.is_over || !raft_stream_is_between(o) || o->greeting_len > sizeof o->greeting)
		return false;
	flow_forget(&l->out); /* the rest of a message that nobody waits for, and whole ones */
	side_close(&l->outside);
	link_enter(l, LINK_ASLEEP);
	side_watch(&l->inside, UV_READABLE);
	return true;
}

static bool is_leaders(const struct raft_stream *s)
{
	return s->said == RAFT_APPEND_ENTRIES || s->said == RAFT_INSTALL_SNAPSHOT;
}

void link_unreachable(struct link *l)
{
	const struct raft_stream *o = l->out.raft;

	if (o == NULL || !flow_drop(&l->out) || is_leaders(o) || !link_sleep(l))
		link_close(l);
}

static void wake_up(struct link *l, int64_t now_ms)
{
	struct raft_stream *o = l->out.raft;

	if (!front_find_node(l->front, l->address, l->expected)) {
		link_close(l);
		return;
	}
	link_enter(l, LINK_CONNECTING);
	l->dialled_ms = now_ms;
	l->deadline_ms = now_ms + STRANGER_MS;
	l->in.is_over = false;
	o->said = 0; /* whoever is there now has heard nothing */
	side_watch(&l->inside, 0);
	flow_hold(&l->out, o->greeting, o->greeting_len);
	if (link_connect(l) != 0)
		link_unreachable(l);
}

void link_stir(struct link *l)
{
	int64_t now_ms = clock_now_ms();
	char byte;

	if (recv(l->inside.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0)
		link_close(l);
	else if (now_ms - l->dialled_ms < REDIAL_MS)
		link_unreachable(l);
	else
		wake_up(l, now_ms);
}

void link_check_sleepers(struct front *f, int64_t now_ms)
{
	struct link *l, *next;

	for (l = TAILQ_FIRST(&f->open); l != NULL; l = next) {
		next = TAILQ_NEXT(l, entry);
		if (l->state == LINK_ASLEEP && now_ms - l->dialled_ms >= LOOK_MS)
			wake_up(l, now_ms);
	}
}
