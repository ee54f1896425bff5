/* Free space under each node's store. */
#ifndef JOBS_DISK_H
#define JOBS_DISK_H

#include <jansson.h>

#define DISK_PERCENT_POLICY "disk_warning_percent"
#define DISK_MB_POLICY      "disk_warning_mb"
#define DISK_LEADER_POLICY  "disk_leader_mb"

void disk_tick(void);
void disk_begin(const json_t *records);
void disk_policy(const char *name, const char *value); /* a policy was set; other names are ignored */

#endif
