#include "core/base/try.h"
#include "drivers/check/doctor_note.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/server_conf.h"

#define STATEMENT_MS 5000

/* On a managed server, the maintenance worker has already repaired what can be repaired. */
static int check_files(struct driver_ctx *ctx, bool is_managed, struct err *e)
{
	TRY(pg_check_hazards(ctx, false, e));
	if (is_managed && ctx->server_pid != 0)
		TRY(pg_layout_check_lost(ctx, e));
	return pg_links_check(ctx, e);
}
static void examine_files(struct driver_ctx *ctx, struct doctor *d)
{
	char path[DRIVER_PATH_SIZE];
	bool is_managed = !file_exists(driver_path(ctx, "unused", path)) && file_exists(driver_path(ctx, PG_CONF, path));
	struct err e = ERR_INIT;
	AUTO(buf_done) struct buf text = {};
	int rc = check_files(ctx, is_managed, &e);

	doctor_note(d, rc == ERR_OK, "the disk layout, tablespaces, hba rules and TLS settings allow replicas",
	            rc == ERR_OK ? NULL : e.text);
	pg_server_conf_list_replaced(ctx, &text);
	if (text.len == 0)
		buf_puts(&text, "none");
	if (!is_managed)
		buf_puts(&text, "\nThe Unix socket moves, and hba in node.yaml replaces pg_hba.conf. See \"Managed "
		                "parameters\" in the manual.");
	doctor_note(d, true, "settings of this database that are replaced by managed values", text.data);
}

void pg_examine(struct driver_ctx *ctx, struct doctor *d)
{
	struct err e = ERR_INIT;
	AUTO(PQclear_local) PGresult *r = nullptr;
	unsigned major;

	pg_use_own_socket(ctx);
	doctor_note(d, pg_check_version(ctx, &major, &e) == ERR_OK, "the programs and the data directory have the same version",
	            e.text);
	if (pg_has_cluster(ctx))
		examine_files(ctx, d);
	if (ctx->server_pid == 0)
		return;
	if (pg_query(ctx, "SELECT version()", STATEMENT_MS, &r, &e) != ERR_OK) {
		doctor_note(d, false, "SELECT version()", e.text);
		return;
	}
	doctor_note_rows(d, "SELECT version()", r);
}
