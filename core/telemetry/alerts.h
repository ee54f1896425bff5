/* Alerts: the controller compares rules of the store with its metrics, keeps what it finds in the store and tells it to the
 * sinks. */
#ifndef API_ALERTS_H
#define API_ALERTS_H

#include "core/config/config.h"

#include <jansson.h>

void alerts_start(void); /* from an empty state; not while it is telling */
bool alerts_is_telling(void);
void alerts_tick(void);
/* The firing alerts as of the last evaluation, for the status; returned. */
json_t *alerts_firing(void);
/* Rows [name, target, secret] as alert_sinks_tell takes them; returned. Those that cannot be decrypted are reported instead. */
json_t *alert_sinks_decrypt(const json_t *rows);
/* The same for one row, which is appended to sinks. */
int alert_sink_decrypt(const json_t *row, json_t *sinks, struct err *e) MUST_USE;
/* Logs and records what alert_sinks_tell returned, which is taken. */
void alert_sinks_report(json_t *missed);

/* alert_sink.c. Alerts that begin or end, 32 at the most, to every sink of [[name, target, secret]]; blocks: in a worker
 * thread. command: what the target "command" stands for. Returned: a list of sentences, one for each sink that misses some. */
json_t *alert_sinks_tell(const struct config_hook *command, const json_t *sinks, const json_t *alerts);
/* One attempt to send the alert to one such sink, and then its resolution. Blocks too. */
int alert_sink_test(const struct config_hook *command, const json_t *sink, const json_t *alert, struct err *e) MUST_USE;
uint64_t alert_sinks_dropped(void); /* notifications that a sink has missed since this process started */

#endif
