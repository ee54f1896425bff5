/* Who leads? Asks the own dqlite node again and again: rarely in quiet times, at once when an election is heard of, and fast
 * while nobody leads. */
#ifndef STORE_NODE_POLL_H
#define STORE_NODE_POLL_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct node_poll;

struct node_poll_params {
	const char *local;   /* dqlite's abstract socket; borrowed for the call */
	unsigned latency_ms; /* dqlite's setting */
	/* Each answer; id 0: dqlite names nobody, or the request failed. Returns whether a leader is known. */
	bool (*told)(void *arg, uint64_t id, const char *address);
	/* Several times a second while an answer is late. It is overdue after a second. */
	void (*waiting)(void *arg, bool is_overdue);
	void *arg;
};

struct node_poll *node_poll_new(uv_loop_t *loop, const struct node_poll_params *p);

/* Another may lead from now on. From any thread, until node_poll_close; the argument is a struct node_poll. */
void node_poll_news(void *poll);

/* Nothing is called from now on. Frees itself when libuv lets go; NULL is fine. */
void node_poll_close(struct node_poll *p);

#endif
