#include "store/shim/page_source.h"

#include "store/shim/connection.h"

#include <string.h>

/* These two bytes of the header ask for a write-ahead log, which the pages already include. */
#define JOURNAL_AT     18
#define JOURNAL_LEGACY 1

bool page_source_read(struct page_source *s, size_t offset, void *buf, size_t bytes)
{
	if (s->has_failed || !s->read(s->arg, offset, buf, bytes)) {
		s->has_failed = true;
		return false;
	}
	if (offset == 0 && bytes >= JOURNAL_AT + 2)
		memset((char *)buf + JOURNAL_AT, JOURNAL_LEGACY, 2);
	return true;
}

static int read_cb(sqlite3_file *file, void *buf, int bytes, sqlite3_int64 offset)
{
	struct page_source *s = (struct page_source *)file->pMethods;

	if ((size_t)offset + (size_t)bytes > s->bytes) { /* an empty or truncated database */
		memset(buf, 0, (size_t)bytes);
		return SQLITE_IOERR_SHORT_READ;
	}
	return page_source_read(s, (size_t)offset, buf, (size_t)bytes) ? SQLITE_OK : SQLITE_IOERR_READ;
}

static int size_cb(sqlite3_file *file, sqlite3_int64 *ret)
{
	*ret = (sqlite3_int64)((const struct page_source *)file->pMethods)->bytes;
	return SQLITE_OK;
}

/* The source takes the place of the file of an in-memory database. */
int page_source_open(struct page_source *s, sqlite3 **ret)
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
