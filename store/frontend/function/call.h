/* One call of a scalar function. The translator writes the calls, but stored values may be anything, and so may every
 * argument in an imported schema. A wrong one may give any result or error, but must do no harm.
 * Loops end early when the budget is spent (store/shim/budget.h). The call then fails, whatever the function returns. */
#ifndef STORE_FRONTEND_CALL_H
#define STORE_FRONTEND_CALL_H

#include "store/frontend/value/value.h"

#include <stdlib.h>
#include <sqlite3.h>

#define CALL_RESULT_MAX_BYTES (64 * 1024 * 1024)

struct call {
	sqlite3_context *ctx;
	struct value *args;
	int count;
	struct buf text;     /* the result, if it is not NULL afterwards and the function has set no other */
	struct value result; /* NULL at first */
	struct sqlerr *e;
};

enum function_flags {
	FUNCTION_TAKES_NULL = 1, /* without it, a NULL argument makes the result NULL */
	FUNCTION_VOLATILE = 2
};

struct function {
	const char *name; /* without the prefix; NULL ends a table */
	int arg_count;    /* -1: any */
	int (*run)(struct call *c);
	unsigned flags;
};
extern const struct function number_functions[], string_functions[], pattern_functions[], time_functions[], json_functions[],
        array_functions[], inet_functions[], fit_functions[];
extern const struct function fit_public; /* its name has no prefix */

int aggregate_register(sqlite3 *db);

static inline const char *call_text(struct call *c, int i)
{
	return c->args[i].v.type == DQ_TEXT ? c->args[i].v.u.s.data : value_text(&c->args[i]);
}

static inline int64_t call_int(struct call *c, int i)
{
	return c->args[i].v.type == DQ_INTEGER ? c->args[i].v.u.i : strtoll(call_text(c, i), nullptr, 10);
}

/* Convert argument i to the canonical form of the type. */
[[nodiscard]] int call_read(struct call *c, int i, uint32_t oid);
[[nodiscard]] int call_zone(struct call *c, int i, struct zone *ret);

/* These set the result and return ERR_OK. */
int call_return_int(struct call *c, int64_t i);
int call_return_text(struct call *c, const char *s, size_t len);
int call_return_arg(struct call *c, int i);

int call_too_large(struct call *c); /* 54000 */
int call_invalid(struct call *c);   /* 42883: no translation has these arguments */

/* Between SQLite's values and ours. *ret borrows from v. */
void call_import(sqlite3_value *v, struct value *ret);
void call_export(sqlite3_context *ctx, int rc, const struct value *v, const struct sqlerr *e);

#endif
