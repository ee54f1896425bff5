/* Filters for the support bundle. Each appends to b, with "[hidden]" in place of what it removes. */
#ifndef SHELL_REDACT_H
#define SHELL_REDACT_H

#include "core/base/str.h"

#include <jansson.h>

typedef void redact_fn(struct buf *b, const char *text);

/* Hides the rest of a line after a word such as password=, and passwords in URLs. This does not make arbitrary text safe. */
redact_fn redact_passwords;

/* For our own messages: also hides the rest of a line from where it quotes a value or another program. */
redact_fn redact_messages;

/* For NAME=VALUE lines and for node.yaml: keeps the names, and only values that are known to be harmless. Drops comments. */
redact_fn redact_settings;
redact_fn redact_yaml;

/* The settings and access rules of effective.h as lines with their sources. A rule loses its options and its comment. */
void redact_effective(struct buf *b, const json_t *effective);

/* An answer of the API, which is borrowed. Settings in it are filtered as above, and other texts by `filter`. */
void redact_answer(struct buf *b, json_t *answer, redact_fn *filter);

#endif
