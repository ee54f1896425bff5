/* A session that has logged in by this node's copy of the users is unconfirmed. It only reads the local copy until a leader has
 * confirmed its password (protocol/login.c). Every other statement waits for that as it would for a leader. */
#ifndef STORE_FRONTEND_CONFIRM_H
#define STORE_FRONTEND_CONFIRM_H

struct session;

/* Starts the session's statement with cb: now, unless the statement needs a confirmation that is still missing. Then cb comes
 * after it, so that the leader's privileges apply, or the statement fails with 57P03. */
void confirm_statement(struct session *s, void (*cb)(struct session *s));

#endif
