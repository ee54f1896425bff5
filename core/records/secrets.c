#include "core/records/secrets.h"

#include "core/base/random.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/node/node.h"

#include <stdlib.h>
#include <string.h>

static struct {
	struct keyring keyring;
	char key_id[KEYRING_ID_LEN + 1];
} secrets;

const struct keyring *secrets_keys(void)
{
	return &secrets.keyring;
}

int secrets_sync(struct err *e)
{
	TRY(keyring_load(this_node->config, &secrets.keyring, e));
	return keyring_save(this_node->config, &secrets.keyring, e);
}

int secrets_add_keys(const char *text, struct err *e)
{
	AUTO(keyring_done) struct keyring next = secrets.keyring;

	TRY(keyring_parse(&next, text, e));
	TRY(keyring_save(this_node->config, &next, e));
	secrets.keyring = next;
	return ERR_OK;
}

int secrets_new_key(const struct keyring_key **ret, struct err *e)
{
	AUTO(mem_free_secret_local) char *hex = mem_alloc(KEYRING_KEY_LEN + 1);

	random_hex(KEYRING_KEY_LEN / 2, hex);
	TRY(secrets_sync(e));
	if (secrets.keyring.count < KEYRING_MAX)
		TRY(secrets_add_keys(hex, e));
	*ret = &secrets.keyring.keys[secrets.keyring.count - 1];
	return ERR_OK;
}

void secrets_use_key(const char *id)
{
	STR_COPY(secrets.key_id, id);
}

bool secrets_are_encrypted(void)
{
	return secrets.key_id[0] != '\0';
}

bool secrets_is_current(const char *stored)
{
	return cipher_is_encrypted(stored) && strncmp(stored + strlen(CIPHER_PREFIX), secrets.key_id, KEYRING_ID_LEN) == 0;
}

static int refuse_without_key(struct err *e)
{
	const struct config *c = this_node->config;

	if (config_is_arbiter(c))
		return err_set(e, ERR_REFUSED, "node %s is an arbiter, and only data nodes can decrypt secrets", c->node);
	return err_set(e, ERR_REFUSED,
	               "node %s lacks the key for the store's secrets: start another data node, or copy its tls/" KEYRING_FILE
	               " to %s/tls",
	               c->node, c->state_dir);
}

int secrets_encrypt(const char *context, const char *plain, char **ret, struct err *e)
{
	const struct keyring_key *key = keyring_find(&secrets.keyring, secrets.key_id);

	if (!secrets_are_encrypted()) {
		*ret = mem_strdup(plain);
		return ERR_OK;
	}
	return key != NULL ? cipher_encrypt(key, context, plain, ret, e) : refuse_without_key(e);
}

int secrets_decrypt(const char *context, const char *stored, char **ret, struct err *e)
{
	struct err why = ERR_INIT;
	int rc = cipher_decrypt(&secrets.keyring, context, stored, ret, &why);

	if (rc == ERR_NOTFOUND)
		return refuse_without_key(e);
	return rc == ERR_OK ? ERR_OK : err_set(e, why.code, "%s", why.text);
}
