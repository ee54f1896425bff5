#include "drivers/common/standalone.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <unistd.h>

#define CERTIFICATE "standalone.pem"
#define PEM_MAX     (1 << 20)

int standalone_write(const struct driver_ctx *ctx, const char *name, const char *text, struct err *e)
{
	char path[DRIVER_PATH_SIZE], kept[DRIVER_PATH_SIZE + 16];

	snprintf(path, sizeof path, "%s/%s", ctx->inst->data_dir, name);
	snprintf(kept, sizeof kept, "%s.managed", path);
	if (link(path, kept) != 0 && errno != ENOENT && errno != EEXIST)
		return err_sys(e, errno, "could not keep \"%s\" as \"%s\"", path, kept);
	return file_update(path, text, NULL, e);
}

int standalone_keep_certificate(const struct driver_ctx *ctx, const char *path, char *ret, struct err *e)
{
	AUTO(buf_done) struct buf pem = {};

	TRY(file_read_tail(path, PEM_MAX, &pem, e));
	snprintf(ret, DRIVER_PATH_SIZE, "%s/" CERTIFICATE, ctx->inst->data_dir);
	TRY(save_file(ret, pem.data, pem.len, 0600, e));
	printf("The server keeps its TLS certificate in %s. It is no longer renewed: replace it with your own.\n", ret);
	return ERR_OK;
}

/* Not by a pattern: the logs and tablespaces of a user may be called mha.* too. */
int standalone_remove_markers(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const names[] = {"adopted",     "base",        "disk",         "errant",   "events",
	                                    "events.json", "fenced",      "final",        "id",       "incomplete",
	                                    "purged",      "reset",       "seed",         "starting", "unchecked",
	                                    "examined",    "group-files", "other-values", "persisted"};
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(names); i++) {
		snprintf(path, sizeof path, "%s/mha.%s", ctx->inst->data_dir, names[i]);
		TRY(file_remove(path, e));
	}
	if (ctx->driver->log_dir == NULL)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/%s/mha.disk", ctx->inst->data_dir, ctx->driver->log_dir);
	if (file_exists(path))
		TRY(file_remove(path, e));
	return ERR_OK;
}
