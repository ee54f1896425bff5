#include "core/base/option.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/config/config.h"
#include "core/base/log.h"
#include "core/config/roster.h"
#include "vipd/check.h"
#include "vipd/daemon.h"
#include "vipd/nft.h"
#include "vipd/protocol.h"
#include "vipd/sandbox.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PROG          "mha-vipd"
#define EXIT_WRONG    1
#define LOOK_EVERY_US 100000

static const char usage[] = "usage: mha-vipd --config node.yaml [--allow FILE] [--table NAME] [--wait | --check]\n"
                            "       mha-vipd --unload [--table NAME] | --check\n"
                            "       mha-vipd --probe ADDRESS [--allow FILE]\n"
                            "Manages VIPs and database ports under leases whose expiry the kernel enforces.\n"
                            "  --config FILE  this host's node.yaml (run_dir, node, vip_allow)\n"
                            "  --allow FILE   list of permitted VIPs and ports; overrides vip_allow in node.yaml\n"
                            "  --table NAME   name of the nftables tables (default: mha); must differ between nodes that share "
                            "a network namespace\n"
                            "  --wait         change nothing until this host is a member of a cluster\n"
                            "  --check        check the firewall, the two files and the VIPs' interfaces, and exit\n"
                            "  --probe ADDRESS  check that no other machine has this address, and exit\n"
                            "  --unload       remove the nftables tables, which unblocks all ports, and exit\n";

struct arguments {
	const char *config, *allow, *table, *probe;
	bool is_waiting, is_unload, is_check;
};

static enum option_result parse_arguments(int argc, char **argv, struct arguments *a)
{
	const struct option_row rows[] = {
	        {.name = "config", .text = &a->config},
	        {.name = "allow", .text = &a->allow},
	        {.name = "table", .text = &a->table},
	        {.name = "probe", .text = &a->probe},
	        {.name = "wait", .is_given = &a->is_waiting},
	        {.name = "unload", .is_given = &a->is_unload},
	        {.name = "check", .is_given = &a->is_check},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result == OPTION_OK && (optind != argc || (a->config == NULL && a->probe == NULL && !a->is_unload && !a->is_check)))
		return OPTION_WRONG;
	return result;
}

/* The name becomes part of a script for nft. */
static int check_table(const char *name, struct err *e)
{
	size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");

	if (len == 0 || name[len] != '\0' || len >= RULESET_NAME_SIZE || name[0] < 'a' || name[0] > 'z')
		return err_set(e, ERR_INVAL,
		               "--table \"%s\": use up to %d characters from a-z, 0-9 and _, starting with a letter", name,
		               RULESET_NAME_SIZE - 1);
	return ERR_OK;
}

static int prefix_of(const char *address)
{
	return strchr(address, ':') != NULL ? 128 : 32;
}

static bool claim_vip(struct allow *allow, const char *address)
{
	struct vip_addr addr;

	return vip_addr_parse(address, &addr) && allow_claim_vip(allow, addr, NULL) == ERR_OK;
}

/* What node.yaml wants and vip.allow does not list would be refused in the middle of a failover: better now. */
static int check_listed(const struct config *c, const struct allow *permitted, struct err *e)
{
	struct allow allow = *permitted;

	for (unsigned i = 0; i < c->listed.vips_count; i++)
		if (!claim_vip(&allow, c->listed.vips[i].address))
			return err_set(e, ERR_INVAL,
			               "vips: address %s of node.yaml is not listed in %s: add \"vip %s/%d dev INTERFACE\" "
			               "there, or remove it from node.yaml",
			               c->listed.vips[i].address, allow.path, c->listed.vips[i].address,
			               prefix_of(c->listed.vips[i].address));
	return ERR_OK;
}

/* An instance must not run without its fence. One whose group does not exist yet only needs the permission. */
static int claim_ports(const struct config *c, const json_t *catalog, struct allow *allow, struct err *e)
{
	struct allow trial;

	/* A port that a group may have is fenced only while it is claimed, so that it opens when the group is removed. */
	for (unsigned i = 0; i < c->listed.instances_count; i++)
		allow_defer_port(allow, c->listed.instances[i].port);
	while (c->engines_count > 0 && allow->port_count > 0)
		allow_defer_port(allow, allow->ports[0]);
	trial = *allow;
	for (unsigned i = 0; i < c->instances_count; i++) {
		const struct config_instance *inst = &c->instances[i];

		if (allow_claim_port(catalog_awaits_creation(catalog, inst->group) ? &trial : allow, inst->port, NULL) !=
		    ERR_OK)
			return err_set(e, ERR_INVAL,
			               "instances: port %u of group \"%s\" is not listed in %s: add \"port %u\" there",
			               inst->port, inst->group, allow->path, inst->port);
	}
	return ERR_OK;
}

/* A node can run without a VIP: it reports that, and is avoided as the primary. */
static int claim_vips(const struct config *c, struct allow *allow, bool needs_vips, struct err *e)
{
	for (unsigned i = 0; i < c->vips_count; i++) {
		const char *address = c->vips[i].address;

		if (catalog_is_served(c, &c->vips[i]) && !claim_vip(allow, address) && needs_vips)
			return err_set(e, ERR_INVAL,
			               "the cluster has VIP %s, which is not listed in %s: add \"vip %s/%d dev INTERFACE\" "
			               "there, "
			               "or run `mha-shell vip remove %s`",
			               address, allow->path, address, prefix_of(address), address);
	}
	return ERR_OK;
}

static int load_allow(const struct arguments *a, struct config *c, struct allow *ret, struct err *e)
{
	json_t *file;
	int rc;

	if (catalog_apply(c, &file, e) != ERR_OK)
		log_warn("vipd", "the cluster's groups and VIPs are not known yet: %s", e->text);
	rc = allow_load(a->allow != NULL ? a->allow : c->vip_allow, ret, e);
	if (rc == ERR_OK)
		rc = listen_allow_load(c, &ret->listen, e);
	if (rc == ERR_OK)
		rc = check_listed(c, ret, e);
	if (rc == ERR_OK)
		rc = claim_ports(c, json_object_get(file, "catalog"), ret, e);
	json_decref(file);
	return rc == ERR_OK ? claim_vips(c, ret, a->is_check, e) : rc;
}

/* The data nodes that this host knew last, so that replication goes on while the control process is away. */
static unsigned list_peers(const struct config *c, struct vip_addr peers[CONFIG_NODES_MAX])
{
	unsigned i, count = 0;

	for (i = 0; i < c->nodes_count && count < CONFIG_NODES_MAX; i++)
		if (!c->nodes[i].is_removed && c->nodes[i].role != NODE_ARBITER &&
		    vip_addr_parse(c->nodes[i].address, &peers[count]))
			count++;
	return count;
}

/* Until then its addresses and ports are its operator's own: a database may be serving clients here. */
static void wait_for_cluster(const struct config *c)
{
	struct roster r;

	if (roster_load(c, &r, NULL) == ERR_NOTFOUND)
		log_info("vipd", "this host is not a member of a cluster yet; leaving its ports unchanged");
	while (roster_load(c, &r, NULL) == ERR_NOTFOUND)
		usleep(LOOK_EVERY_US);
}

/* A roster that cannot be read is no reason to leave the host without a fence: the control process names the peers again. */
static void take_roster(struct config *c)
{
	struct err e = ERR_INIT;

	if (roster_apply(c, &e) != ERR_OK)
		log_warn("vipd", "the cluster's nodes are not known yet: %s", e.text);
}

static int serve(const struct arguments *a, struct config *c, struct allow *allow, bool *ret_is_unfit, struct err *e)
{
	struct daemon_options o = {.allow = allow, .table = a->table};
	struct vip_addr peers[CONFIG_NODES_MAX];
	char path[108], owners_path[PATH_MAX];
	int rc;

	if (a->is_waiting) {
		wait_for_cluster(c);
		rc = load_allow(a, c, allow, e); /* the wait may have been long */
		if (rc != ERR_OK)
			return rc;
	}
	take_roster(c);
	o.peers = peers;
	o.peer_count = list_peers(c, peers);
	o.socket_path = config_path_vipd(c, path);
	snprintf(owners_path, sizeof owners_path, "%s/vipd.owners", c->run_dir);
	o.owners_path = owners_path;
	rc = daemon_start(&o, ret_is_unfit, e);
	if (rc != ERR_OK)
		return rc;
	rc = daemon_run(e);
	daemon_stop();
	return rc;
}

/* Only --check asks this: a node must start even if its network comes up later. */
static int check_interfaces(const struct config *c, const struct allow *allow, struct err *e)
{
	for (unsigned i = 0; i < c->vips_count; i++) {
		struct vip_addr addr;
		int vip = vip_addr_parse(c->vips[i].address, &addr) ? allow_find_vip(allow, addr) : -1;

		if (vip >= 0 && catalog_is_served(c, &c->vips[i]) && check_vip(allow, (unsigned)vip, false, e) != ERR_OK)
			return err_wrap(e, "a VIP could not be raised; check the network and %s", allow->path);
	}
	return ERR_OK;
}

static int probe_address(const struct arguments *a, struct err *e)
{
	struct allow allow;

	TRY(allow_single(a->probe, &allow, e));
	struct vip_addr addr = allow.vips[0].addr;

	/* A missing file must not pass for a missing interface. */
	if (a->allow != NULL) {
		if (allow_load(a->allow, &allow, e) != ERR_OK)
			return ERR_INVAL;
		TRY(allow_claim_vip(&allow, addr, e));
	}
	return check_vip(&allow, (unsigned)allow_find_vip(&allow, addr), true, e);
}

/* Returns the exit code. */
static int probe(const struct arguments *a)
{
	struct err e = ERR_INIT;
	int rc = probe_address(a, &e);

	if (rc == ERR_OK)
		return 0;
	fprintf(stderr, "%s\n", e.text);
	if (rc == ERR_EXISTS)
		return VIP_EXIT_IN_USE;
	return rc == ERR_NOTFOUND ? VIP_EXIT_NO_INTERFACE : EXIT_WRONG;
}

int main(int argc, char **argv)
{
	struct arguments a = {.table = RULESET_DEFAULT_NAME};
	struct config *c = NULL;
	struct err e = ERR_INIT;
	struct allow allow;
	bool is_configuration = false;
	int rc;
	enum option_result result = parse_arguments(argc, argv, &a);

	if (result != OPTION_OK)
		return option_usage(result, usage);
	log_init(PROG, "");
	if (a.probe != NULL)
		return probe(&a);
	rc = check_table(a.table, &e);
	if (rc == ERR_OK && a.is_unload)
		rc = nft_unload(a.table, &e);
	if (rc == ERR_OK && !a.is_unload && a.config != NULL)
		rc = config_load(a.config, &c, &e);
	if (rc == ERR_OK && c != NULL) {
		log_init(PROG, c->node);
		rc = load_allow(&a, c, &allow, &e);
		is_configuration = rc != ERR_OK;
	}
	if (rc == ERR_OK && c != NULL && !a.is_check)
		rc = serve(&a, c, &allow, &is_configuration, &e);
	/* Without the capabilities a node runs no mha-vipd, and its files can still be checked. */
	if (rc == ERR_OK && a.is_check && sandbox_check_capabilities(&e) == ERR_OK) {
		rc = nft_probe(&e);
		is_configuration = rc == ERR_REFUSED;
		if (rc == ERR_OK && c != NULL)
			rc = check_interfaces(c, &allow, &e);
	} else if (rc == ERR_OK && a.is_check && c == NULL) {
		fprintf(stderr, PROG ": not checked: %s\n", e.text);
	}
	if (rc != ERR_OK && a.is_check)
		fprintf(stderr, PROG ": %s\n", e.text);
	else if (rc != ERR_OK)
		log_error("vipd", "%s", e.text);
	config_free(c);
	if (is_configuration)
		return EXIT_CONFIG;
	return rc == ERR_OK ? 0 : EXIT_WRONG;
}
