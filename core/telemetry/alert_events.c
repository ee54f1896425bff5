#include "core/telemetry/alert_events.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/records/policy_rows.h"
#include "core/records/records.h"
#include "core/telemetry/alert_rows.h"

#include <stdio.h>
#include <string.h>

#define WRITE_MS 5000

static void open_alert(struct buf *sql, const json_t *event)
{
	const char *group = object_text(event, "group");
	char labels[96];
	struct alert_row a = {.rule = "critical-event",
	                      .labels = labels,
	                      .severity = object_text(event, "severity"),
	                      .text = object_text(event, "text"),
	                      .value = 1,
	                      .started_ms = object_number(event, "at")};

	if (strcmp(object_text(event, "kind"), "failover") == 0)
		a.rule = "failover";
	if (group[0] != '\0')
		snprintf(labels, sizeof labels, "group=%s,event=%" JSON_INTEGER_FORMAT, group, object_number(event, "id"));
	else
		snprintf(labels, sizeof labels, "event=%" JSON_INTEGER_FORMAT, object_number(event, "id"));
	alert_rows_open(sql, &a);
}

void alert_events_write(const json_t *state)
{
	const json_t *events = json_object_get(state, "new");
	json_int_t seen = object_number(state, "newest");
	struct buf sql = {0};

	if (seen == object_number(state, "seen") && object_number(state, "over") == 0)
		return;
	sql_add(&sql, "UPDATE alert SET ended_at = max(?, 1) WHERE " ALERT_EVENT_IS_OVER ";", clock_wall_ms());
	for (size_t i = 0; i < json_array_size(events); i++) {
		open_alert(&sql, json_array_get(events, i));
		seen = object_number(json_array_get(events, i), "id");
	}
	if (json_array_size(events) > 0)
		alert_rows_prune(&sql);
	policy_put(&sql, ALERT_EVENTS_ROW, "%" JSON_INTEGER_FORMAT, seen);
	records_look(sql.data, WRITE_MS, NULL, NULL);
	buf_done(&sql);
}
