/* Tokens for the recursive descent over PostgreSQL's grammar.
 *
 * The first error is kept, and the input ends there. So every function returns a complete node, and callers check once, at the
 * end. */
#ifndef STORE_FRONTEND_PARSER_H
#define STORE_FRONTEND_PARSER_H

#include "core/sql/token.h"
#include "store/frontend/parse/syntax.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/sqlstate.h"

#define PARSER_NAME_MAX  63
#define PARSER_DEPTH_MAX 300 /* bounds the stack of the parser, and of everything that walks the tree */

struct parser {
	struct arena *arena;
	const json_t *enums; /* the types that the schema defines; may be NULL */
	const char *sql, *end;
	struct token t; /* the next one. An operator is one TOKEN_SYMBOL, and ?1 one TOKEN_PARAM */
	unsigned depth;
	struct list param_uses; /* each TERM_PARAM */
	struct list row_names;  /* of each term that may_be_row */
	bool cuts_names;        /* to PostgreSQL's length */
	bool has_failed;
	struct sqlerr *e;
};

void parser_init(struct parser *p, struct arena *arena, const char *sql, size_t len, struct sqlerr *e);
void parser_seek(struct parser *p, const char *at);
void parser_next(struct parser *p);
struct token parser_peek(const struct parser *p); /* the one behind p->t */

/* A keyword or a symbol. eat and expect also take several, separated by blanks; eat takes all of them or none. */
bool parser_is(const struct parser *p, const char *word);
bool parser_eat(struct parser *p, const char *words);
void parser_expect(struct parser *p, const char *words);

void parser_fail(struct parser *p);                          /* 42601 */
void parser_refuse(struct parser *p, const char *construct); /* 0A000 */
void parser_check_depth(struct parser *p, unsigned depth);   /* 54001 */

/* The next token can be the name of a table or column: it is quoted, or not a reserved word. */
bool parser_at_name(const struct parser *p);

/* Folded to lower case unless it is quoted. A label, as behind AS or a dot, may be any keyword. */
char *parser_name(struct parser *p);
char *parser_label(struct parser *p);
struct list parser_names(struct parser *p); /* (a, b) */

#endif
