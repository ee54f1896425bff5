#include "drivers/postgresql/upgrade/rehearse.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/server/connect.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REHEARSAL UPGRADE_WORK "/rehearsal"
#define NAMES_MAX 120 /* bytes of a list in a warning */

#define DUMP_ATTEMPTS 5
#define LOCK_WAIT_MS  60000

/* Of each collation in use: its name, the library's version that it has recorded, and the present one. */
#define COLLATIONS                                                                                                             \
	"SELECT oid::regcollation::text, collversion, pg_collation_actual_version(oid) FROM pg_collation "                     \
	"WHERE collprovider <> 'd' AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass "    \
	"AND deptype <> 'p' UNION SELECT unnest(indcollation::oid[]) FROM pg_index)"
#define DEFAULT_COLLATION                                                                                                      \
	" UNION ALL SELECT 'default', datcollversion, pg_database_collation_actual_version(oid) FROM pg_database "             \
	"WHERE datname = current_database()"

/* The upgrade runs neither of these: it keeps the first superuser, and revokes our grant beforehand (convert.c). */
static int filter_dump(const struct upgrade *u, const char *from, const char *to, struct err *e)
{
	AUTO(fclose_local) FILE *in = fopen(from, "re");
	FILE *out = fopen(to, "we");
	AUTO(free_local) char *line = NULL;
	char drop[128], grant[192];
	bool is_ok = in != NULL && out != NULL;
	size_t size = 0;

	snprintf(drop, sizeof drop, "DROP ROLE IF EXISTS \"%s\";\n", pg_of(u->ctx)->user);
	snprintf(grant, sizeof grant, "GRANT ALL ON FUNCTION \"pg_catalog\".\"pg_start_backup\"(*) TO \"%s\";\n",
	         u->ctx->inst->replication_user);
	while (is_ok && getline(&line, &size, in) > 0)
		if (strcmp(line, drop) != 0 && fnmatch(grant, line, 0) != 0)
			is_ok = fputs(line, out) >= 0;
	is_ok = is_ok && feof(in);
	if ((out != NULL && fclose(out) != 0) || !is_ok)
		return err_sys(e, errno, "copy \"%s\"", from);
	return ERR_OK;
}

static int dump(const struct upgrade *u, const char *script, struct err *e)
{
	char path[PATH_MAX], lock_wait[40];
	/* Tablespaces would be created in the instance's own locations. */
	const char *args[] = {"--schema-only",
	                      "--binary-upgrade",
	                      "--quote-all-identifiers",
	                      "--clean",
	                      "--if-exists",
	                      "--no-tablespaces",
	                      "--no-sync",
	                      lock_wait,
	                      "--file",
	                      backup_path(u->copy, REHEARSAL "/dump.sql", path),
	                      NULL};
	AUTO(buf_done) struct buf said = {};
	int64_t begun_ms;
	int rc, attempts = 0;

	snprintf(lock_wait, sizeof lock_wait, "--lock-wait-timeout=%d", LOCK_WAIT_MS);
	/* It fails if an object is dropped or renamed meanwhile. A wait for a lock is not repeated. */
	do {
		buf_clear(&said);
		begun_ms = clock_now_ms();
		rc = upgrade_run_client(u, u->ctx, "pg_dumpall", args, &said, e);
	} while (rc == ERR_IO && ++attempts < DUMP_ATTEMPTS && clock_now_ms() - begun_ms < LOCK_WAIT_MS);
	if (rc != ERR_OK && said.len > 0)
		(void)err_set(e, rc, "%.*s", (int)strcspn(said.data, "\n"), said.data);
	if (rc != ERR_OK)
		return err_wrap(e, "could not read the schema (pause any DDL, and try again)");
	return filter_dump(u, path, script, e);
}

/* What follows the last occurrence of mark, or "". */
static const char *after_last(const char *text, const char *mark)
{
	const char *found = "";

	while ((text = strstr(text, mark)) != NULL)
		found = text += strlen(mark);
	return found;
}

/* The statement is cut after the object's name, because the rest may contain a password. */
static int explain(const struct upgrade *u, const char *said, struct err *e)
{
	const char *statement = after_last(said, "STATEMENT:  "), *cause = after_last(said, "ERROR:  ");
	const char *database = after_last(said, "connected to database \""), *name_end = strstr(statement, "\" ");
	size_t len = strcspn(statement, "\n(");

	if (cause[0] != '\0') {
		if (name_end != NULL && name_end < statement + len)
			len = (size_t)(name_end + 1 - statement);
		(void)err_set(e, ERR_REFUSED, "%.*s: %.*s", (int)len, statement, (int)strcspn(cause, "\n"), cause);
	}
	if (database[0] != '\0')
		(void)err_wrap(e, "database \"%.*s\"", (int)strcspn(database, "\""), database);
	return err_wrap(e, "change or drop what PostgreSQL %u rejects", bin_dir_data_major(u->copy));
}

static bool has_changed(const PGresult *old, int row, const PGresult *new)
{
	const char *before = PQgetvalue(old, row, PQgetisnull(old, row, 1) ? 2 : 1);

	for (int i = 0; i < PQntuples(new) && before[0] != '\0'; i++)
		if (strcmp(PQgetvalue(new, i, 0), PQgetvalue(old, row, 0)) == 0 && !PQgetisnull(new, i, 2))
			return strcmp(PQgetvalue(new, i, 2), before) != 0;
	return false;
}

static int list_changed(const struct upgrade *u, struct upgrade_server *s, const char *database, struct buf *names,
                        struct err *e)
{
	const char *sql = bin_dir_data_major(u->ctx->inst->data_dir) >= 15 ? COLLATIONS DEFAULT_COLLATION : COLLATIONS;
	AUTO(PQclear_local) PGresult *old = nullptr, *new = nullptr;

	TRY(upgrade_query(u->ctx, database, sql, &old, e));
	TRY(upgrade_query(&s->ctx, database, sql, &new, e));
	for (int i = 0; i < PQntuples(old); i++)
		if (has_changed(old, i, new))
			buf_printf(names, ", %s in %s", PQgetvalue(old, i, 0), database);
	return ERR_OK;
}

/* The new server would not warn of predefined collations, because it records their versions again. */
static int compare_collations(const struct upgrade *u, struct upgrade_server *s, struct backup_upgrade *order, struct err *e)
{
	AUTO(buf_done) struct buf names = {};
	AUTO(PQclear_local) PGresult *databases = nullptr;

	TRY(pg_query(u->ctx, "SELECT datname FROM pg_database WHERE datallowconn ORDER BY 1", DRIVER_STALL_MS, &databases, e));
	for (int i = 0; i < PQntuples(databases); i++)
		TRY(list_changed(u, s, PQgetvalue(databases, i, 0), &names, e));
	if (names.len > 0) {
		char text[NAMES_MAX + 128];

		snprintf(text, sizeof text,
		         "the collation library (ICU or libc) differs, so REINDEX what uses these collations after the "
		         "upgrade: %.*s%s",
		         NAMES_MAX, names.data + 2, names.len - 2 > NAMES_MAX ? "..." : "");
		upgrade_warn(order, text);
	}
	return ERR_OK;
}

static int try_schema(const struct upgrade *u, struct upgrade_server *s, const char *script, struct backup_upgrade *order,
                      struct err *e)
{
	const char *args[] = {"--no-psqlrc",   "--set=ON_ERROR_STOP=1",
	                      "--echo-errors", "--tuples-only",
	                      "--file",        script,
	                      "postgres",      NULL};
	AUTO(buf_done) struct buf said = {};
	int rc = upgrade_run_client(u, &s->ctx, "psql", args, &said, e);

	if (rc != ERR_OK && said.len > 0)
		return explain(u, said.data, e);
	TRY(rc);
	return compare_collations(u, s, order, e);
}

static int copy_entry(const struct tree_entry *entry, void *dir, struct err *e)
{
	char to[PATH_MAX];

	backup_path(dir, entry->relative, to);
	if (entry->is_dir)
		return file_make_dirs(to, 0700, e);
	return tree_copy_rest(entry->path, to, e);
}

int upgrade_rehearse(const struct upgrade *u, struct backup_upgrade *order, uint64_t *ret_bytes, struct err *e)
{
	char dir[PATH_MAX], script[PATH_MAX];
	const struct tree_visitor visitor = {.visit = copy_entry, .arg = dir, .skipped = UPGRADE_WORK};
	struct upgrade_server s;

	TRY(file_make_dirs(backup_path(u->copy, REHEARSAL, dir), 0700, e));
	TRY(tree_visit(&(struct tree){u->copy, NULL}, &visitor, e));
	TRY(dump(u, backup_path(dir, "schema.sql", script), e));
	TRY(upgrade_server_start(u, dir, &s, e));
	int rc = try_schema(u, &s, script, order, e);
	TRY(upgrade_server_stop(&s, rc, e));
	TRY(tree_measure(&(struct tree){dir, NULL}, NULL, ret_bytes, e));
	return file_remove_tree(dir, true, e);
}
