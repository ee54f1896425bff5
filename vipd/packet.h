/* The IP packets that mha-vipd builds and reads itself: IPv6 neighbor discovery (RFC 4861) and empty TCP ACKs. */
#ifndef VIPD_PACKET_H
#define VIPD_PACKET_H

#include "core/ipc/vip_msg.h"

#include <stddef.h>

#define PACKET_MAX_SIZE    96
#define PACKET_TENURE_SIZE 16
#define PACKET_OFF_NEXT    6  /* in an IPv6 packet: the type of the next header */
#define PACKET_OFF_PAYLOAD 40 /* and its start */

/* Starts with the IP header. */
struct packet {
	uint8_t data[PACKET_MAX_SIZE];
	size_t size;
};

/* A tenure on the wire. Zero padding reads as an unknown one. */
void packet_put_tenure(uint8_t out[PACKET_TENURE_SIZE], struct vip_tenure tenure);
struct vip_tenure packet_get_tenure(const uint8_t in[PACKET_TENURE_SIZE]);

/* An unsolicited advertisement to all nodes, which overrides their cache entries. A known tenure becomes an experimental
 * option (RFC 4727), which other hosts ignore. */
struct packet packet_advertisement(struct vip_addr vip, const uint8_t mac[6], struct vip_tenure tenure);
/* A solicitation that the owner answers to reply_to alone. With NULL it is one for duplicate address detection, whose answer
 * overrides the cache entries of all nodes. */
struct packet packet_solicitation(struct vip_addr vip, const uint8_t reply_to[6], struct vip_tenure tenure);
/* The tenure in one of these two, and the address that it is about. An unknown tenure for any other packet. */
struct vip_tenure packet_find_tenure(const uint8_t *data, size_t size, struct vip_addr *ret_target);
/* The Ethernet address to which an advertisement or a solicitation is sent. */
void packet_multicast_mac(const struct packet *p, uint8_t ret[6]);

/* The address that the sender of an IPv6 packet claims: the target of an advertisement or the source of a solicitation.
 * All zeros for any other packet, and for an address that cannot be a VIP. */
struct vip_addr packet_claimed_address(const uint8_t *data, size_t size);

/* Whether it is an advertisement without the Override flag, as a proxy sends them (RFC 4861, section 7.2.8). */
bool packet_is_proxied(const uint8_t *data, size_t size);

/* An ACK or a SYN-ACK from the VIP with sequence and acknowledgment number 0. The client's address must be of the VIP's
 * family. */
struct packet packet_ack(struct vip_addr vip, const struct vip_connection *c, bool has_syn);

#endif
