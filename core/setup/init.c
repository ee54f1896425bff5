/* Every step can be repeated, so a second run continues where the first one was killed. A failure undoes the changes, until
 * there is a new database that clients may have written to. An adoption is undone at any step. */
#include "core/setup/init.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/engine.h"
#include "core/config/roster.h"
#include "core/os/kernel.h"
#include "core/setup/adoption.h"
#include "core/setup/admit.h"
#include "core/setup/discover.h"
#include "core/setup/files.h"
#include "core/setup/init_plan.h"
#include "core/setup/rebuild.h"
#include "core/setup/summary.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/service.h"
#include "core/setup/system/undo.h"
#include "core/setup/unattended.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct init {
	struct setup_options options;
	struct first_group group;
	struct rebuild rebuild;
	struct unattended unattended;
	struct plan *plan;
	struct config *config;
	bool is_fresh; /* this run has written the configuration */
	bool is_kept;  /* a failure leaves the node running */
};

static bool has_cluster(const struct init *n)
{
	struct roster roster;

	return roster_load(n->config, &roster, NULL) != ERR_NOTFOUND;
}

static bool has_other_nodes(const struct init *n)
{
	struct roster roster;

	return n->config != NULL && roster_load(n->config, &roster, NULL) == ERR_OK && roster.count > 1;
}

/* The group that an interrupted run was about to create. */
static int use_existing(struct init *n, struct err *e)
{
	const struct setup_options *o = &n->options;
	const char *engine = o->engine != NULL ? engine_spell(o->engine) : NULL;
	const struct config *c = n->config;
	const struct config_instance *server = c->engines_count > 0 ? c->engines : c->instances;

	dialog_say("using the existing %s", o->config);
	if (config_is_arbiter(c))
		return err_set(e, ERR_REFUSED, "this host is configured as an arbiter, which cannot be the first node");
	if (engine != NULL && config_find_engine(c, engine) != NULL)
		server = config_find_engine(c, engine);
	if (engine != NULL && (server == NULL || strcmp(server->engine, engine) != 0))
		return err_set(e, ERR_REFUSED,
		               "this host is already set up, and not for %s: add it to `engines` in %s and use `mha-shell "
		               "group create`",
		               engine, o->config);
	if (c->engines_count > 0 && c->instances_count == 0 && o->vip != NULL)
		n->group.engine = engine_spell(server->engine);
	/* A first host that has rejoined keeps its copy below the data root, like the others. */
	if (o->data_dir != NULL && o->hosts != NULL && has_other_nodes(n) && server != NULL &&
	    init_compare(o, c, server, n->group.name, NULL) != ERR_OK) {
		dialog_say("warning: ignoring --data-dir, which applies only when the cluster is created");
		n->options.data_dir = NULL;
	}
	if (options_compare(o, c, e) != ERR_OK)
		return ERR_REFUSED;
	if (server != NULL)
		TRY(init_compare(o, c, server, n->group.name, e));
	return service_check(o->config, e);
}

static int create_group(const struct init *n, const struct progress *progress, struct err *e)
{
	const struct first_group *g = &n->group;
	json_auto_t *body = json_pack("{s:s,s:i,s:s,s:s,s:[s*]}", "engine", g->engine, "port",
	                              n->options.port != 0 ? n->options.port : engine_of(g->engine)->port, "durability",
	                              g->durability, "node", n->config->node, "vips", g->vip[0] != '\0' ? g->vip : NULL);
	char path[128];

	dialog_say("creating group %s", g->name);
	snprintf(path, sizeof path, "/v1/groups/%s/create", g->name);
	return progress_post(progress, path, body, e);
}

/* A second run must not report success for what it was asked and has not done. */
static int compare_cluster(const struct init *n, const json_t *status, struct err *e)
{
	const json_t *group = object_find(json_object_get(status, "groups"), "name", n->group.name);
	json_int_t port = object_number(json_array_get(json_object_get(group, "instances"), 0), "port");

	if (n->group.vip[0] != '\0' && object_find(json_object_get(status, "vips"), "address", n->group.vip) == NULL)
		return err_set(e, ERR_REFUSED,
		               "this host already belongs to a cluster, which has no VIP %s: use `mha-shell vip add`",
		               n->group.vip);
	if ((n->options.group != NULL && group == NULL) || (n->options.port != 0 && port != 0 && port != n->options.port))
		return err_set(e, ERR_REFUSED,
		               "this host already belongs to a cluster with other groups or ports: use `mha-shell group "
		               "create`");
	if (n->options.durability != NULL && group != NULL &&
	    strcmp(object_text(group, "durability"), n->group.durability) != 0)
		return err_set(e, ERR_REFUSED, "group %s already exists, with another durability: use `mha-shell group policy`",
		               n->group.name);
	return ERR_OK;
}

static void keep(struct init *n)
{
	undo_commit();
	n->is_kept = true;
}

static int create_cluster(struct init *n, const struct progress *progress, struct err *e)
{
	json_auto_t *body = json_pack("{s:s*}", "dialect", n->options.dialect);
	json_auto_t *status = NULL;

	if (n->is_fresh)
		dialog_say("creating cluster %s", n->config->cluster);
	int rc = progress_post(progress, "/v1/cluster/init", body, e);

	/* A refusal that has created no cluster has not touched the database. */
	if (rc == ERR_REFUSED && !has_cluster(n))
		adoption_set_untouched();
	TRY(rc);
	TRY(progress_wait(progress, PROGRESS_LEADER, &status, e));
	if (n->group.engine != NULL && n->config->instances_count == 0 &&
	    json_array_size(json_object_get(status, "groups")) == 0) {
		TRY(rebuild_check_finished(n->config, e));
		return create_group(n, progress, e);
	}
	if (n->is_fresh)
		return ERR_OK;
	rc = compare_cluster(n, status, e);
	if (rc != ERR_OK)
		n->is_kept = false;
	return rc;
}

static int make_plan(struct init *n, struct err *e)
{
	if (n->options.from == NULL &&
	    (n->options.credentials != NULL || n->options.backup != NULL || n->options.point != NULL))
		return err_set(e, ERR_INVAL, "--credentials, --backup and --point are valid only with --from");
	if (n->options.from == NULL)
		return n->is_fresh ? init_plan(n->plan, &n->group, e) : ERR_OK;
	TRY(rebuild_fetch(&n->rebuild, &n->options, e));
	return n->is_fresh ? rebuild_plan(&n->rebuild, n->plan, e) : ERR_OK;
}

/* A reinstalled host must rejoin. That advice replaces a refusal of the plan, whose VIP or data would be the cluster's. */
static int plan_unless_cluster_exists(struct init *n, struct err *e)
{
	struct discovery d = {.named = &n->unattended, .timeout_ms = n->options.timeout_ms};
	struct err found = ERR_INIT;
	int rc = make_plan(n, e);

	if (n->group.vip[0] != '\0' && (rc != ERR_OK || !n->is_fresh))
		d.vip = n->group.vip;
	if (!n->is_fresh) {
		TRY(rc);
		TRY(config_load(n->options.config, &n->config, e));
		TRY(admit_check_not_removed(n->config, e));
		return discover_from_config(d, n->config, e);
	}
	if ((rc != ERR_OK && rc != ERR_REFUSED) || n->plan->address[0] == '\0')
		return rc;
	d.node = n->plan->node;
	d.address = n->plan->address;
	d.ports = n->plan->ports;
	d.is_new = n->options.from == NULL;
	if (rc == ERR_OK)
		return discover_cluster(&d, e);
	d.timeout_ms = 0;
	if (discover_cluster(&d, &found) != ERR_EXISTS)
		return rc;
	*e = found;
	return ERR_EXISTS;
}

static int run(struct init *n, struct err *e)
{
	const struct setup_options *o = &n->options;

	TRY(unattended_read(&n->unattended, o, e));
	TRY(init_read_flags(o, &n->group, e));
	TRY(kernel_check(e));
	TRY(files_lock(e));
	n->is_fresh = access(o->config, F_OK) != 0;
	TRY(plan_unless_cluster_exists(n, e));
	if (o->dry_run) {
		if (n->is_fresh && json_object_size(n->plan->permits) > 0)
			TRY(service_check_fence(e));
		dialog_say("%snothing was changed", n->is_fresh ? "" : "this host is already set up; ");
		return ERR_OK;
	}

	if (n->is_fresh) {
		TRY(files_install(n->plan, e));
		TRY(config_load(o->config, &n->config, e));
	} else {
		TRY(use_existing(n, e));
	}
	if (o->from == NULL && !has_cluster(n))
		TRY(rebuild_check_finished(n->config, e));
	if (files_is_generated(o->config)) {
		TRY(adoption_secure(n->config, o->config, n->is_fresh, e));
		if (!n->is_fresh && o->from == NULL && !has_cluster(n))
			TRY(adoption_continue(n->plan, n->config, e));
	}

	struct progress progress = {.config = n->config,
	                            .timeout_ms = o->timeout_ms,
	                            .is_repeated = !n->is_fresh,
	                            .is_unattended = o->secret_file != NULL};

	TRY(service_start(n->config, o->config, n->is_fresh, e));
	TRY(progress_wait_for_node(&progress, e));
	TRY(dialog_check_interrupt(e));
	if (!n->is_fresh)
		keep(n);

	if (o->from != NULL) {
		TRY(rebuild_store(&n->rebuild, &progress, n->is_fresh, e));
		keep(n);
		TRY(rebuild_groups(&n->rebuild, &progress, e));
	} else {
		TRY(adoption_begin(n->plan, e));
		TRY(create_cluster(n, &progress, e));
	}
	if (n->group.engine != NULL && n->is_fresh)
		progress.group = n->group.name;
	TRY(progress_wait(&progress, PROGRESS_SERVERS, NULL, e));
	if (!n->group.is_adopted)
		keep(n);
	TRY(summary_wait_and_print(&progress, o->config, e));
	if (!progress.is_unattended)
		return ERR_OK;

	/* The other hosts come last: they copy the groups and VIPs, and an adoption cannot be undone once they have joined. */
	keep(n);
	return unattended_invite(&n->unattended, &progress, e);
}

int init_main(int argc, char **argv)
{
	struct init n = {0};
	struct err e = ERR_INIT;
	int rc = options_parse(SETUP_INIT, argc, argv, &n.options);

	if (rc >= 0)
		return rc;
	n.plan = plan_new(&n.options);
	rc = run(&n, &e);
	explicit_bzero(&n.unattended, sizeof n.unattended);
	if (rc != ERR_OK) {
		dialog_say("mhad: %s", e.text);
		/* Another node could promote its copy beside the old service. */
		if (n.group.is_adopted && has_other_nodes(&n))
			keep(&n);
		undo_all();
	}
	if (rc != ERR_OK && n.is_kept)
		dialog_say("hint: the node keeps running; see `mha-shell cluster status` and %s, then run this command again",
		           service_log());
	plan_free(n.plan);
	rebuild_done(&n.rebuild);
	config_free(n.config);
	return dialog_exit_code(rc);
}
