/* The controller lease goes back. What hangs on it is closed first, the reads of this node's store and the controller's
 * addresses; then the voters hear that their grants are free, and a successor need not wait for their end. As long as one of
 * the two has not answered, the grants stay where they are: they end by themselves. */
#include "core/host/release.h"

#include "core/base/process.h"
#include "core/host/leader_lease.h"
#include "core/ipc/vip_msg.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/records.h"

#include <stdlib.h>
#include <unistd.h>

/* The controller lease on its way back to the voters (release.c). */
struct release {
	uint64_t generation;  /* 0: none is */
	bool is_store_closed; /* it serves no reads under the lease any more */
	uint32_t vip_seq; /* of the request to vipd to give up the addresses, until it is answered; 0: nothing to wait for */
};

/* The store's process that the lease session is or was connected to. */
struct store_process {
	uv_poll_t *poll; /* of its pidfd; NULL: nobody knows whether it lives */
	bool has_ended;
};

static struct release release;
static struct store_process store_process;

/* One question to the store. */
struct revocation {
	uint64_t generation;
	int transfer_to; /* NODE_NONE: nobody */
};

static void give_back_if_closed(void)
{
	struct release *r = &release;
	unsigned i;

	if (r->generation == 0 || !r->is_store_closed || r->vip_seq != 0)
		return;
	for (i = 0; i < this_node->config->nodes_count; i++)
		outbox_send((int)i, codec_release("controller", r->generation));
	r->generation = 0;
	outbox_drain();
}

static void store_answered(void *arg, const struct store_answer *got)
{
	struct revocation *v = arg;

	if (got->outcome == STORE_DONE && v->generation == release.generation) {
		release.is_store_closed = true;
		give_back_if_closed();
	}
	if (v->transfer_to != NODE_NONE)
		leader_lease_hand_to(v->transfer_to);
	free(v);
}

static void ask_store(int transfer_to)
{
	struct revocation *v = mem_alloc(sizeof *v);

	*v = (struct revocation){release.generation, transfer_to};
	records_set_lease(v->generation, 0, store_answered, v);
}

void release_begin(uint64_t generation, int transfer_to)
{
	bool is_leaving = transfer_to != NODE_NONE || this_node->is_stopping;

	release = (struct release){.generation = generation,
	                           .is_store_closed = store_process.has_ended,
	                           .vip_seq = is_leaving ? leader_vips_release() : leader_vips_block()};
	ask_store(transfer_to);
	give_back_if_closed();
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
	(void)poll;

	(void)status;
	(void)events;
	forget_process(&store_process);
	store_process.has_ended = true;
	release.is_store_closed = true;
	give_back_if_closed();
}

static void watch_process(void)
{
	struct store_process *p = &store_process;
	pid_t pid = records_server();
	int fd = process_watch(pid);

	forget_process(p);
	if (fd < 0)
		return;
	p->poll = mem_alloc(sizeof *p->poll);
	uv_poll_init(this_node->loop, p->poll, fd);
	uv_poll_start(p->poll, UV_READABLE, process_ended);
}

/* A new process of the store has no lease, and an old one is asked again. */
void release_store_connected(void)
{
	watch_process();
	if (release.generation != 0 && !release.is_store_closed)
		ask_store(NODE_NONE);
}

void release_vip_answered(const struct vip_msg *m)
{
	/* mha-vipd answers a request to block with "the lease has expired". */
	bool is_closed = (m->rc == ERR_OK || m->rc == ERR_TIMEOUT) && (m->flags & VIP_F_HELD) == 0;

	if (release.vip_seq == 0 || m->seq != release.vip_seq || !is_closed)
		return;
	release.vip_seq = 0;
	give_back_if_closed();
}

bool release_is_pending(void)
{
	return release.generation != 0;
}
