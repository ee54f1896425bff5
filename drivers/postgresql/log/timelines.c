/* PostgreSQL gives a new timeline the first number for which it has no history file. If a primary begins one and is lost before
 * another node learns of it, its successor would take the same number, and nothing could tell the two apart afterwards. So the
 * controller orders the number: normally the next one, a later one if a promotion may have gone unseen. Placeholder files
 * occupy the skipped numbers. They also stand in for histories that a clone never received, because a standby asks its upstream
 * for each. */
#include "core/base/err.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define EXPECTING   "wal_init_zero = off\n"
#define EXPECTING_S 3

#define TAKEN       "# taken by mha4rdb: another node may have begun this timeline\n"
#define HISTORY_MAX (1 << 20)

/* For an archive, whose programs (Barman) accept no history without a line. Nothing was ever written before this position, so
 * no server takes the timeline for a child of its own. */
#define TAKEN_ALONE TAKEN "1\t0/1\tnobody has gone on from here\n"

static void path_of(const struct driver_ctx *ctx, uint32_t timeline, char *buf)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%.480s/pg_wal/%08X.history", ctx->inst->data_dir, timeline);
}

/* Not synced: the server syncs the directory with its own file behind it. */
static int take(const char *path, struct err *e)
{
	AUTO(close_local) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0 && errno == EEXIST)
		return ERR_OK;
	if (fd < 0 || write(fd, TAKEN, strlen(TAKEN)) != (ssize_t)strlen(TAKEN))
		return err_sys(e, errno, "%s", path);
	return ERR_OK;
}

int pg_timelines_take(const struct driver_ctx *ctx, uint32_t wanted, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	for (uint32_t t = 2; t < wanted; t++) {
		path_of(ctx, t, path);
		TRY(take(path, e));
	}
	return ERR_OK;
}

uint32_t pg_timelines_newest(const struct driver_ctx *ctx)
{
	char dir[DRIVER_PATH_SIZE];
	const struct dirent *entry;
	uint32_t newest = 0, t;

	snprintf(dir, sizeof dir, "%.480s/pg_wal", ctx->inst->data_dir);
	AUTO(closedir_local) DIR *d = file_open_dir(dir);
	while (d != NULL && (entry = file_next_entry(d)) != NULL) {
		t = (uint32_t)strtoul(entry->d_name, NULL, 16);
		if (strlen(entry->d_name) == 16 && strcmp(entry->d_name + 8, ".history") == 0 && t > newest)
			newest = t;
	}
	return newest;
}

/* PostgreSQL begins a history with a number. */
static bool is_taken_only(const char *path)
{
	AUTO(buf_done) struct buf text = {};

	return file_read_tail(path, HISTORY_MAX, &text, NULL) == ERR_OK && (text.len == 0 || text.data[0] == '#');
}

bool pg_timelines_is_begun(const struct driver_ctx *ctx, uint32_t timeline)
{
	char path[DRIVER_PATH_SIZE];

	path_of(ctx, timeline, path);
	return file_exists(path) && !is_taken_only(path);
}

uint32_t pg_timelines_newest_begun(const struct driver_ctx *ctx)
{
	for (uint32_t t = pg_timelines_newest(ctx); t > 1; t--)
		if (pg_timelines_is_begun(ctx, t))
			return t;
	return 1;
}

/* The history goes last, so that an interrupted removal is repeated. */
int pg_timelines_discard(const struct driver_ctx *ctx, uint32_t timeline, struct err *e)
{
	char dir[DRIVER_PATH_SIZE], prefix[16], path[2 * DRIVER_PATH_SIZE];
	AUTO(closedir_local) DIR *d = file_open_dir(pg_data_path(ctx, "pg_wal", dir));
	const struct dirent *entry;

	if (d == NULL)
		return err_sys(e, errno, "open \"%s\"", dir);
	snprintf(prefix, sizeof prefix, "%08X", timeline);
	while ((entry = file_next_entry(d)) != NULL) {
		snprintf(path, sizeof path, "%s/%s", dir, entry->d_name);
		if (strlen(entry->d_name) == 24 && strncmp(entry->d_name, prefix, 8) == 0)
			TRY(file_remove(path, e));
	}
	path_of(ctx, timeline, path);
	return file_remove(path, e);
}

/* Each history is that of the timeline's parent, word for word, and one line more after an empty one. */
static size_t find_parent(const char *history, uint32_t timeline)
{
	char line[16];
	const char *at;

	snprintf(line, sizeof line, "\n\n%" PRIu32 "\t", timeline);
	at = strstr(history, line);
	return at != NULL ? (size_t)(at - history) + 1 : 0;
}

int pg_timelines_complete(const struct driver_ctx *ctx, uint32_t timeline, uint32_t newest, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	path_of(ctx, newest, path);
	TRY(file_read_tail(path, HISTORY_MAX, &text, e));
	path_of(ctx, timeline, path);
	if (file_exists(path) && !is_taken_only(path))
		return ERR_OK;
	size_t len = text.len > 0 ? find_parent(text.data, timeline) : 0;
	if (len > 0)
		return file_write(path, text.data, len, e);
	return file_update(path, TAKEN_ALONE, NULL, e);
}

/* Not synced: the next start forgets it. */
static int put_fork_conf(const struct driver_ctx *ctx, const char *text, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(fclose_local) FILE *f = fopen(driver_path(ctx, PG_FORK_CONF, path), "we");

	if (f == NULL || fputs(text, f) < 0 || fflush(f) != 0)
		return err_sys(e, errno, "%s", path);
	return ERR_OK;
}

int pg_timelines_expect(const struct driver_ctx *ctx, struct err *e)
{
	return put_fork_conf(ctx, EXPECTING, e);
}

int pg_timelines_stop_expecting(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	struct stat st;
	bool is_due = stat(driver_path(ctx, PG_FORK_CONF, path), &st) == 0 && llabs(time(NULL) - st.st_mtime) > EXPECTING_S &&
	              file_read_tail(path, sizeof EXPECTING, &text, NULL) == ERR_OK && text.len > 0 &&
	              strcmp(text.data, EXPECTING) == 0;

	if (!is_due)
		return ERR_OK;
	TRY(put_fork_conf(ctx, "", e));
	return pg_query(ctx, "SELECT pg_reload_conf()", 2000, NULL, e);
}

static int write_fork_conf(const struct driver_ctx *ctx, uint32_t parent, const char *more, struct err *e)
{
	char text[128];

	snprintf(text, sizeof text, "mha.parent = '%08" PRIX32 "'\n%s", parent, more);
	return put_fork_conf(ctx, text, e);
}

int pg_timelines_set_parent(const struct driver_ctx *ctx, uint32_t parent, struct err *e)
{
	return write_fork_conf(ctx, parent, "", e);
}

/* pg_rewind copies all of pg_wal to the old primary, even the spare segments that a checkpoint has recycled. So the first
 * checkpoint of a timeline removes old segments instead.
 *
 * Maintenance runs beside a promotion, so the role and the timeline must come from one query. */
int pg_timelines_tell(struct driver_ctx *ctx, struct err *e)
{
	static const char until_checkpoint[] = "mha.awaits_checkpoint = on\nwal_recycle = off\n";
	static const char sql[] =
	        "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8), (pg_control_checkpoint()).timeline_id, parent "
	        "FROM concat(current_setting('mha.parent', true)) parent WHERE CASE WHEN NOT pg_is_in_recovery() THEN "
	        "(parent = '' OR current_setting('mha.awaits_checkpoint', true) = 'on') AND "
	        "pg_walfile_name(pg_current_wal_lsn()) NOT LIKE '00000001%' END";
	struct pg_history h;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, 2000, &r, e));
	if (PQntuples(r) == 0)
		return ERR_OK;
	uint32_t timeline = (uint32_t)strtoul(PQgetvalue(r, 0, 0), NULL, 16);
	bool has_checkpoint = strtoul(PQgetvalue(r, 0, 1), NULL, 10) == timeline;
	if (!has_checkpoint && PQgetvalue(r, 0, 2)[0] != '\0')
		return ERR_OK;
	TRY(pg_history_read(ctx, timeline, &h, e));
	uint32_t parent = h.count > 1 ? h.part[h.count - 2].timeline : 0;
	TRY(write_fork_conf(ctx, parent, has_checkpoint ? "" : until_checkpoint, e));
	return pg_query(ctx, "SELECT pg_reload_conf()", 2000, NULL, e);
}

int pg_timelines_release(const struct driver_ctx *ctx, struct err *e)
{
	uint32_t t, newest = pg_timelines_newest(ctx);
	char path[DRIVER_PATH_SIZE];

	for (t = newest; t > 1; t--) {
		path_of(ctx, t, path);
		if (!is_taken_only(path))
			break;
		if (unlink(path) != 0 && errno != ENOENT)
			return err_sys(e, errno, "%s", path);
	}
	return ERR_OK;
}
