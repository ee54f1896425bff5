/* --secret-file: the first host and each joining host derive the same join token from a shared secret (ADR 0072). */
#ifndef SETUP_UNATTENDED_H
#define SETUP_UNATTENDED_H

#include "core/crypto/join_secret.h"
#include "core/setup/options.h"
#include "core/setup/progress.h"

struct unattended {
	char secret[JOIN_SECRET_BYTES];
	struct token hosts[CONFIG_NODES_MAX];
	unsigned count;
};

/* `mhad init`: reads --secret-file and --hosts, if they are given. The caller wipes *u. */
int unattended_read(struct unattended *u, const struct setup_options *o, struct err *e) MUST_USE;

/* `mhad init`: records the tokens of those hosts that have never been members. */
int unattended_invite(struct unattended *u, const struct progress *p, struct err *e) MUST_USE;

/* `mhad join`: waits until the cluster expects this host, authenticates it, and fills the zeroed *t. A member contacts no other
 * host, and gets a token without a secret. */
int unattended_token(const struct setup_options *o, struct token *t, struct err *e) MUST_USE;

#endif
