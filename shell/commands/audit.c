/* What operators look at when something went wrong: who asked for what, and everything at once for whoever helps. */
#include "core/base/clock.h"
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_TIMEOUT_MS 10000

static void add_request(struct table *t, const json_t *one)
{
	const json_t *detail = json_object_get(one, "detail");
	char *fields = json_dumps(detail, JSON_COMPACT);
	struct buf b = {0};

	buf_puts(&b, api_string(one, "action"));
	if (json_object_size(detail) > 0)
		buf_printf(&b, " %s", fields);
	table_cell(t, b.data);
	buf_done(&b);
	free(fields);
}

static void fill_audit(struct table *t, const json_t *requests)
{
	static const char *const titles[] = {"id", "time", "who", "from", "request", "took"};
	const json_t *one;
	char text[32], local[40], took[32];
	const char *at;
	size_t i;

	for (i = 0; i < sizeof titles / sizeof titles[0]; i++)
		table_column(t, titles[i], i == 0 || i == 5, 0);
	table_column(t, "result", false, 0);
	json_array_foreach(requests, i, one)
	{
		int64_t status = api_int(one, "status", 0);

		table_cell(t, api_text(one, "id", text));
		at = api_text(one, "at", text);
		table_cell(t, at != NULL ? text_local_time(at, local) : NULL);
		table_cell(t, api_text(one, "who", text));
		table_cell(t, api_text(one, "from", text));
		add_request(t, one);
		snprintf(took, sizeof took, "%" PRId64 " ms", api_int(one, "took_ms", 0));
		table_cell(t, status != 0 ? took : NULL);
		at = api_text(one, "result", text);
		table_cell_coloured(t,
		                    status == 0  ? "unknown: still in progress, or the session or the leader was lost"
		                    : at != NULL ? at
		                                 : "done",
		                    status == 200 ? COLOUR_NONE : COLOUR_WARN);
	}
}

int cluster_audit(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"id",     "at",     "who",       "from",    "request", "action",
	                                   "status", "result", "operation", "took_ms", NULL};
	char path[96];
	struct api_call c = {.path = path, .timeout_ms = READ_TIMEOUT_MS};
	struct table t;
	json_t *reply;
	int rc;

	(void)args;
	snprintf(path, sizeof path, "/v1/audit?after=%" PRIu64 "&limit=%u", o->after, o->limit);
	rc = api_call(sh, &c, &reply, e);
	if (rc != ERR_OK)
		return rc;
	table_init(&t);
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (sh->out.format == OUT_CSV)
		states_log_csv(&sh->out, json_object_get(reply, "requests"), keys, true);
	else {
		fill_audit(&t, json_object_get(reply, "requests"));
		table_print(&t, &sh->out, TABLE_PLAIN, 0);
	}
	table_done(&t);
	json_decref(reply);
	return ERR_OK;
}

int node_log_level(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return api_post(sh, api_path("nodes", args[0], "log-level"), json_pack("{s:s}", "level", args[1]), NULL, e);
}
