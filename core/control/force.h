/* A forced failover compares every disk that can be reached, whether its server runs or not. */
#ifndef CONTROL_FORCE_H
#define CONTROL_FORCE_H

#include "core/control/control.h"

struct group;

/* What a forced failover to a node would lose, by the last reports. */
struct force_loss {
	int64_t amount; /* at least so many bytes or transactions; -1: not known */
	node_set ahead; /* reachable instances that have more */
};

/* The node that a forced failover without a target would promote now, or NODE_NONE. */
int force_choice(const struct ctl *c, const struct group *g);

struct force_loss force_loss_of(const struct ctl *c, const struct group *g, int node);

/* The server of `node` does not run, and has to be started before `best` is known to have as much. */
bool force_may_have_more(const struct group *g, int node, int best);

/* The pending forced failover keeps the rolled-back primary: the operator names it, or no other disk has as much. */
bool force_keeps_primary(const struct ctl *c, const struct group *g);

/* For the status. */
struct force_preview {
	int choice;
	node_set candidates;
	node_set unknown; /* instances that are unreachable, or whose position is not final */
	struct force_loss loss[MAX_NODES];
};
void force_preview(const struct ctl *c, size_t group, struct force_preview *ret);

#endif
