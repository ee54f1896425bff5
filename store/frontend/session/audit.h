/* SQL's changes of users, privileges and histories and its revocations of leases, in the table that `cluster audit` shows. As
 * for a request to the API, the row is committed before the change begins, and gets its outcome afterwards. */
#ifndef STORE_FRONTEND_AUDIT_H
#define STORE_FRONTEND_AUDIT_H

#include "store/frontend/pg/sqlstate.h"

#include <jansson.h>
#include <stddef.h>

struct session;
struct audit_entry;

enum audit_kind {
	AUDIT_IMMEDIATE,
	AUDIT_IN_TRANSACTION, /* it takes effect with the session's transaction */
	AUDIT_OWN_PASSWORD,   /* immediate. Any user can repeat it, so it takes one row an hour and cannot push others out */
};

/* Records the session's statement. detail is taken, and must have no secret. cb comes once, unless the operation ends first;
 * after an error the change must not be made. The control process has recorded its own statements. */
void audit_begin(struct session *s, json_t *detail, enum audit_kind kind,
                 void (*cb)(struct session *s, const struct sqlerr *e));

/* The session's statement has ended. */
void audit_end_statement(struct session *s, const struct sqlerr *e);

/* As channel_unwind(). */
void audit_unwind(struct session *s, size_t depth, bool is_kept);

/* The session closes. Its open entries stay without an outcome. */
void audit_forget(struct session *s);

#endif
