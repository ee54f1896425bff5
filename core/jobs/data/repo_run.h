/* One order to the backup workers (drivers/backup/serve.h) on some nodes, and their answers. */
#ifndef JOBS_REPO_RUN_H
#define JOBS_REPO_RUN_H

#include "core/jobs/data/repo_context.h"
#include "core/jobs/runner/lanes.h"

struct repo_run {
	struct repo_context *context;
	char group[NAME_SIZE]; /* as the relay names it */
	enum task_lane lane;
	node_set nodes;
	struct backup_order *order; /* an adopted one has only its op */
	int64_t begun_ms;
	bool is_adopted, is_detached;

	/* Set by the effect `start`. */
	void *task; /* NULL: none is running */
	int64_t id;

	/* Set by the effect `poll`. */
	struct backup_answer *answers[MAX_NODES]; /* the last message of each worker; owned */
	int last_node;                            /* that sent one */
	node_set lost;                            /* their workers have ended, or they do not respond */
	int64_t progress_ms;                      /* of the last message that differed from the one before */
};

/* Ends the previous run, and sends the order, which is taken, to a new worker on each of the nodes. */
void repo_run_start(struct repo_run *r, struct repo_context *c, const char *group, enum task_lane lane, node_set nodes,
                    struct backup_order *order);
/* Takes over a worker that another controller has started in LANE_BACKUP_JOB. */
void repo_run_adopt(struct repo_run *r, struct repo_context *c, const char *group, int node, int64_t id, enum backup_op op);
/* STEP_DONE: all have succeeded. STEP_RETRY: a worker has gone. */
enum step_outcome repo_run_poll(struct repo_run *r, struct err *e);
/* The last message as of the last poll; an empty one if there is none. Borrowed until the next poll. */
const struct backup_answer *repo_run_answer(const struct repo_run *r);
/* When its workers last made progress; 0 if none runs. */
int64_t repo_run_progress_ms(const struct repo_run *r);
/* Does nothing if none runs. */
void repo_run_end(struct repo_run *r);

/* "" for NODE_NONE. */
const char *repo_node_name(const struct repo_context *c, int node);

#endif
