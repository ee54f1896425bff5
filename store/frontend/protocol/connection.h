/* A client's connection: its socket, the order of its messages, and its end. */
#ifndef STORE_FRONTEND_CONNECTION_H
#define STORE_FRONTEND_CONNECTION_H

#include "store/frontend/session/session.h"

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

/* Read from the client, or leave its bytes to the kernel. */
void session_read(struct session *s, bool is_wanted);

/* Check every second whether the client's host answers, for as long as that matters. */
void session_watch_client(struct session *s);

/* Close without a word: rolls back, forgets, frees in the end. */
void session_close(struct session *s);

/* The ReadyForQuery message, the notifications that waited for it, and out. */
void session_ready(struct session *s);

#endif
