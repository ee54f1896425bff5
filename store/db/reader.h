/* The reader: a small pool of connections for SELECTs outside transactions. First in, first out when all are busy. Short ones
 * are read on the loop itself (quick.h). All on one loop. */
#ifndef STORE_READER_H
#define STORE_READER_H

#include "store/dq/dq.h"

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct reader;
struct reader_job;

struct reader *reader_new(uv_loop_t *loop, const char *address, const char *database);

/* All jobs must have been abandoned or have ended. */
void reader_close(struct reader *r, void (*done_cb)(void *arg), void *arg);

/* Run one read-only statement; sql is copied, params are borrowed until the last callback (as for dq_query). The job is gone
 * after that. */
struct reader_job *reader_run(struct reader *r, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb,
                              void *arg);

/* Its rows are not wanted for the moment, or again. Only a part of the pool may stand still: a job beyond it goes on. */
void reader_pause(struct reader_job *j, bool is_paused);

/* Stop it: its last callback comes soon, with SQLITE_INTERRUPT if it did not end just before. False: it has not begun, and may
 * never while others compute without end: abandon it. */
bool reader_cancel(struct reader_job *j);

/* Nobody waits for it any more: no callback comes after this, and a query that runs is stopped. */
void reader_abandon(struct reader_job *j);

#endif
