/* What this node keeps on disk for when the store cannot be asked: the newest voter set that it has known, and the failsafe
 * setting of each group. */
#ifndef HOST_SAVED_STATE_H
#define HOST_SAVED_STATE_H

#include "core/control/model/report.h"

void saved_voters_load(void);        /* into the agent */
void saved_voters_save(void);        /* the agent's; a failure is logged */
bool saved_voters_are_current(void); /* otherwise this node does not vote */
enum failsafe saved_failsafe_load(const char *group);
void saved_failsafe_save(const char *group, enum failsafe f);
void saved_state_retry(void); /* repeats the writes that failed */

#endif
