/* history: turning a table's history on and off, and showing who changed what (docs/watch.md). */
#include "core/base/try.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/sql_connection.h"
#include "shell/client/sql_print.h"
#include "shell/commands/commands.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX "mha_history_"

/* A row as a watch sends it. */
#define CHANGE                                                                                                                 \
	"json_object('rev', CAST(revision AS TEXT), 'ordinal', ordinal, 'at', changed_at, 'user', user_name, 'op', operation," \
	" 'old', json(old_row), 'new', json(new_row))"

/* The values of a change, and whether one is in the column $1 and is written as $2. */
#define VALUES    "json_tree(json_array(json(old_row), json(new_row)))"
#define IS_COLUMN "key = $1 COLLATE NOCASE"
#define IS_VALUE                                                                                                               \
	"CASE type WHEN 'text' THEN atom = $2 WHEN 'null' THEN lower($2) = 'null'"                                             \
	" WHEN 'true' THEN lower($2) IN ('true', 't', 'yes', 'on', '1') WHEN 'false' THEN lower($2) IN ('false', 'f', 'no', "  \
	"'off', '0')"                                                                                                          \
	" ELSE atom = json_extract(iif(json_valid($2), $2, 'null'), '$') END"

DEFINE_RELEASE(PGconn *, PQfinish)
DEFINE_RELEASE(PGresult *, PQclear)

static void put_name(struct buf *sql, const char *prefix, const char *name)
{
	buf_printf(sql, "\"%s", prefix);
	for (; *name != '\0'; name++)
		buf_add(sql, *name == '"' ? "\"\"" : name, *name == '"' ? 2 : 1);
	buf_puts(sql, "\"");
}

struct connection {
	struct shell *sh;
	PGconn *pg;
	const char *table; /* whose history is read; nullptr: none */
};

static void connection_done(struct connection *c)
{
	PQfinish_local(&c->pg);
}

/* params ends with nullptr. *ret (may be nullptr) is returned on success: PQclear. */
static int query(const struct connection *c, const char *sql, const char *const *params, PGresult **ret, struct err *e)
{
	int count = 0;

	while (params != nullptr && params[count] != nullptr)
		count++;
	PGresult *res = PQexecParams(c->pg, sql, count, nullptr, params, nullptr, nullptr, 0);
	const char *sqlstate = PQresultErrorField(res, PG_DIAG_SQLSTATE);
	if (c->table != nullptr && sqlstate != nullptr && strcmp(sqlstate, "42P01") == 0) {
		PQclear(res);
		return err_set(e, ERR_SQL, "table \"%s\" does not exist or has no history: see `history list`", c->table);
	}
	if (ret == nullptr || PQresultStatus(res) != PGRES_TUPLES_OK)
		return sql_connection_check(c->sh, res, sql, e);
	*ret = res;
	return ERR_OK;
}

/* --- the switch --- */

static int alter(struct shell *sh, const struct options *o, const char *table, const char *action, struct err *e)
{
	AUTO(connection_done) struct connection c = {.sh = sh};
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "ALTER TABLE ");
	put_name(&sql, "", table);
	buf_printf(&sql, " %s", action);
	TRY(sql_connection_open_sqlite(sh, o, &c.pg, e));

	PGresult *res = PQexecParams(c.pg, sql.data, 0, nullptr, nullptr, nullptr, nullptr, 0);
	if (PQresultStatus(res) == PGRES_COMMAND_OK)
		sql_print_result(&sh->out, res, false);
	return sql_connection_check(sh, res, sql.data, e);
}

int history_enable(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	AUTO(buf_done) struct buf action = {};
	const char *size = args[1];

	buf_puts(&action, "ENABLE HISTORY");
	if (size != nullptr) {
		size_t digits = strspn(size, "0123456789");
		const char *unit = size + digits + strspn(size + digits, " ");

		if (digits == 0 || (strcasecmp(unit, "kB") != 0 && strcasecmp(unit, "MB") != 0))
			return err_set(e, ERR_INVAL, "invalid size \"%s\": write it as 512kB or 16MB", size);
		buf_printf(&action, " LIMIT %.*s %s", (int)digits, size, unit);
	}
	return alter(sh, o, args[0], action.data, e);
}

int history_disable(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	AUTO(buf_done) struct buf question = {};

	buf_printf(&question, "This deletes the history of table %s and ends its watches.\n", args[0]);
	TRY(confirm(sh, o, question.data, nullptr, e));
	return alter(sh, o, args[0], "DISABLE HISTORY", e);
}

int history_tables(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	AUTO(connection_done) struct connection c = {.sh = sh};
	AUTO(PQclear_local) PGresult *res = nullptr;

	TRY(sql_connection_open_sqlite(sh, o, &c.pg, e));
	TRY(query(&c,
	          "SELECT substr(name, length('" PREFIX "') + 1) AS \"table\","
	          " CAST(substr(sql, instr(sql, 'max_bytes BIGINT AS (') + length('max_bytes BIGINT AS (')) AS INTEGER) / 1024"
	          " AS limit_kb FROM sqlite_schema WHERE type = 'table' AND name GLOB '" PREFIX "*' ORDER BY 1",
	          nullptr, &res, e));
	sql_print_untrusted(&sh->out, res);
	return ERR_OK;
}

/* --- changes --- */

static void put_value(struct buf *text, const json_t *value)
{
	AUTO(free_local) char *json = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);

	buf_puts(text, json != nullptr ? json : "null");
}

/* name="mtu" value=1500 -> 9000 */
static void put_row(struct buf *text, const json_t *change)
{
	json_t *old = json_object_get(change, "old"), *new = json_object_get(change, "new"), *value;
	const char *column;

	buf_puts(text, "");
	json_object_foreach(json_is_object(old) ? old : new, column, value) {
		const json_t *after = json_object_get(new, column);

		buf_printf(text, "%s%s=", text->len > 0 ? " " : "", column);
		put_value(text, value);
		if (after == nullptr || json_equal(value, after))
			continue;
		buf_puts(text, " -> ");
		put_value(text, after);
	}
}

static void print_changes(const struct shell *sh, const json_t *changes, bool has_titles)
{
	AUTO(table_done) struct table table;
	const json_t *change;
	size_t i;

	table_init(&table);
	table.csv = CSV_NO_FORMULA;
	table_column(&table, "revision", true, 12);
	table_column(&table, "at", false, 29);
	table_column(&table, "user", false, 8);
	table_column(&table, "operation", false, 9);
	table_column(&table, "row", false, 0);
	json_array_foreach(changes, i, change) {
		AUTO(buf_done) struct buf row = {};

		put_row(&row, change);
		table_cell(&table, json_string_value(json_object_get(change, "rev")));
		table_cell(&table, json_string_value(json_object_get(change, "at")));
		table_cell(&table, json_string_value(json_object_get(change, "user")));
		table_cell(&table, json_string_value(json_object_get(change, "op")));
		table_cell(&table, row.data);
	}
	if (sh->out.format == OUT_CSV)
		table_print_csv(&table, &sh->out, has_titles);
	else if (has_titles)
		table_print(&table, &sh->out, TABLE_PLAIN, 0);
	else
		table_print_rows(&table, &sh->out, TABLE_PLAIN, 0);
}

/* `rest` follows the table in the query. *ret: returned, json_decref. */
static int read_changes(const struct connection *c, const char *rest, const char *const *params, json_t **ret, struct err *e)
{
	AUTO(PQclear_local) PGresult *res = nullptr;
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SELECT CAST(" CHANGE " AS TEXT) FROM (SELECT * FROM ");
	put_name(&sql, PREFIX, c->table);
	buf_printf(&sql, " %s) ORDER BY revision, ordinal", rest);
	TRY(query(c, sql.data, params, &res, e));

	*ret = json_array();
	for (int row = 0; row < PQntuples(res); row++)
		json_array_append_new(*ret, json_loads(PQgetvalue(res, row, 0), 0, nullptr));
	return ERR_OK;
}

/* One that has been dropped or renamed can still be in the history. */
static int check_column(const struct connection *c, const char *column, struct err *e)
{
	AUTO(PQclear_local) PGresult *res = nullptr;
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SELECT 1 FROM pragma_table_xinfo($2) WHERE name = $1 COLLATE NOCASE UNION ALL SELECT 1 FROM ");
	put_name(&sql, PREFIX, c->table);
	buf_puts(&sql, ", " VALUES " WHERE operation <> 'reread' AND " IS_COLUMN " LIMIT 1");
	TRY(query(c, sql.data, (const char *[]){column, c->table, nullptr}, &res, e));
	if (PQntuples(res) == 0)
		return err_set(e, ERR_SQL, "table \"%s\" has no column \"%s\"", c->table, column);
	return ERR_OK;
}

int history_show(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	AUTO(connection_done) struct connection c = {.sh = sh, .table = args[0]};
	AUTO(free_local) char *column = args[1] != nullptr ? mem_strdup(args[1]) : nullptr;
	AUTO(buf_done) struct buf rest = {};
	json_auto_t *changes = nullptr;
	char *value = column != nullptr ? strchr(column, '=') : nullptr;

	if (column != nullptr && value == nullptr)
		return err_set(e, ERR_INVAL, "invalid condition \"%s\": write it as COLUMN=VALUE", column);
	buf_printf(&rest, "WHERE revision > %" PRIu64, o->after);
	if (value != nullptr) {
		*value++ = '\0';
		buf_puts(&rest, " AND EXISTS (SELECT 1 FROM " VALUES " WHERE " IS_COLUMN " AND " IS_VALUE ")");
	}
	/* With --after, the next ones; else the latest. */
	const char *order = (o->given & OPT_AFTER) != 0 ? "ASC" : "DESC";
	buf_printf(&rest, " ORDER BY revision %s, ordinal %s LIMIT %u", order, order, o->limit);

	TRY(sql_connection_open_sqlite(sh, o, &c.pg, e));
	if (column != nullptr)
		TRY(check_column(&c, column, e));
	TRY(read_changes(&c, rest.data, (const char *[]){column, value, nullptr}, &changes, e));
	if (sh->out.format == OUT_JSON) {
		json_auto_t *all = json_pack("{s:i, s:O}", "version", 1, "changes", changes);

		out_json(&sh->out, all);
	} else {
		print_changes(sh, changes, true);
	}
	return ERR_OK;
}

/* --- following --- */

struct follower {
	struct connection *connection;
	int64_t revision; /* of the last change that was printed */
	bool has_printed;
};

/* 0: there is no change. */
static int64_t revision_of(const json_t *change)
{
	return strtoll(api_string(change, "rev"), nullptr, 10);
}

static void print_next(struct follower *f, json_t *changes)
{
	const struct shell *sh = f->connection->sh;
	json_t *change;
	size_t i;

	json_array_foreach(changes, i, change) {
		f->revision = revision_of(change);
		json_object_del(change, "table");
		json_object_del(change, "last");
		json_object_del(change, "types");
		if (sh->out.format == OUT_JSON)
			out_json(&sh->out, change);
	}
	if (sh->out.format != OUT_JSON)
		print_changes(sh, changes, !f->has_printed);
	f->has_printed = true;
	fflush(sh->out.stream);
}

/* A watch ends at a gap, and a person wants to see what caused it and what follows. So those rows are queried. */
static int catch_up(struct follower *f, struct err *e)
{
	json_auto_t *changes = nullptr;
	char text[64];

	snprintf(text, sizeof text, "WHERE revision > %" PRId64, f->revision);
	TRY(read_changes(f->connection, text, nullptr, &changes, e));
	print_next(f, changes);
	snprintf(text, sizeof text, "%" PRId64, f->revision);
	return query(f->connection, "CALL mha_watch($1, $2)", (const char *[]){f->connection->table, text, nullptr}, nullptr,
	             e);
}

static int read_latest(struct follower *f, struct err *e)
{
	json_auto_t *changes = nullptr;

	TRY(read_changes(f->connection, "ORDER BY revision DESC, ordinal DESC LIMIT 1", nullptr, &changes, e));
	int64_t latest = revision_of(json_array_get(changes, 0));
	if (latest < f->revision)
		f->revision = latest;
	return ERR_OK;
}

/* Until the watch ends. */
static int print_notifications(struct follower *f, struct err *e)
{
	PGconn *pg = f->connection->pg;

	for (;;) {
		PGnotify *n = PQnotifies(pg);

		if (n == nullptr) {
			(void)poll(&(struct pollfd){.fd = PQsocket(pg), .events = POLLIN}, 1, -1);
			if (PQconsumeInput(pg) == 1)
				continue;
			return err_set(e, ERR_UNREACHABLE, "the connection to the store was lost: go on with --after %" PRId64,
			               f->revision);
		}
		json_auto_t *changes = json_pack("[o]", json_loads(n->extra, 0, nullptr));
		PQfreemem(n);
		if (json_object_get(json_array_get(changes, 0), "rev") == nullptr)
			return ERR_OK;
		print_next(f, changes);
	}
}

int history_follow(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	AUTO(connection_done) struct connection c = {.sh = sh, .table = args[0]};
	struct follower f = {.connection = &c, .revision = INT64_MAX};

	if ((o->given & OPT_AFTER) != 0 && o->after < INT64_MAX)
		f.revision = (int64_t)o->after;
	TRY(sql_connection_open_sqlite(sh, o, &c.pg, e));
	for (;;) {
		TRY(read_latest(&f, e));
		TRY(catch_up(&f, e));
		TRY(print_notifications(&f, e));
	}
}
