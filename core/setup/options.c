#include "core/setup/options.h"

#include "core/base/object.h"
#include "core/base/option.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "core/config/name.h"
#include "core/os/resolve.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <jansson.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define BOTH           (SETUP_INIT | SETUP_JOIN)
#define AT(member)     offsetof(struct setup_options, member)
#define PATH_MAX_BYTES 300 /* the drivers allow 384, with the group's name */

/* An option without a value sets a bool, and any other a string. */
static const struct row {
	unsigned commands;
	const char *name, *value;
	size_t offset;
	const char *help;
} rows[] = {
        {SETUP_INIT, "vip", "ADDRESS", AT(vip), "unused address or host name at which clients reach the primary, or none"},
        {SETUP_INIT, "engine", "NAME", AT(engine), ", or none for only the store" /* follows the names */},
        {SETUP_INIT, "cluster", "NAME", AT(cluster), "the cluster's name (default: mha4rdb)"},
        {SETUP_INIT, "group", "NAME", AT(group), "the database group's name (default: main)"},
        {SETUP_INIT, "port", "PORT", AT(port_text), "the database's port (default: the engine's usual one)"},
        {SETUP_INIT, "data-dir", "DIR", AT(data_dir),
         "the group's data directory on this host; an existing database is adopted"},
        {SETUP_INIT, "clients", "NET,...", AT(clients), "PostgreSQL: networks that may log in, besides that of the VIP"},
        {SETUP_INIT, "client-tls", "MODE", AT(client_tls_text),
         "TLS for SQL clients on other hosts: required (default) or offered"},
        {SETUP_INIT, "compatibility", "MODE", AT(compatibility),
         "openGauss, Vastbase: permanent SQL mode of new databases, such as A, B or PG"},
        {SETUP_INIT, "durability", "MODE", AT(durability), "sync (default) or async"},
        {SETUP_INIT, "dialect", "NAME", AT(dialect), "SQL dialect of the built-in store: postgresql (default) or sqlite"},
        {SETUP_INIT, "open-accounts", NULL, AT(open_accounts),
         "let other hosts reach an adopted local server's accounts that have a password"},
        {SETUP_INIT, "profile", "NAME", AT(profile), "timing profile: fast, default or relaxed"},
        {SETUP_INIT, "dry-run", NULL, AT(dry_run), "check the host and show what an adoption would change, then exit"},
        {SETUP_INIT, "from", "REPOSITORY", AT(from), "rebuild a lost cluster from its backups"},
        {SETUP_INIT, "credentials", "FILE", AT(credentials), "the repository's credentials (default: from the environment)"},
        {SETUP_INIT, "backup", "NAME", AT(backup), "with --from: the backup of the store (default: the newest)"},
        {SETUP_INIT, "point", "NAME", AT(point), "with --from: the restore point for the store and the groups"},
        {SETUP_INIT, "hosts", "NAME,...", AT(hosts),
         "the hosts that --secret-file admits, once each: NAME[:arbiter][=ADDRESS]"},
        {SETUP_JOIN, "role", "ROLE", AT(role), "data or arbiter (default: that of the token)"},
        {SETUP_JOIN, "reuse-data", NULL, AT(reuse_data), "accept data directories that this host already has"},
        {BOTH, "secret-file", "FILE", AT(secret_file), "a secret that all hosts share, instead of join tokens"},
        {BOTH, "name", "NAME", AT(name), "this node's name (default: the host name)"},
        {BOTH, "address", "ADDRESS", AT(address), "this host's address or host name for traffic between nodes"},
        {BOTH, "interface", "NAME", AT(interface), "the interface for the VIP (default: the one in its subnet)"},
        {BOTH, "bin-dir", "DIR", AT(bin_dir), "directory of the database server's programs"},
        {BOTH, "os-user", "USER", AT(os_user), "OS user of the database server"},
        {BOTH, "data-root", "DIR", AT(data_root), "directory below which data directories are created"},
        {BOTH, "stop-existing", NULL, AT(stop_existing), "stop and disable a packaged database service that uses the port"},
        {BOTH, "failure-domain", "NAME", AT(failure_domain), "a name shared by hosts that can fail together"},
        {BOTH, "ports", "P,R,S", AT(ports_text), "the peer, Raft and SQL ports (default: 7400,7401,5433)"},
        {BOTH, "timeout", "TIME", AT(timeout), "give up after this long without progress (default: 5m)"},
        {BOTH, "config", "FILE", AT(config), "the node's configuration (" CONFIG_DEFAULT_PATH "); created if it is missing"},
};
#define ROW_COUNT (countof(rows))

static int print_usage(enum setup_command command, FILE *to)
{
	char left[32];

	fputs(command == SETUP_INIT
	              ? "usage: mhad init --vip ADDRESS --engine NAME [OPTION...]\n"
	                "       mhad init --from REPOSITORY [OPTION...]\n"
	                "Sets this host up as the first node of a new cluster.\n"
	              : "usage: mhad join TOKEN | - [OPTION...]\n"
	                "       mhad join FIRST_HOST --secret-file FILE [OPTION...]\n"
	                "Sets this host up and adds it to a cluster. `mhad init` and `mha-shell node add` print a\n"
	                "TOKEN; - reads it from standard input.\n",
	      to);
	for (const struct row *r = rows; r < rows + ROW_COUNT; r++) {
		AUTO(buf_done) struct buf help = {};

		if (r->offset == AT(engine))
			engine_list(&help);
		buf_puts(&help, r->help);
		snprintf(left, sizeof left, "%s %s", r->name, r->value != NULL ? r->value : "");
		if ((r->commands & command) != 0)
			fprintf(to, "  --%-20s %s\n", left, help.data);
	}
	return to == stdout ? 0 : dialog_exit_code(ERR_INVAL);
}

static int read_port(const char *text, const char *flag, uint16_t *ret, struct err *e)
{
	uint64_t n;

	TRY(str_to_u64(text, flag, 1, UINT16_MAX, &n, e));
	*ret = (uint16_t)n;
	return ERR_OK;
}

static int read_ports(const char *text, struct config_ports *ret, struct err *e)
{
	char peer[8], raft[8], sql[8], rest;

	if (sscanf(text, "%7[^,],%7[^,],%7[^,]%c", peer, raft, sql, &rest) != 3)
		return err_set(e, ERR_INVAL, "--ports takes three port numbers, such as 7400,7401,5433");
	TRY(read_port(peer, "--ports", &ret->peer, e));
	TRY(read_port(raft, "--ports", &ret->raft, e));
	TRY(read_port(sql, "--ports", &ret->sql, e));
	if (ret->peer == ret->raft || ret->peer == ret->sql || ret->raft == ret->sql)
		return err_set(e, ERR_INVAL, "--ports takes three different port numbers, not %s", text);
	return ERR_OK;
}

/* These are also written into a systemd unit, which has its own rules for quoting. */
static int check_path(const char *flag, const char *path, struct err *e)
{
	if (path == NULL)
		return ERR_OK;
	if (path[0] != '/' || path[strspn(path, "/")] == '\0')
		return err_set(e, ERR_INVAL, "%s: \"%s\" is not an absolute path below /", flag, path);
	if (strlen(path) > PATH_MAX_BYTES)
		return err_set(e, ERR_INVAL, "%s: the path is longer than %d bytes", flag, PATH_MAX_BYTES);
	if (strpbrk(path, "\"\\%\n\r\t") != NULL)
		return err_set(e, ERR_INVAL, "%s: the path must not contain \", \\, %% or control characters", flag);
	return ERR_OK;
}

static int read_values(struct setup_options *o, struct err *e)
{
	uint64_t ms;

	if (units_time(o->timeout != NULL ? o->timeout : "5m", "1s", "7d", &ms, e) != ERR_OK)
		return err_wrap(e, "--timeout");
	o->timeout_ms = (int64_t)ms;
	if (o->client_tls_text != NULL) {
		int choice = choice_find(sql_tls_names, o->client_tls_text);

		if (choice < 0)
			return err_set(e, ERR_INVAL, "--client-tls must be required or offered");
		if (o->from != NULL)
			return err_set(e, ERR_INVAL, "--from takes no --client-tls: a restored cluster keeps its setting");
		o->client_tls = (enum client_tls)choice;
	}
	if (o->port_text != NULL)
		TRY(read_port(o->port_text, "--port", &o->port, e));
	if (o->ports_text != NULL)
		TRY(read_ports(o->ports_text, &o->ports, e));
	TRY(check_path("--data-dir", o->data_dir, e));
	TRY(check_path("--data-root", o->data_root, e));
	return check_path("--bin-dir", o->bin_dir, e);
}

int options_parse(enum setup_command command, int argc, char **argv, struct setup_options *ret)
{
	bool has_time = false; /* it abbreviates --timeout, but with --from it is meant as in `group restore` */
	struct option_row table[ROW_COUNT + 3] = {{.name = "help", .letter = 'h', .result = OPTION_HELP},
	                                          {.name = "time", .text = &ret->timeout, .is_given = &has_time}};
	struct option_row *end = table + 2;
	struct err e = ERR_INIT;

	*ret = (struct setup_options){.config = CONFIG_DEFAULT_PATH};
	for (const struct row *r = rows; r < rows + ROW_COUNT; r++) {
		void *member = (char *)ret + r->offset;

		if ((r->commands & command) == 0)
			continue;
		if (r->value == NULL)
			*end++ = (struct option_row){.name = r->name, .is_given = member};
		else
			*end++ = (struct option_row){.name = r->name,
			                             .text = (const char **)member,
			                             .letter = r->offset == AT(config) ? 'c' : 0};
	}

	enum option_result result = option_parse(argc, argv, table);

	if (result != OPTION_OK)
		return print_usage(command, result == OPTION_HELP ? stdout : stderr);
	for (const struct option_row *r = table; r < end; r++)
		if (r->text != NULL && r->text != &ret->config && *r->text != NULL && !str_is_utf8(*r->text))
			(void)err_set(&e, ERR_INVAL, "--%s: the value is not valid UTF-8", r->name);
	if ((optind < argc) != (command == SETUP_JOIN))
		return print_usage(command, stderr);
	ret->token = argv + optind;
	if (has_time && ret->from != NULL)
		(void)err_set(&e, ERR_INVAL,
		              "--from takes no --time: it restores the latest data; afterwards, go back with `mha-shell group "
		              "restore GROUP --time TIME`");
	if (e.code == ERR_OK && read_values(ret, &e) == ERR_OK)
		return -1;
	fprintf(stderr, "mhad: %s\n", e.text);
	return dialog_exit_code(e.code);
}

static int refuse_change(const struct setup_options *o, const char *key, const char *value, const char *given, struct err *e)
{
	return err_set(e, ERR_INVAL, "%s has %s: %s, not %s: correct one of them", o->config, key, value, given);
}

static bool is_same_path(const char *a, const char *b)
{
	return strcmp(a, b) == 0 || host_is_same_file(a, b);
}

static int compare_server(const struct setup_options *o, const struct config_instance *server, bool is_engine, struct err *e)
{
	if (o->os_user != NULL && server->os_user != NULL && strcmp(o->os_user, server->os_user) != 0)
		return refuse_change(o, "os_user", server->os_user, o->os_user, e);
	if (o->bin_dir != NULL && server->bin_dir != NULL && server->bin_dir[0] != '\0' &&
	    !is_same_path(o->bin_dir, server->bin_dir))
		return refuse_change(o, "bin_dir", server->bin_dir, o->bin_dir, e);
	if (o->data_root != NULL && is_engine && !is_same_path(o->data_root, server->data_dir))
		return refuse_change(o, "data_root", server->data_dir, o->data_root, e);
	return ERR_OK;
}

/* The options describe one server, which may be any of those that the file lists. */
static int compare_servers(const struct setup_options *o, const struct config *c, struct err *e)
{
	const struct config_instance *servers = c->engines_count > 0 ? c->engines : c->instances;
	unsigned count = c->engines_count > 0 ? c->engines_count : c->instances_count;

	for (unsigned i = 0; i < count; i++)
		if (compare_server(o, &servers[i], c->engines_count > 0, e) == ERR_OK)
			return ERR_OK;
	return count > 0 ? ERR_INVAL : ERR_OK;
}

/* A node that has joined takes the cluster's profile, whatever its node.yaml says. */
static int compare_profile(const struct setup_options *o, const struct config *c, struct err *e)
{
	json_auto_t *identity = NULL;
	char path[PATH_MAX];

	if (o->profile == NULL || strcasecmp(o->profile, c->profile) == 0)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/store/node.json", c->state_dir);
	identity = json_load_file(path, 0, NULL);
	if (strcasecmp(o->profile, object_text(identity, "profile")) == 0)
		return ERR_OK;
	return refuse_change(o, "profile", c->profile, o->profile, e);
}

static int compare_node(const struct setup_options *o, const struct config *c, struct err *e)
{
	const char *domain = c->failure_domain != NULL && c->failure_domain[0] != '\0' ? c->failure_domain : "none";
	char name[NAME_BYTES], ports[32];

	snprintf(ports, sizeof ports, "%u,%u,%u", c->ports.peer, c->ports.raft, c->ports.sql);
	if (o->ports_text != NULL &&
	    (o->ports.peer != c->ports.peer || o->ports.raft != c->ports.raft || o->ports.sql != c->ports.sql))
		return refuse_change(o, "ports", ports, o->ports_text, e);
	if (o->failure_domain != NULL && o->failure_domain[0] != '\0' &&
	    strcmp(name_from_text(o->failure_domain, name), domain) != 0)
		return refuse_change(o, "failure_domain", domain, o->failure_domain, e);
	if (o->client_tls != SQL_TLS_OMITTED && o->client_tls != c->sql.tls)
		return refuse_change(o, "sql: tls", c->sql.tls != SQL_TLS_OMITTED ? sql_tls_names[c->sql.tls] : "no value",
		                     o->client_tls_text, e);
	return compare_profile(o, c, e);
}

int options_compare(const struct setup_options *o, const struct config *c, struct err *e)
{
	char name[DIALOG_ANSWER_BYTES], address[INET6_ADDRSTRLEN];

	STR_COPY(name, o->name != NULL ? o->name : c->node);
	name_fold_host(name);
	if (strcmp(name, c->node) != 0)
		return refuse_change(o, "node", c->node, name, e);
	if (o->cluster != NULL && strcasecmp(o->cluster, c->cluster) != 0)
		return refuse_change(o, "cluster", c->cluster, o->cluster, e);
	if (o->address != NULL &&
	    (resolve_address(o->address, address, NULL) != ERR_OK || !resolve_is_same(address, c->address)))
		return refuse_change(o, "address", c->address, o->address, e);
	TRY(compare_node(o, c, e));
	return compare_servers(o, c, e);
}
