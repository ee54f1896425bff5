/* The cursor in a summary describes the last stored batch, so that a routine round does not have to read the manifests.
 *
 * A restore runs restic once for each batch. So the server keeps the logs after the cursor's "anchor", and from time to time
 * one batch has all of them again. The small batches then expire.
 *
 * While a prune may resume and delete new batches, the server keeps all its logs, and a batch that is lost is shipped again. */
#include "drivers/backup/ship.h"

#include "core/base/fs_space.h"
#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/backup/base.h"
#include "drivers/backup/expire.h"
#include "drivers/backup/tail.h"
#include "drivers/common/history_id.h"
#include "drivers/common/log_space.h"
#include "drivers/host/file.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MERGE_BATCHES 32
#define MERGE_BYTES   (INT64_C(240) << 20)
#define LARGE_BYTES   (INT64_C(64) << 20) /* a batch that gains nothing from being merged */
#define MERGE_SHARE   8                   /* logs that wait to be merged take at most this fraction of the free space */

struct round {
	struct operation *op;
	struct backup_cursor *cursor; /* is brought up to date */
	bool is_listed;               /* the manifests were read, so the order's summary may be outdated */
	bool has_stored;              /* a batch */
	bool may_end_range;           /* the batch has a barrier or a new setup */
	bool is_stopped;              /* the logs are read without asking the server */
	bool is_salvage;              /* the group has no primary, and this node may have more logs than the repository */
	struct manifest batch;
	struct backup_files files;
};

static void round_done(struct round *r)
{
	backup_files_done(&r->files);
	backup_cursor_set(&r->cursor, NULL);
}

/* An empty one if the order has none for this history. */
static const struct backup_cursor *cursor_of(const struct operation *op)
{
	static const struct backup_cursor empty;
	const struct backup_summary *summary = op->order->summary;

	if (summary == NULL || summary->cursor == NULL || summary->cursor->history != op->order->history)
		return &empty;
	return summary->cursor;
}

static void clear_cursor(struct round *r)
{
	backup_cursor_set(&r->cursor, &(struct backup_cursor){0});
}

static uint64_t free_bytes(const struct operation *op)
{
	const char *log_dir = op->ctx->driver->log_dir;
	char dir[PATH_MAX];

	return fs_free_bytes(backup_path(op->ctx->inst->data_dir, log_dir != NULL ? log_dir : ".", dir));
}

/* Logs that have been shipped get only half of the space, so that they never displace those that have not. */
static int hold(struct operation *op, const struct backup_cursor *cursor, struct err *e)
{
	uint64_t bytes = 0;

	if (op->order->is_in_doubt || op->answer->may_resume) {
		TRY(op->steps->hold_logs(op->ctx, NULL, &bytes, e));
		if (bytes <= log_space_limit(op->ctx, op->ctx->driver->log_dir, bytes) / 2)
			return ERR_OK;
		log_warn(op->ctx->obj, "%" PRIu64 " MB of logs are waiting for a check of the repository -> releasing them",
		         bytes >> 20);
	}
	TRY(op->steps->hold_logs(op->ctx, cursor->anchor, &bytes, e));
	if (bytes <= log_space_limit(op->ctx, op->ctx->driver->log_dir, bytes))
		return ERR_OK;
	log_warn(op->ctx->obj, "%" PRIu64 " MB of logs are waiting for the backup repository -> no longer keeping them",
	         bytes >> 20);
	return op->steps->release_logs(op->ctx, e);
}

int ship_hold(struct operation *op, struct err *e)
{
	if (op->order->is_release)
		return op->steps->release_logs(op->ctx, e);
	return hold(op, cursor_of(op), e);
}

/* The end of the newest batch in the past of `batch`, among the first `count` manifests. A former primary may have stored more
 * than its successor received. */
static const char *find_stored(const struct operation *op, const struct manifest *batch, size_t count)
{
	for (size_t i = count; i-- > 0;) {
		const struct manifest *m = &op->manifests.all[i];

		if (m->kind == MANIFEST_LOGS && m->damage == NULL && m->term == batch->term && m->history == batch->history &&
		    op->steps->contains(batch->to, m->to))
			return m->to;
	}
	return NULL;
}

/* restic skips a missing file without an error, and the server may have reused one while it was being read. */
static int check_files(const struct backup_files *files, struct err *e)
{
	char name[NAME_MAX + 1], path[PATH_MAX];

	if (files->names.len == 0)
		return err_set(e, ERR_NOTFOUND, "the newest log is missing from \"%s\"", files->dir);
	for (const char *at = files->names.data; *at != '\0'; at += strcspn(at, "\n") + 1) {
		snprintf(name, sizeof name, "%.*s", (int)strcspn(at, "\n"), at);
		if (!file_exists(backup_path(files->dir, name, path)))
			return err_set(e, ERR_NOTFOUND, "\"%s\" was removed before it was stored", path);
	}
	return ERR_OK;
}

/* restic also saves a snapshot of which it could not read every file. */
static void withdraw(struct operation *op, const struct manifest *batch)
{
	const char *args[] = {"forget", NULL, NULL};
	const struct manifest *m;
	struct err e = ERR_INIT;

	if (operation_check(&e) != ERR_OK)
		return;
	if (snapshots_list(op, &e) != ERR_OK)
		return;
	m = manifests_newest(&op->manifests, MANIFEST_LOGS);
	if (m == NULL || m->at_ms != batch->at_ms)
		return;
	args[1] = m->id;
	if (restic_run(&op->restic, args, NULL, &e) != ERR_OK)
		log_error(op->ctx->obj, "could not remove the incomplete snapshot %.8s: %s", m->id, e.text);
}

static void set_anchor(struct backup_cursor *cursor, const char *position)
{
	backup_text_set(&cursor->anchor, position);
	cursor->batches = 0;
	cursor->bytes = 0;
}

static bool is_merge_due(const struct round *r)
{
	int64_t bytes = r->cursor->bytes;

	return r->cursor->batches + 1 >= MERGE_BATCHES || bytes >= MERGE_BYTES ||
	       (uint64_t)bytes > free_bytes(r->op) / MERGE_SHARE;
}

static int list_files(struct round *r, const char *after, struct err *e)
{
	struct operation *op = r->op;
	struct backup_files last = {};

	if (!r->is_stopped)
		return op->steps->list_logs(op->ctx, after, &r->files, e);

	int rc = op->steps->last_logs(op->ctx, after, &last, e);
	buf_done(&last.to);
	last.to = r->files.to;
	r->files = last;
	return rc;
}

/* Whether an intact batch has the logs from `after` to the end of a damaged one. */
static bool is_replaced(const struct operation *op, const struct manifest *lost, const char *after)
{
	for (const struct manifest *m = lost; m < op->manifests.all + op->manifests.count; m++)
		if (m->kind == MANIFEST_LOGS && m->damage == NULL && manifest_is_related(m, lost) &&
		    op->steps->contains(after, m->from) && op->steps->contains(m->to, lost->to))
			return true;
	return false;
}

/* Keeps only `to`. */
static void forget_files(struct backup_files *files)
{
	struct buf to = files->to;

	files->to = (struct buf){};
	backup_files_done(files);
	*files = (struct backup_files){.to = to};
}

/* Moves *after back to the first gap that a damaged batch has left, and that the server's logs can still fill. */
static int find_gap(struct round *r, const char **after, struct err *e)
{
	const struct operation *op = r->op;
	struct backup_files *held = &r->files;

	for (size_t i = 0; i < op->manifests.count; i++) {
		const struct manifest *m = &op->manifests.all[i];
		const char *start;

		if (m->kind != MANIFEST_LOGS || m->damage == NULL || !manifest_is_related(m, &r->batch) ||
		    !op->steps->contains(r->batch.to, m->to))
			continue;
		start = find_stored(op, m, i);
		if (start == NULL)
			start = m->from;
		if (is_replaced(op, m, start))
			continue;
		if (held->from.len == 0)
			TRY(list_files(r, start, e));
		if (held->from.len > 0 && op->steps->contains(start, held->from.data)) {
			*after = start;
			break;
		}
	}
	forget_files(held);
	return ERR_OK;
}

static bool has_new_setup(const struct round *r)
{
	return r->files.setup[0] != '\0' && strcmp(r->files.setup, r->cursor->setup) != 0;
}

/* A batch that may need a newer base is never merged, which would blur where the restorable range ends. */
static int list_batch(struct round *r, const char *after, bool is_merging, struct err *e)
{
	const struct backup_summary *summary = r->op->order->summary;

	TRY(list_files(r, is_merging ? r->cursor->anchor : after, e));
	r->may_end_range = has_new_setup(r) || r->files.barrier.len > 0;
	if (is_merging && r->may_end_range) {
		forget_files(&r->files);
		TRY(list_files(r, after, e));
	}
	r->batch.setup = r->files.setup;
	r->batch.barrier = r->files.barrier.data;
	if (!has_new_setup(r))
		r->batch.barrier_ms = r->files.barrier_ms;
	else if (summary != NULL && summary->range_count > 0) /* the time of the previous round */
		r->batch.barrier_ms = summary->ranges[summary->range_count - 1].to_ms;
	else /* a new primary or leader does not know that time */
		r->batch.barrier_ms = r->files.idle_ms;
	return ERR_OK;
}

static int store_and_check(struct round *r, struct restic_stored *ret, struct err *e)
{
	TRY(snapshots_store(r->op, &r->files, &r->batch, ret, e));
	return check_files(&r->files, e);
}

static int store_batch(struct round *r, const char *after, struct err *e)
{
	int64_t batches = r->cursor->batches;
	bool is_merging = !r->is_stopped && is_merge_due(r);
	struct restic_stored stored;
	struct operation *op = r->op;

	TRY(list_batch(r, after, is_merging, e));
	TRY(check_files(&r->files, e));
	r->batch.from = r->files.from.data;
	r->batch.bytes = backup_files_bytes(&r->files);

	int rc = store_and_check(r, &stored, e);
	if (rc != ERR_OK) {
		withdraw(op, &r->batch);
		return rc;
	}
	if (is_merging || r->may_end_range || after == NULL || (batches == 0 && stored.bytes >= LARGE_BYTES)) {
		set_anchor(r->cursor, r->batch.to);
	} else {
		r->cursor->batches = batches + 1;
		r->cursor->bytes += stored.bytes;
	}
	STR_COPY(r->cursor->setup, r->files.setup);
	r->cursor->serial = r->batch.serial;
	r->cursor->id_sum += manifest_id_number(stored.id);
	STR_COPY(op->answer->ticket, r->batch.ticket);
	r->has_stored = true;
	return r->is_listed ? manifests_add(&op->manifests, &r->batch, stored.id, e) : ERR_OK;
}

/* Describe the manifests in the cursor. */
static void describe(struct round *r)
{
	const struct manifests *s = &r->op->manifests;
	struct manifest next = snapshots_new_manifest(r->op, MANIFEST_LOGS);
	const struct manifest *last = manifests_newest_batch(s, next.history);

	if (last != NULL)
		STR_COPY(r->cursor->setup, last->setup);
	r->cursor->history = next.history;
	r->cursor->term = next.term;
	r->cursor->serial = next.serial - 1;
	r->cursor->id_sum = s->id_sum;
	if (manifests_last_write(s) != NULL)
		STR_COPY(r->op->answer->ticket, manifests_last_write(s)->ticket);
	r->is_listed = true;
}

static int list(struct round *r, struct err *e)
{
	TRY(snapshots_list_as_writer(r->op, e));
	describe(r);
	return ERR_OK;
}

/* A round with a base needs the manifests anyway. One that may not rest also checks the key, in case it stores nothing. */
static int read_sum(struct round *r, int64_t *ret, struct err *e)
{
	struct operation *op = r->op;

	if (!r->is_listed && (op->order->base != NULL || r->cursor->position == NULL))
		TRY(list(r, e));
	*ret = op->manifests.id_sum;
	if (r->is_listed)
		return ERR_OK;
	if (op->order->may_rest)
		return snapshots_sum(op, ret, e);
	return restic_sum_snapshots(&op->restic, ret, e);
}

/* A cursor counts only while no snapshot has come or gone without it. The order has none after a worker has failed or was
 * abandoned. */
static int begin(struct round *r, struct err *e)
{
	struct operation *op = r->op;
	bool has_cursor = r->cursor->position != NULL, was_stored = false;
	int64_t expected = r->cursor->id_sum, sum;

	TRY(read_sum(r, &sum, e));
	if (has_cursor && sum == expected)
		return ERR_OK;
	clear_cursor(r);
	if (r->is_listed)
		describe(r);
	else
		TRY(list(r, e));
	TRY(snapshots_unlock(op, &op->restic, e));
	TRY(tail_store(op, &was_stored, e));
	if (!was_stored)
		return ERR_OK;
	return list(r, e);
}

/* Sets r->files.to. */
static int find_end(struct round *r, const char *after, char mark[BACKUP_MARK_SIZE], struct err *e)
{
	struct operation *op = r->op;

	if (!r->is_stopped) {
		TRY(operation_admit(op, e));
		return op->steps->close_log(op->ctx, after, mark, &r->files.to, e);
	}
	mark[0] = '\0';
	if (history_id_differs(op->ctx->inst->data_dir, &(struct dbd_msg){.history = (uint64_t)r->batch.history}))
		return err_set(e, ERR_REFUSED, "the stopped server's data has another history than the group");
	if (!r->is_salvage)
		TRY(driver_require_stopped(op->ctx, e));

	AUTO(backup_files_done) struct backup_files last = {};
	int rc = op->steps->last_logs(op->ctx, NULL, &last, e);

	op->answer->is_partial = last.is_partial;
	TRY(rc);
	buf_puts(&r->files.to, last.to.data);
	return ERR_OK;
}

/* Within an epoch, the previous round and the newest batch have read this host's clock. */
static void stamp_batch(struct round *r)
{
	const struct manifest *newest = manifests_newest_batch(&r->op->manifests, r->op->order->history);
	const struct backup_cursor *last = cursor_of(r->op);

	r->batch = snapshots_new_manifest(r->op, MANIFEST_LOGS);
	r->batch.is_salvaged = r->is_salvage;
	if (r->is_salvage)
		return;
	r->batch.boot_ms = r->batch.at_ms - clock_now_ms();
	if (last->boot_ms != 0)
		manifest_note_step(&r->batch, last->at_ms, last->boot_ms);
	else if (newest != NULL && newest->epoch == r->batch.epoch)
		manifest_note_step(&r->batch, newest->at_ms, newest->boot_ms);
}

static int ship(struct round *r, struct err *e)
{
	const char *after = r->cursor->position;
	struct operation *op = r->op;
	const struct manifest *newest = manifests_newest_batch(&op->manifests, op->order->history);
	char mark[BACKUP_MARK_SIZE] = "";

	stamp_batch(r);
	r->batch.origin = op->order->origin;
	r->batch.term = r->cursor->term;
	r->batch.serial = r->cursor->serial + 1;
	if (!op->order->is_requested || op->order->skips_idle)
		STR_COPY(mark, r->cursor->mark);
	TRY(find_end(r, after, mark, e));
	r->batch.from = r->batch.to = r->files.to.data;
	if (r->is_salvage && newest != NULL && !op->steps->contains(r->batch.to, newest->to))
		return err_set(e, ERR_REFUSED, "its logs do not continue the stored ones");
	if (after != NULL && !op->steps->contains(r->batch.to, after))
		return err_set(e, ERR_REFUSED, "the server's log does not continue the stored one");
	if (after == NULL) {
		after = find_stored(op, &r->batch, op->manifests.count);
		if (op->order->is_in_doubt)
			TRY(find_gap(r, &after, e));
		if (after != NULL)
			set_anchor(r->cursor, after);
	}
	/* An idle database stores its last log again, because no commit would show that the clock was set. */
	if (r->batch.step_ms != 0 && after != NULL && op->steps->contains(after, r->batch.to))
		after = NULL;
	if (after == NULL || !op->steps->contains(after, r->batch.to)) {
		TRY(store_batch(r, after, e));
		if (!r->is_listed && (r->may_end_range || !op->steps->contains(r->cursor->position, r->batch.from)))
			TRY(list(r, e));
	}
	backup_text_set(&r->cursor->position, r->batch.to);
	STR_COPY(r->cursor->mark, mark);
	return ERR_OK;
}

/* Comes before the shipping, which may need the space or the repair. Its failure is reported separately. */
static int expire(struct round *r, struct err *e)
{
	struct err expiry = ERR_INIT;
	struct operation *op = r->op;

	TRY(snapshots_list_as_writer(op, e));
	bool is_cursor_valid = op->manifests.id_sum == r->cursor->id_sum;

	op->answer->has_expired = true;
	if (expire_logs(op, &expiry) != ERR_OK)
		STR_COPY(op->answer->expiry_error, expiry.text);
	if (is_cursor_valid && op->answer->found[0] == '\0' && !op->answer->is_damaged)
		return list(r, e);
	clear_cursor(r);
	return ERR_OK;
}

/* Another copy of the cluster may have written while the batch was being stored. */
static int record_base(struct round *r, const struct backup_base *base, struct err *e)
{
	int64_t sum = r->cursor->id_sum;

	assert(r->is_listed);
	if (r->has_stored)
		TRY(snapshots_sum(r->op, &sum, e));
	if (sum != r->cursor->id_sum)
		TRY(list(r, e));
	TRY(base_complete(r->op, base, e));
	describe(r);
	return ERR_OK;
}

/* Whether nothing was committed since the last round. An error is left to the full round. */
static bool is_idle(struct round *r)
{
	const char *last = r->cursor->position;
	struct err ignored = ERR_INIT;
	char mark[BACKUP_MARK_SIZE];
	bool is_same;

	stamp_batch(r);
	if (r->batch.step_ms != 0)
		return false;
	STR_COPY(mark, r->cursor->mark);
	is_same = last != NULL && find_end(r, last, mark, &ignored) == ERR_OK && r->op->steps->contains(last, r->files.to.data);
	buf_done(&r->files.to);
	return is_same;
}

static int run_round(struct round *r, struct err *e)
{
	const struct backup_order *order = r->op->order;
	const struct backup_base *base = order->base;

	if (order->has_expiry)
		TRY(expire(r, e));
	else if (order->may_rest && base == NULL && is_idle(r))
		return ERR_OK;
	TRY(begin(r, e));
	TRY(ship(r, e));
	if (!r->is_stopped)
		TRY(hold(r->op, r->cursor, e));
	if (base != NULL)
		TRY(record_base(r, base, e));
	return ERR_OK;
}

/* Nothing was committed between the last batch and this round, so the range reaches up to the round. */
static struct backup_summary *summarize(const struct round *r)
{
	struct backup_summary *summary = NULL;
	struct backup_range *range;

	if (r->is_listed)
		summary = snapshots_summary(r->op);
	else
		backup_summary_set(&summary, r->op->order->summary);
	range = backup_summary_range(summary, r->batch.history);
	if (range != NULL && !r->is_salvage)
		range->salvaged_ms = 0;
	else if (range != NULL && range->salvaged_ms == 0)
		range->salvaged_ms = range->to_ms;
	if (range != NULL && !summary->needs_base && range->to_ms < r->batch.at_ms)
		range->to_ms = r->batch.at_ms;
	backup_cursor_set(&summary->cursor, r->cursor);
	summary->cursor->at_ms = r->batch.at_ms;
	summary->cursor->boot_ms = r->batch.boot_ms;
	return summary;
}

int ship_logs(struct operation *op, struct err *e)
{
	AUTO(round_done) struct round r = {.op = op, .is_stopped = op->order->is_stopped, .is_salvage = op->order->is_salvage};

	backup_cursor_set(&r.cursor, cursor_of(op));
	if (!r.is_stopped)
		TRY(hold(op, r.cursor, e));
	TRY(run_round(&r, e));
	op->answer->summary = summarize(&r);
	return ERR_OK;
}
