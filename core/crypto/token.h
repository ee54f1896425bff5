/* The join token: what `mha-shell node add` prints and `mhad join` reads. One line of text:
 *
 *   mha1.<base64url of compact JSON>
 *
 * The JSON says where the cluster is, how to recognise it (the fingerprint of its CA) and what to be let in with (a one-time
 * secret). Whoever has the token can join once, until it expires: treat it like a password. A token without a node
 * name admits a host under a name of its choice. */
#ifndef BASE_TOKEN_H
#define BASE_TOKEN_H

#include "core/base/err.h"
#include "core/config/choice.h"

#include <stdbool.h>
#include <stddef.h>

#define TOKEN_TEXT_MAX      4096 /* longer texts are refused */
#define TOKEN_ADDRESSES_MAX 16
#define TOKEN_RENEWAL_ID_LEN 24 /* an id of this length renews a member's certificate, and admits no new node */

struct token {
	char cluster[33], uuid[40];
	enum tls_mode mode;
	char ca[65];   /* SHA-256 of the CA certificate's DER form, hexadecimal, lower case; "" unless managed */
	char node[33]; /* "": any */
	enum node_role role;
	char id[33];     /* of the invitation, hexadecimal */
	char secret[65]; /* 256 bits, hexadecimal */
	unsigned address_count;
	char addresses[TOKEN_ADDRESSES_MAX][64]; /* "10.77.0.11:7400", "[fd00::11]:7400": peer ports */
};

/* Returned: free() (after wiping: it holds the secret). */
char *token_format(const struct token *t);

/* Every field is checked; blanks around the text are fine. ERR_INVAL says what is wrong without repeating the text. *ret is
 * untouched on failure. */
int token_parse(const char *text, struct token *ret, struct err *e) MUST_USE;

/* The hash of a secret that the store keeps. Version 0.1.0 would admit a node called "" with a token that names none, so such a
 * token is hashed in a way that this version does not accept. */
void token_hash(const char *secret, bool is_named, char ret[65]);

/* Unpadded base64 with - and _ (RFC 4648 section 5). Returned: free(). Decoding ends the bytes with a NUL beyond *ret_len;
 * NULL: a character that does not belong, or bits left over. */
char *token_base64_encode(const void *data, size_t len);
char *token_base64_decode(const char *text, size_t len, size_t *ret_len);

#endif
