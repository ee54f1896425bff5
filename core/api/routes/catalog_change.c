#include "core/api/routes/catalog_change.h"

#include "core/api/request/change.h"
#include "core/api/request/postpone.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/config/vip_owner.h"
#include "core/host/leader_lease.h"
#include "core/host/own_catalog.h"
#include "core/ipc/vip_addr.h"
#include "core/jobs/catalog_records.h"
#include "core/jobs/proposals.h"
#include "core/link/message.h"
#include "core/node/node.h"
#include "core/records/sql.h"

#include <stdlib.h>
#include <string.h>

#define PORT_TRIES 64

struct change {
	struct http_request *http;
	json_t *proposal;
	catalog_accepted_cb accepted;
	uint16_t tried[PORT_TRIES];
	size_t tried_count;
};

bool catalog_change_require_catalog(struct http_request *r)
{
	if (own_catalog() == NULL)
		api_error(r, ERR_REFUSED, "the cluster is still being initialized", "try again");
	return own_catalog() != NULL;
}

bool catalog_change_may_begin(struct http_request *r)
{
	if (!catalog_change_require_catalog(r))
		return false;
	if (!proposals_is_busy())
		return true;
	if (!postpone(r))
		api_error(r, ERR_REFUSED, "another change of groups or VIPs is in progress", "try again");
	return false;
}

static int check_unused(const json_t *vips, const char *address, struct err *e)
{
	const struct config *c = this_node->config;
	const struct config_vip *vip = catalog_find_vip(c->vips, c->vips_count, address);

	if (vip != NULL)
		return err_set(e, ERR_EXISTS, "VIP %s already exists and belongs to %s", address, vip->owner);
	for (size_t i = 0; i < json_array_size(vips); i++)
		if (strcmp(json_string_value(json_array_get(vips, i)), address) == 0)
			return err_set(e, ERR_INVAL, "VIP %s is given twice", address);
	for (unsigned i = 0; i < c->nodes_count; i++)
		if (!c->nodes[i].is_removed &&
		    catalog_find_vip(&(struct config_vip){.address = c->nodes[i].address}, 1, address) != NULL)
			return err_set(e, ERR_REFUSED, "%s is the address of node %s", address, c->nodes[i].name);
	return ERR_OK;
}

static size_t max_vips(const char *owner)
{
	if (vip_owner_is_replica(owner))
		return MAX_READ_VIPS;
	return strcmp(owner, "leader") == 0 ? MAX_LEADER_VIPS : MAX_VIPS;
}

int catalog_change_add_vip(json_t *vips, const char *address, const char *owner, struct err *e)
{
	const struct config *c = this_node->config;
	size_t owned = json_array_size(vips), max = max_vips(owner);
	char text[INET6_ADDRSTRLEN];
	struct vip_addr ip;

	if (!vip_addr_parse(address, &ip))
		return err_set(e, ERR_INVAL, "VIP \"%.60s\" is not a numeric IP address without a prefix length", address);
	vip_addr_text(ip, text);
	TRY(check_unused(vips, text, e));
	for (unsigned i = 0; i < c->vips_count; i++)
		owned += strcmp(c->vips[i].owner, owner) == 0;
	if (owned >= max)
		return err_set(e, ERR_REFUSED, "%s can have at most %zu VIPs", owner, max);
	if (c->vips_count + json_array_size(vips) >= CATALOG_VIPS_MAX)
		return err_set(e, ERR_REFUSED, "a cluster can have at most %d VIPs", CATALOG_VIPS_MAX);
	json_array_append_new(vips, json_string(text));
	return ERR_OK;
}

/* Only each host knows which ports its vip.allow permits, and which ones other programs use. */
static bool take_other_port(struct change *change, uint16_t port)
{
	json_t *group = json_object_get(change->proposal, "group");

	if (port == 0 || !json_is_true(json_object_get(change->proposal, "any_port")) || change->tried_count == PORT_TRIES)
		return false;
	change->tried[change->tried_count++] = (uint16_t)object_number(group, "port");
	port = catalog_free_port(this_node->config, object_text(group, "engine"), port);
	for (size_t i = 0; i < change->tried_count; i++)
		if (change->tried[i] == port)
			return false;
	json_object_set_new(group, "port", json_integer(port));
	return true;
}

static void checked(void *arg, const struct err *e, node_set running, uint16_t other_port)
{
	struct change *change = arg;

	if (e->code == ERR_REFUSED && take_other_port(change, other_port)) {
		proposals_begin(json_copy(change->proposal), checked, change);
		return;
	}
	if (e->code == ERR_OK)
		change->accepted(change->http, change->proposal, running);
	else if (e->code != ERR_NOQUORUM || !postpone(change->http))
		api_error(change->http, e->code, e->text, "nothing was changed");
	json_decref(change->proposal);
	free(change);
}

void catalog_change_propose(struct http_request *r, json_t *proposal, catalog_accepted_cb accepted)
{
	struct change *change = mem_alloc(sizeof *change);

	*change = (struct change){.http = r, .proposal = proposal, .accepted = accepted};
	proposals_begin(json_copy(proposal), checked, change);
}

void catalog_change_put_vips(struct buf *sql, const json_t *proposal)
{
	const json_t *vips = json_object_get(proposal, "vips");

	for (size_t i = 0; i < json_array_size(vips); i++)
		sql_add(sql, "INSERT INTO vip (address, owner) VALUES (?, ?);", json_string_value(json_array_get(vips, i)),
		        object_text(proposal, "owner"));
}

/* The controller stops until it has read the result. Otherwise it could decide about a removed group, which would cost it its
 * generation, or accept a second change against the old catalog. */
void catalog_change_commit(struct http_request *r, struct buf *sql, const char *group, const char *text)
{
	catalog_records_count_change(sql);
	change_record(r, sql, group, text, CHANGE_BARRIER);
}
