/* Hashes of texts. */
#ifndef CRYPTO_DIGEST_H
#define CRYPTO_DIGEST_H

#include "core/base/try.h"

#include <openssl/evp.h>

DEFINE_RELEASE(EVP_MD_CTX *, EVP_MD_CTX_free)

/* SHA-256 as lower-case hexadecimal. */
void digest_hex(const char *text, char ret[65]);

#endif
