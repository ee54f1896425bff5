#include "core/run/check_identity.h"

#include "core/base/object.h"
#include "core/config/roster.h"
#include "core/os/resolve.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int compare_name(const struct config *c, const char *key, const char *recorded, const char *given, struct err *e)
{
	if (recorded[0] == '\0' || strcmp(recorded, given) == 0)
		return ERR_OK;
	return err_set(e, ERR_INVAL, "%s: the state in %s belongs to %s \"%s\", not \"%s\": correct %s or state_dir", key,
	               c->state_dir, key, recorded, given, key);
}

/* The cluster has registered the address of node.yaml. */
static bool is_moved(const struct config *c)
{
	static struct roster roster;

	if (roster_load(c, &roster, NULL) != ERR_OK)
		return false;
	for (const struct roster_node *n = roster.nodes; n < roster.nodes + roster.count; n++)
		if (strcmp(n->name, c->node) == 0 && resolve_is_same(n->address, c->address) && n->raft_port == c->ports.raft)
			return true;
	return false;
}

static void warn_about_address(const struct config *c, const char *recorded)
{
	char given[INET6_ADDRSTRLEN + sizeof "[]:65535"];

	snprintf(given, sizeof given, strchr(c->address, ':') != NULL ? "[%s]:%u" : "%s:%u", c->address, c->ports.raft);
	if (strcmp(recorded, given) != 0 && !is_moved(c))
		fprintf(stderr,
		        "mhad: warning: node \"%s\" is registered at %s, not %s: it cannot rejoin until you restore address "
		        "and "
		        "ports, or run `mha-shell node move %s %s` on another node, or `mhad readdress` on all\n",
		        c->node, recorded, given, c->node, c->address);
}

int check_identity(const struct config *c, struct err *e)
{
	char path[PATH_MAX];
	json_t *identity;
	const char *state;
	int rc;

	snprintf(path, sizeof path, "%s/store/node.json", c->state_dir);
	identity = json_load_file(path, 0, NULL);
	if (identity == NULL && access(path, R_OK) == 0)
		return err_set(e, ERR_INVAL, "%s is damaged: restore it, or replace the node", path);
	state = object_text(identity, "state");
	/* An application's embedded store takes the name that node.yaml gives it. */
	rc = strcmp(state, "embedded") == 0 ? ERR_OK : compare_name(c, "node", object_text(identity, "name"), c->node, e);
	if (rc == ERR_OK && (strcmp(state, "member") == 0 || strcmp(state, "joining") == 0)) {
		rc = compare_name(c, "cluster", object_text(identity, "cluster"), c->cluster, e);
		warn_about_address(c, object_text(identity, "address"));
	}
	json_decref(identity);
	return rc;
}
