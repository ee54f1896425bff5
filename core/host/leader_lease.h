/* What hangs on the controller's lease on this host: the store's reads, its leadership of Raft, and the leader's VIPs.
 * release.h gives the lease back. */
#ifndef HOST_LEADER_LEASE_H
#define HOST_LEADER_LEASE_H

#include <stdint.h>

#define MAX_LEADER_VIPS 4

struct leader_vips {
	int count;
	char list[MAX_LEADER_VIPS][48];
};

const struct leader_vips *leader_vips(void);
void leader_vips_set(const struct leader_vips *to);
/* Both take the VIPs off this node. They return the number of the request, which mha-vipd answers; 0: nothing was sent.
 * Blocking keeps the clients' connections for this node's next generation. Releasing resets them, also after blocking. */
uint32_t leader_vips_block(void);
uint32_t leader_vips_release(void);

void leader_lease_renew(uint64_t generation, int64_t deadline_ms);
void leader_lease_tick(void);
void leader_lease_hand_to(int node); /* has the store transfer Raft leadership */

#endif
