/* How far a copy is, for the people who wait for it: while a verb copies, a thread beside it measures and tells the guard. */
#ifndef DRIVERS_METER_H
#define DRIVERS_METER_H

#include <stdint.h>

/* From now on the guard hears every second or so how much lies below dir, links followed, without what lies in directories
 * called `except` (NULL: none). total: what it will be, about; 0: not known. One at a time; both texts are borrowed. */
void meter_start(const char *dir, const char *except, uint64_t total);

/* Before the verb ends. */
void meter_stop(void);

#endif
