/* Short reads without dqlite's threads. Its connections are SQLite connections of this process, so the one that is kept here
 * can be used right on the loop (interrupt.h): a read by key then costs neither a message nor another thread's waking. It sees
 * what dqlite would show, since every commit is applied before its client hears of it (docs/adr/0013).
 *
 * Only what ends within some thousand steps, with a small answer, is read here. Everything else, every error included, is
 * dqlite's to answer: the statement begins again there, which a read does not mind. All on one loop. */
#ifndef STORE_QUICK_H
#define STORE_QUICK_H

#include "store/dq/kept_rows.h"
#include "store/shim/budget.h"

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct quick;

/* The statements that took too long lately. Zero-initialized is empty. */
#define QUICK_SLOW_MAX 64
struct quick_history {
	struct {
		uint32_t hash;
		int64_t until_ns;
	} slow[QUICK_SLOW_MAX];
	unsigned next_slow;
	unsigned debt;           /* grows with each run that takes too long, and shrinks with the others */
	int64_t paused_until_ns; /* after such a run at the highest debt, for as long as it took */
};

struct quick *quick_new(uv_loop_t *loop, const char *address, const char *database);
void quick_reload_schema(struct quick *q); /* and the statistics, on dqlite's thread, before it is used again */
void quick_close(struct quick *q, void (*done_cb)(void *arg), void *arg);

/* Never blocks for long. False: ask dqlite; ret is empty then. */
bool quick_run(struct quick *q, uint32_t schema, const char *sql, const struct dq_value *params, size_t param_count,
               struct kept_rows *ret);

bool quick_is_slow(const struct quick *q, const char *sql); /* it has recently failed here or taken too long */

/* quick_run on a connection that the caller has borrowed. */
bool quick_read(struct quick_history *h, sqlite3 *db, uint32_t schema, const char *sql, const struct dq_value *params,
                size_t param_count, struct kept_rows *ret);

/* The next statement on this connection loads the schema and the statistics again. */
void quick_forget_schema(struct dq *dq);

/* The size of the database's write-ahead log; -1: not known at the moment. */
int64_t quick_wal_bytes(struct quick *q);
int64_t quick_wal_bytes_of(sqlite3 *db);

/* --- for quick_write.c --- */

#define QUICK_TEXT_MAX  4096               /* bytes */
#define QUICK_BYTES_MAX ((size_t)64 << 10) /* of a value, of all parameters, and of a result */
#define QUICK_BUDGET_MS 10                 /* of CPU time, for compiling, and for steps that are expensive */

bool quick_may_try(const struct quick_history *h, const char *sql, const struct dq_value *params, size_t param_count);
void quick_note_slow(struct quick_history *h, const char *sql);

/* The connection's cache of statements. NULL: it is not there, or it is not one valid statement. */
sqlite3_stmt *quick_find(sqlite3 *db, const char *sql);
sqlite3_stmt *quick_prepare(sqlite3 *db, const char *sql);

/* Between these two, large values and long functions fail. False: the time was too long for the loop, and that has been
 * frequent. Loading the schema, or a stalled virtual machine, makes any statement slow now and then. */
struct quick_limits {
	int length, pattern_length;
	int64_t begun_ms;
	struct budget budget;
};
void quick_limit(sqlite3 *db, struct quick_limits *limits); /* limits is borrowed until quick_unlimit */
bool quick_unlimit(struct quick_history *h, sqlite3 *db, struct quick_limits *limits);

/* Interrupts what runs from now on after some thousand steps, which it counts in *steps. NULL ends that. */
void quick_limit_steps(sqlite3 *db, int *steps);

#endif
