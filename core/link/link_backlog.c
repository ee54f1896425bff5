/* Connections wait here for their TLS handshake, which takes milliseconds of the controller's loop. One begins in each turn of
 * the loop. Peer links go first, and the clients' addresses take turns. */
#include "core/link/link_internal.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#define HELLO_BYTES 4096

/* The list is sorted by round. An address has at most one connection in each, and none is added to the current one. */
struct arrival {
	struct arrival *prev, *next;
	int fd;
	uint64_t round;
	char from[64];
	bool may_be_peer; /* by its address, until its ClientHello has been seen */
};

static int take_fd(struct backlog *b, struct arrival *a)
{
	int fd = a->fd;

	DL_DELETE(b->arrivals, a);
	b->count--;
	free(a);
	return fd;
}

/* Applications run on the nodes too, so the address is not enough. A peer also names its protocol in the ClientHello, which
 * only affects the order: its certificate is checked later. */
static bool is_peer_link(struct arrival *a)
{
	char hello[HELLO_BYTES];
	ssize_t len = a->may_be_peer ? recv(a->fd, hello, sizeof hello, MSG_PEEK | MSG_DONTWAIT) : -1;

	if (len < 0)
		return false;
	a->may_be_peer = false;
	return memmem(hello, (size_t)len, LINK_PROTOCOL, strlen(LINK_PROTOCOL)) != nullptr;
}

static void turn_cb(uv_idle_t *turn)
{
	struct link_hub *l = turn->data;
	struct backlog *b = &l->backlog;
	struct arrival *next = b->arrivals;

	while (next != nullptr && !is_peer_link(next))
		next = next->next;
	guest_admit(l, take_fd(b, next != nullptr ? next : b->arrivals), false);
	if (b->arrivals == nullptr)
		uv_idle_stop(turn);
}

void backlog_init(struct link_hub *l)
{
	uv_idle_init(l->loop, &l->backlog.turn);
	l->backlog.turn.data = l;
	l->open_handles++;
}

/* The oldest connection of the busiest address: its client has most likely given up, and the newest may be a peer's. */
static void close_one(struct link_hub *l)
{
	struct backlog *b = &l->backlog;
	struct arrival *a = b->arrivals;

	while (strcmp(a->from, b->arrivals->prev->from) != 0)
		a = a->next;
	refusal_note(l, a->from, "closed: too many connections are waiting for their TLS handshake");
	close(take_fd(b, a));
}

void backlog_add(struct link_hub *l, int fd, const char *from, bool is_from_peer)
{
	struct backlog *b = &l->backlog;
	struct arrival *a = mem_alloc(sizeof *a), *before = nullptr;

	*a = (struct arrival){.fd = fd, .may_be_peer = is_from_peer};
	if (b->arrivals != nullptr)
		a->round = b->arrivals->round + 1;
	str_copy(a->from, sizeof a->from, from);
	for (struct arrival *other = b->arrivals; other != nullptr; other = other->next) {
		if (strcmp(other->from, from) == 0)
			a->round = other->round + 1;
		if (other->round <= a->round)
			before = other;
	}
	DL_APPEND_ELEM(b->arrivals, before, a);
	if (++b->count > LINK_BACKLOG_MAX)
		close_one(l);
	uv_idle_start(&b->turn, turn_cb);
}

static void closed_cb(uv_handle_t *turn)
{
	struct link_hub *l = turn->data;

	l->open_handles--;
}

void backlog_close(struct link_hub *l)
{
	struct backlog *b = &l->backlog;

	while (b->arrivals != nullptr)
		close(take_fd(b, b->arrivals));
	uv_close((uv_handle_t *)&b->turn, closed_cb);
}
