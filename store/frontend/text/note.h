/* Notes (table_def.h): JSON objects in comments of the stored schema. */
#ifndef STORE_FRONTEND_NOTE_H
#define STORE_FRONTEND_NOTE_H

#include "core/base/str.h"
#include "core/sql/token.h"

#include <jansson.h>

/* The name in a CREATE statement as SQLite stores it; TOKEN_END if there is none. */
struct token note_object_name(const char *sql, size_t len);

/* The note behind a name; an empty object if there is none. Returned. */
json_t *note_read(const struct token *name, const char *end);
json_t *note_of_object(const char *sql); /* behind note_object_name() */

/* Append the user's text of a translation, with today's names (translate/stored_source.h). False: it has none. */
[[nodiscard]] bool note_put_source(struct buf *out, const char *sql);

/* Append a blank and the comment, unless the note is empty. */
void note_write(struct buf *out, const json_t *note);

/* Where the text goes on behind the name and its note. */
const char *note_end(const struct token *name, const char *end);

#endif
