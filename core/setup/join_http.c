#include "core/setup/join_http.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/crypto/pki.h"
#include "core/base/str.h"
#include "core/crypto/tls.h"
#include "core/http/transfer.h"
#include "core/os/resolve.h"

#include <curl/curl.h>
#include <errno.h>
#include <jansson.h>
#include <netdb.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS 3000L
#define ANSWER_MS  15000L
#define ANSWER_MAX (1024 * 1024)
#define ROUNDS     20    /* a second apart, while the cluster has no controller, or no time */
#define DEAF_MS    5000L /* so long is asked again when nobody can be reached: a new cluster's port opens after its init */

struct contact {
	const struct token *token;
	struct tls *tls; /* the operator's own certificates; NULL: managed or none */
	bool is_unverified;
	struct pki_info presented; /* the certificate of an unverified server */
	struct buf answer;
	char fault[256]; /* why the server was not believed */
};

static void contact_done(struct contact *k)
{
	tls_free(k->tls);
	buf_done(&k->answer);
}

/* --- is it the cluster? --- */

static char *pem_of(X509 *x)
{
	BIO *b = BIO_new(BIO_s_mem());
	char *data = NULL, *pem = NULL;
	long len;

	if (b != NULL && PEM_write_bio_X509(b, x) == 1 && (len = BIO_get_mem_data(b, &data)) > 0)
		pem = strndup(data, (size_t)len);
	BIO_free(b);
	return pem;
}

static bool describe(X509 *x, struct pki_info *ret)
{
	AUTO(free_local) char *pem = pem_of(x);

	return pem != NULL && pki_describe(pem, ret, NULL) == ERR_OK;
}

/* The CA among what the server has sent; only its fingerprint counts. */
static X509 *find_ca(const struct contact *k, STACK_OF(X509) * sent)
{
	struct pki_info info;
	int i;

	for (i = 0; i < sk_X509_num(sent); i++)
		if (describe(sk_X509_value(sent, i), &info) && strcmp(info.fingerprint, k->token->ca) == 0)
			return sk_X509_value(sent, i);
	return NULL;
}

/* Returns X509_V_OK or the reason. */
static int verify_leaf(X509 *leaf, X509 *ca)
{
	X509_STORE *store = X509_STORE_new();
	X509_STORE_CTX *x = X509_STORE_CTX_new();
	int result = X509_V_ERR_UNSPECIFIED;

	if (store != NULL && x != NULL && X509_STORE_add_cert(store, ca) == 1 &&
	    X509_STORE_CTX_init(x, store, leaf, NULL) == 1 && X509_STORE_CTX_set_default(x, "ssl_server") == 1) {
		X509_STORE_CTX_set_flags(x, X509_V_FLAG_NO_CHECK_TIME);
		if (X509_verify_cert(x) == 1)
			result = X509_V_OK;
		else if (X509_STORE_CTX_get_error(x) != X509_V_OK)
			result = X509_STORE_CTX_get_error(x);
	}
	X509_STORE_CTX_free(x);
	X509_STORE_free(store);
	return result;
}

static void explain_dates(struct contact *k, long result)
{
	char now[32];

	if (result == X509_V_ERR_CERT_NOT_YET_VALID || result == X509_V_ERR_CERT_HAS_EXPIRED)
		snprintf(k->fault, sizeof k->fault, "its %s; it shows %s", tls_verify_text(result),
		         clock_format_wall(clock_wall_ms(), now));
}

static int verify_cb(X509_STORE_CTX *x, void *arg)
{
	struct contact *k = arg;
	X509 *leaf = X509_STORE_CTX_get0_cert(x), *ca = find_ca(k, X509_STORE_CTX_get0_untrusted(x));
	int result = ca != NULL ? verify_leaf(leaf, ca) : X509_V_ERR_UNSPECIFIED;
	struct pki_info info;

	if (ca == NULL)
		snprintf(k->fault, sizeof k->fault,
		         "it did not present the CA named in the join token: it belongs to another cluster, or the connection "
		         "is intercepted");
	else if (result != X509_V_OK)
		snprintf(k->fault, sizeof k->fault, "its certificate is not signed by the cluster's CA");
	else if (!describe(leaf, &info) || info.subject.kind != PKI_NODE || strcmp(info.subject.uuid, k->token->uuid) != 0)
		snprintf(k->fault, sizeof k->fault, "its certificate is not a node certificate of the cluster");
	if (k->fault[0] == '\0')
		return 1;
	X509_STORE_CTX_set_error(x, X509_V_ERR_APPLICATION_VERIFICATION);
	return 0;
}

static int record_cb(X509_STORE_CTX *x, void *arg)
{
	struct contact *k = arg;

	(void)describe(X509_STORE_CTX_get0_cert(x), &k->presented);
	return 1;
}

static CURLcode set_context(CURL *curl, void *ctx, void *arg)
{
	struct contact *k = arg;

	(void)curl;
	if (k->tls != NULL)
		return tls_setup_client(k->tls, ctx, NULL) == ERR_OK ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
	SSL_CTX_set_cert_verify_callback(ctx, k->is_unverified ? record_cb : verify_cb, k);
	return tls_ask_for_current(ctx) ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

/* --- one request --- */

static void set_options(CURL *curl, struct contact *k)
{
	curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	/* Whom to believe is verify_cb's or core/crypto/tls.h's business; names are checked there, no bundle of public CAs
	 * counts. */
	curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_3);
	curl_easy_setopt(curl, CURLOPT_CAINFO, NULL);
	curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, k->is_unverified ? 0L : 1L);
	curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
	curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, set_context);
	curl_easy_setopt(curl, CURLOPT_SSL_CTX_DATA, k);
}

/* *ret_status: of HTTP. */
static int send_one(struct contact *k, const char *address, const char *body, long *ret_status, struct err *e)
{
	bool is_plain = k->token->mode == TLS_PLAINTEXT;
	AUTO(curl_easy_cleanup_local) CURL *curl = curl_easy_init();
	curl_off_t sending_us = 0;
	long verified = X509_V_OK;
	char url[128];
	struct transfer t = {.url = url,
	                     .body = body,
	                     .timeout_ms = CONNECT_MS + ANSWER_MS,
	                     .max_bytes = ANSWER_MAX,
	                     .response = &k->answer};

	if (curl == NULL)
		return err_set(e, ERR_NOMEM, "could not initialize libcurl");
	snprintf(url, sizeof url, "%s://%s/v1/join", is_plain ? "http" : "https", address);
	k->fault[0] = '\0';
	set_options(curl, k);
	CURLcode code = transfer_run(curl, &t, ret_status);

	curl_easy_getinfo(curl, CURLINFO_PRETRANSFER_TIME_T, &sending_us);
	curl_easy_getinfo(curl, CURLINFO_SSL_VERIFYRESULT, &verified);
	explain_dates(k, verified);
	if (code == CURLE_OK)
		return ERR_OK;
	if (k->fault[0] != '\0')
		return err_set(e, ERR_REFUSED, "%s is not trusted: %s", address, k->fault);
	return err_set(e, sending_us == 0 ? ERR_UNREACHABLE : ERR_AMBIGUOUS, "%s: %s", address, curl_easy_strerror(code));
}

/* --- the addresses in turn --- */

static int read_refusal(const struct contact *k, long status, char *hint, struct err *e)
{
	json_auto_t *o = json_loadb(k->answer.data != NULL ? k->answer.data : "", k->answer.len, 0, NULL);
	const char *message = json_string_value(json_object_get(o, "message"));
	const char *way_out = json_string_value(json_object_get(o, "hint"));
	enum err_code code = status == 504 ? ERR_AMBIGUOUS : ERR_REFUSED;

	/* 429: too many ask from this address just now; the next second is another one. */
	if (status == 503 || status == 429)
		code = ERR_UNREACHABLE;
	if (way_out != NULL)
		str_copy(hint, JOIN_HINT_BYTES, way_out);
	return err_set(e, code, "%.300s", message != NULL ? message : "the cluster returned an error without a message");
}

/* Every address once. ERR_UNREACHABLE: none has decided anything. */
static int try_all(struct contact *k, const char *body, struct join_reply *reply, bool *is_alive, struct err *e)
{
	AUTO(buf_done) struct buf all = {0};

	for (unsigned i = 0; i < k->token->address_count; i++) {
		struct err one = ERR_INIT;
		long status = 0;
		int rc = send_one(k, k->token->addresses[i], body, &status, &one);

		if (rc == ERR_OK && status != 200)
			rc = read_refusal(k, status, reply->hint, &one);
		reply->status = status;
		*is_alive |= status != 0;
		if (rc != ERR_UNREACHABLE)
			return rc == ERR_OK ? rc : err_set(e, (enum err_code)rc, "%s", one.text);
		buf_printf(&all, "%s%s", all.len > 0 ? "; " : "", one.text);
	}
	return err_set(e, ERR_UNREACHABLE, "no member is reachable: %s", all.data);
}

static int post_in_rounds(const struct config *c, const struct token *t, const char *body, struct join_reply *ret,
                          struct err *e)
{
	AUTO(contact_done) struct contact k = {.token = t};
	int64_t start_ms = clock_now_ms();

	if (t->mode == TLS_FILES)
		TRY(tls_open(c, &k.tls, e));
	for (int round = 0; round < ROUNDS; round++) {
		bool is_alive = false;
		int rc = try_all(&k, body, ret, &is_alive, e);

		if (rc == ERR_OK) {
			ret->text = mem_strdup(k.answer.data != NULL ? k.answer.data : "");
			ret->hint[0] = '\0'; /* of an earlier round */
		}
		if (rc != ERR_UNREACHABLE || (!is_alive && clock_now_ms() - start_ms >= DEAF_MS))
			return rc;
		sleep(1); /* the cluster has no leader just now, or the port is not open yet */
	}
	return ERR_UNREACHABLE;
}

int join_post(const struct config *c, const struct token *t, const char *body, struct join_reply *ret, struct err *e)
{
	curl_global_init(CURL_GLOBAL_ALL);
	int rc = post_in_rounds(c, t, body, ret, e);

	curl_global_cleanup();
	return rc;
}

bool join_is_removed(const struct config *c, const struct token *t, const char *serial)
{
	json_auto_t *question = json_pack("{s:s,s:s}", "member", t->node, "serial", serial);
	AUTO(contact_done) struct contact k = {.token = t};
	json_auto_t *answer = NULL;

	if (t->mode == TLS_FILES && tls_open(c, &k.tls, NULL) != ERR_OK)
		return false;
	AUTO(free_local) char *body = json_dumps(question, JSON_COMPACT);

	for (unsigned i = 0; answer == NULL && i < t->address_count; i++) {
		struct err e = ERR_INIT;
		long status = 0;

		if (send_one(&k, t->addresses[i], body, &status, &e) == ERR_OK && status == 200)
			answer = json_loadb(k.answer.data, k.answer.len, 0, NULL);
	}
	return json_is_true(json_object_get(answer, "removed")) && strcmp(object_text(answer, "uuid"), t->uuid) == 0;
}

int join_look_up(const struct token *t, json_t **ret, struct err *e)
{
	AUTO(contact_done) struct contact k = {.token = t, .is_unverified = true};
	char body[2 * sizeof t->node], hint[JOIN_HINT_BYTES];
	long status = 0;

	snprintf(body, sizeof body, "{\"lookup\":\"%s\"}", t->node);
	TRY(send_one(&k, t->addresses[0], body, &status, e));
	if (status != 200)
		return read_refusal(&k, status, hint, e);
	*ret = json_loadb(k.answer.data, k.answer.len, JSON_REJECT_DUPLICATES, NULL);
	return ERR_OK;
}

int join_identify(const char *host, uint16_t port, struct pki_subject *ret, struct err *e)
{
	AUTO(contact_done) struct contact k = {.is_unverified = true};
	char url[NI_MAXHOST];
	const struct transfer t = {.url = url, .timeout_ms = CONNECT_MS, .max_bytes = ANSWER_MAX, .response = &k.answer};
	long status = 0, os_error = 0;

	/* libcurl would read a node name such as "2" as an address. */
	if (!resolve_is_host_name(host) && !resolve_is_unicast(host))
		return err_set(e, ERR_INVAL, "it is neither a host name nor an address");

	AUTO(curl_easy_cleanup_local) CURL *curl = curl_easy_init();

	snprintf(url, sizeof url, strchr(host, ':') != NULL ? "https://[%s]:%u/" : "https://%s:%u/", host, port);
	set_options(curl, &k);
	CURLcode code = transfer_run(curl, &t, &status);

	curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &os_error);
	if (k.presented.subject.kind == PKI_NODE) {
		*ret = k.presented.subject;
		return ERR_OK;
	}
	if (code == CURLE_OK || os_error == ECONNREFUSED)
		return err_set(e, ERR_NOTFOUND, "no node listens on its port %u", port);
	return err_set(e, code == CURLE_COULDNT_RESOLVE_HOST ? ERR_INVAL : ERR_UNREACHABLE, "%s", curl_easy_strerror(code));
}
