#include "store/frontend/function/aggregate.h"

#include "core/base/mem_count.h"
#include "store/frontend/function/call.h"
#include "store/frontend/function/function.h"
#include "store/frontend/value/array_text.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/input.h"
#include "store/shim/budget.h"

#include <stdlib.h>
#include <stdckdint.h>
#include <string.h>

#define FIXED_ARGS           4
#define ARGS_MAX             127 /* SQLite's limit, in store/sqlite/options */
#define COLLECTION_MAX_BYTES (4 * (size_t)CALL_RESULT_MAX_BYTES)

/* --- exact sums and averages --- */

/* Integers go to `whole` for as long as it holds them. */
struct sum {
	int64_t count, whole;
	struct decimal rest;
};

static void change_sum(sqlite3_context *ctx, sqlite3_value *arg, char op)
{
	struct sum *s = sqlite3_aggregate_context(ctx, sizeof(*s));
	struct sqlerr e;
	struct value v;
	int64_t whole;

	call_import(arg, &v);
	if (s == NULL || v.v.type == DQ_NULL)
		return;
	if (v.v.type == DQ_INTEGER && !(op == '+' ? ckd_add(&whole, s->whole, v.v.u.i) : ckd_sub(&whole, s->whole, v.v.u.i)))
		s->whole = whole;
	else if (input_read(&v, OID_NUMERIC, &(struct zone){}, &e) != ERR_OK ||
	         decimal_accumulate(&s->rest, op, value_text(&v), &e) != ERR_OK)
		call_export(ctx, ERR_SQL, &v, &e);
	s->count += op == '+' ? 1 : -1;
	if (s->count == 0) /* an empty window forgets the scale */
		*s = (struct sum){};
	value_done(&v);
}

static void sum_step_cb(sqlite3_context *ctx, int, sqlite3_value **args)
{
	change_sum(ctx, args[0], '+');
}

static void sum_inverse_cb(sqlite3_context *ctx, int, sqlite3_value **args)
{
	change_sum(ctx, args[0], '-');
}

/* The average has user data. */
static void sum_value_cb(sqlite3_context *ctx)
{
	struct sum *s = sqlite3_aggregate_context(ctx, 0);
	struct value v = {0}, number = {0};
	struct buf text = {0};
	struct sqlerr e;
	int rc = ERR_OK;

	if (s == NULL || s->count == 0)
		return;
	value_set_int(&number, s->whole);
	if (s->whole != 0)
		rc = decimal_accumulate(&s->rest, '+', value_text(&number), &e);
	s->whole = 0;
	decimal_put(&text, &s->rest);
	value_take_text(&v, &text);
	if (rc == ERR_OK && sqlite3_user_data(ctx) != NULL) {
		value_set_int(&number, s->count);
		rc = decimal_calculate('/', value_text(&v), value_text(&number), &text, &e);
		value_take_text(&v, &text);
	}
	call_export(ctx, rc, &v, &e);
	value_done(&v);
	value_done(&number);
}

/* --- the value of a scalar subquery --- */

static void single_step_cb(sqlite3_context *ctx, int, sqlite3_value **args)
{
	sqlite3_value **kept = sqlite3_aggregate_context(ctx, sizeof(sqlite3_value *));
	struct sqlerr e;

	if (kept != NULL && *kept != NULL)
		call_export(ctx, sqlerr_set(&e, "21000", "more than one row returned by a subquery used as an expression"),
		            NULL, &e);
	else if (kept == NULL || (*kept = sqlite3_value_dup(args[0])) == NULL)
		sqlite3_result_error_nomem(ctx);
}

static void single_final_cb(sqlite3_context *ctx)
{
	sqlite3_value **kept = sqlite3_aggregate_context(ctx, 0);

	if (kept == NULL || *kept == NULL)
		return;
	sqlite3_result_value(ctx, *kept);
	sqlite3_value_free(*kept);
}

/* --- aggregates with ORDER BY --- */

struct row {
	size_t number;
	struct dq_value args[]; /* followed by their bytes */
};

/* Rows without keys go straight to `out`. The others wait to be sorted. */
struct collection {
	struct buf out;
	struct row **rows;
	size_t count, bytes;
	int arg_count;
	int64_t kind;
};

static int append_row(struct buf *out, struct value *args, struct sqlerr *e)
{
	const char *text = args[2].v.type != DQ_NULL ? value_text(&args[2]) : NULL, *extra = value_text(&args[3]);

	switch (args[0].v.u.i) {
	case COLLECT_ARRAY:
		array_append(out, text);
		return ERR_OK;
	case COLLECT_STRING:
		if (text == NULL)
			return ERR_OK;
		buf_puts(out, out->data != NULL ? extra : "");
		break;
	case COLLECT_JSON_ARRAY:
		extra = text != NULL ? extra : ", "; /* PostgreSQL starts no new line for NULL */
		buf_puts(out, out->len > 0 ? extra : "[");
		break;
	default:
		if (strchr("[{", extra[0]) != NULL)
			return sqlerr_set(e, "22023", "the key of an object must be a scalar, and not null");
		buf_puts(out, out->len > 0 ? ", " : "{ ");
		buf_add(out, "\"", extra[0] != '"');
		buf_puts(out, extra);
		buf_puts(out, extra[0] != '"' ? "\" : " : " : ");
	}
	buf_puts(out, text != NULL ? text : "null");
	return ERR_OK;
}

static int append_args(struct collection *c, const struct dq_value *args, struct sqlerr *e)
{
	struct value values[FIXED_ARGS];
	int rc;

	for (int i = 0; i < FIXED_ARGS; i++)
		values[i] = (struct value){.v = args[i]};
	rc = append_row(&c->out, values, e);
	for (int i = 0; i < FIXED_ARGS; i++)
		value_done(&values[i]);
	return rc;
}

static void keep_row(struct collection *c, const struct dq_value *args)
{
	size_t size = sizeof(struct row) + (size_t)c->arg_count * sizeof(*args);
	struct row *row;
	char *bytes;

	for (int i = 0; i < c->arg_count; i++)
		size += dq_has_bytes(&args[i]) ? args[i].u.s.len + 1 : 0;
	c->bytes += size;
	if (c->bytes > COLLECTION_MAX_BYTES)
		return;
	c->rows = mem_grow(c->rows, c->count, sizeof(struct row *));
	row = c->rows[c->count] = mem_resize(NULL, size);
	row->number = c->count++;
	bytes = (char *)(row->args + c->arg_count);
	for (int i = 0; i < c->arg_count; i++) {
		row->args[i] = args[i];
		if (!dq_has_bytes(&args[i]))
			continue;
		row->args[i].u.s.data = bytes;
		bytes = mempcpy(bytes, args[i].u.s.data, args[i].u.s.len);
		*bytes++ = '\0';
	}
}

static void collect_step_cb(sqlite3_context *ctx, int count, sqlite3_value **values)
{
	struct collection *c = sqlite3_aggregate_context(ctx, sizeof(*c));
	struct dq_value args[ARGS_MAX];
	struct sqlerr e;

	if (c == NULL || count < FIXED_ARGS || count > ARGS_MAX) {
		sqlite3_result_error_toobig(ctx);
		return;
	}
	for (int i = 0; i < count; i++) {
		struct value v;

		call_import(values[i], &v);
		args[i] = v.v;
	}
	c->arg_count = count;
	c->kind = args[0].u.i;
	if (count > FIXED_ARGS)
		keep_row(c, args);
	else if (append_args(c, args, &e) != ERR_OK)
		call_export(ctx, ERR_SQL, NULL, &e);
	if (c->bytes + c->out.len > COLLECTION_MAX_BYTES)
		sqlite3_result_error_toobig(ctx);
	else if (budget_is_spent())
		sqlite3_result_error_code(ctx, SQLITE_INTERRUPT);
}

static int compare_keys(const struct row *a, const struct row *b, int arg_count)
{
	int i, order = 0;

	for (i = FIXED_ARGS; order == 0 && i + 1 < arg_count; i += 2) {
		const struct dq_value *x = &a->args[i], *y = &b->args[i];
		int64_t flags = a->args[i + 1].u.i;

		if (x->type == DQ_NULL || y->type == DQ_NULL)
			order = ((x->type == DQ_NULL) - (y->type == DQ_NULL)) * (flags & COLLECT_NULLS_FIRST ? -1 : 1);
		else if (flags & COLLECT_DESCENDING)
			order = value_compare((uint32_t)(flags / COLLECT_TYPE), y, x);
		else
			order = value_compare((uint32_t)(flags / COLLECT_TYPE), x, y);
	}
	return order;
}

static int compare_rows(const void *x, const void *y, void *arg_count)
{
	const struct row *a = *(struct row *const *)x, *b = *(struct row *const *)y;
	int order = budget_is_spent() ? 0 : compare_keys(a, b, *(int *)arg_count);

	return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

static void collect_final_cb(sqlite3_context *ctx)
{
	static const char *const closings[] = {"}", "", "]", " }"};
	struct collection *c = sqlite3_aggregate_context(ctx, 0);
	struct value result = {.v.type = DQ_NULL};
	struct sqlerr e;
	int rc = ERR_OK;
	size_t i;

	if (c == NULL)
		return;
	if (c->count > 1)
		qsort_r(c->rows, c->count, sizeof(struct row *), compare_rows, &c->arg_count);
	for (i = 0; rc == ERR_OK && i < c->count && !budget_is_spent(); i++)
		if (i == 0 || c->rows[i]->args[1].u.i == 0 || compare_keys(c->rows[i - 1], c->rows[i], c->arg_count) != 0)
			rc = append_args(c, c->rows[i]->args, &e);
	if (c->out.data != NULL) {
		buf_puts(&c->out, closings[c->kind & 3]);
		value_take_text(&result, &c->out);
	}
	call_export(ctx, rc, &result, &e);
	value_done(&result);
	for (i = 0; i < c->count; i++)
		mem_free(c->rows[i]);
	mem_free(c->rows);
}

int aggregate_register(sqlite3 *db)
{
	int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS, rc = SQLITE_OK, i;

	for (i = 0; rc == SQLITE_OK && i < 2; i++)
		rc = sqlite3_create_window_function(db, i == 0 ? FUNCTION_PREFIX "sum" : FUNCTION_PREFIX "avg", 1, flags,
		                                    i == 0 ? NULL : db, sum_step_cb, sum_value_cb, sum_value_cb, sum_inverse_cb,
		                                    NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(db, FUNCTION_PREFIX "single", 1, flags, NULL, NULL, single_step_cb,
		                             single_final_cb);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(db, FUNCTION_PREFIX "collect", -1, flags, NULL, NULL, collect_step_cb,
		                             collect_final_cb);
	return rc;
}
