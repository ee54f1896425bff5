/* Whether the credential of a request is still valid. Every node checks it against the lists that it knows. Those may be
 * outdated, so the leader checks the credential of a change again, in the transaction that writes the audit row. */
#ifndef API_CREDENTIAL_H
#define API_CREDENTIAL_H

#include "core/base/str.h"
#include "core/link/link.h"

/* False for root on the Unix socket, without TLS, and for a request that the leader has authorized and passed on. */
bool credential_is_presented(struct http_request *r);

/* Sets the sender's role. An unlisted certificate keeps its role if the request goes to the leader, or if this node cannot
 * know: the list may be older than the certificate. */
void credential_identify(struct http_request *r, bool goes_to_leader);

/* Appends a statement that fails with TXN_GUARD_FAILED unless the credential is valid. */
void credential_require(struct http_request *r, struct buf *sql);

#endif
