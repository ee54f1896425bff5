/* This host's mha-dbd and mha-vipd processes. */
#ifndef HOST_HELPERS_H
#define HOST_HELPERS_H

#include "core/ipc/vip_msg.h"
#include "core/os/open_files.h"

#include <stdint.h>

/* One instance's mha-dbd. */
struct dbd_client {
	int index;
	struct child_sock *sock;
	uint32_t probe_us; /* what the last answered question took there */
	uint16_t open_files;
};

void helpers_connect(void);
/* Call while the instance is in this_node->config. After a removal, later ones move down by one. */
void helpers_add_dbd(int index);
void helpers_remove_dbd(int index);
const struct dbd_client *helpers_dbd(int index);
struct child_sock *helpers_vipd(void); /* NULL: the supervisor runs none */
uint32_t helpers_next_seq(void);       /* for a request, from the half of the numbers that the agent does not use */
/* Completes a VIP_LEASE whose owner is set. value: that of the quorum lease. */
void helpers_put_tenure(struct vip_msg *lease, uint64_t value);

#endif
