/* inet, cidr and macaddr. Their canonical form is PostgreSQL's output. */
#ifndef STORE_FRONTEND_NETWORK_H
#define STORE_FRONTEND_NETWORK_H

#include "store/frontend/value/value.h"

struct network {
	int size; /* of the address: 4, 6 or 16 bytes */
	int bits; /* of the netmask */
	unsigned char bytes[16];
};

/* s[len] need not be terminated. False: it is not a value of the type. */
bool network_parse(uint32_t oid, const char *s, size_t len, struct network *ret);
void network_put(struct buf *out, uint32_t oid, const struct network *n);

/* The protocol's binary form; network_send() includes the length word. */
bool network_receive(uint32_t oid, const char *data, size_t len, struct network *ret);
void network_send(struct buf *out, uint32_t oid, const struct network *n);

/* n with all bits to the right of the netmask set or cleared. */
struct network network_fill(struct network n, bool is_set);
/* 0 if one of the networks contains the other. */
int network_compare_prefixes(struct network a, struct network b);
int network_compare(const struct network *a, const struct network *b);

#endif
