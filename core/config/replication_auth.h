/* How the servers of a group authenticate to each other: the group's policy replication_auth (ADR 0036). */
#ifndef CONFIG_REPLICATION_AUTH_H
#define CONFIG_REPLICATION_AUTH_H

#include "core/config/config.h"

#define REPLICATION_AUTH_POLICY "replication_auth"
#define REPLICATION_AUTH_FILE   "auth" /* in <state_dir>/config/GROUP: the mode's name */

/* More files in that directory (ADR 0104). */
#define AUTH_REVOKED_FILE "revoked.pem" /* each CA of the cluster, followed by its revocation list */
#define AUTH_REVOKED_MAX  (4 << 20)
/* By a peer's address. Missing: the cluster's CA verifies its server. Else the issuers, or AUTH_UNVERIFIED and a reason. */
#define AUTH_UPSTREAM_FILE "issuers-%s.pem"
#define AUTH_NAMES_ADDRESS "# the certificate names the address\n" /* may precede the issuers */
#define AUTH_UNVERIFIED    "unverified: "
/* A mailbox (core/host/mailbox.h): the certificate that the server presents, then any that may be its issuers. */
#define AUTH_SERVED_FILE "served"
#define AUTH_MAILBOX_END "# end\n"
/* openGauss (core/host/logins.h): the mailbox with mha-dbd's request, the last request that is in force, and the addresses of
 * the peers to admit, one to a line. */
#define AUTH_LOGIN_FILE    "login"
#define AUTH_PAUSED_FILE   "paused"
#define AUTH_ADMITTED_FILE "admitted"

/* Servers in neighbouring modes can replicate from each other, so a group changes its mode one step at a time. */
enum replication_auth {
	AUTH_UNKNOWN = 0, /* not received or not applied yet */
	AUTH_OFF,         /* peers are recognized by their address */
	AUTH_PREFERRED,   /* the same, but servers offer TLS and clients present their certificate */
	AUTH_REQUIRED     /* TLS and a certificate of the cluster's CA */
};

/* Static string; AUTH_UNKNOWN is "off". */
const char *replication_auth_name(enum replication_auth mode);
/* AUTH_UNKNOWN for anything but a mode's name. */
enum replication_auth replication_auth_parse(const char *name);

/* The engine's driver supports it, and this node can obtain a certificate for its servers. */
bool replication_auth_is_possible(const struct config *c, const char *engine);

#endif
