/* Short reads without dqlite's threads. Its connections are SQLite connections of this process, so the one that is kept here
 * can be used right on the loop (interrupt.h): a read by key then costs neither a message nor another thread's waking. It sees
 * what dqlite would show, since every commit is applied before its client hears of it (docs/adr/0013).
 *
 * Only what ends within some thousand steps, with a small answer, is read here. Everything else, every error included, is
 * dqlite's to answer: the statement begins again there, which a read does not mind. All on one loop. */
#ifndef STORE_QUICK_H
#define STORE_QUICK_H

#include "store/dq/kept_rows.h"

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

struct quick;

struct quick *quick_new(uv_loop_t *loop, const char *address, const char *database);
void quick_close(struct quick *q, void (*done_cb)(void *arg), void *arg);

/* Never blocks for long. False: ask dqlite; ret is empty then. */
bool quick_run(struct quick *q, const char *sql, const struct dq_value *params, size_t param_count, struct kept_rows *ret);

#endif
