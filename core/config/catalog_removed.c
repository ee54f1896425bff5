#include "core/config/catalog_removed.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"

#include <string.h>

int catalog_removed_take(struct config *c, const char *group, struct config_instance **ret, long long *ret_id, struct err *e)
{
	json_auto_t *file = NULL;

	TRY(catalog_apply(c, &file, e));
	const json_t *entry = object_find(json_object_get(json_object_get(file, "catalog"), "groups"), "name", group);
	const char *node = object_text(entry, "node");

	if (entry == NULL)
		return err_set(e, ERR_NOTFOUND, "this cluster has never had a group \"%s\"", group);
	if (!json_is_true(json_object_get(entry, "removed")) || config_find_instance(c, group) != NULL)
		return err_set(e, ERR_TIMEOUT, "this node has not finished removing group %s: see its log", group);
	if (json_is_false(json_object_get(entry, "had_primary")))
		return err_set(e, ERR_REFUSED,
		               "group %s had no working primary when it was removed, so no copy is known to have every row: "
		               "run `mha-shell group create %s`, and remove it again when it is serving",
		               group, group);
	if (strcmp(node, c->node) != 0)
		return err_set(e, ERR_REFUSED,
		               "the last primary of group %s was %s, and other copies may lack rows: run this on %s", group,
		               node, node);
	if (catalog_source(c, entry) == NULL)
		return err_set(e, ERR_NOTFOUND, "node.yaml no longer describes the server of group %s: restore its entry",
		               group);
	*ret = catalog_add_instance(c, entry);
	*ret_id = object_number(entry, "id");
	if (*ret == NULL)
		return err_set(e, ERR_REFUSED, "this node has too many instances");
	return ERR_OK;
}
