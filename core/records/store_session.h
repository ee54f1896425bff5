/* The control session: one asynchronous libpq connection to the store's unix socket (application_name=mha-control), statements
 * one after the other, NOTIFY as it comes, reconnecting by itself. Callbacks run on the loop, never from inside the call that
 * started them. */
#ifndef RUN_STORE_SESSION_H
#define RUN_STORE_SESSION_H

#include "core/config/config.h"

#include <libpq-fe.h>
#include <stdbool.h>
#include <sys/types.h>
#include <uv.h>

struct store_session;

/* connected and notify may be NULL. */
struct store_handlers {
	void *arg;
	void (*connected)(void *arg);                        /* also after each reconnect: LISTEN again */
	void (*disconnected)(void *arg, const char *reason); /* after every pending statement was answered */
	void (*notify)(void *arg, const char *channel, const char *payload);
	void (*warned)(void *arg, const char *text); /* by a statement; may be NULL */
};

enum store_outcome {
	STORE_DONE,
	STORE_FAILED,
	STORE_UNKNOWN /* the connection broke, FATAL or 08007: it may have been applied */
};

/* What an outcome other than STORE_DONE means to who asked. ERR_NOQUORUM: there was no leader, nothing was changed;
 * ERR_AMBIGUOUS; ERR_NOTFOUND, ERR_EXISTS; ERR_SQL: anything else. */
enum err_code store_error(enum store_outcome outcome, const char *sqlstate);

struct store_answer {
	enum store_outcome outcome;
	const PGresult *res;            /* the last statement's result; NULL unless STORE_DONE */
	const char *sqlstate, *message; /* "" unless it failed */
};
/* got is borrowed for the call. */
typedef void (*store_cb)(void *arg, const struct store_answer *got);

static inline bool store_has_row(const struct store_answer *got)
{
	return got->res != NULL && PQntuples(got->res) == 1;
}

struct store_session *store_session_new(uv_loop_t *loop, const struct config *c, const char *database,
                                        const struct store_handlers *h);
void store_session_close(struct store_session *s); /* pending statements complete as STORE_UNKNOWN; frees */
bool store_session_is_connected(const struct store_session *s);
bool store_session_is_busy(const struct store_session *s);      /* a statement awaits its answer */
uint64_t store_session_unknowns(const struct store_session *s); /* statements that the store answered with STORE_UNKNOWN */
pid_t store_session_server(const struct store_session *s);      /* the process at the other end; 0: there is none */

/* Queue one simple-protocol text (several statements separated by ; are one implicit transaction). limit_ms: from when it is
 * sent; when that passes the connection is dropped and the statement completes as STORE_UNKNOWN. Not connected: completes as
 * STORE_FAILED 08003 at once (next loop turn). A statement that was still queued when the connection ended was certainly not
 * applied: STORE_FAILED 08003. cb may be NULL; from inside a callback that store_session_close makes a query is ignored. COPY
 * is not supported. */
void store_session_query(struct store_session *s, const char *sql, int limit_ms, store_cb cb, void *arg);

/* Restarts the time limit of the statement that the store works on. */
void store_session_extend(struct store_session *s);

#endif
