/* What the store keeps about the backups of the store or of a group, and its JSON form. The keys are those of earlier releases,
 * and a job has the same form in the API. */
#ifndef JOBS_REPO_STATE_H
#define JOBS_REPO_STATE_H

#include "core/config/config.h"
#include "core/ipc/backup_msg.h"
#include "core/jobs/data/restore_job.h"

#include <jansson.h>

enum repo_kind { REPO_BACKUP, REPO_DRILL, REPO_RESTORE, REPO_EXPORT, REPO_UPGRADE, REPO_KIND_COUNT };

#define REPO_NO_HISTORY (-1) /* 0 is the history of a group from an earlier release */

/* What a job has besides its record. */
struct repo_details {
	enum repo_kind kind;
	char source[NAME_SIZE];       /* restore: the group whose backups it reads */
	struct backup_target *target; /* restore, export; owned */
	char backup[64];              /* the name of the one that it has taken or used */
	int64_t reached_at, commit_at, restore_ms;
	int64_t check_ms;                /* backup: the part of its duration that its drill took */
	int64_t attempts;                /* restore of the store: under all controllers */
	int64_t lost_leaders;            /* other jobs of the store: attempts in a row that their leaders did not finish */
	unsigned major;                  /* upgrade: the new version */
	bool is_check;                   /* upgrade: it ends after the checks */
	int64_t outage_ms, needed_bytes; /* upgrade: the estimates of the primary's node */
	char kept_on[NAME_SIZE];         /* restore: the node whose old data it has used instead of a backup */
	bool has_no_space;
	bool is_forced;          /* restore: the operator accepts that the result may lack commits */
	bool is_switched;        /* restore: "undo" and "origin" describe it */
	char earlier_error[512]; /* cancelled or skipped: the failure that still stands */
	char undo_backup[64];    /* restore of the store: has the data that it replaces. Once set, it may have committed */

	struct backup_point point; /* backup: it is kept for this restore point */
};

struct repo_result {
	struct job_record record;
	struct repo_details details;
};

/* The worker of the job's last long step, for the next controller to adopt. */
struct repo_worker {
	int64_t task; /* 0: none */
	int node;
	enum backup_op op; /* of its order */
	char phase[16];    /* its step is the first with this phase */
	char token[40];    /* of the settings */
	int64_t started_at;
	uint64_t epoch, staged_position; /* of struct repo_attempt and struct repo_restore */
};

/* Data that a restore or an upgrade has replaced, and that nodes may still have (replaced.h). */
struct replaced_data {
	int64_t history;
	struct data_end end;
	bool was_upgraded;
};

/* restore_point.c. The restore points themselves are in the repository. */
struct repo_points {
	/* The last attempt to create one, unless that has succeeded or was deleted. */
	struct backup_point attempt;
	enum { POINT_ENDED, POINT_GROUPS, POINT_STORE } phase; /* whose backups it is waiting for */
	int64_t started_at;
	json_t *groups; /* {GROUP: its checked backup, or "" until then}; owned */
	char error[512];

	json_t *failed;      /* earlier attempts, which may have no backup to show them: {ID: {name, at, error}}; owned */
	const char *deleted; /* the last ids, as in struct backup_order; owned */
};

struct repo_state {
	char token[40];            /* of the settings that the repository was initialized with */
	int64_t id;                /* of the newest job */
	int64_t since, expired_at; /* the first job, and the last removal of old backups */
	struct job_calendar calendar;
	struct job job;
	struct repo_details details;
	struct restore_job restore;
	struct repo_worker worker;
	struct repo_result last[REPO_KIND_COUNT];
	int64_t ok_at[REPO_KIND_COUNT];

	node_set unaudited;           /* nodes on which a prune that has lost its lock may resume */
	int64_t intact_at;            /* what was stored for later times is in doubt (repo_doubt.h); 0: nothing is */
	node_set staged;              /* nodes that may have a restore's files */
	int64_t undo;                 /* the history that --undo restores */
	struct backup_target *origin; /* the target that the present data was restored to, and when; owned */
	int64_t origin_at;
	/* The data of `undo`, and of its previous value. */
	struct replaced_data replaced, replaced_before;
	int64_t staged_undo;                 /* the values of undo and origin after the running restore */
	struct backup_target *staged_target; /* owned */
	char undo_backup[64];                /* of the store's last restore that has committed */
	struct repo_points points;           /* only in the store's state */
};

const char *repo_kind_name(enum repo_kind kind);

/* Fills a zeroed state; row may be NULL. A running job must then be resumed. A damaged row sets e, and is read as far as
 * possible. */
void repo_state_read(const struct config *c, const json_t *row, struct repo_state *ret, struct err *e);
void repo_state_done(struct repo_state *s);
/* Returned: json_decref. */
json_t *repo_state_json(const struct config *c, const struct repo_state *s);
json_t *repo_state_job_json(const struct config *c, const struct job_record *record, const struct repo_details *details);
/* {KIND: the job that ended last} */
json_t *repo_state_last_json(const struct config *c, const struct repo_state *s);

#endif
