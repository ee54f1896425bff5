#include "drivers/dbd/disk_probe.h"

#include "core/base/log.h"
#include "core/ipc/seqsock.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/file.h"
#include "drivers/host/periodic.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define DISK_FULL_BYTES (64 << 20) /* four WAL files of PostgreSQL */

static struct {
	const struct driver_ctx *ctx;
	uint32_t seq;
	struct periodic repeater;
} probe;

/* A write that is forced out: reads and plain writes are answered from memory while a disk hangs. What else is wrong with it
 * the server finds out by itself. */
static void touch_disk(const struct driver_ctx *ctx, const char *dir)
{
	char path[DRIVER_PATH_SIZE + 16];
	int fd;

	snprintf(path, sizeof path, "%s/mha.disk", dir);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return;
	if ((file_is_group_dir(dir) && fchmod(fd, 0640) != 0) || pwrite(fd, "mha\n", 4, 0) != 4 || fdatasync(fd) != 0)
		log_warn(ctx->obj, "write to \"%s\": %s", path, strerror(errno));
	close(fd);
}

/* A server that cannot write its next WAL files stops. */
static bool is_disk_full(const char *dir)
{
	struct statvfs s;

	return statvfs(dir, &s) == 0 && (uint64_t)s.f_bavail * s.f_frsize < DISK_FULL_BYTES;
}

/* The data directory's disk, and that of the log if it has its own. */
static enum dbd_disk test_disks(const struct driver_ctx *ctx)
{
	const char *data_dir = ctx->inst->data_dir;
	char log_dir[DRIVER_PATH_SIZE];
	struct stat data, log;
	bool is_separate;

	snprintf(log_dir, sizeof log_dir, "%s/%s", data_dir, ctx->driver->log_dir != NULL ? ctx->driver->log_dir : "");
	is_separate = stat(data_dir, &data) == 0 && stat(log_dir, &log) == 0 && data.st_dev != log.st_dev;
	touch_disk(ctx, data_dir);
	if (is_separate)
		touch_disk(ctx, log_dir);
	if (ctx->driver->free_bytes != NULL && ctx->driver->free_bytes(ctx) < DISK_FULL_BYTES)
		return DBD_DISK_FULL;
	return is_disk_full(data_dir) || (is_separate && is_disk_full(log_dir)) ? DBD_DISK_FULL : DBD_DISK_FINE;
}

static int report(enum dbd_disk disk, struct err *e)
{
	struct work_msg m = {.type = WORK_DISK_OK, .seq = probe.seq};

	m.order.report.disk = (uint8_t)disk;
	return seq_send(WORK_FD, &m, sizeof m, e);
}

static void repeat(void)
{
	if (report(test_disks(probe.ctx), NULL) != ERR_OK)
		log_debug(probe.ctx->obj, "could not report the disk test to the guard");
}

int disk_probe_start(const struct driver_ctx *ctx, uint32_t seq, enum dbd_disk *ret, struct err *e)
{
	int rc;

	probe.ctx = ctx;
	probe.seq = seq;
	*ret = test_disks(ctx);
	rc = report(*ret, e);
	return rc == ERR_OK ? periodic_start(&probe.repeater, DISK_PROBE_EVERY_MS, repeat, e) : rc;
}

void disk_probe_stop(void)
{
	periodic_stop(&probe.repeater);
}
