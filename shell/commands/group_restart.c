/* group restart: one server after the other, the primary by a switchover. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/commands/group_policy.h"
#include "shell/term/interrupt.h"
#include "shell/commands/commands.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BEGIN_TIMEOUT_MS 15000
#define POLL_MS          500
#define PATIENCE_POLLS   60 /* without an answer: the controller moves with the primary */

static void say_progress(const json_t *restart, char *said, size_t size)
{
	const char *left = json_string_value(json_object_get(restart, "left"));

	if (left == NULL || strcmp(left, said) == 0)
		return;
	str_copy(said, size, left);
	if (left[0] != '\0')
		shell_say("waiting to restart: %s", left);
}

/* Until it has ended; *ret_result: "ok", or why it failed. */
static int wait_end(struct shell *sh, const char *group, int64_t started_at, char *ret_result, size_t size, struct err *e)
{
	char said[256] = "";
	int silent = 0;

	while (silent < PATIENCE_POLLS && !interrupt_is_set()) {
		const json_t *restart;
		json_t *reply = NULL;

		usleep(POLL_MS * 1000);
		if (api_get(sh, "/v1/groups", &reply, e) != ERR_OK)
			reply = NULL;
		buf_clear(&sh->hint);
		restart = json_object_get(object_find(json_object_get(reply, "groups"), "name", group), "restart");
		silent = json_is_object(restart) ? 0 : silent + 1;
		if (api_int(restart, "started_at", 0) == started_at) {
			const char *result = json_string_value(json_object_get(restart, "result"));

			say_progress(restart, said, sizeof said);
			str_copy(ret_result, size, result != NULL ? result : "");
		}
		json_decref(reply);
		if (ret_result[0] != '\0')
			return ERR_OK;
	}
	return err_set(e, ERR_TIMEOUT, "the rolling restart of group %s is still running: see `mha-shell cluster events`",
	               group);
}

/* What began, or will begin at the time. */
static int begin(struct shell *sh, const struct options *o, const char *const *args, int64_t *ret_started_at, struct err *e)
{
	struct api_call c = {.timeout_ms = BEGIN_TIMEOUT_MS};
	json_t *body = json_object(), *reply = NULL;
	char path[128];
	int64_t at_s;
	int rc = o->at != NULL ? group_parse_time(o->at, clock_wall_ms() / 1000, &at_s, e) : ERR_OK;

	if (args[1] != NULL)
		json_object_set_new(body, "node", json_string(args[1]));
	if (rc == ERR_OK && o->at != NULL)
		json_object_set_new(body, "at", json_integer(at_s * 1000));
	snprintf(path, sizeof path, "/v1/groups/%s/restart", args[0]);
	c.path = path;
	c.body = body;
	if (rc == ERR_OK)
		rc = api_call(sh, &c, &reply, e);
	*ret_started_at = api_int(reply, "started_at", 0);
	json_decref(body);
	json_decref(reply);
	return rc;
}

static void tell_end(struct shell *sh, const char *group, const char *result, const char *text)
{
	json_t *reply;

	if (sh->out.format == OUT_JSON) {
		reply = json_pack("{s:s,s:s,s:i}", "group", group, "result", result, "version", 1);
		out_json(&sh->out, reply);
		json_decref(reply);
	} else {
		shell_say("group %s: %s", group, text);
	}
}

int group_restart(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char effect[400], result[256] = "";
	int64_t started_at;
	int rc;

	if (!str_is_name(args[0]))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", args[0]);
	snprintf(effect, sizeof effect,
	         "rolling restart of group %s: %s%.40s\n"
	         "  replicas restart first; the primary is switched over before it restarts, which disconnects clients once\n"
	         "  the rolling restart stops if a server fails to start\n",
	         args[0], args[1] != NULL ? "node " : "all instances", args[1] != NULL ? args[1] : "");
	rc = confirm(sh, o, effect, NULL, e);
	if (rc == ERR_OK)
		rc = begin(sh, o, args, &started_at, e);
	if (rc == ERR_OK && o->at != NULL) {
		tell_end(sh, args[0], "planned", "scheduled the restart; cancel it with `mha-shell group cancel`");
		return ERR_OK;
	}
	if (rc == ERR_OK)
		rc = wait_end(sh, args[0], started_at, result, sizeof result, e);
	if (rc != ERR_OK)
		return rc;
	if (strcmp(result, "ok") != 0)
		return err_set(e, ERR_REFUSED, "the rolling restart stopped: %s", result);
	tell_end(sh, args[0], result, "rolling restart completed");
	return ERR_OK;
}
