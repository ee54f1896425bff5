#include "store/frontend/value/network.h"

#include "store/frontend/pg/digits.h"
#include "store/frontend/pg/messages.h"

#include <arpa/inet.h>
#include <stdcountof.h>
#include <string.h>

#define MAC_SIZE  6
#define WIRE_IPV4 2
#define WIRE_IPV6 3

struct network network_fill(struct network n, bool is_set)
{
	for (int i = n.bits / 8; i < n.size; i++) {
		unsigned char mask = (unsigned char)(i == n.bits / 8 ? 0xff >> n.bits % 8 : 0xff);

		n.bytes[i] = is_set ? n.bytes[i] | mask : n.bytes[i] & (unsigned char)~mask;
	}
	return n;
}

int network_compare_prefixes(struct network a, struct network b)
{
	if (a.size != b.size)
		return a.size - b.size;
	a.bits = b.bits = a.bits < b.bits ? a.bits : b.bits;
	a = network_fill(a, false);
	b = network_fill(b, false);
	return memcmp(a.bytes, b.bytes, (size_t)a.size);
}

int network_compare(const struct network *a, const struct network *b)
{
	int order = a->size == b->size && a->bits == b->bits ? 0 : network_compare_prefixes(*a, *b);

	if (order == 0)
		order = a->bits - b->bits;
	return order != 0 ? order : memcmp(a->bytes, b->bytes, (size_t)a->size);
}

static bool is_valid(uint32_t oid, const struct network *n)
{
	return n->bits <= 8 * n->size &&
	       (oid != OID_CIDR || memcmp(network_fill(*n, false).bytes, n->bytes, sizeof(n->bytes)) == 0);
}

/* --- text --- */

static bool read_octet(const char **at, int *ret)
{
	const char *start = *at, *end = start;
	int octet = 0;

	for (; *end >= '0' && *end <= '9' && octet <= 255; end++)
		octet = octet * 10 + *end - '0';
	*at = end;
	*ret = octet;
	return end > start && octet <= 255;
}

/* Octets that lie outside the netmask may be left out: 10.1/16. */
static bool read_ipv4(const char *at, struct network *n)
{
	int octet;

	for (int count = 1; count <= 4 && read_octet(&at, &octet); count++) {
		n->bytes[count - 1] = (unsigned char)octet;
		if (*at != '.')
			return *at == '\0' && count >= n->bits / 8;
		at++;
	}
	return false;
}

/* Four octets and perhaps a netmask, read in place, because a sort does so for each comparison. False: ask read_ip(). */
static bool read_usual_ip(const char *s, const char *end, struct network *n)
{
	int numbers[5] = {[4] = 32};

	for (int i = 0;; i++) {
		const char *start = s;
		int number = 0;

		for (; s < end && *s >= '0' && *s <= '9' && number <= 255; s++)
			number = number * 10 + *s - '0';
		if (s == start || number > 255)
			return false;
		numbers[i] = number;
		if (s == end && i >= 3)
			break;
		if (s == end || i == 4 || *s++ != (i < 3 ? '.' : '/'))
			return false;
	}
	for (int i = 0; i < 4; i++)
		n->bytes[i] = (unsigned char)numbers[i];
	n->size = 4;
	n->bits = numbers[4];
	return true;
}

static bool read_ip(char *text, struct network *n)
{
	char *slash = strchr(text, '/');

	n->size = strchr(text, ':') != NULL ? 16 : 4;
	n->bits = 8 * n->size;
	if (slash != NULL) {
		const char *at = slash + 1;

		*slash = '\0';
		if (!read_octet(&at, &n->bits) || *at != '\0')
			return false;
	}
	return n->size == 4 ? read_ipv4(text, n) : inet_pton(AF_INET6, text, n->bytes) == 1;
}

/* In the layout, x is a byte of one or two hexadecimal digits. */
static bool read_mac_as(const char *at, const char *layout, unsigned char *bytes)
{
	for (at += strspn(at, " "); *layout != '\0'; layout++, at++) {
		int byte = type_hex_value(*at);

		if (*layout != 'x' && *layout == *at)
			continue;
		if (*layout != 'x' || byte < 0)
			return false;
		if (type_hex_value(at[1]) >= 0)
			byte = byte * 16 + type_hex_value(*++at);
		*bytes++ = (unsigned char)byte;
	}
	return at[strspn(at, " ")] == '\0';
}

bool network_parse(uint32_t oid, const char *s, size_t len, struct network *ret)
{
	static const char *const layouts[] = {"x:x:x:x:x:x", "x-x-x-x-x-x", "xxx:xxx", "xxx-xxx",
	                                      "xx.xx.xx",    "xx-xx-xx",    "xxxxxx"};
	char text[64];

	*ret = (struct network){.size = MAC_SIZE};
	if (len == 0 || len >= sizeof(text))
		return false;
	if (oid != OID_MACADDR && read_usual_ip(s, s + len, ret))
		return is_valid(oid, ret);
	*(char *)mempcpy(text, s, len) = '\0';
	if (oid != OID_MACADDR)
		return read_ip(text, ret) && is_valid(oid, ret);
	for (size_t i = 0; i < countof(layouts); i++)
		if (read_mac_as(text, layouts[i], ret->bytes))
			return true;
	return false;
}

void network_put(struct buf *out, uint32_t oid, const struct network *n)
{
	const unsigned char *b = n->bytes;
	char text[INET6_ADDRSTRLEN];

	if (oid == OID_MACADDR) {
		buf_printf(out, "%02x:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4], b[5]);
		return;
	}
	if (n->size == 4) {
		for (int i = 0; i < 4; i++) {
			buf_add(out, ".", i > 0);
			digits_put(out, b[i], 1);
		}
	} else {
		buf_puts(out, inet_ntop(AF_INET6, b, text, sizeof(text)));
	}
	if (oid == OID_CIDR || n->bits != 8 * n->size) {
		buf_add(out, "/", 1);
		digits_put(out, n->bits, 1);
	}
}

/* --- binary: an IP address follows its family, its bits, whether it is a cidr, and its size --- */

bool network_receive(uint32_t oid, const char *data, size_t len, struct network *ret)
{
	*ret = (struct network){.size = MAC_SIZE};
	if (oid != OID_MACADDR) {
		if (len < 4 || !((data[0] == WIRE_IPV4 && data[3] == 4) || (data[0] == WIRE_IPV6 && data[3] == 16)))
			return false;
		ret->bits = (unsigned char)data[1];
		ret->size = (unsigned char)data[3];
		data += 4;
		len -= 4;
	}
	if (len != (size_t)ret->size)
		return false;
	memcpy(ret->bytes, data, len);
	return is_valid(oid, ret);
}

void network_send(struct buf *out, uint32_t oid, const struct network *n)
{
	const unsigned char head[] = {n->size == 4 ? WIRE_IPV4 : WIRE_IPV6, (unsigned char)n->bits, oid == OID_CIDR,
	                              (unsigned char)n->size};
	size_t head_len = oid == OID_MACADDR ? 0 : sizeof(head);

	msg_put_i32(out, (int32_t)head_len + n->size);
	buf_add(out, head, head_len);
	buf_add(out, n->bytes, (size_t)n->size);
}
