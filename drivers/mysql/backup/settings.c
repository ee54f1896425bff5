#include "drivers/mysql/backup/settings.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/confinement.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/zone.h"
#include "drivers/mysql/verbs/verbs.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <time.h>

/* {"configured": {NAME: VALUE}, "running": {NAME: VALUE}, "plugins": TEXT, "offsets": TEXT, "server_id": TEXT, "tz": TEXT}.
 * "offsets" describes the zone SYSTEM, if that is in use. A batch's record lacks the first and the last member. */
#define RECORD    "mha.settings"
#define ZONE_FILE "mha.localtime"
#define PLUGINS   "plugin_load_add"

/* The applier computes generated columns again, and row events carry no time zone. The source's running value applies. */
#define ZONE "default_time_zone"

/* The format of the files, and defaults of DDL that the log omits. The source's running values apply. */
#define FORMAT                                                                                                                 \
	"lower_case_table_names|innodb_@(page_size|data_file_path|default_row_format|file_per_table|compression_default)|"     \
	"aria_block_size|default_storage_engine|mysql56_temporal_format|?(innodb_)ft_m@(in|ax)_*|ngram_token_size"
/* What else decides the effect of a logged change. The source's running values apply. */
#define EFFECTS                                                                                                                \
	"innodb_@(encrypt_tables|default_encryption_key_id|compression_algorithm|autoinc_lock_mode)|aria_encrypt_tables|"      \
	"default_table_encryption|innodb_ft_*stopword*|myisam_@(block|data_pointer)_size|explicit_defaults_for_timestamp|"     \
	"old_@(mode|passwords)|authentication_policy|password_@(history|reuse_interval)|partial_revokes|"                      \
	"automatic_sp_privileges|restrict_fk_on_non_standard_key|system_versioning_alter_history|div_precision_increment|"     \
	"group_concat_max_len|max_@(sp_recursion_depth|sort_length|recursive_iterations)|cte_max_recursion_depth|"             \
	"default_@(week_format|regex_flags)|block_encryption_mode|lc_time_names|" ZONE
/* Plugins and keys. The present values come first: files may have moved. An older backup lacks the running EFFECTS. */
#define NEEDED                                                                                                                 \
	"plugin_@(dir|load|load_add|maturity)|early_plugin_load|*key_management*|keyring_*|innodb_*encrypt*|"                  \
	"innodb_@(undo_tablespaces|checksum_algorithm)|ft_stopword_file|*password_check*|validate_password*|"                  \
	"mysql_native_password|default_authentication_plugin|" EFFECTS
/* What a server needs on this host. Not recorded. */
#define HOST                                                                                                                   \
	"basedir|lc_messages_dir|character_sets_dir|secure_file_priv|thread_stack|open_files_limit|"                           \
	"innodb_@(use_native_aio|flush_method|log_file_size|redo_log_capacity)"
/* A replay does not depend on these, but a copy needs them to answer queries as its source does. */
#define QUERIES                                                                                                                \
	"sql_mode|transaction_isolation|max_allowed_packet|skip_name_resolve|autocommit|"                                      \
	"log_bin_trust_function_creators|auto_increment_*|federated|" CHARACTERS
#define CHARACTERS "character_set_server|collation_server"

#define IS_ONE_OF(name, patterns) (fnmatch("@(" patterns ")", name, FNM_EXTMATCH) == 0)

/* Plugins add up; any other option replaces its earlier value. */
static void put(json_t *settings, const char *name, const char *value)
{
	AUTO(buf_done) struct buf list = {};
	char *save = NULL;

	if (!IS_ONE_OF(name, "plugin_load|" PLUGINS)) {
		json_object_set_new(settings, name, json_string(value));
		return;
	}
	AUTO(free_local) char *items = mem_strdup(value);
	buf_puts(&list, object_text(settings, PLUGINS));
	for (char *item = strtok_r(items, ";", &save); item != NULL; item = strtok_r(NULL, ";", &save))
		if (!text_has_item(list.data, ';', item))
			buf_printf(&list, "%s%s", list.len > 0 ? ";" : "", item);
	json_object_set_new(settings, PLUGINS, json_string(list.data));
}

static void put_matching(json_t *settings, json_t *from, const char *pattern)
{
	const char *key;
	json_t *value;

	json_object_foreach(from, key, value) {
		const char *name = key;

		if (strncmp(name, "loose_", strlen("loose_")) == 0)
			name += strlen("loose_");
		if (json_is_string(value) && fnmatch(pattern, name, FNM_EXTMATCH) == 0)
			put(settings, name, json_string_value(value));
	}
}

/* Those of node.yaml, and then the matching ones of the group's configuration. */
static int read_present(struct driver_ctx *ctx, const char *pattern, json_t *settings, struct err *e)
{
	char name[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE];
	json_auto_t *group = json_object();

	TRY(my_add_group_settings(ctx, group, e));
	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		options_split(ctx->inst->settings[i], name, value);
		put(settings, name, value);
	}
	put_matching(settings, group, pattern);
	return ERR_OK;
}

static void set_zone(const char *tz)
{
	(void)(tz != nullptr ? setenv("TZ", tz, 1) : unsetenv("TZ"));
	tzset();
}

/* Of a server on this data directory. Fixed instants in January and July identify the zone on any host. */
static json_t *describe_system_zone(const struct driver_ctx *ctx, const char *data_dir)
{
	char zone[PATH_MAX];
	AUTO(free_local) char *own = getenv("TZ") != nullptr ? mem_strdup(getenv("TZ")) : nullptr;
	struct tm winter = {0}, summer = {0};

	set_zone(zone_find(ctx, data_dir, zone));
	localtime_r(&(time_t){1768435200}, &winter);
	localtime_r(&(time_t){1784073600}, &summer);
	set_zone(own);
	return json_sprintf("%ld %ld", winter.tm_gmtoff, summer.tm_gmtoff);
}

static int read_plugins(struct driver_ctx *ctx, json_t *record, struct err *e)
{
	static const char plugins[] = "SELECT GROUP_CONCAT(plugin_name ORDER BY plugin_name) FROM information_schema.plugins "
	                              "WHERE plugin_library IS NOT NULL AND plugin_status = 'ACTIVE'";
	static const char components[] = "SELECT GROUP_CONCAT(' ', component_urn ORDER BY component_urn) FROM mysql.component";
	AUTO(buf_done) struct buf names = {};

	TRY(my_query_text(ctx, plugins, BACKUP_SQL_MS, &names, e));
	if (!my_of(ctx)->f->is_mariadb)
		TRY(my_query_text(ctx, components, BACKUP_SQL_MS, &names, e));
	json_object_set_new(record, "plugins", json_string(names.data));
	return ERR_OK;
}

static int read_running(struct driver_ctx *ctx, json_t *record, char ret_setup[BACKUP_SETUP_SIZE], struct err *e)
{
	json_auto_t *running = json_object(), *server_id = NULL;
	AUTO(mysql_free_result_local) MYSQL_RES *variables = NULL;
	MYSQL_ROW row;

	TRY(my_query(ctx, "SHOW GLOBAL VARIABLES", BACKUP_SQL_MS, &variables, e));
	while ((row = mysql_fetch_row(variables)) != NULL) {
		const char *name = strcmp(row[0], "time_zone") == 0 ? ZONE : row[0];

		if (strcmp(name, "server_id") == 0)
			server_id = json_string(row[1]);
		/* An empty name of a table stands for NULL, which no option file can express. */
		if (row[1] != NULL && IS_ONE_OF(name, FORMAT "|" EFFECTS) && (row[1][0] != '\0' || !IS_ONE_OF(name, "*_table")))
			put(running, name, row[1]);
	}
	TRY(read_plugins(ctx, record, e));
	json_object_set(record, "running", running);
	if (strcmp(object_text(running, ZONE), "SYSTEM") == 0)
		json_object_set_new(record, "offsets", describe_system_zone(ctx, ctx->inst->data_dir));
	AUTO(free_local) char *text = json_dumps(record, JSON_SORT_KEYS);
	snprintf(ret_setup, BACKUP_SETUP_SIZE, "%08x", str_hash(text, strlen(text)));
	json_object_set(record, "server_id", server_id);
	return ERR_OK;
}

int recovery_settings_record(struct driver_ctx *ctx, const char *dir, char ret_setup[BACKUP_SETUP_SIZE], struct err *e)
{
	json_auto_t *present = json_object(), *record = json_object(), *configured = json_object();
	char path[PATH_MAX], zone[PATH_MAX];
	const char *tz = zone_find(ctx, ctx->inst->data_dir, zone);

	TRY(read_present(ctx, "@(" FORMAT "|" NEEDED ")", present, e));
	TRY(read_running(ctx, record, ret_setup, e));
	persisted_list(ctx->inst->data_dir, present);
	put_matching(configured, present, "@(" FORMAT "|" NEEDED "|" QUERIES ")");
	json_object_set(record, "configured", configured);
	if (tz == nullptr)
		tz = ZONE_HOST_FILE;
	if (tz[0] == ':')
		tz++;
	if (tz[0] != '/')
		json_object_set_new(record, "tz", json_string(tz));
	else if (realpath(tz, path) != NULL)
		TRY(file_copy(path, backup_path(dir, ZONE_FILE, (char[PATH_MAX]){0}), e));
	else
		json_object_set_new(record, "tz", json_string("UTC0"));
	return my_write_json(backup_path(dir, RECORD, path), record, e);
}

int recovery_settings_add_to_batch(struct driver_ctx *ctx, struct backup_files *files, struct err *e)
{
	json_auto_t *record = json_object();
	char path[PATH_MAX];

	TRY(read_running(ctx, record, files->setup, e));
	TRY(my_write_json(backup_path(files->dir, RECOVERY_SETTINGS_OF_BATCH, path), record, e));
	buf_puts(&files->names, RECOVERY_SETTINGS_OF_BATCH "\n");
	return ERR_OK;
}

/* A character set and a collation must agree. Two servers with one keyring overwrite each other's keys. */
static int find_lacking(json_t *configured, const json_t *present, json_t *lacking, struct err *e)
{
	bool has_characters = json_object_get(present, "character_set_server") != NULL ||
	                      json_object_get(present, "collation_server") != NULL;
	const char *name;
	json_t *value;

	json_object_foreach(configured, name, value) {
		if (json_object_get(present, name) != NULL || (has_characters && IS_ONE_OF(name, CHARACTERS)))
			continue;
		if (IS_ONE_OF(name, "keyring_*file_data"))
			return err_set(e, ERR_REFUSED, "the source has a keyring: copy it, and set %s for this group", name);
		json_object_set(lacking, name, value);
	}
	put(lacking, PLUGINS, object_text(present, PLUGINS));
	put(lacking, PLUGINS, object_text(configured, PLUGINS));
	if (strcmp(object_text(lacking, PLUGINS), object_text(present, PLUGINS)) == 0)
		json_object_del(lacking, PLUGINS);
	return ERR_OK;
}

/* The zone's file leaves the copy, which may become a data directory. */
static int take_system_zone(const struct driver_ctx *ctx, const struct backup_recovery *r, struct recovery_settings *s,
                            struct err *e)
{
	char path[PATH_MAX];

	if (file_exists(backup_path(r->data_dir, ZONE_FILE, path))) {
		TRY(file_move_into(path, r->work_dir, ZONE_FILE, e));
		json_object_set_new(s->record, "tz", json_sprintf(":%s/" ZONE_FILE, r->work_dir));
	} else if (json_object_get(s->record, "tz") == nullptr ||
	           (driver_variable(ctx, "TZ") == nullptr && file_exists(backup_path(r->data_dir, ZONE_NAME_FILE, path)))) {
		json_object_set_new(s->record, "tz", json_string(zone_find(ctx, r->data_dir, path)));
	}
	s->system_zone = json_string_value(json_object_get(s->record, "tz"));
	return ERR_OK;
}

int recovery_settings_take(struct driver_ctx *ctx, const struct backup_recovery *r, struct recovery_settings *ret,
                           struct err *e)
{
	char path[PATH_MAX];

	*ret = (struct recovery_settings){.scratch = json_object(), .lacking = json_object(), .present = json_object()};
	ret->record = json_pack("{s{}}", "running");
	json_object_update_new(ret->record, json_load_file(backup_path(r->data_dir, RECORD, path), 0, NULL));
	json_t *configured = json_object_get(ret->record, "configured");
	confinement_flatten_system_files(configured);
	confinement_flatten_system_files(json_object_get(ret->record, "running"));
	TRY(read_present(ctx, "*", ret->present, e));
	persisted_list(r->data_dir, ret->present); /* data that was set aside has these instead of a record */
	json_object_set(ret->present, ZONE, json_object_get(ret->present, "time_zone"));
	put_matching(ret->scratch, configured, "@(" NEEDED ")");
	put_matching(ret->scratch, ret->present, "@(" FORMAT "|" NEEDED "|" HOST ")");
	put_matching(ret->scratch, json_object_get(ret->record, "running"), "@(" FORMAT "|" NEEDED ")");
	if (r->is_copy)
		TRY(find_lacking(configured, ret->present, ret->lacking, e));
	TRY(take_system_zone(ctx, r, ret, e));
	return file_remove(path, e);
}

/* False if either is unknown. */
static bool differ(const json_t *a, const json_t *b, const char *key)
{
	a = json_object_get(a, key);
	b = json_object_get(b, key);
	return a != NULL && b != NULL && !json_equal(a, b);
}

void recovery_settings_read_batch(struct recovery_settings *s, const char *path)
{
	json_decref(s->batch);
	s->batch = json_load_file(path, 0, NULL);
	s->batch_server_id = strtoull(object_text(s->batch, "server_id"), NULL, 10);
	s->is_pending = differ(s->record, s->batch, "running") || differ(s->record, s->batch, "plugins") ||
	                differ(s->record, s->batch, "offsets");
}

static int set_global(MYSQL *conn, const char *name, const char *value, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SET GLOBAL `%s` = ", strcmp(name, ZONE) == 0 ? "time_zone" : name);
	if (fnmatch("+([0-9])", value, FNM_EXTMATCH) == 0)
		buf_puts(&sql, value);
	else
		my_add_literal(&sql, value);
	return my_run(conn, sql.data, BACKUP_SQL_MS, NULL, e);
}

/* The server refuses a setting that needs a restart, and a zone that the logs have yet to load. */
int recovery_settings_follow(struct recovery_settings *s, MYSQL *conn, struct err *e)
{
	json_t *running = json_object_get(s->record, "running"), *wanted = json_object_get(s->batch, "running"), *value;
	const char *name;

	s->is_pending = false;
	if (differ(s->record, s->batch, "plugins"))
		STR_COPY(s->changed, "the list of plugins");
	if (differ(s->record, s->batch, "offsets"))
		STR_COPY(s->changed, "the system's time zone");
	json_object_foreach(wanted, name, value) {
		struct err why = ERR_INIT;

		if (!IS_ONE_OF(name, FORMAT "|" EFFECTS) || json_equal(value, json_object_get(running, name)))
			continue;
		if (differ(running, wanted, name))
			STR_COPY(s->changed, name);
		if (set_global(conn, name, object_text(wanted, name), &why) == ERR_OK ||
		    (json_object_get(running, name) == NULL && strcmp(name, ZONE) != 0))
			json_object_set(running, name, value);
		else if (why.code != ERR_SQL)
			return err_set(e, why.code, "%s", why.text);
	}
	return my_run(conn, "SET SESSION time_zone = DEFAULT", BACKUP_SQL_MS, NULL, e); /* for CHECK TABLE */
}

void recovery_settings_finish(const struct driver_ctx *ctx, struct recovery_settings *s, const struct backup_recovery *r)
{
	const char *running = object_text(json_object_get(s->record, "running"), ZONE);
	const char *then = object_text(json_object_get(s->record, "configured"), ZONE), *now = object_text(s->present, ZONE);
	json_auto_t *host = json_pack("{so}", "offsets", describe_system_zone(ctx, r->data_dir));
	bool is_system = strcmp(running, "SYSTEM") == 0;
	bool is_inherited = strcmp(now, then) == 0 || (r->is_copy && now[0] == '\0');

	if (running[0] != '\0' && strcmp(now, running) != 0) {
		if (!is_inherited) /* the last logs of a stopped server have no record */
			STR_COPY(s->changed, ZONE);
		else if (r->is_copy && (!is_system || then[0] != '\0'))
			put(s->lacking, ZONE, running);
	}
	if (s->changed[0] != '\0')
		backup_warn(r->outcome,
		            "%s has changed since the base backup, and the logs do not show exactly when: check the tables and "
		            "generated columns that depend on it",
		            s->changed);
	if (is_system && !r->is_drill && differ(s->record, host, "offsets"))
		backup_warn(r->outcome, "this host has another time zone than the source had: set " ZONE " to the source's");
}

void recovery_settings_done(struct recovery_settings *s)
{
	json_decref(s->scratch);
	json_decref(s->lacking);
	json_decref(s->present);
	json_decref(s->record);
	json_decref(s->batch);
}
