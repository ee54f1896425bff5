/* Backups of the store, by schedule or on request. */
#ifndef JOBS_BACKUPS_H
#define JOBS_BACKUPS_H

#include "core/link/link.h"

#include <jansson.h>

void backups_tick(void);
/* Make one now. r (NULL: nobody asked) is answered when it has ended. */
void backups_begin(const char *to, struct http_request *r);
json_t *backups_progress(void); /* of the one that is being made; null: none is */

/* Write a file for the repository, which is not recorded as a backup. Requires !backups_is_busy(). error: "" on success. */
typedef void backups_dump_cb(const char *error, int64_t begun_at, int64_t dump_ms, int64_t took_ms);
void backups_dump(const char *path, backups_dump_cb *cb);
bool backups_is_busy(void);
bool backups_is_dumping(void);

#endif
