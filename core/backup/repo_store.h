/* Writes the files of a store backup for the repository, and notices when another one is needed. */
#ifndef JOBS_REPO_STORE_H
#define JOBS_REPO_STORE_H

#include "core/backup/repo.h"

/* In the background. */
void repo_store_remove_files(void);

step_fn repo_store_dump;

/* Looks for changes, once per log_interval. */
void repo_store_watch(const struct repo_context *c);
/* Whether the store has changed since the last dump began, and the pause after that dump is over. */
bool repo_store_has_changed(const struct repo_subject *s);
/* The age of the oldest change that the repository lacks; 0: there is none. */
int64_t repo_store_waiting_ms(const struct repo_subject *s);
/* The last dump is in the repository. */
void repo_store_note_saved(void);
/* Completes the order that puts those files into the repository. */
void repo_store_add_dump(const struct repo_subject *s, struct backup_order *order);
void repo_store_note_change(void);

#endif
