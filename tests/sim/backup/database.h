/* The backup steps of the modelled database (server.c). A position is "TIMELINE:POSITION", as in struct content. */
#ifndef SIM_BACKUP_DATABASE_H
#define SIM_BACKUP_DATABASE_H

#include "drivers/common/backup.h"
#include "tests/sim/world.h"

#define DATABASE_BYTES     (INT64_C(500) << 20)
#define DATABASE_LOG_BYTES 256 /* for each unit of a position */

extern const struct backup_steps database_steps;

struct content database_parse(const char *position);
bool database_contains(const struct world *w, struct content whole, struct content part);

/* The primary has committed. */
void database_commit(struct world *w, int node, int group);
/* Whether `result` has exactly those commits up to `end` that were stamped by this time. */
bool database_is_at(const struct world *w, struct content result, struct content end, int64_t time_ms);

void database_done(void);

#endif
