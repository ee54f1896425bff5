#include "drivers/pgbase/server/auto_conf.h"

#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define AUTO_CONF     "postgresql.auto.conf"
#define AUTO_CONF_MAX (1 << 20)
#define SAVED         "auto.conf."

/* The name contains the data's major version: another version may refuse to start with these settings. Returns buf. */
static char *saved_path(const struct driver_ctx *ctx, char *buf)
{
	char name[48];

	snprintf(name, sizeof name, SAVED "%u", bin_dir_data_major(ctx->inst->data_dir));
	return driver_path(ctx, name, buf);
}

int pg_auto_conf_save(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf text = {0};
	int rc;

	if (pg_interrupted(ctx) != NULL) /* the file may already be the source's */
		return ERR_OK;
	rc = file_read_tail(pg_data_path(ctx, AUTO_CONF, path), AUTO_CONF_MAX, &text, e);
	if (rc == ERR_OK)
		rc = file_write(saved_path(ctx, path), text.len > 0 ? text.data : "", text.len, e);
	buf_done(&text);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

/* A backup tool writes the restore_command that its copy needs for recovery. The last entry of a parameter wins. */
static void add_restore_command(const char *path, struct buf *own)
{
	static const char name[] = "restore_command";
	struct buf copied = {0}, line = {0};
	const char *at = file_read_tail(path, AUTO_CONF_MAX, &copied, NULL) == ERR_OK && copied.len > 0 ? copied.data : "";

	for (; *at != '\0'; at += strspn(at, "\n")) {
		size_t len = strcspn(at, "\n");

		if (strncmp(at, name, sizeof name - 1) == 0) {
			buf_clear(&line);
			buf_printf(&line, "\n%.*s\n", (int)len, at);
		}
		at += len;
	}
	if (line.len > 0 && (own->len < line.len || strcmp(own->data + own->len - line.len, line.data) != 0))
		buf_puts(own, line.data);
	buf_done(&copied);
	buf_done(&line);
}

int pg_auto_conf_restore(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf own = {0};
	int rc = file_read_tail(saved_path(ctx, path), AUTO_CONF_MAX, &own, e);

	pg_data_path(ctx, AUTO_CONF, path);
	if (rc == ERR_OK && ctx->inst->clone.command != NULL)
		add_restore_command(path, &own);
	if (rc == ERR_OK)
		rc = file_write(path, own.len > 0 ? own.data : "", own.len, e);
	buf_done(&own);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

struct majors {
	unsigned long from, until;
};

static int remove_saved(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct majors *majors = arg;
	unsigned long major;

	if (strncmp(name, SAVED, strlen(SAVED)) != 0)
		return ERR_OK;
	major = strtoul(name + strlen(SAVED), NULL, 10);
	return major >= majors->from && major < majors->until ? file_remove(path, e) : ERR_OK;
}

int pg_auto_conf_forget(const struct driver_ctx *ctx, struct err *e)
{
	const struct majors majors = {bin_dir_data_major(ctx->inst->data_dir), ULONG_MAX};

	return file_each_entry(ctx->state_dir, remove_saved, &majors, e);
}

int pg_auto_conf_forget_earlier(const struct driver_ctx *ctx, struct err *e)
{
	const struct majors majors = {0, bin_dir_data_major(ctx->inst->data_dir)};

	return file_each_entry(ctx->state_dir, remove_saved, &majors, e);
}
