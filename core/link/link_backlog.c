/* Clients' connections wait here for their TLS handshake, which takes milliseconds of the controller's loop. One begins in each
 * turn of the loop, and the clients' addresses take turns. The kernel's queue stays empty, so a peer always gets into it. */
#include "core/link/link_internal.h"

#include <string.h>
#include <unistd.h>
#include <utlist.h>

/* The list is sorted by round. An address has at most one connection in each, and none is added to the current one. */
struct arrival {
	struct arrival *prev, *next;
	int fd;
	uint64_t round;
	char from[64];
};

static int take_fd(struct backlog *b, struct arrival *a)
{
	int fd = a->fd;

	DL_DELETE(b->arrivals, a);
	b->count--;
	free(a);
	return fd;
}

static void turn_cb(uv_idle_t *turn)
{
	struct link_hub *l = turn->data;
	struct backlog *b = &l->backlog;

	guest_admit(l, take_fd(b, b->arrivals), false);
	if (b->arrivals == nullptr)
		uv_idle_stop(turn);
}

void backlog_init(struct link_hub *l)
{
	uv_idle_init(l->loop, &l->backlog.turn);
	l->backlog.turn.data = l;
	l->open_handles++;
}

void backlog_add(struct link_hub *l, int fd, const char *from)
{
	struct backlog *b = &l->backlog;
	struct arrival *a = mem_alloc(sizeof *a), *before = nullptr;

	*a = (struct arrival){.fd = fd, .round = b->arrivals != nullptr ? b->arrivals->round + 1 : 0};
	str_copy(a->from, sizeof a->from, from);
	for (struct arrival *other = b->arrivals; other != nullptr; other = other->next) {
		if (strcmp(other->from, from) == 0)
			a->round = other->round + 1;
		if (other->round <= a->round)
			before = other;
	}
	DL_APPEND_ELEM(b->arrivals, before, a);
	if (++b->count > LINK_BACKLOG_MAX) {
		struct arrival *last = b->arrivals->prev;

		refusal_note(l, last->from, "closed: too many connections are waiting for their TLS handshake");
		close(take_fd(b, last));
	}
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
