/* The reader: a pool of connections for SELECTs and for the snapshots of transactions. It grows when reads take long, and ends
 * those that exceed the limits of docs/sql.md. Short ones are read on the loop itself (quick.h). All on one loop. */
#ifndef STORE_READER_H
#define STORE_READER_H

#include "store/dq/dq.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#define READER_TOO_OLD (-2) /* a code of struct dq_result: the snapshot has exceeded a limit */

struct reader;
struct reader_job;
struct reader_snapshot;

struct reader *reader_new(uv_loop_t *loop, const char *address, const char *database);

/* All jobs must have been abandoned or have ended. */
void reader_close(struct reader *r, void (*done_cb)(void *arg), void *arg);

/* Later jobs load the schema again. SQLite does not notice that another connection has run ANALYZE. */
void reader_reload_schema(struct reader *r);

/* Run one read-only statement; sql is copied, params are borrowed until the last callback (as for dq_query). The job is gone
 * after that. */
struct reader_job *reader_run(struct reader *r, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb,
                              void *arg);

/* A new job fails with SQLITE_SCHEMA on another schema version (schema_check.h). */
void reader_expect_schema(struct reader_job *j, uint32_t schema);

/* For a short read of committed data that cannot wait for a job. */
struct quick *reader_quick(struct reader *r);

/* A new job begins without waiting for others. */
void reader_expedite(struct reader_job *j);

/* Its rows are not wanted for the moment, or again. Only a part of the pool may stand still: a job beyond it goes on. */
void reader_pause(struct reader_job *j, bool is_paused);

/* Stop it: its last callback comes soon, with SQLITE_INTERRUPT if it did not end just before. False: it has not begun, and may
 * never while others compute without end: abandon it. */
bool reader_cancel(struct reader_job *j);

/* Nobody waits for it any more: no callback comes after this, and a query that runs is stopped. */
void reader_abandon(struct reader_job *j);

/* The snapshot is taken by *ret_job, and can be used once cb has reported its success. Returned: reader_snapshot_free, after
 * its job has ended or was abandoned. */
struct reader_snapshot *reader_snapshot_new(struct reader *r, dq_cb cb, void *arg, struct reader_job **ret_job);
void reader_snapshot_free(struct reader_snapshot *s);

/* A new job reads the snapshot, not the latest data. One job at a time. */
void reader_use_snapshot(struct reader_job *j, struct reader_snapshot *s, bool returns_rows);

/* Between two jobs: its connection, for interrupt_give_back. NULL: the snapshot has ended. */
sqlite3 *reader_snapshot_borrow(struct reader_snapshot *s);

#endif
