/* What a repository holds, and what can be restored from it (docs/backup-format.md). A snapshot's tags are its manifest.
 * Nothing here does I/O. */
#ifndef DRIVERS_BACKUP_MANIFEST_H
#define DRIVERS_BACKUP_MANIFEST_H

#include "core/base/str.h"
#include "core/ipc/backup_msg.h"

/* A snapshot cannot be empty, so those without files of their own get this one. */
#define MANIFEST_FILE "mha.manifest"

/* An owner of this format keeps the releases away that would remove weekly and monthly backups. */
#define MANIFEST_LONG_TERM_FORMAT 2
/* A base of this format does the same for a restore point. */
#define MANIFEST_POINT_FORMAT 3

enum manifest_kind {
	MANIFEST_OWNER, /* names the cluster that may write */
	MANIFEST_LOGS,  /* a batch of logs */
	MANIFEST_DATA,  /* files of a backup */
	MANIFEST_BASE,  /* completes a backup, and names its data snapshots */
	MANIFEST_CHECK, /* what was found about the batch, or the base's data snapshot, whose id is its name */
	MANIFEST_KINDS
};

enum finding {
	FINDING_NONE,
	FINDING_PROVEN,   /* the base was recovered, and its pages are intact */
	FINDING_VERIFIED, /* its pages are intact, but there was no space to recover it */
	FINDING_BROKEN,   /* it could not be recovered, or has damaged pages */
	FINDING_LIMITED,  /* its logs can be replayed only up to the check's at_ms */
	FINDING_READABLE, /* these two concern only the repository's files, which can be repaired */
	FINDING_UNREADABLE,
	FINDING_RELEASED, /* the base's restore point was deleted */
	FINDING_COUNT
};

struct manifest {
	enum manifest_kind kind;
	int64_t format; /* 0 is stored as 1 */
	int64_t term;   /* grows when a cluster takes the repository over; positions of two terms are unrelated */
	int64_t serial; /* orders the snapshots of a term without relying on clocks */
	int64_t history, epoch;
	int64_t at_ms; /* logs: they hold every commit up to then; base: its first restorable instant */
	/* Logs. boot_ms is the wall clock minus the uptime, which changes only if the clock is set; 0: unknown. If it was set,
	 * step_ms says by how much, and before_step_ms is its last reading before that. */
	int64_t boot_ms, step_ms, before_step_ms;
	int64_t bytes, added_bytes;
	int64_t day;           /* base: as in struct backup_long_term; 0: unknown */
	int64_t weeks, months; /* owner: the same */
	unsigned version;      /* base: of its data (struct backup_steps); 0: unknown */
	bool is_final;         /* logs: the server stopped here, and a restore replaced its data */
	bool is_salvaged;      /* logs: the group had no primary, which may return with more commits from before at_ms */
	bool was_read;         /* its files were read back; a check sets this too */
	bool is_pinned;        /* base of the store: it is not thinned out */
	enum finding finding;  /* check; a base gets that of its last recovery */
	const char *name;      /* owner: the token */
	const char *ticket;    /* of the order that stored it (core/jobs/data/repo_ticket.h) */
	const char *cluster, *engine;
	const char *origin;          /* logs of a history without a base: the target of the restore that began it, as JSON */
	const char *from, *to;       /* positions */
	const char *data, *extra;    /* base: the ids of its files, and of those that are restored on top of them */
	const char *setup, *barrier; /* as in struct backup_files */
	int64_t barrier_ms;          /* logs with a barrier or a new setup: they can be replayed up to then */

	/* A base of a restore point. */
	const char *point, *point_id;
	const char *groups; /* as in struct backup_pin, as JSON */

	/* The rest is not stored. */
	const char *id;
	const char *tree; /* the id of its top directory */
	struct buf texts;
	struct manifest *next;         /* logs: in a chain without gaps */
	struct manifest *last;         /* logs, base: the end of its chain */
	struct manifest *first;        /* base: the first batch that it needs; NULL: it is missing */
	const struct manifest *damage; /* logs, base: the check that found them unreadable */
	int64_t limit_ms;              /* base with FINDING_LIMITED */
	bool has_sound_pages;          /* base: a check has found them intact, and no later one has refuted that */
	int64_t barred_ms;             /* base: later logs need a newer base; 0: none do */
	bool has_failed;               /* base: in the running restore */
	bool lacks_files;              /* base that has failed: the earlier ones probably lack them too */
	bool is_usable;                /* base: it has its logs, and no check has refuted it */
	bool is_abandoned;             /* usable base: it has commits that a failover lost, and is restored only by name */
	bool is_covered;               /* logs: a later batch has the same files, and replaces this one in the chain */
	bool is_weekly, is_monthly;    /* usable base: see long_term.h */
	bool is_in_point;              /* base: it is kept for a restore point that has not been deleted */
	bool is_expired;
};

/* Set `contains` (struct backup_steps; NULL for the store, which has no logs) and zero the rest; manifests_done frees. */
struct manifests {
	bool (*contains)(const char *whole, const char *part);
	struct manifest *all; /* oldest first */
	size_t count;
	int64_t id_sum;     /* of manifest_id_number, also for the snapshots of other programs */
	bool is_incomplete; /* restic has skipped a snapshot that it could not read */
};

/* A snapshot's id, or its beginning, as a number. */
int64_t manifest_id_number(const char *id);

/* id may be only the beginning, which is all that restic 0.14 reports of a new snapshot. */
bool manifest_has_id(const struct manifest *m, const char *id);

/* Append the tags, separated by commas. */
void manifest_format(const struct manifest *m, struct buf *out);

/* Replace the content by the output of `restic snapshots --json`. Snapshots of other programs are ignored. */
[[nodiscard]] int manifests_parse(struct manifests *s, const char *text, struct err *e);
/* Add a snapshot that has just been stored. The manifests move, but their texts do not. */
[[nodiscard]] int manifests_add(struct manifests *s, const struct manifest *m, const char *id, struct err *e);
void manifests_done(struct manifests *s);

/* NULL: there is none. */
const struct manifest *manifests_newest(const struct manifests *s, enum manifest_kind kind);
const struct manifest *manifests_newest_batch(const struct manifests *s, int64_t history);

/* Whether their positions can be compared. */
bool manifest_is_related(const struct manifest *a, const struct manifest *b);
/* Sets the step of a new batch, if the clock was set since this earlier reading of it. */
void manifest_note_step(struct manifest *batch, int64_t at_ms, int64_t boot_ms);
/* Whether the clock is known to have run steadily from one batch to the next, or up to the step that the next records. */
bool manifest_has_steady_clock(const struct manifest *previous, const struct manifest *next);
/* The last time that a base and its logs can restore. */
int64_t manifest_end_ms(const struct manifest *base);

/* The batch or base that a check is about; NULL: it is gone. */
struct manifest *manifests_subject(const struct manifests *s, const struct manifest *check);
/* Why a base is not usable. */
const char *manifest_fault(const struct manifest *base);
/* Whether a base is usable, and the pages of its stored copy have been checked. */
bool manifest_is_checked(const struct manifest *base);
/* The last batch that a usable base of a group needs to be consistent. */
struct manifest *manifests_own_logs_end(const struct manifests *s, const struct manifest *base);
/* Whether m is unreadable, and no base has been taken and read back since that was found. */
bool manifests_await_base(const struct manifests *s, const struct manifest *m);

/* The newest snapshot with a ticket; NULL: there is none. */
const struct manifest *manifests_last_write(const struct manifests *s);

/* Whether another copy of the cluster wrote last. The order has the tickets of this copy. */
bool manifests_are_foreign(const struct manifests *s, const struct backup_order *order);

#endif
