#include "core/run/check.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/catalog.h"
#include "core/config/catalog_compare.h"
#include "core/config/config_conflicts.h"
#include "core/config/config_lists.h"
#include "core/config/roster.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/spawn.h"
#include "core/base/str.h"
#include "core/os/resolve.h"
#include "core/run/check_files.h"
#include "core/setup/local_api.h"
#include "core/setup/system/address_probe.h"
#include "core/setup/system/network.h"
#include "core/supervisor/supervise.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define STATUS_LAG_MS 3000 /* for the status to show that a member has raised a VIP */

int check_servers(struct config *c, struct err *e)
{
	struct stat st;
	unsigned i;
	int rc;

	for (i = 0; i < c->instances_count; i++) {
		struct config_instance *inst = &c->instances[i];

		if (engine_of(inst->engine)->is_simulated)
			continue;
		rc = bin_dir_resolve(c, inst, e);
		/* mha-dbd decides again, as the server's user. */
		if (rc == ERR_REFUSED && geteuid() != 0) {
			fprintf(stderr, "mhad: not checked: %s\n", e->text);
			continue;
		}
		TRY(rc);
		if (stat(inst->bin_dir, &st) != 0 || !S_ISDIR(st.st_mode))
			return err_set(e, ERR_NOTFOUND,
			               "instances: bin_dir \"%s\" of group \"%s\" is not a directory: install %s or set "
			               "bin_dir to the directory of its programs",
			               inst->bin_dir, inst->group, inst->engine);
	}
	return ERR_OK;
}

/* As the user that it will run as: it has to read the file too. It says itself what is wrong. */
static int ask_vipd(const struct config *c, const char *bin_dir, const char *config_path, struct err *e)
{
	char path[PATH_MAX];
	const char *const argv[] = {path, "--config", config_path, "--check", NULL};
	struct spawn_opts o = SPAWN_INIT;
	struct spawned proc;
	int status = 0;

	snprintf(path, sizeof path, "%s/mha-vipd", bin_dir);
	o.argv = argv;
	o.user = geteuid() == 0 ? c->user : NULL;
	if (supervise_has_vipd_caps())
		o.ambient_caps = UINT64_C(1) << CAP_NET_ADMIN | UINT64_C(1) << CAP_NET_RAW;
	o.parent_death_signal = SIGTERM; /* lets it remove its temporary tables */
	TRY(spawn_start(&o, &proc, e));
	while (waitpid(proc.pid, &status, 0) < 0 && errno == EINTR)
		;
	close(proc.pidfd);
	return status == 0 ? ERR_OK : err_set(e, ERR_INVAL, "mha-vipd would not work with this configuration");
}

/* A member may name the VIP of a group that runs on other nodes only. */
static int check_owners(const struct config *c, struct err *e)
{
	static struct roster roster;

	if (config_check_owners(c, e) == ERR_OK)
		return ERR_OK;
	if (roster_load(c, &roster, NULL) != ERR_OK)
		return ERR_INVAL;
	fprintf(stderr, "mhad: warning: %s\n", e->text);
	return ERR_OK;
}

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

/* Refuses a renamed node or cluster. A changed address is only a warning, because the node starts as soon as the cluster has
 * registered it. A node without state passes. */
static int check_identity(const struct config *c, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/store/node.json", c->state_dir);
	json_auto_t *identity = json_load_file(path, 0, NULL);
	const char *state = object_text(identity, "state");

	if (identity == NULL && access(path, R_OK) == 0)
		return err_set(e, ERR_INVAL, "%s is damaged: restore it, or replace the node", path);
	if (strcmp(state, "embedded") == 0) /* it takes the name that node.yaml gives it */
		return ERR_OK;
	TRY(compare_name(c, "node", object_text(identity, "name"), c->node, e));
	if (!str_is_one_of(state, "member|joining"))
		return ERR_OK;
	warn_about_address(c, object_text(identity, "address"));
	return compare_name(c, "cluster", object_text(identity, "cluster"), c->cluster, e);
}

static int check_catalog(struct config *c, struct err *e)
{
	json_auto_t *copy = NULL;
	int rc = catalog_apply(c, &copy, e) == ERR_OK ? catalog_compare(c, json_object_get(copy, "catalog"), e) : ERR_IO;

	config_restore_listed(c);
	if (rc != ERR_OK && rc != ERR_INVAL)
		fprintf(stderr, "mhad: warning: %s\n", e->text);
	return rc == ERR_INVAL ? rc : ERR_OK;
}

static bool is_other_member_running(const struct config *c, const struct roster *roster)
{
	for (const struct roster_node *n = roster->nodes; n < roster->nodes + roster->count; n++)
		if (!n->is_removed && strcmp(n->name, c->node) != 0 && network_connect(n->address, n->peer_port) == 0)
			return true;
	return false;
}

/* False also if this host's node cannot tell. */
static bool is_unheld(const struct config *c, const char *vip)
{
	json_auto_t *status = NULL;

	return local_api_call(c, "/v1/status", NULL, &status, NULL) == ERR_OK &&
	       json_is_true(json_object_get(status, "quorum")) &&
	       strcmp(object_text(object_find(json_object_get(status, "vips"), "address", vip), "state"), "unheld") == 0;
}

/* A running member may be the machine that answers, unless the status keeps showing that none has the VIP. */
static bool has_foreign_owner(const struct config *c, const struct roster *roster, const char *vip, struct err *e)
{
	int64_t deadline_ms = clock_now_ms() + STATUS_LAG_MS;

	while (address_probe(vip, c->vip_allow, e) == ERR_EXISTS) {
		if (!is_unheld(c, vip))
			return !is_other_member_running(c, roster);
		if (clock_now_ms() >= deadline_ms)
			return true;
	}
	return false;
}

/* A host outside a cluster does not know the members. */
static int check_vips_are_free(const struct config *c, struct err *e)
{
	static struct roster roster;
	json_auto_t *vips = NULL;

	if (!supervise_has_vipd_caps() || roster_load(c, &roster, NULL) != ERR_OK)
		return ERR_OK;
	vips = catalog_read_vips(c);
	for (size_t i = 0; i < json_array_size(vips); i++)
		if (has_foreign_owner(c, &roster, object_text(json_array_get(vips, i), "address"), e))
			return err_wrap(e, "a VIP could not be raised");
	return ERR_OK;
}

int check_host(struct config *c, const char *bin_dir, const char *config_path, struct err *e)
{
	TRY(config_check_conflicts(c, e));
	TRY(check_owners(c, e));
	TRY(check_servers(c, e));
	TRY(supervise_find_users(c, e));
	TRY(check_files(c, e));
	TRY(check_identity(c, e));
	TRY(check_catalog(c, e));
	if (!config_needs_vipd(c))
		return ERR_OK;
	/* Who may not run mha-vipd does without it, and needs no vip.allow. */
	if (!supervise_has_vipd_caps() && access(c->vip_allow, R_OK) != 0) {
		fprintf(stderr, "mhad: could not check that \"%s\" lists the VIPs and ports: %s\n", c->vip_allow,
		        strerror(errno));
		return ERR_OK;
	}
	TRY(ask_vipd(c, bin_dir, config_path, e));
	return check_vips_are_free(c, e);
}
