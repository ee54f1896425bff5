#include "core/host/own_catalog.h"

#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/host/own_instances.h"
#include "core/host/vip_claims.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/node/save_later.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define OBJ "catalog"

static struct {
	json_t *file;             /* as catalog_apply returns it */
	json_t *early[MAX_NODES]; /* received before this node became a member */
	bool is_changed, is_saving, has_failed;
} copy;

void own_catalog_start(void)
{
	struct err e = ERR_INIT;

	if (catalog_apply(this_node->config, &copy.file, &e) != ERR_OK)
		log_error(OBJ, "%s; using node.yaml until another node sends the cluster's groups and VIPs", e.text);
}

const json_t *own_catalog(void)
{
	return json_object_get(copy.file, "catalog");
}

json_t *own_catalog_running(void)
{
	return json_object_get(copy.file, "running");
}

bool own_catalog_has_vip(const char *address, const char *owner)
{
	const struct config_vip *vip = catalog_find_vip(this_node->config->vips, this_node->config->vips_count, address);

	return own_catalog() == NULL || (vip != NULL && strcmp(vip->owner, owner) == 0);
}

static void saved(void *, const struct err *e)
{
	if (e->code != ERR_OK && !copy.has_failed)
		log_error(OBJ, "could not save the cluster's groups and VIPs: %s; new groups cannot start here", e->text);
	copy.has_failed = e->code != ERR_OK;
	copy.is_saving = false;
	copy.is_changed |= copy.has_failed;
	if (copy.is_changed && !copy.has_failed)
		own_catalog_save();
}

void own_catalog_save(void)
{
	char path[PATH_MAX];

	copy.is_changed = copy.is_saving;
	if (copy.is_saving)
		return;
	copy.is_saving = true;
	AUTO(free_local) char *text = json_dumps(copy.file, JSON_COMPACT);

	save_later(this_node->loop, catalog_path(this_node->config, path, sizeof path), text, 0644, saved, NULL);
}

bool own_catalog_is_saved(void)
{
	return !copy.is_changed && !copy.is_saving;
}

static char *make_frame(void)
{
	json_auto_t *frame = json_pack("{s:s,s:O}", "t", "catalog", "catalog", json_object_get(copy.file, "catalog"));

	return json_dumps(frame, JSON_COMPACT);
}

void own_catalog_link_up(const char *peer)
{
	if (own_catalog() != NULL)
		outbox_send(codec_node(this_node->config, peer), make_frame());
}

/* The generation counts first: after a recovery the store can have a lower number than the nodes have seen. */
static bool is_newer(const json_t *a, const json_t *b)
{
	json_int_t first = object_number(a, "generation"), second = object_number(b, "generation");

	if (strcmp(object_text(a, "uuid"), object_text(b, "uuid")) != 0)
		return true;
	return first != second ? first > second : object_number(a, "number") > object_number(b, "number");
}

void own_catalog_take(json_t *catalog)
{
	struct err e = ERR_INIT;

	if (strcmp(object_text(catalog, "uuid"), this_node->member.uuid) != 0 || !is_newer(catalog, own_catalog()) ||
	    catalog_check(catalog, &e) != ERR_OK) {
		if (e.code != ERR_OK)
			log_error(OBJ, "ignored an invalid list of groups and VIPs: %s", e.text);
		json_decref(catalog);
		return;
	}
	json_object_set_new(copy.file, "catalog", catalog);
	AUTO(free_local) char *frame = make_frame();

	outbox_send_peers(frame);
	catalog_set_vips(this_node->config, catalog);
	vip_claims_send();
	own_instances_follow();
	own_catalog_save();
}

void own_catalog_frame(int node, const char *, const json_t *frame)
{
	json_t *catalog = json_incref(json_object_get(frame, "catalog"));

	if (this_node->member.is_member) {
		own_catalog_take(catalog);
		return;
	}
	json_decref(copy.early[node]);
	copy.early[node] = catalog;
}

void own_catalog_tick(void)
{
	for (int node = 0; this_node->member.is_member && node < MAX_NODES; node++) {
		if (copy.early[node] != NULL)
			own_catalog_take(copy.early[node]);
		copy.early[node] = NULL;
	}
	if (copy.is_changed)
		own_catalog_save();
}
