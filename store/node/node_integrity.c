#include "store/node/node_integrity.h"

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

/* SQLite 3.40 reports each row that is older than a column with TEXT DEFAULT false. Its findings have no codes. */
bool node_integrity_is_finding(const char *row)
{
	static const char harmless[] = "NUMERIC value in ";

	return strcmp(row, "ok") != 0 && strncmp(row, harmless, strlen(harmless)) != 0;
}

/* A finding about the b-trees has a heading line. */
static int finding_cb(void *arg, int count, char **values, char **names)
{
	const char *newline = strrchr(values[0], '\n');

	(void)count;
	(void)names;
	if (!node_integrity_is_finding(values[0]))
		return 0;
	return err_set(arg, NODE_INTEGRITY_CORRUPT, "%s", newline != NULL ? newline + 1 : values[0]);
}

int node_integrity_check(struct dqlite_node *n, const char *database, uint64_t min_index, const atomic_bool *is_canceled,
                         struct err *e)
{
	/* A CHECK that reads the clock held when its row was written, and need not hold now. */
	static const char sql[] = "PRAGMA ignore_check_constraints = ON; PRAGMA cache_size = 64; " NODE_INTEGRITY_QUERY;
	struct source s = {.pages = raft_pages_pin(n, database, min_index), .is_canceled = is_canceled};
	sqlite3 *db = NULL;
	int rc;

	if (s.pages == NULL)
		return err_set(e, ERR_REFUSED, "the node is not ready");
	rc = open_source(&s, &db);
	if (rc == SQLITE_OK && raft_pages_bytes(s.pages) > 0)
		rc = sqlite3_exec(db, sql, finding_cb, e, NULL);
	if (s.has_failed)
		rc = err_set(e, ERR_REFUSED, "the check was interrupted");
	else if (rc == SQLITE_ABORT)
		rc = NODE_INTEGRITY_CORRUPT;
	else if (rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB)
		rc = err_set(e, NODE_INTEGRITY_CORRUPT, "%s", sqlite3_errmsg(db));
	else if (rc != SQLITE_OK)
		rc = err_set(e, ERR_SQL, "%s", sqlite3_errmsg(db));
	if (rc != ERR_OK)
		make_printable(e->text);
	sqlite3_close(db);
	raft_pages_free(s.pages);
	return rc;
}
