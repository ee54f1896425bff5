/* Runs restic on one repository. */
#ifndef DRIVERS_BACKUP_RESTIC_H
#define DRIVERS_BACKUP_RESTIC_H

#include "drivers/common/backup.h"

#include <jansson.h>

/* Zero-initialised; restic_done frees. */
struct restic {
	char program[PATH_MAX];
	struct buf repo_option, ssh_option, ca_option;
	bool is_uncached; /* the local cache could hide damage */
};

struct restic_stored {
	int64_t bytes, added_bytes;
	char id[65]; /* or its beginning */
};

/* repo: the member of an order. suffix is appended to its address. Secrets go into this process's environment and into files in
 * private_dir. */
int restic_init(struct restic *r, const json_t *repo, const char *suffix, const char *private_dir, const char *cache_dir,
                struct err *e) MUST_USE;
void restic_done(struct restic *r);

/* args is NULL-terminated; out may be NULL. */
int restic_run(const struct restic *r, const char *const *args, struct buf *out, struct err *e) MUST_USE;

/* Create a snapshot. tags: separated by commas. A failure may leave an incomplete snapshot. */
int restic_store(const struct restic *r, const struct backup_files *files, const char *tags, struct restic_stored *ret,
                 struct err *e) MUST_USE;

/* A number that changes whenever a snapshot is added or removed: as id_sum in struct manifests. Reads no snapshot. */
int restic_sum_snapshots(const struct restic *r, int64_t *ret, struct err *e) MUST_USE;

/* Write a snapshot's files into dir. Takes no lock, and may be called from several threads. */
int restic_fetch(const struct restic *r, const char *id, const char *dir, struct err *e) MUST_USE;

#endif
