/* A follower opens a connection for every commit that it applies, and closes it again. dqlite begins each with a statement that
 * reads the schema, for which SQLite builds the index of the write-ahead log anew, up to 1000 pages of it, because the commit
 * before has made it invalid: milliseconds in the thread that should tell the leader what is on disk. But the connection runs
 * no SQL: dqlite appends the pages by itself.
 *
 * So the statement waits until the connection is used for SQL. docs/adr/0014 says what that gains and why it is safe. */
#include "store/shim/dqlite_hooks.h"
#include "store/shim/size_limit.h"

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#define STATEMENT "PRAGMA synchronous=OFF"

typedef int (*authorizer_fn)(void *, int, const char *, const char *, const char *, const char *);

/* --- a connection's state --- */

enum state { DONE, POSTPONED, POSTPONED_AND_GUARDED /* dqlite's authorizer, which refuses the statement, is in place */ };

static _Atomic(authorizer_fn) dqlite_authorizer; /* the same for all connections, of whatever thread */

/* The connection itself remembers, in a limit that means nothing before its first statement. */
static enum state state_of(sqlite3 *db)
{
	return (enum state)sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, -1);
}

static void set_state(sqlite3 *db, enum state state)
{
	sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, (int)state);
}

static int catch_up(sqlite3 *db)
{
	enum state state = state_of(db);
	int rc;

	if (state == DONE)
		return SQLITE_OK;
	sqlite3_set_authorizer(db, NULL, NULL);
	rc = sqlite3_exec(db, STATEMENT, NULL, NULL, NULL);
	if (state == POSTPONED_AND_GUARDED)
		sqlite3_set_authorizer(db, atomic_load(&dqlite_authorizer), NULL);
	if (rc == SQLITE_OK)
		set_state(db, DONE);
	return rc;
}

/* --- the index of the write-ahead log --- */

static sqlite3_file *file_of(sqlite3 *db)
{
	sqlite3_file *file = NULL;

	(void)sqlite3_file_control(db, NULL, SQLITE_FCNTL_FILE_POINTER, &file);
	return file;
}

/* The statement would have mapped it, and dqlite clears what it finds mapped when it replaces the whole database. */
static void map_index(sqlite3 *db)
{
	enum { REGION_BYTES = 32768 }; /* SQLite's */
	sqlite3_file *file = file_of(db);
	void volatile *region;
	int i = 0;

	do
		region = NULL;
	while (file->pMethods->xShmMap(file, i++, REGION_BYTES, false, &region) == SQLITE_OK && region != NULL);
}

/* SQLite does it only when it has looked at the log. */
static void unmap_index(sqlite3 *db)
{
	sqlite3_file *file = file_of(db);

	(void)file->pMethods->xShmUnmap(file, false);
}

/* --- between dqlite and SQLite --- */

int hook_sqlite3_exec(sqlite3 *db, const char *sql, int (*cb)(void *, int, char **, char **), void *arg, char **message)
{
	int rc;

	if (strcmp(sql, STATEMENT) == 0) {
		map_index(db);
		set_state(db, POSTPONED);
		return SQLITE_OK;
	}
	rc = catch_up(db);
	return rc != SQLITE_OK ? rc : sqlite3_exec(db, sql, cb, arg, message);
}

int hook_sqlite3_prepare_v2(sqlite3 *db, const char *sql, int bytes, sqlite3_stmt **ret, const char **tail)
{
	int rc = catch_up(db);

	return rc != SQLITE_OK ? rc : size_limit_prepare(db, sql, bytes, ret, tail);
}

int hook_sqlite3_wal_checkpoint_v2(sqlite3 *db, const char *name, int mode, int *log_frames, int *checkpointed)
{
	int rc = catch_up(db);

	if ((rc & 0xff) == SQLITE_CORRUPT) { /* a checkpoint needs no schema, and dqlite aborts if it fails */
		(void)sqlite3_db_config(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, NULL);
		rc = catch_up(db);
		(void)sqlite3_db_config(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0, NULL);
	}
	if (rc != SQLITE_OK)
		return rc;
	/* A client may have canceled its write during the commit. dqlite aborts if the checkpoint fails, which clears the flag.
	 */
	for (int tries = 0; tries < 3; tries++) {
		rc = sqlite3_wal_checkpoint_v2(db, name, mode, log_frames, checkpointed);
		if (rc != SQLITE_INTERRUPT)
			break;
	}
	return rc;
}

int hook_sqlite3_set_authorizer(sqlite3 *db, authorizer_fn authorizer, void *arg)
{
	if (state_of(db) == POSTPONED) {
		atomic_store(&dqlite_authorizer, authorizer);
		set_state(db, POSTPONED_AND_GUARDED);
	}
	return sqlite3_set_authorizer(db, authorizer, arg);
}

static void before_close(sqlite3 *db)
{
	if (db != NULL && state_of(db) != DONE)
		unmap_index(db);
}

int hook_sqlite3_close(sqlite3 *db)
{
	before_close(db);
	return sqlite3_close(db);
}

int hook_sqlite3_close_v2(sqlite3 *db)
{
	before_close(db);
	return sqlite3_close_v2(db);
}
