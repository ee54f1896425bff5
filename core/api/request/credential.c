#include "core/api/request/credential.h"

#include "core/api/request/known.h"
#include "core/base/clock.h"
#include "core/crypto/digest.h"
#include "core/node/node.h"
#include "core/records/txn.h"
#include "core/trust/presented.h"
#include "core/trust/trust.h"

bool credential_is_presented(struct http_request *r)
{
	const struct credential *c = http_credential(r);

	return c->token[0] != '\0' || c->serial[0] != '\0';
}

static void check_certificate(struct http_request *r, bool goes_to_leader)
{
	const struct credential *c = http_credential(r);

	if (link_is_revoked(this_node->hub, c->serial))
		http_set_refused(r, "the certificate has been revoked");
	else if (known_lacks_certificate(r) && known_is_current() && !goes_to_leader)
		http_set_refused(r, "this cluster has no record of the certificate: it was issued by a clone, or after a "
		                    "snapshot that was restored");
	else if (http_who(r, NULL) == HTTP_ADMIN && node_is_controller())
		presented_by_admin(http_name(r), c);
}

static void check_token(struct http_request *r)
{
	struct credential *c = http_credential(r);
	const char *name = "";
	enum http_who who = known_token(c->token, &name);

	if (who != HTTP_NOBODY)
		http_set_who(r, who, name);
	else if (http_who(r, NULL) == HTTP_NODE)
		c->token[0] = '\0'; /* the certificate still opens the health routes */
	else
		http_set_refused(r, "invalid or expired API token");
}

void credential_identify(struct http_request *r, bool goes_to_leader)
{
	struct credential *c = http_credential(r);

	if (c->token[0] == '\0' && c->serial[0] != '\0')
		check_certificate(r, goes_to_leader);
	if (http_who(r, NULL) < HTTP_READER && http_bearer(r)[0] != '\0')
		digest_hex(http_bearer(r), c->token);
	if (c->token[0] != '\0')
		check_token(r);
}

void credential_require(struct http_request *r, struct buf *sql)
{
	const struct credential *c = http_credential(r);

	if (!credential_is_presented(r))
		return;
	if (c->token[0] != '\0')
		txn_require(sql, "EXISTS (SELECT 1 FROM secret_token WHERE hash = ? AND (expires_at = 0 OR expires_at > ?))",
		            c->token, clock_wall_ms());
	else if (trust_is_managed() && http_who(r, NULL) == HTTP_ADMIN)
		txn_require(sql,
		            "EXISTS (SELECT 1 FROM certificate WHERE serial = ? AND kind = 'admin' AND revoked_at = 0 "
		            "AND " TRUST_FINGERPRINT_SQL " IN ('', ?))",
		            c->serial, c->fingerprint);
	else
		txn_require(sql,
		            "NOT EXISTS (SELECT 1 FROM certificate WHERE revoked_at > 0 AND ltrim(serial, '0') = ltrim(?, "
		            "'-0'))",
		            c->serial);
}
