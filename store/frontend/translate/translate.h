/* The postgresql dialect: PostgreSQL's queries, INSERT, UPDATE and DELETE as SQLite statements with the same result
 * (docs/adr/0038-typed-translation-of-postgresql.md). Whatever is not understood is refused, never passed on. */
#ifndef STORE_FRONTEND_TRANSLATE_H
#define STORE_FRONTEND_TRANSLATE_H

#include "core/base/str.h"
#include "store/frontend/parse/arena.h"
#include "store/frontend/pg/sqltype.h"
#include "store/frontend/shadow/shadow.h"

/* Everything is borrowed for the call. */
struct translate_input {
	struct shadow *shadow;
	const char *sql; /* after token_rewrite(); the first statement is read */
	size_t len;
	const char *zone;           /* the setting TimeZone; NULL: UTC */
	const uint32_t *param_oids; /* as the client declared them; 0: to be inferred */
	unsigned param_count;
	bool protects_tables; /* mha.protect_tables: the tables of this dialect hold only canonical forms */
	bool is_stored;       /* it becomes part of the schema (stored.h) */
	bool has_old_meaning; /* with is_stored: spelled like the indexes of 0.5.0 and earlier, also where that is not exact */
};

struct translate_column {
	char *name;
	struct sqltype type;
	bool ignores_case; /* in a translate_scope */
};

struct translate_param {
	uint32_t oid;
	struct sqltype column; /* it has to be bound as a column of this type stores it; oid 0: in its own canonical form */
	bool is_key;           /* and must not be NULL */
};

/* The start of the transaction and of the statement, each a canonical timestamptz. */
#define TRANSLATE_TIMES 2

struct translation {
	struct buf sql;
	/* Of a DELETE: a query that reads all its rows before it deletes them with mha_delete (ddl/script.h). SQLite's own
	 * neither counts nor returns a row that the cascade of an earlier one has removed. */
	struct buf read_first;
	bool deletes_many; /* it is a DELETE that is not known to find one row at most */
	size_t size;       /* bytes of the input that the statement took, its ';' included */
	struct translate_column *columns;
	size_t column_count;
	struct translate_param *params;
	unsigned param_count;
	enum shadow_key key;    /* of an INSERT into a table whose key SQLite can generate */
	bool has_now;           /* the TRANSLATE_TIMES parameters precede the others */
	struct list references; /* while a stored text is translated (stored_source.h) */
};

/* The statement begins as one that translate_statement() is responsible for. */
bool translate_is_wanted(const char *sql, size_t len);

/* End *ret with translation_done, whatever is returned. Errors have their position in in->sql. */
[[nodiscard]] int translate_statement(const struct translate_input *in, struct translation *ret, struct sqlerr *e);
void translation_done(struct translation *t);

/* What an expression is for. A key is that of an index, its condition, or a generated column: its results are stored. */
enum stored_place { STORED_VIEW, STORED_DEFAULT, STORED_CHECK, STORED_KEY, STORED_NOWHERE };

/* in->sql is one expression, of a default, a check, an index or USING. Its names are the given columns, which the result has
 * without their table. It is assigned to `type` and has the form in which a column stores it; oid 0: it keeps its own type. The
 * result is appended to out as a literal or in parentheses. */
struct translate_scope {
	const struct translate_column *columns;
	size_t column_count;
	struct sqltype type;
	const char *table; /* may qualify the columns; NULL: nothing may */
	enum stored_place place;
};
[[nodiscard]] int translate_expression(const struct translate_input *in, const struct translate_scope *scope, struct buf *out,
                                       struct sqlerr *e);

#endif
