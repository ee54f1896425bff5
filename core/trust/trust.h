/* Certificates in the control process. Each node rotates its own keys (trust.c); the controller
 * signs and records (trust_issue.c). The CA's key is encrypted in the store; the controller decrypts it to sign. */
#ifndef RUN_TRUST_H
#define RUN_TRUST_H

#include "core/base/err.h"
#include "core/base/str.h"
#include "core/config/config.h"
#include "core/crypto/pki.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define TRUST_LIFETIME_POLICY "cert_lifetime_s" /* of certificates issued from now on */

/* The fingerprint of an administrator's row in `certificate`; '' if an older release has issued it. It is kept in `policy`,
 * so that it needs no newer schema and is recorded during an upgrade too. */
#define TRUST_FINGERPRINT_SQL "coalesce((SELECT value FROM policy p WHERE p.name = 'fingerprint:' || serial), '')"

void trust_start(void);
void trust_stop(void);
void trust_instances_changed(void); /* new instances get the servers' certificate too */
void trust_tick(void);

/* Has this cluster a CA of its own? */
bool trust_is_managed(void);

void trust_frame(int node, const char *type, const json_t *o);

/* Revokes what the cluster's CA has signed for this node's name before this rotation, with or without a row. */
void trust_revoke_earlier(const struct pki_subject *node);

/* Makes this node renew its certificate, or that of its database servers. */
void trust_want_new(enum pki_kind kind);

/* Have a node renew its certificate now; false: it cannot be reached. Controller only. */
bool trust_ask_to_rotate(int node);

/* This node's certificate as last read. Borrowed; NULL: none. */
const struct pki_info *trust_own(void);
const struct pki_info *trust_server(void); /* the same for its database servers */
/* The CA's certificate as `cluster init` created it. Join tokens name it, and nodes send it after their own. Borrowed. */
const char *trust_first_ca(void);
bool trust_ca(struct pki_info *ret); /* false: not read yet, or there is none */

/* On the leader: it has just taken up this node's request for a certificate, so the node may not have reported that one yet. */
bool trust_is_renewing(int node);

/* trust_renew.c: a node's frames. signed_ms: when that node's last request was taken up. */
void trust_renew(int node, enum pki_kind kind, const json_t *o, int64_t *signed_ms);
void trust_record_end(int node, const json_t *o);

/* --- signing, on the controller --- */

struct trust_issue {
	struct pki_subject subject; /* without uuid; its rotation is that of the certificate to replace, if known */
	bool is_joining;            /* whatever an earlier node of this name held is to be revoked */
	int64_t clock_ahead_s;      /* of the subject's host, which decides when the key is due */
	char api_address[48];       /* of a node: its `api: listen`, or "" */
	const char *request;        /* PEM; NULL: nothing is signed (external certificates), the rest is recorded */
	int64_t seconds;            /* valid for; 0: by the policy */
	const char *sql;            /* statements of the same transaction, each ended by ";"; NULL: none */
	const char *event;          /* what the event table says; the serial is added */
	const char *select;         /* the transaction's last statement, one row of one column; NULL: none */
};

struct trust_issued {
	const char *cert, *ca, *uuid; /* PEM; "" without a request */
	const char *undated_ca;       /* the same for verifying; `ca` is the form that join tokens name */
	const char *result;           /* of select; "" */
	struct pki_info info;
};

/* issued is NULL unless e->code is ERR_OK. ERR_REFUSED: the generation or a condition does not hold (any more); ERR_AMBIGUOUS:
 * it may have been recorded. Everything is borrowed for the call. */
typedef void (*trust_issued_cb)(void *arg, const struct err *e, const struct trust_issued *issued);

/* cb comes exactly once, on a later turn of the loop. The strings of issue are copied. */
void trust_issue(const struct trust_issue *issue, trust_issued_cb cb, void *arg);

/* The cluster's VIPs, for a node's certificate. */
/* Whether a node's certificate may name this address as its `api: listen`: it is numeric, and no node's address and no VIP. */
[[nodiscard]] bool trust_is_api_address(const struct config *config, const char *address);
void trust_name_vips(const struct config *config, struct pki_subject *s);

/* INSERT of one certificate row. */
void trust_certificate_row(struct buf *b, const struct pki_info *info);

#endif
