#include "drivers/backup/audit.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/backup/directory.h"

#include <stdio.h>
#include <string.h>

#define HOUR_MS     3600000
#define WEEK_HOURS  168
#define CHANGES_MAX 16 /* in one audit, so that the controller learns of the damage and can take a backup first */

struct audit {
	struct operation *op;
	const struct restic *restic;
	int hour;          /* of the week; a repeated check must read the same data */
	bool has_passed;   /* the last `restic check` */
	struct buf report; /* and its output */
	bool is_intact;
	unsigned changes; /* findings that were recorded, and snapshots that were removed */
};

static void audit_done(struct audit *a)
{
	buf_done(&a->report);
}

static bool has_subdirectories(const struct operation *op, const struct restic *r)
{
	return op->ctx != NULL && r == &op->bases;
}

/* `restic dump` stops at a subdirectory that it cannot read, and succeeds. `restic ls` fails there. */
static enum restic_outcome read_snapshot(const struct operation *op, const struct restic *r, const char *id, struct err *e)
{
	const char *list[] = {"ls", "--no-lock", "--no-cache", id, NULL};
	const char *dump[] = {"dump", "--no-lock", "--no-cache", id, "/", NULL};
	enum restic_outcome outcome = RESTIC_OK;

	if (has_subdirectories(op, r))
		outcome = restic_try(r, list, NULL, NULL, e);
	if (outcome == RESTIC_OK)
		outcome = restic_try(r, dump, NULL, NULL, e);
	return outcome;
}

/* A repository that answers after a failed read may have only just returned. Unless restic has named the damage, it takes a
 * second failure, between two answers. */
int audit_read(const struct operation *op, const struct restic *r, const char *id, bool *ret_is_intact, struct err *e)
{
	enum restic_outcome outcome = RESTIC_FAILED;

	for (int reads = 0; reads < 2 && outcome != RESTIC_LOST; reads++) {
		struct err cause = ERR_INIT;
		int64_t sum;

		outcome = read_snapshot(op, r, id, &cause);
		*ret_is_intact = outcome == RESTIC_OK;
		if (*ret_is_intact)
			return ERR_OK;
		TRY(operation_check(e));
		if (outcome == RESTIC_DENIED)
			return err_set(e, ERR_IO, "%s", cause.text);
		TRY(restic_sum_snapshots(r, &sum, e));
	}
	return ERR_OK;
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
	if (snapshots_store_manifest(op, &check, &e) == ERR_OK) {
		op->answer->is_recorded = true;
		return;
	}
	(void)err_wrap(&e, "could not record the check of snapshot %.8s", check.name);
	log_warn("backup", "%s", e.text);
	operation_warn(op, e.text);
}

int audit_files(struct operation *op, const struct manifest *m, bool *ret_is_intact, struct err *e)
{
	if (m->kind == MANIFEST_BASE)
		TRY(audit_read(op, &op->bases, m->data, ret_is_intact, e));
	else
		TRY(audit_read(op, &op->restic, m->id, ret_is_intact, e));
	if (*ret_is_intact && m->extra[0] != '\0')
		TRY(audit_read(op, &op->bases, m->extra, ret_is_intact, e));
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

/* `restic check` names each directory that lacks data by its tree. */
static bool is_named(const struct audit *a, const struct manifest *snapshot)
{
	char tree[16];

	snprintf(tree, sizeof tree, "tree %.8s", snapshot->tree);
	return strstr(a->report.data, tree) != NULL;
}

/* A command that locks the repository exclusively. A round of shipping would fail at that lock, or take it for a dead worker's.
 */
static int run_exclusively(const struct audit *a, const char *const *args, struct err *e)
{
	AUTO(operation_unlock_local) int lock = -1;

	if (a->restic != &a->op->bases && a->op->order->op != BACKUP_OP_LOGS)
		TRY(operation_lock(a->op->ctx, OPERATION_LOGS, true, &lock, e));
	return restic_run(a->restic, args, NULL, e);
}

/* A manifest is all in its tags, so it is simply stored again. */
static int remove_lost(struct audit *a, const struct manifest *snapshot, struct err *e)
{
	const char *forget[] = {"forget", snapshot->id, NULL};
	struct err cause = ERR_INIT;

	if (read_snapshot(a->op, a->restic, snapshot->id, &cause) != RESTIC_LOST) /* any other error may pass */
		return ERR_OK;
	if (snapshot->kind != MANIFEST_DATA && snapshot->kind != MANIFEST_LOGS)
		TRY(snapshots_store_manifest(a->op, snapshot, e));
	log_warn("backup", "snapshot %.8s is damaged and has been replaced -> removing it", snapshot->id);
	a->changes++;
	return run_exclusively(a, forget, e);
}

/* restic cannot prune beside a damaged snapshot. It stays until a new base, which may supply what it lacks, has been checked.
 */
static int audit_snapshot(struct audit *a, const struct manifest *snapshot, const struct manifest *user, struct err *e)
{
	bool is_awaiting_base = user != NULL && manifests_await_base(&a->op->manifests, user), is_intact = false;

	if (user == NULL && snapshot->kind == MANIFEST_LOGS) /* it was shipped during this audit */
		return ERR_OK;
	if (user == NULL)
		TRY(audit_read(a->op, a->restic, snapshot->id, &is_intact, e));
	else if (!is_awaiting_base || !is_named(a, snapshot))
		TRY(audit_files(a->op, user, &is_intact, e));
	if (is_intact)
		return ERR_OK;
	if (user == NULL || (user->damage != NULL && !is_awaiting_base && !a->op->order->must_keep_all))
		return remove_lost(a, snapshot, e);
	a->is_intact = false;
	if (user->damage == NULL && a->op->answer->is_recorded)
		a->changes++;
	return ERR_OK;
}

static bool is_listed(const struct manifests *s, const char *id)
{
	for (size_t i = 0; i < s->count; i++)
		if (manifest_has_id(&s->all[i], id))
			return true;
	return id[0] == '\0';
}

/* Whether the report names every damaged snapshot. It cannot if the damage is in a subdirectory or inside a data file. */
static bool is_report_complete(const struct audit *a, const struct manifests *listed)
{
	if (a->has_passed)
		return true;
	if (has_subdirectories(a->op, a->restic) || strstr(a->report.data, "Pack ID does not match") != NULL ||
	    strstr(a->report.data, " errors: [") != NULL)
		return false;
	for (size_t i = 0; i < listed->count; i++)
		if (is_named(a, &listed->all[i]))
			return true;
	return false;
}

/* The newest come first, because the latest state needs them. */
static int audit_snapshots(struct audit *a, struct err *e)
{
	struct operation *op = a->op;
	struct restic storage = *a->restic;
	AUTO(manifests_done) struct manifests listed = {};

	storage.is_uncached = !a->has_passed;
	TRY(snapshots_read(&storage, &listed, e));
	TRY(snapshots_require_complete(&listed, e));
	bool must_read_all = !is_report_complete(a, &listed);
	for (size_t i = listed.count; i-- > 0;) {
		const struct manifest *snapshot = &listed.all[i], *user = find_user(op, snapshot);

		if (a->changes == CHANGES_MAX && op->order->audit == BACKUP_AUDIT_ALL) {
			op->answer->is_audit_due = true;
			a->is_intact = false;
			break;
		}
		if (must_read_all || is_named(a, snapshot) || (user != NULL && user->damage != NULL))
			TRY(audit_snapshot(a, snapshot, user, e));
	}
	for (size_t i = 0; a->restic == &op->bases && i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];
		bool is_intact;

		if (m->damage == NULL && (!is_listed(&listed, m->data) || !is_listed(&listed, m->extra)))
			TRY(audit_files(op, m, &is_intact, e));
	}
	return ERR_OK;
}

/* Reads all data in the course of a week, but none while a backup is waiting. */
static enum restic_outcome check(struct audit *a, struct err *e)
{
	char subset[48];
	const char *args[] = {"check", "--no-lock", "--no-cache", subset, NULL};
	enum restic_outcome outcome;

	snprintf(subset, sizeof subset, "--read-data-subset=%d/%d", a->hour + 1, WEEK_HOURS);
	if (a->op->order->audit == BACKUP_AUDIT_REPAIR)
		args[3] = NULL;
	outcome = restic_try(a->restic, args, NULL, &a->report, e);
	a->has_passed = outcome == RESTIC_OK;
	return outcome;
}

/* A check also fails during an outage, so a failed one is repeated once the repository has answered. */
static int find_damage(struct audit *a, struct err *found, struct err *e)
{
	int64_t sum;

	if (check(a, found) == RESTIC_OK)
		return ERR_OK;
	TRY(restic_sum_snapshots(a->restic, &sum, e));
	if (check(a, found) == RESTIC_DENIED) /* a new index would omit intact files */
		return err_set(e, ERR_IO, "%s", found->text);
	return ERR_OK;
}

/* restic stores nothing that its index lists, so every later backup would lack what a lost file had. A corrupt data file may
 * still serve some backups, so it is set aside only once it has spoilt a new one. */
static int repair(const struct audit *a, struct err *e)
{
	const char *args[] = {"rebuild-index", "--no-cache", NULL};

	TRY(directory_set_aside(a->restic, "snapshots", e));
	if (a->op->order->is_spoiling)
		TRY(directory_set_aside(a->restic, "data", e));
	return run_exclusively(a, args, e);
}

static int check_and_repair(struct audit *a, struct err *e)
{
	struct err found = ERR_INIT;

	TRY(find_damage(a, &found, e));
	if (a->has_passed && !a->op->order->is_spoiling)
		return ERR_OK;
	if (repair(a, e) != ERR_OK)
		return err_wrap(e, "could not repair the repository");
	TRY(snapshots_list_as_owner(a->op, e));
	if (!a->has_passed)
		STR_COPY(a->op->answer->found, found.text);
	if (a->op->order->audit != BACKUP_AUDIT_REPAIR) /* only now does it name the trees that lack data */
		check(a, &found);
	return ERR_OK;
}

static bool has_damaged_batch(const struct manifests *s)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_LOGS && s->all[i].damage != NULL)
			return true;
	return false;
}

int audit_repository(struct operation *op, const struct restic *r, bool *ret_is_intact, struct err *e)
{
	if (op->order->audit == BACKUP_AUDIT_NONE) {
		*ret_is_intact = !has_damaged_batch(&op->manifests);
		return ERR_OK;
	}

	int hour = (int)(clock_wall_ms() / HOUR_MS % WEEK_HOURS);
	AUTO(audit_done) struct audit a = {.op = op, .restic = r, .hour = hour, .is_intact = true};

	buf_puts(&a.report, "");
	TRY(check_and_repair(&a, e));
	if (op->order->audit == BACKUP_AUDIT_REPAIR) {
		op->answer->is_audit_due = true;
		*ret_is_intact = a.has_passed;
		return ERR_OK;
	}
	TRY(audit_snapshots(&a, e));
	if (!a.has_passed || op->answer->is_recorded || op->answer->is_damaged)
		TRY(snapshots_list_as_owner(op, e));
	*ret_is_intact = a.is_intact;
	return ERR_OK;
}
