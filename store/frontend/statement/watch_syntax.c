#include "store/frontend/statement/watch_syntax.h"

#include "store/frontend/statement/call_syntax.h"

#include <stdcountof.h>
#include <string.h>

enum { WATCH, UNWATCH };

static const struct call_argument table = {"table", offsetof(struct watch_call, table), 0, 0},
                                  revision = {"revision", offsetof(struct watch_call, revision), 0, INT64_MAX},
                                  ordinal = {"ordinal", offsetof(struct watch_call, ordinal), 0, INT64_MAX};

static const struct call_procedure procedures[] = {
        [WATCH] = {"mha_watch", "table [, revision [, ordinal]]", 1, {&table, &revision, &ordinal}, {}},
        [UNWATCH] = {"mha_unwatch", "table", 1, {&table}, {}},
};

static const struct call_procedure *find(const struct statement *st)
{
	return call_syntax_find(st, procedures, countof(procedures));
}

bool watch_syntax_is_call(const struct statement *st)
{
	return find(st) != nullptr;
}

int watch_syntax_describe(struct statement *st, struct sqlerr *e)
{
	return watch_syntax_is_call(st) ? call_syntax_describe(st, find(st), e) : ERR_OK;
}

static int read_table(const struct call_argument *, const struct dq_value *v, char *ret, struct sqlerr *e)
{
	if (v->type != DQ_TEXT || v->u.s.len == 0 || v->u.s.len > WATCH_TABLE_MAX ||
	    memchr(v->u.s.data, 0, v->u.s.len) != nullptr)
		return sqlerr_set(e, "22023", "the name of a watched table must be text of 1 to %d bytes", WATCH_TABLE_MAX);
	memcpy(ret, v->u.s.data, v->u.s.len);
	return ERR_OK;
}

int watch_syntax_read(const struct statement *st, const struct dq_value *params, size_t param_count, struct watch_call *ret,
                      struct sqlerr *e)
{
	*ret = (struct watch_call){.is_unwatch = find(st) == &procedures[UNWATCH], .revision = -1, .ordinal = -1};
	if (call_syntax_read(st, find(st), params, param_count, read_table, ret, e) != ERR_OK)
		return ERR_SQL;
	if (ret->revision < 0 && ret->ordinal >= 0)
		return sqlerr_set(e, "22023", "an ordinal needs a revision");
	return ERR_OK;
}
