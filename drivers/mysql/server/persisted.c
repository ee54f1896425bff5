#include "drivers/mysql/server/persisted.h"

#include "core/base/try.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define ZONE_VARIABLE "time_zone"
#define ZONE_OPTION   "default_time_zone"

static const char *option_of(const char *variable)
{
	return strcmp(variable, ZONE_VARIABLE) == 0 ? ZONE_OPTION : variable;
}

const char *persisted_variable_of(const char *option)
{
	return strcmp(option, ZONE_OPTION) == 0 ? ZONE_VARIABLE : option;
}

/* A variable is an object with a "Value"; other objects are sections, whose nesting depends on the version. Returns how many
 * were removed. */
/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static unsigned remove_from(const struct driver_ctx *ctx, json_t *section, const json_t *options)
{
	const char *name, *reason;
	unsigned count = 0;
	json_t *entry;
	void *next;

	json_object_foreach_safe(section, next, name, entry) {
		if (json_object_get(entry, "Value") == NULL) {
			unsigned below = remove_from(ctx, entry, options);

			if (below > 0 && json_object_size(entry) == 0)
				json_object_del(section, name);
			count += below;
		} else if ((reason = options_reason(ctx, name)) != NULL) {
			driver_note(ctx, ERR_INVAL, "removed the persisted variable %s: %s", name, reason);
			json_object_del(section, name);
			count++;
		} else if (json_object_get(options, option_of(name)) != nullptr) {
			json_object_del(section, name);
			count++;
		}
	}
	return count;
}

int persisted_remove(const struct driver_ctx *ctx, const json_t *options, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_error_t error;

	if (!file_exists(my_data_path(ctx, PERSISTED_FILE, path)))
		return ERR_OK;
	json_auto_t *all = json_load_file(path, 0, &error);
	if (all == NULL)
		return err_set(e, ERR_IO, "cannot read \"%s\": %s: correct or remove the file", path, error.text);
	if (remove_from(ctx, all, options) == 0)
		return ERR_OK;
	if (json_object_size(all) > 1) /* one is "Version" */
		return my_write_json(path, all, e);
	return file_remove(path, e);
}

int persisted_remove_managed(const struct driver_ctx *ctx, struct err *e)
{
	return persisted_remove(ctx, nullptr, e);
}

/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static void list_section(json_t *section, json_t *settings)
{
	const char *name;
	json_t *entry;

	json_object_foreach(section, name, entry) {
		if (json_object_get(entry, "Value") == NULL)
			list_section(entry, settings);
		else
			json_object_set(settings, name, json_object_get(entry, "Value"));
	}
}

void persisted_list(const char *data_dir, json_t *settings)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/" PERSISTED_FILE, data_dir);
	json_auto_t *all = json_load_file(path, 0, NULL);
	list_section(all, settings);
}

/* offline_mode closes one server to its clients. Shared, it would close every server that could take over. */
static bool is_shared(const struct driver_ctx *ctx, const char *name)
{
	return options_reason(ctx, name) == nullptr && !layout_is_option(name) && !tls_is_option(name) &&
	       strcmp(name, "offline_mode") != 0;
}

bool persisted_read(const struct driver_ctx *ctx, json_t *entries)
{
	char path[MY_PATH_SIZE];
	json_auto_t *variables = json_object(), *all = json_load_file(my_data_path(ctx, PERSISTED_FILE, path), 0, nullptr);
	const char *name;
	json_t *value;

	if ((all == nullptr && file_exists(path)) || !file_exists(my_data_path(ctx, MY_ID, path)))
		return false;
	list_section(all, variables);
	json_object_foreach(variables, name, value) {
		if (json_is_string(value) && is_shared(ctx, name))
			json_object_set(entries, option_of(name), value);
	}
	return true;
}

static int keep_file(const struct driver_ctx *ctx, const char *copy, const char *name, struct err *e)
{
	char path[PATH_MAX];
	json_auto_t *all = json_load_file(my_data_path(ctx, name, path), 0, nullptr);

	snprintf(path, sizeof path, "%s/%s", copy, name);
	return all != nullptr ? my_write_json(path, all, e) : file_remove(path, e);
}

int persisted_keep(const struct driver_ctx *ctx, const char *copy, struct err *e)
{
	TRY(keep_file(ctx, copy, PERSISTED_FILE, e));
	return keep_file(ctx, copy, PERSISTED_BASE, e);
}
