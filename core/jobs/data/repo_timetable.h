/* When the regular base backups and drills are due. */
#ifndef JOBS_REPO_TIMETABLE_H
#define JOBS_REPO_TIMETABLE_H

#include "core/jobs/data/repo_subject.h"

/* kind: REPO_BACKUP or REPO_DRILL. The first drill is due within a day. */
bool repo_timetable_is_due(const struct repo_subject *s, enum repo_kind kind);

#endif
