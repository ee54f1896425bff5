/* COPY ... FROM STDIN: the client's bytes become rows of values, as PostgreSQL would read them. */
#include "core/base/try.h"
#include "store/dq/names.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/protocol/copy_internal.h"
#include "store/frontend/text/copy_binary.h"
#include "store/frontend/value/fit.h"
#include "store/frontend/value/input.h"
#include "store/frontend/value/param.h"
#include "store/frontend/value/result.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void copy_set_where(const struct copy *c, uint64_t line, const char *column, const struct copy_field *value, struct sqlerr *e)
{
	int n = snprintf(e->where, sizeof(e->where), "COPY %.64s, line %" PRIu64, c->spec.table, line);
	char shown[25] = "";

	if (column != NULL)
		n += snprintf(e->where + n, sizeof(e->where) - (size_t)n, ", column %.64s", column);
	if (value == NULL || (size_t)n >= sizeof(e->where))
		return;
	memcpy(shown, value->data, str_border(value->data, value->len < sizeof(shown) ? value->len : sizeof(shown) - 1));
	if (str_is_utf8(shown))
		snprintf(e->where + n, sizeof(e->where) - (size_t)n, ": \"%s\"", shown);
}

static int fail_line(const struct copy *c, const struct copy_field *shown, struct sqlerr *e)
{
	copy_set_where(c, c->line, NULL, shown, e);
	return ERR_SQL;
}

/* --- values --- */

static int check_encoding(const char *data, size_t len, struct sqlerr *e)
{
	if (strnlen(data, len) < len)
		return sqlerr_set(e, "22021", "invalid byte sequence for encoding \"UTF8\": 0x00");
	return type_check_utf8(data, len, e);
}

/* COPY TO writes a REAL in a NUMERIC column with up to 17 digits, and that must load again. */
static bool is_exact_real(struct copy *c)
{
	double real = strtod(value_text(&c->value), NULL);

	buf_clear(&c->cell);
	type_put_real(&c->cell, real);
	if (strcmp(c->cell.data, value_text(&c->value)) != 0)
		return false;
	value_set_float(&c->value, real);
	return true;
}

/* A spelling that SQLite and clients read, and that the keys of other rows may have. */
static bool is_iso_timestamp(const char *text)
{
	return fnmatch("[0-9][0-9][0-9][0-9]-[01][0-9]-[0-3][0-9][T ][0-2][0-9]:[0-5][0-9]:[0-5][0-9]"
	               "?(.+([0-9]))?([-+][0-9][0-9]?(:[0-9][0-9]))",
	               text, FNM_EXTMATCH) == 0;
}

static int convert(struct copy *c, size_t column, struct dq_value *ret, struct sqlerr *e)
{
	const struct copy_field *f = &c->fields[column];
	struct cast cast = {.to = c->types[column]};

	*ret = (struct dq_value){.type = DQ_TEXT, .u.s = {f->data, f->len}};
	buf_clear(&c->cell);
	if (!c->spec.format.is_binary)
		cast.zone = c->zone;
	else
		TRY(type_decode_param(c->columns[column].oid, FORMAT_BINARY, f->data, f->len, &c->cell, ret, e));
	if (ret->type != DQ_TEXT && cast.to.oid != OID_NUMERIC)
		return ERR_OK;
	if (ret->type == DQ_TEXT) {
		TRY(check_encoding(ret->u.s.data, ret->u.s.len, e));
		value_set_text(&c->value, ret->u.s.data, ret->u.s.len);
	} else {
		c->value.v = *ret;
	}
	(void)value_text(&c->value);
	bool is_kept = c->keeps_timestamps && sqltype_is_timestamp(cast.to.oid) && ret->type == DQ_TEXT && ret->u.s.len < 64 &&
	               is_iso_timestamp(value_text(&c->value));
	TRY(value_cast(&c->value, OID_UNKNOWN, &cast, e));
	if (value_store(&c->value, cast.to.oid, e) != ERR_OK && !is_exact_real(c))
		return ERR_SQL;
	if (enum_of(cast.to.oid) != 0)
		TRY(input_check_enum(&c->value, cast.to.oid, enum_find(c->enums, cast.to.oid), e));
	if (names_have(c->converting.data, c->columns[column].name))
		TRY(fit_check_document(value_text(&c->value), c->columns[column].name, e));
	if (is_kept)
		return type_decode_param(cast.to.oid, FORMAT_TEXT, ret->u.s.data, ret->u.s.len, &c->cell, ret, e);
	*ret = c->value.v;
	return ERR_OK;
}

static int add_value(struct copy *c, size_t column, struct sqlerr *e)
{
	const char *name = c->columns[column].name;
	const struct copy_field *f = &c->fields[column];
	struct dq_value *v = &c->values[c->rows * c->column_count + column];
	bool is_null = f->is_null && !copy_names_have(&c->spec.force_not_null, name);
	size_t at = c->bytes.len;

	if (f->is_quoted && f->len == strlen(c->spec.format.null) && memcmp(f->data, c->spec.format.null, f->len) == 0)
		is_null = copy_names_have(&c->spec.force_null, name);
	*v = (struct dq_value){.type = DQ_NULL};
	if (is_null)
		return ERR_OK;
	if (convert(c, column, v, e) != ERR_OK) {
		copy_set_where(c, c->line, name, c->spec.format.is_binary ? NULL : f, e);
		return ERR_SQL;
	}
	if (dq_has_bytes(v)) {
		buf_add(&c->bytes, v->u.s.data, v->u.s.len);
		v->u.s.data = (const char *)at; /* NOLINT: an offset, until the batch is complete */
	}
	return ERR_OK;
}

static int add_row(struct copy *c, struct sqlerr *e)
{
	for (size_t i = 0; i < c->column_count; i++)
		if (add_value(c, i, e) != ERR_OK)
			return ERR_SQL;
	c->lines[c->rows++] = c->line;
	return ERR_OK;
}

/* --- text and CSV --- */

static int check_header(struct copy *c, size_t count, struct sqlerr *e)
{
	if (count != c->column_count)
		return sqlerr_set(e, "22P04", "wrong number of fields in header line: got %zu, expected %zu", count,
		                  c->column_count);
	for (size_t i = 0; i < count; i++) {
		const struct copy_field *f = &c->fields[i];

		if (f->len != strlen(c->columns[i].name) || memcmp(f->data, c->columns[i].name, f->len) != 0)
			return sqlerr_set(e, "22P04", "column name mismatch in header line field %zu: expected \"%.64s\"",
			                  i + 1, c->columns[i].name);
	}
	return ERR_OK;
}

static int add_line(struct copy *c, char *line, size_t len, bool is_header, struct sqlerr *e)
{
	struct copy_field whole = {.data = line, .len = len};
	size_t count;

	if (is_header && !c->spec.format.checks_header)
		return ERR_OK;
	count = copy_split(&c->spec.format, line, len, c->fields, c->column_count, e);
	if (count > 0 && is_header)
		return check_header(c, count, e) == ERR_OK ? ERR_OK : fail_line(c, NULL, e);
	if (count == c->column_count)
		return add_row(c, e);
	if (count > c->column_count)
		sqlerr_set(e, "22P04", "extra data after last expected column");
	else if (count > 0)
		sqlerr_set(e, "22P04", "missing data for column \"%s\"", c->columns[count].name);
	return fail_line(c, &whole, e);
}

/* The first line sets the line end for all. */
static int check_line_end(struct copy *c, const char *end, size_t len, struct sqlerr *e)
{
	bool is_csv = c->spec.format.is_csv, is_newline;

	if (c->line_end[0] == '\0')
		memcpy(c->line_end, end, len);
	if (len == 0 || (len == strlen(c->line_end) && memcmp(end, c->line_end, len) == 0))
		return ERR_OK;
	is_newline = end[0] == '\n' || strcmp(c->line_end, "\r") == 0;
	sqlerr_set(e, "22P04", "%s %s found in data", is_csv ? "unquoted" : "literal",
	           is_newline ? "newline" : "carriage return");
	sqlerr_hint(e, "All lines must end as the first one does. %s",
	            is_csv ? "Quote a field that contains a line break." : "Write a line break in a field as \\n or \\r.");
	return ERR_SQL;
}

/* PostgreSQL would store a byte order mark as part of the first value. */
static int check_first_line(const struct copy *c, const char *line, size_t len, struct sqlerr *e)
{
	if (len >= 2 && str_has_utf16_bom(line)) {
		sqlerr_set(e, "22021", "the data is encoded in UTF-16");
		sqlerr_hint(e, "Convert the file to UTF-8, for example with iconv.");
		return ERR_SQL;
	}
	if (len >= 3 && str_bom_len(line) > 0 && (!c->spec.format.has_header || c->spec.format.checks_header)) {
		sqlerr_set(e, "22P04", "the data begins with a byte order mark");
		sqlerr_hint(e, "Save the file as UTF-8 without a byte order mark.");
		return ERR_SQL;
	}
	return ERR_OK;
}

static int read_line(struct copy *c, char *line, size_t left, size_t *ret_size, struct sqlerr *e)
{
	size_t size = copy_scan_line(&c->scan, &c->spec.format, line, left), len = c->scan.at;
	bool is_first = c->line == 0;

	*ret_size = size == 0 && c->is_last ? left : size;
	if (*ret_size == 0)
		return ERR_OK;
	c->scan = (struct copy_scan){0};
	c->line++;
	if (is_first && check_first_line(c, line, len, e) != ERR_OK)
		return fail_line(c, NULL, e);
	for (size_t i = 0; c->spec.format.is_csv && i < len; i++) /* quoted line breaks, counted as PostgreSQL does */
		c->line += line[i] == (strcmp(c->line_end, "\n") == 0 ? '\n' : '\r') ? 1 : 0;
	c->has_ended = copy_is_end(line, len);
	if (c->has_ended)
		return ERR_OK;
	if (check_line_end(c, line + len, *ret_size - len, e) != ERR_OK)
		return fail_line(c, NULL, e);
	return add_line(c, line, len, is_first && c->spec.format.has_header, e);
}

/* --- binary --- */

static int read_binary(struct copy *c, char *data, size_t left, size_t *ret_size, struct sqlerr *e)
{
	struct copy_tuple t = {.fields = c->fields, .count = c->column_count};
	bool is_header = !c->has_signature;
	int rc = is_header ? copy_binary_read_header(data, left, ret_size, e)
	                   : copy_binary_read_tuple(data, left, &t, ret_size, e);

	if (rc == ERR_OK && *ret_size == 0 && c->is_last)
		rc = sqlerr_set(e, "22P04", "unexpected EOF in COPY data");
	if (rc == ERR_OK && c->has_ended)
		rc = sqlerr_set(e, "22P04", "received copy data after EOF marker");
	if (rc != ERR_OK) {
		c->line++;
		return fail_line(c, NULL, e);
	}
	if (*ret_size == 0)
		return ERR_OK;
	c->has_signature = true;
	c->has_ended = t.is_trailer;
	if (is_header || t.is_trailer)
		return ERR_OK;
	c->line++;
	return add_row(c, e);
}

int copy_read(struct copy *c, bool *ret_has_more, struct sqlerr *e)
{
	size_t left = c->in.len - c->in_at, size = 0;
	int rc = ERR_OK;

	if (left > 0 && c->spec.format.is_binary)
		rc = read_binary(c, c->in.data + c->in_at, left, &size, e);
	else if (left > 0 && c->has_ended)
		size = left; /* ignored, as by PostgreSQL */
	else if (left > 0)
		rc = read_line(c, c->in.data + c->in_at, left, &size, e);
	c->in_at += size;
	*ret_has_more = size > 0;
	return rc;
}
