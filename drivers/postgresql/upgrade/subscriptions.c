#include "drivers/postgresql/upgrade/subscriptions.h"

#include "core/base/try.h"
#include "drivers/pgbase/server/state.h"

#include <string.h>

#define HERE "subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())"

/* pg_upgrade keeps the OIDs of tables. The positions are the publisher's, so they stay valid. */
static const char state_sql[] =
        "SELECT (SELECT min(subname::text) FROM pg_subscription s JOIN pg_subscription_rel ON srsubid = s.oid "
        "WHERE srsubstate NOT IN ('i', 'r')), string_agg(format('%s WHERE subname = %L AND " HERE ";', action, subname), '') "
        "FROM pg_subscription s, LATERAL ("
        "SELECT format('INSERT INTO pg_subscription_rel (srsubid, srrelid, srsubstate, srsublsn) "
        "SELECT oid, %L, %L, %L FROM pg_subscription', srrelid, srsubstate, srsublsn) "
        "FROM pg_subscription_rel WHERE srsubid = s.oid UNION ALL "
        "SELECT format('SELECT pg_replication_origin_advance(''pg_'' || oid, %L) FROM pg_subscription', remote_lsn) "
        "FROM pg_replication_origin_status WHERE external_id = 'pg_' || s.oid UNION ALL "
        "SELECT 'UPDATE pg_subscription SET subenabled = true' WHERE subenabled) a (action) WHERE " HERE;

static int read_database(struct driver_ctx *server, const char *database, struct buf *state, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(upgrade_query(server, database, state_sql, &r, e));
	if (!PQgetisnull(r, 0, 0))
		return err_set(e, ERR_REFUSED,
		               "subscription \"%s\" in database \"%s\" is still copying a table: let it finish, or drop it",
		               PQgetvalue(r, 0, 0), database);
	if (!PQgetisnull(r, 0, 1)) {
		buf_add(state, database, strlen(database) + 1);
		buf_add(state, PQgetvalue(r, 0, 1), (size_t)PQgetlength(r, 0, 1) + 1);
	}
	return ERR_OK;
}

int upgrade_subscriptions_read(struct driver_ctx *server, struct buf *state, struct err *e)
{
	static const char sql[] = "SELECT datname FROM pg_database WHERE oid IN (SELECT subdbid FROM pg_subscription)";
	AUTO(PQclear_local) PGresult *databases = nullptr;

	TRY(upgrade_query(server, "template1", sql, &databases, e));
	for (int i = 0; i < PQntuples(databases); i++)
		TRY(read_database(server, PQgetvalue(databases, i, 0), state, e));
	return ERR_OK;
}

int upgrade_subscriptions_check(struct driver_ctx *server, struct err *e)
{
	AUTO(buf_done) struct buf state = {};

	return upgrade_subscriptions_read(server, &state, e);
}

static int write_databases(struct driver_ctx *server, const struct buf *state, struct err *e)
{
	for (const char *database = state->data; database < state->data + state->len;) {
		const char *sql = database + strlen(database) + 1;

		TRY(upgrade_query(server, database, sql, NULL, e));
		database = sql + strlen(sql) + 1;
	}
	return ERR_OK;
}

int upgrade_subscriptions_write(const struct upgrade *u, const struct buf *state, struct err *e)
{
	struct upgrade_server s;

	if (state->len == 0)
		return ERR_OK;
	TRY(upgrade_server_start(u, u->copy, &s, e));
	int rc = write_databases(&s.ctx, state, e);
	return upgrade_server_stop(&s, rc, e);
}
