#include "drivers/backup/expire.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/directory.h"
#include "drivers/backup/contents/long_term.h"
#include "drivers/backup/contents/retention.h"

#include <string.h>
#include <sys/param.h>

#define FORGET_MAX 1000 /* snapshots on one command line */

/* *ret_count grows by the number of expired snapshots. */
static int forget(const struct restic *r, const struct manifests *s, size_t *ret_count, struct err *e)
{
	const char *args[FORGET_MAX + 2] = {"forget"};
	size_t count = 0;

	for (size_t i = 0; i < s->count; i++) {
		if (s->all[i].is_expired)
			args[++count] = s->all[i].id;
		if (count == 0 || (count < FORGET_MAX && i + 1 < s->count))
			continue;
		args[count + 1] = NULL;
		TRY(restic_run(r, args, NULL, e));
		*ret_count += count;
		count = 0;
	}
	return ERR_OK;
}

static int record_long_term(struct operation *op, struct err *e)
{
	const struct manifest *present = manifests_newest(&op->manifests, MANIFEST_OWNER);
	struct manifest owner = snapshots_new_manifest(op, MANIFEST_OWNER);

	if (present == NULL || (present->weeks == owner.weeks && present->months == owner.months))
		return ERR_OK;
	owner.cluster = present->cluster;
	owner.name = present->name;
	return snapshots_add_manifest(op, &owner, e);
}

static bool is_in_deleted_point(const struct operation *op, const struct manifest *m)
{
	return m->is_in_point && op->order->deleted_points != NULL && strstr(op->order->deleted_points, m->point_id) != NULL;
}

/* The finding is for a rebuilt cluster, which does not know what was deleted. A full repository goes without it. */
static void release_deleted_points(struct operation *op)
{
	for (size_t i = 0; i < op->manifests.count; i++) {
		struct manifest *m = &op->manifests.all[i];

		if (!is_in_deleted_point(op, m))
			continue;
		m->is_in_point = false;
		audit_record(op, m, FINDING_RELEASED, clock_wall_ms());
	}
}

/* A backup must be old both by this host's clock and by the controller's, which ignores jumps. */
static int forget_old(struct operation *op, size_t *ret_count, struct err *e)
{
	int64_t now_ms = clock_wall_ms();
	struct err ignored = ERR_INIT;

	TRY(snapshots_require_complete(&op->manifests, e));
	if (op->order->now_ms != 0)
		now_ms = op->order->now_ms;
	release_deleted_points(op);
	long_term_mark(&op->manifests, &op->order->long_term);
	manifests_expire(&op->manifests, MIN(now_ms, clock_wall_ms()) - op->order->keep_ms, now_ms);
	TRY(forget(&op->restic, &op->manifests, ret_count, e));
	if (record_long_term(op, &ignored) != ERR_OK) /* a full repository has yet to be pruned */
		log_warn("backup", "could not record keep_weekly and keep_monthly in the repository: %s", ignored.text);
	return ERR_OK;
}

static int forget_unused(struct operation *op, size_t *ret_count, struct err *e)
{
	AUTO(manifests_done) struct manifests files = {};

	TRY(snapshots_read(&op->bases, &files, e));
	TRY(snapshots_list_as_owner(op, e));
	TRY(snapshots_require_complete(&op->manifests, e));
	manifests_expire_data(&op->manifests, &files);
	return forget(&op->bases, &files, ret_count, e);
}

/* The first prune needs almost no space, and also removes what failed uploads have left. */
static int audit_and_prune(struct operation *op, const struct restic *r, struct err *e)
{
	const char *prune[] = {"prune", "--max-repack-size=0", NULL}, *repack[] = {"prune", NULL};
	bool is_intact = false;
	size_t count = 0;

	TRY(directory_set_aside(r, "locks", e));
	TRY(snapshots_unlock(op, r, e));
	TRY(audit_repository(op, r, &is_intact, e));

	/* What looks replaced may be the only intact copy, and a prune that resumes would delete what this one repacks. */
	if (op->order->must_keep_all || op->answer->may_resume)
		return ERR_OK;
	if (r == &op->restic || op->ctx == NULL)
		TRY(forget_old(op, &count, e));
	if (r == &op->bases)
		TRY(forget_unused(op, &count, e));
	if (!is_intact)
		return ERR_OK;
	TRY(restic_run(r, prune, NULL, e));
	if (count > 0)
		TRY(restic_run(r, repack, NULL, e));
	return ERR_OK;
}

static int expire(struct operation *op, const struct restic *r, struct err *e)
{
	directory_use_reserve(r);
	int rc = audit_and_prune(op, r, e);
	directory_keep_reserve(r);
	return rc;
}

int expire_logs(struct operation *op, struct err *e)
{
	return expire(op, &op->restic, e);
}

/* A full volume may keep the logs from being repaired, so the bases are pruned even then. */
int expire_bases(struct operation *op, struct err *e)
{
	struct err logs = ERR_INIT;
	int logs_rc = ERR_OK;
	bool is_intact;

	TRY(snapshots_list_as_owner(op, e));
	if (op->order->audit == BACKUP_AUDIT_ALL)
		logs_rc = audit_repository(op, &op->restic, &is_intact, &logs);
	if (logs_rc != ERR_OK) /* the repository may have been taken over */
		TRY(snapshots_list_as_owner(op, e));
	TRY(expire(op, &op->bases, e));
	if (logs_rc != ERR_OK)
		return err_set(e, (enum err_code)logs_rc, "their logs: %s", logs.text);
	return ERR_OK;
}

int expire_store(struct operation *op, struct err *e)
{
	TRY(snapshots_list_as_writer(op, e));
	return expire(op, &op->bases, e);
}
