/* COPY ... FROM STDIN. The client's lines are gathered to INSERTs of as many rows as one request carries. While one runs
 * nothing more is taken from the client, so memory stays bounded. */
#include "core/base/try.h"
#include "store/dq/names.h"
#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/copy.h"
#include "store/frontend/protocol/copy_internal.h"
#include "store/frontend/session/right.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/statement/literal.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/type_name.h"
#include "store/frontend/text/words.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/fit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define LINE_MAX_BYTES  (16 * 1024 * 1024)
#define BATCH_VALUES    2000 /* a table has no more columns */
#define BATCH_MAX_BYTES (1024 * 1024)

void copy_from_free(struct copy *c)
{
	buf_done(&c->in);
	buf_done(&c->bytes);
	buf_done(&c->converting);
	buf_done(&c->definition);
	buf_done(&c->now_names);
	buf_done(&c->now_values);
	value_done(&c->value);
	json_decref(c->enums);
	free(c->types);
	free(c->fields);
	free(c->values);
	free(c->lines);
	free(c->insert.sql);
}

bool copy_is_reading(const struct session *s)
{
	return s->command.copy != NULL && s->command.copy->is_reading;
}

static void fail(struct session *s, const struct sqlerr *e)
{
	struct sqlerr own = *e; /* it may lie in what is freed now */

	schema_end_statement(s); /* the client does not send its data twice */
	copy_finish(s, NULL, &own);
}

/* --- INSERT --- */

static void go_on(struct session *s);

/* In quotes: SQLite reserves words that PostgreSQL does not, such as "index". */
static void put_names(struct buf *sql, const char *names)
{
	for (struct words w = words_start(names, 0); w.t.kind != TOKEN_END; words_next(&w)) {
		const char *quote = w.t.kind == TOKEN_WORD ? "\"" : "";

		buf_printf(sql, "%s%.*s%s ", quote, (int)w.t.len, w.t.at, quote);
	}
}

static void put_insert(struct copy *c, struct buf *sql, size_t rows)
{
	size_t row, i;

	buf_puts(sql, "INSERT INTO ");
	put_names(sql, c->spec.table);
	buf_puts(sql, "(");
	if (c->spec.columns != NULL)
		put_names(sql, c->spec.columns);
	for (i = 0; c->spec.columns == NULL && i < c->column_count; i++) {
		const char *p;

		buf_puts(sql, i > 0 ? ", \"" : "\"");
		for (p = c->columns[i].name; *p != '\0'; p++)
			buf_add(sql, *p == '"' ? "\"\"" : p, *p == '"' ? 2 : 1);
		buf_puts(sql, "\"");
	}
	buf_puts(sql, c->now_names.len > 0 ? c->now_names.data : "");
	buf_puts(sql, ") VALUES ");
	for (row = 0; row < rows; row++) {
		for (i = 0; i < c->column_count; i++)
			buf_puts(sql, i > 0 ? ", ?" : row > 0 ? "), (?" : "(?");
		buf_puts(sql, c->now_values.len > 0 ? c->now_values.data : "");
	}
	buf_puts(sql, ")");
}

/* c->insert for so many rows: like the one of one row that the shadow has seen, but longer. */
static void make_insert(struct session *s, size_t rows)
{
	struct copy *c = s->command.copy;
	struct buf sql = {0};

	if (c->insert_rows == rows)
		return;
	put_insert(c, &sql, rows);
	free(c->insert.sql);
	c->insert = s->command.inner;
	c->insert.sql = sql.data;
	/* These have the length of one row, and the values are canonical already. */
	c->insert.canonical_oids = c->insert.param_oids = NULL;
	c->insert.info.param_count = (unsigned)(rows * c->column_count);
	c->insert_rows = rows;
}

static void run_insert(struct session *s, size_t first, size_t rows, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct copy *c = s->command.copy;
	struct exec_input in = {.st = &c->insert,
	                        .params = c->values + first * c->column_count,
	                        .param_count = rows * c->column_count,
	                        .sink = &s->out};

	make_insert(s, rows);
	exec_start(s, &in, cb);
}

/* All of the rows failed for one of them. To name its line they are tried one by one, behind a savepoint that is never
 * released: should a trigger or an ON CONFLICT ROLLBACK have ended the transaction, it opens another, and whatever this adds
 * goes with the transaction that has failed. */
static void tried_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;

	if (e == NULL && c->tried < c->rows) {
		c->tried++;
		run_insert(s, c->tried - 1, 1, tried_cb);
		return;
	}
	if (e != NULL)
		c->why = *e;
	copy_set_where(c, c->lines[c->tried > 0 ? c->tried - 1 : 0], NULL, NULL, &c->why);
	fail(s, &c->why);
}

static bool is_about_a_row(const struct sqlerr *e)
{
	return strncmp(e->sqlstate, "23", 2) == 0 || strncmp(e->sqlstate, "22", 2) == 0 || strcmp(e->sqlstate, "42804") == 0 ||
	       strcmp(e->sqlstate, "P0001") == 0;
}

static int definition_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	(void)count;
	(void)e;
	if (values[0].type == DQ_TEXT)
		buf_add(arg, values[0].u.s.data, values[0].u.s.len);
	return ERR_OK;
}

/* What the conversion of the values depends on. */
static int read_definition(struct session *s, struct buf *out, struct sqlerr *e)
{
	buf_puts(out, relation_find(s->db->shadow, "public", RELATION_NORMALIZED) != NULL ? "normalized " : " ");
	return copy_describe_table(s, "SELECT sql FROM sqlite_master WHERE name = ?1 COLLATE NOCASE", definition_cb, out, e);
}

static void prepare_insert(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct buf sql = {0};

	put_insert(s->command.copy, &sql, 1);
	command_read_sqlite(s, sql.data, sql.len, cb); /* copy_read() converts the values */
	buf_done(&sql);
}

static void inserted_cb(struct session *s, const struct sqlerr *e);

/* The schema changed before the first batch got the write slot, and its values are already converted. */
static void prepared_again_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	struct buf definition = {0};
	struct sqlerr own = SQLERR_INIT;
	int rc;

	if (e != NULL) {
		fail(s, e);
		return;
	}
	rc = read_definition(s, &definition, &own);
	if (rc == ERR_OK && strcmp(definition.data, c->definition.data) != 0)
		rc = sqlerr_set(&own, "40001", "table %s was altered during COPY: retry the statement", c->spec.table);
	buf_done(&definition);
	c->insert_rows = 0;
	if (rc == ERR_OK)
		run_insert(s, 0, c->rows, inserted_cb);
	else
		fail(s, &own);
}

static void inserted_cb(struct session *s, const struct sqlerr *e)
{
	static char savepoint[] = "SAVEPOINT mha_copy";
	static const struct statement st = {.kind = STATEMENT_SQL,
	                                    .sql = savepoint,
	                                    .tag = "SAVEPOINT",
	                                    .info.needs.is_complete = true};
	struct exec_input in = {.st = &st, .sink = &s->out};
	struct copy *c = s->command.copy;

	if (e == NULL) {
		c->row_count += c->rows;
		c->rows = 0;
		buf_clear(&c->bytes);
		go_on(s);
		return;
	}
	if (s->schema.is_outdated) {
		prepare_insert(s, prepared_again_cb);
		return;
	}
	c->why = *e;
	if (is_about_a_row(e) && c->rows > 1) {
		exec_start(s, &in, tried_cb);
		return;
	}
	copy_set_where(c, c->lines[c->rows - 1], NULL, NULL, &c->why);
	fail(s, &c->why);
}

static void insert(struct session *s)
{
	struct copy *c = s->command.copy;
	size_t i;

	for (i = 0; i < c->rows * c->column_count; i++)
		if (c->values[i].type == DQ_TEXT || c->values[i].type == DQ_BLOB)
			c->values[i].u.s.data = (c->bytes.data != NULL ? c->bytes.data : "") + (size_t)c->values[i].u.s.data;
	if (s->tx == TX_NONE) { /* all of it or nothing */
		s->tx = TX_IMPLICIT;
		c->owns_tx =
		        s->simple
		                .is_active; /* else the next Sync commits, and what comes up to it belongs to the transaction */
	}
	run_insert(s, 0, c->rows, inserted_cb);
}

/* --- the flow --- */

static void finish(struct session *s)
{
	char tag[64];

	snprintf(tag, sizeof(tag), "COPY %" PRIu64, s->command.copy->row_count);
	copy_finish(s, tag, NULL);
}

static void committed_cb(struct session *s, const struct sqlerr *e)
{
	s->tx = TX_NONE;
	if (e != NULL)
		fail(s, e);
	else
		finish(s);
}

static int read_rows(struct session *s, struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	bool has_more = true;
	int rc = ERR_OK;

	while (rc == ERR_OK && has_more && c->rows < c->rows_max && c->bytes.len < BATCH_MAX_BYTES)
		rc = copy_read(c, &has_more, e);
	return rc;
}

/* A full batch goes out; then the client is heard again. */
static void rows_read_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;

	if (e != NULL) {
		fail(s, e);
		return;
	}
	if (c->rows > 0 && (c->rows == c->rows_max || c->bytes.len >= BATCH_MAX_BYTES || c->is_last)) {
		insert(s);
	} else if (!c->is_last) {
		c->is_reading = true;
		session_resume(s);
	} else if (c->owns_tx) {
		exec_end_tx(s, true, committed_cb);
	} else {
		finish(s);
	}
}

static void go_on(struct session *s)
{
	const struct copy *c = s->command.copy;

	convert_start(s, c->in.len - c->in_at, read_rows, rows_read_cb);
}

static void take_data(struct session *s, const struct msg_in *m)
{
	struct copy *c = s->command.copy;
	struct sqlerr e = SQLERR_INIT;

	if (c->in_at > 0) {
		memmove(c->in.data, c->in.data + c->in_at, c->in.len - c->in_at);
		c->in.len -= c->in_at;
		c->in_at = 0;
	}
	if (c->in.len + m->len > 2 * LINE_MAX_BYTES) {
		sqlerr_set(&e, "54000", "COPY line exceeds the limit of %d MB: split its values over several rows",
		           LINE_MAX_BYTES / 1024 / 1024);
		copy_set_where(c, c->line + 1, NULL, NULL, &e);
		fail(s, &e);
		return;
	}
	buf_add(&c->in, m->body, m->len);
	go_on(s);
}

void copy_take(struct session *s, struct msg_in *m)
{
	struct copy *c = s->command.copy;
	struct sqlerr e = SQLERR_INIT;

	if (m->type == 'H' || m->type == 'S')
		return; /* sent with the Execute, before the client knew of the COPY */
	c->is_reading = false;
	s->is_busy = true;
	if (m->type == 'd') {
		take_data(s, m);
		return;
	}
	if (m->type == 'c') {
		c->is_last = true;
		go_on(s);
		return;
	}
	if (m->type == 'f')
		sqlerr_set(&e, "57014", "COPY from stdin failed: %s", msg_get_string(m));
	else
		sqlerr_set(&e, "08P01", "unexpected message type 0x%02X during COPY from stdin", (unsigned char)m->type);
	copy_set_where(c, c->line + 1, NULL, NULL, &e);
	fail(s, &e);
}

void copy_cancel(struct session *s)
{
	struct copy *c = s->command.copy;
	struct sqlerr e = SQLERR_INIT;

	c->is_reading = false;
	s->is_busy = true;
	sqlerr_set(&e, "57014", LIMIT_CANCEL_USER);
	copy_set_where(c, c->line + 1, NULL, NULL, &e);
	fail(s, &e);
}

static int put_time(struct copy *c, int64_t us, struct buf *out, struct sqlerr *e)
{
	if (datetime_set(&c->value, OID_TIMESTAMPTZ, us, e) != ERR_OK)
		return ERR_SQL;
	literal_put(out, &c->value);
	return ERR_OK;
}

/* The column gets the value that it would have in an INSERT. */
static int add_session_default(struct session *s, const char *column, const char *sql, struct sqltype type, struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	struct buf transaction = {0}, statement = {0}, zone = {0};
	int rc = put_time(c, s->command.tx_start, &transaction, e);

	if (rc == ERR_OK)
		rc = put_time(c, datetime_now(), &statement, e);
	if (rc == ERR_OK) {
		quote_text(&zone, prepare_context(s).zone);
		buf_puts(&c->now_names, ", ");
		quote_name(&c->now_names, column);
		buf_puts(&c->now_values, ", ");
		stored_put_default(&c->now_values, sql, type,
		                   &(struct stored_session){transaction.data, statement.data, zone.data});
	}
	buf_done(&transaction);
	buf_done(&statement);
	buf_done(&zone);
	return rc;
}

static int omit_dropped_default(struct session *s, const char *name, struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	const char *table = names_first(s->command.inner.info.tables);
	const struct relation *r = table != NULL ? relation_find(s->db->shadow, "public", table) : NULL;
	const struct relation_column *column = r != NULL ? relation_column(r, name) : NULL;

	if (column == NULL || !column->has_dropped_default)
		return ERR_OK;
	if (column->is_rowid)
		return sqlerr_set(e, "23502", "null value in column \"%s\" of relation \"%s\" violates not-null constraint",
		                  name, table);
	buf_puts(&c->now_names, ", ");
	quote_name(&c->now_names, name);
	buf_puts(&c->now_values, ", NULL");
	return ERR_OK;
}

/* The sqlite dialect enforces no lengths or ranges, but an offset in a timestamptz must count there too. */
static int type_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct session *s = arg;
	struct copy *c = s->command.copy;
	struct sqltype type = type_name_of_decltype(values[1].u.s.data);
	bool is_postgresql = prepare_context(s).is_postgresql, is_listed = false;

	(void)count;
	if (type.oid == 0 || (!is_postgresql && type.oid != OID_TIMESTAMPTZ))
		return ERR_OK;
	for (size_t i = 0; i < c->column_count; i++) {
		if (strcasecmp(c->columns[i].name, values[0].u.s.data) == 0) {
			c->types[i] = type;
			is_listed = true;
		}
	}
	if (fit_converts_documents(type.oid, values[1].u.s.data))
		names_add(&c->converting, values[0].u.s.data);
	if (!is_postgresql || is_listed)
		return ERR_OK;
	if (values[2].type == DQ_TEXT && stored_default_needs_session(values[2].u.s.data, type.oid))
		return add_session_default(s, values[0].u.s.data, values[2].u.s.data, type, e);
	return omit_dropped_default(s, values[0].u.s.data, e);
}

/* Where SQLite requires INTEGER or REAL, only an annotation has the width. */
static void find_widths(struct session *s, struct copy *c)
{
	struct token t = token_next_solid(c->spec.table, c->spec.table + strlen(c->spec.table));
	json_auto_t *name = def_name(&t, false);
	const struct relation *table = relation_find(s->db->shadow, "public", json_string_value(name));

	for (size_t i = 0; table != nullptr && i < c->column_count; i++) {
		const struct relation_column *column = relation_column(table, c->columns[i].name);

		if (column != nullptr && (c->types[i].oid == OID_INT4 || c->types[i].oid == OID_FLOAT4))
			c->types[i] = column->type;
	}
}

static int find_types(struct session *s, struct sqlerr *e)
{
	struct copy *c = s->command.copy;

	if (s->tx == TX_NONE || s->command.tx_start == 0)
		s->command.tx_start = datetime_now();
	c->keeps_timestamps =
	        !prepare_context(s).is_postgresql && relation_find(s->db->shadow, "public", RELATION_NORMALIZED) == NULL;
	c->enums = json_deep_copy(objects_enums(s->db->shadow)); /* a worker thread may read it */
	c->types = mem_alloc(c->column_count * sizeof(*c->types));
	for (size_t i = 0; i < c->column_count; i++)
		c->types[i] = sqltype_of(c->columns[i].oid);
	TRY(zone_find(prepare_context(s).zone, &c->zone, e));
	TRY(read_definition(s, &c->definition, e));
	TRY(copy_describe_table(s, "SELECT name, type, dflt_value FROM pragma_table_xinfo(?1)", type_cb, s, e));
	find_widths(s, c);
	return ERR_OK;
}

static int check_and_find_types(struct session *s, struct sqlerr *e)
{
	TRY(exec_check(s, &s->command.inner, e));
	return find_types(s, e);
}

static void checked_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	struct sqlerr own = SQLERR_INIT;

	if (e == NULL && right_may_be_outdated(s, &s->command.inner) && right_check(s, &s->command.inner, &own) != ERR_OK &&
	    schema_retry(s, &s->command.inner)) {
		prepare_insert(s, checked_cb);
		return;
	}
	if (e == NULL && check_and_find_types(s, &own) != ERR_OK)
		e = &own;
	if (e != NULL) {
		fail(s, e);
		return;
	}
	c->rows_max = BATCH_VALUES / c->column_count;
	c->fields = mem_alloc(c->column_count * sizeof(*c->fields));
	c->values = mem_alloc(c->rows_max * c->column_count * sizeof(*c->values));
	c->lines = mem_alloc(c->rows_max * sizeof(*c->lines));
	copy_put_response(&s->out, 'G', c);
	session_flush(s);
	c->is_reading = true;
	session_resume(s);
}

/* The INSERT is read before the client is asked for its data: most of what can be wrong with it is told now. */
void copy_from_start(struct session *s)
{
	prepare_insert(s, checked_cb);
}
