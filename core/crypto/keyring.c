#include "core/crypto/keyring.h"

#include "core/base/str.h"
#include "core/crypto/digest.h"
#include "core/crypto/trust_files.h"

#include <stdlib.h>
#include <string.h>

void keyring_done(struct keyring *r)
{
	explicit_bzero(r, sizeof *r);
}

const struct keyring_key *keyring_find(const struct keyring *r, const char *id)
{
	for (unsigned i = 0; i < r->count; i++)
		if (strncmp(r->keys[i].id, id, KEYRING_ID_LEN) == 0)
			return &r->keys[i];
	return NULL;
}

static int add_key(struct keyring *r, const char *hex, struct err *e)
{
	struct keyring_key key = {0};
	char digest[65];
	int rc = ERR_OK;

	memcpy(key.hex, hex, KEYRING_KEY_LEN);
	digest_hex(key.hex, digest);
	memcpy(key.id, digest, KEYRING_ID_LEN);
	if (keyring_find(r, key.id) == NULL) {
		if (r->count < KEYRING_MAX)
			r->keys[r->count++] = key;
		else
			rc = err_set(e, ERR_REFUSED, "tls/" KEYRING_FILE " cannot hold more than %d keys", KEYRING_MAX);
	}
	explicit_bzero(&key, sizeof key);
	return rc;
}

int keyring_parse(struct keyring *r, const char *text, struct err *e)
{
	int rc = ERR_OK;

	while (rc == ERR_OK && *text != '\0') {
		size_t len = strcspn(text, "\r\n");

		if (len == KEYRING_KEY_LEN && strspn(text, "0123456789abcdef") == len)
			rc = add_key(r, text, e);
		text += len + strspn(text + len, "\r\n");
	}
	return rc;
}

void keyring_format(const struct keyring *r, char ret[KEYRING_TEXT_SIZE])
{
	for (unsigned i = 0; i < r->count; i++) {
		memcpy(ret, r->keys[i].hex, KEYRING_KEY_LEN);
		ret[KEYRING_KEY_LEN] = '\n';
		ret += KEYRING_KEY_LEN + 1;
	}
	*ret = '\0';
}

/* Adds the file's keys to r and its text to ret. */
static int read_file(const struct config *c, struct keyring *r, struct buf *ret, struct err *e)
{
	struct err why = ERR_INIT;
	char *text = NULL;
	int rc = trust_files_load(c, KEYRING_FILE, &text, &why);

	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	if (rc != ERR_OK)
		return err_set(e, why.code, "%s", why.text);
	rc = keyring_parse(r, text, e);
	buf_puts(ret, text);
	mem_free_secret(text);
	return rc;
}

static void wipe(struct buf *b)
{
	if (b->data != NULL)
		explicit_bzero(b->data, b->len);
	buf_done(b);
}

int keyring_load(const struct config *c, struct keyring *r, struct err *e)
{
	struct buf text = {0};
	int rc = read_file(c, r, &text, e);

	wipe(&text);
	return rc;
}

int keyring_save(const struct config *c, const struct keyring *r, struct err *e)
{
	struct keyring saved = {0};
	struct buf text = {0};
	int rc = read_file(c, &saved, &text, e);
	size_t old_len = text.len;

	for (unsigned i = 0; rc == ERR_OK && i < r->count; i++) {
		if (keyring_find(&saved, r->keys[i].id) != NULL)
			continue;
		rc = add_key(&saved, r->keys[i].hex, e);
		buf_printf(&text, "%s%s\n", text.len > 0 && text.data[text.len - 1] != '\n' ? "\n" : "", r->keys[i].hex);
	}
	if (rc == ERR_OK && text.len > old_len)
		rc = trust_files_save(c, KEYRING_FILE, text.data, e);
	keyring_done(&saved);
	wipe(&text);
	return rc;
}
