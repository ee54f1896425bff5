/* The user's text of a stored expression or view, for the catalog. It is the member "source" of a note (text/note.h) inside the
 * translation, and an array of
 *   "text"        as it was written
 *   n             a table or column: the translation's n-th quoted name, counted from 0. SQLite renames it there
 *   [n, "name"]   the same as an entry of a select list, which keeps its name after a rename */
#ifndef STORE_FRONTEND_STORED_SOURCE_H
#define STORE_FRONTEND_STORED_SOURCE_H

#include "store/frontend/translate/translator.h"

/* The column reference has been translated to x. */
void stored_source_note_column(struct translator *t, const struct term *reference, const struct expr *x);

/* The comment for sql, the translation of t's input. is_view: that is a query, and no expression. */
[[nodiscard]] const char *stored_source_comment(struct translator *t, const char *sql, bool is_view);

#endif
