/* Keys and certificates as PEM text: what `cluster init`, joining and rotation make. OpenSSL; no files and no clock in here. */
#ifndef BASE_PKI_H
#define BASE_PKI_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define PKI_PEM_MAX  16384 /* longer texts are refused */
#define PKI_VIPS_MAX 33    /* the cluster's VIPs, and a node's `api: listen` */

/* A serial that has a rotation: this prefix, and 32 random digits. Such serials sort by their rotation. */
#define PKI_ROTATION_FORMAT "1%07x"
#define PKI_ROTATION_MAX    0xfffffffU
#define PKI_SERIAL_DIGITS   40

enum pki_kind {
	PKI_OTHER, /* a certificate that this software did not make: its name is the CN */
	PKI_CA,
	PKI_NODE,
	PKI_ADMIN,
	PKI_SERVER /* a node's database servers: for replication and their clients, not for the ports of nodes */
};

/* "node"; borrowed, static. */
const char *pki_kind_name(enum pki_kind kind);

/* Who a certificate speaks for. Written as CN and as the URI urn:mha4rdb:<uuid>:node:<name> (or :admin:<name>, :server:<name>)
 * among the subject alternative names, beside DNS:<name> and, except for administrators, IP:<address> and one of each virtual
 * address: whoever comes that way can check the name too. */
struct pki_subject {
	enum pki_kind kind;
	char name[33];
	char uuid[40];               /* the cluster's; "" for PKI_OTHER */
	char address[48];            /* numeric; "" none */
	char vips[PKI_VIPS_MAX][48]; /* of a node or its servers: VIPs that it may hold, then a node's `api: listen` */
	uint32_t rotation;           /* of a node or its servers: grows with each new key; 0: issued by 0.2.0 or earlier */
};

struct pki_info {
	struct pki_subject subject;
	char serial[48];                   /* hexadecimal, lower case */
	char fingerprint[65];              /* SHA-256 of the DER form, hexadecimal, lower case */
	int64_t not_before_s, not_after_s; /* since 1970 */
	int64_t key_from_s, key_until_s;   /* the planned use of its key */
};

/* Valid from 1970 to 9999 (RFC 5280, 4.1.2.5). */
static inline bool pki_is_undated(const struct pki_info *info)
{
	return info->not_before_s == 0;
}

/* A key and an undated, self-signed CA certificate (EC P-256). Texts are returned: free(). Errors: ERR_NOMEM, ERR_INVAL. */
int pki_ca_new(const char *cluster, const char *uuid, char **ret_cert, char **ret_key, struct err *e) MUST_USE;

/* The CA's certificate without dates. Its name and key stay, so either form verifies all that the CA signs. Returned: free().
 */
int pki_ca_undate(const char *ca_cert, const char *ca_key, char **ret_cert, struct err *e) MUST_USE;

/* A key (EC P-256) and a request for it. Texts are returned: free(). */
int pki_request_new(const char *name, char **ret_request, char **ret_key, struct err *e) MUST_USE;

/* A certificate for `subject`, whatever the request says about names: only its public key is taken, after its signature has
 * been checked. An administrator's is valid from an hour before now_s (clocks differ) for `seconds` after it. Others are
 * undated, and only name that time as the planned use of their key. *ret_cert is returned: free(). ERR_INVAL: the request is no
 * PEM or its signature does not fit. */
int pki_sign(const char *ca_cert, const char *ca_key, const char *request, const struct pki_subject *subject, int64_t now_s,
             int64_t seconds, char **ret_cert, struct err *e) MUST_USE;

/* What the first certificate of a PEM text says. ERR_INVAL. */
int pki_describe(const char *cert, struct pki_info *ret, struct err *e) MUST_USE;

/* The first certificate of a chain to expire. */
struct pki_expiry {
	int64_t at_s; /* 0: there is none */
	char ca[65];  /* its name if it is an issuer's; else "" */
};

/* For the first certificate of a PEM text and its issuers in that text. */
struct pki_expiry pki_find_expiry(const char *pem);

/* Does the private key belong to the certificate, and was that signed by the CA? ERR_INVAL says which of the two is wrong. */
int pki_check(const char *ca_cert, const char *cert, const char *key, struct err *e) MUST_USE;

#endif
