#include "drivers/mysql/replication/other_values.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/unrepeatable.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>

#define POSITION_FILE "mha.examined" /* in the data directory: {"primary": BOOL, "file": NUMBER, "offset": NUMBER} */
#define REREAD_BYTES  (4 << 20)      /* cheaper to read again after a restart than to flush a new offset */

struct scan {
	struct driver_ctx *ctx;
	json_int_t file, offset;
	bool is_primary, is_first;
	bool must_announce;
	bool has_decided; /* by the state of a table, which will change */
};

static int examine(struct scan *scan, const struct binlog_file *f, size_t at, struct err *e)
{
	MYSQL *conn = my_of(scan->ctx)->conn;
	struct unrepeatable u = {};
	AUTO(statement_done) struct statement s = {};
	char text[192];
	int rc = statement_read(conn, f, at, &s, e);

	if (rc == ERR_SQL || rc == ERR_PROTOCOL) /* no later attempt could read it, and the server must still start */
		return ERR_OK;
	TRY(rc);
	unrepeatable_parse(s, &u);
	if (scan->is_primary) {
		scan->must_announce |= u.when == UNREPEATABLE_ALWAYS;
		return ERR_OK;
	}
	if (u.is_announcement)
		u.when = UNREPEATABLE_ALWAYS;
	scan->has_decided |= u.when != UNREPEATABLE_NEVER;
	TRY(unrepeatable_decide_after(conn, f, at, &u, e));
	if (u.when == UNREPEATABLE_NEVER || fault_get(scan->ctx, MY_FAULT_OTHER_VALUES, nullptr, 0))
		return ERR_OK;
	snprintf(text, sizeof text, "%s gave this replica other values than the primary", u.cause);
	driver_note(scan->ctx, ERR_INVAL, "%s -> it will be reinitialized", text);
	return fault_set(scan->ctx, MY_FAULT_OTHER_VALUES, text, e);
}

/* The server may be in the middle of writing the last event. */
static int scan_file(struct scan *scan, const char *path, struct err *e)
{
	AUTO(binlog_close) struct binlog_file f = {};
	int rc = binlog_open_unflushed(path, &f, e);
	size_t at = scan->offset > 0 ? (size_t)scan->offset : f.header_size, size;

	scan->offset = (json_int_t)at;
	TRY(rc);
	for (; at < f.size && (size = binlog_event_size(f.data, f.size, at)) > 0; at += size) {
		unsigned type = f.data[at + 4];

		scan->offset = (json_int_t)at + (json_int_t)size;
		if (!scan->is_first && (type == EVENT_QUERY || type == EVENT_QUERY_COMPRESSED_MARIADB))
			TRY(examine(scan, &f, at, e));
	}
	return ERR_OK;
}

static int scan_files(struct scan *scan, struct buf *paths, struct err *e)
{
	json_int_t last = (json_int_t)held_logs_number(paths->data);
	char *save = nullptr;

	scan->is_first = scan->file == 0 || scan->file > last;
	if (scan->is_first) {
		scan->file = last;
		scan->offset = 0;
	}
	for (char *path = text_first_line(paths, &save); path != nullptr; path = strtok_r(nullptr, "\n", &save)) {
		json_int_t number = (json_int_t)held_logs_number(path);

		if (number < scan->file)
			continue;
		if (number > scan->file)
			scan->offset = 0;
		scan->file = number;
		int rc = scan_file(scan, path, e);
		if (rc != ERR_PROTOCOL && rc != ERR_NOTFOUND) /* an encrypted log cannot be examined */
			TRY(rc);
	}
	return ERR_OK;
}

/* Replicas log the rows of such a statement, and not its text. The announcement waits for them like any commit, so it has a
 * session of its own, and its answer is not needed. */
static int announce(struct driver_ctx *ctx, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *conn = nullptr;

	TRY(my_open_own(ctx, MY_QUERY_MS, &conn, e));
	int rc = my_run(conn, "SET sql_log_bin=1", MY_QUERY_MS, nullptr, e);
	if (rc != ERR_OK)
		return rc == ERR_TIMEOUT ? ERR_OK : rc;
	rc = my_run(conn, UNREPEATABLE_ANNOUNCEMENT, MY_QUERY_MS, nullptr, e);
	return rc == ERR_TIMEOUT ? ERR_OK : rc;
}

/* A position that was saved in the other role does not count: a server has not replayed what it wrote as the primary. */
static int advance(struct driver_ctx *ctx, struct buf *paths, struct err *e)
{
	char path[MY_PATH_SIZE];
	uint64_t stamp = file_stamp(my_data_path(ctx, POSITION_FILE, path));
	json_auto_t *saved = json_load_file(path, 0, nullptr), *reached = nullptr;
	struct scan scan = {.ctx = ctx, .is_primary = !driver_is_fenced(ctx->driver, ctx->inst)};
	struct my *my = my_of(ctx);

	if (json_is_true(json_object_get(saved, "primary")) == scan.is_primary) {
		scan.file = object_number(saved, "file");
		scan.offset = stamp == my->examined_stamp ? my->examined_offset : object_number(saved, "offset");
	}
	TRY(my_keep(ctx, scan_files(&scan, paths, e)));
	if (scan.must_announce)
		TRY(announce(ctx, e));
	if (!scan.is_first && !scan.has_decided && !scan.must_announce && scan.file == object_number(saved, "file") &&
	    scan.offset < object_number(saved, "offset") + REREAD_BYTES) {
		my->examined_stamp = stamp;
		my->examined_offset = scan.offset;
		return ERR_OK;
	}
	reached = json_pack("{s:b,s:I,s:I}", "primary", scan.is_primary, "file", scan.file, "offset", scan.offset);
	return my_write_json(path, reached, e);
}

int other_values_find(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf paths = {};

	if (fault_get(ctx, MY_FAULT_OTHER_VALUES, nullptr, 0))
		return ERR_OK;
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	TRY(binlog_list(ctx->inst->data_dir, "binlog", &paths, e));
	if (paths.len > 0)
		TRY(advance(ctx, &paths, e));
	return ERR_OK;
}

int other_values_adopt(struct driver_ctx *ctx, struct err *e)
{
	char text[192];

	if (fault_get(ctx, MY_FAULT_OTHER_VALUES, text, sizeof text))
		driver_note(ctx, ERR_INVAL, "promoted although %s", text);
	TRY(other_values_forget_position(ctx, e));
	return fault_clear(ctx, MY_FAULT_OTHER_VALUES, e);
}

int other_values_forget_position(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_remove(my_data_path(ctx, POSITION_FILE, path), e);
}
