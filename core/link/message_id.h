/* Identifies the messages of the rule table, so that a client can translate them without knowing the English wording.
 * The store has only the finished text, also from earlier releases, so the arguments are recovered from it. */
#ifndef LINK_MESSAGE_ID_H
#define LINK_MESSAGE_ID_H

#include <jansson.h>

/* If the string o[key] is the reason of a rule, adds "message_id" and "message_args" to o. */
void message_id_add(json_t *o, const char *key);

#endif
