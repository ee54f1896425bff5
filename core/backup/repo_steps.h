/* The steps of backups and drills, some of which restores share. Their owner is a struct repo_subject. */
#ifndef BACKUP_REPO_STEPS_H
#define BACKUP_REPO_STEPS_H

#include "core/backup/repo.h"

#define REPO_REPEAT_MS 3600000 /* within which a restore to the same target repeats the previous one */
#define REPO_WAIT_MS   120000  /* for a node, and for what a job can do without */

extern const struct job_step repo_store_steps[], repo_backup_steps[], repo_drill_steps[];

/* Starts s->run. Returns its order, which can be completed until the next tick. */
json_t *repo_steps_start(struct repo_subject *s, const char *op, node_set nodes);
/* Polls it, and takes its progress and results into the job. */
enum step_outcome repo_steps_follow(struct repo_subject *s, struct err *e);
/* Adds a warning to the result of the job. */
void repo_steps_warn(struct repo_subject *s, const char *text);

step_fn repo_steps_await_quiet, repo_steps_try_to_ship, repo_steps_list, repo_steps_protect, repo_steps_confirm_protection;

#endif
