#include "drivers/pgbase/server/wraparound.h"

#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"

#include <stdio.h>
#include <stdlib.h>

#define QUERY_LIMIT_MS 2000
#define STOP_AGE       (INT32_MAX - 3000000)
#define WARN_AGE_MIN   1000000000
#define WARN_AGE_MAX   2050000000
#define VACUUM_AGE     300000000 /* what a forced autovacuum may take before it counts as late */

/* A row for each kind of ID. There are 2^32 multixact members, 52352 in a file of 8 kB pages, and autovacuum begins at half
 * of them; they are scaled to 2^31. Version 19 has no such limit, and longer file names, which are not counted.
 * VACUUM ignores a database whose DROP was interrupted. */
static const char ages_sql[] =
        "WITH d AS (SELECT * FROM pg_database WHERE datconnlimit <> -2)"
        " (SELECT 'transaction IDs', age(datfrozenxid), current_setting('autovacuum_freeze_max_age'), datname"
        " FROM d ORDER BY 2 DESC LIMIT 1) UNION ALL"
        " (SELECT 'multixact IDs', mxid_age(datminmxid), current_setting('autovacuum_multixact_freeze_max_age'), datname"
        " FROM d ORDER BY 2 DESC LIMIT 1) UNION ALL"
        " (SELECT 'multixact members', (SELECT count(*) FROM pg_ls_dir('pg_multixact/members') f WHERE length(f) <= 5)"
        " * 26176 * current_setting('block_size')::int / 8192, '1300000000', datname"
        " FROM d ORDER BY mxid_age(datminmxid) DESC LIMIT 1)";

enum column { C_KIND, C_AGE, C_FREEZE_AGE, C_DATABASE };

/* The oldest of those that VACUUM would notice. Every snapshot shows the oldest open transaction, so its owner wins a tie. */
static const char holder_sql[] =
        "SELECT 'VACUUM is held back by ' || what FROM ("
        "SELECT format('replication slot \"%s\"', slot_name), greatest(age(xmin), age(catalog_xmin)), 2"
        " FROM pg_replication_slots"
        " UNION ALL SELECT format('prepared transaction %L', gid), age(transaction), 1 FROM pg_prepared_xacts"
        " UNION ALL SELECT CASE backend_type WHEN 'walsender' THEN format('the feedback of replica \"%s\"', application_name)"
        " ELSE format('session %s of user %s', pid, usename) END, greatest(age(backend_xid), age(backend_xmin)),"
        " CASE WHEN age(backend_xid) >= coalesce(age(backend_xmin), 0) THEN 1 ELSE 3 END FROM pg_stat_activity"
        " WHERE pid <> pg_backend_pid() AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)"
        " UNION ALL SELECT 'autovacuum = off', NULL, 4 WHERE NOT current_setting('autovacuum')::bool"
        ") h (what, held, tie) WHERE held > current_setting('vacuum_freeze_min_age')::int OR tie = 4"
        " ORDER BY held DESC NULLS LAST, tie LIMIT 1";

static int64_t number_at(const PGresult *r, int row, enum column column)
{
	return strtoll(PQgetvalue(r, row, (int)column), NULL, 10);
}

static bool is_late(int64_t age, int64_t freeze_age)
{
	return age >= WARN_AGE_MAX || (age >= WARN_AGE_MIN && age >= freeze_age + VACUUM_AGE);
}

static void describe(struct driver_ctx *ctx, const PGresult *r, int row, struct observed_service *ret)
{
	const char *kind = PQgetvalue(r, row, C_KIND);
	int64_t age = number_at(r, row, C_AGE);
	char holder[112];

	if (pg_query_text(ctx, holder_sql, holder, sizeof holder, NULL) != ERR_OK || holder[0] == '\0')
		snprintf(holder, sizeof holder, "run VACUUM in database \"%s\"", PQgetvalue(r, row, C_DATABASE));
	findings_set(&ret->findings, HEALTH_WRAPAROUND, "%d%% of the %.20s before wraparound are used: %s",
	             (int)(age * 100 / STOP_AGE), kind, holder);
	if (age >= STOP_AGE)
		snprintf(ret->write_error, sizeof ret->write_error, "its %.20s are exhausted: %s", kind, holder);
}

void pg_wraparound_observe(struct driver_ctx *ctx, struct observed_service *ret)
{
	struct pg *pg = pg_of(ctx);
	int64_t worst = 0;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg->xid_age.is_fresh) {
		ret->xid_age = pg->xid_age.value;
		return;
	}
	if (pg_query(ctx, ages_sql, QUERY_LIMIT_MS, &r, NULL) != ERR_OK)
		return;
	ret->xid_age = (uint32_t)number_at(r, 0, C_AGE);
	for (int row = 0; row < PQntuples(r); row++) {
		int64_t age = number_at(r, row, C_AGE);

		if (age <= worst || !is_late(age, number_at(r, row, C_FREEZE_AGE)))
			continue;
		worst = age;
		describe(ctx, r, row, ret);
	}
	/* The warning comes millions of IDs before the end, so only an alarming age is read in every round. */
	pg->xid_age.is_fresh = worst == 0;
	pg->xid_age.value = ret->xid_age;
}

int pg_wraparound_keep(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] =
	        "SELECT slot_name, pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_type = 'physical'"
	        " AND slot_name ^@ 'mha_' AND NOT active AND greatest(age(xmin), age(catalog_xmin)) >"
	        " greatest(current_setting('autovacuum_freeze_max_age')::int, 200000000) LIMIT 1";
	char slot[PG_SLOT_SIZE];

	pg_of(ctx)->xid_age.is_fresh = false;
	TRY(pg_query_text(ctx, sql, slot, sizeof slot, e));
	if (slot[0] != '\0')
		driver_note(ctx, ERR_EXISTS, "dropped the unused replication slot \"%s\", which kept VACUUM from freezing",
		            slot);
	return ERR_OK;
}
