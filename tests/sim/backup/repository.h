/* A model of restic (drivers/backup/restic/restic.h) and of each group's two repositories. It has no locks, and snapshots share
 * no files. */
#ifndef SIM_BACKUP_REPOSITORY_H
#define SIM_BACKUP_REPOSITORY_H

#include "core/base/str.h"
#include "tests/sim/world.h"

#define REPOSITORY_SNAPSHOTS 2048 /* in one run */

/* Damage that a snapshot has, and since when the product could know. */
struct damage {
	bool is_present;
	uint64_t met_by;  /* the serial of the last worker that ran into it */
	int64_t found_us; /* when such a worker finished without other trouble; 0: never */
};

/* The truth about a snapshot, whatever its tags say. */
struct stored {
	uint32_t id;
	enum { STORED_MANIFEST, STORED_LOGS, STORED_DATA } kind;
	bool is_removed;
	uint64_t changed_by; /* the serial of the worker that stored or removed it */
	int64_t changed_us;
	struct buf json;
	struct content from, to;
	uint64_t history;
	struct damage files, pages;
	bool is_missing_a_file; /* `restic check` sees this damage without reading the data */
	bool is_proven;         /* data: its pages have passed a check, and that was recorded */
};

struct repository {
	bool exists[2];
	int64_t away_until_us, full_until_us;
	uint32_t count;
	struct stored all[REPOSITORY_SNAPSHOTS]; /* an id is the index plus 1 */
};

extern struct repository repositories[SIM_GROUPS];

/* For the running worker. NULL if the snapshot is gone or damaged, or restic has failed. */
struct stored *repository_read(const char *id, struct err *e);
/* Whether the running worker runs into the defect. */
bool repository_meets(struct damage *d);
/* Whether it was found before the running worker began. */
bool repository_is_known(const struct damage *d);
/* The newest snapshot of the kind with this tag, or NULL. */
struct stored *repository_find(int group, unsigned kind, const char *key, const char *value);

void repository_done(void);

#endif
