#include "core/host/logins.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/host/helpers.h"
#include "core/host/mailbox.h"
#include "core/host/own_config.h"
#include "core/host/vip_claims.h"
#include "core/node/node.h"
#include "core/node/old_peers.h"
#include "core/node/outbox.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

#define REPEAT_MS 1000
#define ADMIT_MS  4000  /* after a peer's last request */
#define PAUSE_MS  10000 /* the kernel ends a pause that is not renewed, but only after the peer has ended its trust */

/* It outlives its instance, since mha-vipd may still answer. */
struct group {
	UT_hash_handle hh;
	char name[NAME_SIZE];
	uid_t uid;
	int64_t stamp, due_ms;
	char request[128]; /* "NUMBER" for a pause, "NUMBER ADDRESS" to be admitted there too; "": neither */
	bool is_asking;    /* mha-vipd has not answered yet */
	bool is_outdated;  /* `request` has changed since it was asked */
	int host;          /* the node that admits this one; NODE_NONE */
	int64_t admitted_until_ms[MAX_NODES];
	char *admitted; /* as last written; owned */
};

static struct group *groups;

static struct group *find_group(const struct config_instance *inst)
{
	const struct passwd *pw;
	struct group *g;

	HASH_FIND_STR(groups, inst->group, g);
	if (g != nullptr)
		return g;
	pw = inst->os_user != nullptr ? getpwnam(inst->os_user) : nullptr;
	g = mem_alloc(sizeof *g);
	STR_COPY(g->name, inst->group);
	g->uid = pw != nullptr ? pw->pw_uid : geteuid();
	g->host = NODE_NONE;
	HASH_ADD_STR(groups, name, g);
	return g;
}

/* --- this node's tools --- */

static int find_host(const char *request)
{
	const struct config *c = this_node->config;
	const char *space = strchr(request, ' ');

	for (int node = 0; space != nullptr && node < (int)c->nodes_count; node++)
		if (!c->nodes[node].is_removed && strcmp(c->nodes[node].address, space + 1) == 0)
			return node;
	return NODE_NONE;
}

static void tell_host(const struct group *g, bool is_wanted)
{
	if (g->host != NODE_NONE)
		outbox_send_object(g->host,
		                   json_pack("{s:s,s:s,s:b}", "t", "config-login", "group", g->name, "wanted", is_wanted));
}

/* A host that cannot hold back its other users must still be able to rejoin its group. */
static void reserved_cb(void *arg, const struct vip_msg *reply)
{
	struct group *g = arg;

	g->is_asking = false;
	if (g->is_outdated || g->request[0] == '\0')
		return;
	if (reply != nullptr && reply->rc != ERR_OK)
		log_warn("vip", "group %s: could not hold back the other users of this host: %s", g->name, reply->text);
	g->host = find_host(g->request);
	tell_host(g, true);
	(void)mailbox_write(g->name, AUTH_PAUSED_FILE, g->request); /* mha-dbd waits only for a moment */
}

static void ignore_cb(void *, const struct vip_msg *)
{
}

/* This process passes a pause too, because it probes the VIP's port. */
static void reserve(struct group *g, const struct config_instance *inst)
{
	struct vip_msg m = {.type = VIP_RESERVE, .port_count = 1, .ports = {inst->port}};

	m.reserve.pause_ms = g->request[0] != '\0' ? PAUSE_MS : 0;
	m.reserve.uid = geteuid();
	if (m.reserve.pause_ms != 0)
		(void)vip_claims_ask(&m, ignore_cb, nullptr);
	m.reserve.uid = g->uid;
	g->due_ms = clock_now_ms() + REPEAT_MS;
	g->is_outdated = false;
	g->is_asking = vip_claims_ask(&m, reserved_cb, g);
	if (helpers_vipd() == nullptr)
		reserved_cb(g, nullptr);
}

static void read_request(struct group *g)
{
	AUTO(buf_done) struct buf text = {};

	if (mailbox_read(g->name, AUTH_LOGIN_FILE, &g->stamp, &text) && strcmp(text.data, g->request) != 0) {
		STR_COPY(g->request, text.data);
		g->is_outdated = true;
		tell_host(g, false);
		g->host = NODE_NONE;
	}
}

/* --- the peers' tools --- */

/* The previous release does not ask. */
static void keep_admitted(struct group *g)
{
	AUTO(buf_done) struct buf addresses = {};

	buf_puts(&addresses, "");
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (clock_now_ms() < g->admitted_until_ms[node] || old_peers_is_previous(node))
			buf_printf(&addresses, "%s\n", this_node->config->nodes[node].address);
	if ((g->admitted == nullptr || strcmp(g->admitted, addresses.data) != 0) &&
	    mailbox_write(g->name, AUTH_ADMITTED_FILE, addresses.data)) {
		free(g->admitted);
		g->admitted = mem_strdup(addresses.data);
		own_config_changed(g->name);
	}
}

static bool needs_windows(const struct config_instance *inst)
{
	return inst != nullptr && engine_of(inst->engine)->trusts_tools_by_address;
}

void logins_frame(int node, const char *, const json_t *frame)
{
	const struct config_instance *inst = config_find_instance(this_node->config, object_text(frame, "group"));
	struct group *g;

	if (!needs_windows(inst))
		return;
	g = find_group(inst);
	g->admitted_until_ms[node] = json_is_true(json_object_get(frame, "wanted")) ? clock_now_ms() + ADMIT_MS : 0;
	keep_admitted(g);
}

void logins_tick(void)
{
	for (unsigned i = 0; i < this_node->config->instances_count; i++) {
		const struct config_instance *inst = &this_node->config->instances[i];
		struct group *g;

		if (!needs_windows(inst))
			continue;
		g = find_group(inst);
		keep_admitted(g);
		read_request(g);
		if (!g->is_asking && (g->is_outdated || clock_now_ms() >= g->due_ms))
			reserve(g, inst);
	}
}
