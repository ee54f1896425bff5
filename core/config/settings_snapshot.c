#include "core/config/settings_snapshot.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/secret.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 1024
#define SHOWN_SIZE 100

json_t *settings_snapshot_new(uint64_t config_version)
{
	return json_pack("{s:I,s:{}}", "config", (json_int_t)config_version, "settings");
}

void settings_snapshot_describe(json_t *snapshot, const char *server_version, const char *remedy)
{
	json_object_set_new(snapshot, "version", json_sprintf("%d %s", SNAPSHOT_RULES, server_version));
	json_object_set_new(snapshot, "remedy", json_string(remedy));
}

/* Nothing is known about the settings of extensions and applications, which have a dot in their names. */
void settings_snapshot_add(json_t *snapshot, const char *name, const char *value, unsigned flags, const char *remedy)
{
	uint32_t hash = str_hash(value, strlen(value));
	char text[VALUE_SIZE];

	if (strchr(name, '.') != nullptr || secret_is_setting(name, strlen(name)))
		flags |= SETTING_SECRET;
	if ((flags & SETTING_SECRET) != 0) {
		snprintf(text, sizeof text, "%08x", hash);
	} else if (!STR_COPY(text, value) || !str_is_utf8(text)) {
		AUTO(free_local) char *valid = str_utf8(text);

		snprintf(text, sizeof text, "%.*s... (%08x)", (int)str_border(valid, strnlen(valid, VALUE_SIZE / 2)), valid,
		         hash);
	}
	json_object_set_new(json_object_get(snapshot, "settings"), name,
	                    json_pack("{s:s,s:i,s:s*}", "value", text, "flags", (int)flags, "remedy", remedy));
}

uint32_t settings_snapshot_id(const json_t *snapshot)
{
	AUTO(free_local) char *text = json_dumps(snapshot, JSON_COMPACT | JSON_SORT_KEYS);
	uint32_t hash = text != nullptr ? str_hash(text, strlen(text)) : 0;

	return hash != 0 ? hash : 1;
}

static unsigned flags_of(const json_t *setting)
{
	return (unsigned)object_number(setting, "flags");
}

static bool awaits_restart(const json_t *snapshot)
{
	const char *name;
	json_t *setting;

	json_object_foreach(json_object_get(snapshot, "settings"), name, setting) {
		if ((flags_of(setting) & SETTING_PENDING) != 0)
			return true;
	}
	return false;
}

static bool differs(const json_t *primary, const json_t *replica, const char *name)
{
	const json_t *a = json_object_get(json_object_get(primary, "settings"), name);
	const json_t *b = json_object_get(json_object_get(replica, "settings"), name);
	bool is_same_version = json_equal(json_object_get(primary, "version"), json_object_get(replica, "version"));
	unsigned either = flags_of(a) | flags_of(b), both = flags_of(a) & flags_of(b);

	if ((either & (SETTING_PENDING | SETTING_ORDERED)) != 0)
		return false;
	if (a != nullptr && b != nullptr) {
		if (!is_same_version && (both & SETTING_DEFAULT) != 0)
			return false;
		return strcmp(object_text(a, "value"), object_text(b, "value")) != 0;
	}
	/* Only one server has it. It comes with a version, with a plugin that a restart may load, or from the user. */
	if ((either & SETTING_DEFAULT) != 0)
		return is_same_version && !awaits_restart(primary) && !awaits_restart(replica);
	return is_same_version || strchr(name, '.') != nullptr;
}

/* Of a long value, the part from the first item that differs. */
static json_t *show_value(const json_t *setting, const json_t *other)
{
	const char *value = object_text(setting, "value"), *other_value = object_text(other, "value");
	char shown[SHOWN_SIZE];
	size_t start = 0;
	bool is_whole;

	if (setting == nullptr)
		return json_string("unset");
	if (strlen(value) >= SHOWN_SIZE || strlen(other_value) >= SHOWN_SIZE)
		for (size_t i = 0; value[i] != '\0' && value[i] == other_value[i]; i++)
			if (value[i] == ',')
				start = i;
	is_whole = STR_COPY(shown, value + start);
	return json_sprintf("'%s%s%s'", start > 0 ? "..." : "", shown, is_whole ? "" : "...");
}

static json_t *describe_difference(const json_t *primary, const json_t *replica, const char *name)
{
	const json_t *a = json_object_get(json_object_get(primary, "settings"), name);
	const json_t *b = json_object_get(json_object_get(replica, "settings"), name);
	const char *remedy = object_text(a, "remedy");
	json_t *difference;

	if (remedy[0] == '\0' || object_text(b, "remedy")[0] == '\0')
		remedy = object_text(primary, "remedy");
	difference = json_pack("{s:s,s:s}", "name", name, "remedy", remedy);
	if (((flags_of(a) | flags_of(b)) & SETTING_SECRET) == 0) {
		json_object_set_new(difference, "primary", show_value(a, b));
		json_object_set_new(difference, "replica", show_value(b, a));
	}
	return difference;
}

json_t *settings_snapshot_compare(const json_t *primary, const json_t *replica)
{
	json_auto_t *all = json_copy(json_object_get(primary, "settings"));
	json_t *differences = json_array(), *setting;
	const char *name;

	json_object_update_missing(all, json_object_get(replica, "settings"));
	json_object_foreach(all, name, setting) {
		if (differs(primary, replica, name))
			json_array_append_new(differences, describe_difference(primary, replica, name));
	}
	return differences;
}
