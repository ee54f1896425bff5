/* Alerts: the controller compares rules of the store with its metrics, keeps what it finds in the store and tells it to the
 * sinks. */
#ifndef API_ALERTS_H
#define API_ALERTS_H

#include "core/run/control.h"

struct alerts;
struct alerts *alerts_new(struct control *c);
void alerts_free(struct alerts *a); /* not while it is telling */
bool alerts_is_telling(const struct alerts *a);
void alerts_tick(struct alerts *a, int64_t now_ms);
/* The firing alerts as of the last evaluation, for the status; returned. */
json_t *alerts_firing(const struct alerts *a);
/* Logs and records what alert_sinks_tell returned, which is taken. */
void alerts_report_missed(struct control *c, json_t *missed);

/* alert_sink.c. Alerts that begin or end, 32 at the most, to every sink of [[name, target, secret]]; blocks: in a worker
 * thread. command: what the target "command" stands for. Returned: a list of sentences, one for each sink that misses some. */
json_t *alert_sinks_tell(const struct config_hook *command, const json_t *sinks, const json_t *alerts);
uint64_t alert_sinks_dropped(void); /* notifications that a sink has missed since this process started */

/* alert_api.c */
void api_alerts(struct control *c, struct http_request *r);      /* GET /v1/alerts */
void api_alerts_rule(struct control *c, struct http_request *r); /* POST /v1/alerts/rule, {name, expression}: "" removes it */
void api_alerts_sink(struct control *c, struct http_request *r); /* POST /v1/alerts/sink, {name, target}: "" removes it */
void api_alerts_ack(struct control *c, struct http_request *r);  /* POST /v1/alerts/ack, {id} */

#endif
