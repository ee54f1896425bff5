#include "store/frontend/protocol/copy.h"

#include "store/frontend/pg/types.h"
#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/copy_internal.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/copy_binary.h"
#include "store/frontend/value/result.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

void copy_free(struct session *s)
{
	struct copy *c = s->command.copy;
	size_t i;

	s->command.copy = NULL;
	if (c == NULL)
		return;
	copy_from_free(c);
	for (i = 0; i < c->column_count; i++)
		free(c->columns[i].name);
	free(c->columns);
	buf_done(&c->cell);
	copy_spec_done(&c->spec);
	free(c);
}

void copy_finish(struct session *s, const char *tag, const struct sqlerr *e)
{
	copy_free(s);
	command_finish(s, tag, e);
}

/* CopyInResponse, CopyOutResponse */
void copy_put_response(struct buf *out, char type, const struct copy *c)
{
	size_t start = msg_begin(out, type), i;
	char format = c->spec.format.is_binary ? FORMAT_BINARY : FORMAT_TEXT;

	buf_add(out, &format, 1);
	msg_put_i16(out, (int16_t)c->column_count);
	for (i = 0; i < c->column_count; i++)
		msg_put_i16(out, format);
	msg_end(out, start);
}

/* --- TO --- */

static int put_tuple(const struct copy *c, const struct exec_input *in, const struct dq_value *values, struct sqlerr *e)
{
	struct buf *out = in->sink;
	size_t start = msg_begin(out, 'd'), i;

	msg_put_i16(out, (int16_t)c->column_count);
	for (i = 0; i < c->column_count; i++)
		if (bind_encode(in->st, i, FORMAT_BINARY, &values[i], out, e) != ERR_OK)
			return ERR_SQL;
	msg_end(out, start);
	return ERR_OK;
}

static int put_row(const struct exec_input *in, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct copy *c = in->arg;
	const struct copy_format *f = &c->spec.format;
	size_t start, i;

	if (count != c->column_count)
		return sqlerr_set(e, "0A000", "the schema has changed since this statement was prepared: retry the statement");
	if (f->is_binary)
		return put_tuple(c, in, values, e);
	start = msg_begin(in->sink, 'd');
	for (i = 0; i < count; i++) {
		const struct shadow_column *column = &c->columns[i];
		bool is_null = values[i].type == DQ_NULL;
		int rc;

		buf_clear(&c->cell);
		if (in->st->typing == NULL) /* in its stored spelling, which the keys of other rows may have */
			rc = type_encode(&c->cell, column->oid, FORMAT_TEXT, &values[i], column->name, e);
		else
			rc = bind_encode(in->st, i, FORMAT_TEXT, &values[i], &c->cell, e);
		if (rc != ERR_OK)
			return ERR_SQL;
		if (i > 0)
			buf_add(in->sink, &f->delimiter, 1);
		copy_put_field(in->sink, f, is_null ? NULL : c->cell.data + 4, c->cell.len - 4, /* behind its length */
		               copy_names_have(&c->spec.force_quote, column->name), count == 1);
	}
	buf_add(in->sink, "\n", 1);
	msg_end(in->sink, start);
	return ERR_OK;
}

static void put_header(struct copy *c, struct buf *out)
{
	size_t start = msg_begin(out, 'd'), i;

	if (c->spec.format.is_binary) {
		copy_binary_put_header(out);
		msg_end(out, start);
		return;
	}
	for (i = 0; i < c->column_count; i++) {
		if (i > 0)
			buf_add(out, &c->spec.format.delimiter, 1);
		copy_put_field(out, &c->spec.format, c->columns[i].name, strlen(c->columns[i].name), false,
		               c->column_count == 1);
	}
	buf_add(out, "\n", 1);
	msg_end(out, start);
}

static void copied_cb(struct session *s, const struct sqlerr *e)
{
	const char *count = strrchr(s->op.tag, ' '); /* "SELECT 3", "INSERT 0 3" */
	size_t preamble_bytes = s->command.copy->preamble_bytes;
	char tag[64];

	if (s->schema.is_outdated && s->out.len >= preamble_bytes)
		s->out.len -= preamble_bytes;
	else
		schema_end_statement(s); /* the client has the preamble, so the command cannot start again */
	if (e != NULL) {
		copy_finish(s, NULL, e);
		return;
	}
	if (s->command.copy->spec.format.is_binary) {
		size_t start = msg_begin(&s->out, 'd');

		msg_put_i16(&s->out, -1); /* the trailer */
		msg_end(&s->out, start);
	}
	msg_put_simple(&s->out, 'c', NULL);
	snprintf(tag, sizeof(tag), "COPY %s", count != NULL ? count + 1 : "0");
	copy_finish(s, tag, NULL);
}

static void start_to(struct session *s)
{
	struct copy *c = s->command.copy;
	const struct exec_input *outer = &s->command.in;
	struct exec_input in = {.st = &s->command.inner,
	                        .params = outer->params,
	                        .param_count = outer->param_count,
	                        .sink = &s->out,
	                        .put_row = put_row,
	                        .arg = c};
	size_t start = s->out.len;

	copy_put_response(&s->out, 'H', c);
	if (c->spec.format.has_header || c->spec.format.is_binary)
		put_header(c, &s->out);
	c->preamble_bytes = s->out.len - start;
	exec_start(s, &in, copied_cb);
}

/* --- columns --- */

static bool has_column(const struct copy *c, size_t count, const char *name)
{
	for (size_t i = 0; i < count; i++)
		if (strcasecmp(c->columns[i].name, name) == 0)
			return true;
	return false;
}

static int check_columns(const struct copy *c, struct sqlerr *e)
{
	const struct buf *lists[] = {&c->spec.force_quote.names, &c->spec.force_not_null.names, &c->spec.force_null.names};

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
		for (size_t at = 0; at < lists[i]->len; at += strlen(lists[i]->data + at) + 1)
			if (!has_column(c, c->column_count, lists[i]->data + at))
				return sqlerr_set(e, "42P10", "FORCE column \"%s\" not referenced by COPY",
				                  lists[i]->data + at);
	for (size_t i = 0; c->spec.table != NULL && i < c->column_count; i++)
		if (has_column(c, i, c->columns[i].name))
			return sqlerr_set(e, "42701", "column \"%s\" specified more than once", c->columns[i].name);
	return ERR_OK;
}

static void read_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	struct shadow_info *info = &s->command.inner.info;
	struct sqlerr own = SQLERR_INIT;
	size_t i;

	if (e == NULL && (s->command.inner.kind != STATEMENT_SQL || info->column_count == 0)) {
		sqlerr_set(&own, "0A000", "COPY query must have a RETURNING clause, or be a SELECT");
		e = &own;
	}
	if (e != NULL) {
		copy_finish(s, NULL, e);
		return;
	}
	c->column_count = info->column_count;
	c->columns = mem_alloc(c->column_count * sizeof(*c->columns));
	for (i = 0; i < c->column_count; i++) {
		c->columns[i] = info->columns[i];
		c->columns[i].name = mem_strdup(info->columns[i].name);
	}
	if (check_columns(c, &own) != ERR_OK)
		copy_finish(s, NULL, &own);
	else if (c->spec.is_from)
		copy_from_start(s);
	else
		start_to(s);
}

static void read_columns(struct session *s)
{
	const struct copy_spec *spec = &s->command.copy->spec;
	struct buf sql = {0};

	if (spec->table == NULL) {
		command_read(s, spec->query, spec->query_len, read_cb);
		return;
	}
	/* In the table's own order, not in that of an index that has all of the columns. */
	buf_printf(&sql, "SELECT %s FROM %s%s", spec->columns != NULL ? spec->columns : "*", spec->table,
	           prepare_context(s).is_postgresql ? "" : " NOT INDEXED");
	command_read(s, sql.data, sql.len, read_cb);
	buf_done(&sql);
}

struct listing {
	struct buf columns;
	bool has_generated;
};

static int column_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct listing *l = arg;
	size_t i;

	(void)count;
	(void)e;
	if (values[1].u.i != 0) {
		l->has_generated = true;
		return ERR_OK;
	}
	buf_puts(&l->columns, l->columns.len > 0 ? ", \"" : "\"");
	for (i = 0; i < values[0].u.s.len; i++) {
		if (values[0].u.s.data[i] == '"')
			buf_puts(&l->columns, "\"");
		buf_add(&l->columns, &values[0].u.s.data[i], 1);
	}
	buf_puts(&l->columns, "\"");
	return ERR_OK;
}

int copy_describe_table(struct session *s, const char *query, shadow_row_cb cb, void *arg, struct sqlerr *e)
{
	const struct copy *c = s->command.copy;
	struct token t = token_next_solid(c->spec.table, c->spec.table + strlen(c->spec.table));
	struct dq_value name = {.type = DQ_TEXT};
	struct shadow_call call = {.sql = query, .len = strlen(query), .params = &name, .param_count = 1};
	char table[128];

	name.u.s.data = token_value(&t, table, sizeof(table)) ? table : "";
	name.u.s.len = strlen(name.u.s.data);
	return shadow_run(s->db->shadow, &call, cb, arg, e);
}

/* The table has been found, so the shadow knows it. Generated columns cannot be written, so they are not copied at all. */
static void found_cb(struct session *s, const struct sqlerr *e)
{
	struct copy *c = s->command.copy;
	struct listing l = {0};
	struct sqlerr own = SQLERR_INIT;

	if (e != NULL) {
		copy_finish(s, NULL, e);
		return;
	}
	if (copy_describe_table(s, "SELECT name, hidden FROM pragma_table_xinfo(?1)", column_cb, &l, &own) == ERR_OK &&
	    l.has_generated)
		c->spec.columns = mem_strdup(l.columns.data != NULL ? l.columns.data : "");
	buf_done(&l.columns);
	read_columns(s);
}

void copy_start(struct session *s)
{
	struct copy *c = s->command.copy = mem_alloc(sizeof(*c));
	struct sqlerr e = SQLERR_INIT;
	struct buf sql = {0};

	if (copy_spec_read(s->command.in.st->sql, &c->spec, &e) != ERR_OK) {
		copy_finish(s, NULL, &e);
		return;
	}
	s->command.writes = c->spec.is_from;
	if (c->spec.table == NULL || c->spec.columns != NULL) {
		read_columns(s);
	} else {
		buf_printf(&sql, "SELECT * FROM %s", c->spec.table);
		command_read(s, sql.data, sql.len, found_cb);
		buf_done(&sql);
	}
}
