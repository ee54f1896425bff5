/* The transactions to replay are collected into a relay log, which is applied and removed whenever it has grown large. */
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/backup.h"
#include "drivers/mysql/backup/barriers.h"
#include "drivers/mysql/backup/emptied.h"
#include "drivers/mysql/replication/event_log.h"
#include "drivers/mysql/backup/stored_logs.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/replication/unrepeatable.h"
#include "drivers/mysql/server/connect.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define OVERDUE_MAX (1 << 20)
#define RELAY_BYTES (16 << 20)
#define SEQUENCE_AT (HEADER_SIZE + 34)
#define COLLECTED   "collected"

/* A row, object, account or engine is missing, exists already or has another type: the logs do not fit the data, on any host.
 */
#define MISMATCH_ERRORS "1032,1049,1050,1051,1054,1060,1061,1062,1091,1146,1286,1396,1451,1452,1677,1812,1814,13146"

/* The last transaction of one second. */
struct milestone {
	struct gtid_range gtid;
	int64_t second;
};

struct replay {
	MYSQL *conn;
	const struct my_flavour *f;
	const struct backup_recovery *r;
	struct recovery_settings *settings;
	struct event_log events;
	struct emptied emptied;
	FILE *relay;                   /* NULL: nothing is waiting to be applied */
	struct gtid_set position;      /* includes the transaction that is being collected */
	struct gtid_set collected;     /* up to the last one in the relay log */
	char last[GTID_KEY_SIZE + 24]; /* its GTID; "": none */
	int64_t last_ms;               /* and its time */
	uint64_t sequence;
	bool is_refused;            /* the last transaction needs rows that no backup has */
	struct buf milestones;      /* an array */
	struct buf overdue;         /* EVENTS_OVERDUE of the last batch that was read */
	struct unrepeatable forced; /* the last statement that was replayed by force */
	bool has_loaded_zones;      /* the last transaction changed the tables of time zones */
};

static void replay_done(struct replay *p)
{
	if (p->relay != NULL)
		fclose(p->relay);
	buf_done(&p->overdue);
	gtid_done(&p->collected);
	buf_done(&p->milestones);
	gtid_done(&p->position);
	json_decref(p->events.statuses);
	json_decref(p->emptied.tables);
}

static int run(const struct replay *p, const char *sql, struct err *e)
{
	return my_run(p->conn, sql, DRIVER_COPY_MS, NULL, e);
}

static int read_position(const struct replay *p, struct buf *ret, struct err *e)
{
	buf_puts(ret, "");
	return my_text(p->conn,
	               p->f->is_mariadb ? "SELECT @@global.gtid_slave_pos" : "SELECT REPLACE(@@global.gtid_executed, '\n', '')",
	               BACKUP_SQL_MS, ret, e);
}

/* A MySQL copy has the channels of its source. A MariaDB copy does not know its position, but base_from is exact for it. */
static int prepare(struct replay *p, struct err *e)
{
	AUTO(buf_done) struct buf position = {};
	AUTO(buf_done) struct buf sql = {};

	if (!p->f->is_mariadb) {
		TRY(run(p, "RESET REPLICA ALL", e));
		TRY(read_position(p, &position, e));
		TRY(gtid_parse(&p->position, position.data, e));
	} else {
		TRY(gtid_parse(&p->position, p->r->base_from, e));
		gtid_list(&p->position, false, &position);
		buf_printf(&sql, "SET GLOBAL gtid_slave_pos='%s'", position.len > 0 ? position.data : "");
		TRY(run(p, sql.data, e));
	}
	return ERR_OK;
}

/* The server opens its relay log once it has a source. The receiver is never started. With automatic positioning, MySQL does
 * not compare the source's offsets, which mean nothing here, when its applier starts again. */
static int open_relay_log(const struct replay *p, struct err *e)
{
	if (p->f->is_mariadb)
		return run(p, "CHANGE MASTER TO MASTER_HOST='none.invalid', MASTER_USE_GTID=no, MASTER_LOG_FILE='log.1'", e);
	return run(p, "CHANGE REPLICATION SOURCE TO SOURCE_HOST='none.invalid', SOURCE_AUTO_POSITION=1", e);
}

/* The server adds two files to its relay log, and ours replaces the first. It removes the files that it has applied. A reset
 * between two files would drop the sessions' temporary tables. */
static int start_applier(const struct replay *p, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf files = {};

	TRY(run(p, "FLUSH LOCAL RELAY LOGS", e));
	TRY(binlog_list(p->r->work_dir, "relay", &files, e));
	if (files.len == 0)
		return err_set(e, ERR_IO, "the temporary server has no relay log");
	TRY(run(p, "FLUSH LOCAL RELAY LOGS", e));
	if (rename(backup_path(p->r->work_dir, COLLECTED, path), held_logs_pop(&files)) != 0)
		return err_sys(e, errno, "rename \"%s\"", path);
	return run(p, p->f->start_sql, e);
}

static void add_milestone(struct replay *p, const struct binlog_transaction *t)
{
	struct milestone m = {t->gtid, p->last_ms / 1000}, last = {0};

	if (p->milestones.len > 0)
		memcpy(&last, p->milestones.data + p->milestones.len - sizeof last, sizeof last);
	if (p->milestones.len > 0 && last.second == m.second)
		p->milestones.len -= sizeof last;
	buf_add(&p->milestones, &m, sizeof m);
}

/* The logs are good up to the second in which the applier has stopped. */
static void refute(const struct replay *p, const char *position)
{
	AUTO(gtid_done) struct gtid_set applied = {};
	bool is_applied = gtid_parse(&applied, position, NULL) == ERR_OK;
	struct milestone m;

	p->r->outcome->fault = BACKUP_BAD_REPLAY;
	for (size_t at = 0; is_applied && at < p->milestones.len; at += sizeof m) {
		memcpy(&m, p->milestones.data + at, sizeof m);
		is_applied = gtid_is_applied(&(struct gtid_set){&m.gtid, 1, 1}, &applied);
		p->r->outcome->commit_ms = m.second * 1000 - 1;
	}
}

static int explain_stop(const struct replay *p, MYSQL_RES *status, MYSQL_ROW row, struct buf *ret_position, struct err *e)
{
	AUTO(buf_done) struct buf cause = {};
	char text[MY_APPLIER_ERROR_SIZE];

	TRY(read_position(p, ret_position, e));
	if (p->f->applier_error != NULL)
		TRY(my_text(p->conn, p->f->applier_error, BACKUP_SQL_MS, &cause, e));
	return err_set(e, ERR_IO, "the replay failed (%s) after the position %s",
	               my_applier_error(status, row, cause.len > 0 ? cause.data + strspn(cause.data, " ") : NULL, text),
	               ret_position->data);
}

static int check_applier(const struct replay *p, struct err *e)
{
	AUTO(buf_done) struct buf position = {};
	AUTO(mysql_free_result_local) MYSQL_RES *status = NULL;

	TRY(my_run(p->conn, p->f->receiver, DRIVER_COPY_MS, &status, e));
	MYSQL_ROW row = mysql_fetch_row(status);
	if (row == NULL)
		return err_set(e, ERR_IO, "the temporary server has no applier");
	if (strcmp(my_field(status, row, p->f->sql_running), "Yes") == 0)
		return ERR_OK;
	int rc = explain_stop(p, status, row, &position, e);
	if (text_has_item(MISMATCH_ERRORS, ',', my_field(status, row, "Last_SQL_Errno")))
		refute(p, position.len > 0 ? position.data : "");
	return rc;
}

static int apply(const struct replay *p, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf result = {};

	assert(p->last[0] != '\0');
	TRY(start_applier(p, e));
	buf_printf(&sql, p->f->wait, p->last, 1);
	for (;;) {
		TRY(my_text(p->conn, sql.data, DRIVER_COPY_MS, &result, e));
		if (result.len > 0 && result.data[0] == '0')
			return run(p, p->f->stop, e);
		buf_clear(&result);
		TRY(check_applier(p, e));
	}
}

static int check_position(const struct replay *p, struct err *e)
{
	AUTO(gtid_done) struct gtid_set applied = {};
	AUTO(buf_done) struct buf text = {};

	TRY(read_position(p, &text, e));
	TRY(gtid_parse(&applied, text.data, e));
	if (!gtid_is_applied(&p->collected, &applied))
		return err_set(e, ERR_IO, "some transactions were not replayed: the position is %s", text.data);
	return ERR_OK;
}

static int apply_collected(struct replay *p, struct err *e)
{
	if (p->relay == NULL)
		return ERR_OK;
	bool is_written = fclose(p->relay) == 0;
	p->relay = NULL;
	if (!is_written)
		return err_sys(e, errno, "write to \"%s\"", p->r->work_dir);
	TRY(apply(p, e));
	TRY(check_position(p, e));
	p->r->outcome->commit_ms = p->last_ms;
	if (p->f->is_mariadb)
		return ERR_OK;
	TRY(run(p, "FLUSH LOCAL BINARY LOGS", e)); /* MySQL has logged it all again */
	return run(p, "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY", e);
}

static int follow_statement(struct replay *p, const struct binlog_file *f, const struct binlog_transaction *t, size_t at,
                            struct err *e)
{
	AUTO(statement_done) struct statement s = {};

	TRY(statement_read(p->conn, f, at, &s, e));
	if (s.text.len > 0 && barriers_has_outside_path(s))
		return err_set(e, ERR_REFUSED,
		               "a tablespace was created with a path outside the copy: restore an earlier position");
	if (s.text.len > 0)
		TRY(emptied_follow(&p->emptied, s.database, s.text.data, at == t->last, e));
	if (at == t->last && !s.has_failed)
		TRY(event_log_follow(&p->events, &s, e));
	return ERR_OK;
}

static int write_header(struct replay *p, const struct binlog_file *f, struct err *e)
{
	AUTO(buf_done) struct buf header = {};
	char path[PATH_MAX];

	if (p->relay == NULL) {
		p->relay = fopen(backup_path(p->r->work_dir, COLLECTED, path), "we");
		if (p->relay == NULL)
			return err_sys(e, errno, "create \"%s\"", path);
		buf_add(&header, MAGIC, MAGIC_SIZE);
	}
	binlog_add_relay_header(f, &header);
	fwrite(header.data, 1, header.len, p->relay);
	return ERR_OK;
}

/* MySQL numbers the transactions of each file, and what a replica has received can be from several. A tagged GTID has the
 * number elsewhere, and counts as a file of its own. */
static bool restarts_sequence(struct replay *p, const unsigned char *gtid, size_t size)
{
	uint64_t previous = p->sequence;

	if (p->f->is_mariadb)
		return false;
	p->sequence = UINT64_MAX;
	if (gtid[4] != EVENT_GTID_MYSQL || size < SEQUENCE_AT + 8)
		return true;
	p->sequence = little(gtid + SEQUENCE_AT, 8);
	return p->sequence <= previous;
}

static bool loads_zones(const struct binlog_file *f, const struct binlog_transaction *t)
{
	for (size_t at = t->begin, size; at < t->end; at += size) {
		const char *database, *table;

		size = binlog_event_size(f->data, f->size, at);
		if (binlog_parse_table_map(f->data + at, size, &database, &table))
			return strcmp(database, "mysql") == 0 && strncmp(table, "time_zone", strlen("time_zone")) == 0;
	}
	return false;
}

/* Applies what has to precede t. The applier's workers do not know that a transaction depends on the tables of time zones. */
static int prepare_for(struct replay *p, const struct binlog_file *f, const struct binlog_transaction *t, struct err *e)
{
	bool is_loading = loads_zones(f, t), has_new_zones = p->has_loaded_zones && !is_loading;
	bool is_of_batch_server = little(f->data + t->begin + 5, 4) == p->settings->batch_server_id;
	bool needs_settings = is_of_batch_server && (p->settings->is_pending || has_new_zones);
	bool is_large = p->relay != NULL && ftell(p->relay) >= RELAY_BYTES;

	p->has_loaded_zones = is_loading;
	if (needs_settings || has_new_zones || is_large)
		TRY(apply_collected(p, e));
	if (needs_settings)
		TRY(recovery_settings_follow(p->settings, p->conn, e));
	return ERR_OK;
}

/* Whether an ALTER TABLE is repeatable depends on the table, so everything before it is applied first. */
static int require_repeatable(struct replay *p, const struct binlog_file *f, size_t at, struct err *e)
{
	struct unrepeatable u = {};
	AUTO(statement_done) struct statement s = {};

	TRY(statement_read(p->conn, f, at, &s, e));
	unrepeatable_parse(s, &u);
	if (u.when == UNREPEATABLE_NEVER)
		return ERR_OK;
	TRY(apply_collected(p, e));
	TRY(unrepeatable_decide_before(p->conn, p->f->is_mariadb, &u, e));
	if (u.when == UNREPEATABLE_NEVER)
		return ERR_OK;
	if (p->r->is_forced) {
		p->forced = u;
		return ERR_OK;
	}
	p->is_refused = true;
	return err_set(e, ERR_REFUSED,
	               "%s would give other values if it were replayed: wait for the next base backup, accept them with "
	               "--force, or restore up to the position %s",
	               u.cause, p->last[0] != '\0' ? p->last : p->r->base_to);
}

static int add_events(struct replay *p, const struct binlog_file *f, const struct binlog_transaction *t, struct err *e)
{
	assert(p->relay != NULL);
	for (size_t at = t->begin, size; at < t->end; at += size) {
		const unsigned char *event = f->data + at;

		size = binlog_event_size(f->data, f->size, at);
		if (!emptied_has_map(&p->emptied, event, size))
			fwrite(event, 1, size, p->relay);
		if (ferror(p->relay))
			return err_sys(e, errno, "write to \"%s\"", p->r->work_dir);
		if (event[4] == EVENT_QUERY || event[4] == EVENT_QUERY_COMPRESSED_MARIADB)
			TRY(follow_statement(p, f, t, at, e));
	}
	if (!p->emptied.is_stale)
		return ERR_OK;
	TRY(apply_collected(p, e));
	return emptied_update(&p->emptied, e);
}

/* An incident before the first transaction may be older than the base backup. */
static int collect(void *replay, const struct binlog_file *f, const struct binlog_transaction *t, bool is_first, struct err *e)
{
	struct replay *p = replay;

	if (t->follows_incident && p->last[0] != '\0')
		return err_set(e, ERR_PROTOCOL, "the server could not log some changes after the position %s", p->last);
	TRY(prepare_for(p, f, t, e));
	for (size_t at = t->begin; at < t->end; at += binlog_event_size(f->data, f->size, at)) {
		if (f->data[at + 4] != EVENT_QUERY && f->data[at + 4] != EVENT_QUERY_COMPRESSED_MARIADB)
			continue;
		int rc = require_repeatable(p, f, at, e);
		if (p->is_refused)
			p->last_ms = binlog_commit_ms(f->data + t->begin, t->end - t->begin) / 1000 * 1000;
		TRY(rc);
	}
	if (restarts_sequence(p, f->data + t->begin, t->end - t->begin) || is_first || p->relay == NULL)
		TRY(write_header(p, f, e));
	snprintf(p->last, sizeof p->last, "%s%c%" PRIu64, t->gtid.key, p->f->is_mariadb ? '-' : ':', t->gtid.last);
	p->last_ms = binlog_commit_ms(f->data + t->begin, binlog_event_size(f->data, f->size, t->begin));
	if (p->f->is_mariadb)
		p->last_ms -= p->last_ms % 1000;
	add_milestone(p, t);
	gtid_add(&p->collected, t->gtid.key, t->gtid.first, t->gtid.last);
	int rc = add_events(p, f, t, e);
	p->is_refused = rc == ERR_REFUSED;
	if (p->is_refused)
		return err_wrap(e, "the replay failed at the position %s", p->last);
	return rc;
}

/* The last batch was closed after the target, so the events in its list had not run at the target either. */
static int begin_batch(void *replay, const char *dir, struct err *e)
{
	struct replay *p = replay;
	char path[PATH_MAX];

	recovery_settings_read_batch(p->settings, backup_path(dir, RECOVERY_SETTINGS_OF_BATCH, path));
	buf_clear(&p->overdue);
	buf_puts(&p->overdue, "");
	if (!file_exists(backup_path(dir, EVENTS_OVERDUE, path)))
		return ERR_OK;
	return file_read_tail(path, OVERDUE_MAX, &p->overdue, e);
}

int replay_logs(MYSQL *conn, const struct my_flavour *f, const struct backup_recovery *r, struct recovery_settings *settings,
                struct err *e)
{
	AUTO(replay_done) struct replay p = {conn, f, r, settings, .events = {conn, json_object()}, .emptied.conn = conn};

	TRY(prepare(&p, e));
	TRY(open_relay_log(&p, e));
	TRY(event_log_begin(&p.events, e));
	if (f->is_mariadb) /* a base backup of MySQL is refused with a MEMORY table */
		TRY(emptied_update(&p.emptied, e));
	int rc = stored_logs_read(r, &p.position, &(struct stored_logs_reader){begin_batch, collect, &p}, e);
	if (rc == ERR_PROTOCOL || p.is_refused) {
		r->outcome->fault = BACKUP_BAD_REPLAY;
		r->outcome->commit_ms = p.last_ms - 1;
	}
	TRY(rc);
	TRY(apply_collected(&p, e));
	if (p.forced.when != UNREPEATABLE_NEVER)
		backup_warn(r->outcome, "%s has given other values than the original", p.forced.cause);
	if (p.last[0] == '\0')
		return ERR_OK;
	TRY(event_log_save(&p.events, r->data_dir, e));
	return events_disable_finished(conn, MIN(p.last_ms, r->end_ms), p.overdue.data, e);
}
