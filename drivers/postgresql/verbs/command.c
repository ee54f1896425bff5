/* Commands of the configuration that make a data directory: `bootstrap` the group's first, `clone` that of another member. */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/host/procs.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TAIL_SIZE 2048

struct variable {
	const char *name, *value;
};

static int set_variables(const struct variable *v, size_t count, struct err *e)
{
	for (; count > 0; v++, count--)
		if (setenv(v->name, v->value, 1) != 0)
			return err_sys(e, errno, "environment");
	return ERR_OK;
}

/* MHA_PEER_CONNINFO is for `pg_basebackup -d` and its like, and "" when there is no peer. libpq finds the certificate in its
 * own variables, so a command that names only host, port and user can log in too. */
static int set_credentials(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char cert[DRIVER_PATH_SIZE];
	const struct variable tls[] = {{"PGSSLCERT", driver_path(ctx, PG_CERT, cert)}, {"PGSSLKEY", cert}};
	bool has_peer = order->peer_host[0] != '\0';
	AUTO(buf_done) struct buf b = {};

	buf_puts(&b, "");
	if (has_peer)
		pg_session_conninfo(ctx, order, "connect_timeout=5", &b);
	TRY(set_variables(&(struct variable){"MHA_PEER_CONNINFO", b.data}, 1, e));
	if (has_peer && pg_auth(ctx) != AUTH_OFF)
		return set_variables(tls, sizeof tls / sizeof tls[0], e);
	return ERR_OK;
}

static void add_last_line(const char *log, int status, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	char how[48], *nl;

	if (file_read_tail(log, TAIL_SIZE, &text, NULL) == ERR_OK && text.len > 0) {
		while (text.len > 0 && text.data[text.len - 1] == '\n')
			text.data[--text.len] = '\0';
		nl = strrchr(text.data, '\n');
		err_set(e, e->code, "%.120s; last output: %.120s (%.160s)",
		        status != -1 ? spawn_describe_status(status, how) : e->text, nl != NULL ? nl + 1 : text.data, log);
	}
}

/* It writes to its log itself, so that hours of work can be watched. What it leaves running when it ends or is over its limit
 * would go on writing to the directory: it is killed. */
int pg_run_command(struct driver_ctx *ctx, const struct config_command *c, const char *dir, const struct dbd_msg *order,
                   struct err *e)
{
	static const char script[] =
	        "exec </dev/null >>\"$MHA_LOG\" 2>&1; echo \"$(date -u +%FT%TZ) $1\"; exec /bin/sh -c \"$1\"";
	const char *argv[] = {"/bin/sh", "-c", script, "sh", c->command, NULL};
	int status;
	struct tool t = {.argv = argv, .limit_ms = (int)c->limit_s * 1000, .ret_status = &status};
	char log[DRIVER_PATH_SIZE], port[8], peer_port[8];
	const struct variable variables[] = {
	        {"MHA_DATA_DIR", dir},
	        {"MHA_BIN_DIR", pg_bin_dir(ctx, pg_of(ctx)->major)},
	        {"MHA_GROUP", ctx->inst->group},
	        {"MHA_NODE", ctx->cfg->node},
	        {"MHA_PORT", port},
	        {"MHA_PEER_NODE", order->peer_node},
	        {"MHA_PEER_HOST", order->peer_host},
	        {"MHA_PEER_PORT", peer_port},
	        {"MHA_REPLICATION_USER", ctx->inst->replication_user},
	        {"MHA_LOG", driver_path(ctx, PG_COMMAND_LOG, log)},
	};

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	snprintf(peer_port, sizeof peer_port, "%u", order->peer_port);
	TRY(set_variables(variables, sizeof variables / sizeof variables[0], e));
	TRY(set_credentials(ctx, order, e));
	progress_assume(true); /* it may wait for an archive, or do its work on another host */
	int rc = tool_run(&t, NULL, e);
	progress_assume(false);
	for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++)
		unsetenv(variables[i].name);
	unsetenv("MHA_PEER_CONNINFO");
	unsetenv("PGSSLCERT");
	unsetenv("PGSSLKEY");
	procs_kill_group();
	if (rc != ERR_OK) {
		add_last_line(log, status, e);
		return rc;
	}
	/* The server flushes a data directory only if it was not shut down cleanly. */
	return flush_disks(dir, NULL, e);
}
