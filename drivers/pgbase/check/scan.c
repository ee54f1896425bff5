/* Replicas have the primary's files, so databases and tables are identified by OID, and bounds are block numbers. */
#include "drivers/pgbase/check/scan.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROWS_PER_BLOCK 64
#define REACH_MS       1000
#define CONFLICT_MS    2000 /* how long replay may wait for our snapshot; without remote_apply, no client waits behind it */

#define DATABASES     "SELECT oid, datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2"
#define OUR_FUNCTIONS "FROM pg_proc WHERE probin IS NOT NULL AND pg_is_other_temp_schema(pronamespace) AND proname "

struct session {
	PGconn *conn, *lock;
	unsigned long database;
	char pid[24];
	char table[2 * SCAN_NAME_SIZE]; /* quoted */
	unsigned long blocks, block_bytes;
	bool has_functions;
	bool do_commits_wait; /* for replay */
	int64_t conflict_ms;  /* since when replay has been waiting; 0: it is not */
	PGresult *result;     /* of the last statement */
};

static const struct pg_scan_dialect postgresql = {
        .connect_database = pg_connect_database,
        .flushed = "SELECT pg_current_wal_flush_lsn()",
        .replayed = "SELECT pg_last_wal_replay_lsn()",
        .hash = "hashtextextended(r COLLATE \"C\", 0)",
};

static const struct pg_scan_dialect *dialect(struct scan *s)
{
	if (pg_of(s->ctx)->scan_dialect != NULL)
		return pg_of(s->ctx)->scan_dialect;
	return &postgresql;
}

static bool has_version(struct scan *s, int major)
{
	const struct session *own = s->own;

	return dialect(s) == &postgresql && PQserverVersion(own->conn) >= major * 10000;
}

static unsigned long number(const char *text)
{
	return strtoul(text, NULL, 10);
}

/* Of the last statement's first row; "" if there is none. */
static const char *field(const struct session *own, int column)
{
	if (PQntuples(own->result) == 0)
		return "";
	return PQgetvalue(own->result, 0, column);
}

static bool has_state(const PGresult *r, const char *states)
{
	const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);

	return state != NULL && strstr(states, state) != NULL;
}

__attribute__((format(printf, 4, 5))) static int run(struct scan *s, PGconn *conn, struct err *e, const char *format, ...)
{
	struct session *own = s->own;
	const char *message;
	char sql[2048];
	PGresult *r;
	va_list ap;

	va_start(ap, format);
	vsnprintf(sql, sizeof sql, format, ap);
	va_end(ap);
	PQclear(own->result);
	own->result = NULL;
	if (PQsendQuery(conn, sql) == 0)
		return err_set(e, ERR_REFUSED, "reading it kept a client or replay waiting");
	for (;;) {
		while (PQconsumeInput(conn) != 0 && PQisBusy(conn))
			TRY(scan_wait(s, PQsocket(conn), INT64_MAX, e));
		if ((r = PQgetResult(conn)) == NULL)
			break;
		PQclear(own->result);
		own->result = r;
	}
	if (PQresultStatus(own->result) == PGRES_TUPLES_OK || PQresultStatus(own->result) == PGRES_COMMAND_OK)
		return ERR_OK;
	if ((message = PQresultErrorField(own->result, PG_DIAG_MESSAGE_PRIMARY)) == NULL)
		return err_set(e, ERR_UNREACHABLE, "the server closed the session");
	/* data_corrupted, index_corrupted, io_error, undefined_file */
	if (has_state(own->result, "XX001 XX002 58030 58P01"))
		return err_set(e, ERR_IO, "%s", message);
	return err_set(e, ERR_SQL, "%s", message);
}

/* On the driver's own connection, which is outside the snapshot. */
static int ask(struct scan *s, const char *sql, PGresult **ret, struct err *e)
{
	struct pg *pg = pg_of(s->ctx);
	int limit_ms = SCAN_QUERY_MS;

	if (s->unlock_ms != 0)
		limit_ms = (int)(s->unlock_ms - clock_now_ms());
	else
		TRY(pg_connect(s->ctx, limit_ms, e));
	int rc = pg_run(pg->conn, sql, limit_ms, ret, e);
	if (rc != ERR_OK)
		pg_disconnect(pg);
	return rc;
}

static void disconnect(PGconn **conn)
{
	if (PQtransactionStatus(*conn) == PQTRANS_ACTIVE) {
		PGcancel *cancel = PQgetCancel(*conn);
		char ignored[256];

		PQcancel(cancel, ignored, sizeof ignored);
		PQfreeCancel(cancel);
	}
	PQfinish(*conn);
	*conn = NULL;
}

static void close_session(struct scan *s)
{
	struct session *own = s->own;

	disconnect(&own->lock);
	disconnect(&own->conn);
	PQclear(own->result);
	memset(own, 0, sizeof *own);
}

static int end_snapshot(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	if (PQtransactionStatus(own->conn) == PQTRANS_IDLE)
		return ERR_OK;
	return run(s, own->conn, e, "ROLLBACK");
}

static int use_database(struct scan *s, unsigned long database, struct err *e)
{
	struct session *own = s->own;
	char sql[160];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (own->conn != NULL && own->database == database)
		return end_snapshot(s, e);
	close_session(s);
	snprintf(sql, sizeof sql, DATABASES " AND oid = %lu", database);
	TRY(ask(s, sql, &r, e));
	if (PQntuples(r) == 0)
		return err_set(e, ERR_NOTFOUND, "the database does not exist");
	TRY(dialect(s)->connect_database(s->ctx, PQgetvalue(r, 0, 1), SCAN_QUERY_MS, &own->conn, e));
	if (has_version(s, 14))
		TRY(run(s, own->conn, e, "SET client_connection_check_interval = 100; SET enable_tidscan = on"));
	if (has_version(s, 10))
		TRY(run(s, own->conn, e, "SET max_parallel_workers_per_gather = 0; SET ignore_checksum_failure = off"));
	/* The text of a row must not depend on a node's settings. */
	int rc = run(s, own->conn, e,
	             "SET search_path = pg_catalog; SET timezone = 'UTC'; SET datestyle = 'ISO, YMD'; SET intervalstyle = "
	             "postgres; "
	             "SET extra_float_digits = 3; SET bytea_output = hex; SET lc_monetary = 'C'; SET quote_all_identifiers = "
	             "off; "
	             "SET application_name = 'mha-verify'; SET zero_damaged_pages = off; SELECT pg_backend_pid(), "
	             "set_config('client_encoding', CASE WHEN e IN "
	             "('SQL_ASCII', 'MULE_INTERNAL') THEN e ELSE 'UTF8' END, false), (SELECT reset_val = 'remote_apply' FROM "
	             "pg_settings "
	             "WHERE name = 'synchronous_commit') FROM current_setting('server_encoding') e");
	own->do_commits_wait = rc == ERR_OK && pg_is_true(field(own, 2));
	own->database = database;
	STR_COPY(own->pid, field(own, 0));
	return rc;
}

/* System catalogs and sequences are updated in place, outside any snapshot. pg_relation_size would wait for locks. Schema 100
 * has the internal parts of openGauss' column tables, and its replicas cannot read segment-page tables. */
static int list_database(struct scan *s, const char *database, json_t *tables, struct err *e)
{
	struct session *own = s->own;

	TRY(use_database(s, number(database), e));
	TRY(run(s, own->conn, e,
	        "SELECT oid, concat(quote_ident(current_database()), '.', oid::regclass), CASE WHEN oid < 16384 THEN 0 WHEN "
	        "oid IN (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock') THEN 0 ELSE pg_relation_size(oid) "
	        "END, relkind = 'S' OR oid < 16384 AND NOT (relname = 'pg_largeobject' AND "
	        "pg_relation_size('pg_largeobject') > 0) FROM pg_class "
	        "WHERE relkind IN ('r', 'm', 'S') AND relpersistence = 'p' AND relnamespace <> 100 AND "
	        "coalesce(reloptions::text, '-') !~* 'segment=(on|true|yes|1)' ORDER BY oid DESC"));
	for (int i = 0; i < PQntuples(own->result); i++)
		scan_add_table(tables, database, PQgetvalue(own->result, i, 0), PQgetvalue(own->result, i, 1),
		               strtoll(PQgetvalue(own->result, i, 2), NULL, 10), pg_is_true(PQgetvalue(own->result, i, 3)));
	return ERR_OK;
}

static int list(struct scan *s, json_t *tables, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;
	int rc = ERR_OK;

	TRY(ask(s, DATABASES " ORDER BY oid DESC", &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		struct err why = ERR_INIT;
		int listed = list_database(s, PQgetvalue(r, i, 0), tables, &why);

		if (listed != ERR_OK && listed != ERR_NOTFOUND)
			rc = err_set(e, ERR_SQL, "database \"%s\": %s", PQgetvalue(r, i, 1), why.text);
	}
	return rc;
}

static int open_table(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	TRY(use_database(s, number(s->database), e));
	TRY(run(s, own->conn, e,
	        "SELECT oid::regclass, relfilenode, pg_relation_size(oid) / b::int, b FROM pg_class, "
	        "current_setting('block_size') b WHERE oid = %lu AND relpersistence = 'p' AND %s",
	        number(s->table), has_version(s, 10) ? "relispopulated" : "true"));
	if (PQntuples(own->result) == 0)
		return err_set(e, ERR_NOTFOUND, "the table does not exist");
	STR_COPY(own->table, field(own, 0));
	s->layout = (uint32_t)number(field(own, 1));
	own->blocks = number(field(own, 2));
	own->block_bytes = number(field(own, 3));
	return ERR_OK;
}

/* Earlier versions would read the whole table for each range. */
static int bound(struct scan *s, int64_t rows, struct err *)
{
	const struct session *own = s->own;
	unsigned long end = number(s->from) + (unsigned long)(rows + ROWS_PER_BLOCK - 1) / ROWS_PER_BLOCK;

	if (has_version(s, 14) && end < own->blocks)
		snprintf(s->to, sizeof s->to, "%lu", end);
	return ERR_OK;
}

/* The server's timeouts release the lock if this process stalls. */
static int lock(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	TRY(dialect(s)->connect_database(s->ctx, PQdb(own->conn), SCAN_QUERY_MS, &own->lock, e));
	TRY(pg_connect(s->ctx, SCAN_QUERY_MS, e));
	TRY(run(s, own->lock, e, "SET client_encoding = '%s'; SET statement_timeout = 30",
	        pg_encoding_to_char(PQclientEncoding(own->conn))));
	if (has_version(s, 10))
		TRY(run(s, own->lock, e, "SET idle_in_transaction_session_timeout = 50"));
	scan_begin_lock(s);
	return run(s, own->lock, e, "BEGIN; LOCK TABLE ONLY %s IN SHARE MODE", own->table);
}

static bool unlock(struct scan *s)
{
	struct session *own = s->own;
	bool was_held = PQtransactionStatus(own->lock) == PQTRANS_INTRANS &&
	                pg_run(own->lock, "ROLLBACK", SCAN_QUERY_MS, NULL, NULL) == ERR_OK;

	disconnect(&own->lock);
	return was_held;
}

static int snapshot(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	return run(s, own->conn, e,
	           "START TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT 1 FROM ONLY %s LIMIT 0", own->table);
}

/* A cast to text could run a function of the table's owner. The last range has no end, because a replica's file may be longer.
 */
static int sum(struct scan *s, struct scan_sum *ret, struct err *e)
{
	struct session *own = s->own;
	unsigned long first = number(s->from), end = own->blocks;
	char range[128] = "true";

	if (s->to[0] != '\0') {
		end = number(s->to);
		snprintf(range, sizeof range, "ctid >= '(%lu,0)' AND ctid < '(%lu,0)'", first, end);
	} else if (first > 0) {
		snprintf(range, sizeof range, "ctid >= '(%lu,0)'", first);
	}
	TRY(run(s, own->conn, e,
	        "SET LOCAL enable_seqscan = %d; SET LOCAL enable_indexonlyscan = off; SELECT count(*), sum(%s) FROM "
	        "(SELECT textin(record_out(ROW(t.*))) AS r FROM ONLY %s t WHERE %s) texts",
	        first == 0 && s->to[0] == '\0', dialect(s)->hash, own->table, range));
	ret->rows = strtoll(field(own, 0), NULL, 10);
	STR_COPY(ret->digest, field(own, 1));
	if (end > first)
		ret->bytes = (int64_t)(end - first) * (int64_t)own->block_bytes;
	return end_snapshot(s, e);
}

/* amcheck's functions are declared as temporary objects, without the extension. Replicas see them in the catalog, and the
 * server drops them with this session. Those that a crashed server has left are dropped here. */
static int declare_functions(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	TRY(run(s, own->conn, e,
	        "SELECT string_agg(oid::regprocedure::text, ', ') FROM (SELECT oid " OUR_FUNCTIONS
	        "IN ('mha_check_index', 'mha_check_heap', 'mha_check_pages') LIMIT 10) orphans"));
	if (field(own, 0)[0] != '\0')
		TRY(run(s, own->conn, e, "DROP FUNCTION IF EXISTS %s", field(own, 0)));
	return run(s, own->conn, e,
	           "CREATE FUNCTION pg_temp.mha_check_index(regclass, bool) RETURNS void LANGUAGE C STRICT AS "
	           "'$libdir/amcheck', 'bt_index_check'; "
	           "CREATE FUNCTION pg_temp.mha_check_pages(regclass, text, text, int8, int8) RETURNS int8 "
	           "LANGUAGE C AS '$libdir/pg_prewarm', 'pg_prewarm'; "
	           "REVOKE ALL ON FUNCTION pg_temp.mha_check_index, pg_temp.mha_check_pages FROM PUBLIC");
}

static int prepare_check(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	if (dialect(s) != &postgresql)
		return err_set(e, ERR_CONFIG, "indexes were not checked: this engine has no check that runs on replicas");
	if (own->has_functions)
		return ERR_OK;
	int rc = declare_functions(s, e);
	if (has_state(own->result, "58P01"))
		return err_set(e, ERR_CONFIG, "indexes were not checked: install PostgreSQL's contrib module amcheck");
	TRY(rc);
	if (has_version(s, 14))
		TRY(run(s, own->conn, e,
		        "CREATE FUNCTION pg_temp.mha_check_heap(regclass, bool, bool, text, int8, int8, OUT blkno int8, "
		        "OUT offnum int, OUT attnum int, OUT msg text) RETURNS SETOF record LANGUAGE C AS '$libdir/amcheck', "
		        "'verify_heapam'; REVOKE ALL ON FUNCTION pg_temp.mha_check_heap FROM PUBLIC"));
	own->has_functions = true;
	return ERR_OK;
}

static int find_functions(struct scan *s, char *schema, size_t size, struct err *e)
{
	struct session *own = s->own;

	str_copy(schema, size, "pg_temp");
	if (own->has_functions)
		return ERR_OK;
	int rc = run(s, own->conn, e,
	             "LOAD '$libdir/amcheck'; LOAD '$libdir/pg_prewarm'; SELECT pronamespace::regnamespace " OUR_FUNCTIONS
	             "= 'mha_check_index'");
	if (has_state(own->result, "58P01"))
		return err_set(e, ERR_CONFIG, "indexes were not checked: install PostgreSQL's contrib module amcheck");
	TRY(rc);
	if (PQntuples(own->result) == 0)
		return err_set(e, ERR_REFUSED, "the session on the primary has ended");
	str_copy(schema, size, field(own, 0));
	return ERR_OK;
}

/* In short statements, because replay cancels a long one. */
static int check_heap(struct scan *s, const char *schema, struct err *e)
{
	const unsigned long step = 2048;
	struct session *own = s->own;

	for (unsigned long block = 0; block < own->blocks; block += step) {
		TRY(run(s, own->conn, e,
		        "SELECT blkno, msg FROM (SELECT oid FROM pg_class WHERE oid = %lu AND relam = 2 OFFSET 0) c, "
		        "%s.mha_check_heap(c.oid::regclass, true, false, 'none'::text, %lu::int8, least(%lu, %lu)::int8 - 1)",
		        number(s->table), schema, block, block + step, own->blocks));
		if (PQntuples(own->result) > 0)
			return err_set(e, ERR_IO, "block %s: %s", field(own, 0), field(own, 1));
	}
	return ERR_OK;
}

/* Looking up every row reads the whole table in one snapshot, for which replay may not wait. It would run the owner's
 * functions unless the index is_plain. */
static int check_btree(struct scan *s, const char *schema, const char *oid, bool is_plain, struct err *e)
{
	const struct session *own = s->own;
	uint64_t table = (uint64_t)own->database << 32 | number(s->table);
	int rc = run(s, own->conn, e, "SELECT %s.mha_check_index(%s::regclass, %d::bool)", schema, oid,
	             is_plain && s->busy_table != table);

	if (rc != ERR_OK && rc != ERR_IO)
		s->busy_table = table;
	return rc;
}

/* Access method 403 is btree, the one that every version of amcheck knows. Of other indexes and of sequences, the server checks
 * each page as it reads it. */
static int check(struct scan *s, struct err *e)
{
	struct session *own = s->own;
	char schema[32];

	TRY(end_snapshot(s, e));
	TRY(find_functions(s, schema, sizeof schema, e));
	if (has_version(s, 14))
		TRY(check_heap(s, schema, e));
	TRY(run(s, own->conn, e,
	        "SELECT c.oid, CASE relkind WHEN 'S' THEN 'sequence ' ELSE 'index ' END || c.oid::regclass, relam = 403, "
	        "is_plain FROM (SELECT indexrelid, indrelid >= 16384 AND indexprs IS NULL AND indpred IS NULL FROM pg_index "
	        "WHERE indrelid IN (%lu, (SELECT reltoastrelid FROM pg_class WHERE oid = %lu)) AND indisvalid AND indisready "
	        "UNION ALL SELECT seqrelid, false FROM pg_sequence WHERE seqrelid = %lu) r (id, is_plain) "
	        "JOIN pg_class c ON c.oid = id",
	        number(s->table), number(s->table), number(s->table)));
	AUTO(PQclear_local) PGresult *indexes = own->result;
	own->result = NULL;
	for (int i = 0; i < PQntuples(indexes); i++) {
		const char *oid = PQgetvalue(indexes, i, 0);
		int rc;

		if (pg_is_true(PQgetvalue(indexes, i, 2)))
			rc = check_btree(s, schema, oid, pg_is_true(PQgetvalue(indexes, i, 3)), e);
		else
			rc = run(s, own->conn, e, "SELECT %s.mha_check_pages(%s::regclass, 'buffer', 'main', NULL, NULL)",
			         schema, oid);
		if (rc != ERR_OK)
			return err_wrap(e, "%s", PQgetvalue(indexes, i, 1));
	}
	return ERR_OK;
}

static int read_position(struct scan *s, const char *sql, unsigned long long *ret, struct err *e)
{
	const char *text = "";
	char *slash;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(ask(s, sql, &r, e));
	if (PQntuples(r) > 0)
		text = PQgetvalue(r, 0, 0);
	*ret = strtoull(text, &slash, 16) << 32;
	if (*slash != '/')
		return err_set(e, ERR_PROTOCOL, "invalid WAL position \"%s\"", text);
	*ret |= strtoull(slash + 1, NULL, 16);
	return ERR_OK;
}

/* An asynchronous commit is visible before it is flushed and sent. A row lock is the smallest write whose commit flushes it.
 * Without the table's lock, missing such a commit only costs another attempt. */
static int position(struct scan *s, struct buf *ret, struct err *e)
{
	static const char flush_sql[] =
	        "BEGIN READ WRITE; SET LOCAL synchronous_commit = local; SELECT 1 FROM pg_am LIMIT 1 FOR SHARE; COMMIT";
	unsigned long long flushed = 0;

	if (s->unlock_ms != 0)
		TRY(ask(s, flush_sql, NULL, e));
	TRY(read_position(s, dialect(s)->flushed, &flushed, e));
	buf_printf(ret, "%llu", flushed);
	return ERR_OK;
}

static int reach(struct scan *s, const char *goal, struct err *e)
{
	int64_t since_ms = clock_now_ms();

	for (;;) {
		unsigned long long replayed;

		TRY(read_position(s, dialect(s)->replayed, &replayed, e));
		if (replayed >= strtoull(goal, NULL, 10))
			return ERR_OK;
		int64_t now_ms = clock_now_ms();
		int rc = scan_wait(s, -1, now_ms + 1 + (now_ms - since_ms) / 50, e);
		if (rc != ERR_TIMEOUT || now_ms - since_ms > REACH_MS)
			return rc;
	}
}

/* Dropping, renaming and copying a database lock it, and then wait for its sessions to end. */
static bool is_blocking(struct scan *s)
{
	struct session *own = s->own;
	const char *conflict = "false";
	char sql[1024];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (own->pid[0] == '\0')
		return false;
	if (has_version(s, 10) && PQtransactionStatus(own->conn) != PQTRANS_IDLE)
		conflict = "EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'RecoveryConflictSnapshot')";
	snprintf(sql, sizeof sql,
	         "WITH l AS (SELECT * FROM pg_locks) SELECT count(*) > 0, %s FROM l WHERE (NOT granted AND mode = "
	         "'AccessExclusiveLock' AND (database, relation) IN (SELECT database, relation FROM l WHERE granted AND pid = "
	         "%s)) "
	         "OR (locktype = 'object' AND classid = 1262 AND objid = %lu AND mode IN ('ShareLock', 'AccessExclusiveLock'))",
	         conflict, own->pid, own->database);
	if (ask(s, sql, &r, NULL) != ERR_OK)
		return true;
	bool has_waiter = pg_is_true(PQgetvalue(r, 0, 0));
	bool has_conflict = pg_is_true(PQgetvalue(r, 0, 1));
	if (!has_conflict)
		own->conflict_ms = 0;
	else if (own->conflict_ms == 0)
		own->conflict_ms = clock_now_ms();
	return has_waiter || (has_conflict && (own->do_commits_wait || clock_now_ms() - own->conflict_ms > CONFLICT_MS));
}

const struct scan_steps pg_scan_steps = {
        .own_size = sizeof(struct session),
        .is_physical = true,
        .list = list,
        .open = open_table,
        .bound = bound,
        .lock = lock,
        .unlock = unlock,
        .snapshot = snapshot,
        .sum = sum,
        .prepare_check = prepare_check,
        .check = check,
        .position = position,
        .reach = reach,
        .is_blocking = is_blocking,
        .close = close_session,
};
