/* Alerts: the controller compares rules of the store with its metrics, keeps what it finds in the store and tells it to the
 * sinks. */
#ifndef API_ALERTS_H
#define API_ALERTS_H

#include <jansson.h>

void alerts_start(void); /* from an empty state */
void alerts_tick(void);
/* The firing alerts as of the last evaluation, for the status; returned. */
json_t *alerts_firing(void);

#endif
