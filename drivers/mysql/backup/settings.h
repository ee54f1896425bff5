/* The settings that a recovery needs. A base backup records them, because the group that it is restored into may lack them. */
#ifndef DRIVERS_MYSQL_BACKUP_SETTINGS_H
#define DRIVERS_MYSQL_BACKUP_SETTINGS_H

#include "drivers/common/backup.h"

#include <jansson.h>

/* Write those of the running server into a base copy. */
int recovery_settings_record(struct driver_ctx *ctx, const char *copy, struct err *e) MUST_USE;

/* Take the record out of the copy; an older backup has none. Adds the scratch server's settings to the object `scratch` and, if
 * r->is_copy, those that the group lacks to `lacking`. */
int recovery_settings_take(struct driver_ctx *ctx, const struct backup_recovery *r, json_t *scratch, json_t *lacking,
                           struct err *e) MUST_USE;

#endif
