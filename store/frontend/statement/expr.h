/* Types of expressions, and of the parameters in them: SQLite declares neither. Only what is certain is told; the rest is text,
 * which every client can take in both formats. */
#ifndef STORE_FRONTEND_EXPR_H
#define STORE_FRONTEND_EXPR_H

#include "store/frontend/statement/scope.h"
#include "store/frontend/text/words.h"

#include <stdbool.h>
#include <stdint.h>

struct expr {
	struct scope *sc;
	struct words w;
	uint32_t *params; /* of TOKEN_MAX_PARAMS: types of ?1, ?2 ... as far as they were met; NULL: not wanted */
};

struct operand {
	uint32_t oid;   /* 0: it cannot be told */
	unsigned param; /* n of a parameter that stands alone */
	bool is_null;   /* the word NULL, which goes with every type */
	bool is_column;
	const char *at, *stop; /* its text, with the blanks behind it */
};

/* What the scope's observer is told, inner expressions first. */
struct expr_event {
	enum {
		EXPR_ASSIGNMENT, /* left is stored in a column of the type oid */
		EXPR_COMPARISON,
		EXPR_BETWEEN, /* left BETWEEN right AND high */
		EXPR_MEMBER,  /* left IN (..., right, ...) */
		EXPR_OPERATOR,
		EXPR_PATTERN,
		EXPR_CAST /* left is CAST(right AS ...) */
	} kind;
	const struct operand *left, *right, *high;
	uint32_t oid;
};
void expr_report(const struct expr *x, struct expr_event ev);

void expr_init(struct expr *x, struct scope *sc, const char *at, const char *end, uint32_t *params);

/* Reads the expression at x->w; behind it x->w is what follows. Where none begins, nothing is read. */
struct operand expr_read(struct expr *x);

/* A parameter meets something of the type. Two different types make text of it, two different numbers numeric. An array stays
 * one. */
void expr_tell(struct expr *x, const struct operand *param, uint32_t oid);

uint32_t expr_meet(uint32_t told, uint32_t oid); /* told 0: nothing yet */

/* Behind IN (, select begins a subselect. When it stands for "= ANY(?n)" (dialect.c), the parameter is an array of what left
 * is. */
void expr_tell_list(struct expr *x, const struct operand *left, struct token select);

/* The type of what may be a or b. */
uint32_t expr_unite(const struct operand *a, const struct operand *b);

#endif
