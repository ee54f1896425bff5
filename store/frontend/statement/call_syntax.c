#include "store/frontend/statement/call_syntax.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"

#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

/* A call as it is written. */
struct parsed {
	const struct call_procedure *procedure;
	size_t count;
	struct written {
		struct token literal;
		unsigned param; /* from 1; 0: it is the literal */
	} arguments[CALL_ARGUMENTS_MAX];
	unsigned param_count;
};

/* --- parsing --- */

static bool parse_param(struct words *w, struct parsed *p, struct written *ret)
{
	unsigned long number = p->param_count + 1;

	if (w->t.kind == TOKEN_NUMBER) {
		number = strtoul(w->t.at, nullptr, 10);
		words_next(w);
	}
	if (number == 0 || number > TOKEN_MAX_PARAMS)
		return false;
	ret->param = (unsigned)number;
	if (ret->param > p->param_count)
		p->param_count = ret->param;
	return true;
}

/* Drivers that put their parameters into the text write ('6000'::int8). Other casts could change the value. */
static bool skip_cast(struct words *w)
{
	static const char *const types[] = {"text", "varchar", "int2", "int4", "int8", "smallint", "int", "integer", "bigint"};

	if (w->t.kind != TOKEN_SYMBOL || w->t.len != strlen("::"))
		return true;
	words_next(w);
	if (!token_is_one_of(&w->t, types, countof(types)))
		return false;
	words_next(w);
	return true;
}

static bool parse_argument(struct words *w, struct parsed *p, struct written *ret)
{
	bool is_enclosed = words_eat_symbol(w, '(');

	if (words_eat_symbol(w, '?')) {
		if (!parse_param(w, p, ret))
			return false;
	} else if (w->t.kind == TOKEN_STRING || w->t.kind == TOKEN_NUMBER || token_is_word(&w->t, "NULL")) {
		ret->literal = w->t;
		words_next(w);
	} else {
		return false;
	}
	return skip_cast(w) && (!is_enclosed || words_eat_symbol(w, ')'));
}

static bool parse_arguments(struct words *w, struct parsed *p)
{
	if (!words_eat_symbol(w, '('))
		return false;
	while (!words_eat_symbol(w, ')')) {
		if (p->procedure->arguments[p->count] == nullptr || (p->count > 0 && !words_eat_symbol(w, ',')))
			return false;
		if (!parse_argument(w, p, &p->arguments[p->count]))
			return false;
		p->count++;
	}
	return w->t.kind == TOKEN_END && p->count >= p->procedure->required_count;
}

static int parse(const struct statement *st, const struct call_procedure *procedure, struct parsed *ret, struct sqlerr *e)
{
	struct words w = words_start(st->sql, 2);

	*ret = (struct parsed){.procedure = procedure};
	if (parse_arguments(&w, ret))
		return ERR_OK;
	sqlerr_set(e, "42601", "syntax error in CALL: expected %s(%s)", procedure->name, procedure->usage);
	sqlerr_hint(e, "Each argument is a string, a number without a sign, NULL or a parameter.");
	return ERR_SQL;
}

const struct call_procedure *call_syntax_find(const struct statement *st, const struct call_procedure *list, size_t count)
{
	struct token name = words_start(st->sql, 1).t;

	for (size_t i = 0; i < count; i++)
		if (token_is_word(&name, list[i].name))
			return &list[i];
	return nullptr;
}

/* --- describing --- */

static bool is_text(const struct call_argument *a)
{
	return a->max == 0;
}

static void describe_columns(struct statement *st, const struct call_procedure *procedure)
{
	const char *names[CALL_COLUMNS_MAX];
	size_t count;

	for (count = 0; procedure->columns[count].name != nullptr; count++)
		names[count] = procedure->columns[count].name;
	if (count > 0)
		statement_set_columns(st, names, count);
	for (size_t i = 0; i < count; i++)
		st->info.columns[i].oid = procedure->columns[i].oid;
}

int call_syntax_describe(struct statement *st, const struct call_procedure *procedure, struct sqlerr *e)
{
	struct parsed p = {};

	TRY(parse(st, procedure, &p, e));
	describe_columns(st, procedure);

	st->info.param_count = p.param_count;
	if (p.param_count > 0)
		st->param_oids = mem_alloc(p.param_count * sizeof(*st->param_oids));
	for (size_t i = 0; i < p.count; i++)
		if (p.arguments[i].param > 0)
			st->param_oids[p.arguments[i].param - 1] = is_text(p.procedure->arguments[i]) ? OID_TEXT : OID_INT8;
	return ERR_OK;
}

/* --- values --- */

static bool parse_number(const struct dq_value *v, int64_t *ret)
{
	char digits[24] = "", *end;

	if (v->type == DQ_INTEGER) {
		*ret = v->u.i;
		return true;
	}
	if (v->type != DQ_TEXT || v->u.s.len == 0 || v->u.s.len >= sizeof(digits))
		return false;
	memcpy(digits, v->u.s.data, v->u.s.len);
	errno = 0;
	*ret = strtoll(digits, &end, 10);
	return errno == 0 && end == digits + v->u.s.len;
}

static int read_number(const struct call_argument *a, const struct dq_value *v, char *field, struct sqlerr *e)
{
	int64_t number;

	if (!parse_number(v, &number) || number < a->min || number > a->max)
		return sqlerr_set(e, "22023", "%s must be an integer from %" PRId64 " to %" PRId64, a->name, a->min, a->max);
	memcpy(field, &number, sizeof(number));
	return ERR_OK;
}

int call_syntax_read(const struct statement *st, const struct call_procedure *procedure, const struct dq_value *params,
                     size_t param_count, call_text_reader *read_text, void *ret, struct sqlerr *e)
{
	struct parsed p = {};

	TRY(parse(st, procedure, &p, e));
	for (size_t i = 0; i < p.count; i++) {
		const struct call_argument *a = procedure->arguments[i];
		const struct written *written = &p.arguments[i];
		struct dq_value v = {.type = DQ_NULL};
		char literal[CALL_LITERAL_SIZE];

		bool is_null = written->param == 0 && token_is_word(&written->literal, "NULL");
		if (written->param > 0 && written->param <= param_count) {
			v = params[written->param - 1];
			is_null = v.type == DQ_NULL;
		}
		if (is_null && i >= procedure->required_count) /* it is not given */
			continue;
		if (!is_null && written->param == 0 && token_value(&written->literal, literal, sizeof(literal)))
			v = (struct dq_value){DQ_TEXT, .u.s = {literal, strlen(literal)}};
		if (is_text(a))
			TRY(read_text(a, &v, (char *)ret + a->offset, e));
		else
			TRY(read_number(a, &v, (char *)ret + a->offset, e));
	}
	return ERR_OK;
}
