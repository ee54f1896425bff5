#include "core/host/system/watchdog.h"

#include "core/base/try.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/major.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define ATTRIBUTE_SIZE 16

static int refuse_timeout(const char *device, int least_s, int timeout_s, struct err *e)
{
	return err_set(e, ERR_REFUSED, "%s: its minimum timeout is %d s, but the lease allows %d s: use a slower profile",
	               device, least_s, timeout_s);
}

static int set_timeout(int fd, const char *device, int timeout_s, struct err *e)
{
	int taken_s = timeout_s;
	struct stat st;

	if (fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode))
		return ERR_OK;
	if (ioctl(fd, WDIOC_SETTIMEOUT, &taken_s) != 0)
		return err_sys(e, errno, "%s: could not set a timeout of %d s", device, timeout_s);
	if (taken_s > timeout_s)
		return refuse_timeout(device, taken_s, timeout_s, e);
	return ERR_OK;
}

/* An attribute in sysfs, or "" if the driver is too old to have it. The first device has a second name, which is not its
 * own. */
static const char *read_attribute(const char *device, const struct stat *st, const char *name, char ret[ATTRIBUTE_SIZE])
{
	char path[PATH_MAX];
	ssize_t n = -1;
	int fd;

	if (S_ISFIFO(st->st_mode))
		snprintf(path, sizeof path, "%s.%s", device, name);
	else if (major(st->st_rdev) == MISC_MAJOR)
		snprintf(path, sizeof path, "/sys/class/watchdog/watchdog0/%s", name);
	else
		snprintf(path, sizeof path, "/sys/dev/char/%u:%u/%s", major(st->st_rdev), minor(st->st_rdev), name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0) {
		n = read(fd, ret, ATTRIBUTE_SIZE - 1);
		close(fd);
	}
	ret[n > 0 ? n : 0] = '\0';
	return ret;
}

/* A driver loaded with nowayout, or a kernel built so, ignores every wish to stop. */
static int check_stoppable(const char *device, struct stat *ret, struct err *e)
{
	char text[ATTRIBUTE_SIZE];

	if (stat(device, ret) != 0)
		return err_sys(e, errno, "%s", device);
	if (read_attribute(device, ret, "nowayout", text)[0] != '\0' && text[0] != '0')
		return err_set(e, ERR_REFUSED,
		               "%s cannot be disarmed (nowayout), so stopping mhad would reset this host: load its driver with "
		               "nowayout=0",
		               device);
	return ERR_OK;
}

static int open_device(const char *device, int *ret_fd, struct err *e)
{
	struct stat st;

	TRY(check_stoppable(device, &st, e));
	int fd = open(device, O_WRONLY | O_CLOEXEC | O_NONBLOCK);

	if (fd < 0)
		return err_sys(e, errno, "%s", device);
	*ret_fd = fd;
	return ERR_OK;
}

int watchdog_inspect(const char *device, int timeout_s, struct err *e)
{
	char text[ATTRIBUTE_SIZE];
	struct stat st;

	TRY(check_stoppable(device, &st, e));
	if (access(device, W_OK) != 0)
		return err_sys(e, errno, "%s", device);
	if (!S_ISCHR(st.st_mode) && !S_ISFIFO(st.st_mode))
		return err_set(e, ERR_REFUSED, "%s is not a device", device);
	if (strcmp(read_attribute(device, &st, "state", text), "active\n") == 0)
		return err_set(e, ERR_REFUSED, "%s is in use by another program", device);
	if (strtol(read_attribute(device, &st, "min_timeout", text), NULL, 10) > timeout_s)
		return refuse_timeout(device, (int)strtol(text, NULL, 10), timeout_s, e);
	return ERR_OK;
}

int watchdog_open(const char *device, int timeout_s, int *ret_fd, struct err *e)
{
	int fd = -1;

	TRY(open_device(device, &fd, e));
	int rc = set_timeout(fd, device, timeout_s, e);

	if (rc != ERR_OK) {
		watchdog_close(fd);
		return rc;
	}
	watchdog_feed(fd);
	*ret_fd = fd;
	return ERR_OK;
}

void watchdog_feed(int fd)
{
	struct stat st;

	if (ioctl(fd, WDIOC_KEEPALIVE, 0) == 0 || fstat(fd, &st) != 0 || !S_ISFIFO(st.st_mode))
		return;
	if (write(fd, "+", 1) < 0)
		return; /* its reader has gone or sleeps */
}

int watchdog_disarm(const char *device, struct err *e)
{
	int fd = -1;

	TRY(open_device(device, &fd, e));
	watchdog_close(fd);
	return ERR_OK;
}

void watchdog_close(int fd)
{
	int stop = WDIOS_DISABLECARD;

	(void)ioctl(fd, WDIOC_SETOPTIONS, &stop); /* some drivers know only this, others only the letter */
	if (write(fd, "V", 1) < 0) {
		/* A driver without magic close stops at the close by itself, or never. */
	}
	close(fd);
}
