#include "drivers/backup/expire.h"

#include "core/base/clock.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/directory.h"
#include "drivers/backup/retention.h"

#include <sys/param.h>

#define FORGET_MAX 1000 /* snapshots on one command line */

/* *ret_count grows by the number of expired snapshots. */
static int forget(const struct restic *r, const struct manifests *s, size_t *ret_count, struct err *e)
{
	const char *args[FORGET_MAX + 2] = {"forget"};
	size_t count = 0;
	int rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && i < s->count; i++) {
		if (s->all[i].is_expired)
			args[++count] = s->all[i].id;
		if (count == 0 || (count < FORGET_MAX && i + 1 < s->count))
			continue;
		args[count + 1] = NULL;
		rc = restic_run(r, args, NULL, e);
		*ret_count += count;
		count = 0;
	}
	return rc;
}

/* A backup must be old both by this host's clock and by the controller's, which ignores jumps. */
static int forget_old(struct job *j, size_t *ret_count, struct err *e)
{
	int64_t now_ms = clock_wall_ms();

	if (j->order->now_ms != 0)
		now_ms = j->order->now_ms;
	manifests_expire(&j->manifests, MIN(now_ms, clock_wall_ms()) - j->order->keep_ms, now_ms);
	return forget(&j->restic, &j->manifests, ret_count, e);
}

static int forget_unused(struct job *j, size_t *ret_count, struct err *e)
{
	struct manifests files = {0};
	int rc = job_read(&j->bases, &files, e);

	if (rc == ERR_OK)
		rc = job_list_as_owner(j, e);
	if (rc == ERR_OK)
		rc = job_require_complete(&j->manifests, e);
	if (rc == ERR_OK) {
		manifests_expire_data(&j->manifests, &files);
		rc = forget(&j->bases, &files, ret_count, e);
	}
	manifests_done(&files);
	return rc;
}

/* The first prune needs almost no space, and also removes what failed uploads have left. */
static int expire(struct job *j, const struct restic *r, struct err *e)
{
	const char *prune[] = {"prune", "--max-repack-size=0", NULL}, *repack[] = {"prune", NULL};
	bool is_intact = false;
	size_t count = 0;
	int rc;

	directory_use_reserve(r);
	rc = directory_set_aside(r, "locks", e);
	if (rc == ERR_OK)
		rc = job_unlock(j, r, e);
	if (rc == ERR_OK)
		rc = audit_repository(j, r, &is_intact, e);
	if (rc == ERR_OK && (r == &j->restic || j->ctx == NULL))
		rc = forget_old(j, &count, e);
	if (rc == ERR_OK && r == &j->bases)
		rc = forget_unused(j, &count, e);
	if (rc == ERR_OK && is_intact)
		rc = restic_run(r, prune, NULL, e);
	if (rc == ERR_OK && is_intact && count > 0)
		rc = restic_run(r, repack, NULL, e);
	directory_keep_reserve(r);
	return rc;
}

int expire_logs(struct job *j, struct err *e)
{
	return expire(j, &j->restic, e);
}

int expire_bases(struct job *j, struct err *e)
{
	int rc = job_list_as_owner(j, e);

	if (rc != ERR_OK)
		return rc;
	return expire(j, &j->bases, e);
}

int expire_store(struct job *j, struct err *e)
{
	int rc = job_list_as_writer(j, e);

	if (rc != ERR_OK)
		return rc;
	return expire(j, &j->bases, e);
}
