#include "shell/commands/commit_wait.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/config/engine.h"
#include "shell/client/api.h"

#include <string.h>

static bool needs_replica(const json_t *group)
{
	return strcmp(api_string(group, "durability"), "sync") == 0 &&
	       strcmp(api_string(group, "on_standby_loss"), "block") == 0 &&
	       json_array_size(json_object_get(group, "instances")) > 1;
}

static void warn(const json_t *group, const char *until)
{
	shell_say("warning: commits of group %s will wait %s, because no other replica can confirm them",
	          api_string(group, "name"), until);
}

void commit_wait_warn(const json_t *group, const char *node, const char *until)
{
	const json_t *replicas = json_object_get(group, "confirming_replicas"), *replica;
	int left = 0;
	size_t i;

	if (!needs_replica(group) || replicas == nullptr) /* a leader of 0.5.0 does not list them */
		return;
	if (node != nullptr && object_find(json_object_get(group, "instances"), "node", node) == nullptr)
		return;

	json_array_foreach(replicas, i, replica) {
		const char *name = json_string_value(replica);

		if (name != nullptr && (node == nullptr || strcmp(name, node) != 0))
			left++;
	}
	if (node == nullptr || strcmp(node, api_string(group, "primary")) == 0)
		left--;
	if (left <= 0)
		warn(group, until);
}

static json_t *read_status(struct shell *sh)
{
	struct err ignored = ERR_INIT;
	json_t *status;

	if (api_get(sh, "/v1/status", &status, &ignored) == ERR_OK)
		return status;
	buf_clear(&sh->hint);
	return nullptr;
}

void commit_wait_warn_of_stop(struct shell *sh, const char *group, const char *node, const char *until)
{
	json_auto_t *status = read_status(sh);

	commit_wait_warn(object_find(json_object_get(status, "groups"), "name", group), node, until);
}

void commit_wait_warn_of_copy(struct shell *sh, const char *group)
{
	json_auto_t *status = read_status(sh);
	const json_t *found = object_find(json_object_get(status, "groups"), "name", group);

	if (!needs_replica(found))
		return;
	warn(found, "until the first replica has been reinitialized");
	if (engine_of(api_string(found, "engine"))->is_copy_held_by_commits)
		shell_say("warning: sessions whose commits keep that copy from starting will be disconnected");
}
