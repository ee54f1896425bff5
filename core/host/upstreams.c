#include "core/host/upstreams.h"

#include "core/base/clock.h"
#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/crypto/chain.h"
#include "core/crypto/pki.h"
#include "core/host/mailbox.h"
#include "core/host/own_config.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/old_peers.h"
#include "core/node/outbox.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#define LOOK_MS  300
#define MARGIN_S 60 /* verification ends so long before a certificate expires */

enum verdict { UNKNOWN, BY_CLUSTER_CA, BY_ISSUERS, UNACCEPTABLE, OUT_OF_DATE, OLD_RELEASE };

struct upstream {
	enum verdict found; /* UNKNOWN to UNACCEPTABLE */
	enum verdict saved; /* UNKNOWN: the file is as an earlier process has left it */
	struct chain_trust trust;
	char *flaw; /* of UNACCEPTABLE; owned */
};

struct group {
	UT_hash_handle hh;
	char name[NAME_SIZE];
	int64_t stamp;
	char *own;         /* the chain of the server here; "": the cluster's certificate; NULL: not known. Owned */
	node_set answered; /* since their link came up */
	struct upstream upstreams[MAX_NODES];
};

static struct group *groups;
static int64_t looked_ms;

static struct group *find_group(const char *name)
{
	struct group *g;

	HASH_FIND_STR(groups, name, g);
	return g;
}

static bool is_other_data_node(int node)
{
	const struct config_node *n = &this_node->config->nodes[node];

	return node != this_node->self && !n->is_removed && n->role != NODE_ARBITER;
}

/* --- this node's server --- */

static void tell(int node, const char *name)
{
	const struct group *g = find_group(name);

	outbox_send_object(node, json_pack("{s:s,s:s,s:s*}", "t", "cert-served", "group", name, "chain",
	                                   g != nullptr ? g->own : nullptr));
}

/* The peers have their own copy of the cluster's CA, which follows its replacement. */
static bool is_of_cluster(const char *chain)
{
	struct err e = ERR_INIT;
	struct pki_info info;

	return this_node->config->tls.mode == TLS_MANAGED && pki_describe(chain, &info, &e) == ERR_OK &&
	       strcmp(info.subject.uuid, this_node->member.uuid) == 0 && info.subject.kind == PKI_SERVER &&
	       pki_is_undated(&info) && strcmp(info.subject.name, this_node->config->node) == 0;
}

static void look_at_own(struct group *g)
{
	AUTO(buf_done) struct buf served = {};
	char *chain = nullptr;

	if (mailbox_read(g->name, AUTH_SERVED_FILE, &g->stamp, &served))
		chain = chain_complete(served.data);
	if (chain == nullptr)
		return;
	if (is_of_cluster(chain))
		chain[0] = '\0';
	if (g->own != nullptr && strcmp(g->own, chain) == 0) {
		free(chain);
		return;
	}
	free(g->own);
	g->own = chain;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (is_other_data_node(node))
			tell(node, g->name);
}

/* --- the other servers --- */

static void take_chain(struct upstream *u, int node, const char *chain)
{
	struct err e = ERR_INIT;

	free(u->trust.issuers);
	free(u->flaw);
	*u = (struct upstream){.found = BY_CLUSTER_CA};
	if (chain[0] == '\0')
		return;
	u->found = BY_ISSUERS;
	if (chain_verify(chain, this_node->config->nodes[node].address, &u->trust, &e) == ERR_OK)
		return;
	u->found = UNACCEPTABLE;
	u->flaw = mem_strdup(e.text);
}

/* Engines always check the dates, by this host's clock. Time alone must not stop replication. */
static enum verdict judge(const struct upstream *u, int node)
{
	int64_t now_s = clock_wall_ms() / 1000;

	if (old_peers_is_previous(node))
		return OLD_RELEASE;
	if (u->found == BY_ISSUERS && (now_s < u->trust.from_s || now_s + MARGIN_S > u->trust.until_s))
		return OUT_OF_DATE;
	return u->found;
}

static int save_verdict(const struct group *g, int node, enum verdict verdict, struct err *e)
{
	const struct upstream *u = &g->upstreams[node];
	AUTO(buf_done) struct buf text = {};
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/config/%s/" AUTH_UPSTREAM_FILE, this_node->config->state_dir, g->name,
	         this_node->config->nodes[node].address);
	if (verdict == BY_CLUSTER_CA)
		return save_is_absent(path) ? ERR_OK : file_remove(path, e);
	if (verdict == BY_ISSUERS)
		buf_printf(&text, "%s%s", u->trust.names_address ? AUTH_NAMES_ADDRESS : "", u->trust.issuers);
	else if (verdict == UNACCEPTABLE)
		buf_printf(&text, AUTH_UNVERIFIED "%s", u->flaw);
	else if (verdict == OUT_OF_DATE)
		buf_puts(&text, AUTH_UNVERIFIED "its certificate is not valid at this host's time: renew it, or set the clock");
	else
		buf_puts(&text, AUTH_UNVERIFIED "its node runs an earlier release: upgrade it");
	return save_file(path, text.data, text.len, 0640, e);
}

static void keep_verdict(struct group *g, int node)
{
	struct upstream *u = &g->upstreams[node];
	enum verdict verdict = judge(u, node);
	struct err e = ERR_INIT;

	if (verdict == UNKNOWN || verdict == u->saved)
		return;
	if (save_verdict(g, node, verdict, &e) != ERR_OK) {
		log_debug("tls", "%s -> retrying", e.text);
		return;
	}
	u->saved = verdict;
	own_config_changed(g->name);
}

static void keep_group(const char *name)
{
	struct group *g = find_group(name);

	if (g == nullptr) {
		g = mem_alloc(sizeof *g);
		STR_COPY(g->name, name);
		HASH_ADD_STR(groups, name, g);
	}
	look_at_own(g);
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (!is_other_data_node(node))
			continue;
		keep_verdict(g, node);
		if ((g->answered & node_bit(node)) == 0 && !old_peers_is_previous(node))
			outbox_send_object(node, json_pack("{s:s,s:s}", "t", "cert-served-request", "group", name));
	}
}

/* A group that is created again must get its files again. */
static void forget_removed_groups(void)
{
	struct group *g, *next;

	HASH_ITER(hh, groups, g, next) {
		if (config_find_instance(this_node->config, g->name) != nullptr)
			continue;
		HASH_DEL(groups, g);
		for (int node = 0; node < MAX_NODES; node++)
			take_chain(&g->upstreams[node], node, "");
		free(g->own);
		free(g);
	}
}

void upstreams_tick(void)
{
	const struct config *c = this_node->config;

	if (!this_node->member.is_member || clock_now_ms() - looked_ms < LOOK_MS)
		return;
	looked_ms = clock_now_ms();
	forget_removed_groups();
	for (unsigned i = 0; i < c->instances_count; i++)
		if (replication_auth_is_possible(c, c->instances[i].engine))
			keep_group(c->instances[i].group);
}

void upstreams_link_up(int node)
{
	for (struct group *g = groups; g != nullptr; g = g->hh.next)
		g->answered &= (node_set)~node_bit(node);
}

void upstreams_frame(int node, const char *type, const json_t *frame)
{
	const char *name = object_text(frame, "group"), *chain = json_string_value(json_object_get(frame, "chain"));
	struct group *g = find_group(name);

	if (strcmp(type, "cert-served-request") == 0) {
		tell(node, name);
		return;
	}
	if (g == nullptr)
		return;
	g->answered |= node_bit(node);
	if (chain == nullptr)
		return;
	take_chain(&g->upstreams[node], node, chain);
	keep_verdict(g, node);
}
