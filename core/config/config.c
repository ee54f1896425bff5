#include "core/config/config.h"

#include "core/config/config_fencing.h"
#include "core/config/config_hosts.h"
#include "core/config/config_lists.h"
#include "core/config/config_spelling.h"
#include "core/config/config_yaml.h"
#include "core/base/str.h"

#include <cyaml/cyaml.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_MAX_BYTES (16 << 20)

#define OPT_STR(key, type, member)                                                                                             \
	CYAML_FIELD_STRING_PTR(key, CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, type, member, 0, CYAML_UNLIMITED)
#define REQ_STR(key, type, member)  CYAML_FIELD_STRING_PTR(key, CYAML_FLAG_POINTER, type, member, 1, CYAML_UNLIMITED)
#define OPT_PORT(key, type, member) CYAML_FIELD_UINT(key, CYAML_FLAG_OPTIONAL, type, member)

static const cyaml_schema_field_t ports_fields[] = {
        OPT_PORT("peer", struct config_ports, peer),
        OPT_PORT("raft", struct config_ports, raft),
        OPT_PORT("sql", struct config_ports, sql),
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t sql_fields[] = {
        OPT_STR("auth", struct config_sql, auth),
        OPT_STR("listen", struct config_sql, listen),
        OPT_STR("tls", struct config_sql, tls),
        OPT_STR("cert", struct config_sql, cert),
        OPT_STR("key", struct config_sql, key),
        CYAML_FIELD_UINT("max_connections", CYAML_FLAG_OPTIONAL, struct config_sql, max_connections),
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t tls_fields[] = {
        OPT_STR("mode", struct config_tls, mode),
        OPT_STR("ca", struct config_tls, ca),
        OPT_STR("cert", struct config_tls, cert),
        OPT_STR("key", struct config_tls, key),
        OPT_STR("server", struct config_tls, server), /* with replication_tls */
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t api_fields[] = {
        OPT_STR("health", struct config_api, health),
        OPT_STR("traces", struct config_api, traces),
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t log_fields[] = {
        OPT_STR("level", struct config_log, level),
        OPT_STR("format", struct config_log, format),
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t backup_fields[] = {
        OPT_STR("dir", struct config_backup, dir),
        OPT_STR("every", struct config_backup, every),
        OPT_STR("command", struct config_backup, command),
        CYAML_FIELD_UINT("keep", CYAML_FLAG_OPTIONAL, struct config_backup, keep),
        CYAML_FIELD_END,
};

static const cyaml_schema_field_t node_fields[] = {
        REQ_STR("name", struct config_node, name),
        REQ_STR("address", struct config_node, address),
        OPT_STR("role", struct config_node, role),
        OPT_STR("failure_domain", struct config_node, failure_domain),
        OPT_PORT("peer_port", struct config_node, peer_port),
        OPT_PORT("raft_port", struct config_node, raft_port),
        OPT_PORT("sql_port", struct config_node, sql_port),
        CYAML_FIELD_END,
};
static const cyaml_schema_value_t node_schema = {CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct config_node, node_fields)};

static const cyaml_schema_field_t vip_fields[] = {
        REQ_STR("address", struct config_vip, address),
        REQ_STR("owner", struct config_vip, owner),
        CYAML_FIELD_END,
};
static const cyaml_schema_value_t vip_schema = {CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct config_vip, vip_fields)};

static const cyaml_schema_value_t line_schema = {CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char *, 0, CYAML_UNLIMITED)};

static const cyaml_schema_field_t command_fields[] = {
        OPT_STR("command", struct config_command, command),
        CYAML_FIELD_UINT("limit_s", CYAML_FLAG_OPTIONAL, struct config_command, limit_s),
        OPT_STR("from", struct config_command, from),
        CYAML_FIELD_END,
};

/* The keys that entries of `instances` and of `engines` share. */
#define SERVER_FIELDS                                                                                                          \
	REQ_STR("engine", struct config_instance, engine), OPT_STR("bin_dir", struct config_instance, bin_dir),                \
	        OPT_STR("os_user", struct config_instance, os_user),                                                           \
	        OPT_STR("replication_user", struct config_instance, replication_user),                                         \
	        OPT_STR("replication_tls", struct config_instance, replication_tls),                                           \
	        CYAML_FIELD_SEQUENCE_COUNT("hba", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config_instance, hba,       \
	                                   hba_count, &line_schema, 0, CYAML_UNLIMITED),                                       \
	        CYAML_FIELD_SEQUENCE_COUNT("settings", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config_instance,       \
	                                   settings, settings_count, &line_schema, 0, CYAML_UNLIMITED),                        \
	        CYAML_FIELD_SEQUENCE("environment", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config_instance,          \
	                             environment, &line_schema, 0, CYAML_UNLIMITED),                                           \
	        CYAML_FIELD_SEQUENCE("required_paths", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config_instance,       \
	                             required_paths, &line_schema, 0, CYAML_UNLIMITED),                                        \
	        CYAML_FIELD_SEQUENCE_COUNT("slots", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config_instance, slots,   \
	                                   slots_count, &line_schema, 0, 16),                                                  \
	        CYAML_FIELD_MAPPING("bootstrap", CYAML_FLAG_OPTIONAL, struct config_instance, bootstrap, command_fields),      \
	        CYAML_FIELD_MAPPING("clone", CYAML_FLAG_OPTIONAL, struct config_instance, clone, command_fields),              \
	        CYAML_FIELD_UINT("stop_limit_s", CYAML_FLAG_OPTIONAL, struct config_instance, stop_limit_s),                   \
	        CYAML_FIELD_UINT("slot_ttl_s", CYAML_FLAG_OPTIONAL, struct config_instance, slot_ttl_s),                       \
	        OPT_STR("set_aside_dir", struct config_instance, set_aside_dir),                                               \
	        CYAML_FIELD_UINT_PTR("set_aside_days", CYAML_FLAG_OPTIONAL, struct config_instance, set_aside_days)

static const cyaml_schema_field_t engine_fields[] = {
        OPT_STR("name", struct config_instance, group),
        REQ_STR("data_root", struct config_instance, data_dir),
        SERVER_FIELDS,
        CYAML_FIELD_END,
};
static const cyaml_schema_value_t engine_schema = {
        CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct config_instance, engine_fields)};

static const cyaml_schema_field_t instance_fields[] = {
        REQ_STR("group", struct config_instance, group),
        REQ_STR("data_dir", struct config_instance, data_dir),
        OPT_PORT("port", struct config_instance, port),
        OPT_STR("durability", struct config_instance, durability),
        OPT_STR("on_failure", struct config_instance, on_failure),
        SERVER_FIELDS,
        CYAML_FIELD_END,
};
static const cyaml_schema_value_t instance_schema = {
        CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct config_instance, instance_fields)};

static const cyaml_schema_field_t config_fields[] = {
        REQ_STR("cluster", struct config, cluster),
        REQ_STR("node", struct config, node),
        OPT_STR("role", struct config, role),
        REQ_STR("address", struct config, address),
        OPT_STR("state_dir", struct config, state_dir),
        OPT_STR("run_dir", struct config, run_dir),
        OPT_STR("user", struct config, user),
        OPT_STR("profile", struct config, profile),
        OPT_STR("vip_allow", struct config, vip_allow),
        OPT_STR("failure_domain", struct config, failure_domain),
        CYAML_FIELD_MAPPING("ports", CYAML_FLAG_OPTIONAL, struct config, ports, ports_fields),
        CYAML_FIELD_MAPPING("sql", CYAML_FLAG_OPTIONAL, struct config, sql, sql_fields),
        CYAML_FIELD_MAPPING("tls", CYAML_FLAG_OPTIONAL, struct config, tls, tls_fields),
        CYAML_FIELD_MAPPING("api", CYAML_FLAG_OPTIONAL, struct config, api, api_fields),
        CYAML_FIELD_MAPPING("log", CYAML_FLAG_OPTIONAL, struct config, log, log_fields),
        CYAML_FIELD_MAPPING("backup", CYAML_FLAG_OPTIONAL, struct config, backup, backup_fields),
        CYAML_FIELD_MAPPING("hooks", CYAML_FLAG_OPTIONAL, struct config, hooks, config_hooks_fields),
        CYAML_FIELD_MAPPING("fence", CYAML_FLAG_OPTIONAL, struct config, fence, config_fence_fields),
        CYAML_FIELD_MAPPING("watchdog", CYAML_FLAG_OPTIONAL, struct config, watchdog, config_watchdog_fields),
        CYAML_FIELD_SEQUENCE_COUNT("nodes", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config, nodes, nodes_count,
                                   &node_schema, 0, CONFIG_NODES_MAX),
        CYAML_FIELD_SEQUENCE_COUNT("vips", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config, vips, vips_count,
                                   &vip_schema, 0, 8),
        CYAML_FIELD_SEQUENCE_COUNT("instances", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config, instances,
                                   instances_count, &instance_schema, 0, CONFIG_INSTANCES_MAX),
        CYAML_FIELD_SEQUENCE_COUNT("engines", CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL, struct config, engines, engines_count,
                                   &engine_schema, 0, CONFIG_ENGINES_MAX),
        CYAML_FIELD_END,
};
static const cyaml_schema_value_t config_schema = {CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct config, config_fields)};

static const cyaml_config_t loader = {.mem_fn = cyaml_mem, .log_level = CYAML_LOG_ERROR};

struct config_node *config_add_node(struct config *c, const char *name, const char *address, const char *role)
{
	struct config_node *n = &c->nodes[c->nodes_count];

	if (c->nodes_count == CONFIG_NODES_MAX)
		return NULL;
	memset(n, 0, sizeof *n);
	n->name = mem_strdup(name);
	n->address = mem_strdup(address);
	n->role = mem_strdup(role);
	n->failure_domain = mem_strdup("");
	n->peer_port = c->ports.peer;
	n->raft_port = c->ports.raft;
	n->sql_port = c->ports.sql;
	c->nodes_count++;
	return n;
}

/* Applies the defaults and checks the values. */
static int settle_config(struct config *c, yaml_document_t *doc, const char *path, enum config_lookup lookup, struct err *e)
{
	int item = -1, rc;

	config_respell(c);
	config_fill_defaults(c);
	rc = config_resolve_hosts(c, lookup, &item, e);
	if (rc == ERR_OK)
		rc = config_check(c, &item, e);
	if (rc == ERR_OK)
		rc = config_settle_fencing(c, path, e);
	if (rc != ERR_OK && e != NULL)
		config_yaml_locate(doc, item, e);
	return rc;
}

static int parse(const char *yaml, size_t len, const char *path, enum config_lookup lookup, struct config **ret, struct err *e)
{
	struct config *c = NULL;
	struct buf plain = {0};
	yaml_document_t doc;
	cyaml_err_t failure;
	int rc = config_yaml_check(yaml, len, &config_schema, &doc, e);

	if (rc != ERR_OK)
		return err_wrap(e, "%s", path);
	config_yaml_without_units(yaml, len, &config_schema, &doc, &plain);
	failure = cyaml_load_data((const uint8_t *)plain.data, plain.len, &loader, &config_schema, (cyaml_data_t **)&c, NULL);
	buf_done(&plain);
	if (failure != CYAML_OK || c == NULL)
		rc = err_set(e, ERR_INVAL, "invalid YAML: %s", cyaml_strerror(failure));
	else
		rc = settle_config(c, &doc, path, lookup, e);
	yaml_document_delete(&doc);
	if (rc != ERR_OK) {
		config_free(c);
		return err_wrap(e, "%s", path);
	}
	*ret = c;
	return ERR_OK;
}

static int load(const char *path, enum config_lookup lookup, struct config **ret, struct err *e)
{
	FILE *f = fopen(path, "re");
	struct buf text = {0};
	char chunk[4096];
	size_t n;
	int rc;

	if (f == NULL)
		return err_set(e, ERR_NOTFOUND, "could not open configuration file \"%s\" (%s): specify its path with --config",
		               path, strerror(errno));
	buf_puts(&text, "");
	while (text.len <= FILE_MAX_BYTES && (n = fread(chunk, 1, sizeof chunk, f)) > 0)
		buf_add(&text, chunk, n);
	if (ferror(f))
		rc = err_set(e, ERR_INVAL, "could not read configuration file \"%s\": %s", path, strerror(errno));
	else if (text.len > FILE_MAX_BYTES)
		rc = err_set(e, ERR_INVAL, "%s: the file is larger than %d MB", path, FILE_MAX_BYTES >> 20);
	else
		rc = parse(text.data, text.len, path, lookup, ret, e);
	fclose(f);
	buf_done(&text);
	return rc;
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
	cyaml_free(&loader, &config_schema, c, 0);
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

bool config_is_arbiter(const struct config *c)
{
	return strcmp(c->role, "arbiter") == 0;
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
