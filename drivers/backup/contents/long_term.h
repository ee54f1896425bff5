/* Chooses the weekly and monthly backups. Nothing here does I/O. */
#ifndef DRIVERS_BACKUP_LONG_TERM_H
#define DRIVERS_BACKUP_LONG_TERM_H

#include "drivers/backup/contents/manifest.h"

/* Set the format, weeks and months of a new owner to those that apply. */
void long_term_describe(const struct manifests *s, const struct backup_long_term *policy, struct manifest *owner);

/* Set is_weekly and is_monthly of the bases. manifests_add clears them. */
void long_term_mark(struct manifests *s, const struct backup_long_term *policy);

#endif
