/* A primary's batch has exactly the transactions between its two positions. It is staged beside the logs, where a whole file
 * needs only a link. A server that has failed may have a full or read-only disk, so its files are stored as they are. */
#include "drivers/mysql/backup/batch.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/barriers.h"
#include "drivers/mysql/backup/bookmarks.h"
#include "drivers/mysql/backup/settings.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/log/received.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define STAGED "mha.part."

/* The binary log's files, to be read from the newest to the oldest. */
struct series {
	struct driver_ctx *ctx;
	struct buf paths;
	struct gtid_set unlogged; /* MySQL's headers omit the transactions that a clone began with */
	struct gtid_set after;    /* is stored already */
	struct gtid_set from;     /* where the files begin that have been added to the batch */
	bool is_staged;
};

static int query_set(struct driver_ctx *ctx, const char *sql, struct gtid_set *set, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	TRY(my_query_text(ctx, sql, BACKUP_SQL_MS, &text, e));
	if (text.len > 0)
		TRY(gtid_parse(set, text.data, e));
	return ERR_OK;
}

int batch_query_position(struct driver_ctx *ctx, const char *sql, struct buf *out, struct err *e)
{
	AUTO(gtid_done) struct gtid_set set = {};

	TRY(query_set(ctx, sql, &set, e));
	gtid_format(&set, out);
	return ERR_OK;
}

/* gtid_purged also has the files that only our links keep. The header of the server's first file lists those. */
static int series_init(struct series *s, struct err *e)
{
	AUTO(binlog_close) struct binlog_file first = {};
	AUTO(buf_done) struct buf sql = {};
	char path[PATH_MAX];
	size_t purged;

	if (my_of(s->ctx)->f->is_mariadb)
		return held_logs_list(s->ctx, &s->paths, &purged, e);
	buf_puts(&sql, "SELECT GTID_SUBTRACT('");
	TRY(batch_query_position(s->ctx, "SELECT @@global.gtid_purged", &sql, e));
	TRY(held_logs_list(s->ctx, &s->paths, &purged, e));
	snprintf(path, sizeof path, "%.*s", (int)strcspn(s->paths.data + purged, "\n"), s->paths.data + purged);
	TRY(binlog_open(path, &first, e));
	buf_puts(&sql, "', '");
	gtid_format(&first.set, &sql);
	buf_puts(&sql, "')");
	return query_set(s->ctx, sql.data, &s->unlogged, e);
}

static void series_done(struct series *s)
{
	buf_done(&s->paths);
	gtid_done(&s->unlogged);
	gtid_done(&s->after);
	gtid_done(&s->from);
}

/* Adds the end of the newest file to `end`. */
static int read_end(struct driver_ctx *ctx, struct gtid_set *end, struct err *e)
{
	AUTO(series_done) struct series s = {.ctx = ctx};
	AUTO(binlog_close) struct binlog_file f = {};

	TRY(series_init(&s, e));
	TRY(binlog_open(held_logs_pop(&s.paths), &f, e));
	TRY(bookmarks_pass_known(ctx, &f, NULL, e));
	bookmarks_add(ctx, &f);
	gtid_add_all(end, &s.unlogged);
	gtid_add_all(end, &f.set);
	return ERR_OK;
}

/* MariaDB shows a GTID just before the file has it (flushed.c). ERR_NOTFOUND: the file is missing, or still lacks a commit. */
static int reach(struct driver_ctx *ctx, const struct gtid_set *committed, struct gtid_set *end, struct err *e)
{
	TRY(read_end(ctx, end, e));
	if (!gtid_is_within(committed, end, NULL) && my_of(ctx)->f->is_mariadb) {
		TRY(my_query(ctx, "SHOW MASTER STATUS", BACKUP_SQL_MS, NULL, e));
		TRY(read_end(ctx, end, e));
	}
	return gtid_is_within(committed, end, NULL) ? ERR_OK : ERR_NOTFOUND;
}

int batch_find_end(struct driver_ctx *ctx, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(gtid_done) struct gtid_set committed = {};
	AUTO(gtid_done) struct gtid_set end = {};
	bool is_primary = false;

	(void)last; /* the position changes only with a commit */
	mark[0] = '\0';
	TRY(query_set(ctx, f->is_mariadb ? f->executed : f->committed, &committed, e));
	TRY(my_is_primary(ctx, &is_primary, e));
	if (!is_primary)
		return err_set(e, ERR_REFUSED, "this server is not the primary");
	TRY(lost_log_check(ctx, e)); /* or else the position that has not moved would extend the restorable range */
	int rc = reach(ctx, &committed, &end, e);
	if (rc == ERR_NOTFOUND) { /* nothing could be shipped until the server leaves that file */
		log_warn(ctx->obj, "the open binary log is damaged or missing -> starting a new one");
		TRY(my_query(ctx, "FLUSH LOCAL BINARY LOGS", BACKUP_SQL_MS, NULL, e));
		rc = read_end(ctx, &end, e);
	}
	TRY(rc);
	gtid_format(&end, ret_end);
	return ERR_OK;
}

/* Also removes what a killed round has staged there. */
static void choose_dir(struct backup_files *files, const char *log)
{
	snprintf(files->dir, sizeof files->dir, "%.*s", (int)(strrchr(log, '/') - log), log);
	files->staged_prefix = STAGED;
	backup_files_unstage(files);
}

static char *staged_path(const struct backup_files *files, uint64_t number, char path[PATH_MAX])
{
	char name[NAME_MAX];

	snprintf(name, sizeof name, STAGED "%06" PRIu64, number);
	return backup_path(files->dir, name, path);
}

static int write_part(const char *path, const struct buf *header, const unsigned char *data, size_t size, struct err *e)
{
	FILE *out;

	TRY(binlog_create(path, header, &out, e));
	bool is_written = fwrite(data, 1, size, out) == size && !ferror(out);
	if (fclose(out) != 0 || !is_written)
		return err_sys(e, errno, "write \"%s\"", path);
	return ERR_OK;
}

static int64_t time_before_ms(const struct binlog_file *f, const struct binlog_transaction *t)
{
	return binlog_commit_ms(f->data + t->begin, t->end - t->begin) - 1;
}

/* Passes the transactions up to s->from, and notes the barriers among them. Later files have been passed already. */
static int pass_part(struct series *s, struct binlog_file *f, struct backup_files *files, struct err *e)
{
	struct binlog_transaction t, last = {0};
	AUTO(barriers_done) struct barriers barriers = {};
	size_t begin = f->at;
	int rc;

	barriers_init(&barriers, s->ctx, s->is_staged ? my_of(s->ctx)->conn : NULL);
	while ((rc = binlog_peek(f, &t, e)) == ERR_OK && gtid_has_range(&s->from, &t.gtid)) {
		if (f->at == begin)
			files->idle_ms = time_before_ms(f, &t);
		if (errant_is_mark(&t.gtid)) { /* what precedes it may differ from the former primary's log */
			files->barrier_ms = files->idle_ms;
			last = t;
		} else if (barriers_match(&barriers, f, &t)) {
			if (last.end == 0)
				files->barrier_ms = time_before_ms(f, &t);
			last = t;
		}
		binlog_pass(f, &t);
	}
	if (s->is_staged && barriers.conn == nullptr)
		my_disconnect(my_of(s->ctx));
	if (last.end != 0 && files->barrier.len == 0)
		gtid_format(&(struct gtid_set){&last.gtid, 1, 1}, &files->barrier);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

/* Adds the part from f->at to s->from. ERR_NOTFOUND: the file does not lead up to there, like the first one of a clone. */
static int add_part(struct series *s, const char *log, struct binlog_file *f, struct backup_files *files, struct err *e)
{
	bool is_whole = f->at == f->header_size && files->names.len > 0;
	AUTO(gtid_done) struct gtid_set from = {};
	AUTO(buf_done) struct buf header = {};
	char path[PATH_MAX];
	size_t begin = f->at;

	binlog_add_header(f, &header);
	gtid_add_all(&f->set, &s->unlogged);
	gtid_add_all(&from, &f->set);
	TRY(pass_part(s, f, files, e));
	if (!gtid_is_within(&s->from, &f->set, NULL))
		return ERR_NOTFOUND;
	if (s->is_staged) {
		staged_path(files, held_logs_number(log), path);
		if (!is_whole || link(log, path) != 0)
			TRY(write_part(path, &header, f->data + begin, f->at - begin, e));
		log = path;
	}
	buf_printf(&files->names, "%s\n", basename(log));
	gtid_done(&s->from);
	gtid_add_all(&s->from, &from);
	return ERR_OK;
}

/* A file that the server has begun after the batch's end is skipped. One that was damaged after a part of it was stored counts
 * from the next bookmark, where the series then begins. */
static int add_file(struct series *s, const char *log, struct backup_files *files, struct err *e)
{
	AUTO(binlog_close) struct binlog_file f = {};

	if (files->dir[0] == '\0')
		choose_dir(files, log);
	TRY(binlog_open(log, &f, e));
	if (!gtid_is_within(&f.set, &s->from, NULL))
		return ERR_OK;
	TRY(bookmarks_pass_known(s->ctx, &f, &s->after, e));
	int rc = add_part(s, log, &f, files, e);
	while (rc == ERR_NOTFOUND && bookmarks_skip(s->ctx, &f)) {
		rc = add_part(s, log, &f, files, e);
		s->paths.len = 0;
	}
	return rc;
}

static int add_files(struct series *s, const char *after, struct backup_files *files, struct err *e)
{
	TRY(gtid_parse(&s->after, after != NULL ? after : "", e));
	while (s->paths.len > 0) {
		TRY(add_file(s, held_logs_pop(&s->paths), files, e));
		if (files->names.len > 0 && (after == NULL || gtid_is_within(&s->from, &s->after, NULL)))
			break;
	}
	return ERR_OK;
}

/* From s->from back to `after`, or to a lost or damaged file. */
static int walk_back(struct series *s, const char *after, struct backup_files *files, struct err *e)
{
	int rc = add_files(s, after, files, e);

	buf_clear(&files->from);
	gtid_format(&s->from, &files->from);
	if (rc == ERR_NOTFOUND || (rc == ERR_PROTOCOL && files->names.len > 0))
		return ERR_OK;
	return rc;
}

/* The logs are stored even if this fails. */
static void add_overdue_events(struct driver_ctx *ctx, struct backup_files *files)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf list = {};

	if (events_list_overdue(ctx, &list, NULL) != ERR_OK || list.len == 0)
		return;
	if (file_update(backup_path(files->dir, EVENTS_OVERDUE, path), list.data, NULL, NULL) == ERR_OK)
		buf_puts(&files->names, EVENTS_OVERDUE "\n");
}

int batch_list(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	AUTO(series_done) struct series s = {.ctx = ctx, .is_staged = true};
	struct err why = ERR_INIT;
	char path[DRIVER_PATH_SIZE];

	TRY(series_init(&s, e));
	TRY(gtid_parse(&s.from, files->to.data, e));
	TRY(walk_back(&s, after, files, e));
	if (files->names.len == 0)
		return ERR_OK;
	if (files->barrier.len > 0)
		(void)!file_write(driver_path(ctx, BARRIERS_MARK, path), "", 0, NULL);
	add_overdue_events(ctx, files);
	if (recovery_settings_add_to_batch(ctx, files, &why) != ERR_OK)
		log_warn(ctx->obj, "could not store the settings with the logs: %s", why.text);
	return ERR_OK;
}

/* Opens the newest file that has a header, and leaves it last in s->paths. */
static int open_last(struct series *s, struct backup_files *files, struct binlog_file *f, struct err *e)
{
	char value[OPTION_VALUE_SIZE], path[PATH_MAX];
	const char *log_bin = layout_binlog(s->ctx, value);

	if (log_bin[0] != '/')
		log_bin = backup_path(s->ctx->inst->data_dir, value, path);
	choose_dir(files, log_bin);
	TRY(held_logs_find(s->ctx, log_bin, &s->paths, e));
	int rc = err_set(e, ERR_NOTFOUND, "the binary log is missing");
	while (rc != ERR_OK && s->paths.len > 0) {
		binlog_close(f);
		STR_COPY(path, held_logs_pop(&s->paths));
		rc = binlog_open(path, f, e);
	}
	TRY(rc);
	buf_printf(&s->paths, "%s\n", path);
	return ERR_OK;
}

/* Sets files->to. The binary log is stored even if the relay log cannot be. */
static void add_received(const struct series *s, const struct received *relay, const struct binlog_file *last,
                         struct backup_files *files)
{
	AUTO(gtid_done) struct gtid_set end = {};
	struct err e = ERR_INIT;
	char path[PATH_MAX];

	gtid_add_all(&end, &s->from);
	int rc = received_copy(relay, last, &end, staged_path(files, held_logs_number(s->paths.data) + 1, path), &e);
	files->is_partial |= rc != ERR_OK;
	if (rc != ERR_OK)
		log_warn(s->ctx->obj, "could not back up the whole relay log: %s", e.text);
	if ((rc == ERR_OK || rc == ERR_PROTOCOL) && !gtid_is_within(&end, &s->from, NULL)) {
		buf_printf(&files->names, "%s\n", basename(path));
		gtid_format(&end, &files->to);
	} else {
		gtid_format(&s->from, &files->to);
	}
}

/* No MySQL server can tell what its clone began with, but that is part of MY_BASE and of `after`. */
int batch_list_last(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	AUTO(series_done) struct series s = {.ctx = ctx};
	AUTO(binlog_close) struct binlog_file last = {};
	AUTO(received_close) struct received relay = {};

	files->is_partial = received_open(ctx->inst->data_dir, &relay, e) != ERR_OK;
	if (files->is_partial)
		log_warn(ctx->obj, "could not back up the relay log: %s", e->text);
	if (!my_of(ctx)->f->is_mariadb) {
		(void)!my_read_base(ctx, &s.from, NULL);
		TRY(gtid_parse(&s.unlogged, after != NULL ? after : "", e));
	}
	TRY(open_last(&s, files, &last, e));
	TRY(bookmarks_pass_known(ctx, &last, NULL, e));
	gtid_add_all(&s.from, &last.set);
	add_received(&s, &relay, &last, files);
	return walk_back(&s, after, files, e);
}
