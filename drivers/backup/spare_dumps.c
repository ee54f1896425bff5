#include "drivers/backup/spare_dumps.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/snapshots.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <string.h>

#define SPACE_SHARE 10 /* they take at most this fraction of the spare space, because the store needs the same disk */

static char *root_of(const struct operation *op, char ret[PATH_MAX])
{
	return backup_path(op->order->work_dir, "restic/spare", ret);
}

static int copy_dump(const char *from, const char *root, const char *to, struct err *e)
{
	const struct tree dump = {from, NULL};
	uint64_t bytes, kept_bytes;

	TRY(file_make_dirs(root, 0700, e));
	TRY(file_remove_tree(to, true, e));
	TRY(tree_measure(&dump, NULL, &bytes, e));
	TRY(tree_measure(&(struct tree){root, NULL}, NULL, &kept_bytes, e));
	if (bytes + kept_bytes > space_spare_bytes(root) / SPACE_SHARE)
		return err_set(e, ERR_REFUSED, "the copies in \"%s\" would take too much of the free space", root);
	TRY(file_make_dirs(to, 0700, e));
	TRY(tree_copy(&dump, to, e));
	return tree_sync(&(struct tree){to, NULL}, e);
}

void spare_dumps_keep(const struct operation *op, const char *name, struct backup_files *files)
{
	char root[PATH_MAX], dir[PATH_MAX];
	struct err e = ERR_INIT;

	backup_path(root_of(op, root), name, dir);
	if (copy_dump(files->dir, root, dir, &e) == ERR_OK)
		STR_COPY(files->dir, dir);
	else
		log_warn("backup", "could not keep a copy of backup %s until the repository is checked: %s", name, e.text);
}

/* The next expiry removes the new snapshot, which no base names. */
static int store_again(struct operation *op, const struct manifest *base, const char *dir, struct err *e)
{
	struct manifest data = snapshots_new_manifest(op, MANIFEST_DATA);
	struct backup_files files = {0};
	bool is_intact;

	operation_progress("copying", 0, 0);
	STR_COPY(files.dir, dir);
	data.name = base->name;
	TRY(snapshots_store(op, &files, &data, NULL, e));
	TRY(audit_files(op, base, &is_intact, e));
	if (!is_intact)
		log_warn("backup", "backup %s stays damaged although its files were stored again", base->name);
	return ERR_OK;
}

int spare_dumps_settle(struct operation *op, struct err *e)
{
	char root[PATH_MAX], dir[PATH_MAX];

	if (file_is_empty_dir(root_of(op, root)))
		return ERR_OK;
	TRY(snapshots_list_as_owner(op, e));
	for (size_t i = 0; i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];

		if (m->kind == MANIFEST_BASE && m->damage != NULL && !file_is_empty_dir(backup_path(root, m->name, dir)))
			TRY(store_again(op, m, dir, e));
	}
	return file_remove_tree(root, true, e);
}
