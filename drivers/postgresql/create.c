#include "core/base/tool.h"
#include "drivers/common/file.h"
#include "drivers/postgresql/pg.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/swap.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define INITDB_LIMIT_MS 120000
#define SINGLE_LIMIT_MS (12 * 60 * 60000) /* a restored backup recovers to its target first */

/* Whatever it restores becomes a group of its own, also from a standby's backup. */
static int run_bootstrap(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc = file_make_dirs(ctx->inst->data_dir, 0700, e);

	if (rc == ERR_OK)
		rc = pg_run_command(ctx, &ctx->inst->bootstrap, ctx->inst->data_dir, order, e);

	if (rc != ERR_OK)
		return err_wrap(e, "bootstrap command");
	if (!pg_has_cluster(ctx))
		return err_set(e, ERR_INVAL,
		               "the bootstrap command succeeded but created no database in \"%s\": it must fill $MHA_DATA_DIR",
		               ctx->inst->data_dir);
	if (chmod(ctx->inst->data_dir, 0700) != 0)
		return err_sys(e, errno, "restrict the permissions of \"%s\"", ctx->inst->data_dir);
	snprintf(path, sizeof path, "%s/standby.signal", ctx->inst->data_dir);
	return file_remove(path, e);
}

int pg_set_aside_unfinished(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	return pg_has_cluster(ctx) ? set_aside_data_dir(ctx, order, pg_linked_dirs, e) : ERR_OK;
}

static int make_database(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char program[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE];
	const char *argv[] = {program,
	                      "-D",
	                      ctx->inst->data_dir,
	                      "-U",
	                      pg_of(ctx)->user,
	                      "--data-checksums",
	                      "--encoding=UTF8",
	                      "--locale=C.UTF-8",
	                      "--auth-local=peer",
	                      "--auth-host=reject",
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = INITDB_LIMIT_MS};
	int rc;

	driver_path(ctx, PG_CREATING, marker);
	if ((rc = pg_find_program(ctx, "initdb", program, e)) != ERR_OK ||
	    (rc = pg_set_aside_unfinished(ctx, order, e)) != ERR_OK ||
	    (rc = swap_claim(ctx->inst->data_dir, marker, e)) != ERR_OK ||
	    (rc = ctx->inst->bootstrap.command != NULL ? run_bootstrap(ctx, order, e) : tool_run(&t, NULL, e)) != ERR_OK)
		return rc;
	return file_remove(marker, e);
}

/* name between marks, which are doubled inside it: an identifier or a string. */
static void add_quoted(struct buf *b, char mark, const char *name)
{
	buf_add(b, &mark, 1);
	for (; *name != '\0'; name++) {
		if (*name == mark)
			buf_add(b, &mark, 1);
		buf_add(b, name, 1);
	}
	buf_add(b, &mark, 1);
}

/* No exception may be caught here: exit_on_error ends the session at the first one, caught or not. */
static void add_login_role(struct buf *b, const char *name, const char *attribute)
{
	buf_puts(b, "DO $mha$BEGIN IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = ");
	add_quoted(b, '\'', name);
	buf_puts(b, ") THEN CREATE ROLE ");
	add_quoted(b, '"', name);
	buf_puts(b, "; END IF; END$mha$;\nALTER ROLE ");
	add_quoted(b, '"', name);
	buf_printf(b, " LOGIN %s;\n", attribute);
}

static const char *const functions[] = {"pg_catalog.pg_ls_dir(text, boolean, boolean)",
                                        "pg_catalog.pg_stat_file(text, boolean)", "pg_catalog.pg_read_binary_file(text)",
                                        "pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean)"};

void pg_add_role_check(const struct driver_ctx *ctx, unsigned major, struct buf *b)
{
	buf_puts(b, "SELECT rolcanlogin AND rolreplication AND ");
	for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++)
		buf_printf(b, "has_function_privilege(oid, '%s', 'execute') AND ", functions[i]);
	buf_puts(b, major >= 15
	                    ? "pg_has_role(oid, 'pg_checkpoint', 'member')"
	                    : "has_function_privilege(oid, 'pg_catalog.pg_start_backup(text, boolean, boolean)', 'execute')");
	buf_puts(b, " FROM pg_roles WHERE rolname = ");
	add_quoted(b, '\'', ctx->inst->replication_user);
}

/* The role for replication and for pg_rewind: no superuser, it may read the files that pg_rewind needs and ask for a
 * checkpoint. */
void pg_add_role_statements(struct driver_ctx *ctx, unsigned major, struct buf *b)
{
	struct buf name = {0};
	size_t i;

	add_login_role(b, ctx->inst->replication_user, "REPLICATION");
	add_quoted(&name, '"', ctx->inst->replication_user);
	for (i = 0; i < sizeof functions / sizeof functions[0]; i++)
		buf_printf(b, "GRANT EXECUTE ON FUNCTION %s TO %s;\n", functions[i], name.data);
	/* What checkpoint_peer of rewind.c needs. */
	if (major >= 15)
		buf_printf(b, "GRANT pg_checkpoint TO %s;\n", name.data);
	else
		buf_printf(b, "GRANT EXECUTE ON FUNCTION pg_catalog.pg_start_backup(text, boolean, boolean) TO %s;\n",
		           name.data);
	buf_done(&name);
}

static int add_roles(struct driver_ctx *ctx, unsigned major, struct err *e)
{
	struct buf sql = {0};
	int rc;

	add_login_role(&sql, pg_of(ctx)->user, "SUPERUSER");
	pg_add_role_statements(ctx, major, &sql);
	rc = pg_run_single(ctx, sql.data, SINGLE_LIMIT_MS, e);
	buf_done(&sql);
	return rc == ERR_OK ? rc : err_wrap(e, "create the replication roles");
}

static int check_adoptable(struct driver_ctx *ctx, bool *ret_is_done, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc = pg_check_whole(ctx, e);

	if (rc != ERR_OK)
		return rc;
	snprintf(path, sizeof path, "%s/standby.signal", ctx->inst->data_dir);
	*ret_is_done = file_exists(path);
	if (*ret_is_done && !file_exists(driver_path(ctx, PG_CONF, path)))
		return err_set(e, ERR_REFUSED,
		               "\"%s\" is a standby of another server: promote it first, or use the primary's data directory",
		               ctx->inst->data_dir);
	return ERR_OK;
}

/* Single-user mode instead of a server that listens somewhere: nobody can connect while the roles are made, and nothing is left
 * running. The standby mark is last: it says that all the rest is done. */
int pg_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char marker[DRIVER_PATH_SIZE];
	bool is_done = false, is_new;
	unsigned major;
	int rc;

	if (ctx->server_pid != 0) /* somebody else's may run: it is adopted */
		return err_set(e, ERR_REFUSED, "the server is running: stop it first");
	if ((rc = pg_check_version(ctx, &major, e)) != ERR_OK)
		return rc;
	is_new = !pg_has_cluster(ctx) || file_exists(driver_path(ctx, PG_CREATING, marker));
	if (is_new)
		rc = make_database(ctx, order, e);
	if (rc != ERR_OK || (rc = check_adoptable(ctx, &is_done, e)) != ERR_OK ||
	    (rc = pg_check_system_id(ctx, order, e)) != ERR_OK || is_done)
		return rc;
	if ((!is_new && (rc = pg_adopt(ctx, order, e)) != ERR_OK) || (rc = add_roles(ctx, major, e)) != ERR_OK)
		return rc;
	return pg_mark_standby(ctx->inst->data_dir, e);
}
