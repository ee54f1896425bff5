/* CALL mha_watch and mha_unwatch: their arguments (docs/watch.md). */
#ifndef STORE_FRONTEND_WATCH_SYNTAX_H
#define STORE_FRONTEND_WATCH_SYNTAX_H

#include "store/frontend/statement/statement.h"

#define WATCH_TABLE_MAX 255 /* bytes of its name */

struct watch_call {
	bool is_unwatch;
	char table[WATCH_TABLE_MAX + 2]; /* also a set of one name (store/dq/names.h) */
	int64_t revision, ordinal;       /* -1: not given */
};

/* st is a CALL. If it is one of these, it gets the types of its parameters. */
[[nodiscard]] int watch_syntax_describe(struct statement *st, struct sqlerr *e);

[[nodiscard]] bool watch_syntax_is_call(const struct statement *st); /* of a CALL */

[[nodiscard]] int watch_syntax_read(const struct statement *st, const struct dq_value *params, size_t param_count,
                                    struct watch_call *ret, struct sqlerr *e);

#endif
