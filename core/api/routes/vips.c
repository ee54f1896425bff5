/* `vip add` and `vip remove`. */
#include "core/api/routes/handlers.h"

#include "core/api/routes/catalog_change.h"
#include "core/config/catalog.h"
#include "core/config/vip_owner.h"
#include "core/leader/leadership.h"
#include "core/records/sql.h"

#include <stdio.h>
#include <string.h>

static void add_accepted(struct http_request *r, const json_t *proposal, node_set)
{
	struct buf b = {0};
	char text[160];

	catalog_change_put_vips(&b, proposal);
	snprintf(text, sizeof text, "added VIP %s to %s",
	         json_string_value(json_array_get(json_object_get(proposal, "vips"), 0)), object_text(proposal, "owner"));
	catalog_change_commit(r, &b, vip_owner_event_group(object_text(proposal, "owner")), text);
}

void api_vips_add(struct http_request *r, const json_t *body)
{
	const char *owner = object_text(body, "owner"), *group = vip_owner_group(owner);
	struct err e = ERR_INIT;

	if (!catalog_change_may_begin(r))
		return;

	json_auto_t *vips = json_array();

	if (group == NULL && strcmp(owner, "leader") != 0)
		api_error(r, ERR_INVAL, "\"owner\" must be \"leader\", \"group:NAME\" or \"replica:NAME\"", NULL);
	else if (group != NULL && ctl_find_group(leader_view(), group) == NULL)
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell group list`", "group \"%.40s\" does not exist", group);
	else if (catalog_change_add_vip(vips, object_text(body, "address"), owner, &e) != ERR_OK)
		api_error(r, e.code, e.text, NULL);
	else
		catalog_change_propose(r, json_pack("{s:s,s:O}", "owner", owner, "vips", vips), add_accepted);
}

void api_vips_remove(struct http_request *r, const json_t *body)
{
	const char *address = object_text(body, "address");
	const struct config_vip *vip = catalog_find_vip(this_node->config->vips, this_node->config->vips_count, address);
	struct buf b = {0};
	char text[160];

	if (!catalog_change_may_begin(r))
		return;
	if (vip == NULL) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell vip list`", "VIP \"%.60s\" does not exist", address);
		return;
	}
	sql_add(&b, "DELETE FROM vip WHERE address = ?;", vip->address);
	snprintf(text, sizeof text, "removed VIP %s from %s", vip->address, vip->owner);
	catalog_change_commit(r, &b, vip_owner_event_group(vip->owner), text);
}
