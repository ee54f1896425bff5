#include "drivers/backup/audit.h"

#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/backup/directory.h"

#include <stdio.h>
#include <string.h>

#define HOUR_MS    3600000
#define WEEK_HOURS 168

static enum restic_outcome dump(const struct restic *r, const char *id, struct err *e)
{
	const char *args[] = {"dump", "--no-lock", "--no-cache", id, "/", NULL};

	return restic_try(r, args, NULL, NULL, e);
}

/* Whether its data is known to be gone or corrupt. Any other error may pass. */
static bool is_lost(const struct restic *r, const char *id)
{
	struct err e = ERR_INIT;

	return dump(r, id, &e) == RESTIC_LOST;
}

int audit_read(const struct restic *r, const char *id, bool *ret_is_intact, struct err *e)
{
	struct err cause = ERR_INIT;
	enum restic_outcome outcome = dump(r, id, &cause);
	int64_t sum;

	*ret_is_intact = outcome == RESTIC_OK;
	if (*ret_is_intact)
		return ERR_OK;
	if (operation_check(e) != ERR_OK)
		return ERR_REFUSED;
	if (outcome == RESTIC_DENIED)
		return err_set(e, ERR_IO, "%s", cause.text);
	return restic_sum_snapshots(r, &sum, e);
}

void audit_record(struct operation *op, const struct manifest *m, enum finding finding, int64_t at_ms)
{
	const struct manifest *owner = manifests_newest(&op->manifests, MANIFEST_OWNER);
	struct manifest check = snapshots_new_manifest(op, MANIFEST_CHECK);
	struct err e = ERR_INIT;

	if (owner == NULL || strcmp(owner->cluster, op->order->cluster) != 0)
		return;
	check.name = m->kind == MANIFEST_BASE ? m->data : m->id;
	check.finding = finding;
	check.at_ms = at_ms;
	if (snapshots_store_manifest(op, &check, &e) == ERR_OK)
		op->answer->is_recorded = true;
	else
		log_warn("backup", "could not record the check of snapshot %.8s: %s", check.name, e.text);
}

int audit_files(struct operation *op, const struct manifest *m, bool *ret_is_intact, struct err *e)
{
	bool is_base = m->kind == MANIFEST_BASE;
	int rc = is_base ? audit_read(&op->bases, m->data, ret_is_intact, e) : audit_read(&op->restic, m->id, ret_is_intact, e);

	if (rc == ERR_OK && *ret_is_intact && m->extra[0] != '\0')
		rc = audit_read(&op->bases, m->extra, ret_is_intact, e);
	if (rc != ERR_OK)
		return rc;
	if (!*ret_is_intact)
		op->answer->is_damaged = true;
	if (*ret_is_intact == (m->damage != NULL))
		audit_record(op, m, *ret_is_intact ? FINDING_READABLE : FINDING_UNREADABLE, clock_wall_ms());
	return ERR_OK;
}

/* The batch or base whose files a snapshot has; NULL: none. */
static const struct manifest *find_user(const struct operation *op, const struct manifest *snapshot)
{
	for (size_t i = 0; i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];

		if (manifest_has_id(snapshot, m->kind == MANIFEST_LOGS ? m->id : m->data) ||
		    manifest_has_id(snapshot, m->extra))
			return m;
	}
	return NULL;
}

/* restic cannot prune beside a damaged snapshot. It stays until a new base, which may supply what it lacks, has been checked. A
 * manifest is all in its tags, so it is simply stored again. */
static int audit_snapshot(struct operation *op, const struct restic *r, const struct manifest *snapshot, bool *ret_is_intact,
                          struct err *e)
{
	const struct manifest *user = find_user(op, snapshot);
	const char *forget[] = {"forget", snapshot->id, NULL};
	bool is_intact;
	int rc = user != NULL ? audit_files(op, user, &is_intact, e) : audit_read(r, snapshot->id, &is_intact, e);

	if (rc != ERR_OK || is_intact)
		return rc;
	if (user != NULL && (user->damage == NULL || manifests_await_base(&op->manifests, user))) {
		*ret_is_intact = false;
		return ERR_OK;
	}
	if (!is_lost(r, snapshot->id))
		return ERR_OK;
	if (user == NULL && snapshot->kind != MANIFEST_DATA)
		rc = snapshots_store_manifest(op, snapshot, e);
	if (rc != ERR_OK)
		return rc;
	log_warn("backup", "snapshot %.8s is damaged and has been replaced -> removing it", snapshot->id);
	return restic_run(r, forget, NULL, e);
}

static bool is_listed(const struct manifests *s, const char *id)
{
	for (size_t i = 0; i < s->count; i++)
		if (manifest_has_id(&s->all[i], id))
			return true;
	return id[0] == '\0';
}

static int audit_snapshots(struct operation *op, const struct restic *r, bool has_passed, bool *ret_is_intact, struct err *e)
{
	struct restic storage = *r;
	struct manifests listed = {0};
	int rc;

	storage.is_uncached = !has_passed;
	rc = snapshots_read(&storage, &listed, e);
	if (rc == ERR_OK)
		rc = snapshots_require_complete(&listed, e);
	for (size_t i = 0; rc == ERR_OK && i < listed.count; i++) {
		const struct manifest *user = find_user(op, &listed.all[i]);

		if (!has_passed || (user != NULL && user->damage != NULL))
			rc = audit_snapshot(op, r, &listed.all[i], ret_is_intact, e);
	}
	for (size_t i = 0; rc == ERR_OK && r == &op->bases && i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];
		bool is_intact;

		if (m->damage == NULL && (!is_listed(&listed, m->data) || !is_listed(&listed, m->extra)))
			rc = audit_files(op, m, &is_intact, e);
	}
	manifests_done(&listed);
	return rc;
}

/* Reads all data in the course of a week. */
static enum restic_outcome check(const struct restic *r, struct err *e)
{
	char subset[48];
	const char *args[] = {"check", "--no-lock", "--no-cache", subset, NULL};

	snprintf(subset, sizeof subset, "--read-data-subset=%d/%d", (int)(clock_wall_ms() / HOUR_MS % WEEK_HOURS) + 1,
	         WEEK_HOURS);
	return restic_try(r, args, NULL, NULL, e);
}

/* restic stores nothing that its index lists, so every later backup would lack what a lost file had. A corrupt data file may
 * still serve some backups, so it is set aside only once it has spoilt a new one. */
static int repair(struct operation *op, const struct restic *r, bool is_spoiling, struct err *e)
{
	const char *args[] = {"rebuild-index", "--no-cache", NULL};
	int rc = directory_set_aside(r, "snapshots", e);

	if (rc == ERR_OK && is_spoiling)
		rc = directory_set_aside(r, "data", e);
	if (rc == ERR_OK)
		rc = restic_run(r, args, NULL, e);
	if (rc != ERR_OK)
		return err_wrap(e, "could not repair the repository");
	return snapshots_list_as_owner(op, e);
}

int audit_repository(struct operation *op, const struct restic *r, bool *ret_is_intact, struct err *e)
{
	bool is_spoiling = op->order->is_spoiling;
	struct err found = ERR_INIT;
	enum restic_outcome outcome = check(r, &found);
	bool has_passed = outcome == RESTIC_OK;
	int rc;

	if (outcome == RESTIC_DENIED) /* a new index would omit intact files */
		return err_set(e, ERR_IO, "%s", found.text);
	if (!has_passed || is_spoiling) {
		rc = repair(op, r, is_spoiling, e);
		if (rc != ERR_OK)
			return rc;
		if (!has_passed)
			str_copy(op->answer->found, sizeof op->answer->found, found.text);
		has_passed = check(r, &found) == RESTIC_OK;
	}
	*ret_is_intact = true;
	rc = audit_snapshots(op, r, has_passed, ret_is_intact, e);
	if (rc != ERR_OK || (has_passed && !op->answer->is_recorded && !op->answer->is_damaged))
		return rc;
	return snapshots_list_as_owner(op, e);
}
