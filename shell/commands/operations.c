/* What was done to a group: its operations, and the phases of one. */
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static void cell_ms(struct table *t, const json_t *o)
{
	int64_t begin = api_int(o, "started_ms", 0), end = api_int(o, "ended_ms", 0);
	char text[32];

	snprintf(text, sizeof text, "%" PRId64 " ms", end - begin);
	table_cell(t, end > 0 ? text : NULL);
}

/* An operation's reason is its latest one. That of its first phase says why it began. */
static void print_list(const struct out *out, const json_t *list, const char *const *keys, size_t indent)
{
	bool has_phases = strcmp(keys[0], "phase") != 0;
	struct table t = {.csv = CSV_NO_FORMULA};
	const json_t *o;
	char text[32], started[STATES_TIME_SIZE];
	size_t i, k;

	for (k = 0; keys[k] != NULL; k++)
		table_column(&t, keys[k], false, 0);
	table_column(&t, "took", true, 0);
	table_column(&t, "reason", false, 0);
	if (has_phases) {
		table_column(&t, "started", false, 0);
		table_column(&t, "cause", false, 0);
	}
	json_array_foreach(list, i, o)
	{
		for (k = 0; keys[k] != NULL; k++)
			table_cell(&t, api_text(o, keys[k], text));
		cell_ms(&t, o);
		table_cell(&t, api_text(o, "reason", text));
		if (has_phases) {
			table_cell(&t, states_time(out, api_int(o, "started_ms", 0), started));
			table_cell(&t, api_text(json_array_get(json_object_get(o, "phases"), 0), "reason", text));
		}
	}
	table_finish(&t, out, indent);
}

static int show(struct shell *sh, const char *path, const char *id, struct err *e)
{
	static const char *const operation[] = {"id", "kind", "from", "to", "epoch", "result", NULL}, *const phase[] = {"phase",
	                                                                                                                NULL};
	const json_t *list;
	json_t *reply;
	char text[32];
	int rc = api_get(sh, path, &reply, e);

	if (rc != ERR_OK)
		return rc;
	list = json_object_get(reply, "operations");
	if (id != NULL && json_array_size(list) == 0) {
		json_decref(reply);
		return err_set(e, ERR_NOTFOUND, "operation %s does not exist in this group: see `mha-shell group operations`",
		               id);
	}
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		print_list(&sh->out, list, operation, 0);
	if (id != NULL && sh->out.format == OUT_TABLE) {
		fprintf(sh->out.stream, "\ntrace %s\n", api_text(json_array_get(list, 0), "trace", text));
		print_list(&sh->out, json_object_get(json_array_get(list, 0), "phases"), phase, 2);
	}
	json_decref(reply);
	return ERR_OK;
}

int group_operations(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char path[128];

	snprintf(path, sizeof path, "/v1/groups/%.40s/operations?limit=%u", args[0], o->limit < 200 ? o->limit : 200);
	return show(sh, path, NULL, e);
}

int operation_show(struct shell *sh, const char *group, const char *id, struct err *e)
{
	char path[128];

	snprintf(path, sizeof path, "/v1/groups/%.40s/operations?id=%.20s", group, id);
	return show(sh, path, id, e);
}
