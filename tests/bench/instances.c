/* instances GROUPS NODE=RUN_DIR...: the mha-dbd of every group on every node, and every node's mha-vipd, in one program without
 * any database. Control processes connect to their sockets in RUN_DIR as ever. A verb is done at once, clients write all the
 * while.
 *
 * "kill GROUP" on standard input ends the server of that group's primary, "off NODE" all servers of a node. When another node
 * serves a group that has lost its primary, "GROUP NODE ms" is printed. The end of the input ends the program. For
 * contrib/bench scale. */
#include "core/base/clock.h"
#include "core/base/priority.h"
#include "core/ipc/dbd_msg.h"
#include "core/ipc/seqsock.h"
#include "core/base/str.h"
#include "core/ipc/vip_msg.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAX_NODES    16
#define REPORT_MS    400 /* as mha-dbd does */
#define PROBE_MS     250 /* it also reports each probe of a replica */
#define BYTES_A_TURN 1000

struct instance {
	int listener, fd; /* -1: nobody is connected */
	int64_t report_ms;
	struct dbd_report r;
};

/* A group's place in the array below is its number. */
struct group {
	uint64_t position;
	int64_t killed_ms; /* 0: it serves */
	int killed_node;
	struct instance on[MAX_NODES];
};

static struct {
	int node_count, group_count;
	const char *names[MAX_NODES];
	int vip_listeners[MAX_NODES], vips[MAX_NODES];
	struct group *groups;
} sim;

static int find_node(const char *name)
{
	int i;

	for (i = 0; i < sim.node_count; i++)
		if (strcmp(sim.names[i], name) == 0)
			return i;
	return -1;
}

static bool is_primary(const struct instance *in)
{
	return in->r.process == DBD_PROC_RUNNING && in->r.role == DBD_ROLE_PRIMARY;
}

static bool receives(const struct group *g, const struct instance *in)
{
	int up = in->r.upstream[0] != '\0' ? find_node(in->r.upstream) : -1;

	return in->r.process == DBD_PROC_RUNNING && in->r.role == DBD_ROLE_REPLICA && up >= 0 && is_primary(&g->on[up]);
}

static bool is_listed(const char *names, const char *name)
{
	size_t len = strlen(name);
	const char *at;

	for (at = strstr(names, name); at != NULL; at = strstr(at + len, name))
		if ((at == names || at[-1] == ',') && (at[len] == '\0' || at[len] == ','))
			return true;
	return false;
}

/* What the others do shows in it, so it is made anew each time. */
static void fill_report(struct group *g, int node)
{
	struct instance *in = &g->on[node];
	struct dbd_report *r = &in->r;
	int i;

	r->is_accepting = r->process == DBD_PROC_RUNNING;
	r->is_receiving = receives(g, in);
	r->received_age_ms = r->is_receiving ? 0 : -1;
	r->standby_count = 0;
	if (is_primary(in))
		g->position += BYTES_A_TURN;
	if (is_primary(in) || r->is_receiving)
		r->position = g->position;
	snprintf(r->position_text, sizeof r->position_text, "0/%" PRIX64, r->position);
	for (i = 0; is_primary(in) && i < sim.node_count && r->standby_count < DBD_MAX_STANDBYS; i++) {
		struct dbd_standby *s = &r->standbys[r->standby_count];

		if (i == node || !receives(g, &g->on[i]))
			continue;
		memset(s, 0, sizeof *s);
		str_copy(s->name, sizeof s->name, sim.names[i]);
		s->flushed = g->position;
		s->is_streaming = 1;
		s->is_sync = is_listed(r->sync_members, s->name);
		r->standby_count++;
	}
}

static void send_report(struct group *g, int node, const struct dbd_msg *request)
{
	struct instance *in = &g->on[node];
	struct dbd_msg m = {.version = DBD_MSG_VERSION, .type = DBD_REPORT};

	if (in->fd < 0)
		return;
	if (request != NULL) {
		m.type = DBD_REPLY;
		m.seq = request->seq;
	}
	fill_report(g, node);
	m.report = in->r;
	in->report_ms = clock_now_ms() + (in->r.role == DBD_ROLE_REPLICA ? PROBE_MS : REPORT_MS);
	if (seq_send(in->fd, &m, sizeof m, NULL) == ERR_UNREACHABLE) {
		close(in->fd);
		in->fd = -1;
	}
}

static void set_sync(struct group *g, struct dbd_report *r, const struct dbd_msg *m)
{
	str_copy(r->sync_members, sizeof r->sync_members, m->sync_members);
	r->sync_count = m->sync_count;
	r->sync_since = g->position;
}

static void promote(struct group *g, struct dbd_report *r, const struct dbd_msg *m)
{
	r->process = DBD_PROC_RUNNING;
	r->role = DBD_ROLE_PRIMARY;
	r->promoted_epoch = m->epoch;
	r->timeline++;
	r->upstream[0] = '\0';
	r->is_detached = 0;
	set_sync(g, r, m);
}

static void obey(struct group *g, struct instance *in, const struct dbd_msg *m)
{
	struct dbd_report *r = &in->r;

	if (m->epoch > r->epoch)
		r->epoch = m->epoch;
	switch (m->type) {
	case DBD_CREATE:
	case DBD_REBUILD:
	case DBD_REWIND:
		r->process = DBD_PROC_STOPPED;
		r->is_clean = 1;
		r->promoted_epoch = 0;
		r->timeline = r->timeline > 0 ? r->timeline : 1;
		snprintf(r->system_id, sizeof r->system_id, "%d", (int)(g - sim.groups) + 1);
		break;
	case DBD_START:
	case DBD_FOLLOW:
		r->process = DBD_PROC_RUNNING;
		r->role = DBD_ROLE_REPLICA;
		r->is_detached = 0;
		str_copy(r->upstream, sizeof r->upstream, m->peer_node);
		break;
	case DBD_DETACH:
		r->is_detached = 1;
		r->upstream[0] = '\0';
		break;
	case DBD_PROMOTE:
		promote(g, r, m);
		break;
	case DBD_SYNC_SET:
		set_sync(g, r, m);
		break;
	case DBD_STOP:
		r->process = DBD_PROC_STOPPED;
		r->role = DBD_ROLE_UNKNOWN;
		r->is_clean = m->mode == DBD_STOP_FAST;
		break;
	default: /* leases, lists, settings: nothing that shows */
		break;
	}
}

/* A new connection takes the place of the old one. */
static void welcome(int listener, int *fd)
{
	struct seq_peer peer;
	int other = -1;

	if (seq_accept(listener, &other, &peer, NULL) != ERR_OK || other < 0)
		return;
	if (*fd >= 0)
		close(*fd);
	*fd = other;
}

static void hear_control(struct group *g, int node)
{
	struct instance *in = &g->on[node];
	struct dbd_msg m;
	int rc;

	while ((rc = seq_recv(in->fd, &m, sizeof m, NULL)) == ERR_OK) {
		obey(g, in, &m);
		send_report(g, node, &m);
		if (in->fd < 0)
			return;
	}
	if (rc != ERR_TIMEOUT) {
		close(in->fd);
		in->fd = -1;
	}
}

/* A group is served where its address and port open. */
static void note_served(const char *owner, int node)
{
	int number = 0;
	struct group *g;

	if (sscanf(owner, "group:g%d", &number) != 1 || number < 1 || number > sim.group_count)
		return;
	g = &sim.groups[number - 1];
	if (g->killed_ms == 0 || node == g->killed_node)
		return;
	printf("g%d %s %" PRId64 "\n", number, sim.names[node], clock_now_ms() - g->killed_ms);
	g->killed_ms = 0;
}

static void hear_vip_requests(int node)
{
	struct vip_msg m;
	int rc;

	while ((rc = seq_recv(sim.vips[node], &m, sizeof m, NULL)) == ERR_OK) {
		m.flags = VIP_F_FENCE_ACTIVE;
		if (m.type == VIP_LEASE) {
			m.flags |= VIP_F_HELD;
			note_served(m.owner, node);
		}
		m.type = VIP_REPLY;
		m.rc = 0;
		(void)!seq_send(sim.vips[node], &m, sizeof m, NULL);
	}
	if (rc != ERR_TIMEOUT) {
		close(sim.vips[node]);
		sim.vips[node] = -1;
	}
}

static void end_server(struct group *g, int node)
{
	struct instance *in = &g->on[node];

	if (is_primary(in)) {
		g->killed_ms = clock_now_ms();
		g->killed_node = node;
	}
	in->r.process = DBD_PROC_STOPPED;
	in->r.role = DBD_ROLE_UNKNOWN;
	in->r.is_clean = 0;
	send_report(g, node, NULL);
}

static void end_primary(struct group *g)
{
	int node;

	for (node = 0; node < sim.node_count; node++)
		if (is_primary(&g->on[node])) {
			end_server(g, node);
			return;
		}
}

/* False at its end. */
static bool read_command(void)
{
	char line[64], name[DBD_NAME_SIZE];
	int number, node;

	if (fgets(line, sizeof line, stdin) == NULL)
		return false;
	if (sscanf(line, "kill g%d", &number) == 1 && number >= 1 && number <= sim.group_count)
		end_primary(&sim.groups[number - 1]);
	else if (sscanf(line, "off %39s", name) == 1 && (node = find_node(name)) >= 0)
		for (number = 0; number < sim.group_count; number++)
			end_server(&sim.groups[number], node);
	return true;
}

static void open_node(int node, const char *run_dir)
{
	char path[512];
	struct err e = ERR_INIT;
	int i, rc;

	snprintf(path, sizeof path, "%s/vipd.sock", run_dir);
	sim.vips[node] = -1;
	rc = seq_listen(path, &sim.vip_listeners[node], &e);
	for (i = 0; i < sim.group_count && rc == ERR_OK; i++) {
		struct instance *in = &sim.groups[i].on[node];

		snprintf(path, sizeof path, "%s/dbd-g%d.sock", run_dir, i + 1);
		in->fd = -1;
		in->r.received_age_ms = -1;
		rc = seq_listen(path, &in->listener, &e);
	}
	if (rc != ERR_OK) {
		fprintf(stderr, "instances: %s\n", e.text);
		exit(1);
	}
}

/* fds: the input, and two of each node and of each instance, in the order of the arrays. */
static nfds_t fill_poll(struct pollfd *fds)
{
	nfds_t n = 0;
	int i, node;

	fds[n++] = (struct pollfd){0, POLLIN, 0};
	for (node = 0; node < sim.node_count; node++) {
		fds[n++] = (struct pollfd){sim.vip_listeners[node], POLLIN, 0};
		fds[n++] = (struct pollfd){sim.vips[node], POLLIN, 0};
		for (i = 0; i < sim.group_count; i++) {
			fds[n++] = (struct pollfd){sim.groups[i].on[node].listener, POLLIN, 0};
			fds[n++] = (struct pollfd){sim.groups[i].on[node].fd, POLLIN, 0};
		}
	}
	return n;
}

static void work_node(int node, const struct pollfd *fds)
{
	int64_t now = clock_now_ms();
	int i;

	if (fds[0].revents != 0)
		welcome(sim.vip_listeners[node], &sim.vips[node]);
	else if (fds[1].revents != 0)
		hear_vip_requests(node);
	for (i = 0; i < sim.group_count; i++) {
		struct instance *in = &sim.groups[i].on[node];

		if (fds[2 + 2 * i].revents != 0)
			welcome(in->listener, &in->fd);
		else if (fds[3 + 2 * i].revents != 0)
			hear_control(&sim.groups[i], node);
		if (now >= in->report_ms)
			send_report(&sim.groups[i], node, NULL);
	}
}

int main(int argc, char **argv)
{
	struct pollfd *fds;
	int i;

	sim.group_count = argc > 2 ? atoi(argv[1]) : 0;
	sim.node_count = argc - 2;
	if (sim.group_count < 1 || sim.node_count > MAX_NODES) {
		fprintf(stderr, "usage: instances GROUPS NODE=RUN_DIR...\n");
		return 2;
	}
	priority_raise(); /* as the real programs do */
	signal(SIGPIPE, SIG_IGN);
	setvbuf(stdout, NULL, _IOLBF, 0);
	setvbuf(stdin, NULL, _IONBF, 0);
	sim.groups = mem_alloc((size_t)sim.group_count * sizeof *sim.groups);
	for (i = 0; i < sim.node_count; i++) {
		char *run_dir = strchr(argv[i + 2], '=');

		if (run_dir == NULL)
			return 2;
		*run_dir = '\0';
		sim.names[i] = argv[i + 2];
		open_node(i, run_dir + 1);
	}
	fds = mem_alloc((size_t)(1 + sim.node_count * (2 + 2 * sim.group_count)) * sizeof *fds);
	for (;;) {
		(void)poll(fds, fill_poll(fds), 20);
		if (fds[0].revents != 0 && !read_command())
			return 0;
		for (i = 0; i < sim.node_count; i++)
			work_node(i, fds + 1 + i * (2 + 2 * sim.group_count));
	}
}
