/* The protocol layer as a session sees it: its part of the session's state, and the calls that lead up to it. */
#ifndef STORE_FRONTEND_PROTOCOL_H
#define STORE_FRONTEND_PROTOCOL_H

#include "store/frontend/session/exec.h"
#include "store/frontend/statement/statement.h"

struct cursor;

struct protocol {
	void (*flush)(struct session *s);                                       /* session_flush */
	void (*end)(struct session *s, const struct sqlerr *e);                 /* session_end */
	void (*cancel)(struct session *s, const char *text);                    /* limit_cancel */
	bool (*is_copying)(const struct session *s);                            /* copy_is_reading */
	json_t *(*list_cursors)(const struct cursor *cursors);                  /* cursor_list */
	size_t (*list_repeats)(struct session *s, size_t max, struct buf *ret); /* lookahead_repeats */
};

#define LIMIT_CANCEL_USER "canceling statement due to user request"

struct simple {
	bool is_active, is_failed;
	char *text;
	size_t len, at;
	unsigned run; /* statements so far */
	struct statement st;
	int16_t format;      /* of its rows: 1 for FETCH from a BINARY cursor */
	size_t described_at; /* where its RowDescription stands in the session's out */
};

struct extended {
	struct prepared *statements; /* uthash, by name */
	struct portal *portals;
	struct prepared *parsing; /* on its way through the shadow */
	struct portal *running;
	int limit;      /* rows that the running Execute may send; 0: all */
	bool describes; /* it also answers the Describe before it */
};

struct command {
	struct exec_input in; /* of the statement itself; borrowed until done */
	void (*done)(struct session *s, const struct sqlerr *e);
	struct statement inner; /* the one inside */
	char *text;             /* what it is read from */
	size_t text_at;         /* where that stands in the statement's text */
	void (*read)(struct session *s, const struct sqlerr *e);
	const struct prepared *declared; /* of PREPARE and EXECUTE: the inner statement with its types; else NULL */
	int64_t tx_start;                /* now() of the transaction (datetime.h); 0: none has begun */
	bool writes;                     /* COPY FROM: its queries describe the table in the latest schema */
	bool chains, was_readonly;       /* AND CHAIN */
	struct command_savepoint *savepoints;
	size_t savepoint_count;
	struct copy *copy;           /* under way */
	struct execution *execution; /* under way: EXECUTE */
	struct cursor *cursors;      /* uthash, by name */
	unsigned cursor_serial;
	size_t cursor_bytes;
};

#endif
