#include "shell/dump/store_source.h"

#include "core/base/str.h"
#include "core/sql/token.h"
#include "shell/client/sql_split.h"
#include "shell/dump/store_script.h"
#include "store/frontend/function/function.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SQLITE_MAGIC "SQLite format 3"
#define BUSY_MS      5000

static bool begins_with(const char *text, const char *prefix)
{
	return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

static const char *skip_blanks(const char *p, const char *end)
{
	return token_next_solid(p, end).at;
}

bool source_is_dump(const char *text)
{
	static const char first[] = "PRAGMA foreign_keys=OFF;";
	const char *end = text + strlen(text);

	text = skip_blanks(text, end);
	return begins_with(text, first) && begins_with(skip_blanks(text + strlen(first), end), "BEGIN TRANSACTION;");
}

/* --- checks --- */

static int check_verdict(void *, sqlite3_stmt *row, struct err *e)
{
	const char *verdict = (const char *)sqlite3_column_text(row, 0);

	return strcmp(verdict, "ok") == 0 ? ERR_OK : err_set(e, ERR_SQL, "integrity check failed: %s", verdict);
}

static int refuse_orphan(void *, sqlite3_stmt *row, struct err *e)
{
	return err_set(e, ERR_SQL,
	               "a row of table %s (rowid %s) refers to a missing row of table %s; the store enforces foreign keys, and "
	               "PRAGMA foreign_key_check lists all such rows",
	               sqlite3_column_text(row, 0),
	               sqlite3_column_type(row, 1) != SQLITE_NULL ? (const char *)sqlite3_column_text(row, 1) : "none",
	               sqlite3_column_text(row, 2));
}

static int refuse_empty(void *, sqlite3_stmt *row, struct err *e)
{
	return sqlite3_column_int(row, 0) > 0 ? ERR_OK : err_set(e, ERR_SQL, "it contains no tables");
}

static int check(sqlite3 *db, struct err *e)
{
	int rc = script_query(db, sqlite3_mprintf("SELECT count(*) FROM sqlite_schema"), refuse_empty, NULL, e);

	if (rc == ERR_OK) /* a full-text index need not match its external content (docs/adr/0078) */
		rc = script_exec(db, "PRAGMA verbatim_rows = ON", e);
	if (rc == ERR_OK)
		rc = script_query(db, sqlite3_mprintf("PRAGMA quick_check(1)"), check_verdict, NULL, e);
	if (rc == ERR_OK)
		rc = script_exec(db, "PRAGMA verbatim_rows = OFF", e);
	return rc == ERR_OK ? script_query(db, sqlite3_mprintf("PRAGMA foreign_key_check"), refuse_orphan, NULL, e) : rc;
}

/* --- SQL text --- */

/* Since SQLite 3.50, dumps write control characters as unistr('\u000a'). */
static void unistr(sqlite3_context *context, int, sqlite3_value **args)
{
	const char *p = (const char *)sqlite3_value_text(args[0]);
	struct buf text = {0};

	buf_puts(&text, "");
	for (; p != NULL && *p != '\0'; p++) {
		char c = *p;

		if (c == '\\' && p[1] == '\\') {
			p++;
		} else if (c == '\\' && begins_with(p, "\\u00") && p[4] >= '0' && p[4] <= '7' &&
		           isxdigit((unsigned char)p[5])) {
			c = (char)strtol((char[]){p[4], p[5], '\0'}, NULL, 16);
			p += 5;
		} else if (c == '\\') {
			break;
		}
		buf_add(&text, &c, 1);
	}
	if (p != NULL && *p != '\0')
		sqlite3_result_error(context, "unsupported escape in unistr()", -1);
	else if (p != NULL)
		sqlite3_result_text(context, text.data, (int)text.len, SQLITE_TRANSIENT);
	buf_done(&text);
}

static bool is_dump_statement(const char *sql)
{
	static const char *const beginnings[] =
	        {"INSERT", "CREATE", "PRAGMA", "BEGIN", "COMMIT", "ANALYZE", "DELETE FROM sqlite_"};

	for (size_t i = 0; i < countof(beginnings); i++)
		if (begins_with(sql, beginnings[i]))
			return true;
	return false;
}

static int run_statement(sqlite3 *db, const char *sql, bool is_strict, const char **ret_tail, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc;

	if (begins_with(sql, "ROLLBACK"))
		return err_set(e, ERR_SQL, "the dump ends with ROLLBACK, which means that sqlite3 could not read all data");
	if (is_strict && !is_dump_statement(sql))
		return err_set(e, ERR_SQL, "this statement is not part of a dump, and only a dump may turn foreign keys off");
	rc = sqlite3_prepare_v2(db, sql, -1, &stmt, ret_tail);
	while (stmt != NULL && (rc = sqlite3_step(stmt)) == SQLITE_ROW)
		;
	rc = rc == SQLITE_OK || rc == SQLITE_DONE ? ERR_OK : err_set(e, ERR_SQL, "%s", sqlite3_errmsg(db));
	sqlite3_finalize(stmt);
	return rc;
}

/* A dump has the definitions as SQLite has read them, so only the comments between its statements count. */
static int check_line_ends(const char *text, const char *end, struct err *e)
{
	const bool is_dump = source_is_dump(text);

	for (const char *at = text; at < end;) {
		struct token t = token_next(at, end);

		if (t.kind == TOKEN_SPACE && token_comments(at, end).hides_line)
			return err_set(e, ERR_SQL,
			               "a -- comment contains a carriage return without a line feed: end the lines with LF or "
			               "CR LF");
		if (is_dump && t.kind != TOKEN_SPACE && !token_is_symbol(&t, ';'))
			at = token_statement_end(at, end);
		else
			at += t.len;
	}
	return ERR_OK;
}

static int load_text(const char *text, bool is_strict, sqlite3 **ret, struct err *e)
{
	size_t line = 1;
	const char *tail = text, *end = text + strlen(text);

	if (check_line_ends(text, end, e) != ERR_OK)
		return ERR_SQL;
	if (sqlite3_open(":memory:", ret) != SQLITE_OK)
		return err_set(e, ERR_NOMEM, "out of memory");
	sqlite3_limit(*ret, SQLITE_LIMIT_ATTACHED, 0); /* the text may not open files */
	sqlite3_create_function(*ret, "unistr", 1, SQLITE_UTF8, NULL, unistr, NULL, NULL);
	for (const char *at = skip_blanks(text, end); *at != '\0'; at = skip_blanks(tail, end)) {
		if (run_statement(*ret, at, is_strict, &tail, e) == ERR_OK)
			continue;
		while (text < at)
			line += *text++ == '\n';
		return err_wrap(e, "statement at line %zu", line);
	}
	if (sqlite3_get_autocommit(*ret) == 0)
		return err_set(e, ERR_SQL, "the dump is incomplete: it does not end with COMMIT");
	/* A dump creates virtual tables by writing to sqlite_schema. */
	return script_exec(*ret, "PRAGMA writable_schema = RESET", e) == ERR_OK ? check(*ret, e) : ERR_SQL;
}

int source_open_dump(const char *text, sqlite3 **ret, struct err *e)
{
	function_install();
	return load_text(text, true, ret, e);
}

/* --- files --- */

static int open_database(const char *path, sqlite3 **ret, struct err *e)
{
	if (strcmp(path, "-") == 0)
		return err_set(e, ERR_INVAL, "a SQLite file cannot be read from a pipe: give its path");
	if (sqlite3_open_v2(path, ret, SQLITE_OPEN_READONLY, NULL) != SQLITE_OK)
		return err_set(e, ERR_IO, "%s", sqlite3_errmsg(*ret));
	sqlite3_busy_timeout(*ret, BUSY_MS);
	return script_exec(*ret, "BEGIN", e) == ERR_OK ? check(*ret, e) : ERR_SQL;
}

static bool begins_like_sql(const char *text, const char *end)
{
	static const char *const verbs[] = {"ALTER",  "BEGIN",  "CREATE", "DELETE", "DROP",
	                                    "INSERT", "PRAGMA", "SELECT", "SET",    "UPDATE"};
	struct token first = token_next_solid(text, end), second = token_next_solid(first.at + first.len, end);

	for (size_t i = 0; i < countof(verbs); i++)
		if (token_is_word(&first, verbs[i]))
			return !token_is_symbol(&second, ',');
	return first.kind == TOKEN_END;
}

/* For text that could not be loaded: replaces the error if it is rows of data. */
static int explain_rows(const char *path, const struct buf *content, struct err *e)
{
	const char *end = content->data + content->len, *line = skip_blanks(content->data, end);
	size_t len = strcspn(line, "\r\n");
	bool has_columns = strcspn(line, ",;\t") + 1 < len && memchr(line, '(', len) == NULL;

	if (begins_like_sql(content->data, end))
		return e->code;
	if (*line == '{' || *line == '[')
		return err_set(e, ERR_SQL,
		               "this is JSON, not a SQLite file or SQL text: convert it to CSV, as with `jq -r '.[] | [.a, .b] "
		               "| "
		               "@csv'`, create the table, and load it with `psql -c \"\\copy TABLE FROM FILE CSV\"`");
	if (has_columns || fnmatch("*.[ct]sv", path, FNM_CASEFOLD) == 0)
		return err_set(e, ERR_SQL,
		               "this looks like CSV, not a SQLite file or SQL text: create the table, and load it with `psql "
		               "-c "
		               "\"\\copy TABLE FROM FILE CSV HEADER\"`");
	return e->code;
}

static int open_content(const char *path, const struct buf *content, sqlite3 **ret, struct err *e)
{
	if (strcmp(content->data, SQLITE_MAGIC) == 0)
		return open_database(path, ret, e);
	if (begins_with(content->data, "MHABKUP"))
		return err_set(e, ERR_SQL,
		               "this is a store backup: convert it with `mha-shell store export FILE BACKUP` first");
	if (str_has_utf16_bom(content->data))
		return err_set(e, ERR_SQL, "the text is encoded in UTF-16: convert it with `iconv -f UTF-16 -t UTF-8`");
	if (strlen(content->data) != content->len)
		return err_set(e, ERR_SQL, "neither a SQLite file nor SQL text: it contains a NUL byte");
	sql_split_convert_line_ends(content->data);
	if (load_text(content->data, false, ret, e) != ERR_OK)
		return explain_rows(path, content, e);
	return ERR_OK;
}

int source_open(const char *path, sqlite3 **ret, struct err *e)
{
	FILE *f = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
	struct buf content = {0};
	char chunk[65536];
	size_t n;
	int rc;

	if (f == NULL)
		return err_sys(e, errno, "cannot open it");
	function_install();
	buf_puts(&content, "");
	while (strcmp(content.data, SQLITE_MAGIC) != 0 && (n = fread(chunk, 1, sizeof chunk, f)) > 0)
		buf_add(&content, chunk, n);
	rc = ferror(f) != 0 ? err_sys(e, errno, "cannot read it") : ERR_OK;
	if (f != stdin)
		(void)fclose(f);
	if (rc == ERR_OK)
		rc = open_content(path, &content, ret, e);
	buf_done(&content);
	return rc;
}
