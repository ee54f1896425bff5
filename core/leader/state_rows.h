/* A group's record as rows of the store, and back. These functions are pure, and the simulator stores what they return.
 *
 * The table policy has the rows "group:NAME:KEY", with fields separated by spaces. Releases ignore the rows and the trailing
 * fields that they do not know. New state gets a new row. */
#ifndef LEADER_STATE_ROWS_H
#define LEADER_STATE_ROWS_H

#include "core/config/config.h"
#include "core/control/control.h"

#include <jansson.h>

#define MARKS_ROW     "marks"
#define PLAN_ROW      "switchover_at"
#define PREPARE_ROW   "prepare"
#define READER_ROW    "reader"
#define BEEN_SYNC_ROW "been_sync" /* of an instance that has been synchronous */

struct state_rows {
	json_t *group;  /* the columns of db_group that decisions change; nullptr: none */
	json_t *policy; /* names and values; null: there is no such row */
};

void state_rows_done(struct state_rows *rows);

/* All rows of r. c has the names of the nodes. Returned: state_rows_done. */
[[nodiscard]] struct state_rows state_rows_format(const struct config *c, const struct group_record *r);

/* The inverse, for an r that has its name. A missing or malformed row counts as zeros. ERR_INVAL names what is malformed; the
 * rest is still read. */
[[nodiscard]] int state_rows_parse(const struct config *c, const struct state_rows *rows, struct group_record *r,
                                   struct err *e);

/* Sets the one row of r with this key in `policy`. */
void state_rows_add(const struct config *c, const struct group_record *r, const char *key, json_t *policy);

/* The rows that a commit writes. before: the record that it replaces. Returned: state_rows_done. */
[[nodiscard]] struct state_rows state_rows_of_commit(const struct config *c, const struct group_record *before,
                                                     const struct commit *k);

#endif
