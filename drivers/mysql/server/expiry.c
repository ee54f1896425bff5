#include "drivers/mysql/server/expiry.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/stat.h>

#define SECONDS    "binlog_expire_logs_seconds"
#define DAYS       "expire_logs_days"
#define AUTO_PURGE "binlog_expire_logs_auto_purge"

#define AGES_FILE     "binlog-ages.json"
#define SAVE_EVERY_MS 60000

bool expiry_is_option(struct driver_ctx *ctx, const char *name)
{
	if (my_of(ctx)->f->is_mariadb)
		return strcasecmp(name, SECONDS) == 0 || strcasecmp(name, DAYS) == 0;
	return strcasecmp(name, AUTO_PURGE) == 0;
}

int expiry_is_ours(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	static const char mariadb[] =
	        "SELECT @@global." SECONDS " = 0 AND COUNT(*) = 0 FROM information_schema.system_variables "
	        "WHERE variable_name IN ('" SECONDS "', '" DAYS "') AND global_value_origin = 'SQL'";
	static const char mysql[] =
	        "SELECT COUNT(*) FROM performance_schema.global_variables WHERE variable_name = '" AUTO_PURGE
	        "' AND variable_value = 'OFF' AND NOT EXISTS (SELECT 1 FROM performance_schema.variables_info "
	        "WHERE variable_name = '" AUTO_PURGE "' AND variable_source IN ('DYNAMIC', 'PERSISTED'))";
	long long is = 0;

	TRY(my_query_number(ctx, my_of(ctx)->f->is_mariadb ? mariadb : mysql, &is, e));
	*ret = is != 0;
	return ERR_OK;
}

/* The last of the overridden options wins, as in an option file. The buffers stay as they are if the user has set none. */
static void find_option(struct driver_ctx *ctx, char *ret_name, char *ret_value)
{
	char path[MY_PATH_SIZE], name[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
	json_t *setting;
	const char *key;

	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		options_split(ctx->inst->settings[i], name, value);
		if (expiry_is_option(ctx, name))
			options_split(ctx->inst->settings[i], ret_name, ret_value);
	}
	json_object_foreach(applied, key, setting) {
		if (expiry_is_option(ctx, key)) {
			str_copy(ret_name, OPTION_NAME_SIZE, key);
			str_copy(ret_value, OPTION_VALUE_SIZE, object_text(applied, key));
		}
	}
}

int expiry_read(struct driver_ctx *ctx, long long *ret_s, struct err *e)
{
	char name[OPTION_NAME_SIZE] = "", value[OPTION_VALUE_SIZE] = "ON";

	*ret_s = 0;
	find_option(ctx, name, value);
	if (my_of(ctx)->f->is_mariadb) {
		double unit_s = strcasecmp(name, DAYS) == 0 ? 86400 : 1;

		if (name[0] != '\0' || options_get(ctx, SECONDS, value))
			*ret_s = (long long)MIN(options_parse_size(value) * unit_s, UINT32_MAX);
		return ERR_OK;
	}
	if (strcasecmp(value, "ON") != 0 && strcasecmp(value, "true") != 0 && strcmp(value, "1") != 0)
		return ERR_OK;
	TRY(my_query_number(ctx, "SELECT @@global." SECONDS, ret_s, e));
	if (*ret_s == 0 && mysql_get_server_version(my_of(ctx)->conn) < 80200)
		TRY(my_query_number(ctx, "SELECT @@global." DAYS " * 86400", ret_s, e));
	return ERR_OK;
}

/* 0: the file is gone. */
static long long modified_s(const json_t *paths, size_t i)
{
	struct stat st;

	return stat(json_string_value(json_array_get(paths, i)), &st) == 0 ? st.st_mtime : 0;
}

/* Ages that are lost only keep the logs longer. */
static void save_ages(struct driver_ctx *ctx, const char *path)
{
	struct my *my = my_of(ctx);
	struct err why = ERR_INIT;

	if (my->aged_ms < my->ages_due_ms)
		return;
	my->ages_due_ms = my->aged_ms + SAVE_EVERY_MS;
	if (my_write_json(path, my->log_ages, &why) != ERR_OK)
		log_warn(ctx->obj, "%s", why.text);
}

int expiry_begin(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return file_update(driver_path(ctx, AGES_FILE, path), "{}", NULL, e);
}

/* A key has the file's time because names are used again after a reset. That time gives an age only once, to the logs that an
 * adopted or upgraded server already has. */
size_t expiry_advance(struct driver_ctx *ctx, const json_t *paths, long long expiry_s)
{
	size_t count = json_array_size(paths), expired = 0;
	char path[DRIVER_PATH_SIZE], key[MY_PATH_SIZE];
	int64_t now_ms = clock_now_ms();
	json_t *ages = json_object();
	struct my *my = my_of(ctx);

	driver_path(ctx, AGES_FILE, path);
	if (my->log_ages == NULL) {
		my->log_ages = json_load_file(path, 0, NULL);
		my->aged_ms = now_ms;
	}
	for (size_t i = 0; i + 1 < count; i++) {
		json_int_t age_ms = 0;

		snprintf(key, sizeof key, "%s@%lld", basename(json_string_value(json_array_get(paths, i))),
		         modified_s(paths, i));
		if (my->log_ages == NULL)
			age_ms = MAX(0, modified_s(paths, count - 2) - modified_s(paths, i)) * 1000;
		else if (json_object_get(my->log_ages, key) != NULL)
			age_ms = object_number(my->log_ages, key) + now_ms - my->aged_ms;
		json_object_set_new(ages, key, json_integer(age_ms));
		if (expired == i && expiry_s > 0 && age_ms / 1000 >= expiry_s)
			expired++;
	}
	json_decref(my->log_ages);
	my->log_ages = ages;
	my->aged_ms = now_ms;
	save_ages(ctx, path);
	return expired;
}
