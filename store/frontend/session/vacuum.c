#include "store/frontend/session/vacuum.h"

#include "store/frontend/session/session.h"
#include "store/shim/size_limit.h"

#include <string.h>

static void vacuumed_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct sqlerr e;

	if (!r->is_last)
		return;
	s->op.work = NULL;
	if (r->error == NULL) {
		exec_succeed(s);
		return;
	}
	e = *r->error;
	if (strcmp(e.sqlstate, "54000") == 0) {
		sqlerr_set(&e, "54000", "VACUUM rewrites all remaining data, which exceeds the transaction limit of %d MB",
		           SIZE_LIMIT_TRANSACTION_MB);
		sqlerr_hint(&e, "Free pages are reused without VACUUM.");
	}
	exec_finish(s, &e);
}

static void checked_cb(void *arg, const struct work_result *r)
{
	/* It can renumber the rows of sqlite_schema, so it counts as a schema change. */
	static const struct work_stmt vacuum = {.sql = "VACUUM", .is_alone = true, .is_ddl = true};
	struct session *s = arg;
	struct work_for who = exec_who(s);
	struct sqlerr e = SQLERR_INIT;

	s->op.row_count += r->row_count;
	if (!r->is_last)
		return;
	s->op.work = NULL;
	if (r->error != NULL) {
		exec_finish(s, r->error);
	} else if (s->op.row_count == 0) {
		sqlerr_set(&e, "55000", "VACUUM is not available until all nodes have been upgraded");
		exec_finish(s, &e);
	} else {
		s->op.work = work_write(&who, &vacuum, vacuumed_cb, s);
	}
}

/* A node without patch 0001 of store/dqlite/patches crashes after the database has shrunk. Such a node does not know
 * schema version 10, which is applied only when all nodes do. */
void vacuum_start(struct session *s)
{
	static const struct work_stmt check = {.sql = "SELECT 1 FROM schema_version WHERE version >= 10",
	                                       .is_readonly = true,
	                                       .returns_rows = true};
	struct work_for who = exec_who(s);
	struct sqlerr e = SQLERR_INIT;

	if (s->tx != TX_NONE) {
		sqlerr_set(&e, "25001", "VACUUM cannot run inside a transaction block");
		exec_finish(s, &e);
		return;
	}
	who.db = &s->f->works.databases[FRONTEND_DATABASES - 1]; /* the system database */
	who.is_stale = false;
	s->op.work = work_read(&who, &check, checked_cb, s);
}
