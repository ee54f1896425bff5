/* Turns the options that survey_options.c has found into `settings`. */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/check/access.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/hazards.h"
#include "drivers/mysql/check/startable.h"
#include "drivers/mysql/check/survey_options.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIMIT_MS 60000
#define OFF      "@(0|off|false)"
#define REFUSED                                                                                                                \
	"@(wsrep_on|group_replication_group_name|skip_grant_tables|innodb_force_recovery|innodb_read_only|chroot|ndbcluster|"  \
	"ssl_crl?(path)|binlog_@(storage_engine|directory))"
/* They belong to the service that is replaced, or are covered by the general differences. */
#define UNNEEDED "@(user|daemonize|wsrep_start_position|wsrep_new_cluster|datadir|port|socket|pid_file)"
/* Replicas would be unreachable or incomplete. */
#define DROPPED                                                                                                                \
	"@(skip_networking|@(skip|disable)_@(log_bin|ssl)|binlog_@(do|ignore)_db|*replicate_*_@(db|table)|*_skip_errors)"
#define CREATED_FILES   "@(log_bin|log_bin_index|log_error|*_log_file|log_slow_query_file|*_file_path|*_socket|log_tc)"
#define COPIED_BY_HAND  "@(ssl_@(ca|capath|cert|key)|file_key_management_filename|init_file)"
#define MANAGED_PLUGINS "?(*=)@(semisync_*|mysql_clone.so|auth_socket.so)"
/* Those that the help omits or spells differently. */
#define UNLISTED_DEFAULTS                                                                                                      \
	"@(default_time_zone=system|transaction_isolation=repeatable-read|sql_select_limit=18446744073709551615|"              \
	"sql_@(safe_updates|auto_is_null)=off|@(foreign_key_checks|unique_checks|sql_@(big_selects|notes|quote_show_create))=" \
	"on)"

struct import {
	struct driver_ctx *ctx;
	struct survey *survey;
	struct found_options found;
	MYSQL *server;      /* NULL: it is stopped, or refuses the login */
	struct buf help;    /* lists the options that the program knows without plugins */
	bool has_own_files; /* the option files are this database's, and not only this host's */
};

static void import_done(struct import *m)
{
	mysql_close(m->server);
	found_done(&m->found);
	buf_done(&m->help);
}

static bool matches(const char *text, const char *pattern)
{
	return text != NULL && fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* The program's help ends in a table of the defaults. ret holds OPTION_VALUE_SIZE. */
static bool read_default(const struct import *m, const char *name, char *ret)
{
	char start[OPTION_NAME_SIZE + 4];
	const char *row;

	snprintf(start, sizeof start, "\n%s  ", name);
	row = strstr(m->help.data, start);
	if (row == NULL)
		return false;
	row += strlen(start);
	row += strspn(row, " ");
	snprintf(ret, OPTION_VALUE_SIZE, "%.*s", (int)strcspn(row, "\n"), row);
	return true;
}

/* --- the running server --- */

/* The packages let root or the server's OS user log in through the socket without a password. */
static int log_in(const struct import *m, MYSQL **ret, struct err *e)
{
	struct call_address to = {.socket = found_get(&m->found, "socket"), .user = "root"};
	char built_in[OPTION_VALUE_SIZE];
	int rc;

	if (to.socket == NULL && !read_default(m, "socket", built_in))
		return err_set(e, ERR_NOTFOUND, "its options name no socket");
	if (to.socket == NULL)
		to.socket = built_in;
	if (seteuid(0) != 0)
		return err_sys(e, errno, "could not become root");
	rc = my_open(&to, MY_STATEMENT_MS, ret, e);
	if (seteuid(getuid()) != 0)
		abort();
	to.user = my_of(m->ctx)->user;
	return rc == ERR_OK ? rc : my_open(&to, MY_STATEMENT_MS, ret, NULL);
}

static int refuse_replica(const struct import *m, MYSQL *conn, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	const char *sql = my_of(m->ctx)->f->is_mariadb ? "SHOW ALL SLAVES STATUS" : "SHOW REPLICA STATUS";

	if (my_run(conn, sql, LIMIT_MS, &r, NULL) == ERR_OK && mysql_num_rows(r) > 0)
		return err_set(e, ERR_REFUSED,
		               "it is a replica of another server: adopt that one, or run STOP REPLICA and RESET REPLICA ALL");
	return ERR_OK;
}

/* Sets m->server. */
static int read_running(struct import *m, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	AUTO(buf_done) struct buf dir = {};

	TRY(log_in(m, &conn, e));
	TRY(my_text(conn, "SELECT @@datadir", LIMIT_MS, &dir, e));
	if (dir.len == 0 || survey_inside(m->ctx, dir.data) == NULL)
		return ERR_REFUSED;
	TRY(found_add_running(m->ctx, conn, m->survey, &m->found, e));
	m->server = conn;
	conn = NULL;
	return ERR_OK;
}

static int ask_server(struct import *m, struct err *e)
{
	struct err why = {.text = "another server answers at its socket"};
	struct survey *s = m->survey;

	if (read_running(m, &why) != ERR_OK) {
		survey_add(s, s->differences, "changes made with SET GLOBAL are lost, because they could not be read: %s",
		           why.text);
		return ERR_OK;
	}
	TRY(refuse_replica(m, m->server, e));
	TRY(hazards_check_restart(m->server, e));
	hazards_survey(m->server, s);
	return ERR_OK;
}

/* --- one option --- */

static int read_help(struct import *m, struct err *e)
{
	char program[MY_PATH_SIZE], data[MY_PATH_SIZE];
	const char *argv[] = {program, "--no-defaults", data, "--verbose", "--help", NULL};
	const struct tool t = {.argv = argv, .limit_ms = LIMIT_MS};

	TRY(my_find_program(m->ctx, my_of(m->ctx)->f->program, program, e));
	snprintf(data, sizeof data, "--datadir=%s", m->ctx->state_dir);
	buf_puts(&m->help, "");
	TRY(tool_run(&t, &m->help, e));
	for (char *at = m->help.data; (at = strchr(at, '-')) != NULL;)
		*at = '_';
	return ERR_OK;
}

static bool is_built_in(const struct import *m, const char *name)
{
	char word[OPTION_NAME_SIZE + 4];

	if (matches(name, "*.key_@(buffer|cache)_*"))
		return true; /* of a named key cache */
	snprintf(word, sizeof word, " __%s", name);
	return strstr(m->help.data, word) != NULL;
}

/* MySQL 8.0 reports a variable as changed once any session has set its own value. */
static bool is_unchanged(const struct import *m, const struct found_option *o)
{
	char text[OPTION_NAME_SIZE + OPTION_VALUE_SIZE];

	if (!o->is_variable || my_of(m->ctx)->f->is_mariadb || options_get(m->ctx, o->name, text))
		return false;
	for (const struct found_option *earlier = m->found.list; earlier < o; earlier++)
		if (strstr(earlier->name, o->name) != NULL) /* also as skip_NAME */
			return false;
	snprintf(text, sizeof text, "%s=%s", o->name, o->value);
	if (matches(text, UNLISTED_DEFAULTS))
		return true;
	if (!read_default(m, o->name, text))
		return false;
	if (matches(text, "@(true|false)"))
		return matches(text, OFF) == matches(o->value, OFF);
	return strcmp(text, o->value) == 0;
}

/* The options of a plugin that is installed in the database are unknown to temporary servers, so they are loose. */
static void add_setting(const struct import *m, const struct found_option *o, const char *value)
{
	bool is_quoted = value[0] == '\0' || strpbrk(value, " \t\n#\"'\\") != NULL;
	AUTO(buf_done) struct buf line = {};

	buf_printf(&line, "%s%s", o->is_loose || !is_built_in(m, o->name) ? "loose_" : "", o->name);
	if (o->has_value) {
		buf_puts(&line, is_quoted ? "=\"" : "=");
		for (; *value != '\0'; value++) {
			if (strchr("\n\"\\", *value) != NULL)
				buf_puts(&line, "\\");
			buf_add(&line, *value == '\n' ? "n" : value, 1);
		}
		buf_puts(&line, is_quoted ? "\"" : "");
	}
	survey_add(m->survey, m->survey->settings, "%s", line.data);
}

static void add_plugins(const struct import *m, const struct found_option *o)
{
	AUTO(free_local) char *copy = mem_strdup(o->value);
	char *rest = copy, *plugin;
	AUTO(buf_done) struct buf kept = {};

	while ((plugin = strsep(&rest, ";")) != NULL)
		if (!matches(plugin, MANAGED_PLUGINS))
			buf_printf(&kept, ";%s", plugin);
	if (kept.len > 0)
		add_setting(m, o, kept.data + 1);
}

/* What the server creates in the data directory follows that directory. Every other path is the same on all hosts. */
static void add_path(const struct import *m, const struct found_option *o)
{
	char path[PATH_MAX], relative[PATH_MAX], *rest = path;
	bool is_created = matches(o->name, CREATED_FILES);
	const char *inside;

	if (o->value[0] == '/')
		STR_COPY(path, o->value);
	else
		snprintf(path, sizeof path, "%s/%s", m->ctx->inst->data_dir, o->value + (matches(o->value, "./*") ? 2 : 0));
	inside = survey_inside(m->ctx, path);
	if (inside != NULL && (layout_is_option(o->name) || (is_created && strchr(inside, '/') == NULL))) {
		snprintf(relative, sizeof relative, "./%s", inside);
		add_setting(m, o, relative);
	} else if (!m->has_own_files && (is_created || layout_is_option(o->name))) {
		survey_add(m->survey, m->survey->differences, "%s is not carried over: it is another database's", o->name);
	} else {
		add_setting(m, o, path);
		if (is_created)
			survey_require_parent(m->survey, path);
		while (!is_created && rest != NULL)
			survey_require(m->survey, strsep(&rest, ":;"));
	}
}

static bool is_path(const struct found_option *o)
{
	if (matches(o->name, COPIED_BY_HAND))
		return o->value[0] != '\0';
	if (matches(o->name, CREATED_FILES))
		return strchr(o->value, '/') != NULL;
	return matches(o->value, "/[!*]*");
}

static bool is_standard_index(const struct import *m, const char *index)
{
	const char *log = found_get(&m->found, "log_bin");

	return log != NULL && strncmp(index, log, strlen(log)) == 0 && strcmp(index + strlen(log), ".index") == 0;
}

static void report_managed(const struct import *m, const struct found_option *o)
{
	char line[OPTION_NAME_SIZE + OPTION_VALUE_SIZE], *lines[] = {line};
	struct config_instance alone = *m->ctx->inst;
	struct driver_ctx ctx = *m->ctx;
	AUTO(buf_done) struct buf ignored = {};

	snprintf(line, sizeof line, "%s=%s", o->name, o->value);
	alone.settings = lines;
	alone.settings_count = 1;
	ctx.inst = &alone;
	options_list_ignored(&ctx, &ignored);
	if (ignored.len > 0 && matches(o->name, "bind_address"))
		survey_add(m->survey, m->survey->differences, "%s is replaced by listen.allow", line);
	else if (ignored.len > 0)
		survey_add(m->survey, m->survey->differences, "%s is replaced: %s", line, options_reason(&ctx, o->name));
	else if (matches(o->name, "?(super_)read_only"))
		survey_add(m->survey, m->survey->differences, "%s is replaced: the primary accepts writes", line);
	else if (matches(o->name, "bind_address"))
		add_setting(m, o, o->value);
}

static int carry(const struct import *m, const struct found_option *o, struct err *e)
{
	bool is_last = found_get(&m->found, o->name) == o->value, is_off = matches(o->value, OFF) || o->value[0] == '\0';
	struct survey *s = m->survey;

	if (matches(o->name, REFUSED) && is_last && !is_off)
		return err_set(e, ERR_REFUSED, "a server with the option %s cannot be managed: remove the option", o->name);
	if (matches(o->name, UNNEEDED) || (is_off && matches(o->name, "@(max_user_connections|log_bin)")))
		return ERR_OK;
	if (is_unchanged(m, o) || (matches(o->name, "basedir") && matches(o->value, "/usr?(/)")))
		return ERR_OK;
	if (matches(o->name, "init_file") && is_last && !is_off)
		survey_add(s, s->differences, "init_file also runs on the replicas, so it must not write to the binary log");
	if (matches(o->name, "sync_relay_log") && is_last && !matches(o->value, "1"))
		survey_add(s, s->differences, "sync_relay_log=%s is kept: a replica that loses power can lose the last commits",
		           o->value);
	if (matches(o->name, "@(ssl|tls_version)") && is_off) {
		survey_add(s, s->differences, "%s is not carried over: replication uses TLS", o->name);
	} else if (matches(o->name, DROPPED)) {
		if (is_last && !is_off)
			survey_add(s, s->differences, "%s is not carried over: replication would be incomplete or impossible",
			           o->name);
	} else if (options_reason(m->ctx, o->name) != NULL &&
	           (!matches(o->name, "log_bin_index") || is_standard_index(m, o->value))) {
		if (is_last)
			report_managed(m, o);
	} else if (matches(o->name, "plugin_load?(_add)") && !my_of(m->ctx)->f->is_mariadb) {
		add_plugins(m, o);
	} else if (is_path(o)) {
		if (is_last)
			add_path(m, o);
	} else {
		if (o->is_variable && is_last && !is_built_in(m, o->name))
			survey_add(s, s->differences, "%s returns to its default, unless it belongs to a plugin", o->name);
		if (matches(o->value, "FILE:/*"))
			survey_require(s, o->value + strlen("FILE:"));
		add_setting(m, o, o->value);
	}
	return ERR_OK;
}

/* --- where it listens, and which accounts can log in by TCP --- */

enum { NAME, HOST, HAS_CREDENTIAL };

/* A credential is a password, a client certificate, or a plugin that asks another system. MariaDB's further methods are in
 * auth_or, where {} stands for the account's main one. Its ed25519 stores a key for the empty password too. */
#define PLUGIN "COALESCE(JSON_VALUE(priv, '$.plugin'), '')"
#define SECRET "COALESCE(JSON_VALUE(priv, '$.authentication_string'), '')"
#define OTHERS "REPLACE(COALESCE(JSON_EXTRACT(priv, '$.auth_or'), ''), ' ', '')"
static const char mariadb_logins_sql[] =
        "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)), host, COALESCE(JSON_VALUE(priv, '$.ssl_type'), 0) > 1 OR "
        "((" SECRET " NOT IN ('', '4LH+dBF+G5W2CKTyId8xR3SyDqZoQjUNUVNxx8aWbG4') OR " PLUGIN
        " IN ('unix_socket', 'pam', 'gssapi')) AND " OTHERS
        " NOT REGEXP '_password\"(,\"authentication_string\":\"\")?[}]') FROM mysql.global_priv WHERE host <> '' AND "
        "COALESCE(JSON_VALUE(priv, '$.account_locked'), '0') NOT IN ('1', 'true') AND "
        "(" PLUGIN " <> 'unix_socket' OR " OTHERS " <> '') ORDER BY 1";
static const char mysql_logins_sql[] =
        "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)), host, ssl_type IN ('X509', 'SPECIFIED') OR "
        "COALESCE(authentication_string, '') <> '' OR plugin LIKE 'authentication%' FROM mysql.user WHERE "
        "account_locked = 'N' AND plugin NOT IN ('auth_socket', 'mysql_no_login') ORDER BY 1";

/* Then every OS user can already use the accounts for localhost. */
static bool has_public_socket(MYSQL *server)
{
	AUTO(buf_done) struct buf path = {};
	struct stat st;
	bool is_public = my_text(server, "SELECT @@socket", LIMIT_MS, &path, NULL) == ERR_OK && path.len > 0;

	for (char *at = path.data; is_public && strcmp(at, "/") != 0; at = dirname(at))
		is_public = at[0] == '/' && stat(at, &st) == 0 && (st.st_mode & S_IXOTH) != 0;
	return is_public;
}

/* Fills s->listen, and s->logins if the accounts can be read. server: NULL if there is no connection. */
static void add_logins(struct driver_ctx *ctx, MYSQL *server, const struct found_options *f, struct survey *s)
{
	const char *skip = found_get(f, "skip_networking"), *bind = found_get(f, "bind_address");
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	/* A managed server keeps ::, whichever families that means to it. */
	if (skip == NULL || fnmatch("@(0|off|false)", skip, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
		survey_add_listen(s, bind == NULL || bind[0] == '\0' || strcmp(bind, "::") == 0 ? "*" : bind);
	if (server == NULL ||
	    my_run(server, my_of(ctx)->f->is_mariadb ? mariadb_logins_sql : mysql_logins_sql, LIMIT_MS, &r, NULL) != ERR_OK)
		return;
	bool is_public = has_public_socket(server);
	s->logins = json_array();
	while ((row = mysql_fetch_row(r)) != NULL)
		if (!is_public || strcmp(row[HOST], "localhost") != 0)
			survey_add_login(s, row[NAME], my_access_is_local(row[HOST]), row[HAS_CREDENTIAL][0] == '1');
}

/* --- what no option says --- */

/* A log without a name is named after the host or the pid file. */
static void keep_binlog_name(const struct import *m)
{
	char pattern[MY_PATH_SIZE];
	AUTO(globfree) glob_t found = {};

	snprintf(pattern, sizeof pattern, "%s/*-bin.index", m->ctx->inst->data_dir);
	if (glob(pattern, 0, NULL, &found) == 0) {
		for (size_t i = 0; i < found.gl_pathc; i++) {
			const char *name = strrchr(found.gl_pathv[i], '/') + 1;

			if (!matches(name, "*-relay-bin.index"))
				survey_add(m->survey, m->survey->settings, "log_bin=%.*s", (int)strcspn(name, "."), name);
		}
	}
}

/* The server's default time zone is that of its host, and the other hosts may have another. */
static void keep_time_zone(const struct import *m)
{
	const char *option = found_get(&m->found, "default_time_zone");
	char link[PATH_MAX];
	const char *zone = survey_find_host_zone(link);

	if ((option == NULL || matches(option, "system")) && survey_variable(m->survey, "TZ") == NULL && zone != nullptr)
		survey_add(m->survey, m->survey->environment, "TZ=%s", zone);
}

/* The defaults of mha4rdb must not lock accounts out or delete existing logs. The others are reported. */
static void keep_defaults(const struct import *m)
{
	static const char *const reported[] = {"binlog_format", "max_binlog_size", "mysqlx"};
	const struct found_options *f = &m->found;
	bool is_mariadb = my_of(m->ctx)->f->is_mariadb;
	struct survey *s = m->survey;
	char value[OPTION_VALUE_SIZE];

	if (found_get(f, "skip_name_resolve") == NULL)
		survey_add(s, s->settings, "skip_name_resolve=OFF");
	if (is_mariadb && found_get(f, "log_bin") == NULL)
		survey_add(s, s->differences, "log_bin is on, which takes disk space");
	else if (is_mariadb && found_get(f, "expire_logs_days") == NULL && found_get(f, "binlog_expire_logs_seconds") == NULL)
		survey_add(s, s->settings, "binlog_expire_logs_seconds=0");
	/* With a binary log, creating a function or trigger would need further privileges. */
	if (found_get(f, "log_bin_trust_function_creators") == NULL && found_get(f, "log_bin") == NULL &&
	    (is_mariadb || found_get(f, "skip_log_bin") != NULL || found_get(f, "disable_log_bin") != NULL))
		survey_add(s, s->settings, "log_bin_trust_function_creators=ON");
	if (matches(found_get(f, "log_bin"), "?(on)"))
		keep_binlog_name(m);
	keep_time_zone(m);
	if (found_get(f, "tmpdir") == NULL)
		survey_add(s, s->differences, "tmpdir is below %s", m->ctx->cfg->state_dir);
	for (size_t i = 0; i < countof(reported); i++)
		if (found_get(f, reported[i]) == NULL && options_get(m->ctx, reported[i], value))
			survey_add(s, s->differences, "%s is %s", reported[i], value);
	survey_add(s, s->differences, "sync_binlog and %s are on",
	           is_mariadb ? "gtid_strict_mode" : "enforce_gtid_consistency");
	survey_add(s, s->differences,
	           "the Unix socket moves to %s, which only root and %s can use; other local clients need TCP",
	           m->ctx->socket_dir, my_of(m->ctx)->user);
	survey_add(s, s->differences, "the options move to `settings` in node.yaml; option files are not read");
}

static int import_options(struct import *m, struct err *e)
{
	struct survey *s = m->survey;

	TRY(found_add_startup(m->ctx, s, &m->found, e));
	TRY(version_check(m->ctx, e));
	TRY(read_help(m, e));
	if (s->pid != 0)
		TRY(ask_server(m, e));
	const char *dir = found_get(&m->found, "datadir");
	m->has_own_files = s->pid != 0 || matches(survey_inside(m->ctx, dir != NULL ? dir : "/var/lib/mysql"), "");
	if (!m->has_own_files)
		survey_add(s, s->differences,
		           "it gets the options of this host's default server; to keep others, start it first");
	else if (found_get(&m->found, "port") != NULL && !matches(found_get(&m->found, "port"), "0"))
		s->port = (unsigned)strtoul(found_get(&m->found, "port"), NULL, 10);
	for (size_t i = 0; i < m->found.count; i++)
		TRY(carry(m, &m->found.list[i], e));
	keep_defaults(m);
	add_logins(m->ctx, m->server, &m->found, s);
	external_tables_survey(m->ctx, s);
	TRY(survey_apply(s, m->ctx, e));
	return hazards_check_adoption(m->ctx, e);
}

/* The option files may have been edited since the server was started. */
static int check_start(const struct import *m, struct err *e)
{
	struct err why = ERR_INIT;

	if (startable_check(m->ctx, m->server, NULL, &why) == ERR_INVAL || my_trial(m->ctx, m->server, NULL, &why) == ERR_INVAL)
		return err_set(e, ERR_REFUSED, "the server would not start with its current options: %.300s", why.text);
	return ERR_OK;
}

/* MHA promotes with SET GLOBAL read_only=0, so a restart alone may leave its primary read-only. */
static int restore_globals(const struct import *m, struct err *e)
{
	const json_t *statements = m->survey->to_restore;
	int rc = ERR_OK;

	if (m->server == NULL)
		return err_set(e, ERR_UNREACHABLE, "could not log in to the server");
	for (size_t i = 0; i < json_array_size(statements); i++)
		if (my_run(m->server, json_string_value(json_array_get(statements, i)), LIMIT_MS, NULL, e) != ERR_OK)
			rc = e->code;
	return rc;
}

int my_survey(struct driver_ctx *ctx, struct survey *s, struct err *e)
{
	AUTO(import_done) struct import m = {.ctx = ctx, .survey = s};
	int rc = import_options(&m, e);

	if (s->to_restore != NULL)
		return restore_globals(&m, e);
	TRY(rc);
	return check_start(&m, e);
}
