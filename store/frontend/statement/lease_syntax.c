#include "store/frontend/statement/lease_syntax.h"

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
#include <strings.h>

#define PREFIX        "mha_lease_"
#define ARGUMENTS_MAX 5
#define COLUMNS_MAX   7

struct argument {
	const char *name;
	size_t offset;    /* in struct lease_call */
	int64_t min, max; /* of a number; both 0: it is text */
};

static const struct argument name = {"name", offsetof(struct lease_call, name), 0, 0},
                             holder = {"holder", offsetof(struct lease_call, holder), 0, 0},
                             key = {"key", offsetof(struct lease_call, key), 0, 0},
                             token = {"token", offsetof(struct lease_call, token), 1, INT64_MAX},
                             ttl_ms = {"ttl_ms", offsetof(struct lease_call, ttl_ms), 1, LEASE_TTL_MAX_MS},
                             wait_ms = {"wait_ms", offsetof(struct lease_call, wait_ms), 0, INT32_MAX};

static const struct procedure {
	const char *name, *usage;
	size_t required_count;
	const struct argument *arguments[ARGUMENTS_MAX + 1];
	struct {
		const char *name;
		uint32_t oid;
	} columns[COLUMNS_MAX + 1];
} procedures[] = {
        [LEASE_ACQUIRE] = {PREFIX "acquire",
                           "name, holder, ttl_ms [, wait_ms [, key]]",
                           3,
                           {&name, &holder, &ttl_ms, &wait_ms, &key},
                           {{"token", OID_INT8}}},
        [LEASE_RENEW] = {PREFIX "renew", "name, token", 2, {&name, &token}, {}},
        [LEASE_RELEASE] = {PREFIX "release", "name, token", 2, {&name, &token}, {}},
        [LEASE_REVOKE] = {PREFIX "revoke", "name", 1, {&name}, {}},
        [LEASE_LIST] = {PREFIX "list",
                        "[name]",
                        0,
                        {&name},
                        {{"name", OID_TEXT},
                         {"holder", OID_TEXT},
                         {"user_name", OID_TEXT},
                         {"token", OID_INT8},
                         {"ttl_ms", OID_INT8},
                         {"remaining_ms", OID_INT8},
                         {"state", OID_TEXT}}},
        [LEASE_REQUIRE] = {PREFIX "require", "name, token", 2, {&name, &token}, {}},
};

/* A call as it is written. */
struct parsed {
	const struct procedure *procedure;
	size_t count;
	struct written {
		struct token literal;
		unsigned param; /* from 1; 0: it is the literal */
	} arguments[ARGUMENTS_MAX];
	unsigned param_count;
};

/* --- parsing --- */

bool lease_syntax_is_call(const struct statement *st)
{
	struct token t = words_start(st->sql, 1).t;

	return t.kind == TOKEN_WORD && t.len > strlen(PREFIX) && strncasecmp(t.at, PREFIX, strlen(PREFIX)) == 0;
}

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
	} else if (w->t.kind == TOKEN_STRING || w->t.kind == TOKEN_NUMBER) {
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

static int parse(const struct statement *st, struct parsed *ret, struct sqlerr *e)
{
	struct words w = words_start(st->sql, 1);

	for (size_t i = 0; i < countof(procedures); i++) {
		if (!token_is_word(&w.t, procedures[i].name))
			continue;
		*ret = (struct parsed){.procedure = &procedures[i]};
		words_next(&w);
		if (parse_arguments(&w, ret))
			return ERR_OK;
		sqlerr_set(e, "42601", "syntax error in CALL: expected %s(%s)", procedures[i].name, procedures[i].usage);
		sqlerr_hint(e, "Each argument is a string, a number without a sign, or a parameter.");
		return ERR_SQL;
	}
	sqlerr_set(e, "42883", "procedure %.*s does not exist", (int)str_border(w.t.at, w.t.len < 64 ? w.t.len : 64), w.t.at);
	sqlerr_hint(e, "Use mha_lease_acquire, _renew, _require, _release, _revoke or _list.");
	return ERR_SQL;
}

/* --- describing --- */

static bool is_text(const struct argument *a)
{
	return a->max == 0;
}

static void describe_columns(struct statement *st, const struct procedure *procedure)
{
	const char *names[COLUMNS_MAX];
	size_t count;

	for (count = 0; procedure->columns[count].name != nullptr; count++)
		names[count] = procedure->columns[count].name;
	if (count > 0)
		statement_set_columns(st, names, count);
	for (size_t i = 0; i < count; i++)
		st->info.columns[i].oid = procedure->columns[i].oid;
}

int lease_syntax_describe(struct statement *st, struct sqlerr *e)
{
	struct parsed p = {};

	if (!lease_syntax_is_call(st))
		return ERR_OK;
	TRY(parse(st, &p, e));
	describe_columns(st, p.procedure);
	if (p.procedure == &procedures[LEASE_REQUIRE])
		st->info.slot = SLOT_HELD;

	st->info.param_count = p.param_count;
	if (p.param_count > 0)
		st->param_oids = mem_alloc(p.param_count * sizeof(*st->param_oids));
	for (size_t i = 0; i < p.count; i++)
		if (p.arguments[i].param > 0)
			st->param_oids[p.arguments[i].param - 1] = is_text(p.procedure->arguments[i]) ? OID_TEXT : OID_INT8;
	return ERR_OK;
}

/* --- values --- */

/* The text appears in logs and on terminals. */
static int read_text(const struct argument *a, const struct dq_value *v, char *ret, struct sqlerr *e)
{
	if (v->type != DQ_TEXT || v->u.s.len == 0 || v->u.s.len >= LEASE_TEXT_SIZE)
		return sqlerr_set(e, "22023", "the %s of a lease must be text of 1 to %d bytes", a->name, LEASE_TEXT_SIZE - 1);
	for (size_t i = 0; i < v->u.s.len; i++)
		if ((unsigned char)v->u.s.data[i] < ' ' || v->u.s.data[i] == '\x7f')
			return sqlerr_set(e, "22023", "the %s of a lease cannot contain control characters", a->name);
	memcpy(ret, v->u.s.data, v->u.s.len);
	return ERR_OK;
}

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

static int read_argument(const struct argument *a, const struct dq_value *v, struct lease_call *call, struct sqlerr *e)
{
	char *field = (char *)call + a->offset;
	int64_t number;

	if (is_text(a))
		return read_text(a, v, field, e);
	if (!parse_number(v, &number) || number < a->min || number > a->max)
		return sqlerr_set(e, "22023", "%s must be an integer from %" PRId64 " to %" PRId64, a->name, a->min, a->max);
	memcpy(field, &number, sizeof(number));
	return ERR_OK;
}

int lease_syntax_read(const struct statement *st, const struct dq_value *params, size_t param_count, struct lease_call *ret,
                      struct sqlerr *e)
{
	struct parsed p = {};

	TRY(parse(st, &p, e));
	*ret = (struct lease_call){.verb = (enum lease_verb)(p.procedure - procedures)};
	for (size_t i = 0; i < p.count; i++) {
		const struct written *written = &p.arguments[i];
		struct dq_value v = {.type = DQ_NULL};
		char literal[2 * LEASE_TEXT_SIZE];

		if (written->param > 0 && written->param <= param_count)
			v = params[written->param - 1];
		else if (written->param == 0 && token_value(&written->literal, literal, sizeof(literal)))
			v = (struct dq_value){DQ_TEXT, .u.s = {literal, strlen(literal)}};
		TRY(read_argument(p.procedure->arguments[i], &v, ret, e));
	}
	return ERR_OK;
}
