/* CALL mha_lease_*(...): the procedures, their arguments and their results (docs/leases.md). */
#ifndef STORE_FRONTEND_LEASE_SYNTAX_H
#define STORE_FRONTEND_LEASE_SYNTAX_H

#include "core/sql/lease_terms.h"
#include "store/frontend/statement/statement.h"

/* What is not given is empty or 0. */
struct lease_call {
	enum lease_verb verb;
	char name[LEASE_TEXT_SIZE], holder[LEASE_TEXT_SIZE], key[LEASE_TEXT_SIZE];
	int64_t token, ttl_ms, wait_ms;
};

/* st is a CALL. If it is one of these, it gets its columns and the types of its parameters. */
[[nodiscard]] int lease_syntax_describe(struct statement *st, struct sqlerr *e);

[[nodiscard]] bool lease_syntax_is_call(const struct statement *st); /* of a CALL */

/* The arguments of one that has been described, checked for their types and lengths. */
[[nodiscard]] int lease_syntax_read(const struct statement *st, const struct dq_value *params, size_t param_count,
                                    struct lease_call *ret, struct sqlerr *e);

#endif
