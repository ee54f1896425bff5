/* Statements with another one inside (COPY, cursors, PREPARE and EXECUTE), and what a transaction's statements change in the
 * session itself: settings, cursors. Between the two protocols and exec.h. */
#ifndef STORE_FRONTEND_COMMAND_H
#define STORE_FRONTEND_COMMAND_H

#include "store/frontend/session/exec.h"
#include "store/frontend/statement/statement.h"

#include <stdbool.h>
#include <stddef.h>

struct session;

/* Run any statement, as exec_start does. */
void command_start(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e));

/* The columns of a FETCH or EXECUTE are those of its cursor or prepared statement. */
void command_describe(struct session *s, struct statement *st);

/* The transaction is over, and with it what does not last longer. */
void command_end_tx(struct session *s, bool is_committed);

void command_done(struct session *s); /* the session closes */

/* --- for the commands --- */

/* Read text[len] (copied) into command.inner; cb comes once. */
void command_read(struct session *s, const char *text, size_t len, void (*cb)(struct session *s, const struct sqlerr *e));
void command_read_sqlite(struct session *s, const char *text, size_t len,
                         void (*cb)(struct session *s, const struct sqlerr *e));

/* The end. tag NULL: the one that exec left. */
void command_finish(struct session *s, const char *tag, const struct sqlerr *e);
void command_fail(struct session *s, const char *sqlstate, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
