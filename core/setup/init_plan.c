#include "core/setup/init_plan.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/compatibility.h"
#include "core/config/default_rule.h"
#include "core/os/resolve.h"
#include "core/setup/adoption.h"
#include "core/setup/server.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define SCRAM_DEFAULT_SINCE 14 /* older servers store md5 passwords, and the method md5 accepts both kinds */

/* A prefix length, as in 10.0.0.9/24, says nothing that the interface does not. */
int init_read_vip(const char *text, char ret[INET6_ADDRSTRLEN], struct err *e)
{
	char address[DIALOG_ANSWER_BYTES], net[NETWORK_NET_BYTES];

	ret[0] = '\0';
	if (strcasecmp(text, "none") == 0)
		return ERR_OK;
	STR_COPY(address, text);
	if (network_parse(address, net))
		address[strcspn(address, "/")] = '\0';
	if (resolve_address(address, ret, e) != ERR_OK)
		return err_wrap(e, "--vip");
	if (!resolve_is_unicast(ret) || resolve_is_loopback(ret))
		return err_set(e, ERR_INVAL, "--vip: %s is not a valid host address", ret);
	return ERR_OK;
}

int init_read_flags(const struct setup_options *o, struct first_group *ret, struct err *e)
{
	*ret = (struct first_group){.durability = "sync"};
	if (o->durability != NULL && strcasecmp(o->durability, "async") == 0)
		ret->durability = "async";
	if (o->durability != NULL && strcasecmp(o->durability, ret->durability) != 0)
		return err_set(e, ERR_INVAL,
		               "--durability must be sync or async; `mha-shell group policy` sets other modes later");
	if (o->profile != NULL && strcasecmp(o->profile, "fast") != 0 && strcasecmp(o->profile, "default") != 0 &&
	    strcasecmp(o->profile, "relaxed") != 0)
		return err_set(e, ERR_INVAL, "--profile must be fast, default or relaxed");
	if (o->dialect != NULL && !str_is_one_of(o->dialect, "postgresql|sqlite"))
		return err_set(e, ERR_INVAL, "--dialect must be postgresql or sqlite");
	if (o->dialect != NULL && o->from != NULL)
		return err_set(e, ERR_INVAL, "--from takes no --dialect: a restored store keeps its dialect");
	if (o->compatibility != NULL && o->from != NULL)
		return err_set(e, ERR_INVAL, "--from takes no --compatibility: a restored database keeps its mode");
	TRY(plan_read_name("--group", o->group != NULL ? o->group : "main", ret->name, e));
	return o->vip != NULL && o->from == NULL ? init_read_vip(o->vip, ret->vip, e) : ERR_OK;
}

static int choose_vip(const struct plan *p, struct first_group *g, struct err *e)
{
	char text[DIALOG_ANSWER_BYTES];
	int rc = ERR_OK;

	if (p->options->vip == NULL)
		rc = err_set(e, ERR_INVAL,
		             "clients reach the primary at a virtual IP address: give an unused one with --vip, or --vip none");
	while (rc != ERR_OK && dialog_ask(e, "VIP", text))
		rc = init_read_vip(text, g->vip, e);
	TRY(rc);
	if (network_find(&p->network, g->vip) != NULL)
		return err_set(e, ERR_INVAL, "--vip: %s is an address of this host: a VIP needs an unused address", g->vip);
	return ERR_OK;
}

/* --- access rules --- */

static int add_client_rules(json_t *hba, const char *type, const char *nets, const char *method, struct err *e)
{
	AUTO(free_local) char *copy = mem_strdup(nets);
	char net[NETWORK_NET_BYTES];

	for (char *rest = copy, *word; (word = strsep(&rest, ", ")) != NULL;) {
		if (network_parse(word, net))
			json_array_append_new(hba, json_sprintf("%s all all %s %s", type, net, method));
		else if (word[0] != '\0')
			return err_set(e, ERR_INVAL, "--clients: \"%.60s\" is not a network such as 10.0.0.0/8", word);
	}
	return ERR_OK;
}

static const char *method_of(const json_t *server, bool is_adopted)
{
	const char *method = engine_of(object_text(server, "engine"))->password_method;

	if (method != NULL)
		return method;
	return is_adopted || bin_dir_major(object_text(server, "bin_dir")) < SCRAM_DEFAULT_SINCE ? "md5" : "scram-sha-256";
}

int init_add_rules(const struct plan *p, json_t *server, json_t *adopted, const char *net, struct err *e)
{
	const char *engine = object_text(server, "engine"), *clients = p->options->clients;

	if (engine_of(engine)->has_host_accounts) {
		if (clients != NULL)
			return err_set(e, ERR_INVAL, "--clients is not valid for %s, whose accounts name their hosts", engine);
		return ERR_OK;
	}

	const char *method = method_of(server, adopted != NULL);
	const char *type = adopted == NULL && p->sql_tls == SQL_TLS_REQUIRED ? "hostssl" : "host";
	json_t *hba = json_array();

	json_object_set_new(server, "hba", hba);
	if (adopted != NULL)
		json_array_extend(hba, json_object_get(adopted, "hba"));
	else
		TRY(add_client_rules(hba, type, net, method, e));
	return clients != NULL ? add_client_rules(hba, type, clients, method, e) : ERR_OK;
}

/* Other OS users cannot use the server's socket, so they log in through localhost. */
static int make_default_rules(json_t *server, struct err *e)
{
	json_t *hba = json_object_get(server, "hba"), *rule;
	size_t i;

	TRY(add_client_rules(hba, "host", "127.0.0.1/32,::1/128", method_of(server, false), e));
	json_array_foreach(hba, i, rule) {
		json_array_set_new(hba, i, json_sprintf(DEFAULT_RULE_PREFIX "%s", json_string_value(rule)));
	}
	return ERR_OK;
}

static bool has_rule_for(const struct config_instance *server, const char *net)
{
	char word[NETWORK_NET_BYTES + 2];

	snprintf(word, sizeof word, " %s ", net);
	for (unsigned i = 0; i < server->hba_count; i++)
		if (strstr(server->hba[i], word) != NULL)
			return true;
	return false;
}

static int compare_clients(const struct setup_options *o, const struct config_instance *server, struct err *e)
{
	AUTO(free_local) char *copy = mem_strdup(o->clients);
	char net[NETWORK_NET_BYTES];

	for (char *rest = copy, *word; (word = strsep(&rest, ", ")) != NULL;)
		if (word[0] != '\0' && (!network_parse(word, net) || !has_rule_for(server, net)))
			return err_set(e, ERR_REFUSED,
			               "%s has no hba rule for %.60s: add one with `mha-shell group edit-config`", o->config,
			               word);
	return ERR_OK;
}

int init_compare(const struct setup_options *o, const struct config *c, const struct config_instance *server, const char *group,
                 struct err *e)
{
	const struct config_instance *listed = config_find_instance(c, group);
	const char *mode = compatibility_of(listed != NULL ? listed : server);
	char dir[PATH_MAX];

	if (listed != NULL || c->engines_count == 0)
		STR_COPY(dir, (listed != NULL ? listed : server)->data_dir);
	else
		snprintf(dir, sizeof dir, "%s/%s", server->data_dir, group);
	if (o->data_dir != NULL && strcmp(o->data_dir, dir) != 0 && !host_is_same_file(o->data_dir, dir))
		return err_set(e, ERR_REFUSED, "this host is already set up with the data directory %s, not %s", dir,
		               o->data_dir);
	if (o->compatibility != NULL && (mode == NULL || strcmp(mode, o->compatibility) != 0))
		return err_set(e, ERR_REFUSED, "this host is already set up, and %s has no " COMPATIBILITY_VARIABLE "=%.40s",
		               o->config, o->compatibility);
	return o->clients != NULL ? compare_clients(o, server, e) : ERR_OK;
}

/* --- the database --- */

static int refuse_dir(const struct plan *p, const char *engine, const char *dir, struct err *e)
{
	char path[PATH_MAX];
	struct packaged service;
	AUTO(globfree) glob_t children = {};

	if (p->options->data_dir == NULL)
		return err_set(e, ERR_REFUSED,
		               "%s is not empty and holds no %s database: move it away, or choose another place with "
		               "--data-root",
		               dir, engine);
	if (packaged_find_by_dir(dir, &service) && server_has_database(engine, service.data_dir))
		return err_set(e, ERR_REFUSED, "%s holds the configuration of %s: to adopt it, give --data-dir %s", dir,
		               service.description, service.data_dir);
	snprintf(path, sizeof path, "%s/{*,*/*}", dir);
	(void)glob(path, GLOB_BRACE | GLOB_ONLYDIR, NULL, &children);
	for (size_t i = 0; i < children.gl_pathc; i++)
		if (server_has_database(engine, children.gl_pathv[i]))
			return err_set(e, ERR_REFUSED,
			               "%s is not a data directory: to adopt the database below it, give --data-dir %s", dir,
			               children.gl_pathv[i]);
	return err_set(e, ERR_REFUSED,
	               "%s is not empty and holds no %s database: give --data-dir an empty directory, or the one that `%s` "
	               "shows",
	               dir, engine, engine_of(engine)->data_dir_query);
}

static int examine_data(struct plan *p, struct first_group *g, const char *dir, struct err *e)
{
	g->is_adopted = !host_is_empty(dir, NULL);
	if (!g->is_adopted) {
		json_object_set_new(p->new_dirs, dir, json_true());
		return ERR_OK;
	}
	if (!server_has_database(g->engine, dir))
		return refuse_dir(p, g->engine, dir, e);
	(void)err_set(e, ERR_REFUSED, "%s already holds a database: give --data-dir %s to adopt it, or move it away", dir, dir);
	if (p->options->data_dir == NULL && !dialog_confirm(e, "adopt it?"))
		return ERR_REFUSED;
	return ERR_OK;
}

static int check_compatibility(const char *mode, const char *engine, struct err *e)
{
	AUTO(buf_done) struct buf names = {};

	if (mode == NULL)
		return ERR_OK;
	if (engine_of(engine)->has_compatibility)
		return compatibility_check(engine, mode, e) == ERR_OK ? ERR_OK : err_wrap(e, "--compatibility");
	for (const struct engine *other = engine_next(NULL); other != NULL; other = engine_next(other))
		if (other->has_compatibility)
			buf_printf(&names, "%s%s", names.len > 0 ? " or " : "", other->name);
	return err_set(e, ERR_INVAL, "--compatibility needs --engine %s", names.data);
}

static int claim_ports(struct plan *p, const struct first_group *g, uint16_t port, struct err *e)
{
	plan_permit_port(p, port);
	for (unsigned next = port; next < port + engine_of(g->engine)->port_span; next++) {
		if (next == p->ports.peer || next == p->ports.raft || next == p->ports.sql)
			return err_set(e, ERR_INVAL, "port %u is one of the node's own: change --port or --ports", next);
		if (!adoption_frees_port(p, port))
			TRY(plan_claim_port(p, (uint16_t)next, "--port", e));
	}
	return ERR_OK;
}

/* The group is created from `engines`. An adopted database, whose settings are not for later groups, and a data directory
 * outside the data root need an entry of `instances` as well, which `cluster init` registers together with `vips`. */
static int plan_database(struct plan *p, struct first_group *g, const char *net, struct err *e)
{
	const struct setup_options *o = p->options;
	const char *root = o->data_root != NULL ? o->data_root : engine_of(g->engine)->data_root;
	uint16_t port = o->port != 0 ? o->port : engine_of(g->engine)->port;
	char standard[PATH_MAX / 2];
	const char *dir = o->data_dir != NULL ? o->data_dir : standard;
	json_t *server, *instance = NULL;

	snprintf(standard, sizeof standard, "%s/%s", root, g->name);
	TRY(examine_data(p, g, dir, e));
	TRY(server_find(o, g->engine, NULL, &server, e));
	json_array_append_new(p->engines, server);
	if (o->compatibility != NULL && g->is_adopted)
		return err_set(e, ERR_INVAL, "--compatibility is for a new database: an adopted one keeps its mode");
	if (o->compatibility != NULL)
		json_object_set_new(server, "environment", json_pack("[s+]", COMPATIBILITY_VARIABLE "=", o->compatibility));
	if (g->is_adopted || (strcmp(dir, standard) != 0 && !host_is_same_file(dir, standard))) {
		instance = json_pack("{s:s,s:s,s:i,s:s}", "group", g->name, "data_dir", dir, "port", port, "durability",
		                     g->durability);
		json_object_update(instance, server);
		json_array_append_new(p->instances, instance);
	}
	if (g->is_adopted) {
		TRY(adoption_plan(p, instance, g->vip, e));
		port = (uint16_t)object_number(instance, "port");
		/* A copy from `group restore --as` has the adopted accounts, but is created from `engines`. */
		json_object_set(server, "replication_user", json_object_get(instance, "replication_user"));
	}
	TRY(init_add_rules(p, server, g->is_adopted ? instance : NULL, net, e));
	TRY(claim_ports(p, g, port, e));
	if (!g->is_adopted && engine_of(g->engine)->has_group_rules)
		TRY(make_default_rules(server, e));
	json_object_update(instance, server);
	json_object_set_new(server, "data_root", json_string(root));
	dialog_say("%s: programs in %s, port %u, %s %s", g->engine, object_text(server, "bin_dir"), port,
	           g->is_adopted ? "existing database in" : "new database in", dir);
	return ERR_OK;
}

static int plan_network(struct plan *p, struct first_group *g, const char **ret_net, struct err *e)
{
	bool has_vip = g->vip[0] != '\0';

	if (has_vip)
		TRY(plan_permit_vip(p, g->vip, ret_net, e));
	TRY(plan_choose_address(p, NULL, has_vip ? g->vip : NULL, e));
	if (has_vip && network_is_answering(g->vip, p->ports.peer))
		return err_set(e, ERR_REFUSED, "--vip: another host answers at %s: a VIP needs an unused address", g->vip);

	const struct network_link *own = network_find(&p->network, p->address);

	if (*ret_net == NULL)
		*ret_net = own != NULL ? own->net : p->address;
	if (has_vip || g->engine != NULL)
		plan_permit_peers(p, NULL);
	dialog_say("node %s at %s%s%s", p->node, p->address, has_vip ? ", VIP " : "", g->vip);
	return ERR_OK;
}

int init_plan(struct plan *p, struct first_group *g, struct err *e)
{
	const struct setup_options *o = p->options;
	const char *net = NULL;

	p->sql_tls = o->client_tls != SQL_TLS_OMITTED ? o->client_tls : SQL_TLS_REQUIRED;
	p->listen = json_object();
	TRY(plan_check_host(e));
	TRY(plan_read_name("--cluster", o->cluster != NULL ? o->cluster : "mha4rdb", p->cluster, e));
	TRY(choose_vip(p, g, e));
	TRY(server_choose_engine(o, &g->engine, e));
	TRY(check_compatibility(o->compatibility, g->engine, e));
	TRY(plan_choose_name(p, NULL, e));
	TRY(plan_network(p, g, &net, e));
	if (g->engine != NULL)
		TRY(plan_database(p, g, net, e));
	if (o->dry_run && engine_of(g->engine)->has_option_files && strcmp(g->durability, "sync") == 0)
		dialog_say("synchronous replicas use sync_relay_log=1 unless you set it: two disk flushes per statement, which "
		           "can "
		           "cut the write rate to a fraction\nsync_relay_log=10000 avoids that, but the last commits can be "
		           "lost if "
		           "a replica loses power and the primary never returns");
	if (g->vip[0] != '\0' && g->engine == NULL)
		json_array_append_new(p->vips, json_pack("{s:s,s:s}", "address", g->vip, "owner", "leader"));
	else if (g->vip[0] != '\0' && json_array_size(p->instances) > 0)
		json_array_append_new(p->vips, json_pack("{s:s,s:s+}", "address", g->vip, "owner", "group:", g->name));
	return plan_claim_node_ports(p, e);
}
