#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define OUT_OF_ORDER 1950 /* MariaDB's ER_GTID_STRICT_OUT_OF_ORDER */

static void take_history(const struct gtid_set *all, struct dbd_report *ret)
{
	ret->position = gtid_position(all);
	ret->timeline = gtid_timeline(all);
	gtid_position_text(all, ret->position_text, sizeof ret->position_text);
}

/* The server does not stamp what it hears. Each message changes one of these; the first look proves nothing. */
static int32_t measure_age(struct driver_ctx *ctx, const char *received, const char *log_position)
{
	struct my *my = my_of(ctx);
	AUTO(buf_done) struct buf beats = {};
	char heard[sizeof my->heard];
	int64_t now_ms = clock_now_ms();

	if (my_text(my->conn, my->f->heartbeats, driver_probe_ms(ctx), &beats, NULL) == ERR_OK) {
		snprintf(heard, sizeof heard, "%.20s %.20s %08x", beats.data != NULL ? beats.data : "", log_position,
		         str_hash(received, strlen(received)));
		if (strcmp(heard, my->heard) != 0)
			my->heard_ms = my->heard[0] != '\0' ? now_ms : 0;
		str_copy(my->heard, sizeof my->heard, heard);
	} else {
		my_disconnect(my);
	}
	return my->heard_ms != 0 ? (int32_t)(now_ms - my->heard_ms) : -1;
}

/* With parallel workers, the status has only the state of the thread that feeds them. */
static void take_worker_wait(struct driver_ctx *ctx)
{
	static const char sql[] = "SELECT state FROM information_schema.processlist WHERE user = 'system user' AND "
	                          "state LIKE 'Waiting for % lock' LIMIT 1";
	AUTO(buf_done) struct buf state = {};

	if (my_keep(ctx, my_text(my_of(ctx)->conn, sql, driver_probe_ms(ctx), &state, NULL)) == ERR_OK && state.len > 0)
		str_copy(ctx->replica.applier_wait, sizeof ctx->replica.applier_wait, state.data);
}

static void take_applier(struct driver_ctx *ctx, MYSQL_RES *r, MYSQL_ROW row)
{
	struct observed_replica *seen = &ctx->replica;
	struct my *my = my_of(ctx);
	char text[MY_APPLIER_ERROR_SIZE];
	AUTO(buf_done) struct buf cause = {};

	seen->is_delayed = strtol(my_field(r, row, "SQL_Delay"), NULL, 10) != 0;
	str_copy(seen->applier_wait, sizeof seen->applier_wait,
	         my_field(r, row, my->f->is_mariadb ? "Slave_SQL_Running_State" : "Replica_SQL_Running_State"));
	if (my->conn != NULL &&
	    strtol(my_field(r, row, my->f->is_mariadb ? "Seconds_Behind_Master" : "Seconds_Behind_Source"), NULL, 10) > 1)
		take_worker_wait(ctx);
	if (!my_has_applier_error(my->f, r, row))
		return;
	if (my->f->applier_error != NULL && my->conn != NULL &&
	    my_keep(ctx, my_text(my->conn, my->f->applier_error, driver_probe_ms(ctx), &cause, NULL)) != ERR_OK)
		buf_clear(&cause);
	str_copy(seen->applier_error, sizeof seen->applier_error,
	         my_applier_error(r, row, cause.len > 0 ? cause.data + strspn(cause.data, " ") : NULL, text));
}

/* Access denied (two codes), host not allowed, account locked (MySQL, MariaDB). */
static bool is_login_error(long code)
{
	return code == 1045 || code == 1698 || code == 1130 || code == 3118 || code == 4151;
}

static void take_replication(struct driver_ctx *ctx, MYSQL_RES *r, struct dbd_report *ret)
{
	char diverged[sizeof ret->replication_text];
	MYSQL_ROW row;

	if (r != NULL && mysql_num_rows(r) > 0) {
		mysql_data_seek(r, 0);
		row = mysql_fetch_row(r);
		take_applier(ctx, r, row);
		str_copy(ctx->replica.receiver_error, sizeof ctx->replica.receiver_error, my_field(r, row, "Last_IO_Error"));
		ctx->replica.is_login_refused = is_login_error(strtol(my_field(r, row, "Last_IO_Errno"), NULL, 10));
	}
	if (ret->is_receiving || ret->upstream[0] == '\0')
		return;
	/* A receiver that was stopped for one of these keeps its last error, which must not hide that it needs repair. */
	if (history_is_lost(ctx, diverged, sizeof diverged) || fault_get(ctx, MY_FAULT_DIVERGED, diverged, sizeof diverged))
		driver_replication(ret, DBD_REPLICATION_ERRANT, "%s", diverged);
}

/* A replica whose applier is reported as broken leaves the synchronous set. If the primary has just failed, it could then not
 * be promoted, although a promotion gets past an extra GTID (applied.h). So the report waits until the primary has answered. */
static void defer_extra_gtid(struct driver_ctx *ctx, MYSQL_RES *r, struct dbd_report *ret)
{
	MYSQL_ROW row;

	if (!my_of(ctx)->f->is_mariadb || r == NULL || mysql_num_rows(r) == 0)
		return;
	mysql_data_seek(r, 0);
	row = mysql_fetch_row(r);
	if (strncmp(my_field(r, row, my_of(ctx)->f->source_user), MY_SYNC_PREFIX, strlen(MY_SYNC_PREFIX)) != 0)
		return;
	if (ret->replication == DBD_REPLICATION_ERRANT ? errant_require_exact_log(ctx, NULL) != ERR_REFUSED
	                                               : strtol(my_field(r, row, "Last_SQL_Errno"), NULL, 10) != OUT_OF_ORDER)
		return;
	if (fault_get(ctx, MY_FAULT_DIVERGED, NULL, 0) || fault_get(ctx, MY_FAULT_STRANDED, NULL, 0))
		return;
	ret->replication = DBD_REPLICATION_OK;
	ret->replication_text[0] = ctx->replica.applier_error[0] = '\0';
}

static void take_receiver(struct driver_ctx *ctx, const struct my_role *role, MYSQL_RES *r, struct dbd_report *ret)
{
	const struct my_flavour *f = my_of(ctx)->f;
	MYSQL_ROW row = r != NULL ? mysql_fetch_row(r) : NULL;

	if (row == NULL || strcmp(my_field(r, row, f->io_running), "Yes") != 0) {
		ret->is_detached =
		        role->upstream[0] == '\0' && (row == NULL || strcmp(my_field(r, row, f->io_running), "No") == 0);
		my_of(ctx)->heard[0] = '\0';
		my_of(ctx)->heard_ms = 0;
		return;
	}
	ret->is_receiving = role->upstream[0] != '\0' && strcmp(my_field(r, row, f->source_host), role->host) == 0 &&
	                    strtoul(my_field(r, row, f->source_port), NULL, 10) == role->port;
	ret->is_async = strcmp(my_field(r, row, f->source_user), ctx->inst->replication_user) == 0;
	ret->received_age_ms = measure_age(ctx, my_field(r, row, f->received),
	                                   my_field(r, row, f->is_mariadb ? "Read_Master_Log_Pos" : "Read_Source_Log_Pos"));
}

/* Errant transactions count neither as received nor as applied. */
static void take_replica_history(struct driver_ctx *ctx, struct gtid_set *all, struct gtid_set *applied, struct dbd_report *ret)
{
	AUTO(gtid_done) struct gtid_set errant = {};
	struct err why = ERR_INIT;
	char last[sizeof ret->position_text];

	errant_split(ctx, all, &errant);
	take_history(all, ret);
	if (errant.count > 0)
		errant_split(ctx, applied, NULL);
	ctx->replica.received = ret->position;
	ctx->replica.applied = ret->durable_position = gtid_position(applied);
	ret->durable_timeline = gtid_timeline(applied);
	uint64_t backlog = ret->position > ctx->replica.applied ? ret->position - ctx->replica.applied : 0;
	ret->backlog = backlog > UINT32_MAX ? UINT32_MAX : (uint32_t)backlog;
	gtid_text(&errant, last, sizeof last);
	if (errant.count > 0 && errant_require_exact_log(ctx, &why) == ERR_REFUSED)
		driver_replication(ret, DBD_REPLICATION_ERRANT, "%s", why.text);
	else if (errant.count > 0)
		driver_replication(ret, DBD_REPLICATION_ERRANT,
		                   "errant transaction %s was written on this replica: it must be repaired", last);
}

static int read_committed(struct driver_ctx *ctx, struct gtid_set *ret)
{
	AUTO(buf_done) struct buf text = {};

	TRY(my_keep(ctx, my_text(my_of(ctx)->conn, my_of(ctx)->f->committed, driver_probe_ms(ctx), &text, NULL)));
	return gtid_parse(ret, text.data != NULL ? text.data : "", NULL);
}

/* What a replica has received is durable if its relay log is flushed. If not, only what it has applied is, which ret has on
 * entry. A primary lists commits that are still being written, and so does MariaDB's applier. */
static void take_durable(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct flushed_point durable = {ret->position, ret->timeline}, applied = {ret->durable_position, ret->durable_timeline};
	struct my *my = my_of(ctx);
	AUTO(gtid_done) struct gtid_set committed = {};

	if (ret->is_unflushed)
		durable = applied;
	if (my->f->committed == NULL) {
		flushed_update(ctx, &my->flushed, ret->role == DBD_ROLE_PRIMARY ? durable : applied, driver_probe_ms(ctx));
		if (my->flushed.is_log_lost)
			lost_log_take(ctx, ret);
		if (ret->role == DBD_ROLE_PRIMARY || ret->is_unflushed)
			durable = my->flushed.known;
	} else if (ret->role == DBD_ROLE_PRIMARY) {
		if (read_committed(ctx, &committed) != ERR_OK)
			gtid_done(&committed);
		durable = (struct flushed_point){gtid_position(&committed), gtid_timeline(&committed)};
	}
	/* A commit may have followed the reading of the position. */
	ret->durable_position = durable.position < ret->position ? durable.position : ret->position;
	ret->durable_timeline = durable.timeline;
}

/* The answers of a running server to one probe. */
struct answers {
	struct buf fenced, waits, executed, recorded;
	MYSQL_RES *receiver;
	struct my_id id;
};

static void answers_done(struct answers *a)
{
	buf_done(&a->fenced);
	buf_done(&a->waits);
	buf_done(&a->executed);
	buf_done(&a->recorded);
	mysql_free_result(a->receiver);
}

static int ask_server(struct driver_ctx *ctx, struct answers *a)
{
	struct my *my = my_of(ctx);

	TRY(my_text(my->conn, my->f->is_fenced, driver_probe_ms(ctx), &a->fenced, NULL));
	if (a->fenced.data == NULL)
		return ERR_PROTOCOL;
	TRY(my_text(my->conn, my->f->executed, driver_probe_ms(ctx), &a->executed, NULL));
	if (my->f->recorded != NULL)
		TRY(my_text(my->conn, my->f->recorded, driver_probe_ms(ctx), &a->recorded, NULL));
	TRY(my_run(my->conn, my->f->receiver, driver_probe_ms(ctx), &a->receiver, NULL));
	TRY(my_text(my->conn, my->f->semi_is_on, driver_probe_ms(ctx), &a->waits, NULL));
	return my_id_read(ctx->inst->data_dir, &a->id, NULL);
}

static int take_position(struct driver_ctx *ctx, const struct answers *a, struct dbd_report *ret, struct err *e)
{
	AUTO(gtid_done) struct gtid_set all = {};
	AUTO(gtid_done) struct gtid_set applied = {};
	AUTO(gtid_done) struct gtid_set bound = {};

	TRY(history_check(ctx, a->executed.data, ret->role == DBD_ROLE_PRIMARY, e));
	if (a->executed.len > 0)
		TRY(gtid_parse(&applied, a->executed.data, e));
	if (a->recorded.len > 0)
		TRY(gtid_parse(&bound, a->recorded.data, e));
	gtid_align(&applied, &bound); /* see applied.h */
	gtid_add_all(&all, &applied);
	TRY(my_add_received(my_of(ctx)->f, a->receiver, &all, e));
	if (ret->role == DBD_ROLE_REPLICA)
		take_replica_history(ctx, &all, &applied, ret);
	else
		take_history(&all, ret);
	return ERR_OK;
}

static void probe_running(struct driver_ctx *ctx, const struct my_role *role, struct dbd_report *ret)
{
	struct my *my = my_of(ctx);
	AUTO(answers_done) struct answers a = {};
	struct err why = ERR_INIT;

	if (my_connect(ctx, driver_probe_ms(ctx), NULL) != ERR_OK)
		return;
	if (ask_server(ctx, &a) == ERR_OK) {
		unsigned version = (unsigned)mysql_get_server_version(my->conn);

		snprintf(ret->version, sizeof ret->version, "%u.%u.%u", version / 10000, version / 100 % 100, version % 100);
		ret->is_accepting = 1;
		ret->role = my_counts_as_primary(ctx, a.fenced.data[0] == '1') ? DBD_ROLE_PRIMARY : DBD_ROLE_REPLICA;
		str_copy(ret->system_id, sizeof ret->system_id, a.id.system);
		if (take_position(ctx, &a, ret, &why) != ERR_OK)
			driver_fault(ret, DBD_FAULT_NO_POSITION, "cannot read the server's GTID position: %s", why.text);
	} else {
		my_disconnect(my); /* a late answer must not be taken for another one's */
	}
	if (ret->is_accepting && ret->role == DBD_ROLE_REPLICA) {
		take_receiver(ctx, role, a.receiver, ret);
		take_replication(ctx, a.receiver, ret);
		defer_extra_gtid(ctx, a.receiver, ret);
	} else if (ret->is_accepting) {
		if (a.waits.data != NULL && a.waits.data[0] == '1') {
			str_copy(ret->sync_members, sizeof ret->sync_members, role->sync_members);
			ret->sync_count = (uint16_t)role->sync_count;
		}
		my_read_standbys(ctx, driver_probe_ms(ctx), ret);
		if (my->f->is_mariadb && ret->sync_count > 0 && ret->standby_count > 0)
			my_end_dead_dumps(ctx, driver_probe_ms(ctx));
	}
	relay_sync_report(ctx, ret);
	if (ret->is_accepting && my->conn != NULL)
		take_durable(ctx, ret);
	else
		ret->durable_position = 0;
}

/* MySQL keeps some GTIDs in a table only (gtid_purged), and the relay log is the server's to judge: there the files give a
 * lower bound, and the end of the log is known once the server has been started. MariaDB's binary log may have an extra GTID
 * (applied.h), which its relay log does not reach. */
static int read_logs(const struct driver_ctx *ctx, struct dbd_report *ret, bool *ret_is_new, bool *ret_is_lost, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	bool is_mariadb = my_flavour_of(ctx->inst->engine)->is_mariadb;
	AUTO(binlog_state_done) struct binlog_state log = {};
	AUTO(binlog_state_done) struct binlog_state relay = {};
	int rc = my_read_base(ctx, &log.set, e);

	*ret_is_new = rc == ERR_NOTFOUND;
	TRY(rc);
	take_history(&log.set, ret);
	TRY(binlog_read(dir, &log, e));
	ret->is_clean = log.is_closed;
	*ret_is_lost = log.lacks_successor && is_mariadb;
	TRY(binlog_read_relay(dir, &relay, e));
	if (is_mariadb)
		gtid_limit(&log.set, &relay.set);
	gtid_add_all(&log.set, &relay.set);
	ret->is_log_end = is_mariadb && relay.count == 0;
	errant_split(ctx, &log.set, NULL);
	take_history(&log.set, ret);
	return ERR_OK;
}

/* After my_halt the server itself has said what it has, so logs that cannot be parsed do not matter. A directory on which no
 * server has been started yet has no position, and no fault. Nor has one whose binary log is known to be inexact, but its
 * timeline shows the controller that it has not been promoted. */
static int read_files(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct err why = ERR_INIT;
	bool is_new, is_log_lost = false;

	memset(ret, 0, sizeof *ret);
	int rc = read_logs(ctx, ret, &is_new, &is_log_lost, &why);
	if (errant_require_exact_log(ctx, NULL) == ERR_REFUSED) {
		*ret = (struct dbd_report){.timeline = ret->timeline};
		return ERR_OK;
	}
	if ((rc == ERR_OK || rc == ERR_PROTOCOL) && ret->position > 0 && my_is_final(ctx, ret->position)) {
		ret->is_clean = ret->is_log_end = 1;
	} else if (rc != ERR_OK) {
		memset(ret, 0, sizeof *ret);
		if (!is_new)
			driver_fault(ret, DBD_FAULT_NO_POSITION, "position unknown until the server is started: %s", why.text);
	}
	if (is_log_lost)
		lost_log_report(ctx, ret);
	return rc;
}

/* The logs are read once for each stop of the server. */
static void probe_files(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct my *my = my_of(ctx);
	const struct dbd_report *files = &my->stopped;
	struct err why = ERR_INIT;
	char path[MY_PATH_SIZE];
	struct stat st = {0};
	struct my_id id;

	ret->process = my_has_database(ctx) ? DBD_PROC_STOPPED : DBD_PROC_ABSENT;
	if (ret->process == DBD_PROC_ABSENT || my_id_read(ctx->inst->data_dir, &id, NULL) != ERR_OK)
		return;
	if (my_check_whole(ctx, &why) != ERR_OK) {
		driver_fault(ret, DBD_FAULT_INCOMPLETE, "%s", why.text);
		return;
	}
	if (stat(my_data_path(ctx, MY_ID, path), &st) != 0 || st.st_ctim.tv_sec != my->stopped_ctime.tv_sec ||
	    st.st_ctim.tv_nsec != my->stopped_ctime.tv_nsec)
		my->stopped_ctime = read_files(ctx, &my->stopped) != ERR_IO ? st.st_ctim : (struct timespec){0};
	str_copy(ret->system_id, sizeof ret->system_id, id.system);
	str_copy(ret->position_text, sizeof ret->position_text, files->position_text);
	ret->position = ret->durable_position = files->position;
	ret->timeline = ret->durable_timeline = files->timeline;
	ret->is_clean = files->is_clean;
	ret->is_log_end = files->is_log_end;
	ret->is_unlogged = files->is_unlogged;
	relay_sync_report(ctx, ret);
	if (ret->is_unflushed && !my->f->is_mariadb)
		ret->durable_position = 0; /* a start after a reboot discards the relay log */
	if (files->fault != DBD_FAULT_NONE)
		driver_fault(ret, files->fault, "%s", files->fault_text);
}

void my_probe(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct my_role *role = &my_of(ctx)->probed_role;

	/* The server still waits for the same replicas. An empty list would end their promise just before a failover needs it. */
	if (my_role_read(ctx, role, NULL) != ERR_OK)
		role->upstream[0] = '\0';
	str_copy(ret->upstream, sizeof ret->upstream, role->upstream);
	if (ctx->server_pid != 0) {
		my_of(ctx)->stopped_ctime = (struct timespec){0};
		if (my_has_started(ctx)) /* until then its files say more than it does */
			probe_running(ctx, role, ret);
	} else {
		my_disconnect(my_of(ctx));
		flushed_done(&my_of(ctx)->flushed);
		probe_files(ctx, ret);
	}
	fault_report(ctx, ret);
	if (ret->fault == DBD_FAULT_RESET)
		ret->position = ret->durable_position = 0;
	if (ctx->server_pid != 0 && !ret->is_detached && fault_get(ctx, MY_FAULT_SETTING, NULL, 0))
		ret->durable_position = 0; /* the logs may not be flushed */
}
