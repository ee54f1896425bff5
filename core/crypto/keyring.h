/* The keys that encrypt the store's secrets, and their file <state_dir>/tls/secrets.key: one key per line, in hexadecimal. Keys
 * are only ever added. A cluster has one key; a restored cluster also keeps those of its backup. */
#ifndef CRYPTO_KEYRING_H
#define CRYPTO_KEYRING_H

#include "core/base/err.h"
#include "core/config/config.h"

#define KEYRING_FILE      "secrets.key"
#define KEYRING_MAX       40 /* so many fit in the header of a backup */
#define KEYRING_KEY_LEN   64 /* hexadecimal digits */
#define KEYRING_ID_LEN    16
#define KEYRING_TEXT_SIZE (KEYRING_MAX * (KEYRING_KEY_LEN + 1) + 1)

struct keyring_key {
	char id[KEYRING_ID_LEN + 1]; /* a hash of the key; not secret */
	char hex[KEYRING_KEY_LEN + 1];
};

/* Zero-initialized is empty. */
struct keyring {
	unsigned count;
	struct keyring_key keys[KEYRING_MAX];
};

/* Overwrites the keys. */
void keyring_done(struct keyring *r);

/* The key whose id is the first KEYRING_ID_LEN characters of id, or NULL. Borrowed. */
const struct keyring_key *keyring_find(const struct keyring *r, const char *id);

/* Adds the keys in text that r lacks, and skips lines that are not keys. ERR_REFUSED: r is full. */
[[nodiscard]] int keyring_parse(struct keyring *r, const char *text, struct err *e);
void keyring_format(const struct keyring *r, char ret[KEYRING_TEXT_SIZE]);

/* Adds the keys of the file to r. A missing file has none. */
[[nodiscard]] int keyring_load(const struct config *c, struct keyring *r, struct err *e);

/* Appends the keys that the file lacks, and syncs it. Nothing in the file is removed, not even a damaged line. */
[[nodiscard]] int keyring_save(const struct config *c, const struct keyring *r, struct err *e);

#endif
