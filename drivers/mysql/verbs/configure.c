/* These servers do not reread their option file, so changes are applied with SET GLOBAL. MY_APPLIED has the document's settings
 * that are in effect; whatever differs from it and cannot be set is waiting for a restart. */
#include "core/base/try.h"
#include "core/config/config_spelling.h"
#include "core/config/replication_auth.h"
#include "drivers/common/document.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/startable.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/expiry.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <ctype.h>
#include <fnmatch.h>
#include <mysqld_error.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define CONF_MAX (1 << 20)

/* SET takes no size suffixes, and no quotes around numbers. Returns false for other values. */
static bool add_unquoted(const char *value, struct buf *sql)
{
	static const char suffixes[] = "KMGTP";
	size_t digits = strspn(value, "0123456789");
	const char *suffix = value[digits] != '\0' ? strchr(suffixes, toupper((unsigned char)value[digits])) : NULL;
	char *end;

	if (digits > 0 && suffix != NULL && value[digits + 1] == '\0') {
		buf_printf(sql, "%llu", strtoull(value, NULL, 10) << (10 * (suffix - suffixes + 1)));
		return true;
	}
	(void)strtod(value, &end);
	if ((end == value || *end != '\0' || value[strspn(value, "-.0123456789")] != '\0') && strcasecmp(value, "true") != 0 &&
	    strcasecmp(value, "false") != 0)
		return false;
	buf_puts(sql, value);
	return true;
}

static unsigned last_error(struct driver_ctx *ctx)
{
	return my_of(ctx)->conn != NULL ? mysql_errno(my_of(ctx)->conn) : 0;
}

/* value NULL: the server's default. */
static int set_variable(struct driver_ctx *ctx, const char *scope, const char *name, const char *value, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SET %s %s=%s", scope, persisted_variable_of(name), value == NULL ? "DEFAULT" : "");
	size_t start = sql.len;
	if (value == NULL || add_unquoted(value, &sql)) {
		int rc = my_query(ctx, sql.data, MY_QUERY_MS, NULL, e);

		if (value == NULL || rc != ERR_SQL || last_error(ctx) != ER_WRONG_TYPE_FOR_VAR)
			return rc;
	}
	sql.len = start;
	my_add_literal(&sql, value);
	return my_query(ctx, sql.data, MY_QUERY_MS, NULL, e);
}

/* After the DBA's SET PERSIST_ONLY the running value is to stay. *ret_is_running: it was SET PERSIST. */
static bool is_persisted_here(struct driver_ctx *ctx, const char *name, const json_t *wanted, bool *ret_is_running)
{
	json_auto_t *entries = json_object();
	AUTO(buf_done) struct buf sql = {};
	long long count = 0;

	if (!persisted_read(ctx, entries) || !json_equal(wanted, json_object_get(entries, name)))
		return false;
	buf_puts(&sql, "SELECT COUNT(*) FROM performance_schema.global_variables WHERE variable_name = ");
	my_add_literal(&sql, persisted_variable_of(name));
	buf_puts(&sql, " AND variable_value = ");
	my_add_literal(&sql, json_string_value(wanted));
	bool is_known = my_query_number(ctx, sql.data, &count, nullptr) == ERR_OK;

	*ret_is_running = count > 0;
	return is_known;
}

/* ERR_SQL: the value takes effect at the next start. */
static int set_running(struct driver_ctx *ctx, const char *name, const json_t *wanted, const json_t *applied)
{
	bool is_ours = strcasecmp(name, RELAY_SYNC_OPTION) == 0; /* the maintenance worker applies it */
	char fallback[OPTION_VALUE_SIZE];
	bool is_running = false;

	if (expiry_is_option(ctx, name))
		TRY(expiry_is_ours(ctx, &is_ours, NULL));
	if (is_ours)
		return ERR_OK;
	if (!json_is_null(json_object_get(applied, name)) && is_persisted_here(ctx, name, wanted, &is_running))
		return is_running ? ERR_OK : ERR_SQL;
	const char *value = json_string_value(wanted);
	if (wanted == NULL && options_get(ctx, name, fallback))
		value = fallback;
	if (value == NULL && strcmp(name, "default_time_zone") == 0)
		value = "SYSTEM"; /* DEFAULT is the zone with which the server was started */
	return set_variable(ctx, "GLOBAL", name, value, NULL);
}

/* A variable that the server refuses to change now, or an option that is no variable, takes effect at the next start. */
static int change(struct driver_ctx *ctx, const char *name, json_t *wanted, json_t *applied, struct buf *pending)
{
	int rc = set_running(ctx, name, wanted, applied);

	if (rc == ERR_SQL) {
		buf_printf(pending, "%s%s", pending->len > 0 ? ", " : "", name);
		return ERR_OK;
	}
	TRY(rc);
	if (wanted != NULL)
		json_object_set(applied, name, wanted);
	else
		json_object_del(applied, name);
	return ERR_OK;
}

static bool is_applied(const char *name, const json_t *wanted, const json_t *applied)
{
	const json_t *value = json_object_get(wanted, name), *present = json_object_get(applied, name);

	return value == present || json_equal(value, present);
}

/* DEFAULT is the character set with which the server was started, so only a restart removes that one. */
static bool needs_restart_to_unset(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE], value[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf conf = {};
	bool was_set = file_read_tail(driver_path(ctx, MY_CONF, path), CONF_MAX, &conf, NULL) == ERR_OK && conf.len > 0 &&
	               strstr(conf.data, CHARACTER_SET_OPTION) != NULL;

	return was_set && !character_set_is_configured(ctx->inst) && !options_get_for_replica(ctx, CHARACTER_SET_OPTION, value);
}

/* Setting either variable changes the other, so both are set, and the collation last. */
static int change_character_set(struct driver_ctx *ctx, json_t *wanted, json_t *applied, struct buf *pending)
{
	json_t *character_set = json_object_get(wanted, CHARACTER_SET_OPTION);
	json_t *collation = json_object_get(wanted, COLLATION_OPTION);
	char fallback[OPTION_VALUE_SIZE];

	if (is_applied(CHARACTER_SET_OPTION, wanted, applied) && is_applied(COLLATION_OPTION, wanted, applied))
		return ERR_OK;
	if (character_set == NULL && needs_restart_to_unset(ctx)) {
		buf_printf(pending, "%s" CHARACTER_SET_OPTION, pending->len > 0 ? ", " : "");
		return ERR_OK;
	}
	json_object_set_new(applied, COLLATION_OPTION, json_null()); /* unknown if this is interrupted */
	TRY(change(ctx, CHARACTER_SET_OPTION, character_set, applied, pending));
	if (collation != NULL || options_get(ctx, COLLATION_OPTION, fallback))
		return change(ctx, COLLATION_OPTION, collation, applied, pending);
	json_object_del(applied, COLLATION_OPTION);
	return ERR_OK;
}

static int apply_settings(struct driver_ctx *ctx, json_t *wanted, struct buf *pending, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
	json_t *value;
	const char *name;
	int rc = ERR_OK;

	if (applied == NULL)
		applied = json_object();
	json_auto_t *names = json_copy(applied);
	json_object_update(names, wanted);
	if (json_object_del(names, COLLATION_OPTION) == 0)
		json_object_set_new(names, CHARACTER_SET_OPTION, json_null());
	json_object_foreach(names, name, value) {
		if (strcmp(name, CHARACTER_SET_OPTION) == 0)
			rc = change_character_set(ctx, wanted, applied, pending);
		else if (!is_applied(name, wanted, applied))
			rc = change(ctx, name, json_object_get(wanted, name), applied, pending);
		if (rc == ERR_OK)
			continue;
		err_set(e, (enum err_code)rc, "the server did not answer SET GLOBAL %s", name);
		break;
	}
	int saved = my_write_json(path, applied, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? saved : rc;
}

static int apply_running(struct driver_ctx *ctx, const char *document, struct dbd_report *ret, struct buf *pending,
                         struct err *e)
{
	bool is_primary;

	TRY(my_is_primary(ctx, &is_primary, e));
	TRY(persisted_sync(ctx, is_primary, e));
	json_auto_t *wanted = options_of_role(ctx, document, is_primary);
	TRY(apply_settings(ctx, wanted, pending, e));
	return tls_configure(ctx, ret, pending, e);
}

/* A stopped server needs nothing: every start writes the option file. */
int configure_apply(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	AUTO(buf_done) struct buf document = {};

	TRY(document_read(ctx, "current", &document, e));
	if (ctx->server_pid != 0) {
		AUTO(buf_done) struct buf pending = {};
		int rc = apply_running(ctx, document.data, ret, &pending, e);

		ret->is_restart_pending = pending.len > 0;
		if (pending.len > 0)
			STR_COPY(ret->config_text, pending.data);
		TRY(rc);
	} else {
		tls_report_stopped(ctx, ret);
	}
	ret->config_version = document_version(document.data);
	return ERR_OK;
}

static int check_kinds(const struct driver_ctx *ctx, const char *document, const char *scope, struct err *e)
{
	static const char *const kinds[] = {"hba", "slot", "delay"};
	AUTO(buf_done) struct buf found = {};

	for (size_t i = 0; i < countof(kinds); i++) {
		document_pick(document, scope, kinds[i], &found);
		if (found.len > 0)
			return err_set(e, ERR_REFUSED, "%s is not supported with %s: remove it from the document%s", kinds[i],
			               ctx->inst->engine, strcmp(kinds[i], "delay") == 0 ? ", and see docs/mysql.md" : "");
	}
	return ERR_OK;
}

static int check_name(const struct driver_ctx *ctx, const char *name, struct err *e)
{
	const char *reason = options_reason(ctx, name);

	if (reason != NULL)
		return err_set(e, ERR_REFUSED, "%s is managed by mha4rdb: %s", name, reason);
	if (layout_is_option(name) || tls_is_option(name) || strcmp(name, "user") == 0)
		return err_set(e, ERR_REFUSED, "%s belongs to a host: put it in `settings` in node.yaml", name);
	if (strncmp(name, "loose_", 6) == 0)
		return err_set(e, ERR_REFUSED, "%s cannot be set in the group configuration: leave out the prefix loose", name);
	if (strstr(name, "skip_log_bin") != NULL || strstr(name, "disable_log_bin") != NULL ||
	    strcmp(name, "skip_networking") == 0 || strcmp(name, "skip_grant_tables") == 0)
		return err_set(e, ERR_REFUSED, "%s cannot be set in the group configuration", name);
	return ERR_OK;
}

/* The setting has no exception for replicas. */
static int check_transport(const struct driver_ctx *ctx, const char *name, const char *value, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (strcmp(name, "require_secure_transport") != 0 || fnmatch("@(on|true|1)", value, FNM_EXTMATCH | FNM_CASEFOLD) != 0 ||
	    tls_certificate(ctx, path) != NULL || my_is_encrypted(ctx))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "%s would lock out the replicas: first run `mha-shell group policy %s %s=required`",
	               name, ctx->inst->group, REPLICATION_AUTH_POLICY);
}

/* Changes nothing. ER_INCORRECT_GLOBAL_LOCAL_VAR: the variable is read-only. */
static bool needs_restart(struct driver_ctx *ctx, const char *name)
{
	char sql[2 * OPTION_NAME_SIZE + 32];

	if (expiry_is_option(ctx, name))
		return false; /* any SET would put the server in charge of it */
	snprintf(sql, sizeof sql, "SET GLOBAL %.63s=@@global.%.63s", name, name);
	return my_has_started(ctx) && my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) == ERR_SQL &&
	       last_error(ctx) == ER_INCORRECT_GLOBAL_LOCAL_VAR;
}

/* A running server would overwrite an edit of the file. ERR_SQL is for a variable that it lacks, such as a component's. */
static int persist(struct driver_ctx *ctx, const char *name, const json_t *value, struct err *e)
{
	char sql[OPTION_NAME_SIZE + 32];

	if (json_is_string(value))
		return set_variable(ctx, "PERSIST_ONLY", name, json_string_value(value), e);
	snprintf(sql, sizeof sql, "RESET PERSIST IF EXISTS `%.64s`", persisted_variable_of(name));
	return my_query(ctx, sql, MY_QUERY_MS, nullptr, e);
}

/* A stopped server gets the new values from its option file. A running one gets them from apply_settings, for which they become
 * unknown: a statement that is being reverted may have changed them. */
static int write_persisted(struct driver_ctx *ctx, json_t *changes, struct err *e)
{
	char path[MY_PATH_SIZE];
	const char *name;
	json_t *value;

	if (ctx->server_pid == 0)
		return persisted_remove(ctx, changes, e);
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, nullptr);

	if (applied == nullptr)
		applied = json_object();
	json_object_foreach(changes, name, value) {
		if (!needs_restart(ctx, name))
			json_object_set_new(applied, name, json_null());
	}
	TRY(my_write_json(path, applied, e));
	json_object_foreach(changes, name, value) {
		int rc = persist(ctx, name, value, e);

		if (rc != ERR_SQL)
			TRY(rc);
	}
	return ERR_OK;
}

const struct persisted_steps my_persisted_steps = {.file = PERSISTED_FILE, .read = persisted_read, .write = write_persisted};

/* The program does not know the variables of plugins and components that are installed in the database. */
static bool is_installed(struct driver_ctx *ctx, const char *name)
{
	char sql[384];
	long long count = 0;

	snprintf(sql, sizeof sql,
	         "SELECT COUNT(*) + (LOCATE('.', '%.63s') > 0), @@global.%.63s FROM information_schema.plugins WHERE "
	         "plugin_library IS NOT NULL AND LOCATE(LOWER(plugin_name), '%.63s') = 1",
	         name, name, name);
	return my_has_started(ctx) && my_query_number(ctx, sql, &count, NULL) == ERR_OK && count > 0;
}

/* The option parser takes any word that begins with a size suffix for 0, and an unknown Boolean for OFF. */
static int check_type(struct driver_ctx *ctx, const char *name, const char *value, struct err *e)
{
	char sql[OPTION_NAME_SIZE + 32], *end;
	AUTO(mysql_free_result_local) MYSQL_RES *result = NULL;

	snprintf(sql, sizeof sql, "SELECT @@global.%.63s", name);
	if (!my_has_started(ctx) || my_query(ctx, sql, MY_QUERY_MS, &result, NULL) != ERR_OK || result == NULL)
		return ERR_OK;
	const MYSQL_FIELD *field = mysql_fetch_field(result);
	bool is_number = field->type == MYSQL_TYPE_LONGLONG;
	bool is_boolean = is_number && field->length == 1;
	if (is_boolean && fnmatch("?(on|off|true|false|1|0)", value, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
		return err_set(e, ERR_INVAL, "invalid value \"%.60s\" for %s: use ON or OFF", value, name);
	(void)strtoll(value, &end, 10);
	if (is_number && !is_boolean && (end == value || fnmatch("?([kmgtpe]?(b|ib))", end, FNM_EXTMATCH | FNM_CASEFOLD) != 0))
		return err_set(e, ERR_INVAL, "invalid value \"%.60s\" for %s: use an integer, such as 200 or 64M", value, name);
	return ERR_OK;
}

static int try_scope(struct driver_ctx *ctx, const char *document, const char *scope, struct err *e)
{
	json_auto_t *settings = json_object();
	json_auto_t *candidate = json_object();
	json_t *value;
	json_auto_t *persisted = json_object(); /* SET PERSIST also takes variables that are not options */
	bool is_role = strcmp(scope, "primary") == 0 || strcmp(scope, "replica") == 0;
	char option[OPTION_NAME_SIZE];
	const char *name;

	TRY(check_kinds(ctx, document, scope, e));
	options_take_scope(document, DOCUMENT_PERSISTED, persisted);
	options_take_scope(document, scope, settings);
	options_resolve_character_set(ctx, settings);
	json_object_foreach(settings, name, value) {
		TRY(check_name(ctx, name, e));
		if (is_role && needs_restart(ctx, name))
			return err_set(e, ERR_REFUSED, "%s:%s requires a restart, but roles change without one: set it for all",
			               scope, name);
		TRY(check_type(ctx, name, json_string_value(value), e));
		TRY(check_transport(ctx, name, json_string_value(value), e));
		TRY(init_sql_check(ctx, name, json_string_value(value), e));
		bool is_loose = json_object_get(persisted, name) != nullptr || is_installed(ctx, name);

		snprintf(option, sizeof option, "%s%s", is_loose ? "loose_" : "", name);
		json_object_set(candidate, option, value);
	}
	if (json_object_size(candidate) > 0)
		TRY(options_validate(ctx, candidate, e));
	return ERR_OK;
}

/* MySQL's trial takes seconds, so it is kept for changes that only a start applies. */
static bool needs_trial(struct driver_ctx *ctx, json_t *settings, const json_t *applied)
{
	const char *name;
	json_t *value;

	if (my_of(ctx)->f->is_mariadb)
		return !json_equal(settings, applied);
	json_object_foreach(settings, name, value) {
		if (!json_equal(value, json_object_get(applied, name)) && needs_restart(ctx, name))
			return true;
	}
	return false;
}

/* A failure that the settings in effect have too says nothing. */
static int try_start(struct driver_ctx *ctx, MYSQL *server, json_t *settings, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
	struct err why = ERR_INIT, current = ERR_INIT;

	if (!needs_trial(ctx, settings, applied) || my_trial(ctx, server, settings, &why) != ERR_INVAL)
		return ERR_OK;
	if (my_trial(ctx, server, applied, &current) == ERR_INVAL && strcmp(why.text, current.text) == 0)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "the server would not start: %.300s", why.text);
}

/* As change() would find. MariaDB lists its dynamic variables, and so is spared a SET. */
static int is_fixed_at_start(struct driver_ctx *ctx, const char *name, bool *ret, struct err *e)
{
	const char *variable = persisted_variable_of(name);
	AUTO(buf_done) struct buf sql = {};
	long long count = 0;

	if (my_of(ctx)->f->is_mariadb)
		buf_puts(&sql, "SELECT COUNT(*) FROM information_schema.system_variables WHERE read_only = 'NO' AND ");
	else
		buf_puts(&sql, "SELECT COUNT(*) FROM performance_schema.global_variables WHERE ");
	buf_puts(&sql, "variable_name = ");
	my_add_literal(&sql, variable);
	TRY(my_query_number(ctx, sql.data, &count, e));
	*ret = count == 0 || (!my_of(ctx)->f->is_mariadb && needs_restart(ctx, name));
	return ERR_OK;
}

int configure_try(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char scopes[DOCUMENT_SCOPES_MAX][DOCUMENT_SCOPE_SIZE];
	AUTO(buf_done) struct buf document = {};
	AUTO(mysql_close_local) MYSQL *server = NULL;

	TRY(document_read(ctx, "candidate", &document, e));
	unsigned count = document_scopes(document.data, scopes);
	json_auto_t *at_start = options_of_role(ctx, document.data, false);
	if (my_has_started(ctx))
		TRY(my_open_own(ctx, MY_QUERY_MS, &server, e));
	TRY(startable_check(ctx, server, at_start, e));
	for (unsigned i = 0; i < count; i++)
		TRY(try_scope(ctx, document.data, scopes[i], e));
	if (server != NULL)
		TRY(try_start(ctx, server, at_start, e));
	if (server != NULL && order != NULL && order->type == DBD_CONFIG_TRY)
		document_note_restarts(ctx, document.data, is_fixed_at_start);
	return ERR_OK;
}
