/* The group's configuration document in the PostgreSQL driver: what of it counts here, what it may not touch, whether the
 * server would take it. The control process leaves it in <state_dir>/config/GROUP, one line per entry (core/jobs/group_doc.h).
 */
#ifndef DRIVERS_POSTGRESQL_GROUP_CONF_H
#define DRIVERS_POSTGRESQL_GROUP_CONF_H

#include "drivers/common/driver.h"

#include "core/base/str.h"

#define PG_GROUP_CONF "group.conf" /* included by server.conf: what the document says for this instance in its present role */

/* Why a setting cannot be set by the document, with the way out; NULL: it can. Borrowed, static. */
const char *group_conf_refusal(const struct driver_ctx *ctx, const char *name);

/* Write PG_GROUP_CONF for a role; *ret_mark (64 bytes; may be NULL): what the server says for mha.config once it is in force.
 */
int group_conf_write(struct driver_ctx *ctx, bool is_primary, char *ret_mark, struct err *e) MUST_USE;

/* Access rules of the document for this instance. Without a document: none. */
int group_conf_hba(const struct driver_ctx *ctx, struct buf *out, struct err *e) MUST_USE;

/* Does this node apply changes late, by text? */
bool group_conf_is_delayed(const struct driver_ctx *ctx, const char *text);

#endif
