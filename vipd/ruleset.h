/* The fixed firewall rules of the fence as text, and the call of the `nft` program that loads them. */
#ifndef VIPD_RULESET_H
#define VIPD_RULESET_H

#include "core/base/str.h"
#include "vipd/allow.h"
#include "vipd/lease.h"

#define RULESET_DEFAULT_NAME "mha"
#define RULESET_NAME_SIZE    40
/* A running mha-vipd resets the clients of an expired lease before the kernel stops blocking them. */
#define RULESET_KEPT_MS (LEASE_KEEP_MS + 5000)

/* One atomic transaction that replaces tables `inet NAME`, `arp NAME` and `inet NAME_db`; their lease sets are empty
 * afterwards, so everything is closed. Appended to out. */
void ruleset_load(const struct allow *a, const char *name, struct buf *out);

/* The same, but the leases stay in force. It fails unless the tables exist. */
void ruleset_reload(const struct allow *a, const char *name, struct buf *out);

/* For afterwards: a client that still dials this host for an address that has left it is refused at once, instead of waiting a
 * second for its SYN's repetition. Its other packets are dropped, so that a host that forwards does not answer them with
 * errors. This applies only to the VIPs in the sets `recent` and `recent6`. It also limits the new connections to
 * a port whose lease has expired. */
void ruleset_load_refusals(const char *name, struct buf *out);

/* One atomic transaction that removes the three tables, also when they are not there. */
void ruleset_unload(const char *name, struct buf *out);

/* Runs a script, which is one transaction, and waits for its end. ERR_REFUSED: the program is not installed, or
 * rejects the script. */
int ruleset_run(const struct buf *script, struct err *e) MUST_USE;

#endif
