/* What the store, the library and the shell agree on about named leases (docs/leases.md). */
#ifndef SQL_LEASE_TERMS_H
#define SQL_LEASE_TERMS_H

#include <stdint.h>

#define LEASE_TABLE       "mha_lease"
#define LEASE_TOKEN_TABLE "mha_lease_token" /* one row: the last token */

#define LEASE_TEXT_SIZE  129 /* of a name, a holder or a key */
#define LEASE_COUNT_MAX  10000
#define LEASE_TTL_MAX_MS 86400000

#define LEASE_SQLSTATE_BUSY "55P03" /* another holds it */
#define LEASE_SQLSTATE_LOST "55L01" /* the token is not current */

/* The numbers are sent to other nodes. */
enum lease_verb { LEASE_ACQUIRE, LEASE_RENEW, LEASE_RELEASE, LEASE_REVOKE, LEASE_LIST, LEASE_REQUIRE };

/* A holder counts from when it sent its last confirmed request; the leader began later. The last tenth is a margin for the
 * rates of the two clocks, and for the holder to stop. */
static inline int64_t lease_renew_at(int64_t sent_ms, int64_t ttl_ms)
{
	return sent_ms + ttl_ms / 3;
}

static inline int64_t lease_lost_at(int64_t sent_ms, int64_t ttl_ms)
{
	return sent_ms + ttl_ms - ttl_ms / 10;
}

#endif
