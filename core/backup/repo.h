/* Runs the jobs of core/jobs/data in mhad: reads their settings and inputs, and carries out their effects. */
#ifndef JOBS_REPO_H
#define JOBS_REPO_H

#include "core/jobs/data/repo_subject.h"
#include "core/jobs/job_rows.h"

#define REPO_ROW    "backup"
#define REPO_CHANGE "change" /* of the credentials: see repo_password.h */

/* These three update the jobs' inputs. As in the API and in stored rows, the name "" is the store. */
struct repo_context *repo_context(void);
struct repo_subject *repo_subject(const char *name);
/* The store for 0, then the groups; NULL after the last. */
struct repo_subject *repo_subject_at(size_t index);

void repo_put_state(struct buf *sql, const char *name, const struct repo_state *state);
/* upgrade_put_version for restore points. */
[[nodiscard]] int repo_put_points_version(struct buf *sql, struct err *e);

/* --- settings --- */

/* The stored row, of which the jobs see a struct repo_settings: "repository", "credentials", "token", "checked" (the subjects
 * that `backup init` has set up), "mode" (on, stopped or read_only) and the durations. NULL before `backup init`. */
json_t *repo_settings(void);
/* Those of the cluster whose store was restored here, until `backup init`; else NULL. */
const json_t *repo_former_settings(void);
/* ERR_REFUSED with the reason if there are no usable settings. */
[[nodiscard]] int repo_require(struct err *e);
/* The backup policies of core/config/policy.c, as they were written. Returned: json_decref. */
json_t *repo_durations(void);
bool repo_has_long_term(const json_t *settings); /* weekly or monthly backups */
/* Appends the statement that stores the settings. They take effect with leader_refresh. */
[[nodiscard]] int repo_put_settings(struct buf *sql, json_t *settings, struct err *e);
/* Marks the former settings as stopped. They remain the other cluster's, so this one does not use its repository. */
void repo_put_former_stopped(struct buf *sql);

void repo_tick(void);
void repo_begin(const json_t *records);

#endif
