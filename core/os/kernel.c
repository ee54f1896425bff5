#include "core/os/kernel.h"

#include <errno.h>
#include <string.h>
#include <sys/utsname.h>

/* Process supervision needs pidfds (5.3 to 5.6), and the firewall rejects packets before routing (5.9). */
#define OLDEST_KERNEL "5.10"

int kernel_check(struct err *e)
{
	struct utsname u;

	if (uname(&u) != 0)
		return err_sys(e, errno, "uname");
	if (strverscmp(u.release, OLDEST_KERNEL) < 0)
		return err_set(e, ERR_REFUSED, "Linux " OLDEST_KERNEL " or later is required; this host runs %s", u.release);
	return ERR_OK;
}
