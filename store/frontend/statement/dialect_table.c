/* CREATE TABLE as ORMs write it for PostgreSQL. A column that shall get its values by itself is SQLite's INTEGER PRIMARY KEY.
 */
#include "store/frontend/statement/dialect_internal.h"
#include "store/frontend/text/ddl.h"

#include <string.h>

/* The column's definition, from its type on, says GENERATED ... AS IDENTITY. */
static bool is_identity(const struct pass *p, struct token t)
{
	int depth = 0;

	for (; t.kind != TOKEN_END && depth >= 0 && !(depth == 0 && token_is_symbol(&t, ',')); t = pass_after(p, &t)) {
		if (token_is_word(&t, "IDENTITY"))
			return true;
		depth += token_is_symbol(&t, '(') ? 1 : token_is_symbol(&t, ')') ? -1 : 0;
	}
	return false;
}

static bool is_serial(const struct token *t)
{
	static const char *const words[] = {"SERIAL", "BIGSERIAL", "SMALLSERIAL", "SERIAL2", "SERIAL4", "SERIAL8"};
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (token_is_word(t, words[i]))
			return true;
	return false;
}

static int rewrite_type(struct pass *p, const struct token *t, bool *ret_is_done, struct sqlerr *e)
{
	if (!is_serial(t) && !is_identity(p, *t))
		return ERR_OK;
	if (p->constraints == NULL)
		p->constraints = ddl_constraints(p->base, (size_t)(p->end - p->base));
	if (!ddl_is_lone_key(p->constraints, p->column)) {
		pass_fail(p, t, "0A000", "auto-increment is supported only for a single-column primary key", e);
		sqlerr_hint(e, "Make this column the table's only primary key column, or give it an ordinary type.");
		return ERR_SQL;
	}
	pass_put(p, t->at, "INTEGER", 7);
	*ret_is_done = true;
	return ERR_OK;
}

/* GENERATED {ALWAYS | BY DEFAULT} AS IDENTITY [(...)] */
static bool skip_identity(const struct pass *p, struct token t, const char **ret_next)
{
	if (!token_is_word(&t, "GENERATED"))
		return false;
	while (!token_is_word(&t, "AS") && t.kind != TOKEN_END)
		t = pass_after(p, &t);
	t = pass_after(p, &t);
	if (!token_is_word(&t, "IDENTITY"))
		return false;
	*ret_next = t.at + t.len;
	t = pass_after(p, &t);
	if (!token_is_symbol(&t, '('))
		return true;
	while (!token_is_symbol(&t, ')') && t.kind != TOKEN_END)
		t = pass_after(p, &t);
	*ret_next = t.at + t.len;
	return true;
}

int dialect_column(struct pass *p, const struct token *t, const char **ret_next, bool *ret_is_done, struct sqlerr *e)
{
	int rc = ERR_OK;

	if (p->depth == 0 || (p->depth == 1 && token_is_symbol(t, ','))) {
		p->columns = token_is_symbol(t, '(') || p->depth == 1 ? COLUMNS_NAME : COLUMNS_SOON;
	} else if (p->columns == COLUMNS_NAME) {
		if (!token_value(t, p->column, sizeof(p->column)))
			p->column[0] = '\0';
		p->columns = token_is_word(t, "CONSTRAINT") || token_is_word(t, "PRIMARY") || token_is_word(t, "UNIQUE") ||
		                             token_is_word(t, "CHECK") || token_is_word(t, "FOREIGN")
		                     ? COLUMNS_REST
		                     : COLUMNS_TYPE;
	} else if (p->columns == COLUMNS_TYPE) {
		p->columns = COLUMNS_REST;
		rc = rewrite_type(p, t, ret_is_done, e);
	} else {
		*ret_is_done = skip_identity(p, *t, ret_next);
	}
	if (*ret_is_done)
		p->last = *t;
	return rc;
}
