/* SCRAM-SHA-256 and SCRAM-SHA-256-PLUS (RFC 5802, 7677), the server's side, and the verifiers that it compares with, in
 * PostgreSQL's format: "SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>". Pure: no clock, no randomness of its own
 * except for new salts. A password cannot be told from its verifier, but whoever has many verifiers can guess: keep them
 * secret. */
#ifndef BASE_SCRAM_H
#define BASE_SCRAM_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stddef.h>

#define SCRAM_ITERATIONS    4096
#define SCRAM_VERIFIER_SIZE 256
#define SCRAM_KEY_BYTES     32
#define SCRAM_SALT_BYTES    16 /* of new verifiers and of mock ones */
#define SCRAM_BINDING_MAX   64
#define SCRAM_MESSAGE_SIZE  1024

#define SCRAM_PLAIN "SCRAM-SHA-256"
#define SCRAM_PLUS  "SCRAM-SHA-256-PLUS" /* bound to the TLS connection by tls-server-end-point */

struct scram_verifier {
	unsigned iterations;
	unsigned char salt[64];
	size_t salt_len;
	unsigned char stored_key[SCRAM_KEY_BYTES], server_key[SCRAM_KEY_BYTES];
};

/* Make the verifier of a password with a new salt; ret holds SCRAM_VERIFIER_SIZE bytes. It takes some milliseconds. ERR_INVAL:
 * an empty password, or one with characters that clients may send in another form than they are typed in (SASLprep): psql's
 * \password makes the verifier of such a one itself. */
int scram_verifier_make(const char *password, char *ret, struct err *e) MUST_USE;

/* The same with everything given; for tests and for reading others' verifiers. */
void scram_verifier_derive(const char *password, const unsigned char *salt, size_t salt_len, unsigned iterations,
                           struct scram_verifier *ret);
void scram_verifier_format(const struct scram_verifier *v, char *ret);
int scram_verifier_parse(const char *text, struct scram_verifier *ret, struct err *e) MUST_USE;

/* What an unknown user is asked with: the same salt for the same name each time, as a known one has. No password fits.
 * secret: the cluster's own. */
void scram_verifier_mock(const char *name, const char *secret, struct scram_verifier *ret);

/* One exchange: two messages of the client, two answers. */
struct scram {
	struct scram_verifier verifier;
	unsigned char binding[SCRAM_BINDING_MAX]; /* the hash of the server's certificate */
	size_t binding_len;                       /* 0: SCRAM-SHA-256-PLUS was not offered */
	bool is_plus;
	char gs2[8 + 32];                      /* the client's header, which it repeats */
	char client_first[SCRAM_MESSAGE_SIZE]; /* without that header */
	char server_first[SCRAM_MESSAGE_SIZE];
	char nonce[SCRAM_MESSAGE_SIZE / 2]; /* both sides' */
};

/* mechanism and message are what the client sent; nonce: the server's part, printable without commas, new for each exchange.
 * Fills server_first. ERR_PROTOCOL says what was wrong; ERR_REFUSED: somebody between the two has taken PLUS off the offer. */
int scram_first(struct scram *s, const char *mechanism, const char *message, const char *nonce, struct err *e) MUST_USE;

/* ret holds SCRAM_MESSAGE_SIZE bytes and gets the server's signature. ERR_PROTOCOL; ERR_REFUSED: the password was wrong. */
int scram_final(struct scram *s, const char *message, char *ret, struct err *e) MUST_USE;

#endif
