/* Where a SQL statement ends: the store's rule, for text that comes line by line. */
#ifndef SHELL_SQL_SPLIT_H
#define SHELL_SQL_SPLIT_H

#include <stdbool.h>
#include <stddef.h>

/* Bytes of the first statement in text, its ';' included; 0 when it is not complete. A ';' in a string, a quoted name, a
 * comment or the body of a trigger ends nothing. */
size_t sql_split_first(const char *text, size_t len);

/* Nothing but blanks, comments and ';'. */
bool sql_split_is_empty(const char *text, size_t len);

/* If a script's lines end with CR alone, changes that to LF, which ends a -- comment. Literals and quoted names stay as they
 * are. So does a text that has an LF, because a CR in its comments may not be meant as the end of a line. */
void sql_split_convert_line_ends(char *text);

#endif
