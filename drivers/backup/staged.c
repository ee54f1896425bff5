#include "drivers/backup/staged.h"

#include "core/base/clock.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/common/progress.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define MARK_SIZE  48   /* the number, and the uptime in seconds */
#define LIFETIME_S 3600 /* a restore installs its copy as soon as the group has stopped */

int staged_check_abandoned(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const marks[] = {STAGED_FOR_EPOCH, STAGED_REPLACING};
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(marks); i++)
		if (file_exists(driver_path(ctx, marks[i], path)))
			return err_set(e, ERR_REFUSED,
			               "a restore by release 0.2.0 is unfinished: let release 0.5.0 finish it, or remove "
			               "\"%s\" "
			               "to abandon it",
			               path);
	return ERR_OK;
}

int staged_dir(const struct driver_ctx *ctx, char ret[PATH_MAX], struct err *e)
{
	return set_aside_work_dir(ctx, "restored", ret, PATH_MAX, e);
}

int staged_put(const struct driver_ctx *ctx, const char *dir, const char *mark, uint64_t number, struct err *e)
{
	char path[PATH_MAX], text[MARK_SIZE];

	progress_assume(true); /* a flush shows in no counter */
	int rc = tree_sync(&(struct tree){dir, NULL}, e);
	progress_assume(false);
	TRY(rc);

	TRY(staged_dir(ctx, path, e));
	if (rename(dir, path) != 0)
		return err_sys(e, errno, "rename \"%s\"", dir);
	TRY(save_sync_parent(path, e));
	snprintf(text, sizeof text, "%" PRIu64 " %" PRId64, number, clock_now_ms() / 1000);
	return file_write(driver_path(ctx, mark, path), text, strlen(text), e);
}

int staged_require(const struct driver_ctx *ctx, const char *mark, uint64_t number, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "");
	int rc = file_read_tail(driver_path(ctx, mark, path), MARK_SIZE, &text, e);
	if (rc == ERR_NOTFOUND || (rc == ERR_OK && strtoull(text.data, NULL, 10) != number))
		return err_set(e, ERR_NOTFOUND, "the recovered copy is no longer on this node: repeat the restore");
	return rc;
}

/* The marks go first, so that a partly removed copy is never installed. */
static int unmark(const struct driver_ctx *ctx, char ret_dir[PATH_MAX], struct err *e)
{
	static const char *const marks[] = {STAGED_AS_COPY, STAGED_CLONED};
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(marks); i++)
		TRY(file_remove(driver_path(ctx, marks[i], path), e));
	return staged_dir(ctx, ret_dir, e);
}

int staged_discard(const struct driver_ctx *ctx, struct err *e)
{
	char dir[PATH_MAX];

	TRY(staged_check_abandoned(ctx, e));
	TRY(unmark(ctx, dir, e));
	return file_remove_tree(dir, true, e);
}

/* Either clock will do: the date may jump, and the uptime begins again after a reboot. */
static bool is_recent(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	const char *uptime = NULL;
	AUTO(buf_done) struct buf text = {};
	struct stat st;

	if (stat(driver_path(ctx, STAGED_AS_COPY, path), &st) != 0)
		return false;
	if (llabs(time(NULL) - st.st_mtime) < LIFETIME_S)
		return true;
	if (file_read_tail(path, MARK_SIZE, &text, NULL) == ERR_OK && text.len > 0)
		uptime = strchr(text.data, ' ');
	return uptime != NULL && llabs(clock_now_ms() / 1000 - strtoll(uptime, NULL, 10)) < LIFETIME_S;
}

int staged_expire(const struct driver_ctx *ctx, struct err *e)
{
	char path[PATH_MAX];

	if (is_recent(ctx) || staged_check_abandoned(ctx, nullptr) != ERR_OK)
		return ERR_OK;
	TRY(unmark(ctx, path, e));
	return file_remove_some(path, e);
}
