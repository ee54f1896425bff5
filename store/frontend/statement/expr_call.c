#include "store/frontend/statement/expr_call.h"

#include "store/frontend/pg/types.h"
#include "store/frontend/statement/columns.h"
#include "store/frontend/statement/infer.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/type_name.h"

#include <string.h>

/* How a function's type follows from its name. */
enum result {
	ALWAYS,   /* the type that the table names */
	FIRST,    /* its first argument's */
	UNITED,   /* what all its arguments can be */
	UNITED_2, /* the same without the first: iif(condition, a, b) */
	NUMBER    /* of its argument if that is a number, else numeric */
};

static const struct {
	const char *name;
	enum result result;
	uint32_t oid;
} functions[] = {
        {"count", ALWAYS, OID_INT8},
        {"length", ALWAYS, OID_INT8},
        {"octet_length", ALWAYS, OID_INT8},
        {"instr", ALWAYS, OID_INT8},
        {"sign", ALWAYS, OID_INT8},
        {"unixepoch", ALWAYS, OID_INT8},
        {"row_number", ALWAYS, OID_INT8},
        {"rank", ALWAYS, OID_INT8},
        {"dense_rank", ALWAYS, OID_INT8},
        {"ntile", ALWAYS, OID_INT8},
        {"random", ALWAYS, OID_INT8},
        {"json_array_length", ALWAYS, OID_INT8},
        {"json_valid", ALWAYS, OID_INT8},
        {"changes", ALWAYS, OID_INT8},
        {"total_changes", ALWAYS, OID_INT8},
        {"last_insert_rowid", ALWAYS, OID_INT8},
        {"lastval", ALWAYS, OID_INT8},
        {"currval", ALWAYS, OID_INT8},
        {"nextval", ALWAYS, OID_INT8},
        {"setval", ALWAYS, OID_INT8},
        {"pg_try_advisory_lock", ALWAYS, OID_BOOL},
        {"pg_try_advisory_lock_shared", ALWAYS, OID_BOOL},
        {"pg_try_advisory_xact_lock", ALWAYS, OID_BOOL},
        {"pg_try_advisory_xact_lock_shared", ALWAYS, OID_BOOL},
        {"pg_advisory_unlock", ALWAYS, OID_BOOL},
        {"pg_advisory_unlock_shared", ALWAYS, OID_BOOL},
        {"unicode", ALWAYS, OID_INT8},
        {"avg", ALWAYS, OID_FLOAT8},
        {"total", ALWAYS, OID_FLOAT8},
        {"round", ALWAYS, OID_FLOAT8},
        {"percent_rank", ALWAYS, OID_FLOAT8},
        {"cume_dist", ALWAYS, OID_FLOAT8},
        {"julianday", ALWAYS, OID_FLOAT8},
        {"randomblob", ALWAYS, OID_BYTEA},
        {"zeroblob", ALWAYS, OID_BYTEA},
        {"pg_cancel_backend", ALWAYS, OID_BOOL},
        {"pg_terminate_backend", ALWAYS, OID_BOOL},
        {"pg_backend_pid", ALWAYS, OID_INT8},
        {"pg_database_size", ALWAYS, OID_INT8},
        {"pg_tablespace_size", ALWAYS, OID_INT8},
        {"pg_relation_size", ALWAYS, OID_INT8},
        {"pg_table_size", ALWAYS, OID_INT8},
        {"pg_indexes_size", ALWAYS, OID_INT8},
        {"pg_total_relation_size", ALWAYS, OID_INT8},
        {"inet_server_port", ALWAYS, OID_INT8},
        {"inet_client_port", ALWAYS, OID_INT8},
        {"pg_is_in_recovery", ALWAYS, OID_BOOL},
        {"pg_table_is_visible", ALWAYS, OID_BOOL},
        {"pg_type_is_visible", ALWAYS, OID_BOOL},
        {"pg_function_is_visible", ALWAYS, OID_BOOL},
        {"has_table_privilege", ALWAYS, OID_BOOL},
        {"has_any_column_privilege", ALWAYS, OID_BOOL},
        {"has_column_privilege", ALWAYS, OID_BOOL},
        {"has_schema_privilege", ALWAYS, OID_BOOL},
        {"has_database_privilege", ALWAYS, OID_BOOL},
        {"has_function_privilege", ALWAYS, OID_BOOL},
        {"has_sequence_privilege", ALWAYS, OID_BOOL},
        {"pg_has_role", ALWAYS, OID_BOOL},
        {"sum", NUMBER, 0},
        {"abs", NUMBER, 0},
        {"nullif", FIRST, 0},
        {"lag", FIRST, 0},
        {"lead", FIRST, 0},
        {"first_value", FIRST, 0},
        {"last_value", FIRST, 0},
        {"nth_value", FIRST, 0},
        {"likely", FIRST, 0},
        {"unlikely", FIRST, 0},
        {"max", UNITED, 0},
        {"min", UNITED, 0},
        {"coalesce", UNITED, 0},
        {"ifnull", UNITED, 0},
        {"iif", UNITED_2, 0},
};

/* CAST(x AS type), whose text is `whole`. */
static struct operand read_cast(struct expr *x, struct operand whole)
{
	struct operand inner = expr_read(x), o = {.oid = OID_TEXT};
	bool is_marked;
	uint32_t exact = type_name_of_cast(x->w.t.at, whole.stop, &is_marked).oid;
	char name[64];

	if (token_is_word(&x->w.t, "AS"))
		words_next(&x->w);
	if (x->w.t.kind == TOKEN_WORD && x->w.t.at < whole.stop && token_value(&x->w.t, name, sizeof(name)))
		o.oid = type_oid_of_decltype(name);
	if (exact == OID_TIMESTAMPTZ || (x->sc->observe_cb != NULL && (exact == OID_JSONB || exact == OID_INTERVAL)))
		o.oid = exact;
	expr_tell(x, &inner, o.oid);
	expr_report(x, (struct expr_event){.kind = EXPR_CAST, .left = &whole, .right = &inner});
	return o;
}

/* The arguments' types united; *ret_first is that of the first. Parameters among them are told. */
static struct operand read_arguments(struct expr *x, bool is_united, unsigned skip, struct operand *ret_first)
{
	struct operand all = {.is_null = true}, waiting = {0}, o;
	unsigned i;

	for (i = 0;; i++, words_next(&x->w)) {
		o = expr_read(x);
		if (i == 0)
			*ret_first = o;
		if (i >= skip) {
			expr_tell(x, &o, is_united ? all.oid : 0);
			expr_tell(x, &waiting, is_united ? o.oid : 0);
			waiting = o.param > 0 ? o : waiting;
			all = (struct operand){.oid = expr_unite(&all, &o),
			                       .is_null = all.is_null && (o.is_null || o.param > 0)};
		}
		if (!token_is_symbol(&x->w.t, ','))
			return all;
	}
}

static uint32_t type_of_call(const struct token *name, struct expr *x)
{
	struct operand first = {0}, all;
	size_t i, count = sizeof(functions) / sizeof(functions[0]);
	enum result result;

	for (i = 0; i < count && !token_is_word(name, functions[i].name); i++)
		;
	result = i < count ? functions[i].result : ALWAYS;
	all = read_arguments(x, result == UNITED || result == UNITED_2, result == UNITED_2 ? 1 : 0, &first);
	switch (result) {
	case FIRST:
		return first.oid;
	case UNITED:
	case UNITED_2:
		return all.oid;
	case NUMBER:
		return type_is_number(first.oid) ? first.oid : OID_NUMERIC;
	default:
		return i < count ? functions[i].oid : 0;
	}
}

/* FILTER (WHERE ...), OVER name, OVER (...) */
static void read_tail(struct expr *x)
{
	while (token_is_word(&x->w.t, "FILTER") || token_is_word(&x->w.t, "OVER")) {
		words_next(&x->w);
		if (token_is_symbol(&x->w.t, '(')) {
			struct token close = token_closing(x->w.t, x->w.end);

			if (x->params != NULL)
				infer_range(x, x->w.t.at + 1, close.at);
			x->w.t = close;
		}
		words_next(&x->w);
	}
}

struct operand expr_call(struct expr *x)
{
	struct token name = x->w.t, close;
	struct operand o = {0};

	words_next(&x->w);
	close = token_closing(x->w.t, x->w.end);
	words_next(&x->w);
	if (token_is_word(&name, "CAST")) {
		o = read_cast(x, (struct operand){.at = name.at, .stop = close.at + close.len});
	} else if (token_is_word(&name, "EXISTS")) {
		if (x->params != NULL)
			infer_range(x, x->w.t.at, close.at);
		o.oid = OID_BOOL;
	} else {
		if (token_is_word(&x->w.t, "DISTINCT"))
			words_next(&x->w);
		o.oid = type_of_call(&name, x);
	}
	x->w.t = close;
	words_next(&x->w);
	read_tail(x);
	return o;
}
