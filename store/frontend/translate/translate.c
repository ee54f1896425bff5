#include "store/frontend/translate/translate.h"

#include "store/frontend/parse/parse_query.h"
#include "store/frontend/parse/parse_term.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/stored_source.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/write.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

bool translate_is_wanted(const char *sql, size_t len)
{
	static const char *const words[] = {"SELECT", "INSERT", "UPDATE", "DELETE", "WITH",
	                                    "VALUES", "TABLE",  "MERGE",  "REPLACE"};
	struct token t = token_next_solid(sql, sql + len);

	return token_is_symbol(&t, '(') || token_is_one_of(&t, words, countof(words));
}

void translation_done(struct translation *t)
{
	size_t i;

	for (i = 0; i < t->column_count; i++)
		free(t->columns[i].name);
	free(t->columns);
	free(t->params);
	buf_done(&t->sql);
	buf_done(&t->read_first);
	memset(t, 0, sizeof(*t));
}

/* What the parser has read: its failure, and its parameters. */
static void begin(struct translator *t, const struct parser *p)
{
	const char *zone = t->in->zone != NULL ? t->in->zone : "UTC";
	struct translation *out = t->out;
	struct sqlerr e;
	size_t i;

	t->has_failed = p->has_failed;
	t->zone_sql = t->in->is_stored ? STORED_ZONE : sql_quote(t, zone, '\'');
	if (zone_find(zone, &t->zone, &e) != ERR_OK)
		translator_fail_as(t, &e);
	for (i = 0; !t->has_failed && i < p->param_uses.count; i++) {
		unsigned n = ((const struct term *)p->param_uses.items[i])->number;

		out->param_count = n > out->param_count ? n : out->param_count;
	}
	out->params = mem_alloc((out->param_count + 1) * sizeof(*out->params));
	t->param_uses = arena_alloc(&t->arena, (out->param_count + 1) * sizeof(*t->param_uses));
	for (i = 0; !t->has_failed && i < p->param_uses.count; i++)
		t->param_uses[((const struct term *)p->param_uses.items[i])->number - 1]++;
	for (i = 0; i < out->param_count && i < t->in->param_count; i++)
		out->params[i].oid = t->in->param_oids[i];
}

/* A column without a scale would lose the trailing zeros that the query shows. A constant has one. */
static void check_view_column(struct translator *t, struct column *c)
{
	const struct dq_value *number = c->expr.type.oid == OID_NUMERIC ? c->expr.constant : NULL;
	const char *point = number != NULL && number->type == DQ_TEXT ? strchr(number->u.s.data, '.') : NULL;
	struct sqlerr e;

	if (point != NULL && c->expr.type.precision < 0 && point[strlen(point) - 1] == '0') {
		c->expr.type.precision = (int)number->u.s.len - 1;
		c->expr.type.scale = (int)strlen(point) - 1;
	}
	if (c->expr.type.oid != OID_NUMERIC || c->expr.stored != NULL || c->expr.type.precision >= 0)
		return;
	sqlerr_set(&e, "0A000", "the calculated numeric column \"%s\" is not supported in a view without a scale", c->name);
	sqlerr_hint(&e, "Cast it to numeric(p, s), to an integer or to double precision.");
	translator_fail_as(t, &e);
}

/* A view's columns are read like a table's, so they have the stored form. */
static void finish_columns(struct translator *t, const struct list *columns)
{
	size_t i;

	for (i = 0; i < columns->count; i++) {
		struct column *c = columns->items[i];

		c->expr = coerce_shown(t, c->expr);
		if (!t->in->is_stored)
			continue;
		check_view_column(t, c);
		c->expr.sql = coerce_for_column(t, c->expr, sqltype_of(0), c->name);
	}
}

static void add_returning(struct translator *t, const struct list *columns, struct buf *sql)
{
	struct buf list = {0};

	for (size_t i = 0; i < columns->count; i++)
		buf_printf(&list, "%s%s AS c%zu", i > 0 ? ", " : "", ((struct column *)columns->items[i])->expr.sql, i + 1);
	if (list.len > 0)
		buf_printf(sql, " RETURNING %s", list.data);
	if (t->deleted_from != NULL)
		buf_printf(&t->out->read_first, "%s SELECT %s FROM %s", t->deleted_with, list.len > 0 ? list.data : "1",
		           t->deleted_from);
	buf_done(&list);
}

static const char *translate_whole(struct translator *t, const struct query *q, struct list *ret_columns)
{
	struct name_scope scope;
	struct selection s;
	struct buf sql = {0};

	names_enter(t, &scope);
	if (q->kind < QUERY_INSERT) {
		s = translate_query(t, q);
		finish_columns(t, &s.columns);
		*ret_columns = s.columns;
		buf_puts(&sql, selection_sql(t, &s, false));
	} else {
		buf_puts(&sql, write_translate(t, q, ret_columns));
		finish_columns(t, ret_columns);
		add_returning(t, ret_columns, &sql);
	}
	names_leave(t);
	return sql_take(t, &sql);
}

/* The postgresql dialect cuts the names that it creates, and the sqlite dialect does not. So a long name is tried whole first.
 */
static bool may_be_cut(const struct translate_input *in, const struct sqlerr *e)
{
	if (strcmp(e->sqlstate, "42P01") != 0 && strcmp(e->sqlstate, "42703") != 0)
		return false;
	for (struct words w = words_in(in->sql, in->len); w.t.kind != TOKEN_END && !token_is_symbol(&w.t, ';'); words_next(&w))
		if (token_is_name(&w.t) && w.t.len > PARSER_NAME_MAX)
			return true;
	return false;
}

/* SQLite keeps no comment in front of a view's query or behind it. */
static const char *finish_view(struct translator *t, const char *sql)
{
	size_t first = token_next(sql, sql + strlen(sql)).len;

	stored_check(t, sql, STORED_VIEW);
	return sql_format(t, "%.*s%s%s", (int)first, sql, stored_source_comment(t, sql, true), sql + first);
}

static int translate_once(const struct translate_input *in, bool cuts_names, bool shifts_params, struct translation *ret,
                          struct sqlerr *e)
{
	struct translator t = {.in = in, .out = ret, .shifts_params = shifts_params, .e = e};
	struct list columns = {0};
	const struct query *q;
	const char *sql;
	struct parser p;
	size_t i;

	memset(ret, 0, sizeof(*ret));
	parser_init(&p, &t.arena, in->sql, in->len, e);
	p.enums = t.enums = objects_enums(in->shadow);
	p.cuts_names = cuts_names;
	q = parse_statement(&p);
	ret->size = (size_t)(p.t.at + p.t.len - in->sql);
	begin(&t, &p);
	sql = t.has_failed ? "" : translate_whole(&t, q, &columns);
	buf_puts(&ret->sql, in->is_stored && !t.has_failed ? finish_view(&t, sql) : sql);
	ret->column_count = columns.count;
	ret->columns = mem_alloc((columns.count + 1) * sizeof(*ret->columns));
	for (i = 0; i < columns.count; i++) {
		const struct column *c = columns.items[i];

		ret->columns[i] = (struct translate_column){.name = mem_strdup(c->name), .type = c->expr.type};
	}
	for (i = 0; i < ret->param_count; i++)
		ret->params[i].oid = ret->params[i].oid != 0 ? ret->params[i].oid : OID_TEXT;
	arena_done(&t.arena);
	return t.has_failed ? ERR_SQL : ERR_OK;
}

int translate_statement(const struct translate_input *in, struct translation *ret, struct sqlerr *e)
{
	int rc = translate_once(in, false, false, ret, e);
	bool cuts_names = rc != ERR_OK && may_be_cut(in, e);

	if (cuts_names) {
		translation_done(ret);
		rc = translate_once(in, true, false, ret, e);
	}
	if (rc != ERR_OK || !ret->has_now || ret->param_count == 0)
		return rc;
	translation_done(ret); /* the times come first: SQLite numbers parameters quickly only in ascending order */
	return translate_once(in, cuts_names, true, ret, e);
}

/* The outer parentheses may become those of CHECK, so the source needs a pair of its own. A column's note has its default. */
static void put_expression(struct translator *t, const char *sql, enum stored_place place, struct buf *out)
{
	struct token first = token_next(sql, sql + strlen(sql));
	bool is_one_token = first.len == strlen(sql);

	if ((place == STORED_CHECK || place == STORED_KEY) && !(is_one_token && first.kind == TOKEN_QUOTED))
		buf_printf(out, "((%s%s))", sql, stored_source_comment(t, sql, false));
	else
		buf_printf(out, is_one_token ? "%s" : "(%s)", sql);
}

int translate_expression(const struct translate_input *in, const struct translate_scope *scope, struct buf *out,
                         struct sqlerr *e)
{
	struct translation result = {0};
	struct translator t = {.in = in, .out = &result, .e = e};
	const struct term *term;
	struct name_scope names;
	struct parser p;
	const char *sql;
	size_t i;

	parser_init(&p, &t.arena, in->sql, in->len, e);
	p.enums = t.enums = objects_enums(in->shadow);
	p.cuts_names = true;
	for (i = 0; i < scope->column_count; i++)
		p.cuts_names = p.cuts_names && strlen(scope->columns[i].name) <= PARSER_NAME_MAX;
	term = parse_term(&p);
	if (p.t.kind != TOKEN_END)
		parser_fail(&p);
	begin(&t, &p);
	names_enter(&t, &names);
	for (i = 0; i < scope->column_count; i++) {
		const struct translate_column *c = &scope->columns[i];
		struct column *column = column_new(&t, c->name, expr_of_column(&t, sql_quote(&t, c->name, '"'), c->type));

		column->ignores_case = c->ignores_case;
		list_add(&t.arena, &names.columns, column);
	}
	if (scope->table != NULL)
		names_add_source(&t, scope->table, names.columns);
	sql = coerce_for_column(&t, translate_term(&t, term), scope->type, "?");
	if (result.has_now || result.param_count > 0)
		translator_refuse(&t, "a parameter or the current time in this expression");
	if (in->is_stored)
		stored_check(&t, sql, scope->place);
	if (!t.has_failed)
		put_expression(&t, sql, scope->place, out);
	translation_done(&result);
	arena_done(&t.arena);
	return t.has_failed ? ERR_SQL : ERR_OK;
}
