#include "store/node/node_integrity.h"

#include "store/dq/names.h"
#include "store/dqlite/raft_pages.h"
#include "store/shim/connection.h"

#include <string.h>

/* These two bytes of the header ask for a write-ahead log, which the pinned pages already include. */
#define JOURNAL_AT     18
#define JOURNAL_LEGACY 1

/* Takes the place of the file of an in-memory database. */
struct source {
	sqlite3_io_methods methods; /* first: pMethods points here */
	struct raft_pages *pages;
	const atomic_bool *is_canceled;
	bool has_failed; /* SQLite reports a failed read as a finding */
};

static int read_cb(sqlite3_file *file, void *buf, int bytes, sqlite3_int64 offset)
{
	struct source *s = (struct source *)file->pMethods;

	s->has_failed |= s->is_canceled != NULL && *s->is_canceled;
	s->has_failed |= !raft_pages_read(s->pages, (size_t)offset, buf, (size_t)bytes);
	if (s->has_failed)
		return SQLITE_IOERR_READ;
	if (offset == 0 && bytes >= JOURNAL_AT + 2)
		memset((char *)buf + JOURNAL_AT, JOURNAL_LEGACY, 2);
	return SQLITE_OK;
}

static int size_cb(sqlite3_file *file, sqlite3_int64 *ret)
{
	const struct source *s = (const struct source *)file->pMethods;

	*ret = (sqlite3_int64)raft_pages_bytes(s->pages);
	return SQLITE_OK;
}

static int open_source(struct source *s, sqlite3 **ret)
{
	sqlite3_file *file = NULL;
	int rc = connection_open(":memory:", ret, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

	if (rc == SQLITE_OK)
		rc = sqlite3_deserialize(*ret, "main", NULL, 0, 0, SQLITE_DESERIALIZE_READONLY);
	if (rc == SQLITE_OK)
		rc = sqlite3_file_control(*ret, "main", SQLITE_FCNTL_FILE_POINTER, &file);
	if (rc != SQLITE_OK)
		return rc;
	s->methods = *file->pMethods;
	s->methods.xRead = read_cb;
	s->methods.xFileSize = size_cb;
	file->pMethods = &s->methods;
	return SQLITE_OK;
}

/* A finding may quote any bytes, and must be valid in JSON wherever it is cut. */
static void make_printable(char *text)
{
	for (; *text != '\0'; text++)
		if (*text < ' ' || *text > '~')
			*text = '?';
}

/* A finding about the b-trees has a heading line. */
static int read_verdict(sqlite3_stmt *check, struct err *e)
{
	const char *row = (const char *)sqlite3_column_text(check, 0), *newline;

	if (row == NULL)
		return err_set(e, ERR_SQL, "out of memory");
	if (strcmp(row, "ok") == 0)
		return ERR_OK;
	newline = strrchr(row, '\n');
	return err_set(e, NODE_INTEGRITY_CORRUPT, "%s", newline != NULL ? newline + 1 : row);
}

/* table NULL: the whole database. */
static int run_check(sqlite3 *db, const char *pragmas, const char *table, struct err *e)
{
	char *sql = sqlite3_mprintf(table != NULL ? "PRAGMA integrity_check(%Q)" : "PRAGMA integrity_check(1)", table);
	sqlite3_stmt *check = NULL;
	int rc = sqlite3_exec(db, pragmas, NULL, NULL, NULL);
	bool has_expression_failed;

	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db, sql, -1, &check, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_step(check);
	has_expression_failed = check != NULL && rc == SQLITE_ERROR;
	if (rc == SQLITE_ROW)
		rc = read_verdict(check, e);
	else if (rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB || has_expression_failed)
		rc = err_set(e, NODE_INTEGRITY_CORRUPT, "%s", sqlite3_errmsg(db));
	else
		rc = err_set(e, ERR_SQL, "%s", sqlite3_errmsg(db));
	if (rc != ERR_OK)
		make_printable(e->text);
	sqlite3_finalize(check);
	sqlite3_free(sql);
	return rc;
}

int node_integrity_check_db(sqlite3 *db, struct err *e)
{
	return run_check(db, NODE_INTEGRITY_VERBATIM "; PRAGMA skip_computed_indexes = ON", NULL, e);
}

/* After node_integrity_check_db has passed, so only the indexes that it skips can fail. */
static void find_stale_tables(sqlite3 *db, struct buf *ret)
{
	sqlite3_stmt *tables = NULL;

	if (sqlite3_exec(db, "PRAGMA skip_computed_indexes = OFF", NULL, NULL, NULL) != SQLITE_OK ||
	    sqlite3_prepare_v2(db, "SELECT DISTINCT tbl_name FROM sqlite_schema WHERE type = 'index'", -1, &tables, NULL) !=
	            SQLITE_OK)
		return;
	while (sqlite3_step(tables) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(tables, 0);
		struct err finding = ERR_INIT;

		if (name != NULL && run_check(db, "", name, &finding) == NODE_INTEGRITY_CORRUPT)
			names_add(ret, name);
	}
	sqlite3_finalize(tables);
}

/* Findings have no codes. So after a finding, the check runs again without the rules that accepted rows can break. */
static int check_source(sqlite3 *db, struct integrity_warnings *warnings, struct err *e)
{
	/* A CHECK that reads the clock held when its row was written, and need not hold now. */
	static const char pragmas[] = "PRAGMA ignore_check_constraints = ON; PRAGMA cache_size = 64";
	int rc;

	if (warnings != NULL && run_check(db, pragmas, NULL, &warnings->first) == ERR_OK)
		return ERR_OK;
	rc = node_integrity_check_db(db, e);
	if (rc == ERR_OK && warnings != NULL)
		find_stale_tables(db, &warnings->stale_tables);
	return rc;
}

int node_integrity_check(struct dqlite_node *n, const char *database, uint64_t min_index, const atomic_bool *is_canceled,
                         struct integrity_warnings *warnings, struct err *e)
{
	struct source s = {.pages = raft_pages_pin(n, database, min_index), .is_canceled = is_canceled};
	sqlite3 *db = NULL;
	int rc = ERR_OK;

	if (s.pages == NULL)
		return err_set(e, ERR_REFUSED, "the node is not ready");
	if (open_source(&s, &db) != SQLITE_OK)
		rc = err_set(e, ERR_SQL, "%s", sqlite3_errmsg(db));
	else if (raft_pages_bytes(s.pages) > 0)
		rc = check_source(db, warnings, e);
	if (s.has_failed)
		rc = err_set(e, ERR_REFUSED, "the check was interrupted");
	sqlite3_close(db);
	raft_pages_free(s.pages);
	return rc;
}
