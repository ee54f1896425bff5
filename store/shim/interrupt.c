#include "store/shim/interrupt.h"

#include "store/shim/dqlite_hooks.h"
#include "store/shim/effect.h"
#include "store/shim/row_limit.h"
#include "store/shim/schema_check.h"
#include "store/shim/vfs_name.h"

#include <inttypes.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MARK_PREFIX "/*mha:"
#define MARK_DIGITS 16
#define ABORT_US    200 /* between two attempts to stop a statement */
#define LOAN_TRIES  5000

struct running {
	sqlite3 *db; /* of dqlite */
	uint64_t id; /* the marked statement that started last on it */
};

struct counted {
	uint64_t id, changes;
	bool has_started, has_ended;
};

static struct {
	pthread_mutex_t lock;
	uint64_t last_id;
	struct running *running;
	size_t running_count, running_cap;
	uint64_t *wanted; /* to be stopped when they start */
	size_t wanted_count, wanted_cap;
	struct counted *counted; /* whose changes somebody will ask for; in the order in which they run */
	size_t counted_count, counted_cap;
} registry = {.lock = PTHREAD_MUTEX_INITIALIZER};

static _Thread_local bool is_borrower;

/* Room for one more. */
static void *grow(void *items, size_t count, size_t *cap, size_t size)
{
	if (count < *cap)
		return items;
	*cap = *cap > 0 ? 2 * *cap : 16;
	return mem_resize(items, *cap * size);
}

static void remove_running(const sqlite3 *db)
{
	size_t i;

	for (i = 0; i < registry.running_count; i++)
		if (registry.running[i].db == db)
			registry.running[i--] = registry.running[--registry.running_count];
}

static bool is_wanted(uint64_t id)
{
	size_t i;

	for (i = 0; i < registry.wanted_count; i++)
		if (registry.wanted[i] == id)
			return true;
	return false;
}

/* 0: no mark. */
static uint64_t id_of(const char *sql)
{
	if (sql == NULL || strncmp(sql, MARK_PREFIX, strlen(MARK_PREFIX)) != 0)
		return 0;
	return strtoull(sql + strlen(MARK_PREFIX), NULL, 16);
}

static struct counted *find_counted(uint64_t id)
{
	size_t i;

	for (i = 0; i < registry.counted_count && id != 0; i++)
		if (registry.counted[i].id == id)
			return &registry.counted[i];
	return NULL;
}

static void note_start(sqlite3 *db, const char *sql)
{
	uint64_t id = id_of(sql);
	struct counted *c = find_counted(id);

	if (c != NULL)
		c->has_started = true;
	if (sql == NULL || strncmp(sql, "--", 2) == 0) /* a trigger inside the statement that was noted, or a guest */
		return;
	remove_running(db);
	if (id == 0)
		return;
	effect_note_start(db, id);
	registry.running = grow(registry.running, registry.running_count, &registry.running_cap, sizeof(*registry.running));
	registry.running[registry.running_count++] = (struct running){db, id};
	if (is_wanted(id))
		sqlite3_interrupt(db);
}

static void note_end(sqlite3_stmt *stmt)
{
	uint64_t id = id_of(sqlite3_sql(stmt));
	struct counted *c = find_counted(id);

	if (id != 0)
		effect_note_end(sqlite3_db_handle(stmt), id);
	if (c != NULL) {
		c->changes = (uint64_t)sqlite3_changes64(sqlite3_db_handle(stmt));
		c->has_ended = true;
	}
}

sqlite3_stmt *interrupt_next_guest(sqlite3 *db, sqlite3_stmt *stmt)
{
	while ((stmt = sqlite3_next_stmt(db, stmt)) != NULL) {
		const char *text = sqlite3_sql(stmt); /* NULL for a virtual table's blob handle */

		if (text != NULL && strncmp(text, INTERRUPT_GUEST, strlen(INTERRUPT_GUEST)) == 0)
			break;
	}
	return stmt;
}

/* Finalizing a statement can close a virtual table, which finalizes its own. So only a guest that stays is a safe place to
 * continue from. */
void interrupt_finalize_guests(sqlite3 *db, sqlite3_stmt *last_kept)
{
	for (sqlite3_stmt *stmt; (stmt = interrupt_next_guest(db, last_kept)) != NULL;)
		sqlite3_finalize(stmt);
}

static int trace_cb(unsigned event, void *context, void *p, void *x)
{
	(void)context;
	if (is_borrower) /* a guest, or what a virtual table runs for it */
		return 0;
	pthread_mutex_lock(&registry.lock);
	if (event == SQLITE_TRACE_STMT)
		note_start(sqlite3_db_handle(p), x);
	else if (event == SQLITE_TRACE_PROFILE)
		note_end(p);
	else
		remove_running(p); /* closed: the handle is about to go */
	pthread_mutex_unlock(&registry.lock);
	if (event == SQLITE_TRACE_CLOSE) /* what is left on it would keep it alive behind dqlite's back */
		interrupt_finalize_guests(p, NULL);
	return 0;
}

/* SQLite waits for other connections' locks by sleeping, up to ten seconds in all. A borrower is in a hurry, and dqlite may
 * wait for the very connection that he holds: his tries come at once, and after a hundred he is told. */
static int (*dqlite_sleep)(sqlite3_vfs *vfs, int us);

static int sleep_cb(sqlite3_vfs *vfs, int us)
{
	return is_borrower ? us : dqlite_sleep(vfs, us);
}

/* Connections are opened in the one thread of dqlite's loop. */
static void let_borrowers_hurry(sqlite3_vfs *vfs)
{
	if (vfs->xSleep == sleep_cb)
		return;
	dqlite_sleep = vfs->xSleep;
	vfs->xSleep = sleep_cb;
}

static int extension_init(sqlite3 *db, const char **message, const struct sqlite3_api_routines *api)
{
	sqlite3_vfs *vfs = NULL;

	(void)message;
	(void)api;
	(void)sqlite3_file_control(db, NULL, SQLITE_FCNTL_VFS_POINTER, &vfs);
	if (vfs == NULL || !vfs_name_is_ours(vfs))
		return SQLITE_OK; /* our own copies, and an application's databases beside an embedded store */
	let_borrowers_hurry(vfs);
	row_limit_set(db);
	return sqlite3_trace_v2(db, SQLITE_TRACE_STMT | SQLITE_TRACE_PROFILE | SQLITE_TRACE_CLOSE, trace_cb, NULL);
}

void interrupt_install(void)
{
	if (sqlite3_auto_extension((void (*)(void))extension_init) != SQLITE_OK)
		abort(); /* out of memory */
}

uint64_t interrupt_next_id(void)
{
	uint64_t id;

	pthread_mutex_lock(&registry.lock);
	id = ++registry.last_id;
	pthread_mutex_unlock(&registry.lock);
	return id;
}

void interrupt_put_mark(struct buf *sql, uint64_t id)
{
	interrupt_put_mark_for(sql, id, SCHEMA_ANY);
}

void interrupt_put_mark_for(struct buf *sql, uint64_t id, uint32_t schema)
{
	buf_printf(sql, MARK_PREFIX "%0*" PRIx64 " %" PRIu32 "*/", MARK_DIGITS, id, schema);
}

uint32_t interrupt_schema_of(const char *sql)
{
	const char *blank = id_of(sql) != 0 ? strchr(sql, ' ') : NULL;

	return blank != NULL ? (uint32_t)strtoul(blank, NULL, 10) : SCHEMA_ANY;
}

void interrupt_request(uint64_t id)
{
	size_t i;

	pthread_mutex_lock(&registry.lock);
	for (i = 0; i < registry.running_count; i++)
		if (registry.running[i].id == id)
			sqlite3_interrupt(
			        registry.running[i].db); /* the lock keeps its CLOSE event, and so the handle, waiting */
	if (!is_wanted(id)) {
		registry.wanted = grow(registry.wanted, registry.wanted_count, &registry.wanted_cap, sizeof(*registry.wanted));
		registry.wanted[registry.wanted_count++] = id;
	}
	pthread_mutex_unlock(&registry.lock);
}

/* dqlite sets a progress handler only to abort a connection's statement, for example when it loses the leadership. Setting it
 * takes the connection's mutex, so Raft's thread would wait for the very statement that it wants to stop. The interrupt is
 * repeated because a statement that is just starting clears it. */
void hook_sqlite3_progress_handler(sqlite3 *db, int steps, int (*handler)(void *), void *arg)
{
	sqlite3_mutex *mutex = handler != NULL ? sqlite3_db_mutex(db) : NULL; /* SQLite treats NULL as an unlocked mutex */

	while (sqlite3_mutex_try(mutex) != SQLITE_OK) {
		sqlite3_interrupt(db);
		(void)usleep(ABORT_US);
	}
	sqlite3_progress_handler(db, steps, handler, arg);
	sqlite3_mutex_leave(mutex);
}

bool interrupt_is_requested(const char *sql)
{
	bool is_requested;

	pthread_mutex_lock(&registry.lock);
	is_requested = is_wanted(id_of(sql));
	pthread_mutex_unlock(&registry.lock);
	return is_requested;
}

void interrupt_forget(uint64_t id)
{
	size_t i;

	pthread_mutex_lock(&registry.lock);
	for (i = 0; i < registry.wanted_count; i++)
		if (registry.wanted[i] == id)
			registry.wanted[i--] = registry.wanted[--registry.wanted_count];
	pthread_mutex_unlock(&registry.lock);
}

void interrupt_count(uint64_t id)
{
	pthread_mutex_lock(&registry.lock);
	registry.counted = grow(registry.counted, registry.counted_count, &registry.counted_cap, sizeof(*registry.counted));
	registry.counted[registry.counted_count++] = (struct counted){.id = id};
	pthread_mutex_unlock(&registry.lock);
}

bool interrupt_is_running(uint64_t id)
{
	bool is_running = false;

	pthread_mutex_lock(&registry.lock);
	for (size_t i = 0; i < registry.running_count; i++)
		is_running = is_running || registry.running[i].id == id;
	pthread_mutex_unlock(&registry.lock);
	return is_running;
}

bool interrupt_has_started(uint64_t id)
{
	const struct counted *c;
	bool has_started;

	pthread_mutex_lock(&registry.lock);
	c = find_counted(id);
	has_started = c != NULL && c->has_started;
	pthread_mutex_unlock(&registry.lock);
	return has_started;
}

bool interrupt_take_count(uint64_t id, uint64_t *ret)
{
	struct counted found = {0}, *c;

	pthread_mutex_lock(&registry.lock);
	c = find_counted(id);
	if (c != NULL) {
		found = *c;
		registry.counted_count--;
		memmove(c, c + 1, (size_t)(registry.counted + registry.counted_count - c) * sizeof(*c));
	}
	pthread_mutex_unlock(&registry.lock);
	*ret = found.changes;
	return found.has_ended;
}

/* --- loans --- */

/* Whoever holds the registry's lock must not wait for a connection's: dqlite takes them the other way round. */
static sqlite3 *try_borrow(uint64_t id, bool *ret_exists)
{
	sqlite3 *db = NULL;
	size_t i;

	pthread_mutex_lock(&registry.lock);
	for (i = 0; i < registry.running_count && db == NULL; i++)
		if (registry.running[i].id == id)
			db = registry.running[i].db;
	*ret_exists = db != NULL;
	if (db != NULL && (sqlite3_db_mutex(db) == NULL || sqlite3_mutex_try(sqlite3_db_mutex(db)) != SQLITE_OK))
		db = NULL;
	pthread_mutex_unlock(&registry.lock);
	is_borrower = db != NULL;
	return db;
}

sqlite3 *interrupt_borrow(uint64_t id)
{
	bool exists;

	return try_borrow(id, &exists);
}

sqlite3 *interrupt_borrow_in_tx(uint64_t id, int txn_state)
{
	bool exists;
	sqlite3 *db;

	for (int i = 0; (db = try_borrow(id, &exists)) == NULL && exists && i < LOAN_TRIES; i++)
		(void)usleep(ABORT_US);
	if (db == NULL || (!sqlite3_get_autocommit(db) && sqlite3_txn_state(db, NULL) == txn_state))
		return db;
	interrupt_give_back(db);
	return NULL;
}

void interrupt_give_back(sqlite3 *db)
{
	is_borrower = false;
	sqlite3_mutex_leave(sqlite3_db_mutex(db));
}
