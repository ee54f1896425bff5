#include "vipd/claims.h"

#include "core/base/log.h"

#include <string.h>

#define OBJ "vipd"

static int update_kernel(struct claims *c, struct err *e)
{
	int rc = nft_set_fenced(c->nft, e);

	for (unsigned i = 0; rc == ERR_OK && i < c->conflict->port_count; i++)
		rc = conflict_rebind(c->conflict, c->conflict->ports[i].link, e);
	return rc;
}

static int claim_address(struct claims *c, struct vip_addr addr, struct vip_set *claimed, struct err *e)
{
	int rc = allow_claim_vip(c->allow, addr, e);

	if (rc == ERR_OK)
		claimed->vips |= UINT32_C(1) << allow_find_vip(c->allow, addr);
	return rc;
}

static int claim_all(struct claims *c, const struct vip_msg *m, struct vip_set *claimed, struct err *e)
{
	int rc = ERR_OK;

	for (unsigned i = 0; i < m->addr_count; i++)
		if (claim_address(c, m->addrs[i], claimed, rc == ERR_OK ? e : NULL) != ERR_OK)
			rc = ERR_REFUSED;
	for (unsigned i = 0; i < m->port_count; i++) {
		if (allow_claim_port(c->allow, m->ports[i], rc == ERR_OK ? e : NULL) == ERR_OK)
			claimed->ports |= (port_mask)1 << allow_find_port(c->allow, m->ports[i]);
		else
			rc = ERR_REFUSED;
	}
	return rc;
}

int claims_take(struct claims *c, const struct vip_msg *m, struct err *e)
{
	struct vip_set before = allow_claimed(c->allow), claimed = {0, 0}, after;
	int rc = claim_all(c, m, &claimed, e);

	after = allow_claimed(c->allow);
	/* What the kernel does not fence must not be leased. */
	if ((after.vips != before.vips || after.ports != before.ports) && update_kernel(c, e) != ERR_OK) {
		allow_unclaim(c->allow, &(struct vip_set){after.vips & ~before.vips, after.ports & ~before.ports});
		after = before;
		rc = ERR_IO;
	}
	if ((m->flags & VIP_F_FIRST) != 0)
		c->named = (struct vip_set){0, 0};
	c->named = (struct vip_set){c->named.vips | claimed.vips, c->named.ports | claimed.ports};
	c->unused = (struct vip_set){c->unused.vips & ~claimed.vips, c->unused.ports & ~claimed.ports};
	if ((m->flags & VIP_F_LAST) != 0)
		c->unused = (struct vip_set){after.vips & ~c->named.vips, after.ports & ~c->named.ports};
	return rc;
}

void claims_sweep(struct claims *c)
{
	struct vip_set gone = c->unused;
	struct err e = ERR_INIT;

	if (!vip_set_is_empty(gone))
		gone = vip_set_minus(gone, lease_kept(c->watch->leases));
	if (vip_set_is_empty(gone))
		return;
	for (unsigned vip = 0; vip < c->allow->vip_count; vip++)
		if ((gone.vips >> vip & 1) != 0)
			watch_forget(c->watch, vip);
	allow_unclaim(c->allow, &gone);
	c->unused = (struct vip_set){c->unused.vips & ~gone.vips, c->unused.ports & ~gone.ports};
	if (update_kernel(c, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
}
