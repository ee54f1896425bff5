/* An application's statements and values, in the form that libpq takes. */
#include "core/base/str.h"
#include "store/client/classify.h"
#include "store/client/internal.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/text/token_step.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUES_MAX      65535                        /* what the protocol can count */
#define GROUP_MAX_BYTES ((size_t)1023 * 1024 * 1024) /* PostgreSQL hangs up at 1 GB, the store at MSG_MAX_BYTES */
#define NUMBER_BYTES    32

/* glibc has this one ready: nothing is allocated, and nothing fails. */
locale_t plain_begin(void)
{
	return uselocale(newlocale(LC_ALL_MASK, "C", (locale_t)0));
}

void plain_end(locale_t before)
{
	(void)uselocale(before);
}

/* --- what no server takes --- */

static int check_value(const mha_value *v, int number)
{
	if (v->type < MHA_NULL || v->type > MHA_BLOB)
		return fail(MHA_EINVAL,
		            "value %d has an invalid type: create values with mha_int, mha_text or a similar function", number);
	if (v->type == MHA_TEXT && memchr(v->as.text, '\0', v->size) != NULL)
		return fail(MHA_EINVAL, "text value %d contains a zero byte: send it as a blob", number);
	return MHA_OK;
}

/* Such a lock would stay with a pooled session, and other threads would hold it too. */
static bool takes_session_lock(const char *sql)
{
	static const char *const functions[] = {"pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock",
	                                        "pg_try_advisory_lock_shared"};
	const char *end = sql + strlen(sql);
	struct token t = token_next_solid(strcasestr(sql, "advisory") != NULL ? sql : end, end);

	while (t.kind != TOKEN_END && !token_is_one_of(&t, functions, 4))
		t = token_after(&t, end);
	return t.kind != TOKEN_END;
}

int statement_check(const struct mha *m, const mha_statement *s)
{
	size_t max = m->options.group != NULL ? GROUP_MAX_BYTES : MSG_MAX_BYTES, left = max - NUMBER_BYTES;
	int rc = MHA_OK;

	if (s->sql == NULL)
		return fail(MHA_EINVAL, "the statement is missing or empty");
	if (s->count < 0 || (s->count > 0 && s->values == NULL))
		return fail(MHA_EINVAL, "invalid value array: count %d, pointer %p", s->count, (const void *)s->values);
	if (s->count > VALUES_MAX)
		return fail(MHA_EINVAL, "too many values: %d (maximum %d)", s->count, VALUES_MAX);
	if (strlen(s->sql) > left)
		return fail(MHA_EINVAL, "the statement exceeds the limit of %zu MB", max >> 20);
	if (m->options.group == NULL && takes_session_lock(s->sql))
		return fail(MHA_EINVAL, "a handle pools its sessions: use pg_advisory_xact_lock() in a transaction");
	if (classify(s->sql) == CLASS_LISTEN)
		return fail(MHA_EINVAL, "the library does not deliver notifications of LISTEN: use mha_watch_table or mha_subscribe");
	for (int i = 0; rc == MHA_OK && i < s->count; i++) {
		const mha_value *v = &s->values[i];
		size_t bytes = v->type == MHA_TEXT || v->type == MHA_BLOB ? v->size : 0;

		if (bytes > left || left - bytes < NUMBER_BYTES)
			return fail(MHA_EINVAL, "values 1 to %d exceed the limit of %zu MB", i + 1, max >> 20);
		left -= bytes + NUMBER_BYTES;
		rc = check_value(v, i + 1);
	}
	return rc;
}

/* --- for libpq --- */

static size_t text_bytes(const mha_value *v)
{
	return v->type == MHA_TEXT ? v->size + 1 : NUMBER_BYTES;
}

static char *put_text(char *at, const mha_value *v)
{
	locale_t before;

	if (v->type == MHA_INTEGER) {
		snprintf(at, NUMBER_BYTES, "%lld", (long long)v->as.integer);
	} else if (v->type == MHA_REAL) {
		before = plain_begin();
		snprintf(at, NUMBER_BYTES, "%.17g", v->as.real);
		plain_end(before);
	} else {
		memcpy(at, v->as.text, v->size);
		at[v->size] = '\0';
	}
	return at;
}

/* The store is told what each value is, as SQLite would be. PostgreSQL infers it from the statement, but for bytes. */
static Oid type_of(const mha_value *v, bool is_group)
{
	static const Oid oids[] =
	        {[MHA_INTEGER] = OID_INT8, [MHA_REAL] = OID_FLOAT8, [MHA_TEXT] = OID_TEXT, [MHA_BLOB] = OID_BYTEA};

	return is_group && v->type != MHA_BLOB ? 0 : oids[v->type];
}

void params_make(const mha_statement *s, bool is_group, struct params *ret)
{
	size_t count = (size_t)s->count, size = 1;
	struct params p;
	char *at;

	for (size_t i = 0; i < count; i++)
		size += text_bytes(&s->values[i]);
	p = (struct params){mem_alloc((count + 1) * sizeof *p.values), mem_alloc((count + 1) * sizeof *p.types),
	                    mem_alloc((count + 1) * sizeof *p.lengths), mem_alloc((count + 1) * sizeof *p.formats),
	                    mem_alloc(size)};
	at = p.texts;
	for (size_t i = 0; i < count; i++) {
		const mha_value *v = &s->values[i];

		p.types[i] = type_of(v, is_group);
		if (v->type == MHA_NULL)
			continue;
		if (v->type == MHA_BLOB) {
			p.values[i] = v->size > 0 ? v->as.blob : "";
			p.lengths[i] = (int)v->size;
			p.formats[i] = FORMAT_BINARY;
			continue;
		}
		p.values[i] = put_text(at, v);
		at += text_bytes(v);
	}
	*ret = p;
}

void params_done(struct params *p)
{
	free(p->values);
	free(p->types);
	free(p->lengths);
	free(p->formats);
	free(p->texts);
}
