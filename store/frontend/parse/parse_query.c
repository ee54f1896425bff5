#include "store/frontend/parse/parse_query.h"

#include "store/frontend/parse/parse_term.h"

#include <string.h>

static struct from_item *parse_joins(struct parser *p);

static struct query *query_new(struct parser *p, enum query_kind kind)
{
	struct query *q = arena_alloc(p->arena, sizeof(*q));

	q->kind = kind;
	q->at = p->t.at;
	return q;
}

static bool at_query(const struct parser *p)
{
	return parser_is(p, "SELECT") || parser_is(p, "WITH") || parser_is(p, "VALUES") || parser_is(p, "TABLE");
}

static bool continues_query(const struct parser *p)
{
	return parser_is(p, ")") || parser_is(p, "UNION") || parser_is(p, "EXCEPT") || parser_is(p, "INTERSECT") ||
	       parser_is(p, "ORDER") || parser_is(p, "LIMIT");
}

/* ((SELECT 1) UNION ...) is a query, and ((SELECT 1) + 1) is not: what follows the inner parentheses decides. */
bool parse_is_subquery(const struct parser *p)
{
	struct parser ahead = *p;
	int depth = 0, inner;

	while (depth < PARSER_DEPTH_MAX && parser_eat(&ahead, "("))
		depth++;
	if (depth == 0 || !at_query(&ahead))
		return false;
	for (inner = 0; depth > 1 && ahead.t.kind != TOKEN_END;) {
		inner += parser_is(&ahead, "(") - parser_is(&ahead, ")");
		parser_next(&ahead);
		if (inner >= 0)
			continue;
		if (!continues_query(&ahead))
			return false;
		inner = 0;
		depth--;
	}
	return true;
}

struct list parse_order(struct parser *p)
{
	struct list keys = {0};

	if (!parser_eat(p, "ORDER BY"))
		return keys;
	do {
		struct sort_key *key = arena_alloc(p->arena, sizeof(*key));

		key->term = parse_term(p);
		if (parser_eat(p, "DESC") || parser_eat(p, "USING >") || parser_eat(p, "USING ~>~"))
			key->is_descending = true;
		else /* text is always ordered by its bytes, as ~<~ asks */
			(void)(parser_eat(p, "ASC") || parser_eat(p, "USING <") || parser_eat(p, "USING ~<~"));
		key->has_nulls_first = parser_eat(p, "NULLS FIRST") || (!parser_eat(p, "NULLS LAST") && key->is_descending);
		list_add(p->arena, &keys, key);
	} while (parser_eat(p, ","));
	return keys;
}

static struct list parse_targets(struct parser *p)
{
	struct list targets = {0};

	do {
		struct target *t = arena_alloc(p->arena, sizeof(*t));

		t->term = parser_is(p, "*") ? term_new(p, TERM_STAR, NULL, NULL, NULL) : NULL;
		if (!parser_eat(p, "*"))
			t->term = parse_term(p);
		if (parser_eat(p, "AS") || parser_at_name(p))
			t->name = parser_label(p);
		list_add(p->arena, &targets, t);
	} while (parser_eat(p, ","));
	return targets;
}

/* --- FROM --- */

static struct from_item *from_new(struct parser *p, enum from_kind kind)
{
	struct from_item *f = arena_alloc(p->arena, sizeof(*f));

	f->kind = kind;
	f->at = p->t.at;
	f->row_names = &p->row_names;
	return f;
}

/* No table inherits from another, so ONLY changes nothing. */
static struct from_item *parse_table(struct parser *p)
{
	struct from_item *f = from_new(p, FROM_TABLE);

	(void)parser_eat(p, "ONLY");
	f->name = parser_name(p);
	if (parser_eat(p, ".")) {
		f->schema = f->name;
		f->name = parser_label(p);
	}
	return f;
}

static bool at_function(const struct parser *p)
{
	struct parser ahead = *p;

	if (parser_is(p, "current_schema") || parser_is(p, "current_user"))
		return true;
	parser_next(&ahead);
	if (parser_eat(&ahead, "."))
		parser_next(&ahead);
	return parser_is(&ahead, "(");
}

static struct from_item *parse_from_item(struct parser *p)
{
	bool is_lateral = parser_eat(p, "LATERAL");
	struct from_item *f = from_new(p, FROM_QUERY);

	if (parse_is_subquery(p)) {
		f->is_lateral = is_lateral;
		parser_next(p);
		f->query = parse_query(p);
		parser_expect(p, ")");
	} else if (parser_eat(p, "(")) {
		f = parse_joins(p);
		parser_expect(p, ")");
		if (parser_is(p, "AS") || parser_at_name(p))
			parser_refuse(p, "an alias of a join");
	} else if (at_function(p)) {
		f->kind = FROM_FUNCTION;
		f->call = parse_operand(p);
		f->name = f->call->name;
		if (f->call->kind != TERM_CALL)
			parser_fail(p);
		f->has_ordinality = parser_eat(p, "WITH ORDINALITY");
	} else {
		f = parse_table(p);
	}
	if (parser_eat(p, "AS") || parser_at_name(p))
		f->alias = parser_name(p);
	if (f->alias != NULL && parser_is(p, "("))
		f->column_aliases = parser_names(p);
	if (parser_is(p, "TABLESAMPLE"))
		parser_refuse(p, "TABLESAMPLE");
	return f;
}

/* NULL: no join follows. */
static struct from_item *parse_join(struct parser *p, struct from_item *left)
{
	struct from_item *f = from_new(p, FROM_JOIN);
	bool is_cross = parser_eat(p, "CROSS");

	f->left = left;
	f->is_natural = !is_cross && parser_eat(p, "NATURAL");
	if (!is_cross && !parser_eat(p, "INNER"))
		f->join = parser_eat(p, "LEFT")    ? JOIN_LEFT
		          : parser_eat(p, "RIGHT") ? JOIN_RIGHT
		          : parser_eat(p, "FULL")  ? JOIN_FULL
		                                   : JOIN_INNER;
	if (f->join != JOIN_INNER)
		(void)parser_eat(p, "OUTER");
	if (p->t.at == f->at && !parser_is(p, "JOIN"))
		return NULL;
	parser_expect(p, "JOIN");
	f->right = is_cross || f->is_natural ? parse_from_item(p) : parse_joins(p);
	if (is_cross || f->is_natural)
		return f;
	if (parser_eat(p, "USING")) {
		f->using = parser_names(p);
	} else {
		parser_expect(p, "ON");
		f->on = parse_term(p);
	}
	return f;
}

static struct from_item *parse_joins(struct parser *p)
{
	unsigned depth = p->depth;
	struct from_item *f, *join;

	parser_check_depth(p, ++p->depth);
	for (f = parse_from_item(p); (join = parse_join(p, f)) != NULL; f = join)
		parser_check_depth(p, ++p->depth);
	p->depth = depth;
	return f;
}

static void parse_from_where(struct parser *p, struct query *q, const char *keyword)
{
	if (parser_eat(p, keyword))
		do
			list_add(p->arena, &q->from, parse_joins(p));
		while (parser_eat(p, ","));
	if (parser_eat(p, "WHERE CURRENT OF"))
		parser_refuse(p, "WHERE CURRENT OF");
	if (parser_eat(p, "WHERE"))
		q->where = parse_term(p);
}

/* --- queries --- */

static struct query *parse_select(struct parser *p)
{
	struct query *q = query_new(p, QUERY_SELECT);

	parser_expect(p, "SELECT");
	if (parser_eat(p, "DISTINCT ON (")) {
		q->distinct_on = parse_terms(p);
		parser_expect(p, ")");
	} else {
		q->is_distinct = !parser_eat(p, "ALL") && parser_eat(p, "DISTINCT");
	}
	if (parser_is(p, "FROM"))
		parser_refuse(p, "an empty select list");
	q->targets = parse_targets(p);
	if (parser_is(p, "INTO"))
		parser_refuse(p, "SELECT INTO");
	parse_from_where(p, q, "FROM");
	if (parser_eat(p, "GROUP BY")) {
		if (parser_is(p, "ROLLUP") || parser_is(p, "CUBE") || parser_is(p, "GROUPING"))
			parser_refuse(p, "a grouping set");
		q->group = parse_terms(p);
	}
	if (parser_eat(p, "HAVING"))
		q->having = parse_term(p);
	if (parser_is(p, "WINDOW"))
		parser_refuse(p, "a named window");
	return q;
}

static struct query *parse_arm(struct parser *p)
{
	struct query *q = query_new(p, QUERY_VALUES);

	if (parser_eat(p, "(")) {
		q = parse_query(p);
		parser_expect(p, ")");
	} else if (parser_eat(p, "TABLE")) {
		struct target *star = arena_alloc(p->arena, sizeof(*star));

		q->kind = QUERY_SELECT;
		star->term = term_new(p, TERM_STAR, NULL, NULL, NULL);
		list_add(p->arena, &q->targets, star);
		list_add(p->arena, &q->from, parse_table(p));
	} else if (parser_eat(p, "VALUES")) {
		do {
			struct term *row = term_new(p, TERM_ROW, NULL, NULL, NULL);

			parser_expect(p, "(");
			row->args = parse_terms(p);
			parser_expect(p, ")");
			list_add(p->arena, &q->rows, row);
		} while (parser_eat(p, ","));
	} else {
		q = parse_select(p);
	}
	return q;
}

static char *parse_set_operator(struct parser *p, bool is_intersect)
{
	char *name = is_intersect ? "INTERSECT" : parser_is(p, "EXCEPT") ? "EXCEPT" : "UNION";

	if (!parser_eat(p, name))
		return NULL;
	if (name[0] != 'U' && parser_is(p, "ALL"))
		parser_refuse(p, "ALL behind INTERSECT or EXCEPT");
	if (parser_eat(p, "ALL"))
		return "UNION ALL";
	(void)parser_eat(p, "DISTINCT");
	return name;
}

/* INTERSECT binds more strongly than UNION and EXCEPT. */
static struct query *parse_compound(struct parser *p, bool is_intersect)
{
	struct query *q = query_new(p, QUERY_COMPOUND);
	char *name;

	do {
		list_add(p->arena, &q->arms, is_intersect ? parse_arm(p) : parse_compound(p, true));
		name = parse_set_operator(p, is_intersect);
		list_add(p->arena, &q->operators, name);
	} while (name != NULL);
	return q->arms.count == 1 ? q->arms.items[0] : q;
}

/* The session takes the lock: it finds the clause in the statement's text. */
static bool parse_lock(struct parser *p)
{
	if (!parser_eat(p, "FOR UPDATE") && !parser_eat(p, "FOR NO KEY UPDATE") && !parser_eat(p, "FOR SHARE") &&
	    !parser_eat(p, "FOR KEY SHARE"))
		return false;
	if (parser_eat(p, "OF"))
		do
			(void)parser_name(p);
		while (parser_eat(p, ","));
	(void)(parser_eat(p, "NOWAIT") || parser_eat(p, "SKIP LOCKED"));
	return true;
}

static bool parse_limit(struct parser *p, struct query *q)
{
	if (q->limit == NULL && parser_eat(p, "LIMIT")) {
		q->limit = parser_eat(p, "ALL") ? term_new(p, TERM_NULL, NULL, NULL, NULL) : parse_term(p);
	} else if (q->offset == NULL && parser_eat(p, "OFFSET")) {
		q->offset = parse_term(p);
		(void)(parser_eat(p, "ROWS") || parser_eat(p, "ROW"));
	} else if (q->limit == NULL && (parser_eat(p, "FETCH FIRST") || parser_eat(p, "FETCH NEXT"))) {
		q->limit = parser_is(p, "ROW") || parser_is(p, "ROWS") ? term_new(p, TERM_NUMBER, "1", NULL, NULL)
		                                                       : parse_operand(p);
		if (!parser_eat(p, "ROWS"))
			parser_expect(p, "ROW");
		if (!parser_eat(p, "ONLY"))
			parser_refuse(p, "FETCH without ONLY");
	} else {
		return false;
	}
	return true;
}

static void parse_with(struct parser *p, struct query *q)
{
	if (!parser_eat(p, "WITH"))
		return;
	q->is_recursive = parser_eat(p, "RECURSIVE");
	do {
		struct cte *cte = arena_alloc(p->arena, sizeof(*cte));

		cte->name = parser_name(p);
		if (parser_is(p, "("))
			cte->column_aliases = parser_names(p);
		parser_expect(p, "AS");
		if (!parser_eat(p, "NOT MATERIALIZED")) /* which changes no result */
			cte->is_materialized = parser_eat(p, "MATERIALIZED");
		parser_expect(p, "(");
		if (parser_is(p, "INSERT") || parser_is(p, "UPDATE") || parser_is(p, "DELETE"))
			parser_refuse(p, "a write inside WITH");
		cte->query = parse_query(p);
		parser_expect(p, ")");
		list_add(p->arena, &q->ctes, cte);
	} while (parser_eat(p, ","));
}

static struct query *attach_with(struct parser *p, struct query *q, const struct query *with)
{
	if (with->ctes.count == 0)
		return q;
	if (q->ctes.count > 0)
		parser_fail(p);
	q->ctes = with->ctes;
	q->is_recursive = with->is_recursive;
	return q;
}

struct query *parse_query(struct parser *p)
{
	struct query with = {0}, *q;

	parser_check_depth(p, p->depth += 4);
	parse_with(p, &with);
	q = attach_with(p, parse_compound(p, false), &with);
	if (q->order.count == 0)
		q->order = parse_order(p);
	while (parse_limit(p, q) || parse_lock(p))
		;
	p->depth -= 4;
	return q;
}

/* --- writes --- */

static void add_assignment(struct parser *p, struct list *set, const char *name, struct term *value)
{
	struct target *t = arena_alloc(p->arena, sizeof(*t));

	*t = (struct target){value, name};
	list_add(p->arena, set, t);
}

static struct list parse_set(struct parser *p)
{
	struct list set = {0}, names;
	struct term *value;
	size_t i;

	parser_expect(p, "SET");
	do {
		const char *name = parser_is(p, "(") ? NULL : parser_name(p);

		names = name == NULL ? parser_names(p) : (struct list){0};
		if (parser_is(p, "["))
			parser_refuse(p, "an assignment to an element");
		parser_expect(p, "=");
		value = parse_term(p);
		if (name != NULL)
			add_assignment(p, &set, name, value);
		else if (value->kind != TERM_ROW || value->args.count != names.count)
			parser_refuse(p, "an assignment to several columns from anything but a list of as many values");
		for (i = 0; !p->has_failed && i < names.count; i++)
			add_assignment(p, &set, names.items[i], term_arg(value, i));
	} while (parser_eat(p, ","));
	return set;
}

static struct on_conflict *parse_conflict(struct parser *p)
{
	struct on_conflict *c = arena_alloc(p->arena, sizeof(*c));

	if (parser_eat(p, "ON CONSTRAINT")) {
		c->constraint = parser_name(p);
	} else if (parser_eat(p, "(")) {
		c->keys = parse_terms(p);
		parser_expect(p, ")");
		c->key_where = parser_eat(p, "WHERE") ? parse_term(p) : NULL;
	}
	if (parser_eat(p, "DO NOTHING"))
		return c;
	if (c->keys.count == 0 && c->constraint == NULL)
		parser_fail(p);
	parser_expect(p, "DO UPDATE");
	c->set = parse_set(p);
	c->where = parser_eat(p, "WHERE") ? parse_term(p) : NULL;
	return c;
}

static void parse_insert(struct parser *p, struct query *q)
{
	if (parser_is(p, "(") && !parse_is_subquery(p))
		q->columns = parser_names(p);
	if (!parser_eat(p, "OVERRIDING SYSTEM VALUE") && parser_is(p, "OVERRIDING")) /* session_needs.c reads it */
		parser_refuse(p, "OVERRIDING USER VALUE");
	if (q->columns.count > 0 || !parser_eat(p, "DEFAULT VALUES"))
		q->source = parse_query(p);
	if (parser_eat(p, "ON CONFLICT"))
		q->conflict = parse_conflict(p);
}

static struct query *parse_write(struct parser *p, enum query_kind kind)
{
	struct query *q = query_new(p, kind);

	q->table = parse_table(p);
	if (parser_eat(p, "AS") || (kind != QUERY_INSERT && parser_at_name(p) && !parser_is(p, "SET")))
		q->table->alias = parser_name(p);
	if (kind == QUERY_UPDATE)
		q->set = parse_set(p);
	if (kind == QUERY_INSERT)
		parse_insert(p, q);
	else
		parse_from_where(p, q, kind == QUERY_UPDATE ? "FROM" : "USING");
	if (parser_eat(p, "RETURNING"))
		q->targets = parse_targets(p);
	return q;
}

struct query *parse_statement(struct parser *p)
{
	struct query with = {0}, *q;

	parse_with(p, &with);
	if (parser_is(p, "MERGE"))
		parser_refuse(p, "MERGE");
	if (parser_eat(p, "INSERT INTO"))
		q = parse_write(p, QUERY_INSERT);
	else if (parser_eat(p, "UPDATE"))
		q = parse_write(p, QUERY_UPDATE);
	else if (parser_eat(p, "DELETE FROM"))
		q = parse_write(p, QUERY_DELETE);
	else
		q = parse_query(p);
	if (p->t.kind != TOKEN_END && !parser_is(p, ";"))
		parser_fail(p);
	return attach_with(p, q, &with);
}
