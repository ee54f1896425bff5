/* Runs restic on one repository. */
#ifndef DRIVERS_BACKUP_RESTIC_H
#define DRIVERS_BACKUP_RESTIC_H

#include "drivers/common/backup.h"

#include <jansson.h>

/* A lock has no field for the program that took it, and an administrator may use the same host and OS user. So our restic runs
 * in a time zone that no place has, and the time in its locks ends with this. */
#define RESTIC_OWN_ZONE "+00:01"

/* Zero-initialised; restic_done frees. */
struct restic {
	char program[PATH_MAX];
	struct buf repo_option, ssh_option, ca_option, zone_variable;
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

/* The repository's directory; NULL if it is remote. Borrowed. */
const char *restic_directory(const struct restic *r);

/* args is NULL-terminated; out may be NULL. Waits a few seconds for a lock, and cuts restic's own retries short. */
int restic_run(const struct restic *r, const char *const *args, struct buf *out, struct err *e) MUST_USE;
/* The same with a standard input. */
int restic_feed(const struct restic *r, const char *const *args, const char *input, struct buf *out, struct err *e) MUST_USE;

/* restic 0.14 has one exit status for all failures, so only its words tell them apart. An unknown text is RESTIC_OTHER. */
enum restic_cause { RESTIC_OTHER, RESTIC_LOCKED, RESTIC_WRONG_PASSWORD, RESTIC_DENIED, RESTIC_ABSENT, RESTIC_LOST };
enum restic_cause restic_cause(const char *text);

/* Create a snapshot. tags: separated by commas. A failure may leave an incomplete snapshot. */
int restic_store(const struct restic *r, const struct backup_files *files, const char *tags, struct restic_stored *ret,
                 struct err *e) MUST_USE;

/* A number that changes whenever a snapshot is added or removed: as id_sum in struct manifests. Reads no snapshot. */
int restic_sum_snapshots(const struct restic *r, int64_t *ret, struct err *e) MUST_USE;

/* Write a snapshot's files into dir. Takes no lock, and may be called from several threads. */
int restic_fetch(const struct restic *r, const char *id, const char *dir, struct err *e) MUST_USE;

#endif
