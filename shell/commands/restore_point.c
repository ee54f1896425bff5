#include "shell/commands/restore_point.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/poll.h"
#include "shell/term/time_text.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define ROUTE    "/v1/restore-points"
#define LIMIT_MS 120000 /* without an answer */

/* "main 20300131-143000, (store) 20300131-143020" */
static void describe_parts(const json_t *point, struct buf *ret)
{
	const json_t *parts = json_object_get(point, "backups");

	buf_puts(ret, "");
	for (size_t i = 0; i < json_array_size(parts); i++) {
		const char *group = api_string(json_array_get(parts, i), "group");

		buf_printf(ret, "%s%s %s", i > 0 ? ", " : "", group[0] != '\0' ? group : "(store)",
		           api_string(json_array_get(parts, i), "backup"));
	}
}

static void print_points(const struct out *o, const json_t *points)
{
	static const char *const titles[] = {"name", "state", "time", "backups"};
	char at[TIME_TEXT_SIZE];
	const json_t *point;
	struct table t;
	size_t i;

	table_init(&t);
	for (i = 0; i < countof(titles); i++)
		table_column(&t, titles[i], false, 0);
	json_array_foreach(points, i, point) {
		AUTO(buf_done) struct buf parts = {};

		describe_parts(point, &parts);
		table_cell(&t, api_string(point, "name"));
		table_cell(&t, api_string(point, "state"));
		table_cell(&t, time_text_format(api_int(point, "at", 0), at));
		table_cell(&t, parts.data);
	}
	table_finish(&t, o, 0);
	json_array_foreach(points, i, point) {
		if (api_string(point, "problem")[0] != '\0')
			shell_say("%s: %s", api_string(point, "name"), api_string(point, "problem"));
	}
}

int restore_point_list(struct shell *sh, const struct options *, const char *const *, struct err *e)
{
	json_auto_t *reply = nullptr;

	TRY(api_get(sh, ROUTE, &reply, e));
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		print_points(&sh->out, json_object_get(reply, "points"));
	return ERR_OK;
}

/* arg: the answer to the request, which gets the members of the complete point. */
static enum poll_state look(const json_t *reply, void *arg, struct err *e)
{
	const json_t *point = object_find(json_object_get(reply, "points"), "id", api_string(arg, "id"));
	const char *name = api_string(arg, "name"), *state = api_string(point, "state");

	if (strcmp(state, "creating") == 0)
		return POLL_PROGRESS;
	if (point == nullptr)
		(void)err_set(e, ERR_REFUSED, "restore point %s was deleted or begun again meanwhile", name);
	else if (strcmp(state, "complete") != 0)
		(void)err_set(e, ERR_REFUSED, "restore point %s is %s: %s", name, state, api_string(point, "problem"));
	else
		json_object_update(arg, (json_t *)point);
	return POLL_FINISHED;
}

static int await_point(struct shell *sh, json_t *point, struct err *e)
{
	const struct poll p = {.path = ROUTE,
	                       .limit_ms = LIMIT_MS,
	                       .look = look,
	                       .arg = point,
	                       .what = "the creation of the restore point"};

	shell_say("backing up the running groups, and then the store; `mha-shell backup list` shows the progress");
	int rc = poll_until_finished(sh, &p, e);
	if (rc != ERR_OK)
		shell_hint(sh, "do not rely on this restore point yet; it is safe to repeat the command");
	return rc;
}

int restore_point_add(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_auto_t *checked = nullptr, *point = nullptr;
	AUTO(buf_done) struct buf parts = {};

	TRY(api_change(sh, ROUTE "/create", json_pack("{s:s,s:b}", "name", args[0], "check", true), &checked, e));
	api_say_warnings(checked);
	if (api_bool(checked, "closes_downgrade"))
		TRY(confirm(sh, o, "Deleting the restore point does not make a downgrade possible again.\n", nullptr, e));
	TRY(api_change(sh, ROUTE "/create", json_pack("{s:s}", "name", args[0]), &point, e));
	if (!o->no_wait)
		TRY(await_point(sh, point, e));
	describe_parts(point, &parts);
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, point);
	else if (o->no_wait)
		fprintf(sh->out.stream, "started to create restore point %s; see `mha-shell restore-point list`\n", args[0]);
	else
		fprintf(sh->out.stream, "restore point %s is complete: %s\n", args[0], parts.data);
	if (api_string(point, "problem")[0] != '\0')
		shell_say("warning: %s", api_string(point, "problem"));
	return ERR_OK;
}

int restore_point_remove(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	TRY(confirm(sh, o, "The restore point's backups will be removed as soon as they are older than `keep`.\n", nullptr, e));
	return api_post(sh, ROUTE "/delete", json_pack("{s:s}", "name", args[0]), nullptr, e);
}
