/* CALL of a procedure whose arguments and results have types. */
#ifndef STORE_FRONTEND_CALL_SYNTAX_H
#define STORE_FRONTEND_CALL_SYNTAX_H

#include "store/frontend/statement/statement.h"

#define CALL_ARGUMENTS_MAX 5
#define CALL_COLUMNS_MAX   7
#define CALL_LITERAL_SIZE  512

struct call_argument {
	const char *name;
	size_t offset;    /* in the struct that its reader fills */
	int64_t min, max; /* of a number; both 0: it is text */
};

struct call_procedure {
	const char *name, *usage;
	size_t required_count;
	const struct call_argument *arguments[CALL_ARGUMENTS_MAX + 1];
	struct {
		const char *name;
		uint32_t oid;
	} columns[CALL_COLUMNS_MAX + 1];
};

/* The one of the list that a CALL names; nullptr: none. */
[[nodiscard]] const struct call_procedure *call_syntax_find(const struct statement *st, const struct call_procedure *list,
                                                            size_t count);

/* st gets its columns and the types of its parameters. */
[[nodiscard]] int call_syntax_describe(struct statement *st, const struct call_procedure *procedure, struct sqlerr *e);

/* Checks a text argument, which may be NULL or a number, and copies it to its field. */
typedef int call_text_reader(const struct call_argument *a, const struct dq_value *v, char *ret, struct sqlerr *e);

/* Stores the arguments that are given at their offsets in *ret. Numbers are int64_t. */
[[nodiscard]] int call_syntax_read(const struct statement *st, const struct call_procedure *procedure,
                                   const struct dq_value *params, size_t param_count, call_text_reader *read_text, void *ret,
                                   struct sqlerr *e);

#endif
