/* One text on the applications' database, config. It has a session of its own, because it may wait for an application's
 * transaction, and no decision may wait behind it. */
#ifndef RECORDS_CONFIG_QUERY_H
#define RECORDS_CONFIG_QUERY_H

#include "core/records/store_session.h"

/* As store_session_query(). sql is copied. */
void config_query(const char *sql, int limit_ms, store_cb cb, void *arg);

#endif
