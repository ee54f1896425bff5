/* Writes the files of a store backup for the repository, and notices when another one is needed. */
#ifndef JOBS_REPO_STORE_H
#define JOBS_REPO_STORE_H

#include "core/backup/repo.h"

/* In the background. */
void repo_store_remove_files(void);

step_fn repo_store_dump;

/* Whether the store has changed since the last dump began. Checks once per log_interval. */
bool repo_store_has_changed(const struct repo_subject *s);
/* Completes the order that puts those files into the repository. */
void repo_store_add_dump(const struct repo_subject *s, struct backup_order *order);
void repo_store_note_change(void);

#endif
