#include "vipd/rivals.h"

#include "core/base/clock.h"
#include "core/base/log.h"

#include <stdio.h>

#define REPORT_MS 1000
#define ANSWER_MS 100 /* after a probe, a successor's announcement arrives within this time */

static bool is_ours(const struct rivals *r, unsigned vip)
{
	return r->announce->is_ours(r->announce->ctx, vip);
}

static bool awaits_holder(const struct rivals *r, unsigned vip)
{
	return clock_now_ns() < r->refusing_until_ns[vip] && lease_of_vip(r->leases, vip) == NULL;
}

void rivals_note_lease(struct rivals *r, uint32_t vips, int64_t deadline_ns)
{
	for (unsigned vip = 0; vip < ALLOW_MAX_VIPS; vip++)
		if ((vips >> vip & 1) != 0)
			r->refusing_until_ns[vip] = deadline_ns + LEASE_KEEP_MS * CLOCK_NS_PER_MS;
}

/* What is sent to this host for the VIP now is meant to be forwarded. */
static void stop_refusing(struct rivals *r, unsigned vip)
{
	struct err e = ERR_INIT;

	if (nft_stop_refusing(r->nft, r->leases->allow->vips[vip].addr, &e) == ERR_OK)
		r->refusing_until_ns[vip] = 0;
	else
		log_warn("vipd", "%s", e.text);
}

/* The probe makes the successor announce again, for the clients that this host may have misled. */
static void report_yield(struct rivals *r, const struct lease *l, unsigned vip, const uint8_t mac[6])
{
	char text[256];

	snprintf(text, sizeof text,
	         "a successor (" VIP_MAC_FORMAT ") holds %s, so this host was paused with its clock: leases blocked",
	         VIP_MAC_ARGS(mac), r->leases->allow->vips[vip].text);
	r->tell(l, (int)vip, VIP_F_YIELDED, mac, text);
	(void)!announce_probe(r->announce, vip, NULL);
}

/* The successor's kernel answers a probe before its mha-vipd does, and without a tenure. Announcing at once would take its
 * clients away. */
static void defend(struct rivals *r, unsigned vip, struct vip_tenure claim)
{
	int64_t answered_ns = r->probed_ns + ANSWER_MS * CLOCK_NS_PER_MS;

	if (claim.tag == 0 && clock_now_ns() < answered_ns)
		announce_later(r->announce, vip, answered_ns);
	else
		announce_again(r->announce, vip);
}

static void report_conflict(struct rivals *r, unsigned vip, const uint8_t mac[6])
{
	int64_t now_ns = clock_now_ns();
	char text[200];

	if (r->reported_ns[vip] != 0 && now_ns - r->reported_ns[vip] < REPORT_MS * CLOCK_NS_PER_MS)
		return;
	r->reported_ns[vip] = now_ns;
	announce_probe_decoys(r->announce, vip);
	snprintf(text, sizeof text, VIP_MAC_FORMAT " claims %s, which this host holds: announced again", VIP_MAC_ARGS(mac),
	         r->leases->allow->vips[vip].text);
	r->tell(lease_of_vip(r->leases, vip), (int)vip, VIP_F_CONFLICT, mac, text);
}

void rivals_hear_claim(struct rivals *r, unsigned vip, const uint8_t mac[6], struct vip_tenure claim)
{
	const struct lease *yielded = lease_yield(r->leases, vip, claim);

	if (yielded != NULL)
		report_yield(r, yielded, vip, mac);
	if (awaits_holder(r, vip))
		stop_refusing(r, vip);
	if (!is_ours(r, vip) || conflict_is_own_mac(r->conflict, mac))
		return;
	defend(r, vip, claim);
	report_conflict(r, vip, mac);
}

/* A former holder does not know of this one yet, or has just yielded. */
void rivals_hear_probe(struct rivals *r, unsigned vip, struct vip_tenure tenure)
{
	const struct lease *l = lease_of_vip(r->leases, vip);

	if (l != NULL && tenure.tag == l->tenure.tag && tenure.value < l->tenure.value)
		announce_again(r->announce, vip);
}

/* A machine that has our address may send nothing until it is asked, and the next holder's announcements may have been lost. */
void rivals_probe(struct rivals *r)
{
	const struct allow *allow = r->leases->allow;
	bool is_due = clock_now_ns() >= r->probed_ns + VIP_CONFLICT_PROBE_MS * CLOCK_NS_PER_MS;

	if (is_due)
		r->probed_ns = clock_now_ns();
	for (unsigned vip = 0; vip < allow->vip_count; vip++)
		if ((is_due && is_ours(r, vip)) || (awaits_holder(r, vip) && vip_addr_is_set(allow->vips[vip].addr)))
			(void)!announce_probe(r->announce, vip, NULL); /* a link that is down is reported as such */
}
