/* Arrays. Elements are passed in and out as their output text. */
#include "core/base/mem_count.h"
#include "store/frontend/function/call.h"
#include "store/frontend/value/array_text.h"
#include "store/frontend/value/json_text.h"
#include "store/frontend/value/text_set.h"
#include "store/frontend/pg/digits.h"
#include "store/shim/budget.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#define SERIES_MAX 1000000

static const char *text_or_null(struct call *c, int i)
{
	return c->args[i].v.type != DQ_NULL ? call_text(c, i) : NULL;
}

/* NULL counts as empty. */
static int split(struct call *c, int i, struct array_items *ret)
{
	return array_split(c->args[i].v.type != DQ_NULL ? call_text(c, i) : "{}", ret, c->e);
}

static int finish(struct call *c, int rc)
{
	array_finish(&c->text, &c->result);
	return rc;
}

static int build(struct call *c)
{
	int i;

	for (i = 0; i < c->count; i++)
		array_append(&c->text, text_or_null(c, i));
	return finish(c, ERR_OK);
}

static int element(struct call *c)
{
	struct array_items a;
	int rc = split(c, 0, &a);
	int64_t i = call_int(c, 1) - a.lower;

	if (i >= 0 && (size_t)i < a.count && a.items[i] != NULL)
		buf_puts(&c->text, a.items[i]);
	array_items_done(&a);
	return rc;
}

/* array_bound(array, dimension, what): the lower bound (0), the upper one (1) or the length (2). */
static int bound(struct call *c)
{
	struct array_items a = {.count = array_count_canonical(call_text(c, 0)), .lower = 1};
	int rc = a.count > 0 ? ERR_OK : split(c, 0, &a);
	int64_t count = (int64_t)a.count, what = call_int(c, 2);

	if (count > 0 && call_int(c, 1) == 1)
		value_set_int(&c->result, what == 0 ? a.lower : what == 1 ? a.lower + count - 1 : count);
	array_items_done(&a);
	return rc;
}

static int concatenate(struct call *c)
{
	int rc = ERR_OK, i;

	if (c->args[0].v.type == DQ_NULL && c->args[1].v.type == DQ_NULL)
		return ERR_OK;
	for (i = 0; rc == ERR_OK && i < 2; i++) {
		const char *text = call_text(c, i);
		struct array_items a;

		if (array_count_canonical(text) > 0) {
			buf_puts(&c->text, c->text.len == 0 ? "{" : ",");
			buf_add(&c->text, text + 1, strlen(text) - 2);
			continue;
		}
		rc = split(c, i, &a);
		for (size_t n = 0; n < a.count; n++)
			array_append(&c->text, a.items[n]);
		array_items_done(&a);
	}
	return finish(c, rc);
}

static bool is_same(uint32_t oid, const char *a, const char *b)
{
	if (a == NULL || b == NULL)
		return a == b;
	return value_compare(oid, &(struct dq_value){.type = DQ_TEXT, .u.s = {a, strlen(a)}},
	                     &(struct dq_value){.type = DQ_TEXT, .u.s = {b, strlen(b)}}) == 0;
}

/* a->count: it is not there. */
static size_t find(const struct array_items *a, uint32_t oid, const char *item)
{
	size_t i = 0;

	while (i < a->count && !budget_is_spent() && !is_same(oid, a->items[i], item))
		i++;
	return i;
}

/* array_contains(a, b, element type, needs all of b) */
static int contains(struct call *c)
{
	bool needs_all = call_int(c, 3) != 0, has_null = false;
	struct text_set wanted = {.oid = (uint32_t)call_int(c, 2)};
	struct array_items a, b = {0};
	int rc = split(c, 0, &a) != ERR_OK ? ERR_SQL : split(c, 1, &b);
	size_t enough;

	for (size_t i = 0; i < b.count && !budget_is_spent(); i++) {
		if (b.items[i] != NULL)
			text_set_add(&wanted, b.items[i], strlen(b.items[i]));
		else
			has_null = true;
	}
	text_set_sort(&wanted);
	enough = needs_all ? wanted.count : 1;
	for (size_t i = 0; wanted.marked_count < enough && i < a.count && !budget_is_spent(); i++)
		if (a.items[i] != NULL)
			(void)text_set_mark(&wanted, a.items[i], strlen(a.items[i]));
	value_set_int(&c->result, wanted.marked_count >= enough && !(needs_all && has_null));
	text_set_done(&wanted);
	array_items_done(&a);
	array_items_done(&b);
	return rc;
}

/* array_position(array, element, element type) */
static int position(struct call *c)
{
	struct array_items a;
	int rc = split(c, 0, &a);
	size_t i = find(&a, (uint32_t)call_int(c, 2), text_or_null(c, 1));

	if (i < a.count)
		value_set_int(&c->result, (int64_t)i + a.lower);
	array_items_done(&a);
	return rc;
}

/* array_remove(array, element, element type) */
static int remove_element(struct call *c)
{
	struct array_items a;
	int rc = split(c, 0, &a);
	size_t i;

	for (i = 0; i < a.count && !budget_is_spent(); i++)
		if (!is_same((uint32_t)call_int(c, 2), a.items[i], text_or_null(c, 1)))
			array_append(&c->text, a.items[i]);
	array_items_done(&a);
	return c->args[0].v.type != DQ_NULL ? finish(c, rc) : rc;
}

static int to_string(struct call *c)
{
	struct array_items a;
	int rc = split(c, 0, &a);
	size_t i;

	for (i = 0; rc == ERR_OK && i < a.count; i++) {
		if (a.items[i] == NULL)
			continue;
		buf_puts(&c->text, c->text.data != NULL ? call_text(c, 1) : "");
		buf_puts(&c->text, a.items[i]);
		rc = c->text.len > CALL_RESULT_MAX_BYTES ? call_too_large(c) : rc;
	}
	buf_puts(&c->text, "");
	array_items_done(&a);
	return rc;
}

static int from_string(struct call *c)
{
	const char *s = call_text(c, 0), *separator = call_text(c, 1), *stop;
	struct buf item = {0};

	if (c->args[0].v.type == DQ_NULL)
		return ERR_OK;
	if (c->args[1].v.type == DQ_NULL)
		return sqlerr_set(c->e, "0A000", "string_to_array with a NULL delimiter is not supported");
	for (stop = *s != '\0' ? s : NULL; stop != NULL && !budget_is_spent();
	     s = stop != NULL ? stop + strlen(separator) : s) {
		stop = separator[0] != '\0' ? strstr(s, separator) : NULL;
		buf_clear(&item);
		buf_add(&item, s, stop != NULL ? (size_t)(stop - s) : strlen(s));
		array_append(&c->text, item.data);
	}
	buf_done(&item);
	return finish(c, ERR_OK);
}

/* series(first, last, step) */
static int series(struct call *c)
{
	int64_t n = call_int(c, 0), last = call_int(c, 1), step = call_int(c, 2), count = 0;
	char text[DIGITS_MAX + 2] = "";

	if (step == 0)
		return sqlerr_set(c->e, "22023", "step size cannot equal zero");
	while ((step > 0 ? n <= last : n >= last) && !budget_is_spent()) {
		if (++count > SERIES_MAX)
			return sqlerr_set(c->e, "54000", "generate_series returns at most %d rows: join two shorter series",
			                  SERIES_MAX);
		array_append(&c->text, digits_signed_before(text + sizeof(text) - 1, n, 1));
		if (ckd_add(&n, n, step))
			break;
	}
	return finish(c, ERR_OK);
}

/* rows(arrays...): for json_each(), a JSON list with a list of texts for each row. Shorter arrays are padded with nulls. */
static int rows(struct call *c)
{
	struct array_items *columns = mem_alloc((size_t)c->count * sizeof(*columns));
	size_t count = 0, row;
	int rc = ERR_OK, i;

	for (i = 0; rc == ERR_OK && i < c->count; i++) {
		rc = split(c, i, &columns[i]);
		count = columns[i].count > count ? columns[i].count : count;
	}
	buf_puts(&c->text, "[");
	for (row = 0; row < count && !budget_is_spent(); row++) {
		for (i = 0; i < c->count; i++) {
			const char *item = row < columns[i].count ? columns[i].items[row] : NULL;

			buf_puts(&c->text, i > 0 ? "," : row > 0 ? ",[" : "[");
			if (item != NULL)
				json_text_quote(item, strlen(item), &c->text);
			else
				buf_puts(&c->text, "null");
		}
		buf_puts(&c->text, "]");
	}
	buf_puts(&c->text, "]");
	for (i = 0; i < c->count; i++)
		array_items_done(&columns[i]);
	mem_free(columns);
	return rc;
}

const struct function array_functions[] = {
        {"array", -1, build, FUNCTION_TAKES_NULL},
        {"array_element", 2, element, 0},
        {"array_bound", 3, bound, 0},
        {"array_concat", 2, concatenate, FUNCTION_TAKES_NULL},
        {"array_contains", 4, contains, 0},
        {"array_position", 3, position, FUNCTION_TAKES_NULL},
        {"array_remove", 3, remove_element, FUNCTION_TAKES_NULL},
        {"array_to_string", 2, to_string, 0},
        {"string_to_array", 2, from_string, FUNCTION_TAKES_NULL},
        {"series", 3, series, 0},
        {"rows", -1, rows, FUNCTION_TAKES_NULL},
        {NULL, 0, NULL, 0},
};
