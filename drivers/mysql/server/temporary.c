#include "drivers/mysql/server/temporary.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/procs.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>

#define WORDS_MAX 48

static const char *const common_options[] = {TEMPORARY_OPTIONS, "--read-only=OFF", "--loose-super-read-only=OFF", NULL};

static const char *const data_options[][5] = {
        /* It has no named time zones, and nothing that the user's init_file refers to. */
        [TEMPORARY_EMPTY] = {"--default-time-zone=SYSTEM", "--init-file=/dev/null", "--pid-file=temporary.pid"},
        /* These engines would repeat their changes on another server. */
        [TEMPORARY_COPY] = {"--loose-plugin-federated=OFF", "--loose-plugin-spider=OFF", "--loose-plugin-connect=OFF",
                            "--loose-plugin-s3=OFF"},
};

/* Each word ends with a zero byte. */
static void add_word(struct buf *words, const char *prefix, const char *value)
{
	if (value == NULL)
		return;
	buf_puts(words, prefix);
	buf_add(words, value, strlen(value) + 1);
}

static void add_command(struct buf *words, const char *program, const struct temporary *t)
{
	if (t->system_zone != NULL) {
		add_word(words, "", "/usr/bin/env");
		add_word(words, "TZ=", t->system_zone);
	}
	add_word(words, "", program);
	add_word(words, "--defaults-file=", t->conf);
	for (const char *const *option = common_options; *option != NULL; option++)
		add_word(words, "", *option);
	for (const char *const *option = data_options[t->data]; *option != NULL; option++)
		add_word(words, "", *option);
	add_word(words, "--datadir=", t->data_dir);
	add_word(words, "--socket=", t->socket);
	add_word(words, "--init-file=", t->init_file);
	add_word(words, "--log-error=", t->error_log);
	for (size_t i = 0; i < TEMPORARY_MORE_MAX; i++)
		add_word(words, "", t->more[i]);
}

int temporary_start(struct driver_ctx *ctx, const struct temporary *t, struct err *e)
{
	const char *argv[WORDS_MAX + 1] = {0};
	char program[MY_PATH_SIZE];
	AUTO(buf_done) struct buf words = {};
	size_t count = 0;

	TRY(my_find_program(ctx, t->program != NULL ? t->program : my_of(ctx)->f->program, program, e));
	add_command(&words, program, t);
	for (size_t at = 0; at < words.len; at += strlen(words.data + at) + 1) {
		assert(count < WORDS_MAX);
		argv[count++] = words.data + at;
	}
	if (t->ret_process != NULL)
		return procs_start_scratch(argv, t->output_path, t->ret_process, e);
	return tool_run(&(struct tool){.argv = argv, .limit_ms = t->limit_ms}, t->ret_output, e);
}
