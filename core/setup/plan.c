#include "core/setup/plan.h"

#include "core/base/listen.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/os/resolve.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SPARE_PORTS 63

struct plan *plan_new(const struct setup_options *o)
{
	struct plan *p = mem_alloc(sizeof *p);

	p->options = o;
	p->ports = o->ports.peer != 0 ? o->ports : (struct config_ports){CONFIG_PEER_PORT, CONFIG_RAFT_PORT, CONFIG_SQL_PORT};
	p->engines = json_array();
	p->instances = json_array();
	p->vips = json_array();
	p->permits = json_object();
	p->new_dirs = json_object();
	network_scan(&p->network);
	return p;
}

void plan_free(struct plan *p)
{
	json_decref(p->engines);
	json_decref(p->instances);
	json_decref(p->vips);
	json_decref(p->permits);
	json_decref(p->listen);
	json_decref(p->new_dirs);
	json_decref(p->survey);
	free(p);
}

#define PURGED_CONFIG_DIR CONFIG_STATE_DIR "/etc" /* debian/mha4rdb.postrm */

int plan_check_host(struct err *e)
{
	if (geteuid() != 0)
		return err_set(e, ERR_REFUSED, "only root can set this host up: run the command with sudo");
	if (getpwnam(PLAN_USER) == NULL)
		return err_set(e, ERR_REFUSED,
		               "the OS user " PLAN_USER
		               " does not exist: install the package, or run `useradd --system " PLAN_USER "`");
	if (access(PURGED_CONFIG_DIR "/node.yaml", F_OK) == 0)
		return err_set(e, ERR_EXISTS,
		               "`apt purge` has kept the store of an earlier node: to use it, run `cp -a " PURGED_CONFIG_DIR
		               "/. /etc/mha4rdb` and start mhad; to start again, move " CONFIG_STATE_DIR " away");
	if (!host_is_empty(CONFIG_STATE_DIR, "backup"))
		return err_set(e, ERR_EXISTS,
		               CONFIG_STATE_DIR
		               " holds the state of an earlier node, but its configuration is missing: restore "
		               "node.yaml, or move the directory away to start again");
	return ERR_OK;
}

int plan_read_name(const char *flag, const char *text, char ret[NAME_BYTES], struct err *e)
{
	char name[DIALOG_ANSWER_BYTES];

	STR_COPY(name, text);
	(strcmp(flag, "--name") == 0 ? name_fold_host : name_fold)(name);
	if (!str_is_name(name))
		return err_set(e, ERR_INVAL, "\"%.80s\" is not a valid name: give %s with 1 to 32 letters, digits, - and _",
		               text, flag);
	str_copy(ret, NAME_BYTES, name);
	return ERR_OK;
}

static int take_name(struct plan *p, const char *text, const json_t *members, struct err *e)
{
	const json_t *namesake;

	TRY(plan_read_name("--name", text, p->node, e));
	if (strcmp(p->node, "localhost") == 0)
		return err_set(e, ERR_INVAL, "this host has no name of its own: give the node one with --name");
	namesake = object_find(members, "name", p->node);
	if (namesake != NULL)
		return err_set(e, ERR_EXISTS,
		               "the cluster already has a node \"%s\", at %s: give another name with --name, or replace that "
		               "node "
		               "after `mha-shell node remove %s`",
		               p->node, object_text(namesake, "address"), p->node);
	return ERR_OK;
}

int plan_choose_name(struct plan *p, const json_t *members, struct err *e)
{
	char text[DIALOG_ANSWER_BYTES] = "";
	int rc;

	if (p->options->name != NULL)
		return take_name(p, p->options->name, members, e);
	(void)gethostname(text, sizeof text - 1);
	do
		rc = take_name(p, text, members, e);
	while (rc != ERR_OK && dialog_ask(e, "node name", text));
	return rc;
}

/* --- addresses --- */

static int take_address(struct plan *p, const char *text, struct err *e)
{
	if (resolve_address(text, p->address, e) != ERR_OK)
		return err_wrap(e, "--address");
	if (!resolve_is_unicast(p->address) || !listen_is_here(p->address))
		return err_set(e, ERR_INVAL, "--address: %s is not configured on any interface of this host", p->address);
	return ERR_OK;
}

static bool can_serve(const struct plan *p, const struct network_link *link, const char *vip)
{
	return !link->is_single && network_contains(link->net, vip) &&
	       (p->options->interface == NULL || strcmp(link->interface, p->options->interface) == 0);
}

/* The VIP's interface counts most, then IPv4, then the VIP's subnet. */
static unsigned rank(const struct plan *p, const struct network_link *link, const char *vip)
{
	bool is_vip_interface = p->options->interface != NULL && strcmp(link->interface, p->options->interface) == 0;

	for (size_t i = 0; vip != NULL && i < p->network.count; i++)
		if (can_serve(p, &p->network.links[i], vip) && strcmp(p->network.links[i].interface, link->interface) == 0)
			is_vip_interface = true;
	return (is_vip_interface ? 4U : 0U) + (strchr(link->address, ':') == NULL ? 2U : 0U) +
	       (vip != NULL && can_serve(p, link, vip) ? 1U : 0U);
}

static int find_address(struct plan *p, const char *vip, struct err *e)
{
	AUTO(buf_done) struct buf list = {0};
	unsigned best = 0, count = 0;

	for (size_t i = 0; i < p->network.count; i++)
		if (rank(p, &p->network.links[i], vip) > best)
			best = rank(p, &p->network.links[i], vip);
	for (const struct network_link *link = p->network.links; link < p->network.links + p->network.count; link++) {
		if (rank(p, link, vip) != best)
			continue;
		buf_printf(&list, "%s%s on %s", count++ > 0 ? ", " : "", link->address, link->interface);
		STR_COPY(p->address, link->address);
	}
	if (count == 0)
		return err_set(e, ERR_INVAL, "this host has no network address: configure one, or give --address");
	if (count > 1)
		return err_set(e, ERR_INVAL,
		               "this host has several addresses (%.300s): choose the one for the other nodes with --address",
		               list.data);
	return ERR_OK;
}

int plan_choose_address(struct plan *p, const char *member, const char *vip, struct err *e)
{
	char text[DIALOG_ANSWER_BYTES];
	int rc;

	if (p->options->address != NULL)
		return take_address(p, p->options->address, e);
	if (member != NULL && network_source(member, p->address))
		return ERR_OK;
	rc = find_address(p, vip, e);
	while (rc != ERR_OK && dialog_ask(e, "this host's address", text))
		rc = take_address(p, text, e);
	return rc;
}

/* --- vip.allow --- */

__attribute__((format(printf, 2, 3))) static void permit(struct plan *p, const char *fmt, ...)
{
	char line[DIALOG_ANSWER_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	json_object_set_new(p->permits, line, json_true());
}

/* interface: NULL for any. *ret is NULL if no subnet of that interface contains the VIP. */
static int find_vip_link(const struct plan *p, const char *vip, const char *interface, const struct network_link **ret,
                         struct err *e)
{
	*ret = NULL;
	if (interface != NULL && if_nametoindex(interface) == 0)
		return err_set(e, ERR_INVAL, "--interface: this host has no interface \"%s\"; `ip -br address` lists them",
		               interface);
	for (const struct network_link *link = p->network.links; link < p->network.links + p->network.count; link++) {
		if (link->is_single || !network_contains(link->net, vip) ||
		    (interface != NULL && strcmp(link->interface, interface) != 0))
			continue;
		if (*ret != NULL && strcmp((*ret)->interface, link->interface) != 0)
			return err_set(e, ERR_INVAL,
			               "the interfaces %s and %s are both in the subnet of the VIP %s: choose one with "
			               "--interface",
			               (*ret)->interface, link->interface, vip);
		*ret = link;
	}
	if (*ret == NULL && interface == NULL)
		return err_set(e, ERR_INVAL,
		               "no interface of this host is in the subnet of the VIP %s: check the address, or name the "
		               "interface with "
		               "--interface%s",
		               vip, p->options->from != NULL ? "; --vip replaces the VIP of the backup" : "");
	return ERR_OK;
}

int plan_permit_vip(struct plan *p, const char *vip, const char **ret_net, struct err *e)
{
	const char *interface = p->options->interface;
	const struct network_link *link;
	char text[DIALOG_ANSWER_BYTES];
	int rc = find_vip_link(p, vip, interface, &link, e);

	while (rc != ERR_OK && p->options->interface == NULL && dialog_ask(e, "interface for the VIP", text)) {
		interface = text;
		rc = find_vip_link(p, vip, interface, &link, e);
	}
	TRY(rc);
	if (link != NULL && network_is_reserved(link->net, vip))
		return err_set(e, ERR_INVAL, "the VIP %s is the network or broadcast address of %s", vip, link->net);
	if (link != NULL && interface == NULL)
		permit(p, "vip-net %s", link->net);
	else if (link != NULL)
		permit(p, "vip-net %s dev %s", link->net, link->interface);
	else
		permit(p, "vip %s/%d dev %s", vip, strchr(vip, ':') != NULL ? 128 : 32, interface);
	*ret_net = link != NULL ? link->net : NULL;
	return ERR_OK;
}

void plan_permit_peers(struct plan *p, const json_t *members)
{
	const struct network_link *link = network_find(&p->network, p->address);
	const json_t *member;
	size_t i;

	if (link != NULL)
		permit(p, "peer-net %s", link->net);
	json_array_foreach(members, i, member) {
		char address[INET6_ADDRSTRLEN];

		if (resolve_address(object_text(member, "address"), address, NULL) == ERR_OK &&
		    (link == NULL || !network_contains(link->net, address)))
			permit(p, "peer %s", address);
	}
}

/* The value of a range's line is its first port. */
void plan_permit_port(struct plan *p, uint16_t port)
{
	char text[DIALOG_ANSWER_BYTES];
	const char *line;
	json_t *value;

	json_object_foreach(p->permits, line, value) {
		if (json_is_integer(value) && port >= json_integer_value(value) &&
		    port <= json_integer_value(value) + SPARE_PORTS)
			return;
	}
	snprintf(text, sizeof text, "port-range %d-%d", port,
	         port < UINT16_MAX - SPARE_PORTS ? port + SPARE_PORTS : UINT16_MAX);
	json_object_set_new(p->permits, text, json_integer(port));
}

/* --- ports --- */

void plan_disable(struct plan *p, const struct packaged *service)
{
	for (size_t i = 0; i < p->packaged_count; i++)
		if (strcmp(p->packaged[i].description, service->description) == 0)
			return;
	if (p->packaged_count < PLAN_PACKAGED_MAX)
		p->packaged[p->packaged_count++] = *service;
}

int plan_claim_port(struct plan *p, uint16_t port, const char *flag, struct err *e)
{
	char other[DIALOG_ANSWER_BYTES] = "";
	struct packaged service;
	bool is_found = packaged_find_by_port(port, &service);

	if (flag != NULL)
		snprintf(other, sizeof other, ", or choose another port with %s", flag);
	if (network_is_port_used(port) && !(is_found && service.is_running))
		return err_set(e, ERR_REFUSED, "port %u is in use: stop the program that `ss -ltnp sport = %u` shows%s", port,
		               port, other);
	if (!is_found)
		return ERR_OK;
	(void)err_set(e, ERR_REFUSED, "%s %s port %u: give --stop-existing to stop and disable it (its data is kept)%s",
	              service.description, service.is_running ? "uses" : "starts at boot and would use", port, other);
	if (!p->options->stop_existing && !host_is_same_file(service.data_dir, p->options->data_dir) &&
	    !dialog_confirm(e, "stop and disable it?"))
		return ERR_REFUSED;
	plan_disable(p, &service);
	return ERR_OK;
}

int plan_claim_node_ports(struct plan *p, struct err *e)
{
	TRY(plan_claim_port(p, p->ports.peer, "--ports", e));
	TRY(plan_claim_port(p, p->ports.raft, "--ports", e));
	return plan_claim_port(p, p->ports.sql, "--ports", e);
}
