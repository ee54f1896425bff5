#include "shell/dump/store_export.h"

#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/sql/lease_terms.h"
#include "core/sql/own_functions.h"
#include "core/sql/revocation.h"
#include "shell/dump/store_download.h"
#include "shell/dump/store_fetch.h"
#include "shell/dump/store_script.h"
#include "shell/term/program.h"
#include "store/frontend/function/function.h"
#include "store/frontend/text/grant.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>
#include <unistr.h>

/* --- SQL --- */

static void put_blob(FILE *f, const unsigned char *bytes, int len)
{
	struct buf hex = {0};

	buf_add_hex(&hex, bytes, (size_t)len);
	fprintf(f, "x'%s'", hex.data);
	buf_done(&hex);
}

/* Line ends are escaped, so that converting those of the file changes no value. */
static void put_text(FILE *f, const char *text, int len)
{
	bool has_line_ends = strpbrk(text, "\r\n") != NULL;

	if (strlen(text) != (size_t)len || u8_check((const uint8_t *)text, (size_t)len) != NULL ||
	    (has_line_ends && strchr(text, '\\') != NULL)) {
		fputs("CAST(", f);
		put_blob(f, (const unsigned char *)text, len);
		fputs(" AS TEXT)", f);
		return;
	}
	fputs(has_line_ends ? "replace(replace('" : "'", f);
	for (; *text != '\0'; text++) {
		if (*text == '\'' || *text == '\n' || *text == '\r')
			fputs(*text == '\'' ? "''" : *text == '\n' ? "\\n" : "\\r", f);
		else
			putc(*text, f);
	}
	fputs(has_line_ends ? "','\\n',char(10)),'\\r',char(13))" : "'", f);
}

static void put_real(FILE *f, double real)
{
	char text[40];

	snprintf(text, sizeof text, "%.15g", real);
	if (strtod(text, NULL) != real)
		snprintf(text, sizeof text, "%.19g", real);
	if (isinf(real))
		fputs(real > 0 ? "9e999" : "-9e999", f);
	else
		fprintf(f, "%s%s", text, strpbrk(text, ".e") != NULL ? "" : ".0");
}

static void put_value(FILE *f, sqlite3_stmt *row, int column)
{
	int type = sqlite3_column_type(row, column);
	const void *bytes = type == SQLITE_TEXT   ? (const void *)sqlite3_column_text(row, column)
	                    : type == SQLITE_BLOB ? sqlite3_column_blob(row, column)
	                                          : NULL;

	if (type == SQLITE_TEXT)
		put_text(f, bytes, sqlite3_column_bytes(row, column));
	else if (type == SQLITE_BLOB)
		put_blob(f, bytes, sqlite3_column_bytes(row, column));
	else if (type == SQLITE_FLOAT)
		put_real(f, sqlite3_column_double(row, column));
	else if (type == SQLITE_INTEGER)
		fprintf(f, "%" PRId64, (int64_t)sqlite3_column_int64(row, column));
	else
		fputs("NULL", f);
}

static int put_row(void *arg, const struct script_table *t, sqlite3_stmt *row, struct err *e)
{
	FILE *f = arg;
	char *head = sqlite3_mprintf("INSERT INTO \"%w\"(%s) VALUES(", t->name, t->list.data);

	for (int i = 0; i < t->column_count; i++) {
		fputs(i == 0 ? head : ",", f);
		put_value(f, row, i);
	}
	sqlite3_free(head);
	return fputs(");\n", f) < 0 ? err_sys(e, errno, "cannot write") : ERR_OK;
}

/* A view's text can end in a comment. */
static int put_statement(void *arg, const char *sql, struct err *e)
{
	char *ended = sqlite3_mprintf("%s;", sql);
	int count = fprintf(arg, sqlite3_complete(ended) != 0 ? "%s;\n" : "%s\n;\n", sql);

	sqlite3_free(ended);
	return count < 0 ? err_sys(e, errno, "cannot write") : ERR_OK;
}

static int put_script(sqlite3 *db, FILE *f, struct err *e)
{
	const struct script_sink sink = {.statement = put_statement, .row = put_row, .arg = f};
	int rc;

	fputs(SCRIPT_HEAD, f);
	rc = script_write(db, &sink, e);
	if (rc == ERR_OK && (fputs("COMMIT;\n", f) < 0 || fflush(f) != 0 || ferror(f) != 0))
		rc = err_sys(e, errno, "cannot write");
	return rc;
}

/* db stays readable after its name has been reused. */
static int replace_by_script(sqlite3 *db, const char *path, struct err *e)
{
	int fd = unlink(path) == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	FILE *f = fd >= 0 ? fdopen(fd, "w") : NULL;
	int rc = f != NULL ? put_script(db, f, e) : err_sys(e, errno, "cannot create %s", path);

	if (rc == ERR_OK && fsync(fd) != 0)
		rc = err_sys(e, errno, "cannot write");
	if (f != NULL)
		(void)fclose(f);
	return rc;
}

/* --- the local copy --- */

static int extract(struct shell *sh, const struct options *o, const char *backup, const char *path, struct err *e)
{
	const char *argv[] = {"mha-stored", "--extract", backup, "--output", path, NULL};
	int code = 0, rc;

	if (o->database != NULL && strcmp(o->database, "config") != 0)
		return err_set(e, ERR_INVAL, "only the database config can be exported from a backup");
	if (download_is_listed(backup))
		return download_backup(sh, backup, path, e);
	rc = program_run(argv, &code, e);
	return rc == ERR_OK && code != 0 ? err_set(e, ERR_IO, "could not read the backup %s", backup) : rc;
}

static int warn_of_functions(void *, sqlite3_stmt *row, struct err *)
{
	if (own_functions_in((const char *)sqlite3_column_text(row, 1)))
		shell_say("%s calls the store's own functions: `store import` accepts it, but sqlite3 cannot evaluate it",
		          sqlite3_column_text(row, 0));
	return ERR_OK;
}

static int add_drop(void *sql, sqlite3_stmt *row, struct err *)
{
	buf_puts(sql, (const char *)sqlite3_column_text(row, 0));
	return ERR_OK;
}

static int drop_histories(sqlite3 *db, struct err *e)
{
	static const char list[] = "SELECT printf('DROP TABLE \"%w\";', name) FROM sqlite_schema"
	                           " WHERE type = 'table' AND name GLOB 'mha_history_*'";
	AUTO(buf_done) struct buf sql = {};

	TRY(script_query(db, sqlite3_mprintf("%s", list), add_drop, &sql, e));
	return sql.len > 0 ? script_exec(db, sql.data, e) : ERR_OK;
}

static void without_grants_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	struct buf text = {};

	grant_strip(&text, (const char *)sqlite3_value_text(args[0]));
	sqlite3_result_text(ctx, text.data, -1, free);
}

static int drop_grants(sqlite3 *db, struct err *e)
{
	sqlite3_create_function(db, "without_grants", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL, without_grants_function, NULL,
	                        NULL);
	return script_exec(db,
	                   "DROP TABLE IF EXISTS " REVOCATION_TABLE "; PRAGMA writable_schema = ON;"
	                   "UPDATE sqlite_schema SET sql = without_grants(sql) WHERE instr(sql, '\"" GRANT_MEMBER "\"');"
	                   "PRAGMA writable_schema = RESET",
	                   e);
}

/* VACUUM removes what deleted rows have left in a backup's pages. With our patch of SQLite, it keeps the rowids. */
static int make_copy(struct shell *sh, const struct options *o, const char *backup, const char *path, struct err *e)
{
	static const char tidy[] = "DROP TABLE IF EXISTS mha_change;"
	                           "DROP TABLE IF EXISTS " LEASE_TABLE "; DROP TABLE IF EXISTS " LEASE_TOKEN_TABLE ";"
	                           "VACUUM";
	sqlite3 *db = NULL;
	int rc = backup != NULL ? extract(sh, o, backup, path, e) : ERR_OK;

	if (rc == ERR_OK && sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) != SQLITE_OK)
		rc = err_set(e, ERR_IO, "%s", sqlite3_errmsg(db));
	if (rc == ERR_OK && backup != NULL)
		rc = drop_histories(db, e);
	if (rc == ERR_OK && backup != NULL)
		rc = drop_grants(db, e);
	if (rc == ERR_OK)
		rc = backup != NULL ? script_exec(db, tidy, e) : fetch_database(sh, o, db, e);
	if (rc == ERR_OK)
		rc = script_query(db,
		                  sqlite3_mprintf("SELECT type || ' ' || name, sql FROM sqlite_schema WHERE sql IS NOT NULL"),
		                  warn_of_functions, NULL, e);
	sqlite3_close(db);
	return rc;
}

/* To f, or without it in place. */
static int convert(const char *path, FILE *f, struct err *e)
{
	sqlite3 *db = NULL;
	int rc = sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK
	                 ? script_exec(db, "BEGIN; SELECT count(*) FROM sqlite_schema", e)
	                 : err_set(e, ERR_IO, "%s", sqlite3_errmsg(db));

	if (rc == ERR_OK)
		rc = f != NULL ? put_script(db, f, e) : replace_by_script(db, path, e);
	sqlite3_close(db);
	return rc;
}

static int publish(const char *partial, const char *path, struct err *e)
{
	const char *suffix = strrchr(path, '.');
	int rc = suffix != NULL && strcasecmp(suffix, ".sql") == 0 ? convert(partial, NULL, e) : ERR_OK;

	if (rc == ERR_OK && rename(partial, path) != 0)
		rc = err_sys(e, errno, "cannot rename %s", partial);
	if (rc == ERR_OK)
		rc = save_sync_parent(path, e);
	if (rc == ERR_OK)
		shell_say("exported to %s", path);
	return rc;
}

int store_export(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	bool is_stdout = strcmp(args[0], "-") == 0;
	const char *tmp = getenv("TMPDIR");
	char partial[PATH_MAX];
	int fd, rc;

	if (!is_stdout && access(args[0], F_OK) == 0)
		return err_set(e, ERR_EXISTS, "%s already exists: choose another name, or move the file", args[0]);
	if (is_stdout)
		snprintf(partial, sizeof partial, "%s/mha-export.XXXXXX", tmp != NULL && tmp[0] != '\0' ? tmp : "/var/tmp");
	else
		snprintf(partial, sizeof partial, "%s.part.XXXXXX", args[0]);
	fd = mkostemp(partial, O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "cannot create %s", is_stdout ? "a temporary file" : args[0]);
	close(fd);
	function_install();
	rc = make_copy(sh, o, args[1], partial, e);
	if (rc == ERR_OK)
		rc = is_stdout ? convert(partial, sh->out.stream, e) : publish(partial, args[0], e);
	(void)unlink(partial);
	return rc;
}
