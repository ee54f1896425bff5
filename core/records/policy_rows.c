#include "core/records/policy_rows.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/records/sql.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

static json_t *kept;

const char *policy_name(const char *group, const char *node, const char *key)
{
	static struct buf name;

	buf_clear(&name);
	if (node != NULL)
		buf_printf(&name, "instance:%s:%s:%s", group, node, key);
	else
		buf_printf(&name, "group:%s:%s", group, key);
	return name.data;
}

void policy_put(struct buf *b, const char *name, const char *format, ...)
{
	AUTO(free_local) char *value = nullptr;
	va_list ap;

	va_start(ap, format);
	if (vasprintf(&value, format, ap) < 0)
		abort(); /* no memory */
	va_end(ap);
	sql_add(b, "INSERT OR REPLACE INTO policy (name, value) VALUES (?, ?);", name, value);
}

void policy_put_json(struct buf *b, const char *name, const json_t *value)
{
	AUTO(free_local) char *text = json_dumps(value, JSON_COMPACT);

	policy_put(b, name, "%s", text);
}

void policy_drop(struct buf *b, const char *name)
{
	sql_add(b, "DELETE FROM policy WHERE name = ?;", name);
}

void policy_put_rows(struct buf *b, json_t *rows)
{
	const char *name;
	json_t *value;

	json_object_foreach(rows, name, value) {
		if (json_is_null(value))
			policy_drop(b, name);
		else
			policy_put(b, name, "%s", json_string_value(value));
	}
}

void policy_rows_load(json_t *rows)
{
	json_decref(kept);
	kept = json_incref(rows);
}

void policy_rows_update(const char *name, const char *value)
{
	json_object_set_new(kept, name, json_string(value));
}

const char *policy_row(const char *name)
{
	return object_text(kept, name);
}

json_t *policy_groups_with(const char *key)
{
	json_t *groups = json_object(), *value;
	const char *name;
	char group[64];

	json_object_foreach(kept, name, value) {
		if (sscanf(name, "group:%63[^:]", group) == 1 && strcmp(name, policy_name(group, NULL, key)) == 0)
			json_object_set_new(groups, group, json_string(""));
	}
	return groups;
}

struct policy_value policy_of_cluster(const char *name)
{
	return policy_read(POLICY_CLUSTER, name, policy_row(name));
}

struct policy_value policy_of_group(const char *group, const char *name)
{
	return policy_read(POLICY_GROUP, name, policy_row(policy_name(group, NULL, name)));
}
