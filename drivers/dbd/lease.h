/* What must survive the death of the guard while the server lives on: <run_dir>/dbd-<group>.lease, mapped into memory, so that
 * storing is a plain store (no system call that a sick disk could hold up; run_dir belongs on a tmpfs). Valid for one boot
 * only. */
#ifndef DRIVERS_LEASE_H
#define DRIVERS_LEASE_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define LEASE_MAX_AHEAD_MS 60000
/* After an expiry: a stop becomes SIGKILL, and SIGSTOP is repeated at growing intervals. */
#define LEASE_KILL_AFTER_MS 500
#define LEASE_REPEAT_MIN_MS 2
#define LEASE_REPEAT_MAX_MS 250

struct lease {
	uint64_t magic;
	char boot_id[40];
	uint64_t seen_epoch;
	uint64_t promoted_epoch;
	_Atomic int64_t expires_ns; /* CLOCK_BOOTTIME; 0: none was ever given */
	uint64_t sync_since;
	int32_t server_pid;
	uint32_t may_write; /* this server was told to become primary; stays until its process has ended */

	/* Zero in the shorter file of an earlier release. */
	int64_t suspended_ns; /* since when this server has been suspended; 0: it is not */
	uint32_t may_suspend; /* at expiry, instead of stopping it */
	uint32_t is_expired;  /* that is why the server was stopped; kept until the next start */

	_Atomic uint32_t sentinel_serial; /* of the sentinel that is on duty */
	_Atomic int32_t overdue_pid;      /* the sentinel has signalled this server since the guard last looked */

	uint32_t hook_role; /* enum dbd_role: on_role_change has been told it, and not yet that it is lost */
};

struct lease_file {
	struct lease *map;
	int fd;
	int unlocked_fd;   /* for the sentinel, which must not keep the next guard out */
	bool is_continued; /* a guard of this boot left it behind */
};

/* Open or create, and lock: ERR_EXISTS when another guard of this group runs. lease_close() when done. */
int lease_open(const char *path, struct lease_file *ret, struct err *e) MUST_USE;
void lease_close(struct lease_file *f);

/* The instant at which a primary must be stopped, or now_ns when the order means 'at once'. ERR_INVAL for a deadline
 * further ahead than LEASE_MAX_AHEAD_MS: nobody may be primary for minutes on one message. */
int lease_expiry(int64_t deadline_ns, int64_t now_ns, int64_t *ret_ns, struct err *e) MUST_USE;

#endif
