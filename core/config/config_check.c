/* What a node.yaml leaves out, and what is wrong with it. */
#include "core/base/try.h"
#include "core/config/config.h"

#include "core/base/str.h"
#include "core/config/client_tls.h"
#include "core/config/config_defaults.h"
#include "core/config/vip_owner.h"

#include <arpa/inet.h>
#include <string.h>

#define SQL_CONNECTIONS 12000
#define INSTANCE_PORT   5432 /* of every engine */

static void default_str(char **s, const char *value)
{
	if (*s == NULL)
		*s = mem_strdup(value);
}

static void default_port(uint16_t *port, uint16_t value)
{
	if (*port == 0)
		*port = value;
}

/* Room for all nodes there may ever be, and an entry of this node's own. */
static void settle_nodes(struct config *c)
{
	c->nodes = mem_resize(c->nodes, CONFIG_NODES_MAX * sizeof *c->nodes);
	if (config_find_node(c, c->node) == NULL && c->nodes_count == 0)
		(void)config_add_node(c, c->node, c->address, c->role);
}

static void default_server(struct config_instance *inst)
{
	default_str(&inst->replication_user, "replicator");
	default_str(&inst->replication_tls, "auto");
	default_str(&inst->bin_dir, ""); /* see bin_dir_resolve */
	config_settle_instance(inst);
}

void config_fill_defaults(struct config *c)
{
	unsigned i;

	default_str(&c->state_dir, CONFIG_STATE_DIR);
	default_str(&c->run_dir, CONFIG_RUN_DIR);
	default_str(&c->profile, "default");
	default_str(&c->vip_allow, "/etc/mha4rdb/vip.allow");
	default_str(&c->failure_domain, "");
	default_port(&c->ports.peer, CONFIG_PEER_PORT);
	default_port(&c->ports.raft, CONFIG_RAFT_PORT);
	default_port(&c->ports.sql, CONFIG_SQL_PORT);
	default_str(&c->sql.listen, "0.0.0.0");
	if (c->sql.max_connections == 0)
		c->sql.max_connections = SQL_CONNECTIONS;
	settle_nodes(c);
	for (i = 0; i < c->nodes_count; i++) {
		default_str(&c->nodes[i].failure_domain, "");
		default_port(&c->nodes[i].peer_port, c->ports.peer);
		default_port(&c->nodes[i].raft_port, c->ports.raft);
		default_port(&c->nodes[i].sql_port, c->ports.sql);
	}
	for (i = 0; i < c->instances_count; i++) {
		default_str(&c->instances[i].durability, "sync");
		default_str(&c->instances[i].on_failure, "failover");
		default_port(&c->instances[i].port, INSTANCE_PORT);
		default_server(&c->instances[i]);
	}
	for (i = 0; i < c->engines_count; i++) {
		default_str(&c->engines[i].group, c->engines[i].engine);
		default_server(&c->engines[i]);
	}
}

/* For a word that is only passed on. NULL: the key was omitted. */
static int check_choice(const char *key, const char *value, const char *const *choices, struct err *e)
{
	AUTO(buf_done) struct buf list = {};

	if (value == NULL || choice_find(choices, value) >= 0)
		return ERR_OK;
	for (unsigned i = 0; choices[i] != NULL; i++)
		buf_printf(&list, "%s%s", i > 0 ? ", " : "", choices[i]);
	return err_set(e, ERR_INVAL, "%s: \"%s\" is not one of %s", key, value, list.data);
}

static int check_address(const char *key, const char *address, struct err *e)
{
	unsigned char ip[16];

	if (inet_pton(AF_INET, address, ip) == 1 || inet_pton(AF_INET6, address, ip) == 1)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "%s: \"%s\" is not a numeric IPv4 or IPv6 address or a host name", key, address);
}

static int check_name(const char *key, const char *name, struct err *e)
{
	if (str_is_name(name))
		return ERR_OK;
	return err_set(e, ERR_INVAL,
	               "%s: \"%s\" is not a valid name: use 1 to 32 characters from a-z, 0-9, - and _, starting with a letter "
	               "or digit",
	               key, name);
}

static int check_nodes(const struct config *c, int *ret_item, struct err *e)
{
	const struct config_node *self = config_find_node(c, c->node);

	if (c->nodes_count > 1 && c->tls.mode == TLS_MANAGED)
		return err_set(e, ERR_INVAL,
		               "nodes: with tls mode managed, hosts join with a join token from `mha-shell node add`: remove "
		               "nodes, or provide your own certificates (tls: {mode: files, ...})");
	for (unsigned i = 0; i < c->nodes_count; i++) {
		*ret_item = (int)i;
		TRY(check_name("nodes: name", c->nodes[i].name, e));
		TRY(check_address("nodes: address", c->nodes[i].address, e));
		for (unsigned j = 0; j < i; j++)
			if (strcmp(c->nodes[i].name, c->nodes[j].name) == 0)
				return err_set(e, ERR_INVAL,
				               "nodes: two nodes are named \"%s\" (%s and %s): node names must be unique",
				               c->nodes[i].name, c->nodes[j].address, c->nodes[i].address);
	}
	*ret_item = -1;
	if (self == NULL)
		return err_set(e, ERR_INVAL, "nodes: this node \"%s\" is not listed: add {name: %s, address: %s}", c->node,
		               c->node, c->address);
	if (strcmp(self->address, c->address) != 0)
		return err_set(e, ERR_INVAL, "address: %s differs from %s under nodes for \"%s\": they must match", c->address,
		               self->address, c->node);
	if (self->role != c->role)
		return err_set(e, ERR_INVAL, "role: %s differs from %s under nodes for \"%s\": they must match", node_role_names[c->role], node_role_names[self->role], c->node);
	return ERR_OK;
}

/* The keys that entries of `instances` and of `engines` share. The caller prefixes the error with the list's key. */
static int check_server(const struct config *c, const struct config_instance *inst, struct err *e)
{
	if (engine_of(inst->engine)->name == NULL) {
		AUTO(buf_done) struct buf names = {};

		engine_list(&names);
		return err_set(e, ERR_INVAL, "engine: \"%s\" is not one of %s", inst->engine, names.data);
	}
	TRY(config_check_instance(inst, e));
	if (config_needs_server_cert(inst) && c->tls.mode != TLS_MANAGED && c->tls.server == NULL)
		return err_set(e, ERR_INVAL,
		               "replication_tls: %s needs certificates for the servers: with tls mode files, set tls: server",
		               inst->replication_tls);
	return ERR_OK;
}

static int check_engines(const struct config *c, int *ret_item, struct err *e)
{
	if (config_is_arbiter(c) && c->engines_count > 0)
		return err_set(e, ERR_INVAL, "role: an arbiter cannot have engines: remove them or use role: data");
	for (unsigned i = 0; i < c->engines_count; i++) {
		const struct config_instance *engine = &c->engines[i];

		*ret_item = (int)i;
		if (check_server(c, engine, e) != ERR_OK)
			return err_wrap(e, "engines");
		TRY(check_name("engines: name", engine->group, e));
		if (engine->data_dir[0] != '/')
			return err_set(e, ERR_INVAL, "engines: data_root: \"%s\" is not an absolute path", engine->data_dir);
		if (config_find_engine(c, engine->group) != engine)
			return err_set(e, ERR_INVAL, "engines: two entries are named \"%s\": give each a different name",
			               engine->group);
	}
	return ERR_OK;
}

static int check_instances(const struct config *c, int *ret_item, struct err *e)
{
	static const char *const durabilities[] = {"sync", "quorum", "async", NULL};
	static const char *const policies[] = {"failover", "restart", NULL};

	if (config_is_arbiter(c) && (c->instances_count > 0 || c->vips_count > 0))
		return err_set(e, ERR_INVAL, "role: an arbiter cannot have instances or vips: remove them or use role: data");
	for (unsigned i = 0; i < c->instances_count; i++) {
		const struct config_instance *inst = &c->instances[i];

		*ret_item = (int)i;
		TRY(check_name("instances: group", inst->group, e));
		TRY(check_choice("instances: durability", inst->durability, durabilities, e));
		TRY(check_choice("instances: on_failure", inst->on_failure, policies, e));
		if (check_server(c, inst, e) != ERR_OK)
			return err_wrap(e, "instances");
		if (inst->data_dir[0] != '/')
			return err_set(e, ERR_INVAL, "instances: data_dir: \"%s\" is not an absolute path", inst->data_dir);
		for (unsigned j = 0; j < i; j++)
			if (strcmp(inst->group, c->instances[j].group) == 0)
				return err_set(e, ERR_INVAL,
				               "instances: two instances of group \"%s\": a node can have only one instance "
				               "per group",
				               inst->group);
	}
	for (unsigned i = 0; i < c->vips_count; i++) {
		const char *owner = c->vips[i].owner;

		*ret_item = (int)i;
		TRY(check_address("vips: address", c->vips[i].address, e));
		if (strcmp(owner, "leader") != 0 && (vip_owner_group(owner) == NULL || !str_is_name(vip_owner_group(owner))))
			return err_set(e, ERR_INVAL,
			               "vips: owner: \"%s\" must be \"leader\", \"group:NAME\" or \"replica:NAME\"", owner);
	}
	return ERR_OK;
}

/* A socket's whole path fits 107 bytes; the longest name in run_dir is "/dbd-<name of 32>.sock". */
#define RUN_DIR_MAX 65

static int check_dirs(const struct config *c, struct err *e)
{
	if (c->state_dir[0] != '/')
		return err_set(e, ERR_INVAL, "state_dir: \"%s\" is not an absolute path", c->state_dir);
	if (c->run_dir[0] != '/')
		return err_set(e, ERR_INVAL, "run_dir: \"%s\" is not an absolute path", c->run_dir);
	if (strlen(c->run_dir) > RUN_DIR_MAX)
		return err_set(e, ERR_INVAL, "run_dir: \"%s\" is longer than %d characters: its socket paths would be too long",
		               c->run_dir, RUN_DIR_MAX);
	return ERR_OK;
}

static int check_tls(const struct config *c, struct err *e)
{
	const struct config_tls *t = &c->tls;

	if (t->mode != TLS_FILES && (t->ca != NULL || t->cert != NULL || t->key != NULL || t->server != NULL))
		return err_set(e, ERR_INVAL, "tls: ca, cert, key and server are valid only with mode: files, not \"%s\"",
		               tls_mode_names[t->mode]);
	if (t->mode == TLS_FILES && (t->ca == NULL || t->cert == NULL || t->key == NULL))
		return err_set(e, ERR_INVAL, "tls: mode: files requires ca, cert and key, the paths of three PEM files");
	return ERR_OK;
}

static int check_sql(const struct config *c, struct err *e)
{
	const struct config_sql *s = &c->sql;

	TRY(check_address("sql: listen", s->listen, e));
	if ((s->cert == NULL) != (s->key == NULL))
		return err_set(e, ERR_INVAL, "sql: cert and key must be set together; omit both to use the node's certificate");
	if (c->sql.tls == SQL_TLS_REQUIRED && !client_tls_is_possible(c))
		return err_set(e, ERR_INVAL,
		               "sql: tls: required needs a certificate: with tls mode insecure-plaintext, set sql: cert and "
		               "key");
	return ERR_OK;
}

int config_check(struct config *c, int *ret_item, struct err *e)
{
	static const char *const profiles[] = {"fast", "default", "relaxed", NULL};
	static const char *const healths[] = {"insecure-open", NULL};
	static const char *const levels[] = {"debug", "info", "warn", "error", NULL};
	static const char *const formats[] = {"json", "text", "journald", NULL};

	*ret_item = -1;
	TRY(check_name("cluster", c->cluster, e));
	TRY(check_name("node", c->node, e));
	TRY(check_address("address", c->address, e));
	TRY(check_choice("profile", c->profile, profiles, e));
	TRY(check_choice("api: health", c->api.health, healths, e));
	TRY(check_choice("log: level", c->log.level, levels, e));
	TRY(check_choice("log: format", c->log.format, formats, e));
	TRY(check_tls(c, e));
	TRY(check_sql(c, e));
	TRY(check_dirs(c, e));
	TRY(config_settle_backup(c, e));
	TRY(check_nodes(c, ret_item, e));
	TRY(check_engines(c, ret_item, e));
	return check_instances(c, ret_item, e);
}
