/* The controller's decisions on their way to the store. */
#ifndef LEADER_DECISIONS_H
#define LEADER_DECISIONS_H

#include "core/control/control.h"

void decisions_add(const struct commit *k); /* committed with others of this turn of the loop */
void decisions_flush(void);                 /* now */
/* Records a warning event; group is "" if it concerns the whole cluster. */
void decisions_warn(const char *group, const char *text);

#endif
