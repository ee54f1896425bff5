/* What a rule's reason says about a group: its words in braces, filled in. */
#ifndef CONTROL_REASON_H
#define CONTROL_REASON_H

#include "core/control/state.h"

/* ret_message, of MESSAGE_SIZE or NULL, gets "ID/HASH NAME:OFFSET:LENGTH ...", a format that is stored. ID is the lowest number
 * of a rule with this reason, or 0 for an empty or truncated text. The arguments are parts of the text. HASH is the text's
 * str_hash: an earlier release replaces a stored text without its message. */
void reason_fill(const struct ctl *c, const struct group *g, const char *reason, char *buf, size_t size, char *ret_message);

#endif
