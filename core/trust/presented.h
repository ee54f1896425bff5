/* Records the certificates of the operator's CA that members and administrators use, so that they can be listed, and revoked
 * when another host takes a node's name. Admission never depends on these rows. */
#ifndef TRUST_PRESENTED_H
#define TRUST_PRESENTED_H

#include "core/base/str.h"
#include "core/link/link.h"

#include <jansson.h>

void presented_tick(void);
void presented_frame(int node, const char *type, const json_t *o);

/* Whether this process has missed the node's certificate, so that it may have no row. */
bool presented_is_missing(int node);

/* Controller only. */
void presented_by_admin(const char *name, const struct credential *credential);

/* Appends the statements for a join with this certificate: they record it, and revoke the others of that name. */
void presented_put_join(struct buf *sql, const char *name, const char *serial, int64_t not_after_s);

#endif
