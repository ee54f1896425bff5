#include "drivers/postgresql/server/scratch.h"

#include "core/config/bin_dir.h"
#include "drivers/pgbase/server/server.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>

#define ARGS_MAX 48

/* The command line overrides ALTER SYSTEM, and changes no configuration file. */
static const struct {
	enum pg_scratch_kind kind; /* and the later kinds */
	const char *option;
} isolation[] = {
        {PG_SCRATCH_OWN, "--listen_addresses="},        {PG_SCRATCH_OWN, "--synchronous_standby_names="},
        {PG_SCRATCH_TRIAL, "--max_worker_processes=0"}, {PG_SCRATCH_TRIAL, "--max_logical_replication_workers=0"},
        {PG_SCRATCH_COPY, "--archive_mode=off"},        {PG_SCRATCH_COPY, "--archive_cleanup_command="},
        {PG_SCRATCH_COPY, "--recovery_end_command="},   {PG_SCRATCH_COPY, "--primary_conninfo="},
        {PG_SCRATCH_COPY, "--huge_pages=off"},
};

int pg_scratch_run(const struct driver_ctx *ctx, const struct pg_scratch *s, struct buf *out, struct err *e)
{
	char program[DRIVER_PATH_SIZE], conf[PATH_MAX + 32], data[PATH_MAX + 32];
	const char *argv[ARGS_MAX] = {program};
	struct tool t = s->tool;
	size_t count = 1;
	int rc = pg_find_program_of(ctx, bin_dir_data_major(s->data_dir), "postgres", program, e);

	assert(s->kind != PG_SCRATCH_OWN || s->database != NULL);
	if (rc != ERR_OK)
		return rc;
	if (s->database != NULL)
		argv[count++] = "--single";
	snprintf(data, sizeof data, "--data_directory=%s", s->data_dir); /* a configuration file would override -D */
	argv[count++] = "-D";
	argv[count++] = s->data_dir;
	argv[count++] = data;
	if (s->conf != NULL) {
		snprintf(conf, sizeof conf, "--config_file=%s", s->conf);
		argv[count++] = conf;
	}
	for (size_t i = 0; i < sizeof isolation / sizeof isolation[0]; i++)
		if (isolation[i].kind <= s->kind)
			argv[count++] = isolation[i].option;
	for (const char *const *option = s->options; option != NULL && *option != NULL; option++) {
		assert(count + 2 < ARGS_MAX);
		argv[count++] = *option;
	}
	argv[count] = s->database;
	t.argv = argv;
	return tool_run(&t, out, e);
}

void pg_scratch_add_options(struct buf *out)
{
	for (size_t i = 0; i < sizeof isolation / sizeof isolation[0]; i++)
		buf_printf(out, " %s", isolation[i].option);
}
