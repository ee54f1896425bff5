#include "drivers/postgresql/server/scratch.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/pgbase/server/server.h"

#include <assert.h>
#include <limits.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>

#define ARGS_MAX 48

/* The command line overrides ALTER SYSTEM, and changes no configuration file. A server starts only if both WAL sizes hold two
 * segments, which initdb allows to have 1 GB. Without recycling, the sizes reserve no space. */
static const struct {
	enum pg_scratch_kind kind; /* and the later kinds */
	const char *option;
} isolation[] = {
        {PG_SCRATCH_OWN, "--listen_addresses="},        {PG_SCRATCH_OWN, "--synchronous_standby_names="},
        {PG_SCRATCH_TRIAL, "--max_worker_processes=0"}, {PG_SCRATCH_TRIAL, "--max_logical_replication_workers=0"},
        {PG_SCRATCH_COPY, "--archive_mode=off"},        {PG_SCRATCH_COPY, "--archive_cleanup_command="},
        {PG_SCRATCH_COPY, "--recovery_end_command="},   {PG_SCRATCH_COPY, "--primary_conninfo="},
        {PG_SCRATCH_COPY, "--huge_pages=off"},          {PG_SCRATCH_COPY, "--wal_recycle=off"},
        {PG_SCRATCH_COPY, "--min_wal_size=2GB"},        {PG_SCRATCH_COPY, "--max_wal_size=2GB"},
};

struct command {
	char program[DRIVER_PATH_SIZE], conf[PATH_MAX + 32], data[PATH_MAX + 32];
	const char *argv[ARGS_MAX];
};

static int build_command(const struct driver_ctx *ctx, const struct pg_scratch *s, struct command *c, struct err *e)
{
	size_t count = 1;

	assert(s->kind != PG_SCRATCH_OWN || s->database != NULL);
	TRY(pg_find_program_of(ctx, bin_dir_data_major(s->data_dir), "postgres", c->program, e));
	c->argv[0] = c->program;
	if (s->database != NULL)
		c->argv[count++] = "--single";
	snprintf(c->data, sizeof c->data, "--data_directory=%s", s->data_dir); /* a configuration file would override -D */
	c->argv[count++] = "-D";
	c->argv[count++] = s->data_dir;
	c->argv[count++] = c->data;
	if (s->conf != NULL) {
		snprintf(c->conf, sizeof c->conf, "--config_file=%s", s->conf);
		c->argv[count++] = c->conf;
	}
	for (size_t i = 0; i < countof(isolation); i++)
		if (isolation[i].kind <= s->kind)
			c->argv[count++] = isolation[i].option;
	for (const char *const *option = s->options; option != NULL && *option != NULL; option++) {
		assert(count + 2 < ARGS_MAX);
		c->argv[count++] = *option;
	}
	c->argv[count] = s->database;
	c->argv[count + 1] = NULL;
	return ERR_OK;
}

int pg_scratch_run(const struct driver_ctx *ctx, const struct pg_scratch *s, struct buf *out, struct err *e)
{
	struct tool t = s->tool;
	struct command c;

	TRY(build_command(ctx, s, &c, e));
	t.argv = c.argv;
	return tool_run(&t, out, e);
}

int pg_scratch_start(const struct driver_ctx *ctx, const struct pg_scratch *s, int log_fd, struct spawned *ret, struct err *e)
{
	struct spawn_opts o = {.cwd = "/",
	                       .stdin_fd = -1,
	                       .stdout_fd = log_fd,
	                       .stderr_fd = log_fd,
	                       .parent_death_signal = SIGQUIT};
	struct command c;

	TRY(build_command(ctx, s, &c, e));
	o.argv = c.argv;
	return spawn_start(&o, ret, e);
}

void pg_scratch_add_options(struct buf *out)
{
	for (size_t i = 0; i < countof(isolation); i++)
		buf_printf(out, " %s", isolation[i].option);
}
