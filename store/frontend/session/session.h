/* One client: its socket, the order of its messages, and the state that they change. */
#ifndef STORE_FRONTEND_SESSION_H
#define STORE_FRONTEND_SESSION_H

#include "core/base/str.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/session/activity.h"
#include "store/frontend/session/advisory.h"
#include "store/frontend/session/channel.h"
#include "store/frontend/session/cluster.h"
#include "store/frontend/session/command.h"
#include "store/frontend/session/counters.h"
#include "store/frontend/session/exec.h"
#include "store/frontend/session/extended.h"
#include "store/frontend/session/internal.h"
#include "store/frontend/session/limit.h"
#include "store/frontend/session/notify.h"
#include "store/frontend/session/prepare.h"
#include "store/frontend/session/role.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/simple.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

enum session_phase {
	SESSION_STARTUP, /* its startup packet has not come */
	SESSION_LOGIN,   /* who is it? */
	SESSION_READY,
	SESSION_ENDING, /* the last bytes are on their way out */
	SESSION_CLOSED
};

enum session_tx {
	TX_NONE,
	TX_IMPLICIT, /* several statements that came together: ends with them */
	TX_EXPLICIT, /* BEGIN */
	TX_FAILED    /* only ROLLBACK gets out */
};

struct session {
	TAILQ_ENTRY(session) link;
	struct frontend *f;
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} io;
	uv_timer_t timer; /* startup, idle in transaction, NOWAIT, last bytes: never two at once */
	void (*timer_cb)(struct session *s);
	uv_timer_t limit;        /* statement_timeout: runs beside what the statement waits for */
	uv_timer_t probe;        /* while it can block other sessions */
	const char *cancel_text; /* why the statement that runs was told to stop; NULL: it was not */
	unsigned handles_open;
	unsigned refs; /* requests to admin that cannot be called back */
	enum session_phase phase;

	bool is_unix, is_own_user, is_admin, is_control;
	char user[64];
	struct sql_tls *tls; /* NULL: not encrypted */
	TAILQ_ENTRY(session) turn_link;
	bool is_in_turn;            /* waits for its slice of the loop */
	struct login *login;        /* while in SESSION_LOGIN */
	struct role_wait role_wait; /* for the users' table */
	bool is_role, is_superuser; /* is_role: logged in as a user of the store, whose changes it follows */
	enum right right;           /* for db; of no interest when is_admin */
	struct database *db;
	int32_t pid, secret;
	int64_t owner_id; /* unique in the cluster: service.h */
	struct settings settings;
	bool has_defaults; /* those of its role and database have been read */

	struct buf in; /* in_at..len: not yet handled */
	size_t in_at;
	struct buf out;                                                             /* not yet given to the socket */
	bool is_reading, is_writing, is_busy, is_pumping, wants_flush, is_skipping; /* is_skipping: to the next Sync */

	enum session_tx tx;
	size_t in_excess; /* bytes still to be dropped of a message that is too long */
	bool tx_is_immediate, tx_has_ddl, tx_has_written;
	unsigned savepoints;
	struct work *tx_work; /* the transaction on the leader, begun or asked for */
	bool has_slot;        /* it has begun; only one that has written is sure to hold the writer's slot */

	struct schema_view schema;
	struct prepare prepare;
	struct op op;
	struct simple simple;
	struct extended extended;
	struct command command;
	struct counters counters;
	struct activity activity;
	struct advisory advisory;
	struct channels channels;
	struct listening listening;
	struct subscriber subscriber;
};

/* A new session for a connection that waits on the listening stream. */
void session_accept(struct frontend *f, uv_stream_t *server, bool is_unix);

/* Handle what has come in, as far as it can be now. Call it whenever the session has stopped being busy. */
void session_pump(struct session *s);

/* The pending operation has ended: go on. */
void session_resume(struct session *s);

/* Give s->out to the socket. */
void session_flush(struct session *s);

/* A statement failed: the client is told, the rest of its Query (or everything to the next Sync) is skipped, and its
 * transaction is failed or rolled back. */
void session_fail(struct session *s, const struct sqlerr *e);

/* FATAL: tell the client, then close. */
void session_end(struct session *s, const struct sqlerr *e);

/* One request to admin has ended. */
void session_unref(struct session *s);

/* Read from the client, or leave its bytes to the kernel. */
void session_read(struct session *s, bool is_wanted);

/* Close without a word: rolls back, forgets, frees in the end. */
void session_close(struct session *s);

/* The session asks for the write slot: it is closed within seconds if its client's host dies. */
void session_watch_client(struct session *s);

/* One timer: replaces what ran before. */
void session_timer_start(struct session *s, int64_t ms, void (*cb)(struct session *s));
void session_timer_stop(struct session *s);

/* The ReadyForQuery message, the notifications that waited for it, and out. */
void session_ready(struct session *s);

#endif
