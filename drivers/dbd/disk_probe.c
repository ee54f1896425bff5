#include "drivers/dbd/disk_probe.h"

#include "core/base/clock.h"
#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "drivers/check/inspect.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/disk_list.h"
#include "drivers/host/file.h"
#include "drivers/host/periodic.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIST_EVERY_MS 10000
#define ALERT_MS      10000 /* how long the writes follow each other closely after a slow one */
#define DEVICES_MAX   32
#define TRIAL_PAGES   8

struct device {
	dev_t id;
	const char *dir; /* in probe.dirs */
	bool can_fill;
	struct disk_devices below;
};

static struct {
	const struct driver_ctx *ctx;
	uint32_t seq;
	struct buf dirs;
	size_t growing_len; /* the directories before this offset hold files that grow */
	size_t cursor;      /* the next one to get a trial write */
	struct device devices[DEVICES_MAX];
	int device_count;
	int64_t list_due_ms, round_ms, alert_until_ms;
	bool had_error;
	struct disk_verdict verdict;
	struct periodic repeater;
} probe;

/* The file has no name, so no backup sees it. Returns an errno value. */
static int write_unnamed(const char *dir, int pages, bool is_synced)
{
	static const char page[4096];
	AUTO(close_local) int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

	if (fd < 0)
		return errno == EOPNOTSUPP || errno == EISDIR ? 0 : errno; /* no O_TMPFILE here */
	for (int i = 0; i < pages; i++)
		if (write(fd, page, sizeof page) < 0)
			return errno;
	if (is_synced && fdatasync(fd) != 0)
		return errno;
	return 0;
}

/* Overwriting a file needs no commit of the file system's journal, which would wait for other files. */
static int write_named(const char *dir, bool may_create)
{
	char path[DRIVER_PATH_SIZE + 16];

	snprintf(path, sizeof path, "%s/mha.disk", dir);
	AUTO(close_local) int fd = open(path, O_WRONLY | (may_create ? O_CREAT : 0) | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd < 0)
		return errno;
	if (file_is_group_dir(dir) && fchmod(fd, 0640) != 0)
		return errno;
	if (pwrite(fd, "mha\n", 4, 0) < 0)
		return errno;
	if (fdatasync(fd) != 0)
		return errno;
	return 0;
}

/* A directory may have been dropped since it was listed. Permissions are no fault of the disk, and a move would not be their
 * remedy. */
static void note_error(struct disk_verdict *v, const char *dir, int error)
{
	if (error == 0 || error == ENOENT || error == ENOTDIR || v->has_failed)
		return;
	v->has_failed = error != EACCES && error != EPERM;
	v->is_dead = (error == EIO || error == EROFS) && dir != probe.ctx->state_dir;
	snprintf(v->error, sizeof v->error, "%s in \"%s\"", strerror(error), dir);
}

/* Others, such as lost+found, are not the server's. One that cannot be read is tested, so that its error shows. */
static bool is_own(const char *dir, struct stat *ret)
{
	*ret = (struct stat){0};
	return stat(dir, ret) != 0 ? errno != ENOENT : ret->st_uid == geteuid();
}

static void add_device(const char *dir, bool can_fill)
{
	struct stat st;

	if (!is_own(dir, &st) && probe.device_count > 0)
		return;
	for (int i = 0; i < probe.device_count; i++)
		if (probe.devices[i].id == st.st_dev)
			return;
	if (probe.device_count < DEVICES_MAX)
		probe.devices[probe.device_count++] = (struct device){st.st_dev, dir, can_fill, disk_activity_find(dir)};
}

static void list_directories(const struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf fixed = {};

	buf_clear(&probe.dirs);
	if (ctx->driver->inspect != NULL)
		ctx->driver->inspect->directories(ctx, &probe.dirs, &fixed);
	disk_list_add(&probe.dirs, ctx->inst->data_dir);
	probe.growing_len = probe.dirs.len;
	if (fixed.len > 0)
		buf_add(&probe.dirs, fixed.data, fixed.len);

	probe.device_count = 0;
	add_device(ctx->inst->data_dir, true);
	for (size_t at = 0; at < probe.dirs.len; at += strlen(probe.dirs.data + at) + 1)
		add_device(probe.dirs.data + at, at < probe.growing_len);
	if (probe.cursor >= probe.dirs.len || (probe.cursor > 0 && probe.dirs.data[probe.cursor - 1] != '\0'))
		probe.cursor = 0;
}

/* Finds what concerns one directory only, such as a quota. The cursor stays at one that fails. */
static void try_next_directory(struct disk_verdict *v)
{
	const char *dir = probe.dirs.data + probe.cursor;
	struct stat st;
	int error = is_own(dir, &st) ? write_unnamed(dir, TRIAL_PAGES, false) : 0;

	note_error(v, dir, error);
	if (error == 0 || error == ENOENT || error == ENOTDIR)
		probe.cursor = (probe.cursor + strlen(dir) + 1) % probe.dirs.len;
}

/* A server that cannot write its next WAL files stops. */
static void measure(const struct device *d, struct disk_verdict *v)
{
	struct fs_space fs;
	uint64_t bytes;

	if (!d->can_fill || !fs_space_read(d->dir, &fs))
		return;
	bytes = MAX(fs.free_bytes, 1);
	v->free_bytes = v->free_bytes == 0 ? bytes : MIN(v->free_bytes, bytes);
	if (bytes < DISK_FULL_BYTES)
		v->disk = DBD_DISK_FULL;
	if (fs.is_out_of_inodes)
		note_error(v, d->dir, ENOSPC);
}

static int report(const struct device *next, struct err *e)
{
	struct work_msg m = {.type = WORK_DISK_OK, .seq = probe.seq, .devices = next->below};

	m.order.report.disk = probe.verdict.disk;
	m.order.report.disk_free_bytes = probe.verdict.free_bytes;
	m.order.report.is_disk_dead = probe.verdict.has_failed && probe.verdict.is_dead;
	if (probe.verdict.has_failed)
		STR_COPY(m.order.report.disk_error, probe.verdict.error);
	return seq_send(WORK_FD, &m, sizeof m, e);
}

/* Writes that are forced out: reads and plain writes are answered from memory while a disk hangs. The caller reports the last
 * device's answer. */
static void write_to_devices(struct disk_verdict *v, bool may_create)
{
	int64_t begun_ms = clock_now_ms();

	note_error(v, probe.devices[0].dir, write_named(probe.devices[0].dir, may_create));
	for (const struct device *d = probe.devices + 1; d < probe.devices + probe.device_count; d++) {
		if (report(d, NULL) != ERR_OK)
			return;
		note_error(v, d->dir, write_unnamed(d->dir, 1, true));
	}
	if (clock_now_ms() - begun_ms > DISK_PROBE_REPEAT_MS)
		probe.alert_until_ms = clock_now_ms() + ALERT_MS;
}

static void repeat(void)
{
	write_to_devices(&(struct disk_verdict){0}, false);
	if (report(probe.devices, NULL) != ERR_OK)
		log_debug(probe.ctx->obj, "could not report the disk test to the guard");
}

/* An error moves the primary only if it is seen twice in a row. */
static void judge(struct disk_verdict *v)
{
	bool has_error = v->has_failed;

	v->has_failed = has_error && probe.had_error;
	probe.had_error = has_error;
	if (v->has_failed)
		v->disk = DBD_DISK_FULL;
}

int disk_probe_start(const struct driver_ctx *ctx, uint32_t seq, struct disk_verdict *ret, struct err *e)
{
	struct disk_verdict v = {0};

	probe.ctx = ctx;
	probe.seq = seq;
	probe.round_ms = clock_now_ms();
	/* A directory that cannot be read would drop out of the list. */
	if (probe.round_ms >= probe.list_due_ms && !probe.had_error) {
		list_directories(ctx);
		probe.list_due_ms = probe.round_ms + LIST_EVERY_MS;
	}
	write_to_devices(&v, true);
	for (int i = 0; i < probe.device_count; i++)
		measure(&probe.devices[i], &v);
	note_error(&v, ctx->state_dir, write_unnamed(ctx->state_dir, 1, false));
	try_next_directory(&v);
	judge(&v);
	*ret = probe.verdict = v;
	TRY(report(probe.devices, e));
	return periodic_start(&probe.repeater, DISK_PROBE_REPEAT_MS, repeat, e);
}

void disk_probe_stop(void)
{
	int64_t left_ms;

	periodic_stop(&probe.repeater);
	while ((left_ms = probe.round_ms + DISK_PROBE_EVERY_MS - clock_now_ms()) > 0 && clock_now_ms() < probe.alert_until_ms) {
		poll(NULL, 0, (int)MIN(left_ms, DISK_PROBE_REPEAT_MS));
		repeat();
	}
}

const struct buf *disk_probe_directories(void)
{
	return &probe.dirs;
}
