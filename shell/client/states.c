#include "shell/client/states.h"

#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/object.h"
#include "shell/client/api.h"
#include "shell/client/verdict.h"
#include "shell/term/text.h"

#include <stdio.h>
#include <string.h>

static const struct {
	const char *state;
	enum cell_colour colour;
} colours[] = {
        {"online", COLOUR_GOOD}, {"running", COLOUR_GOOD}, {"steady", COLOUR_GOOD},     {"streaming", COLOUR_GOOD},
        {"offline", COLOUR_BAD}, {"down", COLOUR_BAD},     {"failed", COLOUR_BAD},      {"blocked", COLOUR_BAD},
        {"absent", COLOUR_BAD},  {"stopped", COLOUR_BAD},  {"unreachable", COLOUR_BAD}, {"ok", COLOUR_GOOD},
};

enum cell_colour states_colour(const char *state)
{
	size_t i;

	for (i = 0; i < sizeof colours / sizeof colours[0]; i++)
		if (strcmp(colours[i].state, state) == 0)
			return colours[i].colour;
	return COLOUR_WARN;
}

void states_cell(struct table *t, const char *state)
{
	table_cell_coloured(t, state, state != NULL ? states_colour(state) : COLOUR_NONE);
}

bool states_is_linked(const json_t *node)
{
	return strcmp(api_string(node, "state"), "offline") != 0 && !api_bool(node, "relayed");
}

void states_node_role(struct table *t, const json_t *node)
{
	char text[32];

	if (strcmp(api_string(node, "role"), "standby") == 0)
		table_cell(t, "non-voter");
	else
		table_cell(t, api_text(node, "role", text));
}

void states_node(struct table *t, const json_t *node)
{
	char text[32], all[128];
	const char *state = api_text(node, "state", text), *store = api_string(node, "store_state");
	bool is_maintenance = api_bool(node, "maintenance"), is_relayed = api_bool(node, "relayed");
	bool is_store_shown = store[0] != '\0' && strcmp(store, "ok") != 0 && state != NULL && strcmp(state, "online") == 0;

	if (!is_maintenance && !is_relayed && !is_store_shown) {
		states_cell(t, state);
		return;
	}
	snprintf(all, sizeof all, "%s%s%s%s%s", state != NULL ? state : "unknown", is_relayed ? ", relayed" : "",
	         is_maintenance ? ", maintenance" : "", is_store_shown ? ", store " : "", is_store_shown ? store : "");
	table_cell_coloured(t, all, COLOUR_WARN);
}

void states_print(const struct out *o, const char *state)
{
	fputs(o->has_colour ? out_sgr(states_colour(state)) : "", o->stream);
	out_text(o, state);
	fputs(o->has_colour ? out_sgr(COLOUR_NONE) : "", o->stream);
}

/* Does any of them have something to say there? */
static bool has_member(const json_t *array, const char *key)
{
	const json_t *object;
	char text[32];
	size_t i;

	json_array_foreach(array, i, object) if (api_text(object, key, text) != NULL) return true;
	return false;
}

/* Does a replica receive from another one than the primary? */
static bool has_cascade(const json_t *group)
{
	const json_t *instance;
	char primary[32], upstream[32];
	size_t i;

	if (api_text(group, "primary", primary) == NULL)
		return false;
	json_array_foreach(json_object_get(group, "instances"), i, instance)
	{
		const char *name = api_text(instance, "upstream", upstream);

		if (name != NULL && strcmp(name, api_text(group, "primary", primary)) != 0)
			return true;
	}
	return false;
}

static bool has_apply_delay(const json_t *group)
{
	const json_t *instances = json_object_get(group, "instances");

	for (size_t i = 0; i < json_array_size(instances); i++)
		if (api_int(json_array_get(instances, i), "apply_delay_seconds", 0) > 0)
			return true;
	return false;
}

/* "rebuild 42%" while a copy is made that becomes this instance. */
static const char *state_text(const json_t *instance, char buf[48])
{
	const json_t *copy = json_object_get(instance, "copy");
	int64_t bytes = api_int(copy, "bytes", 0), total = api_int(copy, "total_bytes", 0);
	char text[32], size[16];
	const char *state = api_text(instance, "state", text);

	if (state == NULL)
		return NULL;
	if (strcmp(state, "running") == 0 && json_is_false(json_object_get(json_object_get(instance, "fitness"), "fit")))
		state = "unfit";
	if (total > 0)
		snprintf(buf, 48, "%.30s %.0f%%", state, bytes < total ? (double)bytes * 100 / (double)total : 100);
	else
		snprintf(buf, 48, "%.30s%s%s", state, bytes > 0 ? " " : "", bytes > 0 ? text_bytes((uint64_t)bytes, size) : "");
	return buf;
}

void states_instances(struct table *t, const json_t *group)
{
	const json_t *instance;
	char text[32], lag[TEXT_LAG_SIZE], state[48];
	int64_t lag_bytes;
	bool has_tags, is_cascade = has_cascade(group), has_delay = has_apply_delay(group);
	bool has_port = has_member(json_object_get(group, "instances"), "port");
	bool has_version = has_member(json_object_get(group, "instances"), "server_version");
	size_t i;

	table_column(t, "instance", false, 0);
	table_column(t, "role", false, 0);
	table_column(t, "state", false, 0);
	table_column(t, "position", false, 0);
	table_column(t, "lag", true, 0);
	table_column(t, "sync", false, 0);
	if (has_delay)
		table_column(t, "apply delay", true, 0);
	if (is_cascade)
		table_column(t, "upstream", false, 0);
	has_tags = has_member(json_object_get(group, "instances"), "tags");
	if (has_tags)
		table_column(t, "tags", false, 0);
	if (has_port)
		table_column(t, "port", true, 0);
	if (has_version)
		table_column(t, "version", false, 0);
	json_array_foreach(json_object_get(group, "instances"), i, instance)
	{
		table_cell(t, api_text(instance, "node", text));
		table_cell(t, api_text(instance, "role", text));
		states_cell(t, state_text(instance, state));
		table_cell(t, api_text(instance, "position", text));
		lag_bytes = api_int(instance, "lag_bytes", -1);
		table_cell(t, lag_bytes >= 0 ? text_lag(api_text(group, "engine", text), (uint64_t)lag_bytes, lag) : NULL);
		table_cell(t, api_text(instance, "sync", text));
		if (has_delay) {
			snprintf(text, sizeof text, "%lld s", (long long)api_int(instance, "apply_delay_seconds", 0));
			table_cell(t, text);
		}
		if (is_cascade)
			table_cell(t, api_text(instance, "upstream", text));
		if (has_tags)
			table_cell(t, api_text(instance, "tags", text));
		if (has_port)
			table_cell(t, api_text(instance, "port", text));
		if (has_version)
			table_cell(t, api_text(instance, "server_version", text));
	}
}

const char *states_config(const json_t *instance, char *buf)
{
	const char *text = json_string_value(json_object_get(instance, "config_text"));

	if (text == NULL || text[0] == '\0')
		return NULL;
	snprintf(buf, 256, "%s: %.200s",
	         api_bool(instance, "restart_pending") ? "restart pending" : "configuration not applied", text);
	return buf;
}

void states_vips(struct table *t, const json_t *reply, bool with_health)
{
	bool has_untracked = false;
	const json_t *vip;
	const char *holder;
	char text[32];
	size_t i;

	json_array_foreach(json_object_get(reply, "vips"), i, vip) has_untracked |=
	        with_health && json_integer_value(json_object_get(vip, "untracked_connections")) > 0;
	table_column(t, "vip", false, 0);
	table_column(t, "owner", false, 0);
	table_column(t, "holder", false, 0);
	if (with_health)
		table_column(t, "health", false, 0);
	if (has_untracked)
		table_column(t, "untracked connections", true, 0);
	json_array_foreach(json_object_get(reply, "vips"), i, vip)
	{
		table_cell(t, api_text(vip, "address", text));
		table_cell(t, api_text(vip, "owner", text));
		holder = api_text(vip, "holder", text);
		table_cell_coloured(t, holder, holder != NULL ? COLOUR_NONE : COLOUR_BAD);
		if (with_health)
			states_cell(t, verdict_status(vip));
		if (has_untracked)
			table_cell(t, api_text(vip, "untracked_connections", text));
	}
}

/* Table, with a column for each key. Undo with table_done. */
static void fill(struct table *t, const json_t *array, const char *const *keys)
{
	const json_t *object;
	char text[32];
	size_t i, k;

	table_init(t);
	for (k = 0; keys[k] != NULL; k++)
		table_column(t, keys[k], false, 0);
	json_array_foreach(array, i, object) for (k = 0; keys[k] != NULL; k++) table_cell(t, api_text(object, keys[k], text));
}

void states_csv(const struct out *o, const json_t *array, const char *const *keys, bool with_titles)
{
	struct table t;

	fill(&t, array, keys);
	table_print_csv(&t, o, with_titles);
	table_done(&t);
}

void states_log_csv(const struct out *o, const json_t *array, const char *const *keys, bool with_titles)
{
	struct table t;

	fill(&t, array, keys);
	t.csv = CSV_NO_FORMULA;
	table_print_csv(&t, o, with_titles);
	table_done(&t);
}

void states_list(const struct out *o, const json_t *reply, const char *list, const char *const *keys)
{
	struct table t;

	if (o->format == OUT_JSON) {
		out_json(o, reply);
		return;
	}
	fill(&t, json_object_get(reply, list), keys);
	table_finish(&t, o, 0);
}

char *states_time(const struct out *o, int64_t at_ms, char buf[STATES_TIME_SIZE])
{
	char iso[32];

	if (o->format != OUT_TABLE)
		return clock_format_wall(at_ms, buf);
	text_local_time(clock_format_wall(at_ms, iso), buf);
	buf[strcspn(buf, ".")] = '\0';
	return buf;
}

void states_downgrade(const struct out *o, const json_t *reply)
{
	const json_t *downgrade = json_object_get(reply, "downgrade");
	struct buf line = {0};

	if (downgrade == nullptr)
		buf_puts(&line, "the leader runs a release older than " DOWNGRADE_RELEASE ": upgrade node by node to " DOWNGRADE_RELEASE
		                " first, or stop all nodes and upgrade them together\n");
	else if (api_bool(downgrade, "possible"))
		buf_printf(&line, "downgrade to %s: possible\n", object_text(downgrade, "release"));
	else
		buf_printf(&line, "downgrade to %s: not possible, because %s\n", object_text(downgrade, "release"),
		           object_text(downgrade, "reason"));
	out_text(o, line.data);
	buf_done(&line);
}

int states_show_with(struct shell *sh, const char *path, const char *list, const char *const *keys,
                     void (*print)(const struct out *o, const json_t *reply), struct err *e)
{
	json_t *reply;
	int rc = api_get(sh, path, &reply, e);

	if (rc != ERR_OK)
		return rc;
	if (print == NULL || sh->out.format == OUT_JSON || (sh->out.format == OUT_CSV && keys != NULL))
		states_list(&sh->out, reply, list, keys);
	else
		print(&sh->out, reply);
	json_decref(reply);
	return ERR_OK;
}

int states_show(struct shell *sh, const char *path, const char *list, const char *const *keys, struct err *e)
{
	return states_show_with(sh, path, list, keys, NULL, e);
}

void states_instances_csv(const struct out *o, const json_t *status, const char *const *titles, const char *const *of_group,
                          const char *const *of_instance)
{
	const json_t *group, *instance;
	char text[32];
	size_t i, j, k;
	struct table t;

	fill(&t, NULL, titles);
	for (k = 0; of_instance[k] != NULL; k++)
		table_column(&t, of_instance[k], false, 0);
	json_array_foreach(json_object_get(status, "groups"), i, group)
	{
		json_array_foreach(json_object_get(group, "instances"), j, instance)
		{
			for (k = 0; of_group[k] != NULL; k++)
				table_cell(&t, api_text(group, of_group[k], text));
			for (k = 0; of_instance[k] != NULL; k++)
				table_cell(&t, api_text(instance, of_instance[k], text));
		}
	}
	table_finish(&t, o, 0);
}
