/* A rolling restart, one command at a time: the replicas one after the other, then the primary hands over, which restarts it.
 * Pure, and beside the machine of the group's state: it only looks at that and asks for a switchover as an operator would. */
#ifndef CONTROL_ROLLING_H
#define CONTROL_ROLLING_H

#include "core/control/model/names.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ROLLING_PATIENCE_MS 120000 /* for the group to be whole again before the next step */
#define ROLLING_SETTLE_MS   1500   /* reports from before a restart are over by then */

/* The group as the controller sees it now. */
struct rolling_view {
	int primary;     /* NODE_NONE: none */
	bool is_healthy; /* steady, and nothing to complain about */
	bool is_paused;
	node_set instances;
	node_set ready; /* run in their role; replicas receive */
};

enum rolling_kind {
	ROLLING_WAIT,
	ROLLING_RESTART,    /* restart `node`'s server; the primary's only when it is the only one */
	ROLLING_SWITCHOVER, /* away from `node` */
	ROLLING_DONE,
	ROLLING_FAILED
};

struct rolling_step {
	enum rolling_kind kind;
	int node;
	char reason[256]; /* what it waits for, or why it failed */
};

/* node_set left is all that another controller needs to go on: a node is taken out of it when its restart has ended. */
struct rolling {
	node_set left;
	int busy;         /* the node of the command that has no answer yet; NODE_NONE */
	int64_t since_ms; /* of the last command, answer or beginning */
	char failure[200];
};

void rolling_begin(struct rolling *r, node_set nodes, int64_t now_ms);

/* One instance less is what a group is made for; two are not. So each step begins with a whole group. */
bool rolling_is_whole(const struct rolling_view *v);

/* What to do now. A RESTART or SWITCHOVER is given once; rolling_answered must follow. */
void rolling_next(struct rolling *r, const struct rolling_view *v, int64_t now_ms, struct rolling_step *ret);

/* failure: NULL when the command did what it should. */
void rolling_answered(struct rolling *r, const char *failure, int64_t now_ms);

#endif
