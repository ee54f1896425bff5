#include "drivers/common/driver.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/disk_work.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENDING_MS 2500 /* the guard ends a stranger's server, but not at once */

const struct driver_verb *driver_verb_of(const struct driver *d, enum dbd_msg_type type)
{
	static const struct driver_verb shared = {NULL, DRIVER_STALL_MS};

	switch (type) {
	case DBD_INSTALL:
	case DBD_REVERT:
		return &shared;
	case DBD_CREATE:
		return &d->create;
	case DBD_START:
		return &d->start;
	case DBD_PROMOTE:
		return &d->promote;
	case DBD_FOLLOW:
		return &d->follow;
	case DBD_DETACH:
		return &d->detach;
	case DBD_SYNC_SET:
		return &d->sync_set;
	case DBD_CHECKPOINT:
		return &d->checkpoint;
	case DBD_DIAGNOSE:
		return &d->diagnose;
	case DBD_REWIND:
		return &d->rewind;
	case DBD_REBUILD:
		return &d->rebuild;
	case DBD_CONFIG_TRY:
		return d->config_try.run != NULL ? &d->config_try : NULL;
	case DBD_CHECK_ADOPTION:
		return d->check_adoption.run != NULL ? &d->check_adoption : NULL;
	case DBD_RESTART:
		return d->restart.run != NULL ? &d->restart : NULL;
	default:
		return NULL;
	}
}

const char *driver_verb_name(enum dbd_msg_type type)
{
	static const char *const names[] = {
	        [DBD_LEASE] = "lease",
	        [DBD_REPORT_NOW] = "report",
	        [DBD_CREATE] = "create",
	        [DBD_START] = "start",
	        [DBD_STOP] = "stop",
	        [DBD_PROMOTE] = "promote",
	        [DBD_FOLLOW] = "follow",
	        [DBD_DETACH] = "detach",
	        [DBD_SYNC_SET] = "sync_set",
	        [DBD_CHECKPOINT] = "checkpoint",
	        [DBD_REWIND] = "rewind",
	        [DBD_REBUILD] = "reinit",
	        [DBD_CONFIG_TRY] = "try settings",
	        [DBD_RESTART] = "restart",
	        [DBD_CHECK_ADOPTION] = "check adoption",
	        [DBD_INSTALL] = "install",
	        [DBD_REVERT] = "revert",
	        [DBD_DIAGNOSE] = "diagnose",
	};

	if ((size_t)type >= countof(names) || names[type] == NULL)
		return "nothing";
	return names[type];
}

char *driver_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	/* The guard has checked at its start that state_dir leaves room for every name of ours. */
	if (snprintf(buf, DRIVER_PATH_SIZE, "%s/%s", ctx->state_dir, name) >= DRIVER_PATH_SIZE)
		buf[0] = '\0';
	return buf;
}

bool driver_is_fenced(const struct driver *d, const struct config_instance *inst)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", inst->data_dir, d->fence_file);
	return file_exists(path);
}

const char *driver_variable(const struct driver_ctx *ctx, const char *name)
{
	size_t len = strlen(name);

	for (unsigned i = ctx->inst->environment_count; i-- > 0;)
		if (strncmp(ctx->inst->environment[i], name, len) == 0 && ctx->inst->environment[i][len] == '=')
			return ctx->inst->environment[i] + len + 1;
	return NULL;
}

/* The loader replaces $ORIGIN by the directory of each program. So one hook can run both the server's client and the host's.
 * The system's own bin directories may hold links to programs elsewhere, for which that would be wrong. */
int driver_set_libraries(const struct driver_ctx *ctx, const char *list, bool has_others, struct err *e)
{
	char home[PATH_MAX], real[PATH_MAX];
	AUTO(free_local) char *copy = mem_strdup(list);
	char *rest = copy;
	AUTO(buf_done) struct buf value = {};
	size_t len = 0;

	if (ctx->inst->bin_dir != NULL && realpath(ctx->inst->bin_dir, home) != NULL &&
	    fnmatch("?(/usr|/usr/local)/?(s)bin", home, FNM_EXTMATCH) != 0)
		len = (size_t)(strrchr(home, '/') + 1 - home);
	for (const char *dir; (dir = strsep(&rest, ":")) != NULL;)
		if (len > 0 && realpath(dir, real) != NULL && strncmp(real, home, len) == 0)
			buf_printf(&value, ":$ORIGIN/../%s", real + len);
		else if (has_others || dir == copy)
			buf_printf(&value, ":%s", dir);
	if (value.data != NULL && setenv("LD_LIBRARY_PATH", value.data + 1, 1) != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

/* libpq's variables would redirect the driver's own connections. */
int driver_open(struct driver_ctx *ctx, struct err *e)
{
	const char *libraries = driver_variable(ctx, "LD_LIBRARY_PATH");

	for (unsigned i = 0; i < ctx->inst->environment_count; i++) {
		AUTO(free_local) char *name = mem_strdup(ctx->inst->environment[i]);
		char *value = name;

		if (strncmp(strsep(&value, "="), "PG", 2) != 0 && setenv(name, value, 1) != 0)
			return err_set(e, ERR_NOMEM, "out of memory for the environment");
	}
	if (libraries != NULL)
		TRY(driver_set_libraries(ctx, libraries, true, e));
	return ctx->driver->open(ctx, e);
}

void driver_note(const struct driver_ctx *ctx, int rc, const char *format, ...)
{
	struct work_msg m = {.type = WORK_NOTE, .rc = rc};
	char text[1024];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	if (rc == ERR_OK)
		log_info(ctx->obj, "%s", text);
	else
		log_warn(ctx->obj, "%s", text);
	STR_COPY(m.order.text, text);
	if (seq_send(WORK_FD, &m, sizeof m, NULL) != ERR_OK)
		log_warn(ctx->obj, "could not record the previous line as an event");
}

void driver_fault(struct dbd_report *r, enum dbd_fault fault, const char *format, ...)
{
	va_list ap;

	if (r->fault != DBD_FAULT_NONE && r->fault <= fault)
		return;
	r->fault = (uint8_t)fault;
	va_start(ap, format);
	vsnprintf(r->fault_text, sizeof r->fault_text, format, ap);
	va_end(ap);
}

void driver_replication(struct dbd_report *r, enum dbd_replication state, const char *format, ...)
{
	va_list ap;

	if (r->replication != DBD_REPLICATION_OK && r->replication <= state)
		return;
	r->replication = (uint8_t)state;
	va_start(ap, format);
	vsnprintf(r->replication_text, sizeof r->replication_text, format, ap);
	va_end(ap);
}

int driver_require_stopped(const struct driver_ctx *ctx, struct err *e)
{
	const char *program = ctx->driver->program;
	int64_t until_ms = clock_now_ms() + ENDING_MS;
	char real[PATH_MAX];
	pid_t pid;

	if (ctx->server_pid != 0)
		return err_set(e, ERR_REFUSED, "the server is running: stop it first");
	procs_real_dir(ctx->inst->data_dir, real);
	while (((pid = procs_find_main(real, program)) != 0 || (pid = procs_find_locker(real, NULL)) != 0) &&
	       clock_now_ms() < until_ms)
		usleep(20000);
	if (pid == 0)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "a server that mha-dbd did not start is running in \"%s\": stop it first",
	               ctx->inst->data_dir);
}

/* By its handle, as the guard sees it too: a later order must not find the guard believing that the server runs. */
int driver_stop_server(struct driver_ctx *ctx, int signal, int limit_ms, struct err *e)
{
	if (ctx->server_pid == 0)
		return ERR_OK;
	kill(ctx->server_pid, signal);
	if (!disk_work_await_exit(ctx->server_pid, ctx->driver->flushers, limit_ms))
		return err_set(e, ERR_TIMEOUT, "the server's shutdown made no progress for %d ms", limit_ms);
	ctx->server_pid = 0;
	return ERR_OK;
}
