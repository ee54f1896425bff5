#include "drivers/backup/access.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/backup/restic/locks.h"
#include "drivers/backup/restore.h"
#include "drivers/backup/snapshots.h"
#include "drivers/backup/spare_dumps.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

static int check_directory(const char *dir, struct err *e)
{
	static const char *const parts[] = {".", "data", "index", "locks", "snapshots"};
	char path[PATH_MAX];

	if (access(backup_path(dir, "config", path), R_OK) != 0)
		return err_sys(e, errno, "could not read \"%s\"", path);
	/* restic creates a missing directory. */
	for (size_t i = 0; i < countof(parts); i++)
		if (access(backup_path(dir, parts[i], path), R_OK | W_OK | X_OK) != 0 && errno != ENOENT)
			return err_sys(e, errno, "could not write to \"%s\"", path);
	return ERR_OK;
}

/* restic writes a lock and removes it. A prune or a repair that is in its way says nothing about this node. */
static int check_remote(const struct restic *r, struct err *e)
{
	const char *args[] = {"cat", "config", NULL};
	enum restic_outcome outcome = restic_try(r, args, NULL, NULL, e);

	return outcome == RESTIC_OK || outcome == RESTIC_LOCKED ? ERR_OK : ERR_IO;
}

static int check_writing(const struct restic *r, bool is_quick, struct err *e)
{
	if (restic_directory(r) != NULL)
		return check_directory(restic_directory(r), e);
	return is_quick ? ERR_OK : check_remote(r, e);
}

static int check_repositories(const struct operation *op, bool is_quick, struct err *e)
{
	TRY(check_writing(&op->restic, is_quick, e));
	if (op->ctx != NULL)
		TRY(check_writing(&op->bases, is_quick, e));
	return ERR_OK;
}

static bool is_still_there(const struct restic *r, const char *id)
{
	char path[PATH_MAX];

	if (restic_directory(r) == NULL)
		return true;
	snprintf(path, sizeof path, "%s/snapshots/%s", restic_directory(r), id);
	return access(path, R_OK) == 0;
}

static int check_contents(struct operation *op, struct err *e)
{
	const char *name = op->order->name;

	TRY(snapshots_list_as_owner(op, e));
	for (size_t i = 0; i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];

		if (name == NULL || strcmp(m->name, name) == 0) {
			STR_COPY(op->answer->seen, m->id);
			return ERR_OK;
		}
	}
	return err_set(e, ERR_REFUSED, "backup %s is missing there: every node must reach the same repository, not a copy",
	               name);
}

static struct backup_lack *add_lack(struct backup_answer *answer, unsigned version, const char *reason)
{
	struct backup_lack *lack;

	for (size_t i = 0; i < answer->lack_count; i++)
		if (answer->lacks[i].version == version)
			return &answer->lacks[i];
	answer->lacks = mem_resize(answer->lacks, (answer->lack_count + 1) * sizeof *answer->lacks);
	lack = &answer->lacks[answer->lack_count++];
	*lack = (struct backup_lack){.version = version};
	STR_COPY(lack->reason, reason);
	return lack;
}

/* The newest base is usually the largest, so that one check answers for all. Its logs make it as large as the present data. */
static void find_lacks(struct operation *op, const struct backup_summary *summary)
{
	const struct backup_entry *passed = NULL;
	AUTO(capacity_done) struct capacity disks = {};

	capacity_init_cached(&disks, op->ctx);
	for (size_t i = summary->backup_count; i-- > 0;) {
		const struct backup_entry *base = &summary->backups[i];
		int64_t bytes = i + 1 == summary->backup_count ? MAX(base->bytes, (int64_t)disks.table_bytes) : base->bytes;
		struct err e = ERR_INIT;

		if (passed != NULL && passed->version == base->version && passed->bytes >= base->bytes)
			continue;
		if (backup_answer_lack(op->answer, base) != NULL)
			continue;
		if (restore_check_node(op, &disks, bytes, base->version, &e) == ERR_OK)
			passed = base;
		else
			add_lack(op->answer, base->version, e.text)->bytes = base->bytes;
	}
}

/* Only this host can see that its own prune has exited, and the primary's base backups wait for that. */
static void unlock_bases(struct operation *op)
{
	struct err e = ERR_INIT;
	AUTO(operation_unlock_local) int lock = -1;

	if (operation_lock(op->ctx, OPERATION_BASE, false, &lock, NULL) != ERR_OK)
		return;
	if (locks_remove_dead(&op->bases, false, op->order, op->answer, &e) != ERR_OK && e.code != ERR_REFUSED)
		log_warn(op->ctx->obj, "could not examine the locks of the base backups: %s", e.text);
}

int access_check(struct operation *op, struct err *e)
{
	const char *seen = op->order->seen;
	bool is_quick = seen[0] != '\0' && is_still_there(&op->restic, seen);
	int rc = check_repositories(op, is_quick, e);

	/* The answer describes this node even if it cannot write. */
	op->answer->is_writing = operation_is_running(op, OPERATION_LOGS) || operation_is_running(op, OPERATION_BASE);
	if (rc == ERR_OK && op->ctx != NULL && (!is_quick || op->order->may_be_locked))
		unlock_bases(op);
	if (op->ctx != NULL && op->order->summary != NULL)
		find_lacks(op, op->order->summary);
	TRY(rc);

	if (op->ctx == NULL && !op->order->is_in_doubt && !op->answer->is_writing)
		TRY(spare_dumps_settle(op, e));
	if (is_quick)
		return ERR_OK;
	return check_contents(op, e);
}
