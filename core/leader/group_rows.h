/* Adds and deletes the records of a group. In between, only the controller's decisions change its state (decisions.h). */
#ifndef LEADER_GROUP_ROWS_H
#define LEADER_GROUP_ROWS_H

#include "core/base/str.h"
#include "core/control/control.h"

struct new_group {
	const char *name, *engine, *primary, *durability, *on_failure;
	bool awaits_restore;
	bool needs_database; /* the controller does not begin with an empty data directory */
};

/* These append statements. The transaction of a deletion fails unless the group is still in g->state. */
void group_rows_insert(struct buf *sql, const struct new_group *g);
void group_rows_delete(struct buf *sql, const struct group_record *g);
void group_rows_allow_empty(struct buf *sql, const char *group);

#endif
