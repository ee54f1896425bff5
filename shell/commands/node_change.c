/* node remove, keep, move, maintenance: what is wanted is recorded at once, the controller carries it out. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/term/interrupt.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LEAVE_MS      120000
#define LOOK_EVERY_US 500000

/* body is taken. */
static int post(struct shell *sh, const char *node, const char *verb, json_t *body, struct err *e)
{
	char path[128];

	snprintf(path, sizeof path, "/v1/nodes/%.64s/%s", node, verb);
	return api_post(sh, path, body, NULL, e);
}

static const json_t *find_node(const json_t *reply, const char *name)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(reply, "nodes"), i, node)
	{
		const char *s = json_string_value(json_object_get(node, "name"));

		if (s != NULL && strcmp(s, name) == 0)
			return node;
	}
	return NULL;
}

/* Until the node is listed no more; what keeps it is said once. */
static int wait_until_gone(struct shell *sh, const char *name, struct err *e)
{
	int64_t deadline_ms = clock_now_ms() + LEAVE_MS;
	char said[160] = "";
	json_t *reply;

	while (clock_now_ms() < deadline_ms && !interrupt_is_set()) {
		const json_t *node;
		const char *why;
		struct err ignored = ERR_INIT;

		if (api_get(sh, "/v1/nodes", &reply, &ignored) == ERR_OK) {
			node = find_node(reply, name);
			why = json_string_value(json_object_get(node, "reason"));
			if (node == NULL) {
				json_decref(reply);
				shell_say("node %s has left the cluster", name);
				return ERR_OK;
			}
			if (why != NULL && why[0] != '\0' && strcmp(why, said) != 0) {
				shell_say("waiting: %s", why);
				str_copy(said, sizeof said, why);
			}
			json_decref(reply);
		}
		usleep(LOOK_EVERY_US);
	}
	shell_hint(sh, "the removal continues; check `mha-shell node list`, or cancel it with `mha-shell node keep %s`", name);
	return err_set(e, ERR_TIMEOUT, "node %s has not left yet%s%s", name, said[0] != '\0' ? ": " : "", said);
}

int node_remove(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct buf effect = {0};
	int rc;

	buf_printf(&effect,
	           "removal of node %s: it loses its vote, its instances are stopped and its certificates are revoked\n"
	           "  to rejoin, it needs an empty state directory and a new join token (mha-shell node add)\n",
	           args[0]);
	rc = confirm(sh, o, effect.data, NULL, e);
	buf_done(&effect);
	if (rc == ERR_OK)
		rc = post(sh, args[0], "remove", json_object(), e);
	return rc == ERR_OK ? wait_until_gone(sh, args[0], e) : rc;
}

int node_keep(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return post(sh, args[0], "keep", json_object(), e);
}

int node_move(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct buf effect = {0};
	int rc;

	buf_printf(&effect,
	           "move of node %s to %s: the other nodes will connect to the new address\n"
	           "  set `address` in its node.yaml to the same value before starting mhad there\n",
	           args[0], args[1]);
	rc = confirm(sh, o, effect.data, NULL, e);
	buf_done(&effect);
	return rc == ERR_OK ? post(sh, args[0], "move", json_pack("{s:s}", "address", args[1]), e) : rc;
}

/* Until no group has its primary there. */
static int wait_until_free(struct shell *sh, const char *name, struct err *e)
{
	int64_t deadline_ms = clock_now_ms() + LEAVE_MS;
	char why[160] = "";
	json_t *reply;

	while (clock_now_ms() < deadline_ms && !interrupt_is_set()) {
		const json_t *group;
		struct err ignored = ERR_INIT;
		bool is_primary = false;
		char text[32];
		size_t i;

		usleep(LOOK_EVERY_US);
		if (api_get(sh, "/v1/groups", &reply, &ignored) != ERR_OK)
			continue;
		json_array_foreach(json_object_get(reply, "groups"), i, group)
		{
			const char *primary = json_string_value(json_object_get(group, "primary"));

			if (primary == NULL || strcmp(primary, name) != 0)
				continue;
			is_primary = true;
			str_copy(why, sizeof why,
			         api_text(group, "reason", text) != NULL ? api_text(group, "reason", text) : "");
		}
		json_decref(reply);
		if (!is_primary)
			return ERR_OK;
	}
	shell_hint(sh,
	           "the switchover is still pending; check `mha-shell cluster status`, or cancel with `mha-shell node "
	           "maintenance off %s`",
	           name);
	return err_set(e, ERR_TIMEOUT, "node %s is in maintenance but still runs a primary%s%s", name,
	               why[0] != '\0' ? ": " : "", why);
}

int node_maintenance(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	bool is_on = strcmp(args[0], "on") == 0;
	struct buf effect = {0};
	int rc = ERR_OK;

	if (!is_on && strcmp(args[0], "off") != 0)
		return err_set(e, ERR_INVAL, "invalid maintenance mode \"%s\": expected on or off", args[0]);
	if (is_on) {
		buf_printf(&effect,
		           "maintenance of node %s: its primaries are switched over, which briefly interrupts their clients\n"
		           "  its replicas keep running, but are not synchronous and are excluded from failover\n",
		           args[1]);
		rc = confirm(sh, o, effect.data, NULL, e);
		buf_done(&effect);
	}
	if (rc == ERR_OK)
		rc = post(sh, args[1], "maintenance", json_pack("{s:b,s:b}", "on", is_on, "force", o->force), e);
	return rc == ERR_OK && is_on && !o->force ? wait_until_free(sh, args[1], e) : rc;
}
