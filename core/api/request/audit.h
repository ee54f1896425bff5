/* Who asked for which change, when, from where, and what came of it: in the store, and in the log. */
#ifndef API_AUDIT_H
#define API_AUDIT_H

#include "core/base/str.h"
#include "core/link/link.h"

/* The controller is to carry out r. True: r stands in the audit, go on. False: r is taken, and comes back to api_request as
 * soon as it does; when that cannot be, it is answered and nothing was done. */
bool audit_begin(struct http_request *r) MUST_USE;
/* The same for a request that changes nothing. Its credential is verified, but it gets a row only if it then fails. */
[[nodiscard]] bool audit_begin_dry_run(struct http_request *r);
bool audit_has_begun(const struct http_request *r);
bool audit_is_change_running(void);

/* Another node becomes responsible for r, and goes on with the same row. */
void audit_leave(const struct http_request *r);

/* For the request that makes the store itself: its row goes into the statements that write the first records, and is appended
 * to sql. */
void audit_put(struct http_request *r, struct buf *sql);

/* Any request was answered. */
void audit_end(const struct http_request *r, int status, const char *body);
void audit_tick(void);

/* GET /v1/audit */
void api_audit(struct http_request *r);

#endif
