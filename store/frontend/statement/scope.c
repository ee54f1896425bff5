#include "store/frontend/statement/scope.h"

#include "core/base/str.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/statement/columns.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/value/value.h"

#include <string.h>
#include <strings.h>

#define NAME_MAX_BYTES 128

static const char *const verbs[] = {"SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"};
static const char *const not_aliases[] = {"SET",    "WHERE",   "ON",        "USING",  "JOIN",    "LEFT",  "INNER",
                                          "CROSS",  "NATURAL", "RIGHT",     "FULL",   "GROUP",   "ORDER", "HAVING",
                                          "LIMIT",  "UNION",   "INTERSECT", "EXCEPT", "INDEXED", "NOT",   "VALUES",
                                          "SELECT", "DEFAULT", "RETURNING", "WINDOW", "WITH"};
static const char *const list_ends[] = {"WHERE",     "SET",    "GROUP",  "ORDER",  "HAVING",    "LIMIT", "UNION",
                                        "INTERSECT", "EXCEPT", "SELECT", "VALUES", "RETURNING", "WINDOW"};
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static bool is_same_name(const struct token *a, const struct token *b)
{
	char x[NAME_MAX_BYTES], y[NAME_MAX_BYTES];

	return token_is_name(a) && token_is_name(b) && token_value(a, x, sizeof(x)) && token_value(b, y, sizeof(y)) &&
	       strcasecmp(x, y) == 0;
}

/* --- the statement's sources --- */

/* The body of the common table expression of that name: what stands in the parentheses behind its AS. */
static void find_body(const struct scope *sc, struct scope_source *s)
{
	struct token t = token_next_solid(sc->sql, sc->with_stop), before = t;

	for (; t.kind != TOKEN_END; before = t, t = token_after(&t, sc->with_stop)) {
		struct token as, open;

		if (!is_same_name(&t, &s->table) ||
		    !(token_is_symbol(&before, ',') || token_is_word(&before, "WITH") || token_is_word(&before, "RECURSIVE")))
			continue;
		as = token_after(&t, sc->with_stop);
		if (!token_is_word(&as, "AS")) /* w(a, b) AS: its columns have other names than the body's */
			continue;
		for (open = as; open.kind == TOKEN_WORD; open = token_after(&open, sc->with_stop))
			;
		s->body = open.at + open.len;
		s->body_stop = token_closing(open, sc->with_stop).at;
		return;
	}
}

/* Notes the source that begins with t and returns its last token, the alias left aside. */
static struct token add_source(struct scope *sc, struct token t, const struct token *level, const char *level_stop)
{
	struct scope_source s = {.open = level->at, .close = level_stop, .table = {TOKEN_END, sc->end, 0}};
	struct token next;

	if (token_is_symbol(&t, '(')) {
		s.body = t.at + 1;
		t = token_closing(t, sc->end);
		s.body_stop = t.at;
	} else {
		next = token_after(&t, sc->end);
		if (token_is_symbol(&next, '.'))
			t = token_after(&next, sc->end);
		s.table = t;
		find_body(sc, &s);
	}
	s.name = s.table;
	next = token_after(&t, sc->end);
	if (token_is_word(&next, "AS"))
		next = token_after(&next, sc->end);
	if (token_is_name(&next) && !token_is_one_of(&next, not_aliases, COUNT(not_aliases)))
		s.name = next;
	if (sc->count < SCOPE_SOURCES)
		sc->sources[sc->count++] = s;
	return t;
}

/* FROM (not of IS DISTINCT FROM), JOIN, INTO, UPDATE (not of ON CONFLICT DO UPDATE SET). */
static bool leads_to_source(const struct token *before, const struct token *t, const struct token *next)
{
	return (token_is_word(t, "FROM") && !token_is_word(before, "DISTINCT")) || token_is_word(t, "JOIN") ||
	       token_is_word(t, "INTO") || (token_is_word(t, "UPDATE") && !token_is_word(next, "SET"));
}

static bool is_subselect(const struct token *t, const char *end)
{
	struct token inside = token_after(t, end);

	return token_is_symbol(t, '(') && token_is_select(&inside);
}

/* From `from` to `stop`. What is found can be named in the parentheses that begin with level. */
static void find_sources(struct scope *sc, const char *from, const char *stop, const struct token *level, bool is_expected)
{
	const char *level_stop = token_is_symbol(level, '(') ? token_closing(*level, sc->end).at : sc->end;
	struct token t = token_next_solid(from, stop), before = t, next;
	bool in_list = is_expected; /* of FROM: a comma leads to the next one */

	for (; t.kind != TOKEN_END; before = t, t = token_after(&t, stop)) {
		next = token_after(&t, stop);
		if (is_expected && token_is_word(&t, "OR")) { /* UPDATE OR IGNORE t */
			t = next;
		} else if (token_is_symbol(&t, '(')) {
			bool is_join = is_expected && !is_subselect(&t, stop);
			struct token close =
			        is_expected && !is_join ? add_source(sc, t, level, level_stop) : token_closing(t, stop);

			find_sources(sc, t.at + 1, close.at, is_join ? level : &t, is_join);
			t = close;
			is_expected = false;
		} else if (is_expected && token_is_name(&t)) {
			t = add_source(sc, t, level, level_stop);
			sc->sources[sc->count - 1].is_target = token_is_word(&before, "INTO");
			is_expected = false;
		} else if (leads_to_source(&before, &t, &next)) {
			is_expected = true;
			in_list = token_is_word(&t, "FROM") || token_is_word(&t, "JOIN");
		} else if (token_is_symbol(&t, ',')) {
			is_expected = in_list;
		} else if (token_is_one_of(&t, list_ends, COUNT(list_ends))) {
			in_list = false;
		}
	}
}

void scope_init(struct scope *sc, struct shadow *sh, const char *sql, size_t len, unsigned depth)
{
	struct token t = token_next_solid(sql, sql + len);
	int nested = 0;

	memset(sc, 0, sizeof(*sc));
	sc->sh = sh;
	sc->sql = sc->with_stop = sql;
	sc->end = sql + len;
	sc->depth = depth;
	sc->steps = 5000;
	if (token_is_word(&t, "WITH")) {
		for (; t.kind != TOKEN_END; t = token_after(&t, sc->end)) {
			nested += token_depth(&t);
			if (nested == 0 && token_is_one_of(&t, verbs, COUNT(verbs)))
				break;
		}
		sc->with_stop = t.at;
	}
	t.at = sql;
	t.kind = TOKEN_END; /* not in parentheses */
	find_sources(sc, sql, sc->end, &t, false);
}

/* --- columns --- */

/* Of a subselect: what its own select list says, with the common table expressions of the statement before it. */
static void read_body(struct scope *sc, struct scope_source *s)
{
	struct token first = token_next_solid(s->body, s->body_stop);
	struct sqlerr e = SQLERR_INIT;
	struct buf text = {0};

	if (!token_is_word(&first, "WITH"))
		buf_add(&text, sc->sql, (size_t)(sc->with_stop - sc->sql));
	buf_add(&text, s->body, (size_t)(s->body_stop - s->body));
	s->is_known = shadow_prepare(sc->sh, text.data, text.len, &s->columns, &e) == ERR_OK;
	if (s->is_known)
		columns_guess_deep(sc->sh, text.data, text.len, &s->columns, sc->depth - 1);
	buf_done(&text);
}

static const struct relation *find_relation(const struct scope *sc, const struct token *table)
{
	char name[NAME_MAX_BYTES];

	return token_is_name(table) && token_value(table, name, sizeof(name)) ? relation_find(sc->sh, "public", name) : NULL;
}

uint32_t scope_observed_type(const struct scope *sc, const struct token *table, const char *column, uint32_t oid)
{
	const struct relation *r = sc->observe_cb != NULL ? find_relation(sc, table) : NULL;
	const struct relation_column *c = r != NULL ? relation_column(r, column) : NULL;

	if (c != NULL && value_has_canonical_form(c->canonical_oid) && !c->keeps_spelling)
		return c->canonical_oid;
	return sc->observe_cb != NULL && value_has_canonical_form(oid) ? 0 : oid;
}

bool scope_is_generated(const struct scope *sc, const struct token *table, const char *column)
{
	const struct relation *r = find_relation(sc, table);
	const struct relation_column *c = r != NULL ? relation_column(r, column) : NULL;

	return c != NULL && c->is_generated;
}

bool scope_has_canonical_types(const struct scope *sc)
{
	size_t i, n;

	for (i = 0; i < sc->count; i++) {
		const struct relation *r = find_relation(sc, &sc->sources[i].table);

		for (n = 0; r != NULL && n < r->column_count; n++)
			if (value_has_canonical_form(r->columns[n].canonical_oid))
				return true;
	}
	return false;
}

static bool has_text_affinity(const char *decltype)
{
	return strcasestr(decltype, "INT") == NULL &&
	       (strcasestr(decltype, "CHAR") != NULL || strcasestr(decltype, "CLOB") != NULL ||
	        strcasestr(decltype, "TEXT") != NULL);
}

bool scope_is_text(const struct scope *sc, const struct token *name)
{
	char column[NAME_MAX_BYTES], table[NAME_MAX_BYTES];
	bool is_found = false;
	uint32_t oid;

	if (!token_value(name, column, sizeof(column)))
		return false;
	for (size_t i = 0; i < sc->count; i++) {
		const struct relation *r = sc->sources[i].body == NULL ? find_relation(sc, &sc->sources[i].table) : NULL;
		const struct relation_column *c = r != NULL ? relation_column(r, column) : NULL;

		if (r == NULL || !token_value(&sc->sources[i].table, table, sizeof(table)) ||
		    shadow_column(sc->sh, table, column, &oid) < 0 || (c != NULL && !has_text_affinity(c->decltype)))
			return false;
		is_found = is_found || c != NULL;
	}
	return is_found;
}

bool scope_is_normalized(const struct scope *sc)
{
	for (size_t i = 0; i < sc->count; i++) {
		const struct relation *r = find_relation(sc, &sc->sources[i].table);

		if (r != NULL)
			return r->is_normalized;
	}
	return false;
}

/* 1: found; 0: there is no such column; -1: it cannot be told. */
static int find_column(struct scope *sc, struct scope_source *s, const char *name, uint32_t *ret_oid)
{
	char table[NAME_MAX_BYTES];
	size_t i;
	int found;

	if (s->body == NULL) {
		found = token_value(&s->table, table, sizeof(table)) ? shadow_column(sc->sh, table, name, ret_oid) : -1;
		if (found > 0)
			*ret_oid = scope_observed_type(sc, &s->table, name, *ret_oid);
		if (found >= 0)
			return found;
	}
	if (!s->is_read && sc->depth > 0) {
		if (s->body != NULL)
			read_body(sc, s);
		else /* a view: columns of its own that are expressions stay text */
			s->is_known = scope_table_columns(sc, &s->table, &s->columns);
		s->is_read = true;
	}
	for (i = 0; i < s->columns.column_count; i++) {
		if (strcasecmp(s->columns.columns[i].name, name) == 0) {
			*ret_oid = s->columns.columns[i].oid;
			if (s->body == NULL)
				*ret_oid = scope_observed_type(sc, &s->table, name, *ret_oid);
			return 1;
		}
	}
	return s->is_known ? 0 : -1;
}

static bool is_source(const struct scope_source *s, const struct token *of)
{
	static const struct token excluded = {TOKEN_WORD, "excluded", 8};

	return of->kind == TOKEN_END || is_same_name(&s->name, of) || (s->is_target && is_same_name(of, &excluded));
}

uint32_t scope_column(struct scope *sc, const struct token *of, const struct token *name)
{
	const char *inner = NULL; /* the innermost parentheses that have such a column */
	char text[NAME_MAX_BYTES];
	bool is_of_target = false; /* of INSERT INTO t SELECT ...: the SELECT cannot name t */
	uint32_t oid = 0;
	size_t i;

	if (sc->is_idle || !token_value(name, text, sizeof(text)))
		return 0;
	for (i = 0; i < sc->count; i++) {
		struct scope_source *s = &sc->sources[i];
		uint32_t found = 0;

		if (name->at < s->open || name->at >= s->close || (inner != NULL && s->open < inner) || !is_source(s, of) ||
		    find_column(sc, s, text, &found) == 0)
			continue;
		oid = s->open == inner && found != oid && !is_of_target ? 0 : found;
		inner = s->open;
		is_of_target = s->is_target;
	}
	return oid;
}

bool scope_table_columns(const struct scope *sc, const struct token *table, struct shadow_info *ret)
{
	struct buf text = {0};
	struct sqlerr e = SQLERR_INIT;
	bool is_there;

	buf_puts(&text, "SELECT * FROM ");
	buf_add(&text, table->at, table->len);
	is_there = shadow_prepare(sc->sh, text.data, text.len, ret, &e) == ERR_OK;
	buf_done(&text);
	return is_there;
}

void scope_done(struct scope *sc)
{
	size_t i;

	for (i = 0; i < sc->count; i++)
		shadow_info_done(&sc->sources[i].columns);
}
