/* Rows of the table policy: "group:GROUP:KEY", or "instance:GROUP:NODE:KEY" if node is not NULL. */
#ifndef RECORDS_POLICY_ROWS_H
#define RECORDS_POLICY_ROWS_H

#include "core/base/str.h"

#include <stdio.h>

/* Valid until the next call. */
const char *policy_name(const char *group, const char *node, const char *key);
/* Append the statement that sets or deletes the row of that name. */
void policy_put(struct buf *b, const char *name, const char *format, ...) __attribute__((format(printf, 3, 4)));
void policy_drop(struct buf *b, const char *name);

#endif
