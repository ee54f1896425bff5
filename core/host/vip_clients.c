#include "core/host/vip_clients.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/crypto/token.h"
#include "core/host/helpers.h"
#include "core/host/system/connection_table.h"
#include "core/host/system/tcp_sockets.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/node/outbox.h"
#include "core/os/tcp_counter.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define POLL_MS       100   /* for new connections */
#define RESCAN_MS     5000  /* for closed ones */
#define SCAN_PAUSE    20    /* times the CPU time of the last scan */
#define SCAN_PAUSE_MS 1000  /* at most */
#define INHERIT_MS    8000  /* beyond the last round of ACKs */
#define FORGET_MS     60000 /* another node may know a new VIP earlier than this one */
#define EVENT_MS      60000
#define QUEUE_BYTES   65536 /* on a link; heartbeats must not wait behind more */
#define REQUESTS_MAX  16    /* to mha-vipd; lease renewals must not wait behind more */

/* After the takeover. Linux answers an invalid ACK at most every 500 ms, and the last round follows an announcement. */
static const int rounds_ms[] = {0, 600, 1300, 5200};
#define ROUNDS (countof(rounds_ms))

struct vip {
	struct vip_addr address;
	char text[INET6_ADDRSTRLEN];
	bool is_held;
	int64_t acquired_ms, used_ms;
	size_t round, next_slot; /* of the ACKs */
	node_set absent;         /* the nodes that could not be reached at the last look */
	bool is_overflow_reported;
	int64_t event_ms;
	struct buf open; /* of struct vip_connection, during a scan */
	struct connection_table table;
};

static struct {
	struct vip *vips[CATALOG_VIPS_MAX];
	size_t count;
	uv_timer_t timer; /* runs while a VIP is held */
	uint64_t accepted;
	int64_t scanned_ms, next_scan_ms;
	bool has_scan_failed;
	uint32_t requests[REQUESTS_MAX]; /* the unanswered ones; 0: free */
} clients;

static struct vip *find(struct vip_addr address)
{
	for (size_t i = 0; i < clients.count; i++)
		if (vip_addr_is_equal(clients.vips[i]->address, address))
			return clients.vips[i];
	return NULL;
}

static struct vip *find_text(const char *text)
{
	struct vip_addr address;

	return vip_addr_parse(text, &address) ? find(address) : NULL;
}

/* NULL if the list is full. */
static struct vip *find_or_add(struct vip_addr address)
{
	struct vip *v = find(address);

	if (v == NULL && clients.count < CATALOG_VIPS_MAX) {
		v = clients.vips[clients.count++] = mem_alloc(sizeof *v);
		v->address = address;
		v->used_ms = clock_now_ms();
		vip_addr_text(address, v->text);
	}
	return v;
}

/* --- the holder's list --- */

static void socket_cb(struct vip_addr local, const struct vip_connection *c)
{
	struct vip *v = find(local);

	if (v != NULL && v->is_held && vip_addr_is_host(c->client) && !vip_addr_is_equal(c->client, local))
		buf_add(&v->open, c, sizeof *c);
}

static void report_overflow(struct vip *v, int64_t now_ms)
{
	bool is_over = v->table.untracked > 0;
	char text[NOTE_SIZE];

	if (is_over == v->is_overflow_reported || (v->event_ms != 0 && now_ms - v->event_ms < EVENT_MS))
		return;
	v->is_overflow_reported = is_over;
	v->event_ms = now_ms;
	if (is_over) {
		snprintf(text, sizeof text,
		         "VIP %s on %.39s has more than %d connections: the others will not be reset if this host fails",
		         v->text, this_node->config->node, CONNECTIONS_MAX);
		log_warn("vip", "%s", text);
	} else {
		snprintf(text, sizeof text, "all connections to VIP %s on %.39s are tracked again", v->text,
		         this_node->config->node);
		log_info("vip", "%s", text);
	}
	notes_say_about_vip(v->text, text, is_over);
}

static void report_scan(int rc, const struct err *e)
{
	char text[NOTE_SIZE];

	if (rc != ERR_OK && !clients.has_scan_failed) {
		snprintf(text, sizeof text, "clients will not be reset if %.39s fails: %.160s", this_node->config->node,
		         e->text);
		log_warn("vip", "%s", text);
		notes_say(text, true);
	}
	clients.has_scan_failed = rc != ERR_OK;
}

static int64_t cpu_time_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void scan(int64_t now_ms)
{
	int64_t start_us = cpu_time_us(), pause_ms;
	struct err e = ERR_INIT;
	int rc = tcp_sockets_list(socket_cb, &e);

	report_scan(rc, &e);
	for (size_t i = 0; i < clients.count; i++) {
		struct vip *v = clients.vips[i];

		if (v->is_held && rc == ERR_OK) {
			connection_table_update(&v->table, (void *)v->open.data, v->open.len / sizeof(struct vip_connection),
			                        now_ms);
			report_overflow(v, now_ms);
		}
		buf_done(&v->open);
	}
	pause_ms = (cpu_time_us() - start_us) * SCAN_PAUSE / 1000;
	clients.scanned_ms = now_ms;
	clients.next_scan_ms = now_ms + (pause_ms < SCAN_PAUSE_MS ? pause_ms : SCAN_PAUSE_MS);
}

static void scan_if_changed(int64_t now_ms)
{
	uint64_t accepted;

	if (now_ms < clients.next_scan_ms)
		return;
	accepted = tcp_counter_read(TCP_COUNTER_ACCEPTED);
	if (accepted == 0 || accepted != clients.accepted || now_ms - clients.scanned_ms >= RESCAN_MS)
		scan(now_ms);
	clients.accepted = accepted;
}

/* --- replication --- */

static bool is_receiver(int node)
{
	return node != this_node->self && this_node->config->nodes[node].role != NODE_ARBITER &&
	       link_is_up(this_node->hub, node_name(node));
}

static void send_block(const struct vip *v, size_t index, int node)
{
	struct connection_block block = connection_table_block(&v->table, index);
	AUTO(free_local) char *data = token_base64_encode(&block, sizeof block);

	outbox_send_object(node, json_pack("{s:s,s:s,s:b,s:i,s:i,s:s}", "t", "vip-clients", "vip", v->text, "held", v->is_held,
	                                   "block", (int)index, "blocks", (int)v->table.blocks, "data", data));
}

static void send_changes(struct vip *v)
{
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (!is_receiver(node))
			continue;
		for (size_t i = 0; i < CONNECTION_BLOCKS_MAX; i++) {
			if ((v->table.unsent[i] & node_bit(node)) == 0)
				continue;
			if (link_queued(this_node->hub, node_name(node)) > QUEUE_BYTES)
				break;
			v->table.unsent[i] &= ~node_bit(node);
			send_block(v, i, node);
		}
	}
}

/* Copies are sent too: a holder that has rebooted may get the VIP back, and needs the list from before. */
void vip_clients_link_up(int node)
{
	for (size_t i = 0; i < clients.count; i++)
		connection_table_resend(&clients.vips[i]->table, node_bit(node));
}

static bool read_block(const json_t *frame, struct connection_block *ret)
{
	const char *text = object_text(frame, "data");
	size_t size = 0;
	AUTO(free_local) char *data = token_base64_decode(text, strlen(text), &size);
	bool is_valid = data != NULL && size == sizeof *ret;

	if (is_valid)
		memcpy(ret, data, size);
	return is_valid;
}

void vip_clients_frame(int node, const char *type, const json_t *frame)
{
	size_t index = (size_t)object_number(frame, "block"), blocks = (size_t)object_number(frame, "blocks");
	bool is_from_holder = json_is_true(json_object_get(frame, "held"));
	struct connection_block block;
	struct vip_addr address;
	struct vip *v;

	if (!vip_addr_parse(object_text(frame, "vip"), &address) || index >= CONNECTION_BLOCKS_MAX ||
	    blocks > CONNECTION_BLOCKS_MAX || !read_block(frame, &block)) {
		log_warn("peer", "invalid frame from %s: %s", node_name(node), type);
		return;
	}
	v = find_or_add(address);
	if (v == NULL)
		return;
	if (!v->is_held && is_from_holder)
		connection_table_replace(&v->table, index, &block, blocks);
	else if (!v->is_held)
		connection_table_fill(&v->table, index, &block);
	else if (is_from_holder) /* a late frame of the previous holder may have overwritten the other nodes' copies */
		connection_table_resend(&v->table, ~node_bit(this_node->self));
}

/* --- the new holder's ACKs --- */

static uint32_t *find_request(uint32_t seq)
{
	for (size_t i = 0; i < REQUESTS_MAX; i++)
		if (clients.requests[i] == seq)
			return &clients.requests[i];
	return NULL;
}

/* Continues the round with one request. */
static void request_acks(struct vip *v, uint32_t *request)
{
	struct vip_msg m = {.version = VIP_MSG_VERSION, .type = VIP_TICKLE, .addr_count = 1, .addrs = {v->address}};
	size_t count = 0, end = v->table.blocks * CONNECTION_BLOCK_SLOTS;

	for (; v->next_slot < end && count < VIP_MSG_CONNECTIONS; v->next_slot++)
		if (v->table.slots[v->next_slot].is_inherited)
			m.connections[count++] = v->table.slots[v->next_slot].connection;
	if (v->next_slot >= end) {
		v->round++;
		v->next_slot = 0;
	}
	m.seq = helpers_next_seq();
	if (count > 0 && child_sock_send(helpers_vipd(), &m))
		*request = m.seq;
}

static void send_acks(void)
{
	for (size_t i = 0; i < clients.count; i++) {
		struct vip *v = clients.vips[i];

		while (v->is_held && v->round < ROUNDS && clock_now_ms() >= v->acquired_ms + rounds_ms[v->round] &&
		       find_request(0) != NULL)
			request_acks(v, find_request(0));
	}
}

static void keep_entries_of(struct vip *v, const char *client, int64_t now_ms)
{
	struct vip_addr address;

	if (!vip_addr_parse(client, &address))
		return;
	for (size_t i = 0; i < v->table.blocks * CONNECTION_BLOCK_SLOTS; i++)
		if (v->table.slots[i].is_inherited && vip_addr_is_equal(v->table.slots[i].connection.client, address))
			v->table.slots[i].expires_ms = now_ms + INHERIT_MS;
}

/* Clients on a node that is cut off, and in its containers, miss the ACKs. They get theirs when it returns. */
static void await_absent_nodes(struct vip *v, int64_t now_ms)
{
	node_set absent = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct vip_report *report = vip_report_find(heartbeats_of(node)->heartbeat.vips, v->text);

		if (node == this_node->self || now_ms - heartbeats_of(node)->at_ms <= this_node->member.profile->silence_ms)
			continue;
		absent |= node_bit(node);
		keep_entries_of(v, this_node->config->nodes[node].address, now_ms);
		if (report != NULL)
			keep_entries_of(v, report->link_address, now_ms);
	}
	if ((v->absent & ~absent) != 0) {
		v->acquired_ms = now_ms;
		v->round = v->next_slot = 0;
	}
	v->absent = absent;
}

static void timer_cb(uv_timer_t *timer)
{
	bool is_holder = false;

	for (size_t i = 0; i < clients.count; i++)
		if (clients.vips[i]->is_held)
			await_absent_nodes(clients.vips[i], clock_now_ms());
	send_acks();
	scan_if_changed(clock_now_ms());
	for (size_t i = 0; i < clients.count; i++) {
		send_changes(clients.vips[i]);
		is_holder |= clients.vips[i]->is_held;
	}
	if (!is_holder)
		uv_timer_stop(timer);
}

/* mha-vipd has announced the address by now, so the clients' answers come here. */
static void acquire(struct vip *v)
{
	size_t count = connection_table_count(&v->table);

	v->is_held = true;
	v->acquired_ms = clock_now_ms();
	v->round = v->next_slot = 0;
	connection_table_inherit(&v->table, v->acquired_ms + INHERIT_MS);
	send_acks();
	if (count > 0)
		log_info("vip", "probing %zu connections to %s; those of a previous holder are reset", count, v->text);
	clients.accepted = 0;
	uv_timer_start(&clients.timer, timer_cb, POLL_MS, POLL_MS);
}

bool vip_clients_take(const struct vip_msg *msg)
{
	uint32_t *request = msg->type == VIP_REPLY && msg->seq != 0 ? find_request(msg->seq) : NULL;

	if (msg->type == VIP_STATE) {
		bool is_held = (msg->flags & VIP_F_HELD) != 0;
		struct vip *v = is_held ? find_or_add(msg->addrs[0]) : find(msg->addrs[0]);

		if (v != NULL && is_held && !v->is_held)
			acquire(v);
		else if (v != NULL)
			v->is_held = is_held;
	}
	if (request == NULL)
		return false;
	if (msg->rc != ERR_OK)
		log_warn("vip", "could not reset connections: %s", msg->text);
	*request = 0;
	send_acks();
	return true;
}

void vip_clients_vipd_down(void)
{
	memset(clients.requests, 0, sizeof clients.requests);
	for (size_t i = 0; i < clients.count; i++)
		clients.vips[i]->is_held = false;
}

/* --- the part --- */

void vip_clients_start(void)
{
	uv_timer_init(this_node->loop, &clients.timer);
}

void vip_clients_tick(void)
{
	const struct config *c = this_node->config;
	int64_t now_ms = clock_now_ms();

	for (size_t i = clients.count; i-- > 0;) {
		struct vip *v = clients.vips[i];

		send_changes(v);
		if (v->is_held || catalog_find_vip(c->vips, c->vips_count, v->text) != NULL)
			v->used_ms = now_ms;
		if (now_ms - v->used_ms < FORGET_MS)
			continue;
		connection_table_done(&v->table);
		free(v);
		clients.vips[i] = clients.vips[--clients.count];
	}
}

size_t vip_clients_listed(const char *address)
{
	const struct vip *v = find_text(address);

	return v != NULL ? connection_table_count(&v->table) : 0;
}

uint32_t vip_clients_untracked(const char *address)
{
	const struct vip *v = find_text(address);

	return v != NULL && v->is_held ? v->table.untracked : 0;
}
