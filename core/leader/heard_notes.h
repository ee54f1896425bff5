/* The controller writes the nodes' notes down as events. Every node keeps what it has heard for a while, so that a new
 * controller can add what its predecessor did not commit. */
#ifndef LEADER_HEARD_NOTES_H
#define LEADER_HEARD_NOTES_H

#include "core/link/codec.h"

/* For every heartbeat of a member. is_new: as heartbeats_keep says. */
void notes_heard(const struct hb_extra *x, bool is_new);

#endif
