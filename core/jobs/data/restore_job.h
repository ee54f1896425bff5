/* The decisions of a restore, for mhad and the simulator. Their job types (job.h) call:
 *
 *   check        restore_job_check
 *   steps        restore_job_choose; their own, which stages `copy` on `node`; restore_job_store;
 *                restore_job_switch, with STEP_CHECKPOINT and RESTORE_SWITCH_MS
 *   retry, end   restore_job_release
 *
 * The next controller resumes at the checkpoint if is_staged was stored. */
#ifndef JOBS_RESTORE_JOB_H
#define JOBS_RESTORE_JOB_H

#include "core/control/control.h"
#include "core/jobs/runner/job.h"

#define RESTORE_SWITCH_MS 3600000 /* the controller's own limits come first */

/* Stored with the job's record. */
struct restore_job {
	char group[NAME_SIZE];
	int wanted_node; /* NODE_NONE: any */
	int node;
	enum copy_origin origin; /* with COPY_KEPT, the owner sets `node` before restore_job_choose */
	uint64_t copy;           /* 0: no node is chosen, or an earlier release has switched */
	bool is_staged;          /* the controller may have been asked to switch to the copy */
	bool is_switched;        /* the copy has become the group's data */
	node_set unable;         /* they lacked space or programs; not stored */
	uint64_t seen;           /* changes while the switch advances; need not be stored */
};

/* The wanted node; else the primary's if it is online; else one that a failover could choose. NODE_NONE sets e. */
int restore_job_find_node(const struct ctl *c, const char *group, int wanted_node, int64_t now_ms, struct err *e);

/* The online nodes that may become the primary: the wanted one, or else the primary's and those that a failover could choose.
 */
node_set restore_job_permitted_nodes(const struct restore_job *r, const struct ctl *c, int64_t now_ms);
/* The chosen node has failed for lack of space or programs. True: the next attempt can choose another. */
bool restore_job_pass_over(struct restore_job *r, const struct ctl *c, int64_t now_ms);

enum step_outcome restore_job_check(const struct restore_job *r, const struct job *j, const struct ctl *c, struct err *e);
enum step_outcome restore_job_choose(struct restore_job *r, struct job *j, const struct ctl *c, struct err *e);
enum step_outcome restore_job_store(struct restore_job *r, struct job *j);
enum step_outcome restore_job_switch(struct restore_job *r, struct job *j, struct ctl *c, struct err *e);

/* Whether job_end may cancel the job. As any result, the cancellation counts once it is stored. */
bool restore_job_can_cancel(const struct restore_job *r, const struct ctl *c);
/* Withdraws and forgets the copy, unless it has become the group's data. */
void restore_job_release(struct restore_job *r, struct job *j, struct ctl *c);

#endif
