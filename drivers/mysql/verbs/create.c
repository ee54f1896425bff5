#include "core/base/random.h"
#include "core/base/try.h"
#include "drivers/common/history_id.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/host/snapshot.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/hazards.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/expiry.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"
#include "drivers/mysql/server/zone.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>
#include <string.h>

#define INSTALL_LIMIT_MS   120000
#define BOOTSTRAP_LIMIT_MS (60 * 60000) /* crash recovery of an adopted database */

/* These programs say much, and what matters is rarely in the last line. */
static int run_logged(struct driver_ctx *ctx, struct temporary t, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf said = {};

	t.ret_output = &said;
	int rc = temporary_start(ctx, &t, e);
	if (rc != ERR_OK && said.data != NULL &&
	    file_write(driver_path(ctx, "command.log", path), said.data, said.len, NULL) == ERR_OK)
		rc = err_wrap(e, "(full output in \"%s\")", path);
	return rc;
}

/* Like a copy, in a directory of its own: MySQL wants it empty, and the data directory may have mount points and links. */
static int make_database(struct driver_ctx *ctx, struct err *e)
{
	const char *const *install = my_of(ctx)->f->install, *dir = ctx->inst->data_dir;
	char marker[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE], fresh[MY_PATH_SIZE];
	struct temporary t = {.conf = driver_path(ctx, MY_CONF, path),
	                      .program = install[0],
	                      .data_dir = my_data_path(ctx, SWAP_NEW, fresh),
	                      .more = {install[1], install[2]},
	                      .limit_ms = INSTALL_LIMIT_MS};

	driver_path(ctx, MY_CREATING, marker);
	if (!file_exists(marker))
		TRY(layout_require_unused(ctx, e));
	TRY(swap_claim(dir, marker, e));
	TRY(file_make_dirs(dir, 0700, e));
	TRY(file_make_dirs(fresh, 0700, e));
	TRY(options_write_scratch(ctx, path, NULL, e));
	TRY(run_logged(ctx, t, e));
	TRY(tree_sync(&(struct tree){fresh, NULL}, e)); /* MariaDB leaves some of its system tables unflushed */
	TRY(layout_swap(ctx, fresh, e));
	TRY(swap_remove_old(dir, e));
	return file_remove(marker, e);
}

/* In a server that nobody can reach, which ends after them. */
static int run_statements(struct driver_ctx *ctx, const char *sql, struct err *e)
{
	char conf[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];
	struct temporary t = {.conf = driver_path(ctx, MY_CONF, conf),
	                      .init_file = driver_path(ctx, "statements.sql", path),
	                      .more = {"--skip-log-bin"},
	                      .limit_ms = BOOTSTRAP_LIMIT_MS};
	AUTO(buf_done) struct buf text = {};

	buf_printf(&text, "%sSHUTDOWN;\n", sql);
	TRY(file_write(path, text.data, text.len, e));
	return run_logged(ctx, t, e);
}

/* The OS user administers the server through its socket. In a new database root does so too, and has no password to lose. */
int my_add_admin(struct driver_ctx *ctx, bool is_new, struct err *e)
{
	const char *user = my_of(ctx)->user;
	AUTO(buf_done) struct buf sql = {};

	admin_add_statements(ctx, &sql);
	if (is_new)
		buf_printf(&sql, "ALTER USER root@localhost %s;\n", my_of(ctx)->f->by_socket);
	int rc = run_statements(ctx, sql.data, e);
	return rc == ERR_OK ? rc : err_wrap(e, "cannot create the account for OS user \"%s\"", user);
}

/* The database's name, which is also the domain or server id of its promotions (gtid.h). */
void my_draw_id(struct driver_ctx *ctx, struct my_id *ret)
{
	uint32_t v[4];

	random_fill(v, sizeof v);
	if (my_of(ctx)->f->is_mariadb)
		snprintf(ret->system, sizeof ret->system, "%u", GTID_MARK_DOMAIN | v[0]);
	else
		snprintf(ret->system, sizeof ret->system, GTID_MARK_UUID "-%04x-4%03x-8%03x-%08x%04x", v[0] & 0xffff,
		         v[0] >> 20, v[1] & 0xfff, v[2], v[3] & 0xffff);
	ret->server = 1;
}

static bool has_whole_database(const struct driver_ctx *ctx)
{
	char marker[DRIVER_PATH_SIZE];

	return my_has_database(ctx) && !file_exists(driver_path(ctx, MY_CREATING, marker));
}

static bool is_foreign(const struct driver_ctx *ctx)
{
	return has_whole_database(ctx) && !my_has_id(ctx->inst->data_dir);
}

/* Everything that can be checked without the server comes first, so that the operator learns of it before stopping theirs. */
int my_check_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	TRY(version_check(ctx, e));
	if (ctx->inst->bootstrap.command != NULL)
		return err_set(e, ERR_INVAL,
		               "bootstrap.command is supported for postgresql only: put a database into \"%s\" yourself and it "
		               "will be adopted",
		               ctx->inst->data_dir);
	if (is_foreign(ctx))
		TRY(hazards_check_adoption(ctx, e));
	return driver_require_stopped(ctx, e);
}

/* The database may have just been copied here, with its logs and tables in other directories. */
static int flush_existing(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf places = {};

	TRY(snapshot_init(&places, ctx->inst->data_dir, e));
	layout_list_places(ctx, &places);
	TRY(external_tables_list_places(ctx, &places, e));
	return flush_disks(ctx->inst->data_dir, &places, e);
}

static int begin_adoption(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(layout_prepare(ctx, e));
	TRY(layout_take_index(ctx, e));
	snprintf(ctx->note, sizeof ctx->note,
	         "adopted the existing database; its options now come from `settings`, not from my.cnf, and "
	         "'%.32s'@'localhost' "
	         "logs in by its OS user",
	         my_of(ctx)->user);
	return file_write(driver_path(ctx, MY_ADOPTED, path), "", 0, e);
}

/* The fence's mark is last: it says that all the rest is done. */
int my_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[MY_PATH_SIZE];
	struct my_id id;
	bool is_new = !has_whole_database(ctx);
	bool has_served = !is_new && !is_foreign(ctx) && file_exists(my_data_path(ctx, HISTORY_ID_FILE, path));

	TRY(my_check_create(ctx, order, e));
	if (is_new)
		TRY(expiry_begin(ctx, e));
	else
		TRY(flush_existing(ctx, e));
	TRY(persisted_adopt(ctx, order, e));
	my_draw_id(ctx, &id);
	if (is_new)
		TRY(make_database(ctx, e));
	else if (is_foreign(ctx))
		TRY(begin_adoption(ctx, e));
	if (!my_has_id(ctx->inst->data_dir)) {
		TRY(lost_log_forget(ctx, e));
		TRY(zone_record(ctx, e));
		TRY(my_id_write(ctx->inst->data_dir, &id, e));
	}
	TRY(my_id_read(ctx->inst->data_dir, &id, e));
	TRY(my_check_system_id(ctx, order, e));
	if (file_exists(my_data_path(ctx, MY_FENCED, path)))
		return ERR_OK;
	TRY(lost_log_check_files(ctx, e));
	/* A former primary has the account. After a crash it could not start without its binary log, as my_add_admin does. */
	if (has_served)
		return my_set_fenced(ctx, e);
	TRY(options_write(ctx, id.server, e));
	TRY(my_add_admin(ctx, is_new, e));
	return my_set_fenced(ctx, e);
}
