#include "core/crypto/rotation.h"

#include "core/crypto/digest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HASH_DIGITS 38

void rotation_mark(const struct pki_subject *s, char ret[ROTATION_MARK_SIZE])
{
	char name[sizeof s->uuid + sizeof s->name], hash[65];

	snprintf(name, sizeof name, "%s:%s", s->uuid, s->name);
	digest_hex(name, hash);
	snprintf(ret, ROTATION_MARK_SIZE, "%.*s%08x", HASH_DIGITS, hash, s->rotation);
}

uint32_t rotation_in(const char *entry, const char *mark)
{
	if (strlen(entry) != ROTATION_MARK_SIZE - 1 || strncmp(entry, mark, HASH_DIGITS) != 0)
		return 0;
	return (uint32_t)strtoul(entry + HASH_DIGITS, NULL, 16);
}
