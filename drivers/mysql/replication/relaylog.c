/* MariaDB deletes its relay log when replication starts again after both threads have stopped, as they have after a start. The
 * log may hold the only copy of an acknowledged commit (promise 2), so the applier is first pointed at it by file and offset.
 * The server reads the log for us: it may be encrypted. MySQL keeps its relay log by itself. */
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/applied.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define APPLY_LIMIT_MS (23 * 60 * 60000) /* as long as the replica was behind */
#define READ_LIMIT_MS  (10 * 60000)
#define NAME_SIZE      64
#define PACKET_MAX     (1 << 30)

/* What the relay log has and the server has not applied. */
struct backlog {
	struct gtid_set applied;
	struct gtid_set complete; /* the transactions whose end was received */
	struct gtid_set open;     /* the one that is being read, unless it is applied */
	bool is_standalone;       /* its next statement completes it */
	char file[NAME_SIZE];     /* where the first one begins; "": there is none */
	unsigned long long offset;
};

/* For the statements of one transaction. */
struct search {
	struct gtid_range gtid;   /* its domain and number; the search fills in its server */
	bool is_found, is_inside; /* the last GTID event that was read is its own */
	struct buf text;
};

static void backlog_done(struct backlog *b)
{
	gtid_done(&b->applied);
	gtid_done(&b->complete);
	gtid_done(&b->open);
}

static void search_done(struct search *s)
{
	buf_done(&s->text);
}

/* info: "GTID 0-1-5" for a single statement; with a prefix such as "BEGIN " for a transaction. */
static int take_gtid(struct backlog *b, const char *file, const char *offset, const char *info, struct err *e)
{
	const char *at = strstr(info, "GTID ");
	char gtid[GTID_KEY_SIZE];

	gtid_done(&b->open);
	if (at == NULL || sscanf(at, "GTID %79s", gtid) != 1)
		return err_set(e, ERR_PROTOCOL, "unrecognized GTID event \"%.60s\"", info);
	TRY(gtid_parse(&b->open, gtid, e));
	b->is_standalone = at == info;
	if (gtid_is_within(&b->open, &b->applied, NULL)) {
		gtid_done(&b->open);
	} else if (b->file[0] == '\0') {
		str_copy(b->file, sizeof b->file, file);
		b->offset = strtoull(offset, NULL, 10);
	}
	return ERR_OK;
}

static bool is_last_event(const struct backlog *b, const char *type, const char *info)
{
	if (strncmp(type, "Query", strlen("Query")) == 0) /* Query_compressed as well */
		return b->is_standalone || strcmp(info, "COMMIT") == 0 || strcmp(info, "ROLLBACK") == 0;
	return strcmp(type, "Xid") == 0 || strcmp(type, "XA_prepare") == 0;
}

static int set_packet_limit(struct driver_ctx *ctx, long long bytes, struct err *e)
{
	char sql[64];

	snprintf(sql, sizeof sql, "SET GLOBAL max_allowed_packet = %lld", bytes);
	return my_query(ctx, sql, MY_STATEMENT_MS, NULL, e);
}

static int open_unlimited(struct driver_ctx *ctx, MYSQL **ret, struct err *e)
{
	TRY(set_packet_limit(ctx, PACKET_MAX, e));
	return my_open_own(ctx, MY_STATEMENT_MS, ret, e);
}

/* A session cannot list an event that exceeds its max_allowed_packet, and a row event may. A session's limit is the global one
 * at the time of its login. The caller closes *ret, also after a failure. */
static int open_reader(struct driver_ctx *ctx, MYSQL **ret, struct err *e)
{
	long long configured;

	TRY(my_query_number(ctx, "SELECT @@global.max_allowed_packet", &configured, e));
	TRY(admin_ensure(ctx, e)); /* the applier may just have dropped the account */
	int rc = open_unlimited(ctx, ret, e);
	int restored = set_packet_limit(ctx, configured, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? restored : rc;
}

static int read_file(MYSQL *reader, const char *file, struct backlog *b, struct err *e)
{
	char sql[NAME_SIZE + 32];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	snprintf(sql, sizeof sql, "SHOW RELAYLOG EVENTS IN '%.63s'", file);
	TRY(my_run(reader, sql, READ_LIMIT_MS, &r, e));
	if (r == NULL || mysql_num_rows(r) == 0)
		return err_set(e, ERR_PROTOCOL, "the server lists no events");
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *type = my_field(r, row, "Event_type"), *info = my_field(r, row, "Info");

		if (strcmp(type, "Gtid") == 0)
			TRY(take_gtid(b, file, my_field(r, row, "Pos"), info, e));
		else if (b->open.count > 0 && is_last_event(b, type, info))
			gtid_add(&b->complete, b->open.ranges[0].key, 1, b->open.ranges[0].last);
	}
	return ERR_OK;
}

/* Consumes files. With is_start_enough, reading ends with the file in which the backlog begins. */
static int find_backlog(struct driver_ctx *ctx, struct buf *files, bool is_start_enough, struct backlog *b, struct err *e)
{
	char *save = NULL, *path = text_first_line(files, &save);
	AUTO(mysql_close_local) MYSQL *reader = NULL;

	TRY(applied_read(ctx, &b->applied, e));
	TRY(open_reader(ctx, &reader, e));
	for (; path != NULL && !(is_start_enough && b->file[0] != '\0'); path = strtok_r(NULL, "\n", &save)) {
		const char *file = strrchr(path, '/') + 1;
		int rc = read_file(reader, file, b, e);

		if (rc != ERR_OK) {
			err_wrap(e, "cannot read relay log %s", file);
			return rc;
		}
	}
	return ERR_OK;
}

static int list_files(const struct driver_ctx *ctx, struct buf *ret, struct err *e)
{
	return my_flavour_of(ctx->inst->engine)->is_mariadb ? binlog_list(ctx->inst->data_dir, "relay", ret, e) : ERR_OK;
}

/* An applier that does not use GTIDs begins where it is told to and deletes nothing unapplied. A parallel worker crashes the
 * server if the source's log has no name. */
static int point_applier(struct driver_ctx *ctx, const char *more, const char *file, unsigned long long offset, struct err *e)
{
	char sql[256];

	snprintf(sql, sizeof sql,
	         "CHANGE MASTER TO %sMASTER_USE_GTID=no, MASTER_LOG_FILE='log.1', RELAY_LOG_FILE='%.*s', RELAY_LOG_POS=%llu",
	         more, (int)strcspn(file, "\n"), file, offset);
	return my_query(ctx, sql, MY_STATEMENT_MS, NULL, e);
}

static int apply(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(backlog_done) struct backlog b = {};
	AUTO(buf_done) struct buf files = {};
	AUTO(buf_done) struct buf last = {};

	TRY(list_files(ctx, &files, e));
	if (files.len == 0)
		return ERR_OK;
	TRY(find_backlog(ctx, &files, false, &b, e));
	if (b.complete.count == 0)
		return ERR_OK;
	if (my_of(ctx)->is_keeper)
		return err_set(e, ERR_REFUSED, "the relay log has unapplied transactions; the next start applies them");
	assert(b.file[0] != '\0');
	gtid_list(&b.complete, false, &last);
	TRY(my_spoil_start(ctx, e));
	TRY(point_applier(ctx, "", b.file, b.offset, e));
	TRY(my_query(ctx, f->start_sql, MY_STATEMENT_MS, NULL, e));
	TRY(my_wait_applied(ctx, last.data, APPLY_LIMIT_MS, e));
	return my_query(ctx, f->stop, APPLY_LIMIT_MS, NULL, e);
}

/* Each server lists DDL with a transaction id of its own, which is left out. */
static int search_file(MYSQL *reader, const char *kind, const char *path, struct search *s, struct err *e)
{
	char sql[NAME_MAX + 32];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	snprintf(sql, sizeof sql, "SHOW %s EVENTS IN '%.255s'", kind, strrchr(path, '/') + 1);
	TRY(my_run(reader, sql, READ_LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *type = my_field(r, row, "Event_type"), *info = my_field(r, row, "Info");
		const char *gtid = strstr(info, "GTID "), *xid = strstr(info, " /* xid=");
		unsigned long long number;
		unsigned domain, server;

		if (strcmp(type, "Gtid") == 0) {
			s->is_inside = gtid != NULL && sscanf(gtid, "GTID %u-%u-%llu", &domain, &server, &number) == 3 &&
			               domain == strtoul(s->gtid.key, NULL, 10) && number == s->gtid.last;
			if (s->is_inside) {
				snprintf(s->gtid.key, sizeof s->gtid.key, "%u-%u", domain, server);
				buf_clear(&s->text);
				s->is_found = true;
			}
		} else if (s->is_inside && strncmp(type, "Query", strlen("Query")) == 0) {
			buf_add(&s->text, info, xid != NULL ? (size_t)(xid - info) : strlen(info));
		}
	}
	return ERR_OK;
}

/* A transaction can continue in the next file. */
static int search_relay_log(const struct driver_ctx *ctx, MYSQL *reader, struct search *s, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	char *save = NULL;

	TRY(list_files(ctx, &files, e));
	for (char *path = text_first_line(&files, &save); path != NULL && (!s->is_found || s->is_inside);
	     path = strtok_r(NULL, "\n", &save))
		TRY(search_file(reader, "RELAYLOG", path, s, e));
	return ERR_OK;
}

static int search_binary_log(const struct driver_ctx *ctx, MYSQL *reader, struct search *s, struct err *e)
{
	AUTO(buf_done) struct buf files = {};

	TRY(binlog_list(ctx->inst->data_dir, "binlog", &files, e));
	while (files.len > 0 && !s->is_found)
		TRY(search_file(reader, "BINLOG", held_logs_pop(&files), s, e));
	return ERR_OK;
}

/* Records the received transaction, if any, whose statements the binary log has as `logged`. It has the same number, or the one
 * before if the applier has split it. */
static int record_logged(struct driver_ctx *ctx, const struct gtid_range *logged, uint64_t recorded, struct err *e)
{
	AUTO(search_done) struct search ours = {.gtid = *logged};
	AUTO(mysql_close_local) MYSQL *reader = NULL;

	TRY(open_reader(ctx, &reader, e));
	TRY(search_binary_log(ctx, reader, &ours, e));
	for (uint64_t back = 0; ours.text.len > 0 && back <= 1 && logged->last - back > recorded; back++) {
		AUTO(search_done) struct search theirs = {.gtid = *logged};

		theirs.gtid.last -= back;
		TRY(search_relay_log(ctx, reader, &theirs, e));
		if (theirs.text.len != ours.text.len || memcmp(theirs.text.data, ours.text.data, ours.text.len) != 0)
			continue;
		if (strcmp(ours.gtid.key, theirs.gtid.key) != 0)
			TRY(errant_reject_key(ctx, ours.gtid.key, e));
		return applied_record(ctx, &theirs.gtid, e);
	}
	return ERR_OK;
}

/* The transaction with the highest number in the domain of `gtid`; that one if the set has none beyond it. */
static const struct gtid_range *find_last(const struct gtid_set *set, const struct gtid_range *gtid)
{
	const struct gtid_range *last = gtid;

	for (size_t i = 0; i < set->count; i++)
		if (strtoul(set->ranges[i].key, NULL, 10) == strtoul(gtid->key, NULL, 10) && set->ranges[i].last > last->last)
			last = &set->ranges[i];
	return last;
}

/* Brings gtid_slave_pos up to date where the binary log is ahead of it for a good reason. The applier records DDL last, so a
 * crash can leave it done but not recorded. A server without a relay log has applied nothing since its log was last checked, so
 * it has written the rest itself. */
static int record_applied(struct driver_ctx *ctx, bool has_relay_log, struct err *e)
{
	AUTO(gtid_done) struct gtid_set logged = {};
	AUTO(gtid_done) struct gtid_set recorded = {};

	TRY(my_executed(ctx, &logged, e));
	TRY(applied_read_recorded(ctx, &recorded, e));
	for (size_t i = 0; has_relay_log && i < recorded.count; i++) {
		const struct gtid_range *last = find_last(&logged, &recorded.ranges[i]);

		if (last != &recorded.ranges[i])
			TRY(record_logged(ctx, last, recorded.ranges[i].last, e));
	}
	if (!has_relay_log && gtid_limit(&logged, &recorded) && errant_require_exact_log(ctx, NULL) == ERR_OK)
		TRY(my_query(ctx, my_of(ctx)->f->resume, MY_STATEMENT_MS, NULL, e));
	return ERR_OK;
}

int my_record_logged(struct driver_ctx *ctx, struct err *e)
{
	return my_of(ctx)->f->is_mariadb ? record_applied(ctx, true, e) : ERR_OK;
}

/* The server opens its relay log only when it has a source. The receiver is never started on this one. */
int my_recover_relay(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf files = {};

	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	TRY(list_files(ctx, &files, e));
	if (files.len > 0) {
		const char *first = memrchr(files.data, '/', strcspn(files.data, "\n"));

		TRY(point_applier(ctx, "MASTER_HOST='none.invalid', ", first + 1, 4, e));
	}
	TRY(record_applied(ctx, files.len > 0, e));
	if (files.len > 0) {
		TRY(errant_apply(ctx, apply, e));
		TRY(errant_check_log(ctx, e));
		TRY(my_query(ctx, my_of(ctx)->f->forget, MY_STATEMENT_MS, NULL, e));
	}
	return ERR_OK;
}

/* When this is interrupted, the next attempt finds the same place again, or the applier at work. */
int my_keep_relay(struct driver_ctx *ctx, struct err *e)
{
	AUTO(backlog_done) struct backlog b = {};
	AUTO(buf_done) struct buf files = {};

	TRY(list_files(ctx, &files, e));
	if (files.len > 0) {
		TRY(find_backlog(ctx, &files, true, &b, e));
		if (b.file[0] != '\0')
			TRY(point_applier(ctx, "", b.file, b.offset, e));
	}
	return ERR_OK;
}

/* MariaDB does not flush the two files that hold its replication state, and does not open the relay log if a power loss has
 * damaged them. Nothing in them is needed. */
int my_mend_relay(struct driver_ctx *ctx, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	char source[MY_PATH_SIZE], applier[MY_PATH_SIZE];
	AUTO(buf_done) struct buf files = {};

	TRY(binlog_list(dir, "relay", &files, e)); /* fails on a lost index, which either server would take for empty */
	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	snprintf(source, sizeof source, "%s/master.info", dir);
	snprintf(applier, sizeof applier, "%s/relay-log.info", dir);
	TRY(file_remove(source, e));
	TRY(file_remove(applier, e));
	return binlog_mend(dir, "relay", e);
}
