/* The state of one client. */
#ifndef STORE_FRONTEND_SESSION_H
#define STORE_FRONTEND_SESSION_H

#include "core/base/str.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/session/activity.h"
#include "store/frontend/session/advisory.h"
#include "store/frontend/session/audit.h"
#include "store/frontend/session/channel.h"
#include "store/frontend/session/cluster.h"
#include "store/frontend/session/convert.h"
#include "store/frontend/session/counters.h"
#include "store/frontend/session/exec.h"
#include "store/frontend/session/internal.h"
#include "store/frontend/session/notify.h"
#include "store/frontend/session/prepare.h"
#include "store/frontend/session/protocol.h"
#include "store/frontend/session/repeat.h"
#include "store/frontend/session/role.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/snapshot.h"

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

/* What follows a read that is outside a transaction block, up to the end of its message or pipeline. */
enum session_ahead {
	AHEAD_UNCHECKED,
	AHEAD_READS, /* or nothing: each runs by itself */
	AHEAD_WRITE, /* or BEGIN: the read begins the transaction */
	AHEAD_OPEN   /* not known, as before a pipeline's Sync has arrived: the read begins it too, unless it is stale */
};

struct session {
	TAILQ_ENTRY(session) link;
	struct frontend *f;
	const struct protocol *protocol;
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} io;
	uv_timer_t timer; /* startup, idle in transaction, NOWAIT, last bytes: never two at once */
	void (*timer_cb)(struct session *s);
	uv_timer_t limit;        /* statement_timeout: runs beside what the statement waits for */
	uv_timer_t probe;        /* while it can block other sessions, or has unacknowledged data */
	int silent_ms;           /* how long its client has been unreachable */
	const char *cancel_text; /* why the statement that runs was told to stop; NULL: it was not */
	unsigned handles_open;
	unsigned refs; /* requests to admin that cannot be called back */
	enum session_phase phase;
	enum admission admission;

	bool is_unix, is_own_user, is_admin, is_control;
	struct restoring *restoring; /* NULL: none is in progress */
	char user[64];
	struct sql_tls *tls; /* NULL: not encrypted */
	TAILQ_ENTRY(session) turn_link;
	bool is_in_turn;            /* waits for its slice of the loop */
	struct login *login;        /* while in SESSION_LOGIN, or unconfirmed */
	struct role_wait role_wait; /* for the users' table */
	bool is_role, is_superuser; /* is_role: logged in as a user of the store, whose changes it follows */
	bool is_unconfirmed;        /* only the local copy has checked its password (confirm.h) */
	void (*confirmed_cb)(struct session *s);
	enum right right; /* for db; of no interest when is_admin */
	int64_t role_id;  /* with is_role */
	unsigned table_privileges; /* as in struct role */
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
	bool tx_has_ddl, tx_has_written;
	bool tx_may_block; /* it has written, or has tried to and may have got the slot before it was canceled */
	enum session_ahead ahead;
	bool writes_after_open; /* one of its transactions has written after a read with AHEAD_OPEN */
	unsigned savepoints;
	struct work *tx_work; /* the transaction on the leader, begun or asked for */
	bool has_slot;        /* it has begun; only one that has written is sure to hold the writer's slot */

	struct slice_waiter slice;
	struct schema_view schema;
	struct snapshot snapshot;
	struct repeats repeats;
	struct prepare prepare;
	struct conversion *conversion; /* on a worker thread; nullptr: none */
	struct op op;
	struct simple simple;
	struct extended extended;
	struct command command;
	struct counters counters;
	struct activity activity;
	struct advisory advisory;
	struct audit_entry *audit;                                     /* those without an outcome, the newest first */
	void (*granted_cb)(struct session *s, const struct sqlerr *e); /* granting.c, feature.c */
	struct buf own_sql;                                            /* op.sql, if right.c or granting.c has written it */
	struct channels channels;
	struct listening listening;
	struct subscriber subscriber;
};

/* One request to admin has ended. */
void session_unref(struct session *s);

/* For uv_close of its handles. It is freed after the last one, once no request refers to it. */
void session_handle_closed(uv_handle_t *handle);

/* One timer: replaces what ran before. */
void session_timer_start(struct session *s, int64_t ms, void (*cb)(struct session *s));
void session_timer_stop(struct session *s);

#endif
