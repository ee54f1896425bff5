#include "shell/client/expect.h"

#include "core/base/object.h"
#include "shell/client/shell.h"

#include <stdio.h>

static const char *const group_keys[] = {"primary", "epoch", "paused", "durability", nullptr};
static const char *const node_keys[] = {"state", "maintenance", nullptr};

static void put(json_t *by_name, const json_t *thing, const char *const *keys)
{
	json_t *members = json_object();

	for (; *keys != nullptr; keys++)
		json_object_set(members, *keys, json_object_get(thing, *keys));
	json_object_set_new(by_name, object_text(thing, "name"), members);
}

static json_t *pick(const json_t *list, const char *const *keys)
{
	json_t *by_name = json_object();

	for (size_t i = 0; i < json_array_size(list); i++)
		put(by_name, json_array_get(list, i), keys);
	return by_name;
}

void expect_remember(struct shell *sh, const json_t *status)
{
	expect_forget(sh);
	sh->expected = json_pack("{s:o,s:o}", "groups", pick(json_object_get(status, "groups"), group_keys), "nodes",
	                         pick(json_object_get(status, "nodes"), node_keys));
}

void expect_replace_group(struct shell *sh, const json_t *group)
{
	if (sh->expected != nullptr)
		put(json_object_get(sh->expected, "groups"), group, group_keys);
}

void expect_attach(struct shell *sh, const char *path, json_t *body)
{
	json_t *groups = json_object_get(sh->expected, "groups"), *nodes = json_object_get(sh->expected, "nodes");
	char name[64];

	if (sh->expected == nullptr)
		return;
	if (sscanf(path, "/v1/groups/%63[^/]", name) == 1) {
		json_object_set_new(body, "expect",
		                    json_pack("{s:{s:O*},s:O}", "groups", name, json_object_get(groups, name), "nodes", nodes));
	} else if (sscanf(path, "/v1/nodes/%63[^/]", name) == 1) {
		/* The request may change this itself, and be served again after an election. */
		json_object_del(json_object_get(nodes, name), "maintenance");
		json_object_set(body, "expect", sh->expected);
	}
	expect_forget(sh);
}

void expect_forget(struct shell *sh)
{
	json_decref(sh->expected);
	sh->expected = nullptr;
}
