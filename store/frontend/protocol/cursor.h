/* Cursors by SQL: DECLARE runs the query and keeps its rows, FETCH and MOVE walk over them. */
#ifndef STORE_FRONTEND_CURSOR_H
#define STORE_FRONTEND_CURSOR_H

#include "core/base/err.h"
#include "store/frontend/pg/sqlstate.h"

#include <jansson.h>
#include <stdbool.h>

struct session;
struct cursor;
struct statement;

void cursor_declare(struct session *s);
void cursor_fetch(struct session *s); /* MOVE too */
void cursor_close(struct session *s); /* the statement */

/* The query of the cursor of that name, or that a FETCH names; NULL: there is none. Borrowed. */
const struct statement *cursor_find(struct session *s, const char *name);
const struct statement *cursor_of_fetch(struct session *s, const struct statement *st);
bool cursor_is_binary(struct session *s, const struct statement *fetch);
bool cursor_has_binary(struct session *s, const char *name);

/* An Execute of the cursor as a portal: its next rows to the client, at most limit (0: all). done is as for exec_start, and
 * finds their number in s->op.row_count. */
void cursor_execute(struct session *s, const char *name, int limit, void (*done)(struct session *s, const struct sqlerr *e));

/* [[name, statement, is_holdable, is_binary, is_scrollable, Unix time], ...], for pg_cursors. cursors: the session's. */
json_t *cursor_list(const struct cursor *cursors);

bool cursor_drop(struct session *s, const char *name); /* false: there is none */
void cursor_close_all(struct session *s);
void cursor_close_since(struct session *s, unsigned serial); /* declared after it */
void cursor_end_tx(struct session *s, bool is_committed);

#endif
