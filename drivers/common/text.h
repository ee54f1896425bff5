/* Quoting, lists and server messages. */
#ifndef DRIVERS_TEXT_H
#define DRIVERS_TEXT_H

#include "core/base/str.h"

/* The length, for "%.*s", of a server's error message before any quoted statement, which may contain a password. */
int error_text_length(const char *message);
/* Append text between two marks. Inside, `escape` precedes each mark and each escape; it may be the mark itself. */
void text_add_quoted(struct buf *b, char mark, char escape, const char *text);
/* Whether item is one of the parts that the separator divides list into. list may be NULL. */
bool text_has_item(const char *list, char separator, const char *item);

/* Begins strtok_r over the lines of a buffer that may be empty. */
char *text_first_line(struct buf *lines, char **save);

#endif
