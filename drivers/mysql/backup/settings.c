#include "drivers/mysql/backup/settings.h"

#include "core/base/object.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <fnmatch.h>
#include <stdlib.h>

#define RECORD  "mha.settings" /* {"configured": {NAME: VALUE}, "running": {NAME: VALUE}} */
#define PLUGINS "plugin_load_add"

/* The applier computes generated columns again, and row events carry no time zone. The source's running value applies. */
#define ZONE "default_time_zone"

/* The format of the files, and defaults of DDL that the log omits. The source's running values apply. */
#define FORMAT                                                                                                                 \
	"lower_case_table_names|innodb_@(page_size|data_file_path|default_row_format|file_per_table|compression_default)|"     \
	"aria_block_size|default_storage_engine|mysql56_temporal_format|?(innodb_)ft_m@(in|ax)_*|ngram_token_size"
/* Plugins, keys, and what else decides the effect of a logged change. The present values come first: files may have moved. */
#define NEEDED                                                                                                                 \
	"plugin_@(dir|load|load_add|maturity)|early_plugin_load|*key_management*|keyring_*|innodb_*encrypt*|"                  \
	"aria_encrypt_tables|default_table_encryption|innodb_@(undo_tablespaces|checksum_algorithm|compression_algorithm)|"    \
	"*ft_*stopword*|myisam_@(block|data_pointer)_size|explicit_defaults_for_timestamp|old_@(mode|passwords)|"              \
	"*password_check*|validate_password*|mysql_native_password|default_authentication_plugin|authentication_policy|"       \
	"partial_revokes|automatic_sp_privileges|restrict_fk_on_non_standard_key|system_versioning_alter_history|"             \
	"div_precision_increment|group_concat_max_len|max_sp_recursion_depth|default_week_format|block_encryption_mode|" ZONE
/* What a server needs on this host. Not recorded. */
#define HOST                                                                                                                   \
	"basedir|lc_messages_dir|character_sets_dir|secure_file_priv|thread_stack|open_files_limit|"                           \
	"innodb_@(use_native_aio|flush_method|log_file_size|redo_log_capacity)"
/* A replay does not depend on these, but a copy needs them to answer queries as its source does. */
#define QUERIES                                                                                                                \
	"sql_mode|transaction_isolation|max_allowed_packet|skip_name_resolve|autocommit|lc_time_names|"                        \
	"log_bin_trust_function_creators|" CHARACTERS
#define CHARACTERS "character_set_server|collation_server"

#define IS_ONE_OF(name, patterns) (fnmatch("@(" patterns ")", name, FNM_EXTMATCH) == 0)

/* Plugins add up; any other option replaces its earlier value. */
static void put(json_t *settings, const char *name, const char *value)
{
	struct buf list = {0};
	char *items, *save = NULL;

	if (!IS_ONE_OF(name, "plugin_load|" PLUGINS)) {
		json_object_set_new(settings, name, json_string(value));
		return;
	}
	items = mem_strdup(value);
	buf_puts(&list, object_text(settings, PLUGINS));
	for (char *item = strtok_r(items, ";", &save); item != NULL; item = strtok_r(NULL, ";", &save))
		if (!text_has_item(list.data, ';', item))
			buf_printf(&list, "%s%s", list.len > 0 ? ";" : "", item);
	json_object_set_new(settings, PLUGINS, json_string(list.data));
	buf_done(&list);
	free(items);
}

static void put_matching(json_t *settings, json_t *from, const char *pattern)
{
	const char *key;
	json_t *value;

	json_object_foreach(from, key, value)
	{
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
	json_t *group = json_object();
	int rc = my_add_group_settings(ctx, group, e);

	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		options_split(ctx->inst->settings[i], name, value);
		put(settings, name, value);
	}
	put_matching(settings, group, pattern);
	json_decref(group);
	return rc;
}

int recovery_settings_record(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	json_t *present = json_object(), *record = json_pack("{s{} s{}}", "configured", "running");
	MYSQL_RES *variables = NULL;
	char path[PATH_MAX];
	MYSQL_ROW row;
	int rc = read_present(ctx, "@(" FORMAT "|" NEEDED ")", present, e);

	put_matching(json_object_get(record, "configured"), present, "@(" FORMAT "|" NEEDED "|" QUERIES ")");
	if (rc == ERR_OK)
		rc = my_query(ctx, "SHOW GLOBAL VARIABLES", BACKUP_SQL_MS, &variables, e);
	while (rc == ERR_OK && (row = mysql_fetch_row(variables)) != NULL) {
		const char *name = strcmp(row[0], "time_zone") == 0 ? ZONE : row[0];

		if (row[1] != NULL && IS_ONE_OF(name, FORMAT "|partial_revokes|" ZONE))
			put(json_object_get(record, "running"), name, row[1]);
	}
	if (rc == ERR_OK)
		rc = my_write_json(backup_path(copy, RECORD, path), record, e);
	mysql_free_result(variables);
	json_decref(present);
	json_decref(record);
	return rc;
}

/* A character set and a collation must agree. Two servers with one keyring overwrite each other's keys. */
static int find_lacking(json_t *configured, const json_t *present, json_t *lacking, struct err *e)
{
	bool has_characters = json_object_get(present, "character_set_server") != NULL ||
	                      json_object_get(present, "collation_server") != NULL;
	const char *name;
	json_t *value;

	json_object_foreach(configured, name, value)
	{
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

/* The logs do not show when the zone was changed. A copy without a zone inherits the recorded one. */
static void warn_of_changed_zone(const struct backup_recovery *r, const json_t *record, const json_t *present)
{
	const char *running = object_text(json_object_get(record, "running"), ZONE);
	const char *then = object_text(json_object_get(record, "configured"), ZONE), *now = object_text(present, ZONE);

	if (running[0] == '\0' || strcmp(now, then) == 0 || strcmp(now, running) == 0 || (r->is_copy && now[0] == '\0'))
		return;
	snprintf(r->outcome->warning, sizeof r->outcome->warning,
	         ZONE " has changed since the base backup, and the logs were replayed with its earlier value \"%s\": "
	              "check generated columns that depend on the time zone",
	         running);
}

int recovery_settings_take(struct driver_ctx *ctx, const struct backup_recovery *r, json_t *scratch, json_t *lacking,
                           struct err *e)
{
	char path[PATH_MAX];
	json_t *record = json_load_file(backup_path(r->data_dir, RECORD, path), 0, NULL);
	json_t *configured = json_object_get(record, "configured"), *present = json_object();
	int rc = read_present(ctx, "*", present, e);

	put_matching(scratch, configured, "@(" NEEDED ")");
	put_matching(scratch, present, "@(" FORMAT "|" NEEDED "|" HOST ")");
	put_matching(scratch, json_object_get(record, "running"), "@(" FORMAT "|" NEEDED ")");
	warn_of_changed_zone(r, record, present);
	if (rc == ERR_OK && r->is_copy)
		rc = find_lacking(configured, present, lacking, e);
	if (rc == ERR_OK)
		rc = file_remove(path, e);
	json_decref(present);
	json_decref(record);
	return rc;
}
