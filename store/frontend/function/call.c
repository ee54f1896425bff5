#include "store/frontend/function/call.h"

#include "store/frontend/value/decimal.h"
#include "store/shim/budget.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_canonical_number(const struct dq_value *v, uint32_t oid)
{
	if (v->type == DQ_INTEGER)
		return sqltype_is_integer(oid) && type_holds(oid, v->u.i);
	if (v->type == DQ_TEXT)
		return oid == OID_NUMERIC && decimal_is_canonical(v->u.s.data, v->u.s.len);
	return v->type == DQ_FLOAT && oid == OID_FLOAT8;
}

int call_read(struct call *c, int i, uint32_t oid)
{
	if (is_canonical_number(&c->args[i].v, oid))
		return ERR_OK;
	return value_cast(&c->args[i], oid, &(struct cast){.to = sqltype_of(oid)}, c->e);
}

int call_zone(struct call *c, int i, struct zone *ret)
{
	return zone_find(call_text(c, i), ret, c->e);
}

int call_return_int(struct call *c, int64_t i)
{
	value_set_int(&c->result, i);
	return ERR_OK;
}

int call_return_text(struct call *c, const char *s, size_t len)
{
	value_set_text(&c->result, s, len);
	return ERR_OK;
}

int call_return_arg(struct call *c, int i)
{
	value_done(&c->result);
	c->result = c->args[i];
	c->args[i].bytes = (struct buf){0};
	return ERR_OK;
}

int call_too_large(struct call *c)
{
	return sqlerr_set(c->e, "54000", "the result of a function exceeds %d MB: build the value in smaller parts",
	                  CALL_RESULT_MAX_BYTES / 1024 / 1024);
}

int call_invalid(struct call *c)
{
	return sqlerr_set(c->e, "42883", "a definition calls one of the store's functions with invalid arguments");
}

void call_import(sqlite3_value *v, struct value *ret)
{
	*ret = (struct value){.v.type = (enum dq_type)sqlite3_value_type(v)}; /* SQLite's numbers are dqlite's */
	if (ret->v.type == DQ_INTEGER) {
		ret->v.u.i = sqlite3_value_int64(v);
	} else if (ret->v.type == DQ_FLOAT) {
		ret->v.u.f = sqlite3_value_double(v);
	} else if (ret->v.type != DQ_NULL) {
		const char *data = ret->v.type == DQ_TEXT ? (const char *)sqlite3_value_text(v) : sqlite3_value_blob(v);

		ret->v.u.s.len = data != NULL ? (size_t)sqlite3_value_bytes(v) : 0;
		ret->v.u.s.data = data != NULL ? data : "";
	}
}

void call_export(sqlite3_context *ctx, int rc, const struct value *v, const struct sqlerr *e)
{
	char message[sizeof(e->text) + sizeof(e->hint) + 32];

	if (budget_is_spent()) {
		sqlite3_result_error_code(ctx, SQLITE_INTERRUPT);
	} else if (rc != ERR_OK) {
		snprintf(message, sizeof(message), SQLERR_ENCODED "%s%s\1%s", e->sqlstate, e->text, e->hint);
		sqlite3_result_error(ctx, message, -1);
	} else if (v->v.type == DQ_INTEGER) {
		sqlite3_result_int64(ctx, v->v.u.i);
	} else if (v->v.type == DQ_FLOAT) {
		sqlite3_result_double(ctx, v->v.u.f);
	} else if (v->v.type == DQ_TEXT) {
		sqlite3_result_text64(ctx, v->v.u.s.data, v->v.u.s.len, SQLITE_TRANSIENT, SQLITE_UTF8_ZT);
	} else if (v->v.type == DQ_BLOB) {
		sqlite3_result_blob64(ctx, v->v.u.s.data, v->v.u.s.len, SQLITE_TRANSIENT);
	}
}
