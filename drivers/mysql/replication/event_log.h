/* An applier disables the scheduled events that it creates or alters (events.h). A recovery has no primary to ask for their
 * status, so it follows that through the logged statements. */
#ifndef DRIVERS_MYSQL_REPLICATION_EVENT_LOG_H
#define DRIVERS_MYSQL_REPLICATION_EVENT_LOG_H

#include "drivers/mysql/replication/statement.h"
#include "drivers/mysql/server/state.h"

/* Set conn, and statuses to an empty object. */
struct event_log {
	MYSQL *conn;      /* to the server that recovers */
	json_t *statuses; /* {DATABASE: {EVENT: STATUS}}, with names that the server has normalized */
};

/* Before the replay: take the statuses that the server has. */
int event_log_begin(struct event_log *log, struct err *e) MUST_USE;

/* For a statement that succeeded and ends its transaction, as DDL does. */
int event_log_follow(struct event_log *log, const struct statement *statement, struct err *e) MUST_USE;

/* After the replay: record the statuses in the server's data directory, for its promotion. */
int event_log_save(const struct event_log *log, const char *data_dir, struct err *e) MUST_USE;

#endif
