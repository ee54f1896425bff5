#include "drivers/mysql/server/external_tables.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/check/survey.h"
#include "drivers/host/disk_list.h"
#include "drivers/host/file.h"
#include "drivers/host/snapshot.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

struct table {
	char inside[PATH_MAX], outside[PATH_MAX];
};

/* ret: globfree. */
static void find(const char *dir, const char *pattern, glob_t *ret)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", dir, pattern);
	(void)glob(path, GLOB_BRACE, NULL, ret);
}

static int read_link_file(const char *path, struct table *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "");
	TRY(file_read_tail(path, PATH_MAX - 1, &text, e));
	snprintf(ret->outside, sizeof ret->outside, "%.*s", (int)strcspn(text.data, "\r\n"), text.data);
	snprintf(ret->inside, sizeof ret->inside, "%.*sibd", (int)(strlen(path) - strlen("isl")), path);
	return ERR_OK;
}

/* One of the two paths has the whole file at every instant. If `to` exists, the file is kept beside it as NAME.moved. */
static int move(const char *from, const char *to, struct err *e)
{
	static const char script[] = "set -e; mkdir -p \"${2%/*}\"; rm -f \"$2.moved\"\n"
	                             "ln \"$1\" \"$2.moved\" 2>/dev/null || cp -p \"$1\" \"$2.moved\"; sync \"$2.moved\"\n"
	                             "[ -e \"$2\" ] || mv \"$2.moved\" \"$2\"; sync -f \"$2\"; rm \"$1\"; sync \"${1%/*}\"";
	const char *argv[] = {"/bin/sh", "-c", script, "mha-dbd", from, to, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "moving a table's file"};

	return tool_run(&t, NULL, e);
}

/* The table's DATA DIRECTORY, below which the server creates the database's directory. buf: PATH_MAX. */
static const char *base_of(const struct table *t, char *buf)
{
	str_copy(buf, PATH_MAX, t->outside);
	return dirname(dirname(buf));
}

uint64_t external_tables_measure(const struct driver_ctx *ctx)
{
	AUTO(globfree) glob_t links = {};
	uint64_t bytes = 0;
	struct table t;
	struct stat st;

	find(ctx->inst->data_dir, "*/*.isl", &links);
	for (size_t i = 0; i < links.gl_pathc; i++)
		if (read_link_file(links.gl_pathv[i], &t, NULL) == ERR_OK && stat(t.outside, &st) == 0)
			bytes += (uint64_t)st.st_size;
	return bytes;
}

void external_tables_list_directories(const struct driver_ctx *ctx, struct buf *dirs)
{
	char list[OPTION_VALUE_SIZE], *rest = list;
	AUTO(globfree) glob_t links = {};
	struct table t;

	find(ctx->inst->data_dir, "*/*.isl", &links);
	for (size_t i = 0; i < links.gl_pathc; i++)
		if (read_link_file(links.gl_pathv[i], &t, NULL) == ERR_OK)
			disk_list_add(dirs, dirname(t.outside));
	if (!options_get(ctx, "innodb_directories", list))
		return;
	while (rest != NULL)
		disk_list_add(dirs, strsep(&rest, ";"));
}

void external_tables_survey(const struct driver_ctx *ctx, struct survey *s)
{
	char base[PATH_MAX];
	struct table t;
	AUTO(globfree) glob_t links = {};

	find(ctx->inst->data_dir, "*/*.isl", &links);
	for (size_t i = 0; i < links.gl_pathc; i++)
		if (read_link_file(links.gl_pathv[i], &t, NULL) == ERR_OK)
			survey_require(s, base_of(&t, base));
}

static void add_place(struct buf *places, char *path)
{
	char *name = strrchr(path, '/');

	if (name == NULL)
		return;
	*name++ = '\0';
	snapshot_add(places, path, name);
}

static int gather_linked(const struct driver_ctx *ctx, struct buf *places, struct err *e)
{
	AUTO(globfree) glob_t links = {};
	struct table t;

	find(ctx->inst->data_dir, "*/*.isl", &links);
	for (size_t i = 0; i < links.gl_pathc; i++) {
		TRY(read_link_file(links.gl_pathv[i], &t, e));
		if (!file_exists(t.outside) || survey_inside(ctx, t.outside) != NULL)
			continue;
		if (places != NULL) {
			add_place(places, t.outside);
		} else {
			TRY(move(t.outside, t.inside, e));
			TRY(file_remove(links.gl_pathv[i], e));
		}
	}
	return ERR_OK;
}

static int gather_directory(const struct driver_ctx *ctx, const char *dir, struct buf *places, struct err *e)
{
	char inside[PATH_MAX];
	AUTO(globfree) glob_t files = {};

	find(dir, "{*,*/*}.ibd", &files);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		snprintf(inside, sizeof inside, "%s/%s", ctx->inst->data_dir, files.gl_pathv[i] + strlen(dir));
		if (survey_inside(ctx, files.gl_pathv[i]) != NULL)
			continue;
		if (places != NULL)
			add_place(places, files.gl_pathv[i]);
		else
			TRY(move(files.gl_pathv[i], inside, e));
	}
	return ERR_OK;
}

/* With `places`, the files are only listed there. */
static int gather(const struct driver_ctx *ctx, struct buf *places, struct err *e)
{
	char list[OPTION_VALUE_SIZE], *save = NULL;

	if (my_flavour_of(ctx->inst->engine)->is_mariadb)
		return gather_linked(ctx, places, e);
	if (!options_get(ctx, "innodb_directories", list))
		return ERR_OK;
	for (char *dir = strtok_r(list, ";", &save); dir != NULL; dir = strtok_r(NULL, ";", &save))
		TRY(gather_directory(ctx, dir, places, e));
	return ERR_OK;
}

int external_tables_gather(const struct driver_ctx *ctx, struct err *e)
{
	return gather(ctx, NULL, e);
}

int external_tables_list_places(const struct driver_ctx *ctx, struct buf *places, struct err *e)
{
	return gather(ctx, places, e);
}

/* MySQL's CLONE writes to the final paths itself. */
int external_tables_place(const struct driver_ctx *ctx, struct err *e)
{
	char base[PATH_MAX];
	struct table t;
	AUTO(globfree) glob_t links = {};

	find(ctx->inst->data_dir, "*/*.isl", &links);
	for (size_t i = 0; i < links.gl_pathc; i++) {
		TRY(read_link_file(links.gl_pathv[i], &t, e));
		if (file_exists(t.inside) && access(base_of(&t, base), W_OK) == 0 && !file_exists(t.outside))
			TRY(move(t.inside, t.outside, e));
		else
			TRY(file_remove(links.gl_pathv[i], e));
	}
	return ERR_OK;
}
