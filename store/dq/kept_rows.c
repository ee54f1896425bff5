#include "store/dq/kept_rows.h"

#include "store/dq/sqlite_value.h"
#include "store/shim/column.h"

#include <stdlib.h>
#include <string.h>

static const char *keep(struct kept_rows *k, const char *data, size_t len)
{
	const char *at = (const char *)(uintptr_t)k->bytes.len;

	buf_add(&k->bytes, data, len);
	buf_add(&k->bytes, "", 1);
	return at;
}

void kept_rows_begin(struct kept_rows *k, sqlite3_stmt *stmt)
{
	size_t i;

	k->column_count = (size_t)sqlite3_column_count(stmt);
	k->columns = mem_alloc((k->column_count + 1) * sizeof(*k->columns));
	for (i = 0; i < k->column_count; i++) {
		const char *name = sqlite3_column_name(stmt, (int)i);

		k->columns[i] = keep(k, name, strlen(name));
	}
}

void kept_rows_add(struct kept_rows *k, sqlite3_stmt *stmt)
{
	struct dq_value *row;
	size_t i;

	if ((k->row_count + 1) * k->column_count > k->value_cap) {
		k->value_cap = 2 * (k->row_count + 1) * k->column_count;
		k->values = mem_resize(k->values, k->value_cap * sizeof(*k->values));
	}
	row = &k->values[k->row_count++ * k->column_count];
	memset(row, 0, k->column_count * sizeof(*row));
	sqlite_value_read(stmt, row, (int)k->column_count);
	for (i = 0; i < k->column_count; i++)
		if (dq_has_bytes(&row[i]))
			row[i].u.s.data = keep(k, row[i].u.s.data, row[i].u.s.len);
}

size_t kept_rows_size(const struct kept_rows *k)
{
	return k->bytes.len + k->value_cap * sizeof(*k->values);
}

void kept_rows_show(struct kept_rows *k, struct dq_result *ret)
{
	size_t i;

	for (i = 0; i < k->column_count; i++)
		k->columns[i] = k->bytes.data + (uintptr_t)k->columns[i];
	for (i = 0; i < k->row_count * k->column_count; i++)
		if (dq_has_bytes(&k->values[i]))
			k->values[i].u.s.data = k->bytes.data + (uintptr_t)k->values[i].u.s.data;
	*ret = (struct dq_result){.message = "",
	                          .column_count = k->column_count,
	                          .row_count = k->row_count,
	                          .columns = k->columns,
	                          .values = k->values,
	                          .is_last = true,
	                          .was_sent = true};
}

void kept_rows_done(struct kept_rows *k)
{
	buf_done(&k->bytes);
	free(k->values);
	free(k->columns);
	*k = (struct kept_rows){0};
}

size_t kept_values_size(const struct dq_value *values, size_t count)
{
	size_t bytes = count * sizeof(*values) + 1;

	for (size_t i = 0; i < count; i++)
		if (dq_has_bytes(&values[i]))
			bytes += values[i].u.s.len + 1;
	return bytes;
}

struct dq_value *kept_values_copy(const struct dq_value *from, size_t count)
{
	struct dq_value *values = mem_alloc(kept_values_size(from, count));
	char *at = (char *)(values + count);

	for (size_t i = 0; i < count; i++) {
		values[i] = from[i];
		if (!dq_has_bytes(&from[i]))
			continue;
		if (from[i].u.s.len > 0)
			memcpy(at, from[i].u.s.data, from[i].u.s.len);
		values[i].u.s.data = at;
		at += from[i].u.s.len + 1;
	}
	return values;
}
