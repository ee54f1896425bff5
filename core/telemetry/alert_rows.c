#include "core/telemetry/alert_rows.h"

#include "core/records/sql.h"

void alert_rows_open(struct buf *sql, const struct alert_row *a)
{
	sql_add(sql,
	        "INSERT INTO alert (rule, labels, severity, value, started_at) SELECT ?, ?, ?, ? + 0.0, ? WHERE NOT EXISTS "
	        "(SELECT 1 FROM alert WHERE rule = ? AND labels = ? AND ended_at = 0);",
	        a->rule, a->labels, a->severity, a->value, a->started_ms, a->rule, a->labels);
	sql_add(sql,
	        "INSERT OR REPLACE INTO policy (name, value) SELECT 'alert:' || id, ? FROM alert "
	        "WHERE rule = ? AND labels = ? AND ended_at = 0;",
	        a->text, a->rule, a->labels);
}

/* The API lists 100 alerts. The leader keeps all policy rows in memory, so older ones lose their sentences. */
void alert_rows_prune(struct buf *sql)
{
	buf_puts(sql, "DELETE FROM alert WHERE id <= (SELECT max(id) FROM alert) - 1000 AND ended_at > 0;"
	              "DELETE FROM policy WHERE name GLOB 'alert:*' AND name NOT IN (SELECT 'alert:' || id FROM alert "
	              "WHERE min(told, commanded) < 2 OR id > (SELECT max(id) FROM alert) - 100);");
}
