#include "core/crypto/cert_files.h"

#include "core/base/str.h"
#include "core/crypto/pki_read.h"
#include "core/crypto/tls_creds.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>

int cert_files_check_node(const struct config *c, bool needs_valid_dates, struct pki_expiry *ret, struct err *e)
{
	STACK_OF(X509) * issuers;
	struct creds *k = NULL;
	int rc = creds_load(c, needs_valid_dates, &k, e);

	if (rc == ERR_OK)
		rc = creds_check_unrevoked(c, k, e);
	if (rc != ERR_OK) {
		creds_unref(k);
		return rc;
	}
	issuers = sk_X509_dup(k->ca);
	if (issuers != NULL && X509_add_certs(issuers, k->chain, X509_ADD_FLAG_DEFAULT) == 1)
		*ret = pki_chain_expiry(k->cert, issuers);
	else
		rc = err_set(e, ERR_NOMEM, "out of memory for certificates");
	sk_X509_free(issuers);
	creds_unref(k);
	return rc;
}

/* OpenSSL's first error is the cause; the later ones only name its callers. */
static int refuse(const char *path, struct err *e)
{
	unsigned long code = ERR_get_error();
	const char *reason = ERR_reason_error_string(code);

	ERR_clear_error();
	if (ERR_SYSTEM_ERROR(code))
		reason = strerror(ERR_GET_REASON(code));
	return err_set(e, ERR_INVAL, "could not load %s: %s", path, reason != NULL ? reason : "unknown reason");
}

int cert_files_check_sql(const struct config *c, struct pki_expiry *ret, struct err *e)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
	STACK_OF(X509) *issuers = NULL;
	int rc = ERR_OK;

	if (ctx == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for certificates");
	SSL_CTX_set_default_passwd_cb(ctx, pki_no_passphrase);
	if (SSL_CTX_use_certificate_chain_file(ctx, c->sql.cert) != 1) {
		rc = refuse(c->sql.cert, e);
	} else if (SSL_CTX_use_PrivateKey_file(ctx, c->sql.key, SSL_FILETYPE_PEM) != 1 || SSL_CTX_check_private_key(ctx) != 1) {
		rc = refuse(c->sql.key, e);
	} else {
		(void)SSL_CTX_get0_chain_certs(ctx, &issuers);
		*ret = pki_chain_expiry(SSL_CTX_get0_certificate(ctx), issuers);
	}
	SSL_CTX_free(ctx);
	return rc;
}

int cert_files_join_server(const char *server, const char *ca, char **ret, struct err *e)
{
	struct buf joined = {0};
	struct pki_info info;
	int rc;

	buf_puts(&joined, server);
	if (joined.len > 0 && joined.data[joined.len - 1] != '\n')
		buf_puts(&joined, "\n");
	buf_puts(&joined, ca);
	rc = pki_check(ca, server, server, e);
	if (rc == ERR_OK)
		rc = pki_describe(joined.data, &info, e);
	/* Anyone who can read files through the database has this key. */
	if (rc == ERR_OK && info.subject.kind != PKI_SERVER)
		rc = err_set(e, ERR_INVAL, "its OU must be mha4rdb-server, so that it cannot authenticate as a node");
	if (rc == ERR_OK)
		*ret = joined.data;
	else
		mem_free_secret(joined.data);
	return rc;
}

/* As the servers do: with OpenSSL's defaults, and every certificate of the file trusted. Returns an X509_V_ code. */
static int verify(STACK_OF(X509) * certs, int purpose)
{
	SSL_CTX *defaults = SSL_CTX_new(TLS_method());
	X509_STORE_CTX *ctx = X509_STORE_CTX_new();
	int result = X509_V_ERR_OUT_OF_MEM;

	if (defaults != NULL && ctx != NULL && X509_STORE_CTX_init(ctx, NULL, sk_X509_value(certs, 0), NULL) == 1) {
		X509_STORE_CTX_set0_trusted_stack(ctx, certs);
		X509_STORE_CTX_set_purpose(ctx, purpose);
		X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(ctx), SSL_CTX_get_security_level(defaults));
		(void)X509_verify_cert(ctx);
		result = X509_STORE_CTX_get_error(ctx);
	}
	X509_STORE_CTX_free(ctx);
	SSL_CTX_free(defaults);
	ERR_clear_error();
	return result;
}

/* A primary verifies its replicas, and with replication_tls PostgreSQL's replicas verify the primary. openGauss does neither.
 */
static int verify_for(const struct config_instance *servers, unsigned count, STACK_OF(X509) * certs)
{
	int result = X509_V_OK;

	for (unsigned i = 0; result == X509_V_OK && i < count; i++) {
		if (engine_of(servers[i].engine)->verifies_replicas)
			result = verify(certs, X509_PURPOSE_SSL_CLIENT);
		if (result == X509_V_OK && config_needs_server_cert(&servers[i]))
			result = verify(certs, X509_PURPOSE_SSL_SERVER);
	}
	return result;
}

int cert_files_check_server(const struct config *c, const char *joined, struct err *e)
{
	STACK_OF(X509) *certs = NULL;
	int result, rc = pki_read_certs(joined, &certs, e);

	if (rc != ERR_OK)
		return rc;
	result = verify_for(c->instances, c->instances_count, certs);
	if (result == X509_V_OK)
		result = verify_for(c->engines, c->engines_count, certs);
	sk_X509_pop_free(certs, X509_free);
	switch (result) {
	case X509_V_OK:
		return ERR_OK;
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
		return err_set(e, ERR_INVAL,
		               "database servers need the whole chain: append the CA certificates up to the root");
	case X509_V_ERR_INVALID_PURPOSE:
		return err_set(e, ERR_INVAL, "database servers need the extended key usages serverAuth and clientAuth");
	default:
		return err_set(e, ERR_INVAL, "database servers reject its chain: %s", X509_verify_cert_error_string(result));
	}
}
