#include "core/config/catalog_compare.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"

#include <string.h>

const char *catalog_owner_argument(const char *owner)
{
	bool is_group = strncmp(owner, "group:", 6) == 0;

	return is_group && strcmp(owner + 6, "leader") != 0 ? owner + 6 : owner;
}

/* A VIP of the same owner that node.yaml does not list: probably the one that the new line was meant to replace. */
static const struct config_vip *find_replaced(const struct config *c, const char *owner)
{
	for (unsigned i = 0; i < c->vips_count; i++)
		if (strcmp(c->vips[i].owner, owner) == 0 &&
		    catalog_find_vip(c->listed.vips, c->listed.vips_count, c->vips[i].address) == NULL)
			return &c->vips[i];
	return NULL;
}

static int compare_vip(const struct config *c, const json_t *groups, const struct config_vip *listed, struct err *e)
{
	const struct config_vip *stored = catalog_find_vip(c->vips, c->vips_count, listed->address), *old;
	const char *colon = strchr(listed->owner, ':'), *owner = catalog_owner_argument(listed->owner);
	const json_t *group = colon != NULL ? object_find(groups, "name", colon + 1) : NULL;

	if (stored != NULL && strcmp(stored->owner, listed->owner) != 0)
		return err_set(e, ERR_INVAL,
		               "VIP %s belongs to %s, not to %s as in node.yaml: correct the file, or run `mha-shell vip "
		               "remove "
		               "%s` and `mha-shell vip add %s %s`",
		               stored->address, stored->owner, listed->owner, stored->address, stored->address, owner);
	/* `group create` adds the VIPs that node.yaml lists for the group. */
	if (stored != NULL || (colon != NULL && (group == NULL || json_is_true(json_object_get(group, "removed")))))
		return ERR_OK;
	old = find_replaced(c, listed->owner);
	if (old != NULL)
		return err_set(e, ERR_INVAL,
		               "node.yaml lists VIP %s, but the cluster has %s: correct the file, or run `mha-shell vip add %s "
		               "%s` and `mha-shell vip remove %s`",
		               listed->address, old->address, listed->address, owner, old->address);
	return err_set(e, ERR_INVAL,
	               "node.yaml lists VIP %s, which the cluster does not have: run `mha-shell vip add %s %s`, or remove it "
	               "from the file",
	               listed->address, listed->address, owner);
}

static int compare_instance(const struct config *c, const json_t *group, const struct config_instance *listed, struct err *e)
{
	const char *name = listed->group, *engine = object_text(group, "engine_name");
	json_int_t port = object_number(group, "port");

	if (json_is_true(json_object_get(group, "removed")))
		return err_set(e, ERR_INVAL,
		               "node.yaml lists an instance of group %s, which was removed: remove it from the file, or run "
		               "`mha-shell group create %s`",
		               name, name);
	if (catalog_source(c, group) != listed)
		return err_set(e, ERR_INVAL,
		               "the instance of group %s in node.yaml is ignored because the group was created with --engine "
		               "%s: "
		               "remove it from the file",
		               name, engine);
	if (strcmp(listed->engine, object_text(group, "engine")) != 0)
		return err_set(e, ERR_INVAL, "group %s is a %s group, but node.yaml says %s: correct the file", name,
		               object_text(group, "engine"), listed->engine);
	if (port != 0 && port != listed->port)
		return err_set(e, ERR_INVAL,
		               "group %s uses port %d, but node.yaml says %u: correct the file, or run `mha-shell group remove "
		               "%s` and `mha-shell group create %s --port %u`",
		               name, (int)port, listed->port, name, name, listed->port);
	return ERR_OK;
}

static int find_missing_engine(const struct config *c, const json_t *groups, struct err *e)
{
	for (size_t i = 0; !config_is_arbiter(c) && i < json_array_size(groups); i++) {
		const json_t *group = json_array_get(groups, i);

		if (object_text(group, "engine_name")[0] != '\0' && !json_is_true(json_object_get(group, "removed")) &&
		    catalog_source(c, group) == NULL)
			return err_set(e, ERR_INVAL,
			               "group %s does not run on this node: add an entry named \"%s\" to `engines` in "
			               "node.yaml, "
			               "and restart mhad",
			               object_text(group, "name"), object_text(group, "engine_name"));
	}
	return ERR_OK;
}

int catalog_compare(const struct config *c, const json_t *catalog, struct err *e)
{
	const json_t *groups = json_object_get(catalog, "groups");
	const char *pending = NULL;

	if (catalog == NULL)
		return ERR_OK;
	for (unsigned i = 0; i < c->listed.vips_count; i++)
		TRY(compare_vip(c, groups, &c->listed.vips[i], e));
	for (unsigned i = 0; i < c->listed.instances_count; i++) {
		const struct config_instance *listed = &c->listed.instances[i];
		const json_t *group = object_find(groups, "name", listed->group);

		if (group == NULL)
			pending = listed->group;
		else
			TRY(compare_instance(c, group, listed, e));
	}
	TRY(find_missing_engine(c, groups, e));
	if (pending != NULL)
		return err_set(e, ERR_NOTFOUND,
		               "node.yaml lists an instance of group %s, which does not exist yet: run `mha-shell group create "
		               "%s`",
		               pending, pending);
	return ERR_OK;
}
