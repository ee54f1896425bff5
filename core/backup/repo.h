/* What the controller knows about the backup repository (ADR 0061), and how it sends an order to the workers
 * (drivers/backup/serve.h). repo_init.c sets the repository up, and repo_jobs.c uses it. */
#ifndef JOBS_REPO_H
#define JOBS_REPO_H

#include "core/base/str.h"
#include "core/control/control.h"
#include "core/jobs/tasks.h"

#define REPO_SCHEMA 11 /* all nodes have backup workers once the store has this schema version */
#define REPO_ROW    "backup"
#define REPO_SECRET "backup repository"

/* --- orders --- */

struct repo_run {
	struct task *task; /* NULL: none is running */
	json_t *order;
	node_set sent;
	int64_t begun_ms;
};

enum repo_outcome {
	REPO_WAITING,
	REPO_DONE,
	REPO_FAILED,
	REPO_LOST /* a worker has gone: the order can be repeated */
};

/* Sends the same order, which is taken, to a new worker on each of the nodes. */
void repo_run_start(struct repo_run *r, const char *group, enum task_lane lane, node_set nodes, json_t *order);
/* REPO_DONE: all have succeeded, and r->task->report is an answer. Sets e for the last two outcomes. */
enum repo_outcome repo_run_poll(struct repo_run *r, struct err *e);
void repo_run_end(struct repo_run *r);

/* An order for the group's repository. settings: as repo_settings(). Returned: json_decref. */
json_t *repo_order(const json_t *settings, const char *group, const char *op);
/* The online nodes that use the group's repository, and the one that writes to it. */
node_set repo_nodes(const char *group);
int repo_writer(const char *group);
/* NULL: its node is offline or has not reported. */
const struct instance_report *repo_primary(const char *group);

/* --- settings --- */

/* "repository", "credentials", "token", "checked" (the subjects that `backup init` has set up), "mode" (on, stopped or
 * read_only) and the durations. NULL before `backup init`. */
json_t *repo_settings(void);
bool repo_is_on(void);
bool repo_is_supported(void);
/* ERR_REFUSED with the reason if there are no usable settings. */
int repo_require(struct err *e) MUST_USE;
/* A backup policy of core/config/policy.c; 0 for none. */
int64_t repo_duration_ms(const char *name);
/* All of them, as they were written. Returned: json_decref. */
json_t *repo_durations(void);
/* Appends the statement that stores the settings. They take effect with leader_refresh. */
int repo_put_settings(struct buf *sql, json_t *settings, struct err *e) MUST_USE;

/* --- subjects: the store and the groups --- */

struct repo_subject {
	char name[NAME_SIZE]; /* "" for the store */
	/* Stored: "cluster", "token" (of the settings that it was initialized with), "id" (of the newest job), "job", "last":
	 * {KIND: the job that ended last}, "ok_at": {KIND: time}, "undo" (a history id), "staged", "staged_target", "origin"
	 * (the target of the last completed restore), "expired_at", "since" (the first job). */
	json_t *state;
	bool is_unsaved;

	/* Stored apart, so that they outlast the removal of a group: "issued" (the last few), and "stored" (of the newest
	 * manifest). */
	json_t *tickets;
	enum { TICKET_NONE, TICKET_UNSAVED, TICKET_SAVING, TICKET_READY } ticket_state;
	bool is_in_init; /* `backup init` is writing to the repository */

	json_t *summary;       /* of the repository's contents; NULL: not read yet */
	bool is_summary_exact; /* the next round of shipping can continue from it */
	struct repo_run logs, holds;
	unsigned rounds, rounds_wanted; /* of shipping: how many have ended, and how many a job waits for */
	int64_t round_ms, shipped_ms;   /* when the last one began, and when one last succeeded */
	uint64_t round_epoch;
	struct err round_error;
	struct err expiry_error, sweep_error; /* of removing old logs, and old base backups */
	bool is_sweep_due;
	json_t *base; /* of the job: what the next round is to record */
	node_set released;
	node_set copying; /* the replicas that are being reinitialized */

	struct repo_run run; /* of the job */
	unsigned step, attempts;
	int64_t step_ms; /* 0: the step has not begun */
	uint64_t epoch;  /* in which the job's first step ran */

	int64_t quiet_ms; /* an abandoned worker may run until then */
	struct repo_subject *next;
};

struct repo_subject *repo_subject(const char *name);
/* The store for 0, then the groups; NULL after the last. */
struct repo_subject *repo_subject_at(size_t index);
json_t *repo_job(const struct repo_subject *s);
/* "the store" or "group NAME"; valid until the next call. */
const char *repo_label(const char *name);
void repo_put_state(struct buf *sql, const char *name, json_t *state);
void repo_put_tickets(struct buf *sql, const struct repo_subject *s);
/* Whether a job reads the subject's backups. Readers take no locks, so nothing may be pruned meanwhile. */
bool repo_is_being_read(const struct repo_subject *source);
/* The subject whose repository its job uses. */
const char *repo_source(const struct repo_subject *s);
/* Ends a run of the subject that may be unfinished. */
void repo_abandon(struct repo_subject *s, struct repo_run *r);

void repo_begin(const json_t *records);
void repo_tick(void);

#endif
