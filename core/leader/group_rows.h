/* Adds and deletes the records of a group. In between, the controller's decisions change its state (decisions.h). */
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
/* Stores one row of state_rows.h outside a decision. */
void group_rows_put(struct buf *sql, const struct group_record *g, const char *key);
/* For a new instance: an earlier node or group may have had the name. node may be "*". */
void group_rows_drop_been_sync(struct buf *sql, const char *group, const char *node);

#endif
