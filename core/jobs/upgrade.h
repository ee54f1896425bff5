/* Records the versions of the store's schema that features need, and stops a node whose build is too old for them. */
#ifndef JOBS_UPGRADE_H
#define JOBS_UPGRADE_H

#include "core/base/err.h"
#include "core/base/str.h"

#include <jansson.h>

void upgrade_connected(void); /* the store answers: what does it know? */
void upgrade_begin(const json_t *records);
void upgrade_tick(void);
void upgrade_heard(int node); /* its heartbeat was kept */

/* For the first use of a feature: appends the SQL that records its version, which changes no table. ERR_REFUSED: the version
 * is beyond DOWNGRADE_SCHEMA, and a node may not know it. */
[[nodiscard]] int upgrade_put_version(struct buf *sql, int64_t version, const char *name, struct err *e);

#endif
