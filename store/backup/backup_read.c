#include "store/backup/backup_read.h"

#include "store/dq/dq_sync.h"
#include "store/shim/interrupt.h"

#include <stdlib.h>
#include <string.h>

/* Returned: sqlite3_free. NULL: SQL cannot read the database. */
static void *serialize(struct dq_sync *s, sqlite3_int64 *ret_bytes)
{
	uint64_t id = interrupt_next_id();
	struct buf sql = {0};
	sqlite3 *db = NULL;
	int64_t count;
	void *pages;
	int rc;

	interrupt_put_mark(&sql, id);
	buf_puts(&sql, "SELECT count(*) FROM sqlite_schema");
	rc = dq_sync_exec(s, "BEGIN", NULL, 0, NULL);
	if (rc == ERR_OK)
		rc = dq_sync_number(s, sql.data, &count, NULL);
	if (rc == ERR_OK)
		rc = dq_sync_ping(s, NULL); /* else Raft's thread may wait for the connection to finalize the query */
	if (rc == ERR_OK)
		db = interrupt_borrow_in_tx(id, SQLITE_TXN_READ);
	buf_done(&sql);
	if (db == NULL)
		return NULL;
	pages = sqlite3_serialize(db, "main", ret_bytes, 0);
	interrupt_give_back(db);
	return pages;
}

/* DUMP is the last resort: it copies on Raft's thread, and a large database then delays heartbeats until an election. */
int backup_read(const char *address, const char *database, void **ret, size_t *ret_bytes, struct err *e)
{
	struct dq_sync *s = dq_sync_new(address, database);
	sqlite3_int64 bytes = 0;
	void *pages = serialize(s, &bytes), *copy = pages != NULL ? malloc((size_t)bytes) : NULL;
	int rc = ERR_OK;

	if (copy != NULL) {
		*ret = memcpy(copy, pages, (size_t)bytes);
		*ret_bytes = (size_t)bytes;
	}
	sqlite3_free(pages);
	if (copy == NULL)
		rc = dq_sync_dump(s, database, ret, ret_bytes, e);
	dq_sync_free(s);
	return rc == ERR_OK ? rc : err_wrap(e, "could not read database %s", database);
}
