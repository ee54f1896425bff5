#include "core/run/removal.h"

#include "core/base/clock.h"
#include "core/host/nodes.h"
#include "core/node/heartbeats.h"
#include "core/setup/join_http.h"
#include "core/trust/trust.h"

#include <curl/curl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define NO_LEADER_MS 2000
#define REPEAT_MS    10000

/* The thread owns the last three members while is_asking is set. */
static struct {
	int64_t ask_ms;
	bool has_curl;
	atomic_bool is_asking, is_removed;
	struct config config; /* a shallow copy, of which only the settings that never change are read */
	struct token cluster;
	char serial[SERIAL_SIZE];
} removal;

bool removal_is_asking(void)
{
	return removal.is_asking;
}

static void *ask(void *)
{
	removal.is_removed = join_is_removed(&removal.config, &removal.cluster, removal.serial);
	removal.is_asking = false;
	return nullptr;
}

static void describe_cluster(struct token *t)
{
	const struct config *c = this_node->config;
	struct pki_info ca;

	*t = (struct token){};
	STR_COPY(t->node, c->node);
	STR_COPY(t->uuid, this_node->member.uuid);
	t->mode = c->tls.mode;
	if (trust_is_managed() && pki_describe(trust_first_ca(), &ca, nullptr) == ERR_OK)
		STR_COPY(t->ca, ca.fingerprint);
	for (int node = 0; node < (int)c->nodes_count && t->address_count < TOKEN_ADDRESSES_MAX; node++) {
		const struct config_node *n = &c->nodes[node];

		if (node != this_node->self && !n->is_removed)
			snprintf(t->addresses[t->address_count++], sizeof t->addresses[0],
			         strchr(n->address, ':') != nullptr ? "[%s]:%u" : "%s:%u", n->address, n->peer_port);
	}
}

static void start_asking(void)
{
	sigset_t all, old;
	pthread_t thread;

	if (!removal.has_curl)
		removal.has_curl = curl_global_init(CURL_GLOBAL_ALL) == CURLE_OK;
	removal.config = *this_node->config;
	describe_cluster(&removal.cluster);
	STR_COPY(removal.serial, trust_own() != nullptr ? trust_own()->serial : "");
	removal.is_asking = true;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	if (pthread_create(&thread, nullptr, ask, nullptr) == 0)
		pthread_detach(thread);
	else
		removal.is_asking = false;
	pthread_sigmask(SIG_SETMASK, &old, nullptr);
}

/* A peer that is linked would have sent the member list, unless it was removed too. */
static bool has_leader(void)
{
	int controller = heartbeats_controller();

	return node_has_generation() || (controller != NODE_NONE && link_is_up(this_node->hub, node_name(controller)));
}

void removal_tick(void)
{
	int64_t now_ms = clock_now_ms();

	if (this_node->is_stopping || !this_node->member.is_member || this_node->config->nodes_count < 2)
		return;
	if (removal.is_removed) {
		nodes_note_own_removal();
		return;
	}
	if (has_leader())
		removal.ask_ms = now_ms + NO_LEADER_MS;
	if (now_ms < removal.ask_ms || now_ms - this_node->start_ms < NO_LEADER_MS || removal.is_asking)
		return;
	removal.ask_ms = now_ms + REPEAT_MS;
	start_asking();
}
