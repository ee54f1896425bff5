#include "drivers/mysql/server/options.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/config/config_spelling.h"
#include "drivers/common/document.h"
#include "drivers/common/text.h"
#include "drivers/host/clients.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/quiet.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define VALIDATE_LIMIT_MS 20000
#define MYSQL_FILES       "/var/lib/mysql-files" /* the compiled secure_file_priv of the packages; the server needs it */

#define DURABLE   "acknowledged commits would be lost in a crash"
#define FENCED    "a server must start unable to write"
#define SEMI_SYNC "it is derived from the group's durability"
#define GTIDS     "failover needs every transaction in every binary log, with a GTID"
#define FILES     "mha-dbd reads these files while the server is stopped"
#define NAMES     "replicas are identified by it"

/* The options that may have a slash in a server on a copy. They are no paths, or name what that server needs to read. */
#define SHARED_OPTIONS                                                                                                         \
	"@(basedir|*plugin_@(dir|load*)|lc_messages_dir|character_sets_dir|ssl_*|*key_management*|keyring_*|ft_stopword_file|" \
	"*password*dictionary*|secure_file_priv|innodb_directories|default_time_zone)"

/* The table of docs/mysql.md. Values: NULL, this server has no such option; "", it is written elsewhere or only protected. */
static const struct managed {
	const char *name, *mariadb, *mysql, *reason;
} managed[] = {
        {"read_only", "ON", "ON", FENCED},
        {"super_read_only", NULL, "ON", FENCED},
        {"skip_replica_start", "ON", "ON", "the leader controls the replication topology"},
        {"sync_binlog", "1", "1", DURABLE},
        {"innodb_flush_log_at_trx_commit", "1", "1", DURABLE},
        {"relay_log_recovery", "OFF", "OFF", DURABLE},
        {"relay_log_purge", "ON", "ON", "applied relay logs would fill the disk, and no failover needs them"},
        {"binlog_error_action", NULL, "ABORT_SERVER", DURABLE},
        {"init_rpl_role", "MASTER", NULL, DURABLE}, /* SLAVE makes recovery truncate the log */
        {"log_replica_updates", "ON", "ON", GTIDS},
        {"gtid_strict_mode", "ON", NULL, GTIDS},
        {"gtid_mode", NULL, "ON", GTIDS},
        {"enforce_gtid_consistency", NULL, "ON", GTIDS},
        {"rpl_semi_sync_source_enabled", "OFF", "OFF", SEMI_SYNC},
        {"rpl_semi_sync_replica_enabled", "OFF", "OFF", SEMI_SYNC},
        {"rpl_semi_sync_source_wait_point", "AFTER_SYNC", "AFTER_SYNC", SEMI_SYNC},
        {"rpl_semi_sync_source_wait_no_replica", "ON", "ON", SEMI_SYNC},
        {"rpl_semi_sync_source_timeout", "4294967294", "4294967294", SEMI_SYNC},
        {"rpl_semi_sync_source_wait_for_replica_count", NULL, "", SEMI_SYNC},
        {"transaction_read_only", NULL, "OFF", "replication and CLONE fail if it is on for the whole server"},
        {"replica_net_timeout", "2", "2", "failover times depend on it"},
        {"log_bin_index", "binlog.index", "binlog.index", FILES},
        {"binlog_directory", "", NULL, "name the directory in log_bin"},
        {"binlog_storage_engine", "", NULL, "failover and backups need the binary log in files of its own, outside InnoDB"},
        {"relay_log", "relay", "relay", FILES},
        {"relay_log_index", "relay.index", "relay.index", FILES},
        {"innodb_data_home_dir", "", "", "the database is recognized by ibdata1 in data_dir"},
        {"show_replica_auth_info", "ON", "ON", NAMES},
        {"report_host", "", "", NAMES},
        {"report_port", "", "", NAMES},
        {"report_user", "", "", NAMES},
        {"server_id", "", "", "a server gets a new one at every start"},
        {"bind_address", "", "", "clients connect to the VIP and replicas to the node's address: use *, 0.0.0.0 or ::"},
        {"port", "", "", "it is chosen when the group is created (--port)"},
        {"datadir", "", "", "node.yaml sets it (engines: data_root, or instances: data_dir)"},
        {"socket", "", "", "mha-dbd connects through it"},
        {"pid_file", "", "", "mha-dbd monitors the server process itself"},
};

/* Log files are read whole when a server has stopped, so they are kept small. */
static const struct {
	const char *name, *mariadb, *mysql;
} defaults[] = {
        {"max_binlog_size", "64M", "64M"},
        {"max_relay_log_size", "16M", "16M"},
        {"binlog_row_event_max_size", "256K", "256K"}, /* a replica syncs its relay log after each event */
        {"replicate_annotate_row_events", "OFF", NULL},
        {"slave_parallel_threads", "8", NULL},
        {"slave_parallel_mode", "minimal", NULL}, /* the other modes reorder GTID domains (ADR 0069) */
        {"replica_parallel_workers", NULL, "16"},
        {"replica_preserve_commit_order", NULL, "ON"},          /* the server's default from 8.0.27 */
        {"loose_replica_parallel_type", NULL, "LOGICAL_CLOCK"}, /* the same */
        {"binlog_expire_logs_seconds", "604800", NULL},
        {"binlog_format", "ROW", NULL},
        {"max_user_connections", "2147483647", NULL}, /* like 0, but reserve.c can change it */
        {"ignore_db_dirs", "lost+found", NULL},
        {"tcp_keepalive_time", KEEPALIVE_IDLE_S, NULL},
        {"tcp_keepalive_interval", KEEPALIVE_INTERVAL_S, NULL},
        {"tcp_keepalive_probes", KEEPALIVE_COUNT, NULL},
        {"skip_name_resolve", "ON", "ON"},
        {"log_bin", "binlog", "binlog"},
        {"mysqlx", NULL, "OFF"},
};

static bool is_mariadb(const struct driver_ctx *ctx)
{
	return my_flavour_of(ctx->inst->engine)->is_mariadb;
}

static void replace_word(char *name, const char *word, const char *by)
{
	char rest[OPTION_NAME_SIZE], *at = strstr(name, word);

	if (at == NULL)
		return;
	STR_COPY(rest, at + strlen(word));
	snprintf(at, OPTION_NAME_SIZE - (size_t)(at - name), "%s%s", by, rest);
}

/* The name at the start of an option file's line, as the tables have it. Returns what follows the name. */
static const char *read_name(const char *line, char *ret)
{
	size_t len, i;

	line += strspn(line, " \t");
	if (strncasecmp(line, "loose_", 6) == 0 || strncasecmp(line, "loose-", 6) == 0)
		line += 6;
	len = strcspn(line, "= \t");
	for (i = 0; i < len && i + 1 < OPTION_NAME_SIZE; i++)
		ret[i] = (char)(line[i] == '-' ? '_' : tolower((unsigned char)line[i]));
	ret[i] = '\0';
	replace_word(ret, "master", "source");
	replace_word(ret, "slave", "replica");
	return line + len;
}

static void read_value(const char *rest, char *ret)
{
	size_t len;

	rest += strspn(rest, " \t");
	if (*rest != '=') {
		str_copy(ret, OPTION_VALUE_SIZE, "ON");
		return;
	}
	rest += 1 + strspn(rest + 1, " \t");
	if (*rest == '"' || *rest == '\'') {
		len = strcspn(rest + 1, *rest == '"' ? "\"" : "'");
		rest++;
	} else {
		for (len = strcspn(rest, "#"); len > 0 && isspace((unsigned char)rest[len - 1]);)
			len--;
	}
	snprintf(ret, OPTION_VALUE_SIZE, "%.*s", (int)len, rest);
}

double options_parse_size(const char *value)
{
	static const char suffixes[] = "KMGTPE";
	char *end;
	double size = strtod(value, &end);
	const char *suffix = strchr(suffixes, toupper((unsigned char)*end));

	if (*end != '\0' && suffix != NULL)
		size *= (double)(1ULL << (10 * (suffix - suffixes + 1)));
	return size;
}

void options_split(const char *line, char *ret_name, char *ret_value)
{
	read_value(read_name(line, ret_name), ret_value);
}

bool options_get(const struct driver_ctx *ctx, const char *name, char *ret)
{
	char wanted[OPTION_NAME_SIZE], found[OPTION_NAME_SIZE];

	read_name(name, wanted);
	for (unsigned i = ctx->inst->settings_count; i-- > 0;) {
		const char *rest = read_name(ctx->inst->settings[i], found);

		if (strcmp(found, wanted) == 0) {
			read_value(rest, ret);
			return true;
		}
	}
	for (size_t i = 0; i < countof(defaults); i++) {
		const char *value = is_mariadb(ctx) ? defaults[i].mariadb : defaults[i].mysql;

		read_name(defaults[i].name, found);
		if (value != NULL && strcmp(found, wanted) == 0)
			return str_copy(ret, OPTION_VALUE_SIZE, value);
	}
	return false;
}

static const char *value_of(const struct driver_ctx *ctx, const struct managed *m)
{
	return is_mariadb(ctx) ? m->mariadb : m->mysql;
}

const char *options_reason(const struct driver_ctx *ctx, const char *name)
{
	char wanted[OPTION_NAME_SIZE];

	read_name(name, wanted);
	for (size_t i = 0; i < countof(managed); i++)
		if (value_of(ctx, &managed[i]) != NULL && strcmp(managed[i].name, wanted) == 0)
			return managed[i].reason;
	return NULL;
}

static const char *normal_boolean(const char *value)
{
	if (strcmp(value, "1") == 0 || strcasecmp(value, "true") == 0)
		return "ON";
	return strcmp(value, "0") == 0 || strcasecmp(value, "false") == 0 ? "OFF" : value;
}

static bool is_wildcard(const char *address)
{
	return strcmp(address, "*") == 0 || strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0;
}

void options_list_ignored(const struct driver_ctx *ctx, struct buf *out)
{
	char value[OPTION_VALUE_SIZE];

	for (size_t i = 0; i < countof(managed); i++) {
		const char *ours = value_of(ctx, &managed[i]);

		if (ours != NULL && options_get(ctx, managed[i].name, value) && !is_wildcard(value) &&
		    strcasecmp(normal_boolean(value), normal_boolean(ours)) != 0)
			buf_printf(out, "%s: %s\n", managed[i].name, managed[i].reason);
	}
}

void options_take_scope(const char *document, const char *scope, json_t *settings)
{
	document_add_settings(document, scope, settings);
	json_object_del(settings, "relay_log_purge"); /* managed, but documents of earlier releases must stay valid */
}

void options_resolve_character_set(const struct driver_ctx *ctx, json_t *settings)
{
	const char *given = json_string_value(json_object_get(settings, CHARACTER_SET_OPTION));
	const char *collation = json_string_value(json_object_get(settings, COLLATION_OPTION));
	char value[OPTION_VALUE_SIZE], implied[CHARACTER_SET_SIZE];

	if (given != NULL && strcmp(given, CHARACTER_SET_DEFAULT) != 0)
		return;
	if (collation != NULL && !options_get(ctx, CHARACTER_SET_OPTION, value))
		json_object_set_new(settings, CHARACTER_SET_OPTION, json_string(character_set_of(collation, implied)));
	else if (character_set_is_configured(ctx->inst))
		json_object_del(settings, CHARACTER_SET_OPTION);
}

json_t *options_of_role(const struct driver_ctx *ctx, const char *document, bool is_primary)
{
	char scope[DOCUMENT_SCOPE_SIZE];
	json_t *settings = json_object();

	snprintf(scope, sizeof scope, "node:%s", ctx->cfg->node);
	options_take_scope(document, "all", settings);
	options_take_scope(document, DOCUMENT_PERSISTED, settings);
	options_take_scope(document, is_primary ? "primary" : "replica", settings);
	options_take_scope(document, scope, settings);
	options_resolve_character_set(ctx, settings);
	return settings;
}

static int read_start_settings(const struct driver_ctx *ctx, json_t **ret, struct err *e)
{
	AUTO(buf_done) struct buf document = {};

	TRY(document_read(ctx, "current", &document, e));
	*ret = options_of_role(ctx, document.data, false);
	return ERR_OK;
}

bool options_get_for_replica(const struct driver_ctx *ctx, const char *name, char *ret)
{
	json_auto_t *settings = NULL;

	if (read_start_settings(ctx, &settings, NULL) == ERR_OK && json_object_get(settings, name) != NULL)
		return str_copy(ret, OPTION_VALUE_SIZE, json_string_value(json_object_get(settings, name)));
	return options_get(ctx, name, ret);
}

/* MariaDB's events can write behind read_only. */
bool options_defer_scheduler(const struct driver_ctx *ctx)
{
	char value[OPTION_VALUE_SIZE];

	return is_mariadb(ctx) && options_get_for_replica(ctx, "event_scheduler", value) &&
	       strcasecmp(normal_boolean(value), "ON") == 0;
}

/* Once MySQL has read skip_name_resolve, a later OFF does not turn name resolution on again. */
static bool is_omitted(const struct driver_ctx *ctx, const char *name)
{
	char value[OPTION_VALUE_SIZE];

	return strcmp(name, "skip_name_resolve") == 0 && options_get_for_replica(ctx, name, value) &&
	       strcasecmp(normal_boolean(value), "OFF") == 0;
}

static void add_defaults(const struct driver_ctx *ctx, const char *tmp, struct buf *b)
{
	char mode[OPTION_VALUE_SIZE];

	buf_printf(b, "# Written by mha-dbd at each start: use `settings` in node.yaml.\n[mysqld]\ntmpdir=%s\n", tmp);
	for (size_t i = 0; i < countof(defaults); i++) {
		const char *value = is_mariadb(ctx) ? defaults[i].mariadb : defaults[i].mysql;

		if (value != NULL && !is_omitted(ctx, defaults[i].name))
			buf_printf(b, "%s=%s\n", defaults[i].name, value);
	}
	if (!is_mariadb(ctx) && !file_exists(MYSQL_FILES))
		buf_puts(b, "secure_file_priv=NULL\n");
	/* The audit plugin ignores its two lists of users if it is given both. */
	if (is_mariadb(ctx) && !options_get_for_replica(ctx, "server_audit_incl_users", mode))
		quiet_add_audit_option(ctx, b);
	/* MariaDB's applier inherits the default access mode, and its parallel workers do not run init_slave. */
	if (is_mariadb(ctx) && (options_get(ctx, "transaction_read_only", mode) || options_get(ctx, "tx_read_only", mode)))
		buf_puts(b, "init_slave=SET SESSION TRANSACTION READ WRITE\nslave_parallel_threads=0\n");
}

/* The servers ignore the case of a variable's name in SQL, but not in an option file. */
static void add_settings(const struct driver_ctx *ctx, bool is_scratch, struct buf *b)
{
	char name[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE], implied[CHARACTER_SET_SIZE];

	if (!options_get(ctx, CHARACTER_SET_OPTION, value) && options_get(ctx, COLLATION_OPTION, value))
		buf_printf(b, CHARACTER_SET_OPTION "=%s\n", character_set_of(value, implied));
	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		const char *line = ctx->inst->settings[i], *rest = read_name(line, name);

		if (options_reason(ctx, name) != NULL || is_omitted(ctx, name) ||
		    (is_scratch && (layout_is_option(name) || strcmp(name, "log_error") == 0)))
			continue;
		for (; line < rest; line++)
			buf_printf(b, "%c", tolower((unsigned char)*line));
		buf_printf(b, "%s\n", rest);
	}
	buf_puts(b, "[mysqld]\n");
}

static void add_quoted(const json_t *settings, const char *prefix, struct buf *b)
{
	const char *name;
	json_t *value;

	json_object_foreach((json_t *)(uintptr_t)settings, name, value) {
		if (strcmp(name, "skip_name_resolve") == 0 && strcasecmp(normal_boolean(json_string_value(value)), "OFF") == 0)
			continue; /* see is_omitted */
		buf_printf(b, "%s%s=", prefix, name);
		text_add_quoted(b, '"', '\\', json_string_value(value));
		buf_puts(b, "\n");
	}
}

static void add_managed(const struct driver_ctx *ctx, unsigned server_id, struct buf *b)
{
	char name[OPTION_NAME_SIZE], address[OPTION_VALUE_SIZE], socket[108];

	for (size_t i = 0; i < countof(managed); i++) {
		const char *value = value_of(ctx, &managed[i]);

		STR_COPY(name, managed[i].name);
		if (is_mariadb(ctx)) {
			replace_word(name, "source", "master");
			replace_word(name, "replica", "slave");
		}
		/* MySQL loads no plugins while it initializes a database. */
		if (value != NULL && value[0] != '\0')
			buf_printf(b, "%s%s=%s\n", strncmp(name, "rpl_", 4) == 0 ? "loose_" : "", name, value);
	}
	/* mha-dbd expires the logs (expiry.h). MySQL has this switch from 8.0.29. */
	buf_puts(b, is_mariadb(ctx) ? "binlog_expire_logs_seconds=0\n" : "loose_binlog_expire_logs_auto_purge=OFF\n");
	/* The database may have the former semi-synchronous plugins installed, which exclude their successors. */
	if (!is_mariadb(ctx))
		buf_puts(b, "plugin_load_add=semisync_source.so;semisync_replica.so;mysql_clone.so;auth_socket.so\n"
		            "loose_rpl_semi_sync_master=OFF\nloose_rpl_semi_sync_slave=OFF\n");
	buf_printf(b, "bind_address=%s\ndatadir=%s\nsocket=%s\npid_file=%s/mysql.pid\nport=%u\nserver_id=%u\n",
	           options_get(ctx, "bind_address", address) && is_wildcard(address) ? address : "*", ctx->inst->data_dir,
	           my_socket_path(ctx, socket), ctx->socket_dir, ctx->inst->port, server_id);
	buf_printf(b, "report_host=%s\nreport_port=%u\nreport_user=%s\n", ctx->cfg->address, ctx->inst->port, ctx->cfg->node);
	if (geteuid() == 0)
		buf_puts(b, "user=root\n");
}

/* Two servers with one directory for temporary files delete each other's when they start. */
static int begin_file(const struct driver_ctx *ctx, bool is_scratch, struct buf *b, struct err *e)
{
	char tmp[DRIVER_PATH_SIZE];

	add_defaults(ctx, driver_path(ctx, "tmp", tmp), b);
	add_settings(ctx, is_scratch, b);
	return file_make_dirs(tmp, 0700, e);
}

/* The document was validated on one node only, so an option that this server lacks must not keep it from starting. */
int options_write(struct driver_ctx *ctx, unsigned server_id, struct err *e)
{
	char path[MY_PATH_SIZE], log[OPTION_VALUE_SIZE];
	json_auto_t *settings = NULL;
	AUTO(buf_done) struct buf b = {};

	TRY(read_start_settings(ctx, &settings, e));
	TRY(begin_file(ctx, false, &b, e));
	add_quoted(settings, "loose_", &b);
	if (options_defer_scheduler(ctx))
		buf_puts(&b, "event_scheduler=OFF\n");
	buf_printf(&b, "log_bin=%s\n", layout_binlog(ctx, log));
	add_managed(ctx, server_id, &b);
	TRY(tls_add_options(ctx, &b, e));
	TRY(file_update(driver_path(ctx, MY_CONF, path), b.data, NULL, e));
	return my_write_json(my_run_path(ctx, MY_APPLIED, path), settings, e);
}

/* The binary log and its GTIDs go on for the user's own readers and backups. */
int options_add_standalone(const struct driver_ctx *ctx, struct buf *b, struct err *e)
{
	static const char *const kept[] = {"binlog_expire_logs_seconds", "binlog_format", "skip_name_resolve", "socket",
	                                   "server_id"};
	char value[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf document = {};

	TRY(document_read(ctx, "current", &document, e));
	buf_puts(b, "[mysqld]\n");
	for (size_t i = 0; i < countof(kept); i++)
		if (options_get(ctx, kept[i], value) && !is_omitted(ctx, kept[i]))
			buf_printf(b, "%s=%s\n", kept[i], value);
	if (!is_mariadb(ctx) && !file_exists(MYSQL_FILES))
		buf_puts(b, "secure_file_priv=NULL\n");
	add_settings(ctx, false, b);
	json_auto_t *settings = options_of_role(ctx, document.data, true);
	add_quoted(settings, "loose_", b);
	if (!is_mariadb(ctx))
		buf_puts(b, "plugin_load_add=auth_socket.so\ngtid_mode=ON\nenforce_gtid_consistency=ON\nsuper_read_only=OFF\n");
	buf_printf(b, "log_bin=%s\nlog_bin_index=binlog.index\n", layout_binlog(ctx, value));
	if (!options_get(ctx, "bind_address", value) || !is_wildcard(value))
		STR_COPY(value, "*");
	buf_printf(b, "read_only=OFF\nbind_address=%s\nport=%u\ndatadir=%s\n", value, ctx->inst->port, ctx->inst->data_dir);
	return ERR_OK;
}

int options_write_scratch(struct driver_ctx *ctx, const char *path, const json_t *more, struct err *e)
{
	AUTO(buf_done) struct buf b = {};

	TRY(begin_file(ctx, true, &b, e));
	add_quoted(more, "", &b);
	add_managed(ctx, 1, &b);
	return file_update(path, b.data, NULL, e);
}

static bool may_reach_outside(const char *line)
{
	char name[OPTION_NAME_SIZE];

	return strchr(read_name(line, name), '/') != NULL && fnmatch(SHARED_OPTIONS, name, FNM_EXTMATCH) != 0;
}

int options_write_confined(struct driver_ctx *ctx, const char *path, const json_t *more, struct err *e)
{
	char tmp[DRIVER_PATH_SIZE], *save = NULL;
	AUTO(buf_done) struct buf b = {};
	AUTO(buf_done) struct buf users = {};

	TRY(file_make_dirs(driver_path(ctx, "tmp", tmp), 0700, e));
	add_defaults(ctx, tmp, &b);
	add_settings(ctx, true, &users);
	add_quoted(more, "", &users);
	for (char *line = text_first_line(&users, &save); line != NULL; line = strtok_r(NULL, "\n", &save))
		if (!may_reach_outside(line))
			buf_printf(&b, "%s\n", line);
	add_managed(ctx, 1, &b);
	return file_update(path, b.data, NULL, e);
}

int options_write_bare(struct driver_ctx *ctx, const char *path, const json_t *more, struct err *e)
{
	AUTO(buf_done) struct buf b = {};

	add_defaults(ctx, ".", &b);
	if (!is_mariadb(ctx))
		buf_puts(&b, "replicate_ignore_table=" OPTION_APPLIER_TABLE "\n");
	add_quoted(more, "", &b);
	add_managed(ctx, 1, &b);
	return file_update(path, b.data, NULL, e);
}

/* MariaDB exits with 0 after an invalid option of a storage engine, and both take an invalid Boolean for OFF. */
static int explain(int rc, const char *output, struct err *e)
{
	const char *at = strstr(output, "[ERROR] ");

	if (at == NULL && (at = strstr(output, "': boolean value '")) != NULL)
		while (at > output && at[-1] != '\n' && at[-1] != ']')
			at--;
	if (at == NULL && rc == ERR_IO)
		rc = e->code = ERR_INVAL;
	if (at == NULL)
		return rc;
	while (*(at += strspn(at, " ")) == '[')
		at += strcspn(at, " \n");
	return err_set(e, ERR_INVAL, "%.*s", (int)strcspn(at, "\n"), at);
}

int options_validate(struct driver_ctx *ctx, const json_t *more, struct err *e)
{
	char program[MY_PATH_SIZE], path[DRIVER_PATH_SIZE], conf[MY_PATH_SIZE], data[MY_PATH_SIZE];
	const char *argv[] = {program, conf, data, "--validate-config", NULL, NULL};
	struct tool t = {.argv = argv, .limit_ms = VALIDATE_LIMIT_MS};
	AUTO(buf_done) struct buf output = {};

	TRY(my_find_program(ctx, my_of(ctx)->f->program, program, e));
	if (is_mariadb(ctx)) {
		argv[3] = "--help";
		argv[4] = "--verbose";
	}
	snprintf(data, sizeof data, "--datadir=%s", driver_path(ctx, "tmp", path));
	snprintf(conf, sizeof conf, "--defaults-file=%s", driver_path(ctx, "candidate.cnf", path));
	TRY(options_write_scratch(ctx, path, more, e));
	int rc = tool_run(&t, &output, e);
	TRY(explain(rc, output.data != NULL ? output.data : "", e));
	return file_remove(path, e);
}
