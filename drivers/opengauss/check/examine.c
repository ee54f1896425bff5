/* This driver was written by reading and is tested against a double: on a real server the report says what is different there.
 */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/check/doctor_note.h"
#include "drivers/common/auth.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STATEMENT_MS 5000

static const char *const statements[] = {
        og_probe_sql,
        og_lock_sql,
        og_weak_sql,
        og_standbys_sql,
        "SELECT local_role, static_connections, db_state, detail_information FROM pg_stat_get_stream_replications()",
        "SELECT * FROM pg_stat_get_wal_receiver()",
        "SELECT pg_is_in_recovery()",
        "SHOW synchronous_standby_names",
        "SELECT pg_get_function_arguments(oid) FROM pg_proc WHERE proname = 'disable_conn'",
};

/* Those that the driver sets, and those that sessions of ours begin with. */
/* clang-format off */
static const char settings_sql[] =
	"SELECT string_agg(n, ', ') AS unknown FROM unnest(ARRAY['port', 'listen_addresses', 'hot_standby', 'wal_level', 'fsync',"
	" 'full_page_writes', 'synchronous_commit', 'most_available_sync', 'sync_config_strategy', 'restart_after_crash',"
	" 'unix_socket_directory', 'application_name', 'synchronous_standby_names', 'replconninfo1', 'replconninfo8',"
	" 'max_size_for_xlog_prune', 'max_wal_senders', 'session_timeout', 'xc_maintenance_mode']"
	") n WHERE n NOT IN (SELECT name FROM pg_settings)";
/* clang-format on */

/* What the driver passes to gs_ctl. */
static const char *const words[] = {"failover", "notify",      "build", "query", "reload",
                                    "pending",  "incremental", "-T",    "-W",    "-q"};

static void try_statement(struct driver_ctx *ctx, struct doctor *d, const char *sql)
{
	struct err e = ERR_INIT;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (og_query(ctx, sql, STATEMENT_MS, &r, &e) != ERR_OK) {
		doctor_note(d, false, sql, e.text);
		return;
	}
	doctor_note_rows(d, sql, r);
}

static void try_banner(struct driver_ctx *ctx, struct doctor *d)
{
	struct err e = ERR_INIT;
	char text[256] = "";
	bool is_ok = og_query_text(ctx, "SELECT version()", text, sizeof text, &e) == ERR_OK &&
	             strstr(text, og_flavour(ctx)->banner) != NULL;

	doctor_note(d, is_ok, "SELECT version()", e.text[0] != '\0' ? e.text : text);
}

static void try_settings(struct driver_ctx *ctx, struct doctor *d)
{
	static const char title[] = "the server supports all parameters that mha-dbd sets; unknown:";
	struct err e = ERR_INIT;
	char text[256] = "";

	if (og_query_text(ctx, settings_sql, text, sizeof text, &e) != ERR_OK)
		doctor_note(d, false, title, e.text);
	else
		doctor_note(d, text[0] == '\0', title, text[0] != '\0' ? text : "none");
}

static void try_query(struct driver_ctx *ctx, struct doctor *d)
{
	static const char *const args[] = {"query", NULL};
	AUTO(buf_done) struct buf out = {};
	struct err e = ERR_INIT;
	int rc = og_ctl(ctx, args, STATEMENT_MS, &out, &e);

	doctor_note(d, rc == ERR_OK && out.data != NULL && og_is_live(out.data),
	            "the control program's query returns the live state", out.data != NULL ? out.data : e.text);
}

static int list_missing_words(struct driver_ctx *ctx, struct buf *missing, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "--help", NULL};
	struct tool t = {.argv = argv, .limit_ms = STATEMENT_MS};
	AUTO(buf_done) struct buf out = {};

	TRY(pg_find_program(ctx, og_flavour(ctx)->ctl, program, e));
	TRY(tool_run(&t, &out, e));
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
		if (out.data == NULL || strstr(out.data, words[i]) == NULL)
			buf_printf(missing, "%s\n", words[i]);
	return ERR_OK;
}

static void try_help(struct driver_ctx *ctx, struct doctor *d)
{
	static const char title[] = "the control program supports all commands that mha-dbd uses; missing:";
	AUTO(buf_done) struct buf missing = {};
	struct err e = ERR_INIT;

	if (list_missing_words(ctx, &missing, &e) != ERR_OK)
		doctor_note(d, false, title, e.text);
	else
		doctor_note(d, missing.len == 0, title, missing.len > 0 ? missing.data : "none");
}

static void try_files(struct driver_ctx *ctx, struct doctor *d)
{
	static char port[] = "port";
	char *const names[] = {port};
	struct pg_control c = {0};
	struct err e = ERR_INIT, no_guc = ERR_INIT;

	doctor_note(d, og_check_alone(ctx, &e) == ERR_OK, "no other cluster manager is active", e.text);
	e.text[0] = '\0';
	doctor_note(d, pg_read_control(ctx, ctx->inst->data_dir, &c, &e) == ERR_OK, "pg_controldata",
	            e.text[0] != '\0' ? e.text : c.state);
	doctor_note(d, og_guc(ctx, "check", names, 1, &no_guc) == ERR_OK, "the configuration tool works", no_guc.text);
}

static void try_hazards(struct driver_ctx *ctx, struct doctor *d)
{
	struct err e = ERR_INIT;
	AUTO(buf_done) struct buf changes = {};
	int rc = og_hazards_check(ctx, &e);

	doctor_note(d, rc == ERR_OK, "the version and the configuration can be managed", rc != ERR_OK ? e.text : NULL);
	rc = pg_links_check(ctx, &e);
	doctor_note(d, rc == ERR_OK, "base backups and builds can copy all data", rc != ERR_OK ? e.text : NULL);
	rc = og_settings_preview(ctx, &changes, &e);
	doctor_note(d, rc == ERR_OK, "changes to postgresql.conf at the next start:", rc != ERR_OK ? e.text : changes.data);
}

void og_examine(struct driver_ctx *ctx, struct doctor *d)
{
	size_t i;

	try_hazards(ctx, d);
	pg_use_own_socket(ctx);
	if (setenv("PGHOST", ctx->socket_dir, 1) != 0)
		return;
	try_files(ctx, d);
	try_help(ctx, d);
	if (ctx->server_pid == 0)
		return;
	if (auth_mode(ctx) == AUTH_UNKNOWN) /* a managed server trusts the program only for a change of role */
		try_query(ctx, d);
	try_banner(ctx, d);
	try_settings(ctx, d);
	for (i = 0; i < sizeof statements / sizeof statements[0]; i++)
		try_statement(ctx, d, statements[i]);
}
