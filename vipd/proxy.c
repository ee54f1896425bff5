#include "vipd/proxy.h"

#include <string.h>

#define LAST_BYTE     15
#define MIN_HOST_BITS 3
#define MAX_HOST_BITS 8

/* The decoys are spread over the vip-net or the /24, because the addresses of one machine tend to be adjacent. They avoid the
 * cluster's own addresses, several of which the original of a clone has. */
struct vip_addr proxy_decoy(const struct allow *a, unsigned vip, unsigned i)
{
	unsigned host_bits = VIP_ADDR_BITS - a->links[a->vips[vip].link].net.bits;
	unsigned size = 1U << (host_bits >= MIN_HOST_BITS && host_bits < MAX_HOST_BITS ? host_bits : MAX_HOST_BITS);
	struct vip_addr decoy = a->vips[vip].addr;
	unsigned last = decoy.ip[LAST_BYTE], step = size / (PROXY_DECOYS + 1);

	for (unsigned offset = (i + 1) * step; offset < (i + 2) * step; offset++) {
		decoy.ip[LAST_BYTE] = (uint8_t)(last - last % size + (last + offset) % size);
		if (allow_find_vip(a, decoy) < 0 && !allow_is_peer(a, decoy))
			break;
	}
	return decoy;
}

static int find_suspect(const struct proxy_test *t, const uint8_t mac[6])
{
	for (int i = 0; i < PROXY_SUSPECTS; i++)
		if (memcmp(t->suspects[i].mac, mac, sizeof t->suspects[i].mac) == 0)
			return i;
	return -1;
}

void proxy_hear(struct proxy_test *t, const struct allow *a, unsigned vip, struct vip_addr addr, const uint8_t mac[6])
{
	int found = find_suspect(t, mac);

	if (found < 0 && vip_addr_is_equal(addr, a->vips[vip].addr)) {
		struct proxy_suspect *s = &t->suspects[t->next++ % PROXY_SUSPECTS];

		memcpy(s->mac, mac, sizeof s->mac);
		s->decoys = 0;
	}
	for (unsigned i = 0; found >= 0 && i < PROXY_DECOYS; i++)
		if (vip_addr_is_equal(addr, proxy_decoy(a, vip, i)))
			t->suspects[found].decoys |= (uint8_t)(1U << i);
}

bool proxy_is_known(const struct proxy_test *t, const struct allow *a, const uint8_t mac[6])
{
	int found = find_suspect(t, mac);

	for (unsigned i = 0; i < a->proxy_count; i++)
		if (memcmp(a->proxies[i], mac, sizeof a->proxies[i]) == 0)
			return true;
	return found >= 0 && __builtin_popcount(t->suspects[found].decoys) > PROXY_DECOYS / 2;
}
