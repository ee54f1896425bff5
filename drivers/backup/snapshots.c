#include "drivers/backup/snapshots.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/backup/contents/long_term.h"
#include "drivers/backup/contents/summary.h"
#include "drivers/backup/directory.h"
#include "drivers/backup/restic/locks.h"
#include "drivers/host/file.h"

#include <string.h>

/* restic skips an unreadable snapshot with a warning, and succeeds. */
static int read_once(const struct restic *r, struct manifests *ret, struct err *e)
{
	const char *args[] = {"snapshots", "--no-lock", "--json", NULL};
	AUTO(buf_done) struct buf out = {};
	int64_t sum;

	TRY(restic_run(r, args, &out, e));
	TRY(manifests_parse(ret, out.data, e));
	if (strcspn(out.data, "\n") + 1 >= out.len)
		return ERR_OK;

	int rc = restic_sum_snapshots(r, &sum, e);
	ret->is_incomplete = sum != ret->id_sum;
	return rc;
}

/* Another operation may have added or removed a snapshot meanwhile. */
int snapshots_read(const struct restic *r, struct manifests *ret, struct err *e)
{
	TRY(read_once(r, ret, e));
	if (ret->is_incomplete)
		TRY(read_once(r, ret, e));
	return ERR_OK;
}

int snapshots_require_complete(const struct manifests *s, struct err *e)
{
	if (!s->is_incomplete)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "a snapshot in the repository is damaged: if that lasts, remove the file that `restic check` names");
}

int snapshots_list(struct operation *op, struct err *e)
{
	if (op->steps != NULL)
		op->manifests.contains = op->steps->contains;

	int rc = snapshots_read(&op->restic, &op->manifests, e);
	if (op->manifests.is_incomplete)
		op->answer->is_damaged = true;
	return rc;
}

/* The last write shows whose repository it is. */
static int replace_lost_owner(struct operation *op, struct err *e)
{
	struct manifest owner = snapshots_new_manifest(op, MANIFEST_OWNER);

	if (manifests_newest(&op->manifests, MANIFEST_OWNER) != NULL || manifests_last_write(&op->manifests) == NULL ||
	    manifests_are_foreign(&op->manifests, op->order))
		return ERR_OK;
	owner.cluster = op->order->cluster;
	owner.name = op->order->token;
	TRY(snapshots_store_manifest(op, &owner, e));
	return snapshots_list(op, e);
}

int snapshots_list_as_owner(struct operation *op, struct err *e)
{
	TRY(snapshots_list(op, e));
	TRY(replace_lost_owner(op, e));
	const struct manifest *owner = manifests_newest(&op->manifests, MANIFEST_OWNER);
	if (owner == NULL)
		return err_set(e, ERR_NOTFOUND, "the repository has not been set up: run `backup init`");
	if (strcmp(owner->cluster, op->order->cluster) != 0)
		return err_set(e, ERR_EXISTS, "the repository belongs to another cluster (%s)", owner->cluster);
	return ERR_OK;
}

int snapshots_list_as_writer(struct operation *op, struct err *e)
{
	TRY(snapshots_list_as_owner(op, e));
	if (manifests_are_foreign(&op->manifests, op->order))
		return err_set(e, ERR_EXISTS,
		               "the repository has backups that this cluster did not write, so one of two copies of it was "
		               "cloned or restored from a snapshot: repeat `mha-shell backup init` with --force on the copy "
		               "that is to continue");
	return ERR_OK;
}

int snapshots_sum(const struct operation *op, int64_t *ret, struct err *e)
{
	if (directory_sum_snapshots(&op->restic, ret))
		return ERR_OK;
	return restic_sum_snapshots(&op->restic, ret, e);
}

int snapshots_unlock(const struct operation *op, const struct restic *r, struct err *e)
{
	const struct manifest *last = manifests_last_write(&op->manifests);
	int rc = locks_remove_dead(r, op->order->may_unlock, op->order, op->answer, e);

	if (op->answer->may_resume && last != NULL)
		op->answer->intact_ms = last->at_ms;
	return rc;
}

struct backup_summary *snapshots_summary(struct operation *op)
{
	long_term_mark(&op->manifests, &op->order->long_term);
	return manifests_summary(&op->manifests, op->order->history);
}

struct manifest snapshots_new_manifest(const struct operation *op, enum manifest_kind kind)
{
	struct manifest m = {.kind = kind, .term = 1, .serial = 1, .at_ms = clock_wall_ms()};

	m.history = op->order->history;
	m.epoch = op->order->epoch;
	if (kind == MANIFEST_LOGS || kind == MANIFEST_BASE)
		m.ticket = op->order->ticket;
	if (kind == MANIFEST_OWNER)
		long_term_describe(&op->manifests, &op->order->long_term, &m);
	if (op->manifests.count > 0) {
		m.term = op->manifests.all[op->manifests.count - 1].term;
		m.serial += op->manifests.all[op->manifests.count - 1].serial;
	}
	return m;
}

int snapshots_store(struct operation *op, const struct backup_files *files, const struct manifest *m, struct restic_stored *ret,
                    struct err *e)
{
	struct restic_stored stored = {0};
	AUTO(buf_done) struct buf tags = {};

	TRY(operation_check(e));
	manifest_format(m, &tags);
	TRY(restic_store(m->kind == MANIFEST_DATA ? &op->bases : &op->restic, files, tags.data, &stored, e));
	if (ret != NULL)
		*ret = stored;
	return ERR_OK;
}

static int store_manifest(struct operation *op, const struct manifest *m, struct restic_stored *ret, struct err *e)
{
	struct backup_files files = {};
	AUTO(buf_done) struct buf text = {};
	char path[PATH_MAX];

	manifest_format(m, &text);
	TRY(file_make_dirs(backup_path(op->private_dir, "manifest", files.dir), 0700, e));
	TRY(file_write(backup_path(files.dir, MANIFEST_FILE, path), text.data, text.len, e));
	return snapshots_store(op, &files, m, ret, e);
}

int snapshots_store_manifest(struct operation *op, const struct manifest *m, struct err *e)
{
	return store_manifest(op, m, NULL, e);
}

int snapshots_add_manifest(struct operation *op, const struct manifest *m, struct err *e)
{
	struct restic_stored stored;

	TRY(store_manifest(op, m, &stored, e));
	return manifests_add(&op->manifests, m, stored.id, e);
}
