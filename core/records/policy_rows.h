/* Rows of the table policy: "group:GROUP:KEY", or "instance:GROUP:NODE:KEY" if node is not NULL. */
#ifndef RECORDS_POLICY_ROWS_H
#define RECORDS_POLICY_ROWS_H

#include "core/base/str.h"
#include "core/config/policy.h"

#include <jansson.h>
#include <stdio.h>

/* Valid until the next call. */
const char *policy_name(const char *group, const char *node, const char *key);
/* Append the statement that sets or deletes the row of that name. */
void policy_put(struct buf *b, const char *name, const char *format, ...) __attribute__((format(printf, 3, 4)));
void policy_put_json(struct buf *b, const char *name, const json_t *value);
void policy_drop(struct buf *b, const char *name);
/* The same for an object of names and values, in which null deletes. */
void policy_put_rows(struct buf *b, json_t *rows);

/* This node keeps the rows that it has read last: an object of names and values, which is borrowed. */
void policy_rows_load(json_t *rows);
/* Updates a kept row after a commit that is not followed by a new read. */
void policy_rows_update(const char *name, const char *value);
/* A kept row; "" if it is missing. Valid until the rows change. */
const char *policy_row(const char *name);
/* {GROUP: ""} for each group that has a kept row with this key. Returned: json_decref. */
json_t *policy_groups_with(const char *key);
/* The value or default of a policy in core/config/policy.c. */
struct policy_value policy_of_cluster(const char *name);
struct policy_value policy_of_group(const char *group, const char *name);

#endif
