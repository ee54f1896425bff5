#include "store/node/node_integrity.h"

#include "store/dq/names.h"
#include "store/dqlite/raft_pages.h"
#include "store/shim/page_source.h"

#include <string.h>

struct reading {
	struct raft_pages *pages;
	const atomic_bool *is_canceled;
};

static bool read_cb(void *arg, size_t offset, void *buf, size_t bytes)
{
	const struct reading *r = arg;

	return (r->is_canceled == NULL || !*r->is_canceled) && raft_pages_read(r->pages, offset, buf, bytes);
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
	struct reading r = {raft_pages_pin(n, database, min_index), is_canceled};
	struct page_source s = {.read = read_cb, .arg = &r};
	sqlite3 *db = NULL;
	int rc = ERR_OK;

	if (r.pages == NULL)
		return err_set(e, ERR_REFUSED, "the node is not ready");
	s.bytes = raft_pages_bytes(r.pages);
	if (page_source_open(&s, &db) != SQLITE_OK)
		rc = err_set(e, ERR_SQL, "%s", sqlite3_errmsg(db));
	else if (s.bytes > 0)
		rc = check_source(db, warnings, e);
	if (s.has_failed)
		rc = err_set(e, ERR_REFUSED, "the check was interrupted");
	sqlite3_close(db);
	raft_pages_free(r.pages);
	return rc;
}
