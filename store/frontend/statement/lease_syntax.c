#include "store/frontend/statement/lease_syntax.h"

#include "core/base/str.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/statement/call_syntax.h"
#include "store/frontend/text/words.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define PREFIX "mha_lease_"

static const struct call_argument name = {"name", offsetof(struct lease_call, name), 0, 0},
                                  holder = {"holder", offsetof(struct lease_call, holder), 0, 0},
                                  key = {"key", offsetof(struct lease_call, key), 0, 0},
                                  token = {"token", offsetof(struct lease_call, token), 1, INT64_MAX},
                                  ttl_ms = {"ttl_ms", offsetof(struct lease_call, ttl_ms), 1, LEASE_TTL_MAX_MS},
                                  wait_ms = {"wait_ms", offsetof(struct lease_call, wait_ms), 0, INT32_MAX};

static const struct call_procedure procedures[] = {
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

bool lease_syntax_is_call(const struct statement *st)
{
	struct token t = words_start(st->sql, 1).t;

	return t.kind == TOKEN_WORD && t.len > strlen(PREFIX) && strncasecmp(t.at, PREFIX, strlen(PREFIX)) == 0;
}

int lease_syntax_describe(struct statement *st, struct sqlerr *e)
{
	const struct call_procedure *procedure = call_syntax_find(st, procedures, countof(procedures));
	struct token t = words_start(st->sql, 1).t;

	if (!lease_syntax_is_call(st))
		return ERR_OK;
	if (procedure == nullptr) {
		sqlerr_set(e, "42883", "procedure %.*s does not exist", (int)str_border(t.at, t.len < 64 ? t.len : 64), t.at);
		sqlerr_hint(e, "Use mha_lease_acquire, _renew, _require, _release, _revoke or _list.");
		return ERR_SQL;
	}
	if (procedure == &procedures[LEASE_REQUIRE])
		st->info.slot = SLOT_HELD;
	return call_syntax_describe(st, procedure, e);
}

/* The text appears in logs and on terminals. */
static int read_text(const struct call_argument *a, const struct dq_value *v, char *ret, struct sqlerr *e)
{
	if (v->type != DQ_TEXT || v->u.s.len == 0 || v->u.s.len >= LEASE_TEXT_SIZE)
		return sqlerr_set(e, "22023", "the %s of a lease must be text of 1 to %d bytes", a->name, LEASE_TEXT_SIZE - 1);
	for (size_t i = 0; i < v->u.s.len; i++)
		if ((unsigned char)v->u.s.data[i] < ' ' || v->u.s.data[i] == '\x7f')
			return sqlerr_set(e, "22023", "the %s of a lease cannot contain control characters", a->name);
	memcpy(ret, v->u.s.data, v->u.s.len);
	return ERR_OK;
}

int lease_syntax_read(const struct statement *st, const struct dq_value *params, size_t param_count, struct lease_call *ret,
                      struct sqlerr *e)
{
	const struct call_procedure *procedure = call_syntax_find(st, procedures, countof(procedures));

	*ret = (struct lease_call){.verb = (enum lease_verb)(procedure - procedures)};
	return call_syntax_read(st, procedure, params, param_count, read_text, ret, e);
}
