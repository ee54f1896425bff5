/* The users and their rights, as they stand in the database mha, and the copy that this node has seen last. A login reads them
 * anew; open sessions follow within some seconds. Without a leader, a login reads them from this node's own data (confirm.h).
 */
#ifndef STORE_FRONTEND_ROLE_H
#define STORE_FRONTEND_ROLE_H

#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/session/internal.h"
#include "store/frontend/text/role_parse.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct session;

struct role {
	char name[ROLE_NAME_SIZE];
	char verifier[SCRAM_VERIFIER_SIZE];
	int64_t id; /* its rowid, which no later user gets (role_run.c) */
	bool can_login, is_superuser;
	int64_t connection_limit, valid_until_ms;
	enum right rights[2]; /* in the order of the frontend's databases */
	unsigned table_privileges; /* that it has on any table of config (text/grant.h) */
};

/* A session's place among those who wait for the users. */
struct role_wait {
	TAILQ_ENTRY(session) link;
	struct session_list *list; /* NULL: it does not wait */
	void (*cb)(struct session *s, const struct sqlerr *e);
	void (*local_cb)(struct session *s); /* nullptr: only the leader's answer will do */
	int64_t asked_ms;
};

struct roles *roles_new(struct frontend *f);
void roles_close(struct roles *r, void (*done_cb)(void *arg), void *arg); /* nobody who waits is called any more */

/* cb comes once, later: e is NULL when a leader has answered a query that began after this call. Many who ask together share
 * one query. */
void role_read(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e));
/* The same, but if there is no leader, or it is slow, local_cb comes instead once the local copy has been read. */
void role_read_or_local(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e),
                        void (*local_cb)(struct session *s));
void role_forget(struct session *s); /* no callback will come */

/* False once a query has waited for a leader in vain, until the next one is known. */
bool role_expects_leader(const struct frontend *f);
/* A recent answer of the leader and the local copy disagree on the session's user. */
bool role_may_lag(const struct session *s);

/* In the leader's last answer; NULL: there is none of that name. Borrowed until the loop's next turn. */
const struct role *role_find(const struct frontend *f, const char *name);

/* The same in the users that the session goes by, which are those of the local copy while it is unconfirmed. */
const struct role *role_of(const struct session *s);
const struct role *role_at(const struct session *s, size_t index);
const char *role_mock_secret(const struct session *s);
bool role_requires_tls(const struct session *s); /* the policy client_tls, which is read with the users */

/* The privileges of the session's user on a table. They are read with the users. Statements go by their own (shadow/needs.h).
 */
unsigned role_privileges_on(const struct session *s, const char *table);
/* False: the schema has changed since then. They are read again, and notify_recheck() follows. */
bool role_has_current_privileges(const struct session *s);

/* What a user may do in the session's database. */
void role_apply(struct session *s, const struct role *role);

#endif
