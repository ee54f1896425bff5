#include "core/supervisor/unit.h"

#include "core/base/try.h"
#include "core/config/engine.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <seccomp.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/socket.h>
#include <unistd.h>

#define DENY SCMP_ACT_ERRNO(EPERM)

static const char *const denied_calls[] = {
        /* mounts and namespaces */
        "chroot", "fsconfig", "fsmount", "fsopen", "fspick", "mount", "mount_setattr", "move_mount", "open_by_handle_at",
        "open_tree", "pivot_root", "setns", "umount2", "unshare",
        /* other processes */
        "perf_event_open", "pidfd_getfd", "process_vm_readv", "process_vm_writev", "ptrace",
        /* the kernel and the hardware */
        "acct", "bpf", "delete_module", "fanotify_init", "finit_module", "init_module", "ioperm", "iopl", "kexec_file_load",
        "kexec_load", "modify_ldt", "personality", "quotactl", "quotactl_fd", "reboot", "swapoff", "swapon", "syslog", "uselib",
        "userfaultfd", "vhangup",
        /* the host's clock and name */
        "adjtimex", "clock_adjtime", "clock_settime", "setdomainname", "sethostname", "settimeofday"};

static int unit_mounts_fd = -1; /* open while the main thread is in the host's mounts */
static bool can_lock_memory;

static bool is_in_unit(void)
{
	const char *value = getenv("MHA_UNIT_SANDBOX");

	return value != NULL && strcmp(value, "yes") == 0;
}

int unit_enter_host_mounts(struct err *e)
{
	if (!is_in_unit())
		return ERR_OK;
	can_lock_memory = geteuid() == 0 && cap_get_bound(CAP_IPC_LOCK) > 0;
	AUTO(close_local) int own = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);

	if (own < 0)
		return err_sys(e, errno, "could not open /proc/self/ns/mnt");
	AUTO(close_local) int host = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);

	if (host < 0 || setns(host, CLONE_NEWNS) != 0)
		return err_sys(e, errno, "could not enter the host's mount namespace");
	unit_mounts_fd = own;
	own = -1;
	return ERR_OK;
}

bool unit_is_in_host_mounts(void)
{
	return unit_mounts_fd >= 0;
}

/* The next three return 0 or a negative errno, as libseccomp does. */
static int deny_calls(scmp_filter_ctx filter)
{
	int error = 0;

	for (size_t i = 0; error == 0 && i < countof(denied_calls); i++) {
		int number = seccomp_syscall_resolve_name(denied_calls[i]);

		if (number >= 0) /* otherwise this architecture or this libseccomp lacks it */
			error = seccomp_rule_add(filter, DENY, number, 0);
	}
	return error;
}

/* The other namespaces need a capability. A filter cannot read the flags of clone3; on ENOSYS the C library uses clone. */
static int deny_user_namespaces(scmp_filter_ctx filter)
{
	int error = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);

	if (error != 0)
		return error;
	return seccomp_rule_add(filter, DENY, SCMP_SYS(clone), 1, SCMP_A0(SCMP_CMP_MASKED_EQ, CLONE_NEWUSER, CLONE_NEWUSER));
}

static int deny_unused_address_families(scmp_filter_ctx filter)
{
	const uint32_t action = SCMP_ACT_ERRNO(EAFNOSUPPORT);
	int error = seccomp_rule_add(filter, action, SCMP_SYS(socket), 1, SCMP_A0(SCMP_CMP_GT, AF_PACKET));

	for (unsigned family = 0; error == 0 && family < AF_PACKET; family++)
		if (family != AF_UNIX && family != AF_INET && family != AF_INET6 && family != AF_NETLINK)
			error = seccomp_rule_add(filter, action, SCMP_SYS(socket), 1, SCMP_A0(SCMP_CMP_EQ, family));
	return error;
}

static int filter_calls(struct err *e)
{
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
	int error = -ENOMEM;

	if (filter != NULL)
		error = deny_calls(filter);
	if (error == 0)
		error = deny_user_namespaces(filter);
	if (error == 0)
		error = deny_unused_address_families(filter);
	if (error == 0)
		error = seccomp_load(filter);
	seccomp_release(filter);
	if (error != 0)
		return err_sys(e, -error, "could not install the system call filter");
	return ERR_OK;
}

int unit_confine(struct err *e)
{
	if (!is_in_unit())
		return ERR_OK;
	if (unit_is_in_host_mounts()) {
		/* setns fails while another thread shares our directories, as one of process_watch may for a moment. */
		if (unshare(CLONE_FS) != 0 || setns(unit_mounts_fd, CLONE_NEWNS) != 0)
			return err_sys(e, errno, "could not return to the unit's mount namespace");
		close(unit_mounts_fd);
		unit_mounts_fd = -1;
	}
	return filter_calls(e);
}

uint64_t unit_server_caps(const char *engine)
{
	if (can_lock_memory && engine_of(engine)->can_lock_memory)
		return UINT64_C(1) << CAP_IPC_LOCK;
	return 0;
}
