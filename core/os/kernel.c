#include "core/os/kernel.h"

#include "core/base/process.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

static bool was_opened(int fd)
{
	return fd >= 0 && close(fd) == 0;
}

static bool can_signal(void)
{
	struct process self;
	bool works = process_open(&self, getpid()) && !process_has_ended(&self, 0) && process_signal(&self, 0) == 0;

	process_close(&self);
	return works;
}

int kernel_check(struct err *e)
{
	const char *missing = NULL;

	if (access("/proc/self/stat", R_OK) != 0)
		missing = "/proc";
	else if (!can_signal())
		missing = "signals to processes";
	else if (!was_opened(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)))
		missing = "timers on CLOCK_BOOTTIME";
	else if (!was_opened(memfd_create("probe", MFD_CLOEXEC | MFD_ALLOW_SEALING)))
		missing = "memfd_create";
	else if (prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, 0, 0, 0) < 0)
		missing = "ambient capabilities";
	/* A shortage passes, but nothing restarts a node that was refused. */
	if (missing == NULL || errno == EMFILE || errno == ENFILE || errno == ENOMEM)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "this host does not provide %s (%s): use Linux 4.18 or later, and check the sandbox or container",
	               missing, strerror(errno));
}
