#include "core/records/sql.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct sql_value sql_text(const char *text)
{
	return (struct sql_value){.kind = SQL_TEXT, .text = text};
}

struct sql_value sql_integer(int64_t integer)
{
	return (struct sql_value){.kind = SQL_INTEGER, .integer = integer};
}

struct sql_value sql_real(double real)
{
	return (struct sql_value){.kind = SQL_REAL, .real = real};
}

struct sql_value sql_same(struct sql_value value)
{
	return value;
}

static void add_quoted(struct buf *b, const char *text, char quote)
{
	char *utf8 = str_utf8(text);

	buf_add(b, &quote, 1);
	for (const char *p = utf8; *p != '\0'; p++) {
		if (*p == quote)
			buf_add(b, p, 1);
		buf_add(b, p, 1);
	}
	buf_add(b, &quote, 1);
	mem_free_secret(utf8); /* it may be a key */
}

static void add_value(struct buf *b, const struct sql_value *v)
{
	if (v->kind == SQL_INTEGER)
		buf_printf(b, "%" PRId64, v->integer);
	else if (v->kind == SQL_REAL)
		buf_printf(b, "%.9g", v->real);
	else if (v->kind == SQL_NUMBERS)
		buf_add(b, v->text, strspn(v->text, "0123456789,"));
	else
		add_quoted(b, v->text, v->kind == SQL_NAME ? '"' : '\'');
}

const char *sql_write(struct buf *b, const char *sql, const struct sql_value *values, size_t count)
{
	static struct buf text;

	if (b == NULL) {
		b = &text;
		buf_clear(b);
	}
	for (size_t i = 0; i < count; i++) {
		const char *mark = strchr(sql, '?');

		assert(mark != NULL);
		buf_add(b, sql, (size_t)(mark - sql));
		add_value(b, &values[i]);
		sql = mark + 1;
	}
	assert(strchr(sql, '?') == NULL);
	buf_puts(b, sql);
	return b->data;
}
