/* The leader's service for named leases (docs/leases.md).
 *
 * A request is a read (work_read) of LEASE_REQUEST_SQL, with one answer. It can be repeated, since an acquisition has a key. */
#ifndef STORE_FRONTEND_LEASES_H
#define STORE_FRONTEND_LEASES_H

#include "core/sql/lease_terms.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/work/service.h"

#include <stdint.h>
#include <sys/queue.h>

#define LEASE_REQUEST_SQL SERVICE_PREFIX "lease(?, ?, ?, ?, ?, ?, ?, ?, ?)"

/* For work_run, as a write, with the first four parameters. It returns a row if the token is current. */
#define LEASE_REQUIRE_SQL                                                                                                      \
	"SELECT 1 FROM " LEASE_TABLE " WHERE name = ? AND user_name = ? AND user_id = ? AND token = ? AND NOT is_revoked"

/* Text that is not used is empty, and such a number 0. */
enum lease_param {
	LEASE_PARAM_NAME,
	LEASE_PARAM_USER,
	LEASE_PARAM_USER_ID, /* 0: the session has not logged in as one of the store's users */
	LEASE_PARAM_TOKEN,
	LEASE_PARAM_VERB,
	LEASE_PARAM_HOLDER,
	LEASE_PARAM_KEY,
	LEASE_PARAM_TTL_MS,
	LEASE_PARAM_WAIT_MS,
	LEASE_PARAM_COUNT
};

struct leases;
struct lease_queue;
struct work;
struct works;

/* The part of a work that belongs to this module. */
struct lease_request {
	TAILQ_ENTRY(work) link;
	struct lease_queue *queue;    /* NULL: it is in none */
	int64_t since_ms, changed_ms; /* when it came, and when it began to wait for a write */
	int64_t token;                /* that it has been granted, or has revoked */
};

[[nodiscard]] struct leases *leases_new(struct works *ws);
void leases_close(struct leases *ls); /* no request may be left; it frees itself on the loop */

/* The leadership or the controller's lease has changed. */
void leases_poll(struct leases *ls);

[[nodiscard]] bool leases_is_request(const struct work *w);
void leases_start(struct work *w);
void leases_leave(struct work *w); /* harmless for other work */

/* A statement of a transaction starts: remember the token if it is LEASE_REQUIRE_SQL. */
void leases_note_statement(struct work *tx);

/* Replaces e if the transaction was rolled back because a lease that it requires has ended. tx may be NULL. */
void leases_explain_rollback(const struct work *tx, struct sqlerr *e);

/* The error for a token that is not current. */
void leases_refuse_token(const char *name, int64_t token, struct sqlerr *e);

#endif
