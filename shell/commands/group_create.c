/* group create: registers a group of node.yaml and waits for its first primary. */
#include "shell/client/api.h"
#include "shell/client/poll.h"
#include "shell/commands/commands.h"

#include <stdio.h>
#include <string.h>

#define LIMIT_MS 30000

/* The cluster retries a failed creation, so an error is final only when it has lasted. */
static enum poll_state look(const json_t *reply, void *arg, struct err *e)
{
	const char *name = arg;
	const json_t *group = poll_group(reply, name), *first = poll_instance(group, api_string(group, "primary"));
	const char *state = api_string(group, "state");
	bool is_creating = strcmp(state, "creating") == 0;

	if (group == NULL)
		return POLL_WAITING;
	if (!is_creating && strcmp(state, "new") != 0)
		return POLL_FINISHED;
	if (api_string(first, "error")[0] != '\0') {
		(void)err_set(e, ERR_IO, "group %s is registered, but %s could not create its first primary: %s", name,
		              api_string(first, "node"), api_string(first, "error"));
		return POLL_WAITING;
	}
	(void)err_set(e, ERR_TIMEOUT, "group %s has no primary yet: %s", name, api_string(group, "reason"));
	return is_creating && api_is_busy(first) ? POLL_PROGRESS : POLL_WAITING;
}

int group_create(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char path[128], name[65];
	struct poll p = {.path = "/v1/groups", .limit_ms = LIMIT_MS, .look = look, .arg = name, .what = "the creation"};
	int rc;

	str_copy(name, sizeof name, args[0]);
	snprintf(path, sizeof path, "/v1/groups/%s/create", name);
	rc = api_post(sh, path, args[1] != NULL ? json_pack("{s:s}", "node", args[1]) : json_object(), NULL, e);
	if (rc != ERR_OK || o->no_wait)
		return rc;
	rc = poll_until_finished(sh, &p, e);
	if (rc == ERR_IO)
		shell_hint(sh, "fix the cause; the creation is retried automatically");
	return rc;
}
