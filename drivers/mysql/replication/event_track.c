#include "drivers/mysql/replication/event_track.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#define REREAD_BYTES (1 << 20) /* cheaper to read again than to flush a new offset */

/* Reads only the headers of the other log events. The server may be in the middle of writing the last one. */
static int follow_file(struct event_track *t, const char *path, bool is_skipped, struct err *e)
{
	AUTO(binlog_close) struct binlog_file f = {};

	TRY(binlog_open_unflushed(path, &f, e));
	size_t at = t->offset > 0 ? (size_t)t->offset : f.header_size, size;
	t->offset = (json_int_t)at;
	for (; at < f.size && (size = binlog_event_size(f.data, f.size, at)) > 0; at += size) {
		AUTO(statement_done) struct statement s = {};
		unsigned type = f.data[at + 4];

		t->offset = (json_int_t)at + (json_int_t)size; /* a statement that fails is not followed again */
		if (is_skipped || (type != EVENT_QUERY && type != EVENT_QUERY_COMPRESSED_MARIADB))
			continue;
		TRY(statement_read(t->log.conn, &f, at, &s, e));
		if (!s.has_failed)
			TRY(event_log_follow(&t->log, &s, e));
	}
	return ERR_OK;
}

/* Without a saved position, the server's own statuses are newer than its log, which is only skipped. */
static int follow_files(struct event_track *t, struct buf *paths, json_int_t last, struct err *e)
{
	bool has_begun = t->file != 0;
	char *save = NULL;

	if (!has_begun || t->file > last) {
		t->has_gap = has_begun;
		t->file = last;
		t->offset = 0;
	}
	for (char *path = text_first_line(paths, &save); path != NULL; path = strtok_r(NULL, "\n", &save)) {
		json_int_t number = (json_int_t)held_logs_number(path);

		if (number < t->file)
			continue;
		if (number > t->file) {
			t->has_gap |= path == paths->data;
			t->file = number;
			t->offset = 0;
		}
		int rc = follow_file(t, path, !has_begun, e);
		if (rc == ERR_PROTOCOL || rc == ERR_NOTFOUND || rc == ERR_SQL)
			t->has_gap = true;
		else
			TRY(rc);
	}
	return ERR_OK;
}

static int catch_up(struct driver_ctx *ctx, struct event_track *t, struct err *e)
{
	bool has_begun = t->file != 0;
	AUTO(buf_done) struct buf paths = {};
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;

	buf_puts(&paths, "");
	TRY(binlog_list(ctx->inst->data_dir, "binlog", &paths, e));
	json_int_t last = (json_int_t)held_logs_number(paths.data);
	TRY(my_run(t->log.conn, event_log_query(my_of(ctx)->f), MY_QUERY_MS, &events, e));
	t->has_events = mysql_num_rows(events) > 0;
	event_log_take(&t->log, events);
	if (t->has_events) {
		TRY(follow_files(t, &paths, last, e));
	} else {
		/* The files were listed before the events, so the first CREATE EVENT will not be in an earlier one. */
		t->file = last;
		t->offset = 0;
	}
	if (!t->has_events || t->has_gap)
		json_object_clear(t->log.statuses);
	if (!has_begun || t->has_gap)
		event_log_add_existing(&t->log, events);
	if (t->log.has_followed)
		TRY(my_run(t->log.conn, "SET NAMES utf8mb4", MY_QUERY_MS, NULL, e));
	return ERR_OK;
}

int event_track_init(struct driver_ctx *ctx, struct event_track *t, struct err *e)
{
	char path[MY_PATH_SIZE];

	*t = (struct event_track){.saved = json_load_file(my_data_path(ctx, EVENT_TRACK_FILE, path), 0, NULL)};
	t->file = object_number(t->saved, "file");
	t->offset = object_number(t->saved, "offset");
	t->log.statuses = json_object();
	json_object_update_new(t->log.statuses, json_deep_copy(json_object_get(t->saved, "statuses")));
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	t->log.conn = my_of(ctx)->conn;
	int rc = catch_up(ctx, t, e);
	t->log.conn = NULL;
	return my_keep(ctx, rc);
}

/* A statement such as a rename must not be followed twice, so the position is saved with its effect. */
int event_track_save(const struct driver_ctx *ctx, const struct event_track *t, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (!t->log.has_followed && t->file == object_number(t->saved, "file") &&
	    t->offset < object_number(t->saved, "offset") + REREAD_BYTES &&
	    json_equal(t->log.statuses, json_object_get(t->saved, "statuses")))
		return ERR_OK;
	json_auto_t *state = json_pack("{s:I,s:I,s:O}", "file", t->file, "offset", t->offset, "statuses", t->log.statuses);
	return my_write_json(my_data_path(ctx, EVENT_TRACK_FILE, path), state, e);
}

void event_track_done(struct event_track *t)
{
	json_decref(t->log.statuses);
	json_decref(t->saved);
}
