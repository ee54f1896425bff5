/* What a node.yaml leaves out, and what is wrong with it. */
#include "core/config/config.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "core/config/client_tls.h"
#include "core/config/compatibility.h"
#include "core/config/config_defaults.h"
#include "core/config/vip_owner.h"
#include "core/os/resolve.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SQL_CONNECTIONS 12000
#define INSTANCE_PORT   5432 /* of every engine */
#define BACKUP_KEEP     7
#define BACKUP_KEEP_MAX 10000

/* Of a server. */
#define SLOT_TTL_S      (3 * 86400)
#define STOP_LIMIT_S    60
#define COMMAND_LIMIT_S (23 * 3600) /* just below the time that a driver has for the whole of it */
#define SLOT_NAME_MAX   63
#define DIR_MAX_BYTES   384

/* Of the hooks and the fence command. */
#define CHECK_S     10
#define CHECK_MAX_S 15 /* a promotion that takes 20 s is given up */
#define STOP_S      3
#define STOP_MAX_S  5 /* a switchover that has not stopped the old primary within 8 s is given up */
#define NEWS_MAX_S  600
#define ALERT_MAX_S 60 /* alerts are told one after the other */
#define FENCE_S     20
#define FENCE_MAX_S 300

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
	if (inst->slot_ttl_s == 0)
		inst->slot_ttl_s = SLOT_TTL_S;
	if (inst->stop_limit_s == 0)
		inst->stop_limit_s = STOP_LIMIT_S;
	if (inst->bootstrap.limit_s == 0)
		inst->bootstrap.limit_s = COMMAND_LIMIT_S;
	if (inst->clone.limit_s == 0)
		inst->clone.limit_s = COMMAND_LIMIT_S;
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
		return err_set(e, ERR_INVAL, "role: %s differs from %s under nodes for \"%s\": they must match",
		               node_role_names[c->role], node_role_names[self->role], c->node);
	return ERR_OK;
}

static int check_slots(const struct config_instance *inst, struct err *e)
{
	unsigned i;

	for (i = 0; i < inst->slots_count; i++) {
		const char *name = inst->slots[i];
		size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");

		if (len == 0 || name[len] != '\0' || len > SLOT_NAME_MAX)
			return err_set(e, ERR_INVAL, "slots: \"%s\" is not a valid replication slot name: use a-z, 0-9 and _",
			               name);
		if (strncmp(name, "mha_", 4) == 0)
			return err_set(e, ERR_INVAL, "slots: \"%s\": the prefix mha_ is reserved", name);
	}
	return ERR_OK;
}

static int check_replication_tls(const struct config_instance *inst, struct err *e)
{
	const char *supported = engine_of(inst->engine)->replication_tls;

	if (str_is_one_of(inst->replication_tls, "auto|off"))
		return ERR_OK;
	if (!str_is_one_of(inst->replication_tls, "preferred|required"))
		return err_set(e, ERR_INVAL, "replication_tls must be off, preferred or required, or auto, not \"%.40s\"",
		               inst->replication_tls);
	if (supported != NULL && str_is_one_of(inst->replication_tls, supported))
		return ERR_OK;
	return err_set(e, ERR_INVAL, "replication_tls: %s is not supported with %.40s", inst->replication_tls, inst->engine);
}

static int check_set_aside_dir(const struct config_instance *inst, struct err *e)
{
	const char *dir = inst->set_aside_dir;
	size_t len = strlen(inst->data_dir);

	if (dir == NULL)
		return ERR_OK;
	if (dir[0] != '/' || strlen(dir) > DIR_MAX_BYTES)
		return err_set(e, ERR_INVAL, "set_aside_dir must be an absolute path of at most %d bytes", DIR_MAX_BYTES);
	while (len > 1 && inst->data_dir[len - 1] == '/')
		len--;
	if (strncmp(dir, inst->data_dir, len) == 0 && (dir[len] == '/' || dir[len] == '\0'))
		return err_set(e, ERR_INVAL, "set_aside_dir \"%s\" must be outside data_dir", dir);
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
	if (inst->bootstrap.limit_s > COMMAND_LIMIT_S || inst->clone.limit_s > COMMAND_LIMIT_S)
		return err_set(e, ERR_INVAL, "%s: limit_s must be at most %d",
		               inst->clone.limit_s > COMMAND_LIMIT_S ? "clone" : "bootstrap", COMMAND_LIMIT_S);
	if (inst->bootstrap.from != NULL)
		return err_set(e, ERR_INVAL,
		               "bootstrap: `from` is not valid under `bootstrap`: use `clone` to copy from another "
		               "node");
	TRY(check_replication_tls(inst, e));
	TRY(check_set_aside_dir(inst, e));
	for (unsigned i = 0; i < inst->environment_count; i++) {
		size_t len = strcspn(inst->environment[i], "= \t");

		if (len == 0 || inst->environment[i][len] != '=')
			return err_set(e, ERR_INVAL, "environment: entry %u must have the form NAME=VALUE", i + 1);
	}
	if (compatibility_of(inst) != NULL && compatibility_check(inst->engine, compatibility_of(inst), e) != ERR_OK)
		return err_wrap(e, "environment: " COMPATIBILITY_VARIABLE);
	TRY(check_slots(inst, e));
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

static int check_api_listen(const struct config *c, struct err *e)
{
	const char *address = c->api.listen;
	unsigned char ip[16];

	if (address == NULL)
		return ERR_OK;
	if ((inet_pton(AF_INET, address, ip) != 1 && inet_pton(AF_INET6, address, ip) != 1) || !resolve_is_unicast(address))
		return err_set(e, ERR_INVAL,
		               "api: listen: \"%s\" is not one numeric address of this host, which its certificate could name",
		               address);
	if (resolve_is_same(address, c->address) || strcmp(address, "127.0.0.1") == 0)
		return err_set(e, ERR_INVAL, "api: listen: the API always listens on %s: remove the key", address);
	if (c->tls.mode == TLS_PLAINTEXT)
		return err_set(e, ERR_INVAL,
		               "api: listen needs TLS: with tls mode insecure-plaintext, everyone on that network would be an "
		               "administrator");
	return ERR_OK;
}

static int settle_backup(struct config *c, struct err *e)
{
	struct config_backup *b = &c->backup;
	uint64_t every_ms = 0;
	char dir[PATH_MAX];

	if (b->dir == NULL) {
		snprintf(dir, sizeof dir, "%s/backup", c->state_dir);
		b->dir = mem_strdup(dir);
	}
	if (b->dir[0] != '/')
		return err_set(e, ERR_INVAL, "backup: dir: \"%s\" is not an absolute path", b->dir);
	if (b->keep == 0)
		b->keep = BACKUP_KEEP;
	if (b->keep > BACKUP_KEEP_MAX)
		return err_set(e, ERR_INVAL, "backup: keep: %u exceeds the maximum of %d", b->keep, BACKUP_KEEP_MAX);
	if (b->every != NULL && units_time(b->every, "1m", "366d", &every_ms, e) != ERR_OK)
		return err_wrap(e, "backup: every");
	b->every_s = (unsigned)(every_ms / 1000);
	return ERR_OK;
}

static int check_options(const char *key, char *const *options, unsigned count, struct err *e)
{
	unsigned i;

	for (i = 0; i < count; i++) {
		const char *eq = strchr(options[i], '=');

		if (eq == NULL || eq == options[i] || strchr(options[i], '\n') != NULL)
			return err_set(e, ERR_INVAL, "%s: \"%s\" must have the form KEY=VALUE", key, options[i]);
		if (strncmp(options[i], "action=", 7) == 0)
			return err_set(e, ERR_INVAL, "%s: the action is always off: remove \"%s\"", key, options[i]);
	}
	return ERR_OK;
}

static int settle_fence(struct config_fence *f, struct err *e)
{
	if (f->mode == FENCE_NONE)
		f->mode = FENCE_OPTIONAL;
	if (f->command != NULL && f->command[0] != '/')
		return err_set(e, ERR_INVAL, "fence: command: \"%s\" is not the absolute path of a program", f->command);
	if (f->limit_s == 0)
		f->limit_s = FENCE_S;
	if (f->limit_s > FENCE_MAX_S)
		return err_set(e, ERR_INVAL, "fence: limit_s: %u exceeds the maximum of %d", f->limit_s, FENCE_MAX_S);
	TRY(check_options("fence: options", f->options, f->options_count, e));
	for (unsigned i = 0; i < f->nodes_count; i++)
		TRY(check_options("fence: nodes: options", f->nodes[i].options, f->nodes[i].options_count, e));
	return ERR_OK;
}

static int settle_hook(struct config_hook *h, const char *name, uint32_t standard_s, uint32_t max_s, struct err *e)
{
	if (h->limit_s == 0)
		h->limit_s = standard_s;
	if (h->limit_s > max_s)
		return err_set(e, ERR_INVAL, "hooks: %s: limit_s: %u exceeds the maximum of %u", name, h->limit_s, max_s);
	return ERR_OK;
}

/* A user who can write to the file can run its commands. */
static int check_owner(const char *path, struct err *e)
{
	struct stat st;

	if (stat(path, &st) != 0 || (st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return err_set(e, ERR_REFUSED,
		               "the file contains commands, so it must be owned by root and writable only by root: chown root, "
		               "chmod go-w");
	return ERR_OK;
}

static int settle_fencing(struct config *c, const char *path, struct err *e)
{
	struct config_hooks *h = &c->hooks;

	TRY(settle_hook(&h->before_promote, "before_promote", CHECK_S, CHECK_MAX_S, e));
	TRY(settle_hook(&h->before_stop, "before_stop", STOP_S, STOP_MAX_S, e));
	TRY(settle_hook(&h->on_role_change, "on_role_change", CHECK_S, NEWS_MAX_S, e));
	TRY(settle_hook(&h->on_alert, "on_alert", CHECK_S, ALERT_MAX_S, e));
	TRY(settle_fence(&c->fence, e));
	if (c->watchdog.device == NULL)
		c->watchdog.device = mem_strdup("/dev/watchdog");
	if (c->fence.command != NULL || h->before_promote.command != NULL || h->before_stop.command != NULL ||
	    h->on_role_change.command != NULL || h->on_alert.command != NULL)
		return check_owner(path, e);
	return ERR_OK;
}

int config_check(struct config *c, const char *path, int *ret_item, struct err *e)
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
	TRY(check_api_listen(c, e));
	TRY(check_dirs(c, e));
	TRY(settle_backup(c, e));
	TRY(check_nodes(c, ret_item, e));
	TRY(check_engines(c, ret_item, e));
	TRY(check_instances(c, ret_item, e));
	return settle_fencing(c, path, e);
}
