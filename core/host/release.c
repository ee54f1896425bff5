/* The controller lease goes back. What hangs on it is closed first, the reads of this node's store and the controller's
 * addresses; then the voters hear that their grants are free, and a successor need not wait for their end. As long as one of
 * the two has not answered, the grants stay where they are: they end by themselves. */
#include "core/ipc/vip_msg.h"
#include "core/run/control.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STATEMENT_MS 3000

/* One question to the store. */
struct revocation {
	struct control *c;
	uint64_t generation;
	int transfer_to; /* NODE_NONE: nobody */
};

static void give_back_if_closed(struct control *c)
{
	struct release *r = &c->release;
	unsigned i;

	if (r->generation == 0 || !r->is_store_closed || r->vip_seq != 0)
		return;
	for (i = 0; i < c->config->nodes_count; i++)
		effects_send(c, (int)i, codec_release("controller", r->generation));
	r->generation = 0;
	deliver_own(c);
}

static void store_answered(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate,
                           const char *message)
{
	struct revocation *v = arg;
	struct control *c = v->c;

	(void)res;
	(void)sqlstate;
	(void)message;
	if (outcome == STORE_DONE && v->generation == c->release.generation) {
		c->release.is_store_closed = true;
		give_back_if_closed(c);
	}
	if (v->transfer_to != NODE_NONE)
		leadership_hand_to(c, v->transfer_to);
	free(v);
}

static void ask_store(struct control *c, int transfer_to)
{
	struct revocation *v = mem_alloc(sizeof *v);
	char sql[64];

	*v = (struct revocation){c, c->release.generation, transfer_to};
	snprintf(sql, sizeof sql, "SET mha.lease = '%" PRIu64 " 0'", v->generation);
	store_session_query(c->store, sql, STATEMENT_MS, store_answered, v);
}

void release_begin(struct control *c, uint64_t generation, int transfer_to)
{
	c->release = (struct release){.generation = generation,
	                              .is_store_closed = c->store_process.has_ended,
	                              .vip_seq = effects_leader_vips(c, generation, 0)};
	ask_store(c, transfer_to);
	give_back_if_closed(c);
}

/* --- the store's process: one that has ended serves no reads, and need not be asked --- */

static void poll_closed(uv_handle_t *handle)
{
	free(handle);
}

static void forget_process(struct store_process *p)
{
	uv_os_fd_t fd;

	if (p->poll != NULL && uv_fileno((uv_handle_t *)p->poll, &fd) == 0) {
		uv_close((uv_handle_t *)p->poll, poll_closed);
		close(fd);
	}
	*p = (struct store_process){0};
}

static void process_ended(uv_poll_t *poll, int status, int events)
{
	struct control *c = poll->data;

	(void)status;
	(void)events;
	forget_process(&c->store_process);
	c->store_process.has_ended = true;
	c->release.is_store_closed = true;
	give_back_if_closed(c);
}

static void watch_process(struct control *c)
{
	struct store_process *p = &c->store_process;
	pid_t pid = store_session_server(c->store);
	int fd = pid > 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;

	forget_process(p);
	if (fd < 0)
		return;
	p->poll = mem_alloc(sizeof *p->poll);
	uv_poll_init(c->loop, p->poll, fd);
	p->poll->data = c;
	uv_poll_start(p->poll, UV_READABLE, process_ended);
}

void release_finish(struct control *c)
{
	forget_process(&c->store_process);
}

/* A new process of the store has no lease, and an old one is asked again. */
void release_store_connected(struct control *c)
{
	watch_process(c);
	if (c->release.generation != 0 && !c->release.is_store_closed)
		ask_store(c, NODE_NONE);
}

void release_vip_answered(struct control *c, const struct vip_msg *m)
{
	if (c->release.vip_seq == 0 || m->seq != c->release.vip_seq || m->rc != 0 || (m->flags & VIP_F_HELD) != 0)
		return;
	c->release.vip_seq = 0;
	give_back_if_closed(c);
}
