/* Events of this host that the controller shall write down. */
#ifndef NODE_NOTES_H
#define NODE_NOTES_H

#include "core/link/codec.h"

void notes_say(const char *text, bool is_bad);
/* The same for an event of a group, and of the group that owns a VIP. */
void notes_say_about(const char *group, const char *text, bool is_bad);
void notes_say_about_vip(const char *address, const char *text, bool is_bad);
void notes_fill(struct hb_extra *x); /* for the next heartbeat */

#endif
