/* Receiving from another server: attach, follow, detach. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/common/sessions.h"
#include "drivers/common/text.h"
#include "drivers/mysql/replication/applied.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/diagnose.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <mysqld_error.h>
#include <mysqld_error.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define SOURCE_WAIT_MS  500
#define SOURCE_WAITS    3
#define WAIT_MS         1000
#define NEAR_MS         4000 /* half of what the agent waits for a replica that receives nothing */
#define READERS_MS      3000 /* how long readers may hold up the applier while all commits wait for this replica */
#define QUIET_LOOKS     2
#define QUICK_LOOKS     4 /* a host that is up answers the call sooner than its socket can be found */
#define ACCOUNT_RETRIES 20

static bool has_column(MYSQL_RES *r, const char *name)
{
	unsigned i;

	for (i = 0; i < mysql_num_fields(r); i++)
		if (strcmp(mysql_fetch_field_direct(r, i)->name, name) == 0)
			return true;
	return false;
}

bool my_has_applier_error(const struct my_flavour *f, MYSQL_RES *receiver, MYSQL_ROW row)
{
	return strcmp(my_field(receiver, row, f->sql_running), "Yes") != 0 &&
	       my_field(receiver, row, "Last_SQL_Error")[0] != '\0';
}

/* A syntax error quotes the statement in the middle of a translated message. */
char *my_applier_error(MYSQL_RES *receiver, MYSQL_ROW row, const char *cause, char buf[MY_APPLIER_ERROR_SIZE])
{
	const char *text = cause != NULL ? cause : my_field(receiver, row, "Last_SQL_Error");

	if (strtol(my_field(receiver, row, "Last_SQL_Errno"), NULL, 10) == ER_PARSE_ERROR)
		text = "syntax error in a replicated statement: see the server's log";
	snprintf(buf, MY_APPLIER_ERROR_SIZE, "%.*s", error_text_length(text), text);
	return buf;
}

int my_add_received(const struct my_flavour *f, MYSQL_RES *receiver, struct gtid_set *set, struct err *e)
{
	MYSQL_ROW row = receiver != NULL ? mysql_fetch_row(receiver) : NULL;

	if (row == NULL)
		return ERR_OK;
	mysql_data_seek(receiver, 0);
	if (!has_column(receiver, f->received))
		return err_set(e, ERR_PROTOCOL, "%s has no column %s", f->receiver, f->received);
	return gtid_parse(set, my_field(receiver, row, f->received), e);
}

int my_history(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *ret, struct err *e)
{
	AUTO(buf_done) struct buf executed = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_text(conn, f->executed, limit_ms, &executed, e));
	if (executed.len > 0)
		TRY(gtid_parse(ret, executed.data, e));
	TRY(applied_correct(conn, f, limit_ms, ret, e));
	TRY(my_run(conn, f->receiver, limit_ms, &r, e));
	return my_add_received(f, r, ret, e);
}

int my_own_history(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e)
{
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	return my_keep(ctx, my_history(my_of(ctx)->conn, my_of(ctx)->f, MY_QUERY_MS, ret, e));
}

int my_executed(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	TRY(my_query_text(ctx, my_of(ctx)->f->executed, MY_QUERY_MS, &text, e));
	if (text.data != NULL)
		TRY(gtid_parse(ret, text.data, e));
	return ERR_OK;
}

/* The row of f->receiver, borrowed from *ret, which is returned. NULL: the server has none, or does not answer. */
static MYSQL_ROW find_status(struct driver_ctx *ctx, MYSQL_RES **ret)
{
	if (my_query(ctx, my_of(ctx)->f->receiver, MY_QUERY_MS, ret, NULL) != ERR_OK)
		return NULL;
	return my_next_row(*ret);
}

/* Told to stop, MariaDB's receiver waits for the rest of its time-out first, and then it makes a call. */
static int end_receiver_thread(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	long long id = 0, was = 0;
	unsigned looks = 0;
	char sql[160];

	for (;;) {
		/* Once it is killed, only its id identifies the receiver: its command is listed as "Killed". */
		snprintf(sql, sizeof sql, "%s OR id = %lld", my_of(ctx)->f->receiver_thread, was);
		TRY(my_query_number(ctx, sql, &id, e));
		if (id == 0 || clock_now_ms() >= until_ms)
			return ERR_OK;
		snprintf(sql, sizeof sql, "KILL %lld", id);
		if (id != was && my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) != ERR_OK)
			return ERR_OK; /* it has ended by itself */
		was = id;
		if (++looks > QUICK_LOOKS)
			my_hang_up(ctx->server_pid, ctx->inst->port);
		usleep(looks > QUICK_LOOKS ? MY_POLL_MS * 1000 : 1000);
	}
}

int my_stop_receiver(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;

	if (f->receiver_thread != NULL) {
		TRY(end_receiver_thread(ctx, limit_ms, e));
	} else {
		/* MySQL takes 2 s to stop a receiver that is reconnecting to a dead host */
		my_hang_up(ctx->server_pid, ctx->inst->port);
	}
	return my_query(ctx, f->stop_io, limit_ms, NULL, e);
}

/* One that was stopped in the middle of something goes on where it was. */
static int start_applier(struct driver_ctx *ctx, bool has_backlog, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL || strcmp(my_field(r, row, f->sql_running), "No") != 0)
		return ERR_OK;
	if (!has_backlog && my_field(r, row, f->received)[0] == '\0')
		return ERR_OK;
	if (strcmp(my_field(r, row, f->io_running), "No") == 0) {
		if (has_backlog && strtol(my_field(r, row, "Last_SQL_Errno"), NULL, 10) == ER_CANNOT_USER)
			TRY(my_record_logged(ctx, e));
		TRY(my_keep_relay(ctx, e));
	}
	return my_query(ctx, f->start_sql, MY_STATEMENT_MS, NULL, e);
}

/* ret_received: "" when nothing was, and then the applier need not run. NULL: it has to. */
static int read_applier(struct driver_ctx *ctx, struct buf *ret_received, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char text[MY_APPLIER_ERROR_SIZE];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL || (ret_received != NULL && my_field(r, row, f->received)[0] == '\0'))
		return ERR_OK;
	if (strcmp(my_field(r, row, f->sql_running), "Yes") != 0)
		return err_set(e, ERR_SQL, "the relay log cannot be applied: %s", my_applier_error(r, row, NULL, text));
	if (ret_received != NULL)
		buf_puts(ret_received, my_field(r, row, f->received));
	return ERR_OK;
}

/* Whether the applier had stopped at OPTION_APPLIER_TABLE, and now goes on without it. The filter is not set in advance,
 * because tools such as pt-online-schema-change refuse replicas that have one. */
static bool pass_applier_table(struct driver_ctx *ctx)
{
	static const char failed[] = "SELECT COUNT(*) FROM performance_schema.replication_applier_status_by_worker WHERE "
	                             "last_error_message LIKE '%slave_worker_info%'";
	long long count = 0;

	if (my_of(ctx)->f->is_mariadb || my_query_number(ctx, failed, &count, NULL) != ERR_OK || count == 0)
		return false;
	if (completeness_check_filters(ctx, NULL) != ERR_OK) /* the user's own is about to be replaced */
		return false;
	if (my_query(ctx, "CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (" OPTION_APPLIER_TABLE ")", MY_STATEMENT_MS,
	             NULL, NULL) != ERR_OK)
		return false;
	return start_applier(ctx, true, NULL) == ERR_OK;
}

static int restart_applier(struct driver_ctx *ctx, struct buf *ret_received, struct err *e)
{
	TRY(start_applier(ctx, true, e));
	return read_applier(ctx, ret_received, e);
}

/* An administrator's statement about our accounts fails here if the primary had restored them and this server has not yet. */
static int check_applier(struct driver_ctx *ctx, struct buf *ret_received, struct err *e)
{
	int rc = read_applier(ctx, ret_received, e);

	for (int i = 0; rc == ERR_SQL && i < ACCOUNT_RETRIES; i++) {
		if (!pass_applier_table(ctx) && !my_restore_replica_accounts(ctx))
			break;
		rc = restart_applier(ctx, ret_received, e);
	}
	return rc;
}

/* In steps: it may stop meanwhile, and the server would go on waiting for it. */
int my_wait_applied(struct driver_ctx *ctx, const char *aim, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	AUTO(buf_done) struct buf sql = {};
	long long left = 0;

	buf_printf(&sql, my_of(ctx)->f->wait, aim, limit_ms > 0 ? WAIT_MS / 1000 : 0);
	do {
		AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

		TRY(my_query(ctx, sql.data, WAIT_MS + MY_QUERY_MS, &r, e));
		MYSQL_ROW row = my_next_row(r);
		if (row != NULL)
			left = row[0] != NULL ? strtoll(row[0], NULL, 10) : -1;
		if (left == 0)
			return ERR_OK;
		TRY(check_applier(ctx, NULL, e));
	} while (clock_now_ms() < until_ms);
	return err_set(e, ERR_TIMEOUT, "the relay log was not applied within %d ms", limit_ms);
}

/* Until the applier has got to *aim, or, when that is empty, to what is received by now: *aim says then what that is. */
static int drain_to(struct driver_ctx *ctx, struct buf *aim, int limit_ms, struct err *e)
{
	AUTO(buf_done) struct buf received = {};

	TRY(start_applier(ctx, false, e));
	TRY(check_applier(ctx, &received, e));
	if (aim->len == 0 && received.len > 0)
		buf_puts(aim, received.data);
	return aim->len > 0 ? my_wait_applied(ctx, aim->data, limit_ms, e) : ERR_OK;
}

int my_drain(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	AUTO(buf_done) struct buf aim = {};

	return drain_to(ctx, &aim, limit_ms, e);
}

/* While it receives, the end moves away from a replica that is steadily behind. So the keeper, whose tries are short, goes on
 * to where the end was at its first one. When that was near, the rest is too, and is applied without receiving before anybody
 * takes the replica for lost. */
static int drain_most(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	struct my *my = my_of(ctx);

	if (!my->is_keeper)
		return my_drain(ctx, limit_ms, e);
	for (;;) {
		if (my->aim.len == 0)
			my->aim_ms = clock_now_ms();
		int rc = drain_to(ctx, &my->aim, limit_ms, e);
		if (rc == ERR_TIMEOUT)
			return rc;
		buf_done(&my->aim);
		if (rc != ERR_OK || clock_now_ms() - my->aim_ms <= NEAR_MS)
			return rc;
	}
}

/* Promise 2: attached first and compared later, a server with transactions of its own would go on with both histories. */
static int check_history(struct driver_ctx *ctx, const struct my_role *role, MYSQL *upstream, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(gtid_done) struct gtid_set own = {};
	AUTO(gtid_done) struct gtid_set theirs = {};
	const struct gtid_range *extra;

	TRY(my_own_history(ctx, &own, e));
	TRY(my_history(upstream, f, MY_QUERY_MS, &theirs, e));
	if (!gtid_is_within(&own, &theirs, &extra))
		return err_set(e, ERR_REFUSED,
		               "this server has transaction %s:%llu, which node \"%s\" lacks: rewind or reinitialize it",
		               extra->key, (unsigned long long)extra->last, role->upstream);
	/* One that waits for its reinitialization anyway may confirm commits until then. */
	if (errant_may_skip(&own, &theirs) && !fault_get(ctx, MY_FAULT_OTHER_VALUES, nullptr, 0))
		return err_set(e, ERR_REFUSED,
		               "node \"%s\" has errant transactions that this replica could skip: it must be reinitialized",
		               role->upstream);
	return ERR_OK;
}

static bool answers(MYSQL *upstream, const char *sql, char digit)
{
	AUTO(buf_done) struct buf text = {};

	return my_text(upstream, sql, MY_QUERY_MS, &text, NULL) == ERR_OK && text.data != NULL && text.data[0] == digit;
}

/* A replica that has diverged from the primary stops receiving, and is repaired because of that. A server that is being made
 * read-only does not list the commits that still wait, and a replica may be behind, so only a writable upstream proves it. */
static int verify_history(struct driver_ctx *ctx, const struct my_role *role, MYSQL *upstream, struct err *e)
{
	int rc = check_history(ctx, role, upstream, e);

	if (rc == ERR_OK)
		return fault_clear(ctx, MY_FAULT_DIVERGED, e);
	if (rc != ERR_REFUSED || !answers(upstream, my_of(ctx)->f->is_fenced, '0'))
		return rc;
	TRY(fault_set(ctx, MY_FAULT_DIVERGED, e->text, e));
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	return e->code = ERR_REFUSED;
}

/* Commits may wait for this replica if the upstream opens the members' door to it. Where nobody waits, nobody knocks there.
 * False: the upstream is busy, which says nothing about membership. */
static bool choose_user(struct driver_ctx *ctx, const struct my_role *role, MYSQL *upstream, char user[MY_USER_SIZE])
{
	struct call_address door = {.host = role->host, .port = role->port, .user = user};
	AUTO(buf_done) struct buf waits = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	int rc = my_text(upstream, my_of(ctx)->f->has_open_doors, MY_QUERY_MS, &waits, NULL);

	my_sync_user(ctx->cfg->node, user);
	bool is_open = rc == ERR_OK && waits.data != NULL && waits.data[0] == '1';
	if (is_open)
		rc = my_open_peer(ctx, &door, MY_PEER_LIMIT_MS, &conn, NULL);
	if (!is_open || rc != ERR_OK)
		str_copy(user, MY_USER_SIZE, ctx->inst->replication_user);
	return rc != ERR_NOMEM && rc != ERR_TIMEOUT;
}

static bool is_pointed_at(const struct my_flavour *f, MYSQL_RES *r, MYSQL_ROW row, const struct my_role *role)
{
	return strcmp(my_field(r, row, "Using_Gtid"), "No") != 0 && strcmp(my_field(r, row, f->source_host), role->host) == 0 &&
	       strtoul(my_field(r, row, f->source_port), NULL, 10) == role->port;
}

/* As which user does it receive from there already? With is_any: or did, and would go on with what it has. "": it does not.
 * While MariaDB does not go by ids it only applies (my_keep_relay), and would go on receiving in the wrong place. */
static int find_user(struct driver_ctx *ctx, const struct my_role *role, bool is_any, char user[MY_USER_SIZE], struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	user[0] = '\0';
	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL || (!is_any && strcmp(my_field(r, row, f->io_running), "Yes") != 0))
		return ERR_OK;
	if (strcmp(my_field(r, row, f->sql_running), "Yes") == 0 && is_pointed_at(f, r, row, role))
		str_copy(user, MY_USER_SIZE, my_field(r, row, f->source_user));
	return ERR_OK;
}

int my_receiving_user(struct driver_ctx *ctx, const struct my_role *role, char *user, struct err *e)
{
	return find_user(ctx, role, false, user, e);
}

/* Whether the receiver is set to verify the upstream as it now should, and to present this node's certificate or none. */
static bool has_tls_settings(struct driver_ctx *ctx, const struct my_role *role, bool wants_certificate)
{
	const struct my_flavour *f = my_of(ctx)->f;
	struct auth_upstream upstream;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	auth_find_upstream(ctx, role->host, TLS_PEER, &upstream);
	MYSQL_ROW row = find_status(ctx, &r);
	if (row == NULL)
		return !wants_certificate;
	return (my_field(r, row, f->source_certificate)[0] != '\0') == wants_certificate &&
	       strcmp(my_field(r, row, f->source_ca), upstream.ca) == 0 &&
	       (strcmp(my_field(r, row, f->source_identity), "Yes") == 0) == upstream.names_address;
}

/* The receiver logs in as our own connection to the upstream just did. */
static void write_source(struct driver_ctx *ctx, const char *format, const struct my_role *role, const char *user,
                         struct buf *sql)
{
	bool has_certificate = my_of(ctx)->has_certificate;
	char path[DRIVER_PATH_SIZE];
	struct auth_upstream upstream;
	AUTO(buf_done) struct buf file = {};
	AUTO(buf_done) struct buf ca = {};

	auth_find_upstream(ctx, role->host, TLS_PEER, &upstream);
	my_add_literal(&ca, upstream.ca);
	my_add_literal(&file, has_certificate ? driver_path(ctx, TLS_PEER, path) : "");
	buf_printf(sql, format, role->host, role->port, user);
	buf_printf(sql, my_of(ctx)->f->source_tls, has_certificate || my_is_encrypted(ctx), file.data, ca.data,
	           upstream.names_address);
}

/* A new source makes the server forget what it has received and not applied, so that is applied first: it may be what a commit
 * was acknowledged for. Replication resumes after the binary log's last GTID, which therefore must not be an extra one. */
static int point_anew(struct driver_ctx *ctx, const char *source, int drain_ms, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;

	TRY(my_drain(ctx, drain_ms, e));
	TRY(my_query(ctx, f->stop, MY_STATEMENT_MS, NULL, e));
	TRY(errant_check_log(ctx, e));
	TRY(errant_require_exact_log(ctx, e));
	TRY(my_query(ctx, f->resume, MY_STATEMENT_MS, NULL, e));
	TRY(my_query(ctx, source, MY_STATEMENT_MS, NULL, e));
	return my_query(ctx, f->start, MY_STATEMENT_MS, NULL, e);
}

/* MySQL's applier does not stop in the middle of a transaction whose end has not been received; it goes on here and gets it
 * from the new source. While it runs nothing that was received is forgotten. */
static int point_again(struct driver_ctx *ctx, const char *source, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;

	TRY(my_query(ctx, f->start_sql, MY_STATEMENT_MS, NULL, e));
	TRY(my_query(ctx, source, MY_STATEMENT_MS, NULL, e));
	return my_query(ctx, f->start_io, MY_STATEMENT_MS, NULL, e);
}

/* It is connected, or its current attempt to connect has not failed yet. */
static bool is_receiver_working(struct driver_ctx *ctx)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row = find_status(ctx, &r);

	return row != NULL && strcmp(my_field(r, row, f->io_running), "No") != 0 &&
	       strcmp(my_field(r, row, "Last_IO_Errno"), "0") == 0;
}

/* From the same source as before, at once instead of at its next try. The applier does not notice. A change to another user
 * that was given up half-way may have left the wrong answer to who acknowledges. */
static int receive_again(struct driver_ctx *ctx, const char *ack, struct err *e)
{
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	TRY(my_query(ctx, ack, MY_STATEMENT_MS, NULL, e));
	return my_query(ctx, my_of(ctx)->f->start_io, MY_STATEMENT_MS, NULL, e);
}

static bool has_applier_failed(struct driver_ctx *ctx)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row = find_status(ctx, &r);

	return row != NULL && my_has_applier_error(my_of(ctx)->f, r, row);
}

static int point(struct driver_ctx *ctx, const struct my_role *role, const char *user, int drain_ms, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	const char *ack = strcmp(user, ctx->inst->replication_user) != 0 ? f->ack_on : f->ack_off;
	char was[MY_USER_SIZE];
	AUTO(buf_done) struct buf source = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	(void)pass_applier_table(ctx);
	TRY(find_user(ctx, role, true, was, e));
	if (my_of(ctx)->is_keeper)
		TRY(diagnose_record(ctx, e));
	/* Where logins are slow, a receiver that was restarted is still connecting at the next look. It must be left alone. */
	if (strcmp(was, user) == 0 && has_tls_settings(ctx, role, my_of(ctx)->has_certificate))
		return is_receiver_working(ctx) ? ERR_OK : receive_again(ctx, ack, e);
	/* With a long backlog it goes on receiving meanwhile: commits may wait for it. One that cannot apply is of no use to
	 * them, and is repaired when it receives nothing. */
	if (f->source_again == NULL || has_applier_failed(ctx)) {
		int rc = drain_most(ctx, drain_ms, e);

		if (rc == ERR_SQL && my_stop_receiver(ctx, MY_STATEMENT_MS, NULL) != ERR_OK)
			return err_wrap(e, "(its receiver could not be stopped)");
		TRY(rc);
	}
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	TRY(my_query(ctx, ack, MY_STATEMENT_MS, NULL, e));
	TRY(my_query(ctx, f->receiver, MY_STATEMENT_MS, &r, e));
	bool has_source = f->source_again != NULL && r != NULL && mysql_num_rows(r) > 0;
	write_source(ctx, has_source ? f->source_again : f->source, role, user, &source);
	if (has_source)
		return point_again(ctx, source.data, e);
	return point_anew(ctx, source.data, drain_ms, e);
}

/* The lock is taken only now that the upstream has answered: no verb ever waits for another host. Meanwhile one may have named
 * another upstream, or none. */
static int change_source(struct driver_ctx *ctx, const struct my_role *seen, MYSQL *upstream, const char *user, int drain_ms,
                         struct err *e)
{
	struct my_role role;
	bool is_awaited = strcmp(user, ctx->inst->replication_user) != 0 && !answers(upstream, my_of(ctx)->f->semi_is_on, '0');
	bool is_primary;
	AUTO(close_local) int lock = -1;

	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	TRY(my_is_primary(ctx, &is_primary, e));
	if (is_primary || strcmp(role.upstream, seen->upstream) != 0 || strcmp(role.host, seen->host) != 0 ||
	    role.port != seen->port)
		return ERR_OK;
	TRY(history_require(ctx, e));
	TRY(verify_history(ctx, &role, upstream, e));
	TRY(errant_accept(ctx, e));
	TRY(completeness_check_purged(ctx, upstream, e));
	TRY(relay_sync_attach(ctx, is_awaited, e));
	return point(ctx, &role, user, drain_ms, e);
}

/* A primary, or a replica that receives and passes on. A server that does neither is about to be promoted and does not know yet
 * whom it waits for: a replica that came through the wrong door would receive what commits wait for, and could never
 * acknowledge it. */
static bool is_source(struct driver_ctx *ctx, MYSQL *upstream)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	if (answers(upstream, f->is_promoted, '1'))
		return true;
	if (my_run(upstream, f->receiver, MY_QUERY_MS, &r, NULL) != ERR_OK)
		return false;
	MYSQL_ROW row = my_next_row(r);
	return row != NULL && strcmp(my_field(r, row, f->io_running), "Yes") == 0;
}

static bool wait_source(struct driver_ctx *ctx, MYSQL *upstream)
{
	int64_t until_ms = clock_now_ms() + SOURCE_WAIT_MS;

	while (!is_source(ctx, upstream)) {
		if (clock_now_ms() >= until_ms)
			return false;
		usleep(MY_POLL_MS * 1000);
	}
	return true;
}

/* The upstream's promotion does not come about. This replica can take its place only after catching up from it, which is worth
 * a later change of doors. */
static bool must_catch_up(struct driver_ctx *ctx, MYSQL *upstream)
{
	AUTO(gtid_done) struct gtid_set own = {};
	AUTO(gtid_done) struct gtid_set theirs = {};
	struct my *my = my_of(ctx);

	if (!my->is_keeper || ++my->source_waits < SOURCE_WAITS)
		return false;
	if (my_own_history(ctx, &own, NULL) != ERR_OK)
		return false;
	if (my_history(upstream, my->f, MY_QUERY_MS, &theirs, NULL) != ERR_OK)
		return false;
	return gtid_position(&own) < gtid_position(&theirs);
}

/* The upstream would let this replica confirm commits, and has no other that does. */
static bool is_only_confirmer(struct driver_ctx *ctx, MYSQL *upstream, const char *user)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	if (strcmp(user, ctx->inst->replication_user) == 0)
		return false;
	if (my_run(upstream, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_clients'", MY_QUERY_MS, &r, NULL) != ERR_OK)
		return false;
	MYSQL_ROW row = my_next_row(r);
	return row != NULL && strcmp(row[1], "0") == 0;
}

/* A change of the source needs the locks that a dump or a report may hold. They must not keep a new primary from committing. */
static int join_upstream(struct driver_ctx *ctx, const struct my_role *role, MYSQL *upstream, const char *user, int drain_ms,
                         struct err *e)
{
	if (drain_ms > 0 && is_only_confirmer(ctx, upstream, user)) {
		int rc = change_source(ctx, role, upstream, user, MIN(drain_ms, READERS_MS), e);

		if (rc != ERR_TIMEOUT)
			return rc;
		if (is_only_confirmer(ctx, upstream, user))
			sessions_end_readers(ctx);
	}
	return change_source(ctx, role, upstream, user, drain_ms, e);
}

/* Whether the upstream says that commits wait for no replica. */
static bool is_upstream_async(struct driver_ctx *ctx, const struct my_role *role)
{
	MYSQL *upstream;
	AUTO(buf_done) struct buf doors = {};

	if (peer_acquire(ctx, role->host, role->port, MY_PEER_LIMIT_MS, &upstream, NULL) != ERR_OK)
		return false;
	peer_release(ctx, upstream, my_text(upstream, my_of(ctx)->f->has_open_doors, MY_QUERY_MS, &doors, NULL));
	return doors.data != NULL && doors.data[0] == '0';
}

/* Backup tools stop the applier while they hold their locks. Starting it would wait for those locks and hang the backup. */
static bool is_paused(struct driver_ctx *ctx, const struct my_role *role)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row = find_status(ctx, &r);

	return row != NULL && strcmp(my_field(r, row, f->io_running), "Yes") == 0 && !my_has_applier_error(f, r, row) &&
	       is_pointed_at(f, r, row, role);
}

int my_attach(struct driver_ctx *ctx, int drain_ms, struct err *e)
{
	char is[MY_USER_SIZE], user[MY_USER_SIZE], path[DRIVER_PATH_SIZE];
	AUTO(mysql_close_local) MYSQL *upstream = NULL;
	struct my_role role;

	TRY(my_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	TRY(find_user(ctx, &role, false, is, e));
	if (is[0] == '\0' && my_of(ctx)->was_attached && is_paused(ctx, &role))
		return ERR_OK;
	if (is[0] != '\0' && !my_of(ctx)->was_attached)
		TRY(fault_clear(ctx, MY_FAULT_STRANDED, e));
	my_of(ctx)->was_attached = my_of(ctx)->is_keeper && is[0] != '\0';
	if (is[0] != '\0')
		my_of(ctx)->source_waits = 0;
	bool is_tls_outdated = tls_certificate(ctx, path) != NULL && !has_tls_settings(ctx, &role, true);
	if (!is_tls_outdated && is[0] != '\0' &&
	    (strcmp(is, my_sync_user(ctx->cfg->node, user)) == 0 || is_upstream_async(ctx, &role)))
		return ERR_OK;
	if (my_connect_peer(ctx, role.upstream, role.host, role.port, &upstream, NULL) != ERR_OK)
		return ERR_OK; /* reports show that nothing is received; the keeper tries again */
	if (!wait_source(ctx, upstream) && !must_catch_up(ctx, upstream))
		return ERR_OK;
	if (!choose_user(ctx, &role, upstream, user))
		return ERR_OK;
	if (strcmp(is, user) == 0 && !(is_tls_outdated && my_of(ctx)->has_certificate))
		return ERR_OK;
	if (is[0] == '\0')
		return join_upstream(ctx, &role, upstream, user, drain_ms, e);
	return change_source(ctx, &role, upstream, user, drain_ms, e);
}

/* MySQL's receiver reconnects by itself, also to a primary that has come back with less than this replica has, and the primary
 * accepts it. */
static int compare_with_upstream(struct driver_ctx *ctx, const struct my_role *role, MYSQL *upstream, struct err *e)
{
	TRY(completeness_check_purged(ctx, upstream, e));
	return verify_history(ctx, role, upstream, e);
}

/* A MySQL server that is being stopped sends everything and then waits for its replicas to leave, eight seconds, which a
 * switchover does not have. It takes no new sessions from the beginning. When it is seen to do so and nothing more arrives,
 * this replica leaves. */
int my_watch_upstream(struct driver_ctx *ctx, struct err *e)
{
	struct my *my = my_of(ctx);
	struct my_role role;
	AUTO(gtid_done) struct gtid_set all = {};
	char user[MY_USER_SIZE];
	MYSQL *upstream = NULL;

	if (my->f->is_mariadb)
		return ERR_OK;
	TRY(my_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	TRY(find_user(ctx, &role, false, user, e));
	if (user[0] == '\0')
		return ERR_OK;
	if (peer_acquire(ctx, role.host, role.port, MY_PEER_LIMIT_MS, &upstream, NULL) != ERR_UNREACHABLE) {
		my->quiet = 0;
		if (upstream == NULL)
			return ERR_OK;
		int rc = compare_with_upstream(ctx, &role, upstream, e);
		peer_release(ctx, upstream, rc);
		return rc == ERR_REFUSED || rc == ERR_UNREACHABLE || rc == ERR_TIMEOUT ? ERR_OK : rc;
	}
	int rc = my_own_history(ctx, &all, e);
	my->quiet = rc == ERR_OK && gtid_position(&all) == my->quiet_at ? my->quiet + 1 : 0;
	my->quiet_at = gtid_position(&all);
	return my->quiet < QUIET_LOOKS ? rc : my_stop_receiver(ctx, MY_STATEMENT_MS, e);
}
