/* A bound is a value of the primary key: its columns in hexadecimal, numbers in decimal, each followed by a comma. A range
 * excludes its lower bound and includes its upper one. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"

#include <mysqld_error.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define KEY_COLUMNS_MAX    8
#define RESULT_MS          600000
#define ROW_OVERHEAD_BYTES 32
#define MEASURED_MAX       100 /* columns whose length counts for the rate: a longer sum overruns the server's stack */

#define QUOTED_COLUMN "CONCAT('`', REPLACE(column_name, '`', '``'), '`')"

/* A MariaDB table can be versioned by transaction ids, which each server assigns for itself. */
#define IS_REPLICATED "NOT (data_type = 'bigint' AND COALESCE(generation_expression, '') IN ('ROW START', 'ROW END'))"

struct key_column {
	char name[2 * SCAN_NAME_SIZE]; /* quoted */
	char charset[40];              /* of its literals; "": it is a number */
};

struct session {
	MYSQL *conn, *lock;
	MYSQL *watch;     /* looks for waiters, and cancels statements */
	MYSQL *busy;      /* the one whose statement is running, or NULL */
	bool is_reading;  /* conn may hold a lock on the table */
	bool has_history; /* the table is system-versioned */
	struct buf table; /* quoted */
	struct buf where; /* finds the table in information_schema */
	struct key_column key[KEY_COLUMNS_MAX];
	unsigned key_count;
	MYSQL_RES *result; /* of the last statement */
};

/* words begins and ends with a space. */
static bool is_among(const char *word, const char *words)
{
	char spaced[80];

	snprintf(spaced, sizeof spaced, " %s ", word);
	return strcasestr(words, spaced) != NULL;
}

static int classify(MYSQL *conn, struct err *e)
{
	unsigned code = mysql_errno(conn);

	if (code == ER_NO_SUCH_TABLE || code == ER_BAD_DB_ERROR || code == ER_TABLESPACE_DISCARDED)
		return err_set(e, ERR_NOTFOUND, "%s", mysql_error(conn));
	if (code == ER_NOT_KEYFILE || my_is_table_defect(code))
		return err_set(e, ERR_IO, "%s", mysql_error(conn));
	return err_set(e, ERR_SQL, "%s", mysql_error(conn));
}

__attribute__((format(printf, 4, 5))) static int run(struct scan *s, MYSQL *conn, struct err *e, const char *format, ...)
{
	struct session *own = s->own;
	va_list ap;
	char *sql;

	if (conn == NULL)
		return err_set(e, ERR_REFUSED, "reading it kept a client or replay waiting");
	va_start(ap, format);
	int len = vasprintf(&sql, format, ap);
	va_end(ap);
	if (len < 0)
		return err_set(e, ERR_NOMEM, "out of memory for a statement");
	mysql_free_result(own->result);
	own->result = NULL;
	int rc = call_send(conn, sql);
	free(sql);
	if (rc != ERR_OK)
		return classify(conn, e);
	own->busy = conn;
	TRY(scan_wait(s, call_socket(conn), INT64_MAX, e));
	own->busy = NULL;
	if (mysql_read_query_result(conn) != 0 || call_result(conn, &own->result, clock_now_ms() + RESULT_MS) != ERR_OK)
		return classify(conn, e);
	return ERR_OK;
}

static void close_session(struct scan *s)
{
	struct session *own = s->own;
	char sql[40];

	if (own->busy != own->lock) { /* writers are waiting for this */
		mysql_close(own->lock);
		own->lock = nullptr;
	}
	if (own->busy != NULL) {
		snprintf(sql, sizeof sql, "KILL QUERY %lu", mysql_thread_id(own->busy));
		(void)!my_run(own->watch, sql, SCAN_QUERY_MS, NULL, NULL);
	}
	mysql_free_result(own->result);
	mysql_close(own->lock);
	mysql_close(own->conn);
	mysql_close(own->watch);
	buf_done(&own->table);
	buf_done(&own->where);
	memset(own, 0, sizeof *own);
}

/* Leaves a session that is outside a transaction. */
static int reset_session(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	if (own->is_reading) {
		own->is_reading = false;
		return run(s, own->conn, e, "ROLLBACK");
	}
	if (own->conn != NULL)
		return ERR_OK;
	TRY(my_open_own(s->ctx, SCAN_QUERY_MS, &own->watch, e));
	TRY(my_open_own(s->ctx, SCAN_QUERY_MS, &own->conn, e));
	return run(s, own->conn, e, "SET SESSION lock_wait_timeout = 2, %s = 0",
	           my_of(s->ctx)->f->is_mariadb ? "query_cache_type" : "information_schema_stats_expiry");
}

/* Each server has accounts and statistics of its own in `mysql`. The excluded engines keep no rows on this server's disk. */
static int list(struct scan *s, json_t *tables, struct err *e)
{
	struct session *own = s->own;
	MYSQL_ROW row;

	TRY(reset_session(s, e));
	TRY(run(s, own->conn, e,
	        "SELECT table_schema, table_name, CONCAT(table_schema, '.', table_name), COALESCE(data_length, 0) FROM "
	        "information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN "
	        "('mysql', 'sys', 'performance_schema', 'information_schema') AND UPPER(COALESCE(engine, '')) NOT IN "
	        "('MEMORY', "
	        "'BLACKHOLE', 'FEDERATED', 'MRG_MYISAM', 'CONNECT', 'SPIDER', 'SPHINX') ORDER BY 1, 2"));
	while ((row = mysql_fetch_row(own->result)) != NULL)
		scan_add_table(tables, row[0], row[1], row[2], strtoll(row[3], NULL, 10), false);
	return ERR_OK;
}

static int open_table(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	TRY(reset_session(s, e));
	buf_clear(&own->table);
	text_add_quoted(&own->table, '`', '`', s->database);
	buf_puts(&own->table, ".");
	text_add_quoted(&own->table, '`', '`', s->table);
	buf_clear(&own->where);
	buf_puts(&own->where, "table_schema = ");
	my_add_literal(&own->where, s->database);
	buf_puts(&own->where, " AND table_name = ");
	my_add_literal(&own->where, s->table);
	/* Only reading a row shows that the tablespace was discarded for an import. */
	return run(s, own->conn, e, "SELECT 1 FROM %s LIMIT 1", own->table.data);
}

/* False for a type whose values do not compare with literals in the order of the index, such as ENUM and FLOAT. */
static bool choose_literal(struct key_column *column, const char *type, const char *charset)
{
	if (is_among(type, " tinyint smallint mediumint int bigint decimal year "))
		charset = "";
	else if (is_among(type, " binary varbinary "))
		charset = "binary";
	else if (is_among(type, " date datetime timestamp time uuid inet4 inet6 "))
		charset = "latin1";
	else if (!is_among(type, " char varchar "))
		return false;
	return STR_COPY(column->charset, charset);
}

/* The leading columns of the primary key by which the table can be divided, and whether it has history rows. */
static int read_key(struct scan *s, struct err *e)
{
	struct session *own = s->own;
	MYSQL_ROW row;

	memset(own->key, 0, sizeof own->key);
	own->key_count = 0;
	TRY(run(s, own->conn, e,
	        "SELECT " QUOTED_COLUMN ", data_type, COALESCE(character_set_name, ''), sub_part IS NULL AND collation <=> 'A' "
	        "FROM (SELECT column_name, seq_in_index, sub_part, collation FROM information_schema.statistics WHERE %s "
	        "AND "
	        "index_name = 'PRIMARY' LIMIT 64) k JOIN (SELECT column_name, data_type, character_set_name FROM "
	        "information_schema.columns WHERE %s AND " IS_REPLICATED
	        " LIMIT 4096) c USING (column_name) ORDER BY seq_in_index",
	        own->where.data, own->where.data));
	while (own->key_count < KEY_COLUMNS_MAX && (row = mysql_fetch_row(own->result)) != NULL) {
		struct key_column *column = &own->key[own->key_count];

		if (row[3][0] != '1' || !choose_literal(column, row[1], row[2]))
			break;
		STR_COPY(column->name, row[0]);
		own->key_count++;
	}
	TRY(run(s, own->conn, e, "SELECT 1 FROM information_schema.tables WHERE %s AND table_type = 'SYSTEM VERSIONED'",
	        own->where.data));
	own->has_history = mysql_num_rows(own->result) > 0;
	return ERR_OK;
}

/* Appends "the key is above the bound", or its opposite. The optimizers use no index for a comparison of rows. */
static void add_comparison(struct buf *sql, const struct session *own, const char *bound, bool is_above)
{
	AUTO(buf_done) struct buf value = {};
	unsigned i;

	for (i = 0; i < own->key_count && strchr(bound, ',') != NULL; i++) {
		const struct key_column *column = &own->key[i];

		buf_clear(&value);
		if (column->charset[0] != '\0')
			buf_printf(&value, "_%s X'%.*s'", column->charset, (int)strspn(bound, "0123456789ABCDEF"), bound);
		else
			buf_printf(&value, "(%.*s)", (int)strspn(bound, "0123456789-."), bound);
		buf_printf(sql, "(%s %c %s OR %s = %s AND ", column->name, is_above ? '>' : '<', value.data, column->name,
		           value.data);
		bound = strchr(bound, ',') + 1;
	}
	buf_puts(sql, is_above && i > 0 ? "FALSE" : "TRUE");
	while (i-- > 0)
		buf_puts(sql, ")");
}

static void add_range(struct buf *sql, const struct scan *s)
{
	const struct session *own = s->own;

	buf_printf(sql, " FROM %s %s %s WHERE ", own->table.data, own->has_history ? "FOR SYSTEM_TIME ALL" : "",
	           own->key_count > 0 ? "FORCE INDEX (PRIMARY)" : "");
	add_comparison(sql, own, s->from, true);
	buf_puts(sql, " AND ");
	add_comparison(sql, own, s->to, false);
}

static int bound(struct scan *s, int64_t rows, struct err *e)
{
	struct session *own = s->own;
	uint32_t layout = s->layout;
	AUTO(buf_done) struct buf sql = {};
	MYSQL_ROW row;

	TRY(run(s, own->conn, e, "SELECT 1 FROM information_schema.tables WHERE %s AND engine = 'InnoDB'", own->where.data));
	s->lacks_snapshots = mysql_num_rows(own->result) == 0;
	TRY(read_key(s, e));
	s->layout = str_hash((const char *)own->key, sizeof own->key);
	if (own->key_count == 0 || (s->from[0] != '\0' && s->layout != layout))
		return ERR_OK;
	for (const struct key_column *column = own->key; column < own->key + own->key_count; column++) {
		if (column->charset[0] != '\0')
			buf_printf(&sql, "HEX(CONCAT(%s)), ',', ", column->name);
		else
			buf_printf(&sql, "%s, ',', ", column->name);
	}
	buf_puts(&sql, "'')");
	add_range(&sql, s);
	for (unsigned i = 0; i < own->key_count; i++)
		buf_printf(&sql, "%s %s", i == 0 ? " ORDER BY" : ",", own->key[i].name);
	own->is_reading = true;
	TRY(run(s, own->conn, e, "SELECT CONCAT(%s LIMIT %lld, 1", sql.data, (long long)rows - 1));
	if ((row = mysql_fetch_row(own->result)) != NULL && row[0] != NULL)
		STR_COPY(s->to, row[0]);
	return ERR_OK;
}

/* Only without autocommit does MariaDB wait for the transactions that have written to an InnoDB table. The server's timeouts,
 * which count whole seconds, release the lock if this process stalls. */
static int lock(struct scan *s, struct err *e)
{
	struct session *own = s->own;

	TRY(my_open_own(s->ctx, SCAN_QUERY_MS, &own->lock, e));
	TRY(run(s, own->lock, e,
	        "SET SESSION autocommit = 0, innodb_table_locks = 1, lock_wait_timeout = 1, "
	        "innodb_lock_wait_timeout = 1, wait_timeout = 1"));
	scan_begin_lock(s);
	return run(s, own->lock, e, "LOCK TABLES %s READ", own->table.data);
}

static bool unlock(struct scan *s)
{
	struct session *own = s->own;
	bool was_held = own->lock != NULL && my_run(own->lock, "UNLOCK TABLES", SCAN_QUERY_MS, NULL, NULL) == ERR_OK;

	mysql_close(own->lock);
	own->lock = NULL;
	return was_held;
}

static int snapshot(struct scan *s, struct err *e)
{
	struct session *own = s->own;
	int rc = run(s, own->conn, e, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY");

	own->is_reading = true;
	TRY(rc);
	return run(s, own->conn, e, "SELECT 1 FROM %s LIMIT 0", own->table.data);
}

/* Each value has its length in front, so that no two rows give the same text. A long one is hashed first, because the text is
 * limited by max_allowed_packet. A FLOAT would be printed with six digits. */
static void add_value(struct buf *sql, const char *column, const char *type)
{
	buf_printf(sql, ", IFNULL(LENGTH(%s), -1), ", column);
	if (strstr(type, "blob") != NULL || strstr(type, "text") != NULL || strcmp(type, "json") == 0)
		buf_printf(sql, "SHA2(%s, 256)", column);
	else if (strcmp(type, "float") == 0)
		buf_printf(sql, "%s + 0e0", column);
	else
		buf_printf(sql, "CAST(%s AS BINARY)", column);
}

/* What decides which rows the table accepts and keeps. A replica may have further indexes that are not unique. */
static int sum_definition(struct scan *s, unsigned long long *ret, struct err *e)
{
	struct session *own = s->own;
	AUTO(buf_done) struct buf triggers = {};
	MYSQL_ROW row;

	my_add_literal(&triggers, s->database);
	buf_puts(&triggers, " AND event_object_table = ");
	my_add_literal(&triggers, s->table);
	TRY(run(s, own->conn, e,
	        "SELECT CRC32(engine) FROM information_schema.tables WHERE %s UNION ALL "
	        "SELECT CRC32(CONCAT_WS(',', ordinal_position, data_type, character_maximum_length, numeric_precision, "
	        "numeric_scale)) FROM information_schema.columns WHERE %s UNION ALL "
	        "SELECT CRC32(column_name) + seq_in_index FROM information_schema.statistics WHERE %s AND non_unique = 0 "
	        "UNION ALL SELECT CRC32(trigger_name) FROM information_schema.triggers WHERE event_object_schema = %s",
	        own->where.data, own->where.data, own->where.data, triggers.data));
	while ((row = mysql_fetch_row(own->result)) != NULL)
		if (row[0] != NULL)
			*ret += strtoull(row[0], NULL, 10);
	return ERR_OK;
}

/* Independent of the order of the rows. */
static uint32_t sum_result(MYSQL_RES *result)
{
	AUTO(buf_done) struct buf text = {};
	uint32_t total = 0;
	MYSQL_ROW row;

	while ((row = mysql_fetch_row(result)) != NULL) {
		buf_clear(&text);
		for (unsigned i = 0; i < mysql_num_fields(result); i++) {
			if (row[i] != NULL)
				my_add_literal(&text, row[i]);
			buf_puts(&text, ",");
		}
		total += str_hash(text.data, text.len);
	}
	return total;
}

/* Cascades are not logged: each replica runs its own. The digest must stay as earlier releases compute it. */
static int sum_details(struct scan *s, struct scan_sum *ret, struct err *e)
{
	struct session *own = s->own;

	TRY(run(s, own->conn, e,
	        "SELECT ordinal_position, column_type, is_nullable, column_default, collation_name, extra "
	        "FROM information_schema.columns WHERE %s",
	        own->where.data));
	ret->version = (uint32_t)mysql_get_server_version(own->conn);
	ret->details = sum_result(own->result);
	TRY(run(s, own->conn, e,
	        "SELECT column_name, ordinal_position, referenced_table_schema, k.referenced_table_name, "
	        "referenced_column_name, REPLACE(CONCAT(update_rule, ',', delete_rule), 'NO ACTION', 'RESTRICT') FROM "
	        "(SELECT * FROM information_schema.key_column_usage WHERE %s LIMIT 65536) k JOIN "
	        "(SELECT * FROM information_schema.referential_constraints WHERE constraint%s LIMIT 65536) r "
	        "USING (constraint_name)",
	        own->where.data, own->where.data + strlen("table")));
	ret->details += sum_result(own->result);
	return ERR_OK;
}

static int sum(struct scan *s, struct scan_sum *ret, struct err *e)
{
	AUTO(buf_done) struct buf values = {};
	AUTO(buf_done) struct buf lengths = {};
	AUTO(buf_done) struct buf range = {};
	struct session *own = s->own;
	unsigned long long definition = 0;
	unsigned measured = 0;
	MYSQL_ROW row;

	TRY(read_key(s, e));
	if (s->from[0] == '\0') {
		TRY(sum_definition(s, &definition, e));
		TRY(sum_details(s, ret, e));
	}
	TRY(run(s, own->conn, e,
	        "SELECT " QUOTED_COLUMN ", data_type FROM information_schema.columns WHERE %s AND extra NOT LIKE "
	        "'%%VIRTUAL%%' AND " IS_REPLICATED " ORDER BY ordinal_position",
	        own->where.data));
	buf_puts(&values, "_binary ',', ''");
	buf_puts(&lengths, "0");
	while ((row = mysql_fetch_row(own->result)) != NULL) {
		add_value(&values, row[0], row[1]);
		if (strstr(row[1], "int") == NULL && ++measured <= MEASURED_MAX)
			buf_printf(&lengths, " + IFNULL(LENGTH(%s), 0)", row[0]);
	}
	add_range(&range, s);
	TRY(run(s, own->conn, e,
	        "SELECT COUNT(*), IFNULL(SUM(CAST(CONV(LEFT(SHA2(CONCAT_WS(%s), 256), 16), 16, 10) AS UNSIGNED)), 0), "
	        "IFNULL(SUM(%s), 0)%s",
	        values.data, lengths.data, range.data));
	if ((row = mysql_fetch_row(own->result)) != NULL) {
		ret->rows = strtoll(row[0], NULL, 10);
		ret->bytes = strtoll(row[2], NULL, 10) + ret->rows * ROW_OVERHEAD_BYTES;
		snprintf(ret->digest, sizeof ret->digest, "%s %x %llx", row[1], str_hash(values.data, values.len), definition);
		TRY(reset_session(s, e));
	}
	return ERR_OK;
}

/* CHECK TABLE returns no error codes. Its last row is the verdict: of the type "error" for damage, and a "status" other than
 * OK if it could not run. */
static int check(struct scan *s, struct err *e)
{
	struct session *own = s->own;
	char first[256] = "";
	MYSQL_ROW row, last = NULL;
	int rc = reset_session(s, e);

	own->is_reading = true;
	TRY(rc);
	TRY(run(s, own->conn, e, "CHECK TABLE %s", own->table.data));
	while ((row = mysql_fetch_row(own->result)) != NULL) {
		if (last == NULL)
			STR_COPY(first, row[3]);
		last = row;
	}
	if (last != NULL && strcmp(last[2], "error") == 0)
		return err_set(e, ERR_IO, "%s", first);
	if (last == NULL || (strcmp(last[2], "note") != 0 && strcmp(last[3], "OK") != 0))
		return err_set(e, ERR_SQL, "CHECK TABLE failed: %s", first);
	return reset_session(s, e);
}

static int position(struct scan *s, struct buf *ret, struct err *e)
{
	struct session *own = s->own;
	MYSQL_ROW row;

	TRY(run(s, own->conn, e, "SELECT @@global.%s", my_of(s->ctx)->f->is_mariadb ? "gtid_binlog_pos" : "gtid_executed"));
	if ((row = mysql_fetch_row(own->result)) != NULL && row[0] != NULL)
		buf_puts(ret, row[0]);
	return ERR_OK;
}

static int reach(struct scan *s, const char *goal, struct err *e)
{
	struct session *own = s->own;
	MYSQL_ROW row;

	if (strpbrk(goal, "'\\") != NULL)
		return err_set(e, ERR_PROTOCOL, "invalid position");
	TRY(reset_session(s, e));
	TRY(run(s, own->conn, e, my_of(s->ctx)->f->wait, goal, 1));
	if ((row = mysql_fetch_row(own->result)) == NULL || row[0] == NULL || strcmp(row[0], "0") != 0)
		return err_set(e, ERR_TIMEOUT, "timed out");
	return ERR_OK;
}

/* MariaDB does not show who holds a lock, so every session that waits for a table counts. One that has waited for long was
 * not helped when we gave way. The applier's time is that of its transaction. */
static bool is_blocking(struct scan *s)
{
	struct session *own = s->own;
	AUTO(buf_done) struct buf found = {};
	char sql[320];

	if (!own->is_reading)
		return false;
	snprintf(sql, sizeof sql,
	         "SELECT 1 FROM information_schema.processlist WHERE id <> %lu AND (state LIKE 'Waiting for table%%' OR state "
	         "= "
	         "'Waiting for schema metadata lock') AND (time < 5 OR user = 'system user') LIMIT 1",
	         mysql_thread_id(own->conn));
	return my_text(own->watch, sql, SCAN_QUERY_MS, &found, NULL) != ERR_OK || found.len > 0;
}

const struct scan_steps my_scan_steps = {
        .own_size = sizeof(struct session),
        .check_may_block = true,
        .list = list,
        .open = open_table,
        .bound = bound,
        .lock = lock,
        .unlock = unlock,
        .snapshot = snapshot,
        .sum = sum,
        .check = check,
        .position = position,
        .reach = reach,
        .is_blocking = is_blocking,
        .close = close_session,
};
