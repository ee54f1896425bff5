/* What the controller knows about the backup repository (ADR 0061), and how it sends an order to the workers
 * (drivers/backup/serve.h). repo_init.c sets the repository up, and repo_jobs.c uses it. */
#ifndef JOBS_REPO_H
#define JOBS_REPO_H

#include "core/backup/repo_state.h"
#include "core/base/str.h"
#include "core/control/control.h"
#include "core/jobs/job_rows.h"
#include "core/jobs/tasks.h"

#define REPO_SCHEMA 11 /* all nodes have backup workers once the store has this schema version */
#define REPO_ROW    "backup"
#define REPO_SECRET "backup repository"
#define REPO_CHANGE "change" /* of the credentials: see repo_password.h */

/* --- orders --- */

struct repo_run {
	struct task *task; /* NULL: none is running */
	json_t *order;
	node_set sent;
	int64_t begun_ms;
};

/* Sends the same order, which is taken, to a new worker on each of the nodes. */
void repo_run_start(struct repo_run *r, const char *group, enum task_lane lane, node_set nodes, json_t *order);
/* STEP_DONE: all have succeeded, and r->task->report is an answer. STEP_RETRY: a worker has gone. */
enum step_outcome repo_run_poll(struct repo_run *r, struct err *e);
/* When its workers last made progress; 0 if none runs. */
int64_t repo_run_progress_ms(const struct repo_run *r);
void repo_run_end(struct repo_run *r);
/* New orders for the repository at this address wait until the next call; NULL: none do. */
void repo_run_defer(const char *address);

/* An order for the group's repository. settings: as repo_settings(). Returned: json_decref. */
json_t *repo_order(const json_t *settings, const char *group, const char *op);
/* The online nodes that use the group's repository, and the one to send orders to: the primary's, if it is online. */
node_set repo_nodes(const char *group);
int repo_writer(const char *group);
/* NULL: its node is offline or has not reported. */
const struct instance_report *repo_primary(const char *group);
const struct instance_report *repo_instance(const char *group, int node);

/* --- settings --- */

/* "repository", "credentials", "token", "checked" (the subjects that `backup init` has set up), "mode" (on, stopped or
 * read_only) and the durations. NULL before `backup init`. */
json_t *repo_settings(void);
/* Those of the cluster whose store was restored here, until `backup init`; else NULL. */
const json_t *repo_former_settings(void);
bool repo_is_on(void);
bool repo_is_supported(void);
/* ERR_REFUSED until all nodes can restore. */
int repo_require_upgrade(struct err *e) MUST_USE;
/* ERR_REFUSED with the reason if there are no usable settings. */
int repo_require(struct err *e) MUST_USE;
/* A backup policy of core/config/policy.c; 0 for none. */
int64_t repo_duration_ms(const char *name);
/* All of them, as they were written. Returned: json_decref. */
json_t *repo_durations(void);
/* Appends the statement that stores the settings. They take effect with leader_refresh. */
int repo_put_settings(struct buf *sql, json_t *settings, struct err *e) MUST_USE;
/* Marks the former settings as stopped. They remain the other cluster's, so this one does not use its repository. */
void repo_put_former_stopped(struct buf *sql);

/* --- subjects: the store and the groups --- */

/* repo_access.c: one node's access to a subject's repository. */
struct repo_access {
	struct repo_run run;
	uint64_t incarnation;
	int64_t due_ms, failures;
	char error[320];
	char seen[65]; /* the snapshot that restic found there, and when */
	int64_t seen_ms;
};

struct repo_subject {
	struct job_row row;
	const char *name; /* "" for the store */
	struct repo_state state;
	uint64_t restore_change; /* of the row: the one with the result of the last restore */

	/* Stored apart, so that they outlast the removal of a group: "issued" (the last few), "stored" (of the newest
	 * manifest), the "history" and "node" that last shipped logs, and "abandoned" (see repo_ticket.h). */
	json_t *tickets;
	enum { TICKET_NONE, TICKET_UNSAVED, TICKET_SAVING, TICKET_READY } ticket_state;
	bool is_in_init; /* `backup init` is writing to the repository */
	struct repo_access access[MAX_NODES];

	json_t *summary;       /* of the repository's contents; NULL: not read yet */
	bool is_summary_exact; /* the next round of shipping can continue from it */
	struct repo_run logs, holds;
	unsigned requests;              /* for a round of shipping */
	unsigned answering, answered;   /* how many had been made when the running round began, and the last one */
	int64_t answered_ms;            /* when that one began */
	int64_t serving_ms, stopped_ms; /* when the group was last seen in these conditions */
	int64_t flush_ms;               /* of the last call of repo_flush */
	int64_t round_ms, shipped_ms;   /* when the last one began, and when one last succeeded */
	uint64_t round_epoch;
	struct err round_error;
	struct err expiry_error, sweep_error; /* of removing old logs, and old base backups */
	bool is_sweep_due;
	bool is_expiry_wanted; /* now, because it also checks and repairs */
	int64_t asked_ms;      /* when a round last had to ask the repository */
	node_set salvage;      /* the node whose logs the next requested round ships, because there is no primary */
	json_t *base;          /* of the job: what the next round is to record */
	node_set released;
	node_set copying; /* the replicas that are being reinitialized */

	struct job chore; /* removes files while no job runs; it is not stored */
	struct job_saving chore_saving;
	struct repo_run run;                                      /* of the job or the chore */
	unsigned request;                                         /* the job's last request for a round */
	uint64_t epoch;                                           /* in which the job's first step ran */
	enum { REPAIR_NONE, REPAIR_CHECK, REPAIR_SPOILT } repair; /* what the failed attempt of a backup calls for */
	struct err drill_error;                                   /* of the job, while the summary is brought up to date */
	unsigned failed_drills;                                   /* in a row, with those of new backups */
	node_set salvaged;                                        /* restore: the nodes that were asked for their logs */
	bool has_all_logs;                                        /* restore: one of them had every acknowledged commit */
	uint64_t staged_position; /* restore: a hash of the end of the logs when the recovery began */
	bool is_without_primary;  /* when the restore's target was resolved */
	int64_t backup_ms;        /* when the last backup began that has succeeded or failed */
	const void *config_copy;  /* repo_config.c: the request that is in progress, and its outcome */
	struct err config_error;
	json_t *copy_settings; /* what the recovered copy needs in the group's configuration */

	int64_t quiet_ms; /* an abandoned worker may run until then */
};

struct repo_subject *repo_subject(const char *name);
/* The store for 0, then the groups; NULL after the last. */
struct repo_subject *repo_subject_at(size_t index);
bool repo_is_running(const struct repo_subject *s, enum repo_kind kind);
/* "the store" or "group NAME"; valid until the next call. */
const char *repo_label(const char *name);
void repo_put_state(struct buf *sql, const char *name, const struct repo_state *state);
void repo_put_tickets(struct buf *sql, const struct repo_subject *s);
/* Whether a job reads the subject's backups. Readers take no locks, so nothing may be pruned meanwhile. */
bool repo_is_being_read(const struct repo_subject *source);
/* The subject whose repository its job uses. */
const char *repo_source(const struct repo_subject *s);
/* The same for its running or last restore. */
const char *repo_last_source(const struct repo_subject *s);
/* Ends a run of the subject that may be unfinished. */
void repo_abandon(struct repo_subject *s, struct repo_run *r);

void repo_begin(const json_t *records);

#endif
