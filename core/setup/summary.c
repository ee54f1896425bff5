#include "core/setup/summary.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/choice.h"
#include "core/config/client_tls.h"
#include "core/config/usual_socket.h"
#include "core/crypto/trust_files.h"
#include "core/setup/local_api.h"
#include "core/setup/system/host.h"
#include "core/setup/system/service.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REDUNDANT_NODES 3
#define CA_FILE         "tls/" TRUST_CA
#define TLS_NOTE        "  Clients on other hosts must use TLS."
#define COPY_NOTE       " Give them a copy of " TRUST_CA ", which is not secret."

static void add_nodes(struct buf *b, const json_t *status)
{
	const json_t *nodes = json_object_get(status, "nodes"), *health = json_object_get(status, "health"), *item;
	size_t i, count = json_array_size(nodes);

	buf_printf(b, "\nCluster %s has %zu node%s:", object_text(status, "cluster"), count, count == 1 ? "" : "s");
	json_array_foreach(nodes, i, item) {
		const char *role = object_text(item, "role");

		buf_printf(b, "%s %s (%s)", i > 0 ? "," : "", object_text(item, "name"),
		           strcmp(role, "standby") == 0 ? "non-voter" : role);
	}
	buf_puts(b, ".\n");
	if (count < REDUNDANT_NODES) {
		buf_puts(b, count == 1 ? "There is no replica and no failover yet. Failover needs three nodes, of which one "
		                         "may be an arbiter.\n"
		                       : "The cluster still stops if its only voter fails. Failover needs a third node or an "
		                         "arbiter.\n");
	} else if (health != NULL) {
		buf_printf(b, "Health: %s. Host failures tolerated: %d.\n", object_text(health, "status"),
		           (int)object_number(health, "failures_tolerated"));
	}
	json_array_foreach(json_object_get(health, "reasons"), i, item) {
		const char *code = object_text(item, "code");

		if (count >= REDUNDANT_NODES || strcmp(code, "fence_or_hooks_missing") == 0 ||
		    strcmp(code, "containers_refused") == 0)
			buf_printf(b, "  %s\n", object_text(item, "text"));
	}
}

/* The group's VIP, or its primary's own address. */
static const char *address_of(const json_t *status, const json_t *group)
{
	char owner[64];
	const json_t *vip;

	snprintf(owner, sizeof owner, "group:%s", object_text(group, "name"));
	vip = object_find(json_object_get(status, "vips"), "owner", owner);
	return object_text(vip != NULL ? vip
	                               : object_find(json_object_get(status, "nodes"), "name", object_text(group, "primary")),
	                   "address");
}

static const struct config_instance *find_server(const struct config *c, const json_t *group)
{
	const struct config_instance *inst = config_find_instance(c, object_text(group, "name"));

	for (unsigned i = 0; inst == NULL && i < c->engines_count; i++)
		if (strcmp(c->engines[i].engine, object_text(group, "engine")) == 0)
			inst = &c->engines[i];
	return inst;
}

static bool has_socket_link(const struct config *c, const char *group, const char *engine, unsigned port)
{
	const struct usual_socket *s = nullptr;
	char own[PATH_MAX];

	while ((s = usual_socket_next(s, c, group, engine, port, own)) != nullptr)
		if (host_is_same_file(s->path, own))
			return true;
	return false;
}

/* By the group's configuration, or by node.yaml. */
static bool requires_tls(const struct config *c, const struct config_instance *server, const json_t *group)
{
	json_auto_t *reply = nullptr;
	char path[128];

	if (server != NULL && server->hba_count > 0 && engine_of(server->engine)->has_node_rules)
		return client_tls_is_required_by(server->hba[0]);
	snprintf(path, sizeof path, "/v1/groups/%.64s/config", object_text(group, "name"));
	if (local_api_call(c, path, NULL, &reply, NULL) != ERR_OK)
		return false;
	AUTO(free_local) char *document = json_dumps(json_object_get(reply, "config"), 0);

	return document != nullptr && client_tls_is_required_by(document);
}

/* The user's own certificates need not name the VIP, and gsql has its own rules for verifying. */
static bool can_verify(const struct config *c, const struct config_instance *server)
{
	if (c->tls.mode != TLS_MANAGED || server == NULL || !engine_of(server->engine)->can_client_verify)
		return false;
	for (unsigned i = 0; i < server->settings_count; i++)
		if (fnmatch("*ssl?cert*", server->settings[i], FNM_CASEFOLD) == 0)
			return false;
	return true;
}

/* Without a timeout, psql would wait for a dead host of the list. */
static const char *timeout_for(const char *hosts)
{
	return strchr(hosts, ',') != nullptr ? " connect_timeout=3" : "";
}

static void add_verifying_psql(struct buf *b, const struct config *c, const char *address, int port, const char *database)
{
	buf_printf(b, "  Connect:  psql \"host=%s port=%d user=USER dbname=%s%s", address, port, database,
	           timeout_for(address));
	buf_printf(b, " sslmode=verify-full sslrootcert=%s/" CA_FILE "\"\n", c->state_dir);
}

static void add_connect(struct buf *b, const struct config *c, const json_t *status, const json_t *group, int port)
{
	const struct engine *engine = engine_of(object_text(group, "engine"));
	const struct config_instance *server = find_server(c, group);
	const char *address = address_of(status, group);
	bool is_required = requires_tls(c, server, group), is_verified = is_required && can_verify(c, server);

	if (engine->has_host_accounts) {
		buf_printf(b, "  Connect:  %s -h %s -P %d -u USER -p", engine->client, address, port);
		if (is_verified)
			buf_printf(b, " --ssl-ca=%s/" CA_FILE " %s", c->state_dir, engine->verify_option);
		buf_puts(b, "\n");
	} else if (is_verified) {
		add_verifying_psql(b, c, address, port, "postgres");
	} else {
		buf_printf(b, "  Connect:  %s -h %s -p %d -U USER -d postgres\n", engine->client, address, port);
	}
	if (is_required)
		buf_puts(b, is_verified ? TLS_NOTE COPY_NOTE "\n" : TLS_NOTE "\n");
}

static void add_commands(struct buf *b, const struct config *c, const json_t *status, const json_t *group)
{
	const char *name = object_text(group, "name"), *primary = object_text(group, "primary");
	const struct engine *engine = engine_of(object_text(group, "engine"));
	int port = (int)object_number(object_find(json_object_get(group, "instances"), "node", primary), "port");
	const struct config_instance *server = find_server(c, group);
	bool is_linked = engine->uses_usual_socket && has_socket_link(c, name, engine->name, (unsigned)port);
	const char *client = engine->client;

	if (engine->has_host_accounts) {
		if (is_linked)
			buf_printf(b, "  Create users on %s:  %s\n", primary, client);
		else if (server != NULL)
			buf_printf(b, "  Create users on %s:  %s --socket %s/%s/%s\n", primary, client, c->run_dir, name,
			           engine->sockets->own_name);
	} else if (server != NULL && server->os_user != NULL) {
		buf_printf(b, "  Create users on %s:  runuser -u %s -- ", primary, server->os_user);
		if (engine->is_client_in_bin_dir)
			buf_printf(b, "env LD_LIBRARY_PATH=%s/../lib %s/", server->bin_dir, server->bin_dir);
		buf_puts(b, client);
		if (!is_linked)
			buf_printf(b, " -h %s/%s -p %d", c->run_dir, name, port);
		buf_puts(b, " -d postgres\n");
	}
	add_connect(b, c, status, group, port);
}

static void add_fitness(struct buf *b, const json_t *instance)
{
	const json_t *reasons = json_object_get(json_object_get(instance, "fitness"), "reasons");

	for (size_t i = 0; i < json_array_size(reasons); i++)
		buf_printf(b, "  Warning: %s is unfit to take over: %s\n", object_text(instance, "node"),
		           object_text(json_array_get(reasons, i), "text"));
}

static void add_group(struct buf *b, const struct config *c, const json_t *status, const json_t *group)
{
	const json_t *instance;
	size_t i;

	buf_printf(b, "\nGroup %s (%s): primary %s", object_text(group, "name"), object_text(group, "engine"),
	           object_text(group, "primary"));
	json_array_foreach(json_object_get(group, "instances"), i, instance) {
		if (strcmp(object_text(instance, "role"), "replica") == 0)
			buf_printf(b, ", %sreplica %s", json_is_true(json_object_get(instance, "sync")) ? "synchronous " : "",
			           object_text(instance, "node"));
	}
	buf_puts(b, ".\n");
	json_array_foreach(json_object_get(group, "instances"), i, instance) {
		add_fitness(b, instance);
	}
	add_commands(b, c, status, group);
	buf_puts(b, "  Only the primary accepts writes, and it can move:  mha-shell group list\n");
}

/* Only on the first host, so that it is said once. */
static void add_failover_delay(struct buf *b, const json_t *status)
{
	const json_t *group = object_find(json_object_get(status, "groups"), "failover_delay", "none");

	if (group == NULL || json_array_size(json_object_get(status, "nodes")) > 1 || !host_is_virtual_machine())
		return;
	buf_printf(b,
	           "\nThis host is a virtual machine. A snapshot or a migration that pauses only the primary's host causes a "
	           "failover. To wait for that host instead:\n  mha-shell group policy %s failover_delay=10s\n",
	           object_text(group, "name"));
}

static bool store_requires_tls(const struct config *c)
{
	json_auto_t *reply = nullptr;
	const json_t *policy;

	if (c->sql.tls == SQL_TLS_REQUIRED)
		return true;
	if (!client_tls_is_possible(c) || local_api_call(c, "/v1/policy", NULL, &reply, NULL) != ERR_OK)
		return false;
	policy = object_find(json_object_get(reply, "policies"), "name", CLIENT_TLS_POLICY);
	return strcmp(object_text(policy, "value"), "required") == 0;
}

/* This node's address, and those of the others that serve the store on the same port. */
static void list_store_hosts(const struct config *c, const json_t *status, struct buf *ret)
{
	const json_t *node;
	size_t i;

	buf_puts(ret, c->address);
	json_array_foreach(json_object_get(status, "nodes"), i, node) {
		bool is_arbiter = node_role_of(object_text(node, "role")) == NODE_ARBITER;

		if (!is_arbiter && object_number(node, "sql_port") == c->ports.sql &&
		    strcmp(object_text(node, "name"), c->node) != 0)
			buf_printf(ret, ",%s", object_text(node, "address"));
	}
}

/* A group's VIP will not do: nobody holds it while the group has no primary. */
static void add_store(struct buf *b, const struct config *c, const json_t *status)
{
	const json_t *vip = object_find(json_object_get(status, "vips"), "owner", "leader");
	AUTO(buf_done) struct buf hosts = {};
	bool is_required = store_requires_tls(c);
	bool is_verified = is_required && c->tls.mode == TLS_MANAGED && c->sql.cert == NULL;

	if (vip != nullptr)
		buf_puts(&hosts, object_text(vip, "address"));
	else
		list_store_hosts(c, status, &hosts);
	buf_puts(b, "\nThe built-in SQL store:\n  Create users:  mha-shell user add USER\n");
	if (is_verified)
		add_verifying_psql(b, c, hosts.data, c->ports.sql, "config");
	else if (timeout_for(hosts.data)[0] == '\0')
		buf_printf(b, "  Connect:  psql -h %s -p %u -U USER -d config\n", hosts.data, c->ports.sql);
	else
		buf_printf(b, "  Connect:  psql \"host=%s port=%u user=USER dbname=config%s\"\n", hosts.data, c->ports.sql,
		           timeout_for(hosts.data));
	if (vip == nullptr)
		buf_puts(b, "  Give clients the address of every node, or add a VIP for the store:  mha-shell vip add ADDRESS "
		            "leader\n");
	if (is_required)
		buf_puts(b, is_verified ? TLS_NOTE COPY_NOTE "\n" : TLS_NOTE "\n");
}

static void add_next_host(struct buf *b, const struct config *c, const json_t *status)
{
	json_auto_t *reply = NULL;
	json_auto_t *body = json_object();

	if (json_array_size(json_object_get(status, "nodes")) < REDUNDANT_NODES && !config_is_arbiter(c) &&
	    local_api_call(c, "/v1/nodes", body, &reply, NULL) == ERR_OK)
		buf_printf(b,
		           "\nOn the next host, run this as root; add --role arbiter for a host without a database. The token "
		           "is a "
		           "secret, admits one host, and expires in an hour. --stop-existing stops and disables a packaged "
		           "database service that uses the port; its data is kept.\n\n  mhad join %s --stop-existing\n",
		           object_text(reply, "token"));
	buf_puts(b, "\n`mha-shell node add` prints a join token for another host, and `mha-shell cluster status` shows the "
	            "cluster.\n");
}

int summary_wait_and_print(const struct progress *p, const char *config_path, struct err *e)
{
	AUTO(buf_done) struct buf escaped = {0};
	AUTO(buf_done) struct buf text = {0};
	json_t *group;
	json_auto_t *status = NULL;
	size_t i;

	TRY(progress_wait(p, PROGRESS_SETTLED, &status, e));
	add_nodes(&text, status);
	json_array_foreach(json_object_get(status, "groups"), i, group) {
		add_group(&text, p->config, status, group);
	}
	add_failover_delay(&text, status);
	if (!config_is_arbiter(p->config))
		add_store(&text, p->config, status);
	if (service_is_background())
		buf_printf(&text,
		           "\nmhad runs in the background and will NOT start at boot. Have your service manager run `mhad "
		           "--config %s`.\n"
		           "To stop it: kill $(cat %s/mhad.lock)\n",
		           config_path, p->config->run_dir);
	if (!p->is_unattended)
		add_next_host(&text, p->config, status);
	buf_add_escaped(&escaped, text.data, "\n");
	fputs(escaped.data, stdout);
	return ERR_OK;
}
