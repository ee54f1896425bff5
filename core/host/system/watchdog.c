#include "core/host/system/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/major.h>
#include <linux/watchdog.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

static int set_timeout(int fd, const char *device, int timeout_s, struct err *e)
{
	int taken_s = timeout_s;
	struct stat st;

	if (fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode))
		return ERR_OK;
	if (ioctl(fd, WDIOC_SETTIMEOUT, &taken_s) != 0)
		return err_sys(e, errno, "%s: could not set a timeout of %d s", device, timeout_s);
	if (taken_s > timeout_s)
		return err_set(e, ERR_REFUSED,
		               "%s: its minimum timeout is %d s, but the lease allows %d s: use a slower profile", device,
		               taken_s, timeout_s);
	return ERR_OK;
}

/* A driver loaded with nowayout, or a kernel built so, ignores every wish to stop. The first device has a second name, which is
 * not its own. */
static bool is_stoppable(const char *device, const struct stat *st)
{
	char path[PATH_MAX], text[4] = "";
	ssize_t n;
	int fd;

	if (S_ISFIFO(st->st_mode))
		snprintf(path, sizeof path, "%s.nowayout", device);
	else if (major(st->st_rdev) == MISC_MAJOR)
		snprintf(path, sizeof path, "/sys/class/watchdog/watchdog0/nowayout");
	else
		snprintf(path, sizeof path, "/sys/dev/char/%u:%u/nowayout", major(st->st_rdev), minor(st->st_rdev));
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return true; /* an old driver: it stops when it is told to, see watchdog_close */
	n = read(fd, text, sizeof text - 1);
	close(fd);
	return n <= 0 || text[0] == '0';
}

static int open_device(const char *device, int *ret_fd, struct err *e)
{
	struct stat st;
	int fd;

	if (stat(device, &st) != 0)
		return err_sys(e, errno, "%s", device);
	if (!is_stoppable(device, &st))
		return err_set(e, ERR_REFUSED,
		               "%s cannot be disarmed (nowayout), so stopping mhad would reset this host: load its driver with "
		               "nowayout=0",
		               device);
	fd = open(device, O_WRONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return err_sys(e, errno, "%s", device);
	*ret_fd = fd;
	return ERR_OK;
}

int watchdog_open(const char *device, int timeout_s, int *ret_fd, struct err *e)
{
	int fd, rc = open_device(device, &fd, e);

	if (rc != ERR_OK)
		return rc;
	rc = set_timeout(fd, device, timeout_s, e);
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
	int fd, rc = open_device(device, &fd, e);

	if (rc == ERR_OK)
		watchdog_close(fd);
	return rc;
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
