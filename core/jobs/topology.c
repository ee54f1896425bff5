#include "core/jobs/topology.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "core/records/policy_rows.h"
#include "core/records/sql.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define SLOT_NAME_MAX 63
#define SLOTS_MAX     16 /* of the twenty that a server has unless it is told otherwise */

bool topology_is_key(const char *key, bool is_node)
{
	if (is_node)
		return strcmp(key, "follow") == 0 || strcmp(key, "delay") == 0;
	return strcmp(key, "slots") == 0 || strcmp(key, "max_lag") == 0;
}

/* --- the form --- */

static bool is_word(const char *s, size_t max)
{
	size_t len = strspn(s, "abcdefghijklmnopqrstuvwxyz0123456789_");

	return len > 0 && len <= max && s[len] == '\0';
}

static int check_logical(const char *name, const json_t *slot, struct err *e)
{
	const char *database = object_text(slot, "database"), *p;

	for (p = database; *p != '\0' && !iscntrl((unsigned char)*p);)
		p++;
	if (database[0] == '\0' || *p != '\0' || p - database > SLOT_NAME_MAX)
		return err_set(e, ERR_INVAL, "slots: %s: a logical slot requires a database: \"database\": \"app\"", name);
	if (!is_word(object_text(slot, "plugin"), SLOT_NAME_MAX))
		return err_set(e, ERR_INVAL, "slots: %s: a logical slot requires a plugin: \"plugin\": \"pgoutput\"", name);
	return ERR_OK;
}

static int check_slot(const char *name, const json_t *slot, struct err *e)
{
	const char *type = object_text(slot, "type"), *key;
	bool is_logical = strcmp(type, "logical") == 0;
	json_t *v;

	if (!is_word(name, SLOT_NAME_MAX))
		return err_set(e, ERR_INVAL, "slots: \"%.64s\" is not a valid replication slot name: use a-z, 0-9 and _", name);
	if (strncmp(name, "mha_", 4) == 0)
		return err_set(e, ERR_INVAL, "slots: \"%s\": the prefix mha_ is reserved", name);
	if (!is_logical && strcmp(type, "physical") != 0)
		return err_set(e, ERR_INVAL, "slots: %s: type must be physical or logical: {\"type\": \"physical\"}", name);
	json_object_foreach((json_t *)(uintptr_t)slot, key, v)
	{
		bool is_number = strcmp(key, "epoch") == 0;

		if (strcmp(key, "type") != 0 &&
		    (!is_logical || (strcmp(key, "database") != 0 && strcmp(key, "plugin") != 0 && !is_number)))
			return err_set(e, ERR_INVAL, "slots: %s: unknown key \"%.40s\"", name, key);
		if (is_number && (!json_is_integer(v) || json_integer_value(v) < 0))
			return err_set(e, ERR_INVAL, "slots: %s: epoch is set by mha4rdb: omit it", name);
	}
	return is_logical ? check_logical(name, slot, e) : ERR_OK;
}

static int check_slots(const json_t *slots, struct err *e)
{
	const char *name;
	json_t *slot;

	if (slots != NULL && !json_is_object(slots))
		return err_set(e, ERR_INVAL, "slots must be an object: {\"archive\": {\"type\": \"physical\"}}");
	if (json_object_size(slots) > SLOTS_MAX)
		return err_set(e, ERR_INVAL, "slots: at most %d are allowed", SLOTS_MAX);
	json_object_foreach((json_t *)(uintptr_t)slots, name, slot)
		TRY(check_slot(name, slot, e));
	return ERR_OK;
}

static int check_node(const json_t *nodes, const char *name, const json_t *node, struct err *e)
{
	const json_t *follow = json_object_get(node, "follow"), *delay = json_object_get(node, "delay");
	const char *next = object_text(node, "follow");
	size_t steps;
	uint64_t ms;

	if (follow != NULL && !str_is_name(next))
		return err_set(e, ERR_INVAL, "%s:follow must be the name of another node", name);
	for (steps = 0; next[0] != '\0'; steps++) {
		if (strcmp(next, name) == 0 || steps > json_object_size(nodes))
			return err_set(e, ERR_INVAL,
			               "%s:follow=%s forms a cycle through %s: one replica must replicate from the primary",
			               name, object_text(node, "follow"), name);
		next = object_text(json_object_get(nodes, next), "follow");
	}
	if (delay != NULL && units_time(object_text(node, "delay"), "1ms", "24d", &ms, e) != ERR_OK)
		return err_wrap(e, "%s:delay", name);
	return ERR_OK;
}

int topology_check(const json_t *doc, struct err *e)
{
	const json_t *max_lag = json_object_get(doc, "max_lag"), *nodes = json_object_get(doc, "nodes");
	const char *name;
	uint64_t bytes;
	json_t *node;

	TRY(check_slots(json_object_get(doc, "slots"), e));
	if (max_lag != NULL && !(units_bytes(object_text(doc, "max_lag"), &bytes) && bytes > 0))
		return err_set(e, ERR_INVAL, "max_lag must be a size such as 16MB");
	json_object_foreach((json_t *)(uintptr_t)nodes, name, node)
		TRY(check_node(nodes, name, node, e));
	return ERR_OK;
}

/* --- one entry by its name --- */

static json_t *member_of(json_t *o, const char *key)
{
	if (!json_is_object(json_object_get(o, key)))
		json_object_set_new(o, key, json_object());
	return json_object_get(o, key);
}

static void put(json_t *o, const char *key, json_t *value)
{
	if (value == NULL)
		json_object_del(o, key);
	else
		json_object_set_new(o, key, value);
}

/* What cannot be read stays as it is: topology_check says what is wrong with it. */
static json_t *slot_of(const char *value)
{
	char type[16] = "", database[64] = "", plugin[64] = "";
	int n = sscanf(value, "%15s %63s %63s", type, database, plugin);

	if (n == 1)
		return json_pack("{s:s}", "type", type);
	return json_pack("{s:s,s:s,s:s}", "type", type, "database", database, "plugin", plugin);
}

bool topology_set(json_t *doc, const char *scope, const char *name, const char *value)
{
	bool is_slot = strcmp(scope, "slot") == 0, is_node = scope[0] != '\0' && !is_slot;
	json_t *text = value[0] != '\0' && !is_slot ? json_string(value) : NULL;

	if (is_slot)
		put(member_of(doc, "slots"), name, value[0] != '\0' ? slot_of(value) : NULL);
	else if (strcmp(scope, "primary") == 0 || strcmp(scope, "replica") == 0 || !topology_is_key(name, is_node) ||
	         strcmp(name, "slots") == 0) {
		json_decref(text);
		return false;
	} else
		put(is_node ? member_of(member_of(doc, "nodes"), scope) : doc, name, text);
	return true;
}

void topology_flatten(const json_t *doc, json_t *flat)
{
	static const char *const keys[] = {"follow", "delay"};
	const char *name;
	char key[128], value[160];
	json_t *o;
	size_t i;

	json_object_foreach(json_object_get(doc, "slots"), name, o)
	{
		const char *database = object_text(o, "database");

		snprintf(key, sizeof key, "slot:%s", name);
		snprintf(value, sizeof value, "%s%s%s%s%s", object_text(o, "type"), database[0] != '\0' ? " " : "", database,
		         database[0] != '\0' ? " " : "", object_text(o, "plugin"));
		json_object_set_new(flat, key, json_string(value));
	}
	if (json_object_get(doc, "max_lag") != NULL)
		json_object_set(flat, "max_lag", json_object_get(doc, "max_lag"));
	json_object_foreach(json_object_get(doc, "nodes"), name, o) for (i = 0; i < 2; i++)
	{
		snprintf(key, sizeof key, "%.40s:%s", name, keys[i]);
		if (json_object_get(o, keys[i]) != NULL)
			json_object_set(flat, key, json_object_get(o, keys[i]));
	}
}

/* --- for those who act on it --- */

static bool is_same_slot(const json_t *a, const json_t *b)
{
	return strcmp(object_text(a, "type"), object_text(b, "type")) == 0 &&
	       strcmp(object_text(a, "database"), object_text(b, "database")) == 0 &&
	       strcmp(object_text(a, "plugin"), object_text(b, "plugin")) == 0;
}

void topology_stamp(json_t *doc, const json_t *old, uint64_t epoch)
{
	const char *name;
	json_t *slot;

	json_object_foreach(json_object_get(doc, "slots"), name, slot)
	{
		const json_t *before = json_object_get(json_object_get(old, "slots"), name);
		json_int_t since = object_number(before, "epoch");

		if (strcmp(object_text(slot, "type"), "logical") == 0)
			json_object_set_new(slot, "epoch",
			                    json_integer(before != NULL && is_same_slot(before, slot) ? since
			                                                                              : (json_int_t)epoch));
	}
}

void topology_render(const json_t *doc, struct buf *out)
{
	const char *name;
	uint64_t ms;
	json_t *o;

	json_object_foreach(json_object_get(doc, "slots"), name, o)
	{
		buf_printf(out, "all slot %s %s", name, object_text(o, "type"));
		if (strcmp(object_text(o, "type"), "logical") == 0)
			buf_printf(out, " %s %" JSON_INTEGER_FORMAT " %s", object_text(o, "plugin"), object_number(o, "epoch"),
			           object_text(o, "database"));
		buf_puts(out, "\n");
	}
	/* In ms: a server knows fewer units than operators do. */
	json_object_foreach(json_object_get(doc, "nodes"), name, o) if (units_ms(object_text(o, "delay"), &ms))
	        buf_printf(out, "node:%s delay %" PRIu64 "ms\n", name, ms);
}

void topology_policies(const char *group, const json_t *doc, struct buf *sql)
{
	uint64_t bytes = 0;
	const char *name;
	json_t *o;

	policy_drop(sql, policy_name(group, NULL, "max_lag"));
	sql_add(sql, "DELETE FROM policy WHERE name GLOB ?;", policy_name(group, "*", "follow"));
	sql_add(sql, "DELETE FROM policy WHERE name GLOB ?;", policy_name(group, "*", "delay"));
	if (units_bytes(object_text(doc, "max_lag"), &bytes))
		policy_put(sql, policy_name(group, NULL, "max_lag"), "%" PRIu64, bytes);
	json_object_foreach(json_object_get(doc, "nodes"), name, o)
	{
		if (json_object_get(o, "follow") != NULL)
			policy_put(sql, policy_name(group, name, "follow"), "%s", object_text(o, "follow"));
		if (json_object_get(o, "delay") != NULL)
			policy_put(sql, policy_name(group, name, "delay"), "%s", object_text(o, "delay"));
	}
}
