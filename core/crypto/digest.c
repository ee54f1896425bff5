#include "core/crypto/digest.h"

#include "core/base/str.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

void digest_hex(const char *text, char ret[65])
{
	unsigned char digest[EVP_MAX_MD_SIZE] = {0};
	unsigned len = 0;

	if (EVP_Digest(text, strlen(text), digest, &len, EVP_sha256(), NULL) != 1 || len != 32)
		abort(); /* no memory */
	str_hex(digest, len, ret);
}
