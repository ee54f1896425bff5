/* The rows of the table alert. Schema 13 has no column for an alert's sentence, so that is a row of the table policy. */
#ifndef TELEMETRY_ALERT_ROWS_H
#define TELEMETRY_ALERT_ROWS_H

#include "core/base/str.h"

/* A row of the table as the API shows it, given an expression for the time of its resolution. */
#define ALERT_JSON(ended_at)                                                                                                   \
	"json_object('id', id, 'rule', rule, 'labels', labels, 'severity', severity, 'value', value, "                         \
	"'state', iif(" ended_at " > 0, 'over', 'firing'), 'started_ms', started_at, 'ended_ms', " ended_at ", "               \
	"'acked_by', acked_by, 'text', coalesce((SELECT p.value FROM policy p WHERE p.name = 'alert:' || id), ''))"

/* The alerts that a SELECT of whole rows returns. */
#define ALERTS_JSON(rows) "(SELECT json_group_array(" ALERT_JSON("ended_at") ") FROM (" rows "))"

/* The condition that a row of secret_alert_sink is held back. It was inherited from the backups of a cluster that may still
 * run, and the policy row's value is their repository. */
#define SINK_HOLD    "sink_hold:"
#define SINK_IS_HELD "('" SINK_HOLD "' || name IN (SELECT p.name FROM policy p))"

struct alert_row {
	const char *rule, *labels, *severity, *text;
	double value;
	int64_t started_ms;
};

/* Appends the statements that open the alert, unless it is open already. */
void alert_rows_open(struct buf *sql, const struct alert_row *a);

/* Appends those that delete old alerts and their sentences. */
void alert_rows_prune(struct buf *sql);

#endif
