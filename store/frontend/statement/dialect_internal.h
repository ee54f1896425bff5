/* One pass over a statement: what its parts share. */
#ifndef STORE_FRONTEND_DIALECT_INTERNAL_H
#define STORE_FRONTEND_DIALECT_INTERNAL_H

#include "core/sql/token.h"
#include "store/frontend/statement/dialect.h"

#include <stdbool.h>
#include <stddef.h>

#define GROUPS_MAX 64 /* deeper ones are copied as they are */

/* What stands before the place that is read: a cast, a subscript or an operator applies to it. */
enum operand_kind {
	OPERAND_NONE,
	OPERAND_STRING,
	OPERAND_NUMBER,
	OPERAND_PARAM,
	OPERAND_CONSTANT, /* NULL, TRUE, FALSE */
	OPERAND_OTHER
};

struct group {
	char close;
	const char *text; /* written in the place of the closing one; NULL: itself */
	size_t open_at, operand_at;
	bool is_values;
};

struct pass {
	const char *base, *end;
	struct dialect *d;
	struct token last, name; /* the last solid token, the last word */
	bool is_catalog, is_ddl, is_query;
	enum operand_kind operand;
	size_t operand_at, comparison_at;    /* in the new text */
	bool in_list, is_item;               /* between SELECT and FROM; the operand begins a column */
	struct group groups[GROUPS_MAX + 1]; /* the last stands for all deeper ones, and is never read */
	unsigned depth;
	bool knows_tables, has_tables; /* the statement may read or write a table */
};

void pass_put(struct pass *p, const char *from, const char *text, size_t len);
void pass_insert(struct pass *p, size_t at, const char *text); /* into what has been written */
void pass_cut(struct pass *p, size_t at);                      /* what has been written from there on goes */
struct group *pass_push(struct pass *p, char close, const char *text);
struct token pass_after(const struct pass *p, const struct token *t);
int pass_fail(const struct pass *p, const struct token *t, const char *sqlstate, const char *text, struct sqlerr *e);

/* Fills what the pass knows of the whole statement, and moves its end to the ';'. False: nothing has to change (dialect_look.c)
 */
bool dialect_look(struct pass *p);

/* x::type at its colons (dialect_cast.c) */
int dialect_cast(struct pass *p, const struct token *colons, const char **ret_next, struct sqlerr *e) MUST_USE;

#endif
