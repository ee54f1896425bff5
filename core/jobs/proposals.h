/* The leader has every online node check a change of groups and VIPs before it commits it (core/host/proposal_check.h). */
#ifndef JOBS_PROPOSALS_H
#define JOBS_PROPOSALS_H

#include "core/base/err.h"
#include "core/control/model/names.h"

#include <jansson.h>

/* running: the nodes that would run the proposed group. ERR_NOQUORUM: the leader or the catalog has changed meanwhile, or too
 * few nodes answered; nothing speaks against trying again. With ERR_OK this node is the controller.
 * other_port: the node that refused cannot use the group's port, and suggests this one; 0: no suggestion. */
typedef void (*proposal_cb)(void *arg, const struct err *e, node_set running, uint16_t other_port);

/* One at a time. */
bool proposals_is_busy(void);
/* request: "group", "owner" and "vips" of the frame; taken. cb is called once, from a later tick. */
void proposals_begin(json_t *request, proposal_cb cb, void *arg);

#endif
