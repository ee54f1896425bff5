#include "drivers/pgbase/check/unlogged.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>

#define LIMIT_MS 4000 /* no further table is read after so long */

/* A limit of -2 marks a database that is being dropped. */
static const char databases_sql[] =
        "SELECT oid, datname, datallowconn FROM pg_catalog.pg_database WHERE datconnlimit <> -2 ORDER BY 2";

/* The name, the statement that returns a row if there is data, and whether a transaction is changing the relation. */
static const char relations_sql[] =
        "SELECT concat(nspname, '.', relname), concat('SELECT 1 FROM ONLY ', quote_ident(nspname), '.', quote_ident(relname), "
        "CASE relkind WHEN 'S' THEN ' WHERE is_called' ELSE ' LIMIT 1' END), c.oid IN (SELECT relation FROM "
        "pg_catalog.pg_locks "
        "l, pg_catalog.pg_database d WHERE l.database = d.oid AND datname = current_database() AND mode IN "
        "('RowExclusiveLock', 'AccessExclusiveLock')) FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = "
        "relnamespace WHERE relpersistence = 'u' AND c.oid >= 16384 AND relkind IN ('r', 'S') ORDER BY 1";

struct search {
	struct local_data *found;
	int64_t until_ms;
	bool is_full; /* no more names fit */
};

static void add(struct search *s, const char *database, const char *relation)
{
	char name[200];

	snprintf(name, sizeof name, "%s.%s", database, relation);
	s->found->kinds |= LOCAL_UNLOGGED;
	s->is_full = !local_data_add_name(s->found->tables, sizeof s->found->tables, name);
}

/* Every unlogged relation has an init fork, so the other databases need no session. */
static int list_init_forks(const struct driver_ctx *ctx, glob_t *ret, struct err *e)
{
	static const char *const patterns[] = {"base/*/*_init", "pg_tblspc/*/PG_*/*/*_init"};
	AUTO(buf_done) struct buf pattern = {};

	for (int i = 0; i < 2; i++) {
		buf_clear(&pattern);
		for (const char *at = ctx->inst->data_dir; *at != '\0'; at++)
			buf_printf(&pattern, "%s%c", strchr("*?[\\", *at) != nullptr ? "\\" : "", *at);
		buf_printf(&pattern, "/%s", patterns[i]);
		int result = glob(pattern.data, GLOB_NOSORT | (ret->gl_pathc > 0 ? GLOB_APPEND : 0), nullptr, ret);
		if (result != 0 && result != GLOB_NOMATCH)
			return err_set(e, ERR_IO, "could not list \"%s\"", pattern.data);
	}
	return ERR_OK;
}

static bool has_init_fork(const glob_t *forks, const char *database_oid)
{
	char dir[16];

	snprintf(dir, sizeof dir, "/%s/", database_oid);
	for (size_t i = 0; i < forks->gl_pathc; i++) {
		const char *end = strrchr(forks->gl_pathv[i], '/') + 1;

		if (strncmp(end - strlen(dir), dir, strlen(dir)) == 0)
			return true;
	}
	return false;
}

/* A relation that is being changed, or that shows neither a row nor its end in time, is not known to be empty. */
static int search_relations(struct search *s, PGconn *conn, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_run(conn, relations_sql, INSPECT_LIMIT_MS, &r, e));
	TRY(pg_run(conn, "SET statement_timeout = 500", INSPECT_LIMIT_MS, nullptr, e));
	for (int i = 0; !s->is_full && i < PQntuples(r); i++) {
		AUTO(PQclear_local) PGresult *rows = nullptr;

		if (clock_now_ms() > s->until_ms)
			return err_set(e, ERR_TIMEOUT, "reading the unlogged tables takes too long");
		if (!pg_is_true(PQgetvalue(r, i, 2))) {
			int rc = pg_run(conn, PQgetvalue(r, i, 1), INSPECT_LIMIT_MS, &rows, e);

			if (rc != ERR_SQL)
				TRY(rc);
		}
		if (rows == nullptr || PQntuples(rows) > 0)
			add(s, PQdb(conn), PQgetvalue(r, i, 0));
	}
	return ERR_OK;
}

static int search_database(struct search *s, struct driver_ctx *ctx, const struct pg_inspect_dialect *d, const char *name,
                           struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_require_unlocked(ctx, d, name, e));
	TRY(d->connect(ctx, name, INSPECT_LIMIT_MS, &conn, e));
	return search_relations(s, conn, e);
}

int pg_find_unlogged(struct driver_ctx *ctx, const struct pg_inspect_dialect *d, struct local_data *ret, struct err *e)
{
	struct search s = {.found = ret, .until_ms = clock_now_ms() + LIMIT_MS};
	AUTO(globfree) glob_t forks = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(list_init_forks(ctx, &forks, e));
	if (forks.gl_pathc == 0)
		return ERR_OK;
	TRY(d->query(ctx, databases_sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; !s.is_full && i < PQntuples(r); i++) {
		if (!has_init_fork(&forks, PQgetvalue(r, i, 0)))
			continue;
		if (pg_is_true(PQgetvalue(r, i, 2)))
			TRY(search_database(&s, ctx, d, PQgetvalue(r, i, 1), e));
		else
			add(&s, PQgetvalue(r, i, 1), "*");
	}
	return ERR_OK;
}
