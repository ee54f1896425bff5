/* Prepares a statement that takes too long for the event loop: on a worker thread, against a copy of the schema. */
#ifndef STORE_FRONTEND_SLOW_PREPARE_H
#define STORE_FRONTEND_SLOW_PREPARE_H

#include "store/frontend/session/offload.h"
#include "store/frontend/statement/statement.h"

#include <stddef.h>

#define SLOW_PREPARE_RUNNING_MAX 8 /* on a node; more wait */

struct session;
struct slow_prepare;

/* Zero-initialized is empty. */
struct slow_prepares {
	struct offload_queue queue;
	/* One for each lane, or nullptr. They are kept, so that a job loads only what has changed. */
	struct shadow *shadows[SLOW_PREPARE_RUNNING_MAX];
};
void slow_prepares_done(struct slow_prepares *all);

/* Reads the first statement of sql[len] as sh would now. The arguments are copied. cb comes once, later, unless the job is
 * freed first. The job is returned. */
[[nodiscard]] struct slow_prepare *slow_prepare_start(struct session *s, const struct shadow *sh,
                                                      const struct statement_context *cx, const char *sql, size_t len,
                                                      void (*cb)(struct session *s));
void slow_prepare_free(struct slow_prepare *job); /* at any time; nullptr is allowed */

[[nodiscard]] bool slow_prepare_is_done(const struct slow_prepare *job);

/* Of a job that is done: sh still has the schema that it used. */
[[nodiscard]] bool slow_prepare_fits(const struct slow_prepare *job, const struct shadow *sh);

/* The outcome of a job that is done, like that of statement_read_in(). Unless it fits sh, the statement is outdated. */
[[nodiscard]] int slow_prepare_take(struct slow_prepare *job, const struct shadow *sh, struct statement *ret, struct sqlerr *e);

#endif
