/* Watches the TCP state of Raft's connections.
 *
 * TCP doubles its retransmission timeout during an outage, so a connection may stay silent for long after the network is back.
 * Raft tolerates lost messages, so a stalled connection is closed, and dqlite connects again at a constant rate. */
#include "store/raft/front_link.h"

#include "core/base/clock.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define WATCH_MS      100
#define KEEPALIVE_S   1
#define BUSY_PEER_MS  10000 /* a peer's kernel answers, but its dqlite does not read */
#define STALL_MS      50    /* plus two round trips, after a retransmission or a probe */
#define BACKLOG_BYTES 16384 /* more unacknowledged data than this is a transfer */

/* A transfer saturates the network, so it loses packets, and it is expensive to repeat. It gets more time. */
static bool is_stalled(struct link *l, const struct tcp_info *tcp, uint64_t now_ms)
{
	uint64_t limit_ms = l->queued_bytes > BACKLOG_BYTES ? l->front->user_timeout_ms : STALL_MS;

	if (tcp->tcpi_retransmits == 0 && tcp->tcpi_probes == 0) {
		l->stalled_ms = 0;
		return false;
	}
	if (l->stalled_ms == 0 || tcp->tcpi_last_ack_recv < now_ms - l->stalled_ms)
		l->stalled_ms = now_ms;
	return now_ms - l->stalled_ms > limit_ms + 2 * tcp->tcpi_rtt / 1000;
}

/* Under f->lock. nullptr: it is not listed. */
static struct front_node *find_node(struct front *f, const char *address)
{
	for (struct front_node *n = f->nodes; n < f->nodes + f->node_count; n++)
		if (!n->is_removed && strcmp(n->address, address) == 0)
			return n;
	return nullptr;
}

int64_t front_transfer_ms(struct front *f, const char *address)
{
	const struct front_node *n;
	int64_t ms;

	pthread_mutex_lock(&f->lock);
	n = find_node(f, address);
	ms = n != nullptr ? n->transfer_ms : 0;
	pthread_mutex_unlock(&f->lock);
	return ms;
}

bool front_is_unreachable(struct front *f, const char *address)
{
	const struct front_node *n;
	bool is_unreachable;

	pthread_mutex_lock(&f->lock);
	n = find_node(f, address);
	is_unreachable = n != nullptr && n->is_unreachable;
	pthread_mutex_unlock(&f->lock);
	return is_unreachable;
}

void front_reset_raft(struct front *f, const char *address)
{
	struct front_node *n;

	pthread_mutex_lock(&f->lock);
	n = find_node(f, address);
	if (n != nullptr)
		n->is_to_reset = true;
	pthread_mutex_unlock(&f->lock);
}

/* True: the link is to be reset. */
static bool update_node(const struct link *l, bool is_transferring, bool is_unreachable)
{
	struct front *f = l->front;
	bool is_to_reset = false;
	struct front_node *n;

	pthread_mutex_lock(&f->lock);
	n = find_node(f, l->address);
	if (n != nullptr) {
		if (is_transferring)
			n->transfer_ms = clock_now_ms();
		n->is_unreachable = is_unreachable;
		is_to_reset = n->is_to_reset;
		n->is_to_reset = false;
	}
	pthread_mutex_unlock(&f->lock);
	return is_to_reset;
}

static void watch_outgoing(struct link *l)
{
	struct front *f = l->front;
	uint64_t now_ms = uv_now(&f->loop);
	int fd = l->outside.fd, before_bytes = l->queued_bytes;
	struct tcp_info tcp;
	bool has_advanced, is_transferring, is_unreachable, is_to_reset;

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &tcp, &(socklen_t){sizeof tcp}) != 0 ||
	    ioctl(fd, SIOCOUTQ, &l->queued_bytes) != 0)
		return;
	/* The ACKs of a peer that has stopped reading leave the queue as it is. */
	has_advanced = tcp.tcpi_last_ack_recv <= WATCH_MS && (tcp.tcpi_unacked > 0 || l->queued_bytes < before_bytes);
	is_transferring = before_bytes > BACKLOG_BYTES && has_advanced;
	if (is_transferring)
		f->sent_ms = now_ms;
	is_unreachable =
	        before_bytes > 0 && tcp.tcpi_unacked > 0 && tcp.tcpi_last_ack_recv > WATCH_MS + 2 * tcp.tcpi_rtt / 1000;
	is_to_reset = update_node(l, is_transferring, is_unreachable);
	if (!is_to_reset && !is_stalled(l, &tcp, now_ms))
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
	link_close(l);
}

static void watch_cb(uv_timer_t *timer)
{
	struct front *f = timer->data;
	struct link_list *lists[] = {&f->strangers, &f->open};
	struct link *next;

	for (size_t i = 0; i < countof(lists); i++) {
		for (struct link *l = TAILQ_FIRST(lists[i]); l != NULL; l = next) {
			next = TAILQ_NEXT(l, entry);
			if (l->sends_raft)
				watch_outgoing(l);
		}
	}
}

void link_watch_raft(const struct link *l)
{
	int fd = l->outside.fd;

	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_S}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_S}, sizeof(int));
	if (l->is_dialled)
		(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){BUSY_PEER_MS}, sizeof(int));
	if (!uv_is_active((uv_handle_t *)&l->front->watch)) /* a single node never needs it */
		uv_timer_start(&l->front->watch, watch_cb, WATCH_MS, WATCH_MS);
}
