#include "store/offline/renew.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/option.h"
#include "core/base/try.h"
#include "core/crypto/cipher.h"
#include "core/crypto/pki.h"
#include "core/os/secrecy.h"
#include "core/base/str.h"
#include "core/crypto/tls_creds.h"
#include "core/crypto/trust_files.h"
#include "store/dq/dq_sync.h"
#include "store/offline/offline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define AGED_S 3600 /* its key is due at once */

static const char usage[] =
        "usage: mhad renew [TOKEN | -] [--config FILE]\n"
        "Issue a new certificate for this node without the cluster, such as after its key was lost. Stop mhad first.\n"
        "  TOKEN            ask the cluster instead, with a token from `mha-shell cert token`; - reads standard input\n"
        "  --config FILE    the node's configuration (" CONFIG_DEFAULT_PATH ")\n";

struct ca {
	char cert[PKI_PEM_MAX], key[2 * PKI_PEM_MAX]; /* the key may be encrypted */
};

/* --- may it have one? --- */

/* "" in ret: there is none, or none that can be read. */
static void read_serial(const struct config *c, char *ret, size_t cap)
{
	struct pki_info info = {0};
	AUTO(free_local) char *pem = NULL;

	if (trust_files_load(c, TRUST_CERT, &pem, NULL) != ERR_OK)
		return;
	if (pki_describe(pem, &info, NULL) == ERR_OK)
		str_copy(ret, cap, info.serial);
}

static int check_node(const struct config *c, struct dq_sync *s, struct err *e)
{
	const struct config_node *self = config_find_node(c, c->node);
	char serial[48] = "";
	int64_t removed = 0, revoked = 0;
	bool is_revoked = false;
	int rc;

	read_serial(c, serial, sizeof serial);
	rc = dq_sync_number_for(s, "SELECT count(*) FROM roster WHERE name = ?1 AND removed_at > 0", c->node, &removed, e);
	if (rc == 0)
		rc = dq_sync_number_for(s, "SELECT count(*) FROM certificate WHERE serial = ?1 AND revoked_at > 0", serial,
		                        &revoked, e);
	if (rc == 0)
		rc = creds_find_revoked(c, serial, &is_revoked, e);
	if (rc != 0)
		return rc;
	if (removed == 0 && revoked == 0 && !is_revoked && (self == NULL || !self->is_removed))
		return 0;
	return err_set(e, ERR_REFUSED,
	               "node \"%s\" was removed from the cluster, or its certificate was revoked: empty %s and use a new join "
	               "token",
	               c->node, c->state_dir);
}

/* --- signing --- */

static int decrypt_key(const struct config *c, struct ca *ca, struct err *e)
{
	struct keyring keys = {0};
	char *plain = NULL;
	int rc;

	if (config_is_arbiter(c))
		return err_set(e, ERR_REFUSED,
		               "an arbiter cannot decrypt the CA's key, and needs no renewal after a downtime: if its own key "
		               "is lost, run `mha-shell cert token %s` on another node",
		               c->node);
	rc = keyring_load(c, &keys, e);
	if (rc == 0)
		rc = cipher_decrypt(&keys, CIPHER_CONTEXT_CA, ca->key, &plain, e);
	explicit_bzero(&keys, sizeof keys);
	if (rc == ERR_NOTFOUND)
		return err_set(e, ERR_REFUSED,
		               "this node lacks the key for the store's secrets: copy tls/" KEYRING_FILE
		               " from another data node to %s/tls",
		               c->state_dir);
	if (rc != 0)
		return err_wrap(e, "could not read the CA's key");
	str_copy(ca->key, sizeof ca->key, plain);
	explicit_bzero(plain, strlen(plain));
	free(plain);
	return 0;
}

static int read_ca(const struct config *c, struct dq_sync *s, struct ca *ret, struct err *e)
{
	int rc = check_node(c, s, e);

	if (rc == 0)
		rc = dq_sync_text(s, "SELECT cert FROM secret_ca WHERE id = 1", ret->cert, sizeof ret->cert, e);
	if (rc == 0)
		rc = dq_sync_text(s, "SELECT key FROM secret_ca WHERE id = 1", ret->key, sizeof ret->key, e);
	if (rc == 0 && ret->key[0] == '\0')
		rc = err_set(e, ERR_REFUSED, "the store has no CA key: this cluster does not issue certificates");
	return rc == 0 && cipher_is_encrypted(ret->key) ? decrypt_key(c, ret, e) : rc;
}

/* From a copy, which is gone afterwards: to start the store itself alone would make another cluster of it. */
static int find_ca(struct node_disk *d, struct ca *ret, struct err *e)
{
	struct offline_store s;
	char copy[PATH_MAX];
	int rc = node_disk_copy_data(d, copy, e);

	if (rc == 0)
		rc = offline_start(&d->identity, copy, &s, e);
	if (rc == 0) {
		rc = read_ca(d->config, s.sync, ret, e);
		offline_stop(&s);
	}
	node_disk_drop_copy(copy);
	return rc;
}

static int sign(const struct node_disk *d, const struct ca *ca, struct err *e)
{
	const struct config *c = d->config;
	struct pki_subject who = {.kind = PKI_NODE};
	char *request = NULL, *key = NULL, *cert = NULL;
	int rc = pki_request_new(c->node, &request, &key, e);

	str_copy(who.name, sizeof who.name, c->node);
	str_copy(who.uuid, sizeof who.uuid, d->identity.cluster_uuid);
	str_copy(who.address, sizeof who.address, c->address);
	who.rotation = creds_find_rotation(c, &who);
	if (rc == 0)
		rc = pki_sign(ca->cert, ca->key, request, &who, clock_wall_ms() / 1000 - AGED_S, 0, &cert, e);
	if (rc == 0)
		rc = trust_files_save_pair(c, &(struct trust_pair){cert, key, ca->cert}, e);
	if (key != NULL)
		explicit_bzero(key, strlen(key));
	free(key);
	free(request);
	free(cert);
	return rc;
}

static int run(struct config *c, struct err *e)
{
	struct node_disk d = {.lock_fd = -1};
	struct ca *ca;
	int rc;

	if (c->tls.mode != TLS_MANAGED)
		return err_set(e, ERR_REFUSED,
		               "this cluster does not issue certificates: replace the files listed under `tls` in node.yaml");
	rc = offline_open(&d, c, e);
	if (rc == 0 && d.identity.state != IDENTITY_MEMBER)
		rc = err_set(e, ERR_REFUSED, "node \"%s\" is not a member of a cluster: join one with `mhad join`", c->node);
	ca = mem_alloc(sizeof *ca);
	if (rc == 0)
		rc = find_ca(&d, ca, e);
	if (rc == 0)
		rc = sign(&d, ca, e);
	explicit_bzero(ca, sizeof *ca);
	free(ca);
	node_disk_close(&d);
	return rc;
}

int renew_main(int argc, char **argv)
{
	const char *path = CONFIG_DEFAULT_PATH;
	struct err e = ERR_INIT;
	struct config *c;
	const struct option_row rows[] = {
	        {.name = "config", .text = &path},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	enum option_result result = option_parse(argc, argv, rows);

	if (result != OPTION_OK || optind != argc)
		return option_usage(result, usage);
	secrecy_begin();
	int rc = config_load(path, &c, &e);

	if (rc == 0) {
		log_init("mhad renew", c->node);
		rc = run(c, &e);
		if (rc == 0)
			printf("issued a temporary certificate for node %s: start mhad, and the cluster will replace it with a "
			       "regular one\n"
			       "note: only this node's copy of the store was checked, which may lack a removal or revocation\n",
			       c->node);
		config_free(c);
	}
	return offline_end(rc, &e);
}
