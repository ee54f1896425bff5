/* What the jobs in this directory know of the world, and how they act on it (ADR 0081). They have no clock, I/O or static
 * state, so the simulator runs the same code as mhad (core/backup/repo.c). Each controller has one context. */
#ifndef JOBS_REPO_CONTEXT_H
#define JOBS_REPO_CONTEXT_H

#include "core/config/config.h"
#include "core/control/control.h"
#include "core/ipc/backup_msg.h"
#include "core/jobs/runner/job.h"

struct repo_context;
struct repo_run;
struct repo_subject;

enum repo_mode {
	REPO_NOT_SET_UP,
	REPO_ON,
	REPO_STOPPED,
	REPO_READ_ONLY /* after a rebuild of the cluster */
};

/* All zero before `backup init`. The numbers are the backup policies of core/config/policy.c; 0 for "none". */
struct repo_settings {
	enum repo_mode mode;
	char token[BACKUP_TICKET_SIZE]; /* each `backup init` has another */
	int64_t keep_ms, interval_ms, log_interval_ms, drill_interval_ms, stall_limit_ms;
	int64_t minute, drill_minute; /* of the day, from 1 */
	int64_t weeks, months;
};

enum repo_report {
	REPO_LOG_INFO,
	REPO_LOG_WARNING,
	REPO_EVENT_INFO, /* events are stored with the subject's state */
	REPO_EVENT_WARNING
};

/* The jobs act in two more ways. They command the controller through `view`, and they count the changes of a subject's state
 * in its struct job_saving, so that the owner stores it. */
struct repo_effects {
	/* Finds or loads a subject (repo_jobs_load); group is NULL for the store. The group may have been removed. */
	struct repo_subject *(*subject)(struct repo_context *c, const char *group);
	/* Sets `repo`, `cluster` and `work_dir` of an order for the subject's repository. */
	void (*locate)(const struct repo_subject *s, struct backup_order *order);
	/* Starts a worker on each of r->nodes, which gets r->order, and sets r->task and r->id. With r->is_adopted, it takes
	 * over the worker r->id instead. */
	void (*start)(struct repo_run *r);
	/* Updates the members of r that describe its workers. */
	void (*poll)(struct repo_run *r);
	/* Frees r->task, and ends the workers unless r->is_detached. */
	void (*end)(struct repo_run *r);
	/* Stores repo_ticket_json(s), then calls repo_ticket_saved. */
	void (*save_tickets)(struct repo_subject *s, const char *newest);
	uint64_t (*random)(struct repo_context *c);
	/* What the local clock shows at this instant, as ms since its 1 January 1970. */
	int64_t (*local_ms)(int64_t wall_ms);
	void (*report)(struct repo_subject *s, enum repo_report kind, const char *text);
	/* Two steps of a restore: see core/backup/repo_config.h. */
	step_fn *copy_config, *extend_config;
};

/* The store's side of its own jobs: see repo_store.h and store_restore.h in core/backup. */
#define REPO_STORE_PAUSE_MS 60000 /* at most, between a dump of the store and the next one */

struct repo_store_effects {
	bool (*has_changed)(const struct repo_subject *s);
	int64_t (*waiting_ms)(const struct repo_subject *s); /* of the oldest change without a backup */
	step_fn *dump;
	void (*add_dump)(const struct repo_subject *s, struct backup_order *order);
	/* An attempt is over, and perhaps its job. */
	void (*release)(const struct repo_subject *s, bool has_ended);
	const struct job_step *restore_steps, *export_steps;
	const char *file; /* the name of the dump within a backup */
};

struct repo_context {
	const struct repo_effects *effects;
	const struct repo_store_effects *store; /* used only by calls for the store's subject */
	void *owner;

	/* The owner updates these before each call into this directory. */
	struct job_time time;
	struct ctl *view;
	const struct config *config; /* only the names and roles of its nodes are used */
	int self;
	bool is_controller; /* it may commit to the store */
	bool has_long_term; /* the store has the record of LONG_TERM_SCHEMA */
	struct repo_settings settings;
};

#endif
