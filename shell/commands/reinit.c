#include "core/base/object.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/term/interrupt.h"
#include "shell/client/progress.h"
#include "shell/commands/commands.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_MS        500
#define PATIENCE_POLLS 60 /* without news: the controller may move meanwhile */

/* The instance that gets a copy, as the controller sees it. */
struct seen {
	char state[32], error[256];
	uint64_t bytes, total_bytes;
	bool is_serving;
};

static bool look(struct shell *sh, const char *group, const char *node, struct seen *ret)
{
	const json_t *instance, *copy;
	char state[32], role[32];
	struct err e = ERR_INIT;
	const char *text;
	json_t *reply;

	if (api_get(sh, "/v1/groups", &reply, &e) != ERR_OK) {
		buf_clear(&sh->hint);
		return false;
	}
	instance = object_find(json_object_get(object_find(json_object_get(reply, "groups"), "name", group), "instances"),
	                       "node", node);
	copy = json_object_get(instance, "copy");
	text = api_text(instance, "state", state);
	str_copy(ret->state, sizeof ret->state, text != NULL ? text : "");
	text = api_text(instance, "role", role);
	ret->is_serving = text != NULL && strcmp(text, "replica") == 0 && strcmp(ret->state, "running") == 0;
	text = json_string_value(json_object_get(instance, "error"));
	str_copy(ret->error, sizeof ret->error, text != NULL ? text : "");
	ret->bytes = (uint64_t)api_int(copy, "bytes", 0);
	ret->total_bytes = (uint64_t)api_int(copy, "total_bytes", 0);
	json_decref(reply);
	return instance != NULL;
}

/* Until the replica serves again, with the copy or, when that has failed, with what it had. */
static int follow(struct shell *sh, const char *group, const char *node, struct err *e)
{
	struct progress p = {.what = node};
	bool has_begun = false, is_over = false;
	char why[256] = "";
	int silent = 0;

	while (!is_over && silent < PATIENCE_POLLS && !interrupt_is_set()) {
		struct seen s = {.bytes = 0};

		usleep(POLL_MS * 1000);
		silent = look(sh, group, node, &s) && (has_begun || !s.is_serving) ? 0 : silent + 1;
		if (silent > 0)
			continue;
		has_begun = true;
		is_over = s.is_serving;
		if (s.bytes > 0)
			progress_draw(&p, s.bytes, s.total_bytes);
		else
			progress_say(&p, s.state);
		if (s.bytes > 0 || s.error[0] != '\0')
			str_copy(why, sizeof why, s.error);
	}
	progress_clear(&p);
	if (!is_over)
		return err_set(e, ERR_TIMEOUT, "the reinitialization continues: `mha-shell cluster status` shows its progress");
	if (why[0] != '\0')
		return err_set(e, ERR_IO, "reinitialization failed, node %s keeps its previous data: %s", node, why);
	shell_say("reinitialized node %s; it is replicating", node);
	return ERR_OK;
}

int group_reinit(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	bool is_followed = progress_is_wanted(sh);
	struct buf effect = {0};
	char path[128];
	int rc;

	buf_printf(&effect,
	           "reinitialization of group %s on node %s: the server is stopped, and its data is replaced once the base "
	           "backup is complete\n"
	           "  until then the group has one replica fewer\n",
	           args[0], args[1]);
	rc = confirm(sh, o, effect.data, NULL, e);
	buf_done(&effect);
	if (rc != ERR_OK)
		return rc;
	snprintf(path, sizeof path, "/v1/groups/%.40s/reinit", args[0]);
	rc = api_post(sh, path, json_pack("{s:s}", "node", args[1]),
	              is_followed ? "reinitialization started; Ctrl-C stops waiting but does not cancel it"
	                          : "reinitialization started; see `mha-shell cluster status`",
	              e);
	return rc == ERR_OK && is_followed ? follow(sh, args[0], args[1], e) : rc;
}
