#include "drivers/mysql/check/startable.h"

#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/failed_start.h"
#include "drivers/host/disk_list.h"
#include "drivers/host/file.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <ctype.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

struct setting {
	const struct driver_ctx *ctx;
	MYSQL *server; /* may be NULL */
	const char *name, *value;
};

typedef int check_fn(const struct setting *s, struct err *e);

/* ret: OPTION_VALUE_SIZE. */
static bool get_setting(const struct driver_ctx *ctx, const json_t *settings, const char *name, char *ret)
{
	const char *value = json_string_value(json_object_get(settings, name));

	if (value != NULL)
		return str_copy(ret, OPTION_VALUE_SIZE, value);
	return options_get(ctx, name, ret);
}

static char *resolve(const struct driver_ctx *ctx, const char *value, char *buf)
{
	if (value[0] == '/')
		str_copy(buf, MY_PATH_SIZE, value);
	else
		snprintf(buf, MY_PATH_SIZE, "%s/%s", ctx->inst->data_dir, value);
	return buf;
}

static int check_access(const char *path, int mode, struct err *e)
{
	if (access(path, mode) == 0)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "the server cannot use \"%s\": %s", path, strerror(errno));
}

static int check_readable(const struct setting *s, struct err *e)
{
	char path[MY_PATH_SIZE];

	return check_access(resolve(s->ctx, s->value, path), R_OK, e);
}

static int check_writable(const struct setting *s, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (file_exists(resolve(s->ctx, s->value, path)))
		return check_access(path, W_OK, e);
	return check_access(dirname(path), W_OK | X_OK, e);
}

static int check_directories(const struct setting *s, struct err *e)
{
	char list[OPTION_VALUE_SIZE], path[MY_PATH_SIZE], *save = NULL;

	STR_COPY(list, s->value);
	for (char *dir = strtok_r(list, ":", &save); dir != NULL; dir = strtok_r(NULL, ":", &save))
		TRY(check_access(resolve(s->ctx, dir, path), W_OK | X_OK, e));
	return ERR_OK;
}

static int check_memory(const struct setting *s, struct err *e)
{
	struct sysinfo host;
	double bytes;

	if (sysinfo(&host) != 0)
		return ERR_OK;
	bytes = (double)(host.totalram + host.totalswap) * host.mem_unit;
	if (options_parse_size(s->value) > bytes)
		return err_set(e, ERR_INVAL, "this host has only %.0f MiB of memory and swap", bytes / (1 << 20));
	return ERR_OK;
}

static int check_off(const struct setting *s, struct err *e)
{
	if (strcmp(s->value, "0") == 0 || strcasecmp(s->value, "off") == 0 || strcasecmp(s->value, "false") == 0)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "a server of a group must be able to write to InnoDB tables");
}

static int check_on(const struct setting *s, struct err *e)
{
	if (check_off(s, NULL) == ERR_OK)
		return err_set(e, ERR_INVAL, "a server of a group needs it");
	return ERR_OK;
}

static int check_unchanged(const struct setting *s, struct err *e)
{
	char sql[OPTION_NAME_SIZE + 32];
	AUTO(buf_done) struct buf current = {};
	double wanted = strcmp(s->value, "ON") == 0 ? 1 : options_parse_size(s->value);

	if (s->server == NULL)
		return ERR_OK;
	snprintf(sql, sizeof sql, "SELECT @@global.%s", s->name);
	TRY(my_text(s->server, sql, MY_QUERY_MS, &current, e));
	if (current.len > 0 && wanted != options_parse_size(current.data))
		return err_set(e, ERR_INVAL, "the database was created with %s, which cannot be changed", current.data);
	return ERR_OK;
}

/* MariaDB has no data dictionary that would record it. It starts, and no longer finds names with capitals. */
static int check_name_case(const struct setting *s, struct err *e)
{
	static const char sql[] = "SELECT CONCAT(table_schema, '.', table_name) AS n FROM information_schema.tables WHERE "
	                          "@@lower_case_table_names = 0 AND table_schema <> 'information_schema' HAVING BINARY n <> "
	                          "LOWER(n) LIMIT 1";
	AUTO(buf_done) struct buf name = {};

	if (!my_flavour_of(s->ctx->inst->engine)->is_mariadb)
		return check_unchanged(s, e);
	if (s->server == NULL || check_off(s, NULL) == ERR_OK)
		return ERR_OK;
	TRY(my_text(s->server, sql, MY_STATEMENT_MS, &name, e));
	if (name.len > 0)
		return err_set(e, ERR_INVAL, "the table %s would no longer be found: rename it to lower case first", name.data);
	return ERR_OK;
}

static int check_tls_version(const struct setting *s, struct err *e)
{
	if (strcasestr(s->value, "TLSv1.2") != NULL || strcasestr(s->value, "TLSv1.3") != NULL)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "replication needs TLSv1.2 or TLSv1.3");
}

/* Each file of the system tablespace is written NAME:SIZE. InnoDB refuses a first file of another size, unless it may grow. */
static int check_data_file(const struct setting *s, struct err *e)
{
	static const char first[] = "ibdata1:";
	char path[MY_PATH_SIZE];
	bool may_grow = strchr(s->value, ';') == NULL && strcasestr(s->value, "autoextend") != NULL;
	struct stat st;
	double missing;

	if (strncmp(s->value, first, strlen(first)) != 0)
		return err_set(e, ERR_INVAL, "it must begin with \"%s\"", first);
	if (stat(resolve(s->ctx, "ibdata1", path), &st) != 0)
		return ERR_OK;
	missing = options_parse_size(s->value + strlen(first)) - (double)st.st_size;
	if (missing > 0 || (missing <= -(1 << 20) && !may_grow))
		return err_set(e, ERR_INVAL, "ibdata1 has %lld MiB", (long long)st.st_size >> 20);
	return ERR_OK;
}

/* Time zones and storage engines are installed in the database. */
static int check_in_session(const struct setting *s, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	if (s->server == NULL)
		return ERR_OK;
	buf_printf(&sql, "SET SESSION %s = ", strcmp(s->name, "default_time_zone") == 0 ? "time_zone" : s->name);
	my_add_literal(&sql, s->value);
	int rc = my_run(s->server, sql.data, MY_QUERY_MS, NULL, e);
	if (rc == ERR_SQL)
		rc = e->code = ERR_INVAL;
	return rc;
}

static const struct {
	const char *name;
	check_fn *check;
	const char *fallback; /* the server's default, where removing the setting is a change too */
} checks[] = {
        {"lower_case_table_names", check_name_case, "0"},
        {"innodb_page_size", check_unchanged, "16384"},
        {"innodb_data_file_path", check_data_file, NULL},
        {"default_time_zone", check_in_session, NULL},
        {"default_storage_engine", check_in_session, NULL},
        {"default_tmp_storage_engine", check_in_session, NULL},
        {"enforce_storage_engine", check_in_session, NULL},
        {"innodb_buffer_pool_size", check_memory, NULL},
        {"innodb_log_buffer_size", check_memory, NULL},
        {"innodb", check_on, NULL},
        {"skip_innodb", check_off, NULL},
        {"innodb_read_only", check_off, NULL},
        {"innodb_force_recovery", check_off, NULL},
        {"tls_version", check_tls_version, NULL},
        {"init_file", check_readable, NULL},
        {"log_error", check_writable, NULL},
        {"tmpdir", check_directories, NULL},
        {"innodb_temp_tablespaces_dir", check_directories, NULL},
};

int startable_check(const struct driver_ctx *ctx, MYSQL *server, const json_t *settings, struct err *e)
{
	char found[OPTION_VALUE_SIZE];

	for (size_t i = 0; i < countof(checks); i++) {
		const char *value = get_setting(ctx, settings, checks[i].name, found) ? found : checks[i].fallback;
		const struct setting s = {ctx, server, checks[i].name, value};

		if (value != NULL && value[0] != '\0' && checks[i].check(&s, e) != ERR_OK)
			return err_wrap(e, "%s=%s", checks[i].name, value);
	}
	return ERR_OK;
}

/* Where packages and tarballs have their plugins, from the directory of the programs. */
#define PLUGIN_DIRS "../{lib,lib64}/{,mysql/,mariadb/}plugin"

/* False also if the directory of the plugins is not known. */
static bool is_plugin_missing(const struct setting *s, const json_t *settings, const char *library)
{
	char dir[OPTION_VALUE_SIZE], path[PATH_MAX];
	AUTO(buf_done) struct buf dirs = {};

	if (get_setting(s->ctx, settings, "plugin_dir", dir))
		disk_list_add(&dirs, dir);
	else
		disk_list_add_matches(&dirs, s->ctx->inst->bin_dir, PLUGIN_DIRS);
	bool is_missing = dirs.len > 0;
	for (size_t at = 0; is_missing && at < dirs.len; at += strlen(dirs.data + at) + 1) {
		snprintf(path, sizeof path, "%s/%s%s", dirs.data + at, library, strstr(library, ".so") != NULL ? "" : ".so");
		is_missing = access(path, R_OK) != 0;
	}
	return is_missing;
}

/* The value is a list of LIBRARY or NAME=LIBRARY, with semicolons. */
static int check_plugins(const struct setting *s, const json_t *settings, struct err *e)
{
	char list[OPTION_VALUE_SIZE], *save = NULL;

	STR_COPY(list, s->value);
	for (char *item = strtok_r(list, "; ", &save); item != NULL; item = strtok_r(NULL, "; ", &save)) {
		const char *library = strchr(item, '=') != NULL ? strchr(item, '=') + 1 : item;

		if (is_plugin_missing(s, settings, library))
			return err_set(e, ERR_INVAL, "%s names the library \"%s\", which is not installed", s->name, library);
	}
	return ERR_OK;
}

static int check_named_file(const struct setting *s, const json_t *settings, bool has_data, struct err *e)
{
	check_fn *check = NULL;

	if (str_is_one_of(s->name, "plugin_load|plugin_load_add|early_plugin_load"))
		return check_plugins(s, settings, e);
	if (str_is_one_of(s->name, "init_file|ssl_ca|ssl_crl|file_key_management_filename"))
		check = check_readable;
	else if (str_is_one_of(s->name, "tmpdir|innodb_temp_tablespaces_dir"))
		check = check_directories;
	if (check == NULL || s->value[0] == '\0' || (!has_data && s->value[0] != '/') || check(s, e) == ERR_OK)
		return ERR_OK;
	return err_wrap(e, "%s", s->name);
}

int startable_check_files(const struct driver_ctx *ctx, bool has_data, struct err *e)
{
	char name[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE];
	json_auto_t *settings = NULL;
	AUTO(buf_done) struct buf document = {};
	const char *key;
	json_t *one;

	TRY(tls_check_files(ctx, has_data, e));
	if (document_read(ctx, "current", &document, NULL) == ERR_OK)
		settings = options_of_role(ctx, document.data, true);
	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		options_split(ctx->inst->settings[i], name, value);
		if (strcmp(name, "plugin_load_add") == 0 || get_setting(ctx, settings, name, value)) /* the former adds up */
			TRY(check_named_file(&(struct setting){ctx, NULL, name, value}, settings, has_data, e));
	}
	json_object_foreach(settings, key, one) {
		TRY(check_named_file(&(struct setting){ctx, NULL, key, json_string_value(one)}, settings, has_data, e));
	}
	return ERR_OK;
}

/* Returned: json_decref. NULL stands for no settings. */
static json_t *read_start_settings(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];

	return json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
}

/* The servers add ".err" to a name without an extension. */
char *startable_log_path(struct driver_ctx *ctx, char path[STARTABLE_LOG_SIZE])
{
	char value[OPTION_VALUE_SIZE];
	json_auto_t *settings = read_start_settings(ctx);
	bool is_named = get_setting(ctx, settings, "log_error", value) && value[0] != '\0' && strcmp(value, "ON") != 0 &&
	                strcmp(value, "stderr") != 0;

	if (!is_named || check_writable(&(struct setting){.ctx = ctx, .value = value}, NULL) != ERR_OK)
		driver_path(ctx, MY_LOG, path);
	else if (strchr(strrchr(resolve(ctx, value, path), '/'), '.') == NULL)
		str_copy(path + strlen(path), sizeof ".err", ".err");
	return path;
}

void startable_mark_log(struct driver_ctx *ctx)
{
	char path[STARTABLE_LOG_SIZE];

	failed_start_mark(startable_log_path(ctx, path));
}

static bool fails_without_data(struct driver_ctx *ctx, json_t *settings, struct err *why)
{
	AUTO(buf_done) struct buf log = {};

	failed_start_read(&log);
	return log.len > 0 && my_trial(ctx, NULL, settings, why) == ERR_INVAL && strstr(log.data, why->text) != NULL;
}

/* The validation does not know installed plugins, so its complaint counts only if the server made the same one. */
int startable_explain(struct driver_ctx *ctx, struct err *e)
{
	json_auto_t *settings = read_start_settings(ctx);
	struct err why = ERR_INIT;
	int rc = failed_start_explain(ctx, e);

	if (rc != ERR_IO)
		return rc;
	if (startable_check(ctx, NULL, settings, &why) == ERR_INVAL)
		return err_set(e, ERR_CONFIG, "the server exited during startup: %.400s", why.text);
	if (options_validate(ctx, settings, &why) == ERR_INVAL && strstr(e->text, why.text) != NULL)
		return e->code = ERR_CONFIG;
	if (my_of(ctx)->f->is_mariadb && fails_without_data(ctx, settings, &why))
		return err_set(e, ERR_CONFIG, "the server exited during startup: %.400s", why.text);
	return ERR_IO;
}
