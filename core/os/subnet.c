#include "core/os/subnet.h"

#include "core/base/str.h"

#include <arpa/inet.h>
#include <string.h>

unsigned subnet_max_bits(int family)
{
	return family == AF_INET ? 32 : 128;
}

bool subnet_parse(const char *text, struct subnet *ret)
{
	const char *slash = strchr(text, '/');
	char address[SUBNET_TEXT_BYTES];
	uint64_t bits;

	*ret = (struct subnet){.family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET};
	bits = subnet_max_bits(ret->family);
	if (!str_copy(address, sizeof address, text))
		return false;
	address[strcspn(address, "/")] = '\0';
	if (inet_pton(ret->family, address, ret->ip) != 1 ||
	    (slash != NULL && str_to_u64(slash + 1, "", 0, bits, &bits, NULL) != ERR_OK))
		return false;
	ret->bits = (unsigned)bits;
	return true;
}

void subnet_set_host_bits(struct subnet *s, unsigned first, bool value)
{
	for (unsigned i = first; i < subnet_max_bits(s->family); i++) {
		unsigned bit = 0x80U >> (i % 8);

		s->ip[i / 8] = (unsigned char)(value ? s->ip[i / 8] | bit : s->ip[i / 8] & ~bit);
	}
}
