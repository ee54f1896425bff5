/* Hashes of texts. */
#ifndef CRYPTO_DIGEST_H
#define CRYPTO_DIGEST_H

/* SHA-256 as lower-case hexadecimal. */
void digest_hex(const char *text, char ret[65]);

#endif
