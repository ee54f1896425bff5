/* Functions of inet and cidr. */
#include "core/base/try.h"
#include "store/frontend/function/call.h"
#include "store/frontend/value/network.h"

#include <string.h>

static int read_inet(struct call *c, int i, struct network *ret)
{
	const char *s = call_text(c, i);

	if (network_parse(OID_INET, s, strlen(s), ret))
		return ERR_OK;
	return sqlerr_set(c->e, "22P02", "a stored value is not a valid inet");
}

/* inet_within(a, b, by how many bits a's netmask must be longer) */
static int within(struct call *c)
{
	struct network a, b;

	TRY(read_inet(c, 0, &a));
	TRY(read_inet(c, 1, &b));
	return call_return_int(c, network_compare_prefixes(a, b) == 0 && a.bits - b.bits >= call_int(c, 2));
}

static int broadcast(struct call *c)
{
	struct network n;

	if (read_inet(c, 0, &n) != ERR_OK)
		return ERR_SQL;
	n = network_fill(n, true);
	network_put(&c->text, OID_INET, &n);
	return ERR_OK;
}

static int netmask(struct call *c)
{
	struct network n;

	if (read_inet(c, 0, &n) != ERR_OK)
		return ERR_SQL;
	memset(n.bytes, 0xff, sizeof(n.bytes));
	n = network_fill(n, false);
	n.bits = 8 * n.size;
	network_put(&c->text, OID_INET, &n);
	return ERR_OK;
}

/* set_masklen(address, bits or -1 for all, type) */
static int set_masklen(struct call *c)
{
	uint32_t oid = call_int(c, 2) == OID_CIDR ? OID_CIDR : OID_INET;
	int64_t bits = call_int(c, 1);
	struct network n;

	if (read_inet(c, 0, &n) != ERR_OK)
		return ERR_SQL;
	n.bits = 8 * n.size;
	if (bits < -1 || bits > n.bits)
		return sqlerr_set(c->e, "22023", "invalid mask length: %lld", (long long)bits);
	if (bits >= 0)
		n.bits = (int)bits;
	if (oid == OID_CIDR)
		n = network_fill(n, false);
	network_put(&c->text, oid, &n);
	return ERR_OK;
}

/* inet_add(address, bigint) */
static int add(struct call *c)
{
	int64_t rest = call_int(c, 1);
	struct network n;

	if (read_inet(c, 0, &n) != ERR_OK)
		return ERR_SQL;
	for (int i = n.size - 1; i >= 0; i--) {
		int64_t low = rest & 0xff, sum = n.bytes[i] + low;

		n.bytes[i] = (unsigned char)sum;
		rest = (rest - low) / 256 + sum / 256;
	}
	if (rest != 0)
		return sqlerr_set(c->e, "22003", "result is out of range");
	network_put(&c->text, OID_INET, &n);
	return ERR_OK;
}

const struct function inet_functions[] = {
        {"inet_within", 3, within, 0},      {"broadcast", 1, broadcast, 0}, {"netmask", 1, netmask, 0},
        {"set_masklen", 3, set_masklen, 0}, {"inet_add", 2, add, 0},        {NULL, 0, NULL, 0},
};
