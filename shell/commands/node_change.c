/* node remove, keep and move: what is wanted is recorded at once, the controller carries it out. */
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/config/choice.h"
#include "core/os/resolve.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/poll.h"
#include "shell/client/states.h"
#include "shell/commands/commands.h"
#include "shell/term/interrupt.h"

#include <stdio.h>
#include <string.h>

#define LEAVE_MS 120000

struct waiting {
	struct shell *sh;
	const char *node;
	char said[160]; /* the last reason */
	bool is_asked;  /* the shell is connected to this node */
	bool keeps_keys;
};

static void warn_of_outdated_nodes(const json_t *reply, const char *removed)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(reply, "nodes"), i, node)
	{
		if (!states_is_linked(node))
			shell_say("warning: %s is %s: its peer and Raft ports may accept %s until it reconnects",
			          api_string(node, "name"), api_bool(node, "relayed") ? "relayed" : "offline", removed);
		else if (strncmp(api_string(node, "store_state"), "disk_", strlen("disk_")) == 0)
			shell_say("warning: the Raft port of %s may accept %s until its disk works again",
			          api_string(node, "name"), removed);
	}
}

/* A node that is online deletes its keys. An arbiter has only its own, which the removal revokes. */
static void note_keys(struct waiting *w, const json_t *node)
{
	w->keeps_keys = !states_is_linked(node) && node_role_of(api_string(node, "role")) != NODE_ARBITER;
}

/* Until the node is listed no more; what keeps it is said once. */
static enum poll_state look_at_removal(const json_t *reply, void *arg, struct err *e)
{
	struct waiting *w = arg;
	const json_t *node = object_find(json_object_get(reply, "nodes"), "name", w->node);
	const char *why = api_string(node, "reason");

	if (node == NULL) {
		warn_of_outdated_nodes(reply, w->node);
		shell_say("node %s has left the cluster", w->node);
		return POLL_FINISHED;
	}
	note_keys(w, node);
	if (json_is_false(json_object_get(node, "leaving"))) {
		(void)err_set(e, ERR_REFUSED, "the removal of node %s was cancelled", w->node);
		return POLL_FINISHED;
	}
	if (why[0] != '\0' && strcmp(why, w->said) != 0) {
		shell_say("waiting: %s", why);
		str_copy(w->said, sizeof w->said, why);
	}
	(void)err_set(e, ERR_TIMEOUT, "node %s has not left yet%s%s", w->node, w->said[0] != '\0' ? ": " : "", w->said);
	return POLL_WAITING;
}

/* A node answers this route itself, even without a leader. */
static int identify_asked_node(struct waiting *w)
{
	struct err ignored = ERR_INIT;
	json_auto_t *reply = NULL;
	int rc = api_get(w->sh, "/v1/routes", &reply, &ignored);

	buf_clear(&w->sh->hint);
	if (rc == ERR_OK)
		w->is_asked = strcmp(api_string(reply, "node"), w->node) == 0;
	return rc;
}

/* A node exits as soon as it has left, so it cannot report that. A recorded removal also completes while the node is down. */
static enum poll_state look_for_exit(void *arg)
{
	struct waiting *w = arg;

	if (!w->is_asked || identify_asked_node(w) != ERR_UNREACHABLE || interrupt_is_set())
		return POLL_WAITING;
	shell_say("node %s has stopped, as it does when it has left the cluster; `mha-shell node list` on another node "
	          "confirms that",
	          w->node);
	return POLL_FINISHED;
}

static int wait_until_gone(struct waiting *w, struct err *e)
{
	struct poll p = {.path = "/v1/nodes",
	                 .limit_ms = LEAVE_MS,
	                 .look = look_at_removal,
	                 .unanswered = look_for_exit,
	                 .arg = w,
	                 .what = "the removal"};
	int rc = poll_while_progressing(w->sh, p, NULL, e);

	if (rc == ERR_TIMEOUT)
		shell_hint(w->sh,
		           "the removal continues; check `mha-shell node list`, or cancel it with `mha-shell node keep %s`",
		           w->node);
	return rc;
}

static void look_before_removal(struct waiting *w)
{
	struct err ignored = ERR_INIT;
	json_auto_t *reply = NULL;

	if (api_get(w->sh, "/v1/nodes", &reply, &ignored) == ERR_OK)
		note_keys(w, object_find(json_object_get(reply, "nodes"), "name", w->node));
	buf_clear(&w->sh->hint);
}

int node_remove(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct waiting w = {.sh = sh, .node = args[0]};
	struct buf effect = {0};
	int rc;

	buf_printf(&effect,
	           "removal of node %s: it loses its vote, its instances are stopped and its certificates are revoked\n"
	           "  to rejoin, it needs an empty state directory and a new join token (mha-shell node add)\n",
	           args[0]);
	rc = confirm(sh, o, effect.data, NULL, e);
	buf_done(&effect);
	if (rc != ERR_OK)
		return rc;
	(void)identify_asked_node(&w);
	look_before_removal(&w);
	rc = api_post(sh, api_path("nodes", args[0], "remove"), json_object(), NULL, e);
	if (rc != ERR_OK)
		return rc;
	rc = wait_until_gone(&w, e);
	if (w.keeps_keys)
		shell_say("warning: %s is unreachable, so its disk still has the cluster's keys: if anyone else may get that disk, "
		          "run `mha-shell cert replace-ca`",
		          args[0]);
	return rc;
}

int node_keep(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return api_post(sh, api_path("nodes", args[0], "keep"), json_object(), NULL, e);
}

int node_move(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct buf effect = {0};
	char address[INET6_ADDRSTRLEN];
	const char *to = args[1];
	int rc;

	if (resolve_is_host_name(to)) {
		if (resolve_address(to, address, e) != ERR_OK)
			return ERR_INVAL;
		to = address;
	}
	buf_printf(&effect,
	           "move of node %s to %s: the other nodes will connect to the new address\n"
	           "  set `address` in its node.yaml to the same value before starting mhad there\n",
	           args[0], to);
	rc = confirm(sh, o, effect.data, NULL, e);
	buf_done(&effect);
	return rc == ERR_OK ? api_post(sh, api_path("nodes", args[0], "move"), json_pack("{s:s}", "address", to), NULL, e) : rc;
}
