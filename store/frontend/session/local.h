/* Answers that need no rows of the store. */
#ifndef STORE_FRONTEND_LOCAL_H
#define STORE_FRONTEND_LOCAL_H

#include <stdbool.h>
#include <stddef.h>

struct session;

/* s->op.in.st is SQL about nothing but the catalogue and the session: the shadow answers it. */
void local_run_sql(struct session *s);
[[nodiscard]] bool local_is_waiting(const struct session *s); /* for a slice (slice.h) */

/* For statements that are answered elsewhere: a row of text, the end with its command tag, a failure. */
void local_put_row(struct session *s, const char *const *values, size_t count);
void local_finish(struct session *s, const char *tag);
void local_fail(struct session *s, const char *sqlstate, const char *text);

#endif
