#include "core/supervisor/privileges.h"

#include "core/base/try.h"

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/capability.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#define BIT(cap) (UINT64_C(1) << (cap))

static bool is_kept(cap_value_t cap, uint64_t kept)
{
	return (kept & BIT(cap)) != 0;
}

/* Permitted, effective and inheritable: what we have and keep. Ambient capabilities beyond them end by themselves. */
static int keep(uint64_t kept, struct err *e)
{
	cap_t caps = cap_get_proc();
	cap_value_t cap;
	int rc = ERR_OK;

	if (caps == NULL)
		return err_sys(e, errno, "capabilities");
	for (cap = 0; cap <= CAP_LAST_CAP; cap++)
		if (!is_kept(cap, kept) && (cap_set_flag(caps, CAP_EFFECTIVE, 1, &cap, CAP_CLEAR) != 0 ||
		                            cap_set_flag(caps, CAP_PERMITTED, 1, &cap, CAP_CLEAR) != 0 ||
		                            cap_set_flag(caps, CAP_INHERITABLE, 1, &cap, CAP_CLEAR) != 0))
			break;
	if (cap <= CAP_LAST_CAP || cap_set_proc(caps) != 0)
		rc = err_sys(e, errno, "could not drop capabilities");
	cap_free(caps);
	return rc;
}

int privileges_reduce_launcher(struct err *e)
{
	umask(077);
	return keep(BIT(CAP_SETUID) | BIT(CAP_SETGID) | BIT(CAP_IPC_LOCK), e);
}

int privileges_reduce(bool may_chown, struct err *e)
{
	uint64_t kept = BIT(CAP_SETUID) | BIT(CAP_SETGID) | BIT(CAP_KILL) | BIT(CAP_NET_ADMIN) | BIT(CAP_NET_RAW);
	cap_value_t cap;

	if (may_chown)
		kept |= BIT(CAP_CHOWN);
	/* Shrinking the bounding set takes CAP_SETPCAP, so it goes first; who has none cannot gain anything through it either.
	 */
	for (cap = 0; cap_get_bound(cap) >= 0; cap++)
		if (!is_kept(cap, kept) && cap_drop_bound(cap) != 0)
			break;
	TRY(keep(kept, e));
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return err_sys(e, errno, "no_new_privs");
	umask(077);
	return ERR_OK;
}
