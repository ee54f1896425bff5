/* The instances' high-water marks in the store. Each group has one policy row, "group:NAME:marks", which nodes of the first
 * release ignore. Its value lists "NODE TIMELINE POSITION IS_ROLLED_BACK ROLLED_BACK_MS;" for each instance. */
#ifndef RUN_STORED_MARKS_H
#define RUN_STORED_MARKS_H

#include "core/base/str.h"
#include "core/config/config.h"
#include "core/control/control.h"

/* Appends the statement that stores the marks of a group. */
void stored_marks_write(struct buf *sql, const struct config *config, const char *group, const struct mark *marks);

/* Parses the row's value. Entries of unknown nodes are skipped. */
void stored_marks_read(const struct config *config, const char *value, struct mark *ret);

/* On the leader: commits the marks that have moved, all groups in one transaction, at most once a second. */
void stored_marks_tick(void);

#endif
