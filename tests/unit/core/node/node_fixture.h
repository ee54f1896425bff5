/* What the parts of the control process know about their node, for tests of one part. */
#ifndef TESTS_UNIT_NODE_FIXTURE_H
#define TESTS_UNIT_NODE_FIXTURE_H

#include "core/node/heartbeats.h"
#include "core/node/node.h"

extern struct fake_node {
	struct node node;
	struct last_heartbeat last[MAX_NODES];
	struct hb_extra own;
	struct agent *agent;
	struct ctl *ctl;
	bool is_backup_failing, is_copy;
} fake;

#endif
