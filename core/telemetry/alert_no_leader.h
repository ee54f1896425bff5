/* The one alert that no leader can send. A node that has had no leader for as long as the rule says reads the rule and the
 * sinks from its own copy of the store and notifies them itself. Nothing is recorded: the store accepts no writes. */
#ifndef API_ALERT_NO_LEADER_H
#define API_ALERT_NO_LEADER_H

#include <jansson.h>
#include <stdint.h>

/* Starts as zeros. */
struct no_leader_alert {
	int64_t since_ms; /* without a leader; 0: there is one */
	int64_t next_ms;
	bool is_reading;
	json_t *alert; /* firing; NULL: it is not */
	json_t *sinks;
};

void no_leader_alert_tick(struct no_leader_alert *a, int64_t now_ms);
void no_leader_alert_done(struct no_leader_alert *a);

#endif
