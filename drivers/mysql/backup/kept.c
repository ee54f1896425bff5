#include "drivers/mysql/backup/kept.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/backup.h"
#include "drivers/mysql/backup/confinement.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/log/received.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>
#include <string.h>

#define ROLE_FILES "{mha.*,.mha-*,binlog.*,relay.*,*.state,*.info,*.pid,auto.cnf}" /* no database has a dot in its name */
#define RECEIVED   "received.000001"

/* The batch of a replica's unapplied transactions. */
struct relay_batch {
	struct backup_logs logs;
	const struct backup_recovery *r;
	bool is_fetched;
};

/* The index of a set-aside entry may name files of the instance, which are others by now. */
static int open_last_log(const struct driver_ctx *ctx, const struct backup_kept *k, struct binlog_file *ret, struct err *e)
{
	size_t len = strlen(ctx->inst->data_dir);
	char moved[PATH_MAX];
	AUTO(buf_done) struct buf paths = {};

	TRY(binlog_list(k->dir, "binlog", &paths, e));
	if (paths.len == 0)
		return err_set(e, ERR_NOTFOUND, "the binary log is missing");
	const char *path = held_logs_pop(&paths);

	if (strncmp(path, ctx->inst->data_dir, len) == 0 && path[len] == '/')
		path = backup_path(k->dir, path + len + 1, moved);
	else if (!k->is_live && strncmp(path, k->dir, strlen(k->dir)) != 0)
		path = backup_path(k->dir, basename(path), moved);
	TRY(binlog_open(path, ret, e));
	return binlog_pass_known(ret, NULL, e);
}

/* The transactions that the data has applied. *ret_last stays closed for a halted primary, which has recorded them itself. */
static int read_applied(const struct driver_ctx *ctx, const struct backup_kept *k, struct gtid_set *ret,
                        struct binlog_file *ret_last, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx kept = *ctx;
	char dir[sizeof k->dir];

	STR_COPY(dir, k->dir);
	inst.data_dir = dir;
	kept.inst = &inst;
	TRY(errant_require_exact_log(&kept, e));
	TRY(my_read_base(&kept, ret, e));
	if (my_is_final(&kept, gtid_position(ret)))
		return ERR_OK;
	TRY(open_last_log(ctx, k, ret_last, e));
	gtid_add_all(ret, &ret_last->set);
	errant_split(&kept, ret, NULL);
	return ERR_OK;
}

int my_kept_read(struct driver_ctx *ctx, struct backup_kept *k, struct err *e)
{
	AUTO(binlog_state_done) struct binlog_state all = {};
	AUTO(binlog_close) struct binlog_file last = {};

	TRY(read_applied(ctx, k, &all.set, &last, e));
	if (last.data != NULL)
		TRY(binlog_read_relay(k->dir, &all, e));
	k->timeline = gtid_timeline(&all.set);
	k->position = gtid_position(&all.set);
	gtid_format(&all.set, &k->end);
	return ERR_OK;
}

static int extract_received(const struct driver_ctx *ctx, const struct backup_recovery *r, struct buf *ret_applied,
                            struct err *e)
{
	char path[PATH_MAX];
	AUTO(binlog_close) struct binlog_file last = {};
	AUTO(received_close) struct received relay = {};
	AUTO(gtid_done) struct gtid_set known = {};

	TRY(read_applied(ctx, r->kept, &known, &last, e));
	if (last.data != NULL) {
		gtid_add_all(&known, &last.set); /* with its errant transactions, which the new log's header lists */
		TRY(received_open(r->data_dir, &relay, e));
	}
	gtid_format(&known, ret_applied);
	if (relay.count == 0)
		return ERR_OK;
	return received_copy(&relay, &last, &known, backup_path(r->work_dir, RECEIVED, path), e);
}

static int fetch_received(struct backup_logs *self, size_t index, char ret_path[PATH_MAX], struct err *e)
{
	struct relay_batch *b = (struct relay_batch *)self;
	char path[PATH_MAX], dir[PATH_MAX];

	TRY(file_make_dirs(backup_batch_dir(b->r, index, dir), 0700, e));
	b->is_fetched = !b->is_fetched && file_exists(backup_path(b->r->work_dir, RECEIVED, path));
	if (!b->is_fetched)
		return ERR_NOTFOUND;
	return file_copy(path, backup_path(dir, RECEIVED, ret_path), e);
}

static void rewind_received(struct backup_logs *self)
{
	((struct relay_batch *)self)->is_fetched = false;
}

/* A halted primary was killed. The scratch server needs its binary log to decide on the transactions that it had prepared. */
static int move_binlog(const struct backup_recovery *r, struct err *e)
{
	char path[PATH_MAX], *save = NULL;
	AUTO(buf_done) struct buf old = {};
	AUTO(buf_done) struct buf index = {};

	TRY(binlog_list(r->data_dir, "binlog", &old, e));
	for (char *line = text_first_line(&old, &save); line != NULL; line = strtok_r(NULL, "\n", &save)) {
		TRY(file_move_into(backup_path(r->data_dir, basename(line), path), r->work_dir, basename(line), e));
		buf_printf(&index, "%s/%s\n", r->work_dir, basename(line));
	}
	if (index.len == 0)
		return ERR_OK;
	return file_write(backup_path(r->work_dir, "binlog.index", path), index.data, index.len, e);
}

/* Before any file of the copy is read or moved. Live data, unlike data that was set aside, may have tables outside. */
static int check_self_contained(const struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	AUTO(buf_done) struct buf outside = {};

	TRY(confinement_check_copy(r->data_dir, e));
	if (r->kept->is_live)
		TRY(external_tables_list_places(ctx, &outside, e));
	if (outside.len > 0)
		return err_set(e, ERR_REFUSED, "it has a table with a DATA DIRECTORY (in innodb_directories)");
	return ERR_OK;
}

int my_kept_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	struct backup_recovery base = *r;
	struct relay_batch batch = {{fetch_received, rewind_received, &base.base_from}, &base, false};
	AUTO(buf_done) struct buf applied = {};

	assert(r->kept != NULL);
	TRY(layout_gather(ctx, r->data_dir, r->kept->is_live, e));
	TRY(check_self_contained(ctx, r, e));
	TRY(extract_received(ctx, r, &applied, e));
	TRY(move_binlog(r, e));
	/* On a replica, only this record says which events are enabled. */
	TRY(backup_each_match(r->data_dir, EVENTS_RECORD, backup_move_entry, r->work_dir, e));
	TRY(backup_each_match(r->data_dir, ROLE_FILES, backup_remove_entry, NULL, e));
	base.base_from = base.base_to = applied.data;
	base.end_ms = clock_wall_ms();
	base.batch_count = 1;
	base.logs = &batch.logs;
	TRY(my_recover(ctx, &base, e));
	return backup_each_match(r->work_dir, EVENTS_RECORD, backup_move_entry, r->data_dir, e);
}
