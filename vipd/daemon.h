/* mha-vipd as a whole: joins leases, firewall, addresses, announcements, conflicts and the control socket. */
#ifndef VIPD_DAEMON_H
#define VIPD_DAEMON_H

#include "core/base/err.h"
#include "vipd/allow.h"

#include <netinet/in.h>

struct daemon_options {
	const char *socket_path, *owners_path;
	const struct allow *allow; /* with the claims that were last known here */
	const char *table;         /* name of the firewall's tables */
	/* The cluster's other hosts as they were last known here; those inside a peer-net of the file are peers from the start.
	 */
	const struct vip_addr *peers;
	unsigned peer_count;
};

/* Load the fence, close what has no owner, listen, enter the sandbox. Everything in *o is borrowed.
 * *ret_is_unfit is set if this host cannot fence, so that a restart would not help. */
int daemon_start(const struct daemon_options *o, bool *ret_is_unfit, struct err *e) MUST_USE;

/* Until SIGTERM or SIGINT, or until the fence is lost (ERR_IO). SIGINT and the parent's SIGTERM release everything; otherwise
 * the connections are left to the next mha-vipd. The fence stays. */
int daemon_run(struct err *e) MUST_USE;

void daemon_stop(void);

#endif
