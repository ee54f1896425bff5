/* Failovers and critical events become alerts. The store records how far that has come, so a new leader misses none. Such an
 * alert is resolved when it has been sent and its group has no operation in progress. */
#ifndef TELEMETRY_ALERT_EVENTS_H
#define TELEMETRY_ALERT_EVENTS_H

#include <jansson.h>

/* A condition on a row of the table alert. No metric has this label. */
#define ALERT_IS_EVENT "labels GLOB '*event=*'"

#define ALERT_EVENTS_ROW  "alert_events" /* a policy row: the last event that was looked at */
#define ALERT_EVENTS_SEEN "(SELECT CAST(value AS INTEGER) FROM policy WHERE name = '" ALERT_EVENTS_ROW "')"
#define ALERT_EVENT_IS_OVER                                                                                                    \
	"ended_at = 0 AND " ALERT_IS_EVENT " AND told > 0 AND commanded > 0 AND NOT EXISTS "                                   \
	"(SELECT 1 FROM db_group g WHERE g.operation <> 0 AND instr(labels, 'group=' || g.name || ',') = 1)"

/* An SQL expression for the argument of alert_events_write. Without a sink there is nothing to send. */
#define ALERT_EVENTS_SQL                                                                                                       \
	"json_object('seen', " ALERT_EVENTS_SEEN ", 'newest', (SELECT max(id) FROM event), "                                   \
	"'over', (SELECT count(*) FROM alert WHERE " ALERT_EVENT_IS_OVER "), "                                                 \
	"'new', (SELECT json_group_array(json_object('id', id, 'at', at, 'group', group_name, 'kind', kind, "                  \
	"'severity', severity, 'text', text)) FROM (SELECT * FROM event WHERE id > " ALERT_EVENTS_SEEN " AND "                 \
	"(kind = 'failover' OR severity = 'critical') AND EXISTS (SELECT 1 FROM secret_alert_sink) ORDER BY id LIMIT 32)))"

void alert_events_write(const json_t *state);

#endif
