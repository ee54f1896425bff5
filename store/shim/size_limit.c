#include "store/shim/size_limit.h"

#include "core/base/clock.h"
#include "store/shim/budget.h"
#include "store/shim/dqlite_hooks.h"
#include "store/shim/history.h"
#include "store/shim/interrupt.h"
#include "store/shim/memory_limit.h"
#include "store/shim/row_limit.h"
#include "store/shim/schema_check.h"

#include <stdatomic.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define MB         ((int64_t)1 << 20)
#define PAGE_BYTES 4096 /* dqlite's */
#define MARK       "/*mha:"

/* For the first try to compile a statement, on Raft's thread. */
#define TRY_MS         5
#define TRY_TEXT_BYTES (256 << 10) /* with the statements that follow in the same request */
#define TRY_DEBT_NS    (5 * CLOCK_NS_PER_MS)

#define DIGITS(n) #n
#define IN_MB(n)  DIGITS(n) " MB"

static const char transaction_text[] = "the transaction exceeds the limit of " IN_MB(
        SIZE_LIMIT_TRANSACTION_MB) " of changed pages: split it into smaller transactions";
static const char database_text[] =
        "the database has reached its size limit of " IN_MB(SIZE_LIMIT_DATABASE_MB) ": delete rows or drop tables";
static const char temporary_text[] =
        "the statement exceeds the limit of " IN_MB(SIZE_LIMIT_TEMPORARY_MB) " of temporary data: sort or group less data";
static const char result_text[] = "the result exceeds the limit of " IN_MB(SIZE_LIMIT_RESULT_MB) ": select fewer rows";
static const char commit_text[] =
        "the commit exceeds the memory that is available to the node: split it into smaller transactions";
static const char outdated_text[] = SCHEMA_CHECK_TEXT;
static const char history_text[] = "could not record the change in the history of its table";
static const char row_text[] = "a row of the result exceeds the limit of " IN_MB(ROW_MAX_MB) ": select fewer columns";

/* Follows dqlite's part of a write-ahead log or temporary file. Every connection has a log file object of its own, so that one
 * also holds the connection's state. */
struct wrapper {
	sqlite3_io_methods methods; /* first: pMethods points here */
	const sqlite3_io_methods *inner;
	sqlite3 *db;       /* NULL: no limits apply */
	int64_t max_pages; /* in force */
	int64_t result_bytes;
	int64_t program_bytes; /* of the statement that was compiled last */
	const char *refusal;   /* of the last step, until dqlite has read it */
};

static _Atomic(typeof(((sqlite3_vfs *)NULL)->xOpen)) dqlite_open; /* the same for every node */
static thread_local const char *write_refusal;                    /* during the current step */
static thread_local size_t written;                               /* likewise */
static _Atomic size_t commit_bytes;
static atomic_int exempt_bytes;

static bool is_system(sqlite3 *db)
{
	return strcmp(sqlite3_db_filename(db, "main"), "mha") == 0;
}

/* --- files --- */

static struct wrapper *wrapper_of(const sqlite3_file *file)
{
	return (struct wrapper *)file->pMethods;
}

/* A transaction stays in SQLite's cache until it commits, unless it outgrows the limit. Refusing to spill also keeps dqlite
 * from losing a commit that follows a rollback to a savepoint: it expects the last frame ever written to be the commit. */
static int write_log(sqlite3_file *file, const void *data, int bytes, sqlite3_int64 offset)
{
	const struct wrapper *w = wrapper_of(file);
	size_t total = written + (size_t)bytes;
	int spills = 0, unused;

	if (w->db != NULL)
		(void)sqlite3_db_status(w->db, SQLITE_DBSTATUS_CACHE_SPILL, &spills, &unused, true);
	if (total / MB != written / MB) {
		atomic_store(&commit_bytes, total);
		/* The log that has been written is one of the copies. */
		if (w->db != NULL && !is_system(w->db) && !memory_limit_has((MEMORY_COMMIT_COPIES - 1) * (int64_t)total)) {
			write_refusal = commit_text;
			return SQLITE_FULL;
		}
	}
	written = total;
	if (spills == 0)
		return w->inner->xWrite(file, data, bytes, offset);
	write_refusal = transaction_text;
	return SQLITE_FULL;
}

size_t size_limit_take_commit_bytes(void)
{
	return atomic_exchange(&commit_bytes, 0);
}

static int write_temporary(sqlite3_file *file, const void *data, int bytes, sqlite3_int64 offset)
{
	if (offset + bytes <= SIZE_LIMIT_TEMPORARY_MB * MB)
		return wrapper_of(file)->inner->xWrite(file, data, bytes, offset);
	write_refusal = temporary_text;
	return SQLITE_FULL;
}

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
	struct wrapper *w = (struct wrapper *)((char *)file + vfs->szOsFile) - 1;
	int rc = atomic_load(&dqlite_open)(vfs, name, file, flags, ret_flags);

	if (rc != SQLITE_OK || (name != NULL && (flags & SQLITE_OPEN_WAL) == 0))
		return rc;
	*w = (struct wrapper){.methods = *file->pMethods, .inner = file->pMethods};
	w->methods.xWrite = name == NULL ? write_temporary : write_log;
	file->pMethods = &w->methods;
	return SQLITE_OK;
}

void size_limit_wrap_vfs(sqlite3_vfs *vfs)
{
	atomic_store(&dqlite_open, vfs->xOpen);
	vfs->xOpen = open_file;
	vfs->szOsFile = (vfs->szOsFile + 7) / 8 * 8 + (int)sizeof(struct wrapper);
}

/* --- connections --- */

/* NULL: the connection has not opened its log. */
static struct wrapper *state_of(sqlite3 *db)
{
	sqlite3_file *file = NULL;

	(void)sqlite3_file_control(db, NULL, SQLITE_FCNTL_JOURNAL_POINTER, &file);
	return file != NULL && file->pMethods != NULL && file->pMethods->xWrite == write_log ? wrapper_of(file) : NULL;
}

static bool begins_with(const char *sql, const char *prefix)
{
	return strncasecmp(sql, prefix, strlen(prefix)) == 0;
}

/* With secure_delete, as Debian builds SQLite, DROP TABLE would write every page that it frees. The system database has it,
 * because it holds keys. Exact statistics would make the planner ignore an index whose rows all have the same value, even in a
 * search for another one. */
static int start_limiting(struct wrapper *w, sqlite3 *db)
{
	char sql[160];
	int spills, unused, rc;

	snprintf(sql, sizeof sql,
	         INTERRUPT_GUEST "PRAGMA cache_spill = -%d; PRAGMA analysis_limit = 1000; PRAGMA secure_delete = %s",
	         SIZE_LIMIT_TRANSACTION_MB * 1024, is_system(db) ? "ON" : "FAST");
	rc = sqlite3_exec(db, sql, NULL, NULL, NULL);
	(void)sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_SPILL, &spills, &unused, true);
	w->db = rc == SQLITE_OK ? db : NULL;
	return rc;
}

/* A deletion can need a new page too, for a B-tree, the change log or a history, and must work in a full database. SQLite never
 * lowers the limit below the current size. */
static int limit_pages(struct wrapper *w, const char *sql)
{
	bool is_exempt = begins_with(sql, "DELETE") || begins_with(sql, "DROP") ||
	                 begins_with(sql, "INSERT INTO mha_change ") || begins_with(sql, HISTORY_WRITE);
	bool is_control = begins_with(sql, "COMMIT") || begins_with(sql, "ROLLBACK") || begins_with(sql, "SAVEPOINT") ||
	                  begins_with(sql, "RELEASE");
	int64_t pages = is_exempt ? INT32_MAX : SIZE_LIMIT_DATABASE_MB * MB / PAGE_BYTES;
	char pragma[96];
	int rc;

	if (pages == w->max_pages || is_control || is_system(w->db))
		return SQLITE_OK;
	snprintf(pragma, sizeof pragma, INTERRUPT_GUEST "PRAGMA max_page_count = %lld", (long long)pages);
	rc = sqlite3_exec(w->db, pragma, NULL, NULL, NULL);
	w->max_pages = rc == SQLITE_OK ? pages : 0;
	return rc;
}

static int start_statement(struct wrapper *w, sqlite3_stmt *stmt)
{
	const char *sql = sqlite3_sql(stmt), *mark_end = begins_with(sql, MARK) ? strstr(sql, "*/") : NULL;
	int rc = w->db == NULL && mark_end != NULL ? start_limiting(w, sqlite3_db_handle(stmt)) : SQLITE_OK;

	if (begins_with(sql, INTERRUPT_GUEST))
		sql += strlen(INTERRUPT_GUEST);
	w->result_bytes = 0;
	w->refusal = NULL;
	return w->db != NULL ? limit_pages(w, mark_end != NULL ? mark_end + 2 : sql) : rc;
}

/* SQLITE_FULL also means a full disk for temporary files, or the end of an AUTOINCREMENT. */
static bool may_be_full(sqlite3 *db)
{
	static const int ops[] = {SQLITE_FCNTL_FILE_POINTER, SQLITE_FCNTL_JOURNAL_POINTER};
	sqlite3_int64 total = SIZE_LIMIT_TRANSACTION_MB * MB;

	for (size_t i = 0; i < countof(ops); i++) {
		sqlite3_file *file = NULL;
		sqlite3_int64 bytes = 0;

		if (sqlite3_file_control(db, NULL, ops[i], &file) == SQLITE_OK && file->pMethods != NULL)
			(void)file->pMethods->xFileSize(file, &bytes);
		total += bytes;
	}
	return total >= SIZE_LIMIT_DATABASE_MB * MB;
}

/* Interrupted, the statement undoes what it has written. */
static int check_row(struct wrapper *w, sqlite3_stmt *stmt)
{
	int64_t bytes = row_limit_size(stmt);

	w->result_bytes += bytes + (int64_t)sizeof(int64_t) * sqlite3_column_count(stmt);
	if (bytes <= ROW_MAX_BYTES && w->result_bytes <= SIZE_LIMIT_RESULT_MB * MB)
		return SQLITE_ROW;
	w->refusal = bytes > ROW_MAX_BYTES ? row_text : result_text;
	sqlite3_interrupt(sqlite3_db_handle(stmt));
	(void)sqlite3_step(stmt);
	return SQLITE_TOOBIG;
}

/* --- what dqlite is told --- */

static int check_schema(sqlite3 *db, const char *sql, sqlite3_stmt **ret_pin)
{
	int rc = schema_check(db, interrupt_schema_of(sql), ret_pin);
	struct wrapper *w = rc == SQLITE_SCHEMA ? state_of(db) : NULL;

	if (w != NULL)
		w->refusal = outdated_text;
	return rc;
}

/* A statement that is invalid because the schema has changed fails with SQLITE_SCHEMA. */
static int prepare(sqlite3 *db, const char *sql, int bytes, sqlite3_stmt **ret, const char **tail)
{
	sqlite3_stmt *pin;
	int rc = SQLITE_OK;

	if (state_of(db) == NULL) /* any read opens the log */
		rc = sqlite3_exec(db, INTERRUPT_GUEST "PRAGMA schema_version", NULL, NULL, NULL);
	if (rc != SQLITE_OK)
		return rc;
	if (history_signature(sql, &(struct history_author){}))
		history_prepare(db);
	rc = sqlite3_prepare_v2(db, sql, bytes, ret, tail);
	if (rc == SQLITE_OK || rc == SQLITE_INTERRUPT)
		return rc;
	rc = check_schema(db, sql, &pin);
	sqlite3_reset(pin);
	if (rc != SQLITE_OK)
		return rc;
	return sqlite3_prepare_v2(db, sql, bytes, ret, tail); /* the check has cleared the error */
}

/* dqlite's first try, on Raft's thread. After SQLITE_INTERRUPT it calls sqlite3_prepare_v2 on a worker thread. The tries
 * together get half of the thread's time: each adds to a debt, which shrinks by half of the time that passes. */
int hook_sqlite3_prepare_v3(sqlite3 *db, const char *sql, int bytes, unsigned, sqlite3_stmt **ret, const char **tail)
{
	static thread_local int64_t debt_ends_ns;
	struct budget budget = {.cpu_ms = TRY_MS, .is_soft = true};
	int64_t begun_ns = clock_now_ns();
	struct wrapper *w;
	int rc;

	*ret = nullptr;
	if (debt_ends_ns - begun_ns > 2 * TRY_DEBT_NS || strnlen(sql, TRY_TEXT_BYTES) == TRY_TEXT_BYTES)
		return SQLITE_INTERRUPT;
	budget_begin(&budget);
	rc = prepare(db, sql, bytes, ret, tail);
	if (budget_end(&budget) != BUDGET_LEFT && rc != SQLITE_OK)
		rc = SQLITE_INTERRUPT;
	debt_ends_ns = MAX(debt_ends_ns, begun_ns) + 2 * (clock_now_ns() - begun_ns);
	w = state_of(db);
	if (w != nullptr)
		w->program_bytes = 0;
	return rc;
}

struct compilation {
	sqlite3 *db;
	const char *sql;
};

static bool is_canceled_cb(void *arg)
{
	const struct compilation *c = arg;

	return sqlite3_is_interrupted(c->db) || interrupt_is_requested(c->sql);
}

/* The front end has compiled the statement within its budget, so this needs no limit of time. */
int hook_sqlite3_prepare_v2(sqlite3 *db, const char *sql, int bytes, sqlite3_stmt **ret, const char **tail)
{
	struct compilation compilation = {db, sql};
	struct budget budget = {.should_stop = is_canceled_cb, .arg = &compilation, .is_soft = true};
	enum budget_state state;
	struct wrapper *w;
	int rc;

	budget_begin(&budget);
	rc = prepare(db, sql, bytes, ret, tail);
	state = budget_end(&budget);
	w = state_of(db);
	if (w != nullptr)
		w->program_bytes = MAX(budget.held_bytes, 0);
	if (w != nullptr && rc != SQLITE_OK && state == BUDGET_OUT_OF_MEMORY)
		w->refusal = memory_limit_text;
	return rc;
}

static void note_exempt_write(sqlite3 *db)
{
	int bytes = 0, unused;

	(void)sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_USED, &bytes, &unused, false);
	atomic_store(&exempt_bytes, bytes);
}

int64_t size_limit_exempt_bytes(void)
{
	return atomic_load(&exempt_bytes);
}

static bool is_interrupted_cb(void *db)
{
	return sqlite3_is_interrupted(db);
}

static int step_within_limits(sqlite3_stmt *stmt)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	struct wrapper *w = state_of(db);
	int rc = w != NULL && !sqlite3_stmt_busy(stmt) ? start_statement(w, stmt) : SQLITE_OK;
	struct budget budget = {.should_stop = is_interrupted_cb, .arg = db};
	bool is_out_of_memory;

	if (rc != SQLITE_OK)
		return rc;
	write_refusal = NULL;
	written = 0;
	/* The commit of a restore can copy the whole database. */
	if (w != NULL && w->db == NULL && begins_with(sqlite3_sql(stmt), "COMMIT"))
		return sqlite3_step(stmt);
	budget.is_read = sqlite3_stmt_readonly(stmt) && sqlite3_txn_state(db, NULL) != SQLITE_TXN_WRITE && !is_system(db);
	/* A large program counts in its first step only: reserving memory for each row would be slow. */
	if (w != nullptr) {
		budget.held_bytes = w->program_bytes;
		w->program_bytes = 0;
	}
	budget_begin(&budget);
	rc = sqlite3_step(stmt);
	is_out_of_memory = budget_end(&budget) == BUDGET_OUT_OF_MEMORY;
	if (w != NULL && w->db == NULL && sqlite3_txn_state(db, NULL) == SQLITE_TXN_WRITE && !is_system(db))
		note_exempt_write(db);
	if (w == NULL || rc == SQLITE_DONE)
		return rc;
	if (rc == SQLITE_ROW)
		return check_row(w, stmt);
	w->refusal = is_out_of_memory ? memory_limit_text : write_refusal;
	if (w->refusal == NULL && rc == SQLITE_FULL && may_be_full(db))
		w->refusal = database_text;
	return rc;
}

static int step_on_schema(sqlite3_stmt *stmt)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	sqlite3_stmt *pin;
	int rc;

	if (sqlite3_stmt_busy(stmt))
		return step_within_limits(stmt);
	rc = check_schema(db, sqlite3_sql(stmt), &pin);
	/* The schema cannot change within a transaction, nor before a write, for which dqlite excludes other writers. */
	if (rc != SQLITE_OK || !sqlite3_get_autocommit(db) || !sqlite3_stmt_readonly(stmt)) {
		sqlite3_reset(pin);
		return rc == SQLITE_OK ? step_within_limits(stmt) : rc;
	}
	rc = step_within_limits(stmt);
	if (pin == NULL)
		return rc;
	sqlite3_reset(pin);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		sqlite3_reset(stmt); /* puts its error back on the connection, where dqlite reads it */
	return rc;
}

static int fail_history(sqlite3 *db, int rc)
{
	struct wrapper *w = state_of(db);

	if (w != nullptr)
		w->refusal = history_text;
	return rc;
}

int hook_sqlite3_step(sqlite3_stmt *stmt)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	struct history_author author;
	bool has_author = history_signature(sqlite3_sql(stmt), &author);
	int history_rc = SQLITE_OK;

	if (has_author && !sqlite3_stmt_busy(stmt))
		history_rc = history_begin_statement(db, &author);
	if (history_rc != SQLITE_OK)
		return fail_history(db, history_rc);

	int rc = step_on_schema(stmt);
	if (has_author && rc != SQLITE_ROW)
		history_rc = history_end_statement(db, rc == SQLITE_DONE);
	else if (rc == SQLITE_DONE)
		history_note_statement(stmt);
	return history_rc == SQLITE_OK ? rc : fail_history(db, history_rc);
}

int hook_sqlite3_extended_errcode(sqlite3 *db)
{
	const struct wrapper *w = state_of(db);

	if (w != NULL && w->refusal == outdated_text)
		return SQLITE_SCHEMA;
	return w != NULL && w->refusal != NULL ? SQLITE_TOOBIG : sqlite3_extended_errcode(db);
}

const char *hook_sqlite3_errmsg(sqlite3 *db)
{
	struct wrapper *w = state_of(db);
	const char *refusal = w != NULL ? w->refusal : NULL;

	if (refusal == NULL)
		return sqlite3_errmsg(db);
	w->refusal = NULL;
	return refusal;
}
