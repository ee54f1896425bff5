#include "core/config/config.h"

#include "core/base/try.h"
#include "core/config/config_hosts.h"
#include "core/config/config_lists.h"
#include "core/config/config_spelling.h"
#include "core/config/config_yaml.h"
#include "core/base/str.h"
#include "core/config/replication_auth.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_MAX_BYTES (16 << 20)

static const struct config_key ports_keys[] = {
        KEY_NUMBER("peer", struct config_ports, peer),
        KEY_NUMBER("raft", struct config_ports, raft),
        KEY_NUMBER("sql", struct config_ports, sql),
        {},
};

static const struct config_key sql_keys[] = {
        KEY_CHOICE("auth", struct config_sql, auth, sql_auth_names),
        KEY_STRING("listen", struct config_sql, listen),
        KEY_CHOICE("tls", struct config_sql, tls, sql_tls_names),
        KEY_STRING("cert", struct config_sql, cert),
        KEY_STRING("key", struct config_sql, key),
        KEY_NUMBER("max_connections", struct config_sql, max_connections),
        {},
};

static const struct config_key tls_keys[] = {
        KEY_CHOICE("mode", struct config_tls, mode, tls_mode_names),
        KEY_STRING("ca", struct config_tls, ca),
        KEY_STRING("cert", struct config_tls, cert),
        KEY_STRING("key", struct config_tls, key),
        KEY_STRING("server", struct config_tls, server), /* with replication_tls */
        {},
};

static const struct config_key api_keys[] = {
        KEY_STRING("health", struct config_api, health),
        KEY_STRING("listen", struct config_api, listen),
        KEY_STRING("traces", struct config_api, traces),
        {},
};

static const struct config_key log_keys[] = {
        KEY_STRING("level", struct config_log, level),
        KEY_STRING("format", struct config_log, format),
        {},
};

static const struct config_key backup_keys[] = {
        KEY_STRING("dir", struct config_backup, dir),
        KEY_STRING("every", struct config_backup, every),
        KEY_STRING("command", struct config_backup, command),
        KEY_NUMBER("keep", struct config_backup, keep),
        {},
};

static const struct config_key hook_keys[] = {
        KEY_REQUIRED("command", struct config_hook, command),
        KEY_NUMBER("limit_s", struct config_hook, limit_s),
        {},
};

static const struct config_key hooks_keys[] = {
        KEY_MAPPING("before_promote", struct config_hooks, before_promote, hook_keys),
        KEY_MAPPING("before_stop", struct config_hooks, before_stop, hook_keys),
        KEY_MAPPING("on_role_change", struct config_hooks, on_role_change, hook_keys),
        KEY_MAPPING("on_alert", struct config_hooks, on_alert, hook_keys),
        {},
};

static const struct config_key fence_node_keys[] = {
        KEY_REQUIRED("node", struct config_fence_node, node),
        KEY_STRINGS("options", struct config_fence_node, options, .is_required = true),
        {},
};

static const struct config_key fence_keys[] = {
        KEY_REQUIRED("command", struct config_fence, command),
        KEY_CHOICE("mode", struct config_fence, mode, fence_mode_names),
        KEY_NUMBER("limit_s", struct config_fence, limit_s),
        KEY_STRINGS("options", struct config_fence, options),
        KEY_LIST("nodes", struct config_fence, nodes, fence_node_keys, CONFIG_NODES_MAX),
        {},
};

static const struct config_key watchdog_keys[] = {
        KEY_CHOICE("mode", struct config_watchdog, mode, watchdog_mode_names),
        KEY_STRING("device", struct config_watchdog, device),
        {},
};

static const struct config_key node_keys[] = {
        KEY_REQUIRED("name", struct config_node, name),
        KEY_REQUIRED("address", struct config_node, address),
        KEY_CHOICE("role", struct config_node, role, node_role_names),
        KEY_STRING("failure_domain", struct config_node, failure_domain),
        KEY_NUMBER("peer_port", struct config_node, peer_port),
        KEY_NUMBER("raft_port", struct config_node, raft_port),
        KEY_NUMBER("sql_port", struct config_node, sql_port),
        {},
};

static const struct config_key vip_keys[] = {
        KEY_REQUIRED("address", struct config_vip, address),
        KEY_REQUIRED("owner", struct config_vip, owner),
        {},
};

static const struct config_key command_keys[] = {
        KEY_STRING("command", struct config_command, command),
        KEY_NUMBER("limit_s", struct config_command, limit_s),
        KEY_STRING("from", struct config_command, from),
        {},
};

/* The keys that entries of `instances` and of `engines` share. */
#define SERVER_KEYS                                                                                                            \
	KEY_REQUIRED("engine", struct config_instance, engine),                                                                \
	        KEY_STRING("bin_dir", struct config_instance, bin_dir),                                                        \
	        KEY_STRING("os_user", struct config_instance, os_user),                                                        \
	        KEY_STRING("replication_user", struct config_instance, replication_user),                                      \
	        KEY_STRING("replication_tls", struct config_instance, replication_tls),                                        \
	        KEY_STRINGS("hba", struct config_instance, hba),                                                               \
	        KEY_STRINGS("settings", struct config_instance, settings),                                                     \
	        KEY_STRINGS("environment", struct config_instance, environment),                                               \
	        KEY_STRINGS("required_paths", struct config_instance, required_paths),                                         \
	        KEY_LIST("slots", struct config_instance, slots, nullptr, 16),                                                 \
	        KEY_MAPPING("bootstrap", struct config_instance, bootstrap, command_keys),                                     \
	        KEY_MAPPING("clone", struct config_instance, clone, command_keys),                                             \
	        KEY_NUMBER("stop_limit_s", struct config_instance, stop_limit_s),                                              \
	        KEY_NUMBER("slot_ttl_s", struct config_instance, slot_ttl_s),                                                  \
	        KEY_STRING("set_aside_dir", struct config_instance, set_aside_dir),                                            \
	        KEY_NUMBER_POINTER("set_aside_days", struct config_instance, set_aside_days)

static const struct config_key engine_keys[] = {
        KEY_STRING("name", struct config_instance, group),
        KEY_REQUIRED("data_root", struct config_instance, data_dir),
        SERVER_KEYS,
        {},
};

static const struct config_key instance_keys[] = {
        KEY_REQUIRED("group", struct config_instance, group),
        KEY_REQUIRED("data_dir", struct config_instance, data_dir),
        KEY_NUMBER("port", struct config_instance, port),
        KEY_STRING("durability", struct config_instance, durability),
        KEY_STRING("on_failure", struct config_instance, on_failure),
        SERVER_KEYS,
        {},
};

static const struct config_key config_keys[] = {
        KEY_REQUIRED("cluster", struct config, cluster),
        KEY_REQUIRED("node", struct config, node),
        KEY_CHOICE("role", struct config, role, node_role_names),
        KEY_REQUIRED("address", struct config, address),
        KEY_STRING("state_dir", struct config, state_dir),
        KEY_STRING("run_dir", struct config, run_dir),
        KEY_STRING("user", struct config, user),
        KEY_STRING("profile", struct config, profile),
        KEY_STRING("vip_allow", struct config, vip_allow),
        KEY_STRING("failure_domain", struct config, failure_domain),
        KEY_MAPPING("ports", struct config, ports, ports_keys),
        KEY_MAPPING("sql", struct config, sql, sql_keys),
        KEY_MAPPING("tls", struct config, tls, tls_keys),
        KEY_MAPPING("api", struct config, api, api_keys),
        KEY_MAPPING("log", struct config, log, log_keys),
        KEY_MAPPING("backup", struct config, backup, backup_keys),
        KEY_MAPPING("hooks", struct config, hooks, hooks_keys),
        KEY_MAPPING("fence", struct config, fence, fence_keys),
        KEY_MAPPING("watchdog", struct config, watchdog, watchdog_keys),
        KEY_LIST("nodes", struct config, nodes, node_keys, CONFIG_NODES_MAX),
        KEY_LIST("vips", struct config, vips, vip_keys, 8),
        KEY_LIST("instances", struct config, instances, instance_keys, CONFIG_INSTANCES_MAX),
        KEY_LIST("engines", struct config, engines, engine_keys, CONFIG_ENGINES_MAX),
        {},
};

struct config_node *config_add_node(struct config *c, const char *name, const char *address, enum node_role role)
{
	struct config_node *n = &c->nodes[c->nodes_count];

	if (c->nodes_count == CONFIG_NODES_MAX)
		return NULL;
	memset(n, 0, sizeof *n);
	n->name = mem_strdup(name);
	n->address = mem_strdup(address);
	n->role = role;
	n->failure_domain = mem_strdup("");
	n->peer_port = c->ports.peer;
	n->raft_port = c->ports.raft;
	n->sql_port = c->ports.sql;
	c->nodes_count++;
	return n;
}

/* Applies the defaults and checks the values. *ret_item as in config_check. */
static int settle_config(struct config *c, const char *path, enum config_lookup lookup, int *ret_item, struct err *e)
{
	config_respell(c);
	config_fill_defaults(c);
	TRY(config_resolve_hosts(c, lookup, ret_item, e));
	return config_check(c, path, ret_item, e);
}

static int parse(const char *yaml, size_t len, const char *path, enum config_lookup lookup, struct config **ret, struct err *e)
{
	AUTO(config_free_local) struct config *c = mem_alloc(sizeof *c);
	AUTO(yaml_document_delete) yaml_document_t doc = {};
	int item = -1;

	if (config_yaml_read(yaml, len, config_keys, c, &doc, e) != ERR_OK)
		return err_wrap(e, "%s", path);
	if (settle_config(c, path, lookup, &item, e) != ERR_OK) {
		if (e != NULL)
			config_yaml_locate(&doc, item, e);
		return err_wrap(e, "%s", path);
	}
	*ret = c;
	c = NULL;
	return ERR_OK;
}

static int load(const char *path, enum config_lookup lookup, struct config **ret, struct err *e)
{
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	AUTO(buf_done) struct buf text = {0};
	char chunk[4096];
	size_t n;

	if (f == NULL)
		return err_set(e, ERR_NOTFOUND, "could not open configuration file \"%s\" (%s): specify its path with --config",
		               path, strerror(errno));
	buf_puts(&text, "");
	while (text.len <= FILE_MAX_BYTES && (n = fread(chunk, 1, sizeof chunk, f)) > 0)
		buf_add(&text, chunk, n);
	if (ferror(f))
		return err_set(e, ERR_INVAL, "could not read configuration file \"%s\": %s", path, strerror(errno));
	if (text.len > FILE_MAX_BYTES)
		return err_set(e, ERR_INVAL, "%s: the file is larger than %d MB", path, FILE_MAX_BYTES >> 20);
	return parse(text.data, text.len, path, lookup, ret, e);
}

int config_load(const char *path, struct config **ret, struct err *e)
{
	return load(path, CONFIG_LOOKUP_SAVED, ret, e);
}

int config_load_fresh(const char *path, struct config **ret, struct err *e)
{
	return load(path, CONFIG_LOOKUP_FRESH, ret, e);
}

int config_parse(const char *yaml, const char *name, struct config **ret, struct err *e)
{
	return parse(yaml, strlen(yaml), name, CONFIG_LOOKUP_NONE, ret, e);
}

void config_free(struct config *c)
{
	if (c == NULL)
		return;
	config_restore_listed(c);
	buf_done(&c->hosts);
	config_yaml_done(config_keys, c);
	free(c);
}

const struct config_node *config_find_node(const struct config *c, const char *name)
{
	unsigned i;

	for (i = 0; i < c->nodes_count; i++)
		if (strcmp(c->nodes[i].name, name) == 0)
			return &c->nodes[i];
	return NULL;
}

const struct config_instance *config_find_instance(const struct config *c, const char *group)
{
	unsigned i;

	for (i = 0; i < c->instances_count; i++)
		if (strcmp(c->instances[i].group, group) == 0)
			return &c->instances[i];
	return NULL;
}

const struct config_instance *config_find_engine(const struct config *c, const char *name)
{
	for (unsigned i = 0; i < c->engines_count; i++)
		if (strcmp(c->engines[i].group, name) == 0)
			return &c->engines[i];
	return NULL;
}

bool config_needs_vipd(const struct config *c)
{
	return c->vips_count + c->instances_count + c->engines_count + c->listed.vips_count + c->listed.instances_count > 0;
}

int64_t config_stop_ms(const struct config *c)
{
	uint32_t longest = 0;
	unsigned i;

	for (i = 0; i < c->instances_count; i++)
		if (c->instances[i].stop_limit_s > longest)
			longest = c->instances[i].stop_limit_s;
	for (i = 0; i < c->engines_count; i++)
		if (c->engines[i].stop_limit_s > longest)
			longest = c->engines[i].stop_limit_s;
	return (int64_t)longest * 1000;
}

bool config_needs_server_cert(const struct config_instance *inst)
{
	return engine_of(inst->engine)->verifies_primary && replication_auth_parse(inst->replication_tls) > AUTH_OFF;
}

bool config_is_arbiter(const struct config *c)
{
	return c->role == NODE_ARBITER;
}

char *config_path_dbd(const struct config *c, const char *group, char *buf)
{
	snprintf(buf, 108, "%s/dbd-%s.sock", c->run_dir, group);
	return buf;
}

char *config_path_api(const struct config *c, char *buf)
{
	snprintf(buf, 108, "%s/api.sock", c->run_dir);
	return buf;
}

char *config_path_vipd(const struct config *c, char *buf)
{
	snprintf(buf, 108, "%s/vipd.sock", c->run_dir);
	return buf;
}
