#include "core/records/records.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/node/node.h"

#include <inttypes.h>
#include <stdio.h>

#define READ_MS  5000
#define LEASE_MS 2000

static struct store_session *session, *lease, *ledger, *status;

static void named_lost(void *name, const char *reason)
{
	log_debug("store", "lost the %s session: %s", (const char *)name, reason);
}

void records_start(const struct store_handlers *h, void (*lease_connected)(void *arg))
{
	lease = store_session_new(this_node->loop, this_node->config, "mha",
	                          &(struct store_handlers){"lease", lease_connected, named_lost, NULL, NULL});
	session = store_session_new(this_node->loop, this_node->config, "mha", h);
	ledger = store_session_new(this_node->loop, this_node->config, "mha",
	                           &(struct store_handlers){.arg = "ledger", .disconnected = named_lost});
	status = store_session_new(this_node->loop, this_node->config, "mha",
	                           &(struct store_handlers){.arg = "status", .disconnected = named_lost});
}

void records_stop(void)
{
	store_session_close(session);
	store_session_close(lease);
}

void records_query(const char *sql, int limit_ms, store_cb cb, void *arg)
{
	store_session_query(session, sql, limit_ms, cb, arg);
}

bool records_is_connected(void)
{
	return store_session_is_connected(session);
}

bool records_is_busy(void)
{
	return store_session_is_busy(session);
}

uint64_t records_unknowns(void)
{
	return store_session_unknowns(session);
}

void records_set_lease(uint64_t generation, int64_t deadline_ms, store_cb cb, void *arg)
{
	char value[48];

	snprintf(value, sizeof value, "%" PRIu64 " %" PRId64, generation, deadline_ms * CLOCK_NS_PER_MS);
	store_session_query(lease, sql_bind("SET mha.lease = ?", value), LEASE_MS, cb, arg);
}

static void renewed_cb(void *, const struct store_answer *got)
{
	if (got->outcome == STORE_DONE)
		store_session_extend(session);
}

void records_renew_lease(uint64_t generation, int64_t deadline_ms)
{
	records_set_lease(generation, deadline_ms, renewed_cb, NULL);
}

void records_show_node(store_cb cb, void *arg)
{
	store_session_query(status, "SHOW mha.node", READ_MS, cb, arg);
}

bool records_can_show_node(void)
{
	return store_session_is_connected(status);
}

pid_t records_server(void)
{
	return store_session_server(lease);
}

void records_look(const char *sql, int limit_ms, store_cb cb, void *arg)
{
	store_session_query(ledger, sql, limit_ms, cb, arg);
}

bool records_can_look(void)
{
	return store_session_is_connected(ledger);
}

void records_look_local(const char *sql, store_cb cb, void *arg)
{
	records_look("SET mha.read_consistency = 'stale'", READ_MS, NULL, NULL);
	records_look(sql, READ_MS, cb, arg);
	records_look("SET mha.read_consistency = 'linearizable'", READ_MS, NULL, NULL);
}

int64_t records_number(const PGresult *res, int row, int column)
{
	return strtoll(PQgetvalue(res, row, column), NULL, 10);
}

const char *records_column(const PGresult *res, const char *name)
{
	int number = PQfnumber(res, name);

	return number >= 0 ? PQgetvalue(res, 0, number) : "";
}

json_t *records_value(const struct store_answer *got)
{
	return store_has_row(got) ? json_loads(PQgetvalue(got->res, 0, 0), 0, NULL) : NULL;
}
