#include "drivers/pgbase/server/key_pair.h"

#include "core/base/try.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL's signature */
static int refuse_passphrase(char *buf, int size, int is_writing, void *is_encrypted)
{
	(void)buf, (void)size, (void)is_writing;
	*(bool *)is_encrypted = true;
	return -1;
}

static const char *compare(const char *cert_path, const char *key_path)
{
	AUTO(fclose_local) FILE *cert_file = fopen(cert_path, "re"), *key_file = fopen(key_path, "re");
	bool is_encrypted = false;

	if (cert_file == NULL || key_file == NULL)
		return NULL;
	X509 *cert = PEM_read_X509_AUX(cert_file, NULL, refuse_passphrase, &is_encrypted);
	EVP_PKEY *key = PEM_read_PrivateKey(key_file, NULL, refuse_passphrase, &is_encrypted);
	const char *flaw = NULL;
	if (cert == NULL)
		flaw = "the file has no certificate";
	else if (key == NULL && !is_encrypted)
		flaw = "the key file has no private key";
	else if (key != NULL && X509_check_private_key(cert, key) != 1)
		flaw = "the key belongs to another certificate";
	X509_free(cert);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return flaw;
}

static bool is_same(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && memcmp(&a->st_ctim, &b->st_ctim, sizeof a->st_ctim) == 0;
}

/* Decoding a key takes a millisecond, so the answer is kept until a file changes. */
const char *pg_key_pair_flaw(const char *cert_path, const char *key_path)
{
	static struct stat last_cert, last_key;
	static const char *flaw;
	struct stat cert, key;

	if (stat(cert_path, &cert) != 0 || stat(key_path, &key) != 0)
		return NULL;
	if ((key.st_mode & (key.st_uid == 0 ? 0037 : 0077)) != 0)
		return "other users can access the key file";
	if (!is_same(&cert, &last_cert) || !is_same(&key, &last_key))
		flaw = compare(cert_path, key_path);
	last_cert = cert;
	last_key = key;
	return flaw;
}
