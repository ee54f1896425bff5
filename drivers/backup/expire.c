#include "drivers/backup/expire.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "drivers/backup/retention.h"

#define FORGET_MAX 1000 /* snapshots on one command line */

/* *ret_count grows by the number of expired snapshots. */
static int forget(const struct job *j, const struct restic *r, const struct manifests *s, size_t *ret_count, struct err *e)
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
		if (*ret_count == 0)
			rc = job_unlock(j, r, e);
		if (rc == ERR_OK)
			rc = restic_run(r, args, NULL, e);
		*ret_count += count;
		count = 0;
	}
	return rc;
}

static int forget_old(struct job *j, size_t *ret_count, struct err *e)
{
	manifests_expire(&j->manifests, clock_wall_ms() - object_number(j->order, "keep_ms"));
	return forget(j, &j->restic, &j->manifests, ret_count, e);
}

static int prune(const struct restic *r, struct err *e)
{
	const char *args[] = {"prune", NULL};

	return restic_run(r, args, NULL, e);
}

int expire_logs(struct job *j, struct err *e)
{
	size_t count = 0;
	int rc = forget_old(j, &count, e);

	if (rc != ERR_OK || count == 0)
		return rc;
	return prune(&j->restic, e);
}

int expire_bases(struct job *j, struct err *e)
{
	struct manifests files = {0};
	size_t count = 0;
	int rc;

	if ((rc = job_read(&j->bases, &files, e)) == ERR_OK && (rc = job_list_as_owner(j, e)) == ERR_OK) {
		manifests_expire_data(&j->manifests, &files);
		rc = forget(j, &j->bases, &files, &count, e);
	}
	manifests_done(&files);
	if (rc != ERR_OK || count == 0)
		return rc;
	return prune(&j->bases, e);
}

int expire_store(struct job *j, struct err *e)
{
	size_t count = 0;
	int rc;

	if ((rc = job_list_as_writer(j, e)) != ERR_OK || (rc = forget_old(j, &count, e)) != ERR_OK)
		return rc;
	return expire_bases(j, e);
}
