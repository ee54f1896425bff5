/* gs_ctl and gs_guc, or what the product calls them. */
#include "core/base/clock.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/pgbase/server/server.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ARGS_MAX  200
#define WAKE_MS   150
#define WAKES_MAX 10 /* every thread of the server reads the configuration each time */

void og_environment(const struct driver_ctx *ctx, char home[DRIVER_PATH_SIZE], char libraries[DRIVER_PATH_SIZE])
{
	const char *bin = ctx->inst->bin_dir, *end = strrchr(bin, '/'), *more = driver_variable(ctx, "LD_LIBRARY_PATH");
	int len = end != NULL && strcmp(end, "/bin") == 0 ? (int)(end - bin) : (int)strlen(bin);

	snprintf(home, DRIVER_PATH_SIZE, "GAUSSHOME=%.*s", len, bin);
	snprintf(libraries, DRIVER_PATH_SIZE, "LD_LIBRARY_PATH=%.*s/lib", len, bin);
	len = (int)strlen(libraries);
	if (more != NULL && more[0] != '\0' && (size_t)len + 1 + strlen(more) < DRIVER_PATH_SIZE)
		snprintf(libraries + len, (size_t)(DRIVER_PATH_SIZE - len), ":%s", more);
}

int og_ctl(struct driver_ctx *ctx, const char *const *args, int limit_ms, struct buf *out, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[ARGS_MAX] = {program};
	struct tool t = {.argv = argv, .limit_ms = limit_ms};
	bool has_dir = false;
	unsigned n = 1;

	TRY(pg_find_program(ctx, og_flavour(ctx)->ctl, program, e));
	for (; *args != NULL && n + 3 < ARGS_MAX; args++) {
		has_dir = has_dir || strcmp(*args, "-D") == 0;
		argv[n++] = *args;
	}
	if (!has_dir) {
		argv[n++] = "-D";
		argv[n++] = ctx->inst->data_dir;
	}
	return tool_run(&t, out, e);
}

int og_reload(struct driver_ctx *ctx, struct err *e)
{
	static const char *const args[] = {"reload", NULL};

	return og_ctl(ctx, args, OG_COMMAND_MS, NULL, e);
}

void og_wake(const struct driver_ctx *ctx, struct og_waker *w)
{
	if (ctx->server_pid == 0 || w->count == WAKES_MAX || clock_now_ms() < w->next_ms)
		return;
	if (w->count++ > 0) /* what the caller waits for has only just been requested */
		kill(ctx->server_pid, SIGHUP);
	w->next_ms = clock_now_ms() + WAKE_MS;
}

int og_find_server(const struct driver_ctx *ctx, char *buf, struct err *e)
{
	const struct og_flavour *f = og_flavour(ctx);
	int rc = pg_find_program(ctx, f->server[0], buf, e);

	if (rc == ERR_NOTFOUND && f->server[1] != NULL)
		return pg_find_program(ctx, f->server[1], buf, e);
	return rc;
}

int og_guc(struct driver_ctx *ctx, const char *command, char *const *settings, unsigned count, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[ARGS_MAX] = {program, command, "-D", ctx->inst->data_dir};
	struct tool t = {.argv = argv, .limit_ms = OG_COMMAND_MS};
	unsigned i, n = 4;

	TRY(pg_find_program(ctx, og_flavour(ctx)->guc, program, e));
	if (4 + 2 * count >= ARGS_MAX)
		return err_set(e, ERR_INVAL, "instances: settings: there are more than %d", ARGS_MAX / 2 - 30);
	for (i = 0; i < count; i++) {
		argv[n++] = "-c";
		argv[n++] = settings[i];
	}
	return tool_run(&t, NULL, e);
}

/* "\tlocal_role                     : Primary" of a live answer, "        local_role                    : Primary" of a stale
 * one. */
bool og_query_value(const char *text, const char *name, char *buf, size_t cap)
{
	size_t len = strlen(name);
	const char *line = text;

	while (line != NULL) {
		line += strspn(line, " \t\n");
		if (strncmp(line, name, len) == 0 && line[len + strspn(line + len, " ")] == ':') {
			line = strchr(line, ':') + 1;
			line += strspn(line, " ");
			snprintf(buf, cap, "%.*s", (int)strcspn(line, "\r\n"), line);
			return true;
		}
		line = strchr(line, '\n');
	}
	return false;
}

bool og_is_live(const char *text)
{
	char value[32];

	return og_query_value(text, "local_role", value, sizeof value) &&
	       !og_query_value(text, "sync_mode", value, sizeof value);
}

static const struct og_flavour flavours[] = {
        {"opengauss", "openGauss", {"gaussdb", NULL}, "gs_ctl", "gs_guc", "gs_initdb", "gs_basebackup", "openGauss"},
        {"vastbase", "Vastbase", {"vastbase", "gaussdb"}, "vb_ctl", "vb_guc", "vb_initdb", "vb_basebackup", "Vastbase G100"},
};

const struct og_flavour *og_flavour(const struct driver_ctx *ctx)
{
	return &flavours[strcmp(ctx->inst->engine, flavours[1].engine) == 0];
}
