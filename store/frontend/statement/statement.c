#include "store/frontend/statement/statement.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "store/frontend/ddl/ddl_plan.h"
#include "store/frontend/ddl/history_switch.h"
#include "store/frontend/pg/overrun.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/ownership.h"
#include "store/frontend/statement/admission.h"
#include "store/frontend/statement/canonical.h"
#include "store/frontend/statement/columns.h"
#include "store/frontend/statement/dialect.h"
#include "store/frontend/statement/infer.h"
#include "store/frontend/statement/lease_syntax.h"
#include "store/frontend/statement/privileges.h"
#include "store/frontend/statement/quoted_names.h"
#include "store/frontend/statement/schema_change.h"
#include "store/frontend/statement/session_needs.h"
#include "store/frontend/statement/session_syntax.h"
#include "store/frontend/statement/statement_cache.h"
#include "store/frontend/statement/translated.h"
#include "store/frontend/statement/watch_syntax.h"
#include "store/frontend/text/rewrite.h"
#include "store/frontend/text/role_parse.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"
#include "store/frontend/value/datetime.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct {
	const char *word;
	enum statement_kind kind;
	const char *tag;
} session_words[] = {
        {"BEGIN", STATEMENT_BEGIN, "BEGIN"},
        {"START", STATEMENT_BEGIN, "START TRANSACTION"},
        {"COMMIT", STATEMENT_COMMIT, "COMMIT"},
        {"END", STATEMENT_COMMIT, "COMMIT"},
        {"ROLLBACK", STATEMENT_ROLLBACK, "ROLLBACK"},
        {"ABORT", STATEMENT_ROLLBACK, "ROLLBACK"},
        {"SAVEPOINT", STATEMENT_SAVEPOINT, "SAVEPOINT"},
        {"RELEASE", STATEMENT_RELEASE, "RELEASE"},
        {"SET", STATEMENT_SET, "SET"},
        {"SHOW", STATEMENT_SHOW, "SHOW"},
        {"RESET", STATEMENT_RESET, "RESET"},
        {"DISCARD", STATEMENT_DISCARD, "DISCARD ALL"},
        {"DEALLOCATE", STATEMENT_DEALLOCATE, "DEALLOCATE"},
        {"LISTEN", STATEMENT_LISTEN, "LISTEN"},
        {"UNLISTEN", STATEMENT_UNLISTEN, "UNLISTEN"},
        {"NOTIFY", STATEMENT_NOTIFY, "NOTIFY"},
        {"CALL", STATEMENT_CALL, "CALL"},
        {"COPY", STATEMENT_COPY, "COPY"},
        {"DECLARE", STATEMENT_DECLARE, "DECLARE CURSOR"},
        {"FETCH", STATEMENT_FETCH, "FETCH"},
        {"MOVE", STATEMENT_MOVE, "MOVE"},
        {"CLOSE", STATEMENT_CLOSE, "CLOSE CURSOR"},
        {"PREPARE", STATEMENT_PREPARE, "PREPARE"},
        {"EXECUTE", STATEMENT_EXECUTE, "EXECUTE"},
};

/* The first word that is not ';'. */
static struct token first_token(const char *sql, const char *end)
{
	struct token t = token_next_solid(sql, end);

	while (token_is_symbol(&t, ';'))
		t = token_after(&t, end);
	return t;
}

/* ROLLBACK [WORK|TRANSACTION] TO ... */
static bool is_rollback_to(struct token t, const char *end)
{
	t = token_after(&t, end);
	if (token_is_word(&t, "WORK") || token_is_word(&t, "TRANSACTION"))
		t = token_after(&t, end);
	return token_is_word(&t, "TO");
}

/* ALTER DATABASE ..., ALTER ROLE name {SET | RESET | IN DATABASE} ... */
static bool alters_setting(struct token t, const char *end, const char **ret_tag)
{
	struct token object = token_is_word(&t, "ALTER") ? token_after(&t, end) : t;

	if (object.at == t.at)
		return false;
	*ret_tag = token_is_word(&object, "DATABASE") ? "ALTER DATABASE" : "ALTER ROLE";
	if (!token_is_word(&object, "ROLE") && !token_is_word(&object, "USER"))
		return token_is_word(&object, "DATABASE");
	t = token_after(&object, end);
	t = token_after(&t, end);
	return token_is_word(&t, "SET") || token_is_word(&t, "RESET") || token_is_word(&t, "IN");
}

static enum statement_kind kind_of(const struct token *t, const char *end, const char **ret_tag)
{
	size_t i;

	if (t->kind == TOKEN_END)
		return STATEMENT_EMPTY;
	if (words_eat(&(struct words){*t, end}, "SET CONSTRAINTS"))
		return STATEMENT_SQL;
	for (i = 0; i < sizeof(session_words) / sizeof(session_words[0]); i++) {
		if (!token_is_word(t, session_words[i].word))
			continue;
		*ret_tag = session_words[i].tag;
		if (session_words[i].kind == STATEMENT_ROLLBACK && is_rollback_to(*t, end))
			return STATEMENT_ROLLBACK_TO;
		return session_words[i].kind;
	}
	if (alters_setting(*t, end, ret_tag))
		return STATEMENT_ALTER_SETTING;
	if (role_is_statement(t, end, ret_tag))
		return STATEMENT_ROLE;
	return STATEMENT_SQL;
}

enum statement_kind statement_kind_of(const char *sql, size_t len)
{
	struct token t = first_token(sql, sql + len);
	const char *tag;

	return kind_of(&t, sql + len, &tag);
}

size_t statement_size(const char *sql, size_t len)
{
	const char *end = sql + len, *stop = token_statement_end(first_token(sql, end).at, end);

	return (size_t)(stop - sql) + (stop < end ? 1 : 0);
}

bool statement_follows(const char *sql, size_t len)
{
	return !token_is_blank(sql, sql + len);
}

bool statement_returns_rows(const struct statement *st)
{
	return st->info.column_count > 0;
}

bool statement_counts_rows(const struct statement *st)
{
	return st->hides_rows || statement_returns_rows(st);
}

bool statement_needs_slot(const struct statement *st)
{
	return st->info.slot != SLOT_ANY || (st->info.uses & USES_NEXTVAL) != 0;
}

bool statement_writes_or_locks(const struct statement *st)
{
	return st->kind == STATEMENT_SQL && (!st->info.is_readonly || st->info.is_ddl || statement_needs_slot(st));
}

/* --- tags --- */

static void put_upper(char *dst, size_t cap, const struct token *t)
{
	size_t at = strlen(dst), i;

	if (at > 0 && at + 1 < cap)
		dst[at++] = ' ';
	for (i = 0; i < t->len && at + 1 < cap; i++)
		dst[at++] = (char)toupper((unsigned char)t->at[i]);
	dst[at] = '\0';
}

/* WITH ... [SELECT | INSERT | ...]: the first verb outside parentheses. */
static struct token main_verb(struct token t, const char *end)
{
	static const char *const verbs[] = {"SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"};
	struct words w = {t, end};

	while (w.t.kind != TOKEN_END && !token_is_one_of(&w.t, verbs, sizeof(verbs) / sizeof(verbs[0])))
		words_skip(&w);
	return w.t;
}

static void fill_tag(struct statement *st, struct token t, const char *end)
{
	struct token object;

	if (token_is_word(&t, "WITH"))
		t = main_verb(t, end);
	st->tag[0] = '\0';
	if (token_is_word(&t, "INSERT") || token_is_word(&t, "REPLACE")) {
		str_copy(st->tag, sizeof(st->tag), "INSERT 0");
	} else if (token_is_word(&t, "VALUES") || token_is_word(&t, "PRAGMA")) {
		str_copy(st->tag, sizeof(st->tag), st->info.column_count > 0 ? "SELECT" : "PRAGMA");
	} else {
		put_upper(st->tag, sizeof(st->tag), &t);
		if (!token_is_word(&t, "CREATE") && !token_is_word(&t, "DROP") && !token_is_word(&t, "ALTER"))
			return;
		object = token_after(&t, end);
		while (token_is_word(&object, "UNIQUE") || token_is_word(&object, "VIRTUAL"))
			object = token_after(&object, end);
		put_upper(st->tag, sizeof(st->tag), &object);
	}
}

void statement_format_tag(const struct statement *st, uint64_t count, char *dst, size_t cap)
{
	static const char *const counted[] = {"INSERT 0", "UPDATE", "DELETE", "SELECT"};
	size_t i;

	for (i = 0; i < sizeof(counted) / sizeof(counted[0]); i++) {
		if (strcmp(st->tag, counted[i]) == 0) {
			snprintf(dst, cap, "%s %" PRIu64, st->tag, count);
			return;
		}
	}
	str_copy(dst, cap, st->tag);
}

/* --- statements of the session --- */

void statement_set_columns(struct statement *st, const char *const *names, size_t count)
{
	size_t i;

	shadow_info_done(&st->info);
	st->info.columns = mem_alloc(count * sizeof(*st->info.columns));
	st->info.column_count = count;
	for (i = 0; i < count; i++) {
		st->info.columns[i].name = mem_strdup(names[i]);
		st->info.columns[i].oid = OID_TEXT;
	}
}

/* SHOW of a setting is one column of its name; SHOW ALL two; of SHOW mha.x only the answer tells. */
static void describe_show(struct statement *st)
{
	static const char *const all[] = {"name", "setting"};
	char name[64];
	const char *names[1];

	if (words_is_admin_show(st->sql, name, sizeof(name)))
		return;
	words_shown_name(st->sql, name, sizeof(name));
	names[0] = settings_name(name);
	if (strcasecmp(name, "all") == 0)
		statement_set_columns(st, all, 2);
	else
		statement_set_columns(st, names, 1);
}

void statement_name(const struct token *t, char *dst, size_t cap)
{
	char *p;

	if ((t->kind != TOKEN_WORD && t->kind != TOKEN_QUOTED) || !token_value(t, dst, cap))
		dst[0] = '\0';
	for (p = dst; t->kind == TOKEN_WORD && *p != '\0'; p++)
		*p = (char)tolower((unsigned char)*p);
}

/* --- reading --- */

static char *copy_text(const char *s, size_t len)
{
	char *copy = mem_alloc(len + 1);

	memcpy(copy, s, len);
	return copy;
}

/* An error's place in the new text is one in the old. */
static void move_position(const char *sql, const struct dialect *d, const char *start, struct sqlerr *e)
{
	size_t offset;

	if (e->position == 0)
		return;
	offset = (size_t)(str_skip_chars(d->sql.data, e->position - 1) - d->sql.data);
	e->position = token_position(sql, (size_t)(start - sql) + dialect_origin(d, offset));
}

static size_t count_year_last_dates(const char *sql, size_t len)
{
	size_t count = 0;

	for (struct words w = words_in(sql, len); w.t.kind != TOKEN_END; words_next(&w))
		count += w.t.kind == TOKEN_STRING && datetime_has_year_last(w.t.at + 1, w.t.len - 2);
	return count;
}

/* If SQLite's tokenizer ends the statement before ours does, the rest would run without having been looked at. */
static int prepare_whole(struct shadow *sh, struct statement *st, size_t len, struct sqlerr *e)
{
	if (shadow_prepare(sh, st->sql, len, &st->info, e) != ERR_OK)
		return ERR_SQL;
	if (st->info.size < len && statement_follows(st->sql + st->info.size, len - st->info.size))
		return sqlerr_set(e, "42601", "syntax error: the end of the statement is ambiguous");
	return ERR_OK;
}

/* With SQLite's meaning. */
static int read_rewritten(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len,
                          const struct token *first, struct statement *st, struct sqlerr *e)
{
	bool is_month_first = strstr(cx->zone, ZONE_DAY_FIRST) == NULL && strstr(cx->zone, ZONE_YEAR_FIRST) == NULL;
	struct dialect d;
	int rc = dialect_read(first->at, (size_t)(sql + len - first->at), &d, e);

	if (rc != ERR_OK) {
		e->position += e->position > 0 ? token_position(sql, (size_t)(first->at - sql)) - 1 : 0;
		dialect_done(&d);
		return rc;
	}
	st->sql = copy_text(d.sql.data, d.sql.len);
	token_unnumber_params(st->sql, d.sql.len);
	rc = prepare_whole(sh, st, d.sql.len, e);
	rc = rc == ERR_OK ? quoted_names_check(sh, d.sql.data, d.sql.len, &st->has_quoted_strings, e) : rc;
	if (rc == ERR_OK) {
		st->size = (size_t)(first->at - sql) + d.size;
		fill_tag(st, *first, first->at + d.size);
		columns_guess(sh, d.sql.data, d.sql.len, &st->info);
		if (st->info.param_count > 0) {
			st->param_oids = mem_alloc(TOKEN_MAX_PARAMS * sizeof(*st->param_oids));
			infer_params(sh, d.sql.data, d.sql.len, st->param_oids);
			st->param_oids = mem_resize(st->param_oids, st->info.param_count * sizeof(*st->param_oids));
		}
		rc = canonical_apply(sh, d.sql.data, d.sql.len, is_month_first, st, e);
	}
	/* A literal that is gone has been converted, month first. */
	if (rc == ERR_OK && !is_month_first &&
	    count_year_last_dates(st->sql, strlen(st->sql)) < count_year_last_dates(first->at, d.size))
		rc = datetime_refuse_year_last(e);
	if (rc != ERR_OK) {
		move_position(sql, &d, first->at, e);
		statement_done(st);
		st->kind = STATEMENT_SQL;
	}
	dialect_done(&d);
	return rc;
}

static int prepare_verbatim(struct shadow *sh, struct statement *st, size_t size, struct sqlerr *e)
{
	TRY(quoted_names_check_reserved(st->sql, size, e));
	return prepare_whole(sh, st, size, e);
}

/* As it is written: no notation is translated and no value is converted. */
static int read_verbatim(struct shadow *sh, const char *sql, size_t len, const struct token *first, struct statement *st,
                         struct sqlerr *e)
{
	const char *stop = token_statement_end(first->at, sql + len);
	size_t size = (size_t)(stop - first->at);

	st->sql = copy_text(first->at, size);
	token_unnumber_params(st->sql, size);
	if (prepare_verbatim(sh, st, size, e) != ERR_OK) {
		e->position += e->position > 0 ? token_position(sql, (size_t)(first->at - sql)) - 1 : 0;
		statement_done(st);
		return ERR_SQL;
	}
	st->has_quoted_strings = quoted_names_have_strings(sh, st->sql, size);
	st->size = (size_t)(stop - sql) + (stop < sql + len ? 1 : 0);
	fill_tag(st, *first, stop);
	return ERR_OK;
}

/* MATCH and the other ways to search a virtual table are SQLite's notation. */
static void hint_virtual_table(const struct shadow *sh, const struct token *text, struct sqlerr *e)
{
	if (!str_is_one_of(e->sqlstate, "42601|42703|42883|0A000"))
		return;
	for (struct words w = words_in(text->at, text->len); w.t.kind != TOKEN_END && !token_is_symbol(&w.t, ';');
	     words_next(&w)) {
		json_auto_t *name = token_is_name(&w.t) ? def_name(&w.t, false) : nullptr;

		if (name != nullptr && strncasecmp(objects_sql(sh, json_string_value(name)), "CREATE VIRTUAL", 14) == 0)
			sqlerr_hint(e, "\"%s\" is a virtual table. To search it, SET mha.dialect = 'sqlite' first.",
			            json_string_value(name));
	}
}

static int read_translated(struct shadow *sh, const struct statement_context *cx, const struct token *text,
                           const struct token *first, struct statement *st, struct sqlerr *e)
{
	struct token verb = *first;

	if (translated_read(sh, cx, text, st, e) != ERR_OK) {
		hint_virtual_table(sh, text, e);
		return ERR_SQL;
	}
	while (token_is_symbol(&verb, '('))
		verb = token_after(&verb, text->at + text->len);
	fill_tag(st, verb, text->at + st->size);
	if (st->info.is_readonly)
		str_copy(st->tag, sizeof(st->tag), "SELECT");
	return ERR_OK;
}

/* Clients' catalog queries use much of PostgreSQL's SQL, so the sqlite dialect hands those that it cannot read to the
 * translator. The opposite would answer a query with a meaning that its author did not ask for. */
static int read_sql(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len,
                    const struct token *first, struct statement *st, struct sqlerr *e)
{
	const struct token text = {TOKEN_BAD, first->at, (size_t)(sql + len - first->at)};
	bool is_query = translate_is_wanted(text.at, text.len), is_translated = is_query && cx->is_postgresql;
	int rc = is_translated ? read_translated(sh, cx, &text, first, st, e) : read_rewritten(sh, cx, sql, len, first, st, e);
	struct sqlerr ignored;

	if (rc != ERR_OK && is_translated && e->position > 0)
		e->position += token_position(sql, (size_t)(first->at - sql)) - 1;
	if (rc != ERR_OK && is_query && !is_translated && strncmp(e->sqlstate, "22", 2) != 0 &&
	    catalog_is_wanted(text.at, (size_t)(token_statement_end(text.at, sql + len) - text.at)) &&
	    read_translated(sh, cx, &text, first, st, &ignored) == ERR_OK && st->info.is_local)
		rc = ERR_OK;
	if (rc != ERR_OK)
		statement_done(st);
	else if (st->typing != NULL)
		st->size += (size_t)(first->at - sql);
	return rc;
}

static int read_any_sql(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len,
                        const struct token *first, struct statement *st, struct sqlerr *e)
{
	size_t start = (size_t)(first->at - sql);
	int rc;

	if (cx->is_verbatim)
		return read_verbatim(sh, sql, len, first, st, e);
	if (ddl_plan_is_wanted(sh, first->at, len - start, cx->is_postgresql)) {
		rc = schema_change_read(sh, cx, first->at, len - start, st, e);
		st->size += start;
		if (rc != ERR_OK && e->position > 0)
			e->position += token_position(sql, start) - 1;
		return rc;
	}
	if (read_sql(sh, cx, sql, len, first, st, e) != ERR_OK)
		return ERR_SQL;
	rc = session_needs_read(sh, cx, first->at, st->size - start, st, e);
	if (rc != ERR_OK)
		statement_done(st);
	return rc;
}

/* A table that exists is not created again, and a comment changes no type. */
static bool may_break_types(const struct statement *st)
{
	return !st->info.is_local && strcmp(st->tag, "CREATE TABLE") != 0 && strcmp(st->tag, "COMMENT") != 0;
}

static int check_prepared(struct shadow *sh, const struct statement_context *cx, struct statement *st, struct sqlerr *e)
{
	if (cx->protects_tables && !cx->is_postgresql && may_break_types(st))
		TRY(ownership_check(sh, st->sql, &st->info, e));

	/* A step that tolerates errors may have mistaken an interruption for one. */
	return overrun_check(e);
}

int statement_read_in(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len, struct statement *ret,
                      struct sqlerr *e)
{
	const char *end = sql + len, *tag = "";
	struct token first = first_token(sql, end);
	const char *stop = token_statement_end(first.at, end);
	struct statement st = {.kind = kind_of(&first, end, &tag)};

	TRY(admission_check_text(sh, cx, sql, stop, e));
	if (st.kind == STATEMENT_SQL) {
		TRY(admission_check_verb(sql, &first, e));
		TRY(admission_check_leases(&first, stop, e));
		TRY(admission_check_histories(&first, stop, e));
		TRY(read_any_sql(sh, cx, sql, len, &first, &st, e));
		if (check_prepared(sh, cx, &st, e) != ERR_OK) {
			statement_done(&st);
			return ERR_SQL;
		}
		privileges_read(first.at, stop, &st);
		st.info.schema = shadow_version(sh);
		st.has_history = history_switch_is_on(sh, st.info.tables);
	} else {
		st.sql = copy_text(first.at, (size_t)(stop - first.at));
		st.size = (size_t)(stop - sql) + (stop < end ? 1 : 0);
		str_copy(st.tag, sizeof(st.tag), tag);
		if (session_syntax_check(&st, e) != ERR_OK) {
			e->position += token_position(sql, (size_t)(first.at - sql)) - 1;
			statement_done(&st);
			return ERR_SQL;
		}
		if (st.kind == STATEMENT_SHOW)
			describe_show(&st);
		if (st.kind == STATEMENT_CALL &&
		    (lease_syntax_describe(&st, e) != ERR_OK || watch_syntax_describe(&st, e) != ERR_OK)) {
			statement_done(&st);
			return ERR_SQL;
		}
	}
	st.start = (size_t)(first.at - sql);
	*ret = st;
	return ERR_OK;
}

void statement_done(struct statement *st)
{
	if (st->kept != NULL) {
		statement_kept_unref(st->kept);
	} else {
		shadow_info_done(&st->info);
		free(st->param_oids);
		free(st->canonical_oids);
		free(st->typing);
		free(st->sql);
	}
	memset(st, 0, sizeof(*st));
}
