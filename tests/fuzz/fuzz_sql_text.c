/* SQL as a client writes it: tokens, the rewriting or translation for SQLite, and the description of each statement by the
 * shadow. */
#include "core/sql/token.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/statement/statement.h"
#include "store/frontend/text/copy_spec.h"
#include "store/frontend/text/rewrite.h"
#include "store/frontend/text/words.h"
#include "tests/fuzz/fuzz.h"

#include <string.h>

#define STATEMENTS_MAX 8

static struct shadow *shadow(void)
{
	static struct shadow *sh;
	struct shadow_load *l;

	if (sh != NULL)
		return sh;
	sh = shadow_new("config");
	l = shadow_load_new();
	shadow_load_add_row(l, 1, "vm", "CREATE TABLE vm(id INTEGER PRIMARY KEY, name TEXT, up BOOLEAN, seen DATETIME)");
	shadow_load_add_row(l, 2, "t",
	                    "CREATE TABLE t(n NUMERIC(6,2), at TIMESTAMPTZ DEFAULT CURRENT_TIMESTAMP, j JSONB, u UUID, a INT "
	                    "ARRAY)");
	shadow_load_add_row(l, 3, "v", "CREATE VIEW v AS SELECT name FROM vm");
	shadow_load_add_row(l, 4, "_mha_enum_1879048192",
	                    "CREATE VIEW _mha_enum_1879048192 "
	                    "/*mha{\"enum\":\"size\",\"oid\":1879048192,\"labels\":[\"s\",\"l\"]}*/ AS SELECT NULL");
	shadow_load_add_row(l, 5, "_mha_sequence_q", "CREATE VIEW _mha_sequence_q AS SELECT NULL");
	shadow_load_add_row(l, 6, "nic",
	                    "CREATE TABLE nic(id INT NOT NULL UNIQUE REFERENCES nic(id) ON DELETE CASCADE, s enum_1879048192 "
	                    "TEXT, "
	                    "ip INET TEXT)");
	shadow_load_finish(l, sh);
	return sh;
}

/* Tokens lie side by side: no byte is skipped, none is read twice. */
static void check_tiling(const char *sql, size_t len)
{
	const char *at = sql;
	char value[64];

	while (at < sql + len) {
		struct token t = token_next(at, sql + len);

		FUZZ_CHECK(t.at == at && t.len > 0 && t.at + t.len <= sql + len);
		(void)token_value(&t, value, sizeof value);
		at += t.len;
	}
	FUZZ_CHECK(token_next(at, sql + len).kind == TOKEN_END);
	FUZZ_CHECK(token_statement_end(sql, sql + len) <= sql + len);
}

/* Promise: no byte moves, and an E'' string stays one string: what was inside it does not get out. */
static void check_estrings(const char *before, const char *after, size_t len)
{
	const char *at = before;

	while (at < before + len) {
		struct token t = token_next(at, before + len), now;
		const char *there = after + (at - before);

		at += t.len;
		if (t.kind != TOKEN_ESTRING || there[0] != '\'')
			continue; /* X'..' is checked by SQLite */
		now = token_next(there, after + len);
		/* A string right behind it makes one with it only if SQLite sees two quotes side by side. */
		FUZZ_CHECK(now.kind == TOKEN_STRING && now.len <= t.len);
		for (there += now.len; there < after + (at - before); there++)
			FUZZ_CHECK(*there == ' ');
	}
}

static int row_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	size_t i, sum = 0;

	(void)e;
	for (i = 0; i < count; i++)
		if (values[i].type == DQ_TEXT && values[i].u.s.len > 0)
			sum += (unsigned char)values[i].u.s.data[values[i].u.s.len - 1];
	*(size_t *)arg += sum;
	return ERR_OK;
}

/* What the shadow answers itself: the catalogue and its functions. Other queries see empty tables there. */
static void run_here(const struct statement *st)
{
	struct settings settings = {0};
	struct shadow_session session = {.user = "app", .pid = 1, .settings = &settings};
	struct shadow_call call = {.sql = st->sql, .len = strlen(st->sql), .session = &session};
	struct sqlerr e = SQLERR_INIT;
	size_t sum = 0;

	if (shadow_run(shadow(), &call, row_cb, &sum, &e) != ERR_OK)
		FUZZ_CHECK(strlen(e.sqlstate) == 5 && e.text[0] != '\0');
	settings_done(&settings);
}

static void read_copy(const char *sql)
{
	struct copy_spec spec;
	struct sqlerr e = SQLERR_INIT;

	if (copy_spec_read(sql, &spec, &e) == ERR_OK)
		FUZZ_CHECK((spec.table != NULL) == (spec.query == NULL) && spec.format.delimiter != '\0');
	else
		FUZZ_CHECK(strlen(e.sqlstate) == 5 && e.text[0] != '\0');
	copy_spec_done(&spec);
}

static void describe(const struct statement_context *cx, const char *sql, size_t len)
{
	struct statement st;
	struct sqlerr e = SQLERR_INIT;
	char tag[64], name[64];
	unsigned n;

	for (n = 0; n < STATEMENTS_MAX && statement_follows(sql, len); n++) {
		if (statement_read_in(shadow(), cx, sql, len, &st, &e) != ERR_OK) {
			FUZZ_CHECK(strlen(e.sqlstate) == 5 && e.text[0] != '\0');
			return;
		}
		FUZZ_CHECK(st.size > 0 && st.size <= len);
		statement_format_tag(&st, 3, tag, sizeof tag);
		if (st.kind == STATEMENT_SHOW)
			words_shown_name(st.sql, name, sizeof name);
		if (st.kind == STATEMENT_COPY)
			read_copy(st.sql);
		(void)statement_returns_rows(&st);
		if (st.kind == STATEMENT_SQL && (st.info.is_local || st.info.is_readonly))
			run_here(&st);
		sql += st.size;
		len -= st.size;
		statement_done(&st);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *sent = fuzz_text(data, size), *before = token_copy_text(sent), *after;
	size_t len = strlen(before); /* a protocol string ends at its NUL */
	struct token_params params;
	struct sqlerr e = SQLERR_INIT;

	after = fuzz_text((const uint8_t *)before, len);
	check_tiling(sent, strlen(sent));
	free(sent);
	if (token_rewrite(after, len, &params, &e) == ERR_OK) {
		FUZZ_CHECK(strlen(after) == len && params.count <= TOKEN_MAX_PARAMS);
		check_estrings(before, after, len);
		describe(&(struct statement_context){.zone = "UTC"}, after, len);
		describe(&(struct statement_context){.is_postgresql = true, .zone = "UTC-8"}, after, len);
	} else {
		FUZZ_CHECK(strlen(e.sqlstate) == 5 && e.text[0] != '\0');
	}
	free(before);
	free(after);
	return 0;
}
