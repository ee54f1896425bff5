#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/failed_start.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/scratch.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define TRIAL          "trial"
#define TRIAL_CONF     TRIAL "/postgresql.auto.conf" /* read last */
#define TRIAL_LIMIT_MS 8000

static void add_line(struct buf *b, const char *name, const char *value)
{
	buf_printf(b, "%s = ", name);
	pg_add_setting(b, value);
	buf_puts(b, "\n");
}

/* These are relative to the real data directory. */
static void add_paths(const struct driver_ctx *ctx, const struct buf *conf, struct buf *b)
{
	static const char *const files[][2] = {{"ssl_cert_file", "server.crt"},
	                                       {"ssl_key_file", "server.key"},
	                                       {"ssl_ca_file", ""},
	                                       {"ssl_crl_file", ""},
	                                       {"ssl_crl_dir", ""},
	                                       {"ssl_dh_params_file", ""}};
	const char *logs = pg_conf_get(conf, "log_directory");
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(files); i++) {
		const char *value = pg_conf_get(conf, files[i][0]);

		if (value == NULL)
			value = files[i][1];
		if (value[0] != '\0' && value[0] != '/')
			add_line(b, files[i][0], pg_data_path(ctx, value, path));
	}
	if (logs != NULL && logs[0] != '/' && strchr(logs, '/') != NULL)
		add_line(b, "log_directory", pg_data_path(ctx, logs, path));
}

static int write_settings(const struct driver_ctx *ctx, const char *conf_name, const char *copy, bool has_auto, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {}, b = {};

	pg_conf_add_file(&conf, driver_path(ctx, conf_name, path));
	if (has_auto) {
		pg_conf_add_auto(&conf, ctx);
		add_line(&b, "include_if_exists", pg_data_path(ctx, "postgresql.auto.conf", path));
	}
	add_paths(ctx, &conf, &b);
	add_line(&b, "unix_socket_directories", ".");
	buf_puts(&b, "port = 1\nlog_destination = stderr\n");
	if (strcmp(copy, ctx->inst->data_dir) != 0) /* the server that it will replace has them now */
		buf_puts(&b, "huge_pages = off\n");
	add_line(&b, "external_pid_file", driver_path(ctx, TRIAL "/pid", path));
	return file_write(driver_path(ctx, TRIAL_CONF, path), b.data, b.len, e);
}

/* With a recovery.conf the startup process exits in good order, where it would panic for lack of a checkpoint. */
static int prepare(struct driver_ctx *ctx, const char *conf, const char *copy, bool has_auto, struct err *e)
{
	static const char *const dirs[] = {TRIAL, TRIAL "/global", TRIAL "/pg_wal", TRIAL "/pg_notify", TRIAL "/pg_dynshmem"};
	static const char *const files[] = {TRIAL "/PG_VERSION", TRIAL "/global/pg_control"};
	char from[DRIVER_PATH_SIZE], to[DRIVER_PATH_SIZE];

	TRY(file_remove_tree(driver_path(ctx, TRIAL, to), true, e));
	for (size_t i = 0; i < countof(dirs); i++)
		TRY(file_make_dirs(driver_path(ctx, dirs[i], to), 0700, e));
	for (size_t i = 0; i < countof(files); i++) {
		snprintf(from, sizeof from, "%s%s", copy, files[i] + strlen(TRIAL));
		TRY(file_copy(from, driver_path(ctx, files[i], to), e));
	}
	TRY(file_write(driver_path(ctx, TRIAL "/recovery.conf", to), "", 0, e));
	return write_settings(ctx, conf, copy, has_auto, e);
}

static const char *find_cause(const struct buf *said)
{
	const char *unknown = said->len > 0 ? strstr(said->data, "LOG:  unrecognized configuration") : NULL;

	return unknown != NULL ? unknown + strlen("LOG:  ") : failed_start_cause(said->data);
}

/* The startup process begins by creating pg_wal/archive_status. */
static int run(struct driver_ctx *ctx, const char *conf_name, const char *verbosity, const char *more, struct err *e)
{
	char dir[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];
	const char *options[] = {verbosity, more, NULL};
	struct pg_scratch server = {.kind = PG_SCRATCH_TRIAL,
	                            .data_dir = driver_path(ctx, TRIAL, dir),
	                            .conf = driver_path(ctx, conf_name, path),
	                            .options = options,
	                            .tool = {.limit_ms = TRIAL_LIMIT_MS, .is_session = true}};
	AUTO(buf_done) struct buf said = {};
	int rc = pg_scratch_run(ctx, &server, &said, e);

	if (file_exists(driver_path(ctx, TRIAL "/pg_wal/archive_status", path)))
		return ERR_OK;
	if (rc != ERR_IO)
		return rc;
	const char *cause = find_cause(&said);
	if (cause != NULL)
		return err_set(e, ERR_CONFIG, "%.*s", (int)strcspn(cause, "\n"), cause);
	return e->code = ERR_CONFIG;
}

/* The first run is silent, so that a trial that succeeds leaves no errors in the user's log directory. The logging
 * collector would hide the cause, so it runs again only if it is the cause. */
static int run_trials(struct driver_ctx *ctx, const char *conf, const char *copy, bool has_auto, struct err *e)
{
	const char *verbosity = "--log_min_messages=fatal";
	struct pg_control control;

	if (bin_dir_data_major(copy) != bin_dir_data_major(ctx->inst->data_dir)) /* names the parameters that it lacks */
		verbosity = "--log_min_messages=log";
	TRY(pg_read_control(ctx, copy, &control, e));
	TRY(prepare(ctx, conf, copy, has_auto, e));
	int rc = run(ctx, conf, "--log_min_messages=panic", NULL, e);
	if (rc != ERR_CONFIG)
		return rc;
	TRY(run(ctx, conf, verbosity, "--logging_collector=off", e));
	TRY(prepare(ctx, conf, copy, has_auto, e));
	return run(ctx, conf, "--log_min_messages=fatal", NULL, e);
}

static int try_start(struct driver_ctx *ctx, const char *conf, const char *copy, bool has_auto, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc = run_trials(ctx, conf, copy, has_auto, e);

	(void)!file_remove_tree(driver_path(ctx, TRIAL, path), true, NULL); /* the next trial removes what is left */
	return rc;
}

int pg_trial_copy(struct driver_ctx *ctx, const char *conf, const char *copy, struct err *e)
{
	return try_start(ctx, conf, copy, true, e);
}

int pg_trial_candidate(struct driver_ctx *ctx, const char *conf, struct err *e)
{
	return try_start(ctx, conf, ctx->inst->data_dir, false, e);
}

int pg_trial(struct driver_ctx *ctx, const char *conf, struct err *e)
{
	return pg_trial_copy(ctx, conf, ctx->inst->data_dir, e);
}

int pg_trial_classify(struct driver_ctx *ctx, struct err *e)
{
	struct err why = ERR_INIT;

	if (e->code == ERR_IO && pg_trial(ctx, PG_CONF, &why) == ERR_CONFIG && strstr(e->text, why.text) != NULL)
		e->code = ERR_CONFIG;
	return (int)e->code;
}
