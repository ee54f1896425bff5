/* Functions that clients call beside the catalogue and SQLite has not, and those that catalog.sql is written with. The ones
 * that are a question to the catalogue's tables are in catalog_macros.c. */
#include "core/base/str.h"
#include "core/sql/token.h"
#include "store/frontend/function/call.h"
#include "store/frontend/function/regex.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/catalog_facts.h"
#include "store/frontend/shadow/catalog_notes.h"
#include "store/frontend/shadow/session_functions.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/type_name.h"
#include "store/frontend/text/words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define NAME_SIZE 256

/* --- texts --- */

static const char *text_of(sqlite3_value *v)
{
	const char *s = (const char *)sqlite3_value_text(v);

	return s != NULL ? s : "";
}

static void result_json(sqlite3_context *ctx, json_t *j)
{
	sqlite3_result_text(ctx, json_dumps(j, JSON_COMPACT | JSON_ENCODE_ANY), -1, free);
	json_decref(j);
}

/* SQLite's: they are what a client has to quote here. */
static void keywords_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	json_t *list = json_array();
	const char *word;
	int i, len;

	(void)n;
	(void)args;
	for (i = 0; sqlite3_keyword_name(i, &word, &len) == SQLITE_OK; i++)
		json_array_append_new(list, json_stringn(word, (size_t)len));
	result_json(ctx, list);
}

static void roles_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	(void)n;
	(void)args;
	result_json(ctx, json_incref((json_t *)c->roles));
}

/* The same on every node: made of the name. The owner of everything is PostgreSQL's first role. */
static void role_oid_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *name = text_of(args[0]);

	(void)n;
	sqlite3_result_int64(ctx, strcmp(name, "mha") == 0 ? 10 : 16384 + (int64_t)(str_hash(name, strlen(name)) >> 2));
}

static void constraints_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *sql = text_of(args[0]);

	(void)n;
	result_json(ctx, ddl_constraints(sql, strlen(sql)));
}

static void notes_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	(void)n;
	result_json(ctx, catalog_notes(text_of(args[0])));
}

static void index_keys_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *sql = text_of(args[0]);

	(void)n;
	result_json(ctx, ddl_index_keys(sql, strlen(sql)));
}

static void piece_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *(*piece)(const char *, size_t, size_t *) =
	        *(const char *(**)(const char *, size_t, size_t *))sqlite3_user_data(ctx);
	const char *sql = text_of(args[0]), *s;
	size_t len;

	(void)n;
	s = piece(sql, strlen(sql), &len);
	if (s != NULL)
		sqlite3_result_text(ctx, s, (int)len, SQLITE_TRANSIENT);
}

static void trigger_type_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *sql = text_of(args[0]);

	(void)n;
	sqlite3_result_int(ctx, ddl_trigger_type(sql, strlen(sql)));
}

/* The catalog serves both dialects. */
static bool needs_quotes(const char *s)
{
	return quote_is_needed(s) || sqlite3_keyword_check(s, (int)strlen(s)) != 0;
}

/* PostgreSQL shows a name in quotes only if it needs them. */
static void put_token(struct buf *out, const struct token *t)
{
	char name[NAME_SIZE];

	if (t->kind == TOKEN_QUOTED && t->at[0] == '"' && token_value(t, name, sizeof(name)) && !needs_quotes(name))
		buf_puts(out, name);
	else
		buf_add(out, t->at, t->len);
}

static bool result_source(sqlite3_context *ctx, const char *sql)
{
	struct buf out = {0};

	if (!note_put_source(&out, sql))
		return false;
	sqlite3_result_text(ctx, out.data, (int)out.len, SQLITE_TRANSIENT);
	buf_done(&out);
	return true;
}

static void source_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	if (!result_source(ctx, text_of(args[0])))
		sqlite3_result_value(ctx, args[0]);
}

static bool is_operator(const struct token *t)
{
	return t->kind == TOKEN_SYMBOL && t->len == 1 && strchr("<>=!|+-*/%&", t->at[0]) != NULL;
}

static void put_blank(struct buf *out)
{
	if (out->len > 0 && out->data[out->len - 1] != ' ')
		buf_puts(out, " ");
}

/* One line, with one blank wherever there was white space, and around operators between two operands. */
static void one_line_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *at = text_of(args[0]), *end = at + strlen(at);
	bool is_binary = false;
	struct token last = {0};
	struct buf out = {0};

	(void)n;
	if (sqlite3_value_type(args[0]) == SQLITE_NULL || result_source(ctx, at))
		return;
	while (at < end) {
		struct token t = token_next(at, end);

		at = t.at + t.len;
		if (t.kind == TOKEN_SPACE) {
			put_blank(&out);
			continue;
		}
		if (is_operator(&t) && !is_operator(&last) && !token_is_symbol(&last, '(') && !token_is_symbol(&last, ',') &&
		    !token_is_symbol(&last, '.') && last.kind != TOKEN_END) {
			is_binary = true;
			put_blank(&out);
		} else if (is_binary && !is_operator(&t)) {
			is_binary = false;
			put_blank(&out);
		}
		put_token(&out, &t);
		last = t;
	}
	sqlite3_result_text(ctx, out.data != NULL ? out.data : "", (int)out.len, SQLITE_TRANSIENT);
	buf_done(&out);
}

/* --- names --- */

static void quote_ident_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *s = text_of(args[0]);

	(void)n;
	if (sqlite3_value_type(args[0]) == SQLITE_NULL)
		return;
	if (needs_quotes(s))
		sqlite3_result_text(ctx, sqlite3_mprintf("\"%w\"", s), -1, sqlite3_free);
	else
		sqlite3_result_text(ctx, s, -1, SQLITE_TRANSIENT);
}

/* The last part of a name as one writes it: public."My VM" -> My VM; VM -> vm. */
static void name_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *at = text_of(args[0]), *end = at + strlen(at);
	struct token t = token_next_solid(at, end), last = t;
	char name[NAME_SIZE];
	size_t i;

	(void)n;
	for (; t.kind != TOKEN_END; t = token_next_solid(t.at + t.len, end))
		last = t;
	if (!token_value(&last, name, sizeof(name)))
		return;
	for (i = 0; last.kind != TOKEN_QUOTED && name[i] != '\0'; i++)
		name[i] = (char)tolower((unsigned char)name[i]);
	sqlite3_result_text(ctx, name, -1, SQLITE_TRANSIENT);
}

static void no_such_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	char text[NAME_SIZE];

	(void)n;
	snprintf(text, sizeof(text), "no such %s: %.200s", text_of(args[0]), text_of(args[1]));
	sqlite3_result_error(ctx, text, -1);
}

static void ignores_case_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	sqlite3_result_int(ctx, table_def_ignores_case(text_of(args[0])));
}

/* --- types --- */

static bool begins(const char *s, const char *word)
{
	return strncasecmp(s, word, strlen(word)) == 0;
}

/* Clients' columns have the types of types.h; the catalogue also tells how texts were declared. */
static uint32_t declared_type(const char *decl)
{
	uint32_t oid = type_oid_of_decltype(decl);

	if (oid != OID_TEXT)
		return oid;
	if (begins(decl, "VARCHAR") || begins(decl, "CHARACTER VARYING"))
		return OID_VARCHAR;
	return begins(decl, "CHAR") ? OID_BPCHAR : OID_TEXT;
}

static void type_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	(void)n;
	sqlite3_result_int64(ctx, declared_type(text_of(args[0])));
}

/* The type that any of PostgreSQL's spellings names, such as decimal(8,2); else NULL. */
static void named_type_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	struct words w = words_start(text_of(args[0]), 0);
	struct sqltype type;

	(void)n;
	if (type_name_read(&w.t, w.end, &type) && w.t.kind == TOKEN_END)
		sqlite3_result_int64(ctx, type.oid);
}

static void typmod_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *decl = text_of(args[0]), *open = strchr(decl, '(');
	uint32_t oid = declared_type(decl);
	int a = 0, b = 0, count = open != NULL ? sscanf(open, "(%5d , %5d", &a, &b) : 0;

	(void)n;
	if (count > 0 && (oid == OID_VARCHAR || oid == OID_BPCHAR))
		sqlite3_result_int(ctx, a + 4);
	else if (count > 0 && oid == OID_NUMERIC && a < 0x7fff)
		sqlite3_result_int(ctx, (a << 16 | (b & 0xffff)) + 4);
	else
		sqlite3_result_int(ctx, -1);
}

/* --- arrays --- */

/* {a,"b c"} or "1 2" -> ["a","b c"]; a text that begins with [ is one already. */
static void array_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const char *s = text_of(args[0]);
	bool is_vector = *s != '{';
	json_t *list;
	struct buf item = {0};

	(void)n;
	if (*s == '[' || sqlite3_value_type(args[0]) == SQLITE_NULL) {
		sqlite3_result_value(ctx, args[0]);
		return;
	}
	list = json_array();
	for (s += is_vector ? 0 : 1; *s != '\0' && *s != '}'; s += *s == ',' || *s == ' ') {
		bool is_quoted = *s == '"';
		char *stop;
		long long number;

		buf_clear(&item);
		for (s += is_quoted; *s != '\0' && (is_quoted ? *s != '"' : strchr(", }", *s) == NULL); s++) {
			s += *s == '\\' && s[1] != '\0';
			buf_add(&item, s, 1);
		}
		s += is_quoted && *s == '"';
		number = item.len > 0 ? strtoll(item.data, &stop, 10) : 0;
		if (item.len > 0 && *stop == '\0' && !is_quoted)
			json_array_append_new(list, json_integer(number));
		else
			json_array_append_new(list, json_stringn(item.len > 0 ? item.data : "", item.len));
	}
	buf_done(&item);
	result_json(ctx, list);
}

/* --- regular expressions --- */

/* regexp(pattern, text): what "text REGEXP pattern" calls; (?i) in front: without case. */
static void match_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	struct regex_search search = {.text = text_of(args[1]), .pattern = text_of(args[0])};
	struct sqlerr e;
	bool matches;

	(void)n;
	if (sqlite3_value_type(args[0]) == SQLITE_NULL || sqlite3_value_type(args[1]) == SQLITE_NULL)
		return;
	search.ignores_case = strncmp(search.pattern, "(?i)", 4) == 0;
	if (search.ignores_case)
		search.pattern += 4;
	if (regex_match(ctx, &search, &matches, &e) == ERR_OK)
		sqlite3_result_int(ctx, matches);
	else
		call_export(ctx, ERR_SQL, NULL, &e);
}

/* --- the session --- */

static void database_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	(void)n;
	(void)args;
	sqlite3_result_text(ctx, c->database, -1, SQLITE_TRANSIENT);
}

static void user_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	(void)n;
	(void)args;
	if (c->session != NULL)
		sqlite3_result_text(ctx, c->session->user, -1, SQLITE_TRANSIENT);
}

static void pid_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	(void)n;
	(void)args;
	if (c->session != NULL)
		sqlite3_result_int(ctx, c->session->pid);
}

static void settings_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	(void)n;
	(void)args;
	result_json(ctx, c->session != NULL ? settings_describe(c->session->settings) : json_array());
}

static void cursors_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);
	const struct shadow_session *s = c->session;

	(void)n;
	(void)args;
	result_json(ctx, s != NULL && s->cursors != NULL ? json_incref((json_t *)s->cursors) : json_array());
}

/* current_setting(name [, missing is fine]) */
static void setting_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);
	const char *name = n > 0 ? text_of(args[0]) : "",
	           *value = c->session != NULL ? settings_get(c->session->settings, name) : NULL;
	char text[NAME_SIZE];

	if (value != NULL) {
		sqlite3_result_text(ctx, value, -1, SQLITE_TRANSIENT);
	} else if (n < 2 || !sqlite3_value_int(args[1])) {
		snprintf(text, sizeof(text), "unrecognized configuration parameter \"%.64s\"", name);
		sqlite3_result_error(ctx, text, -1);
	}
}

/* set_config(name, value, for this transaction only) */
static void set_config_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);
	struct sqlerr e = SQLERR_INIT;
	bool is_reported = false;

	(void)n;
	if (c->session == NULL)
		return;
	if (settings_change(c->session->settings, text_of(args[0]), text_of(args[1]), sqlite3_value_int(args[2]) != 0,
	                    &is_reported, &e) != ERR_OK) {
		c->session->error = e;
		sqlite3_result_error(ctx, e.text, -1);
		return;
	}
	c->session->has_reported = c->session->has_reported || is_reported;
	sqlite3_result_text(ctx, settings_get(c->session->settings, text_of(args[0])), -1, SQLITE_TRANSIENT);
}

static void concat_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	struct buf out = {0};
	int i;

	for (i = 0; i < n; i++)
		buf_puts(&out, text_of(args[i]));
	sqlite3_result_text(ctx, out.data != NULL ? out.data : "", (int)out.len, SQLITE_TRANSIENT);
	buf_done(&out);
}

static const char *(*const index_where)(const char *, size_t, size_t *) = ddl_index_where;
static const char *(*const view_query)(const char *, size_t, size_t *) = ddl_view_query;

static const struct {
	const char *name;
	int args; /* -1: any */
	void (*function)(sqlite3_context *ctx, int n, sqlite3_value **args);
	const void *data; /* NULL: the catalogue */
} functions[] = {
        {"mha_roles", 0, roles_function, NULL},
        {"mha_keywords", 0, keywords_function, NULL},
        {"mha_role_oid", 1, role_oid_function, NULL},
        {"mha_settings", 0, settings_function, NULL},
        {"mha_cursors", 0, cursors_function, NULL},
        {"mha_constraints", 1, constraints_function, NULL},
        {"mha_notes", 1, notes_function, NULL},
        {"mha_index_keys", 1, index_keys_function, NULL},
        {"mha_index_where", 1, piece_function, &index_where},
        {"mha_view_query", 1, piece_function, &view_query},
        {"mha_trigger_type", 1, trigger_type_function, NULL},
        {"mha_one_line", 1, one_line_function, NULL},
        {"mha_source", 1, source_function, NULL},
        {"mha_name", 1, name_function, NULL},
        {"mha_no_such", 2, no_such_function, NULL},
        {"mha_ignores_case", 1, ignores_case_function, NULL},
        {"mha_type", 1, type_function, NULL},
        {"mha_named_type", 1, named_type_function, NULL},
        {"mha_typmod", 1, typmod_function, NULL},
        {"mha_array", 1, array_function, NULL},
        {"quote_ident", 1, quote_ident_function, NULL},
        {"regexp", 2, match_function, NULL},
        {"current_database", 0, database_function, NULL},
        {"current_catalog", 0, database_function, NULL},
        {"current_user", 0, user_function, NULL},
        {"session_user", 0, user_function, NULL},
        {"current_role", 0, user_function, NULL},
        {"pg_backend_pid", 0, pid_function, NULL},
        {"current_setting", -1, setting_function, NULL},
        {"set_config", 3, set_config_function, NULL},
        {"concat", -1, concat_function, NULL},
};
#define FUNCTION_COUNT (sizeof(functions) / sizeof(functions[0]))

void catalog_add_functions(struct catalog *c)
{
	size_t i;

	catalog_add_macros(c);
	catalog_facts_add(c);
	session_functions_add(c);
	for (i = 0; i < FUNCTION_COUNT; i++)
		sqlite3_create_function(c->db, functions[i].name, functions[i].args, SQLITE_UTF8,
		                        functions[i].data != NULL ? (void *)functions[i].data : c, functions[i].function, NULL,
		                        NULL);
}

bool catalog_has_function(const char *name)
{
	size_t i;

	for (i = 0; i < FUNCTION_COUNT; i++)
		if (strcasecmp(name, functions[i].name) == 0)
			return true;
	return catalog_has_macro(name) || catalog_facts_have(name) || session_functions_have(name);
}
