/* Stopping a statement that runs inside dqlite. dqlite's own INTERRUPT takes effect only between two rows, and neither it nor a
 * closed connection stops a statement that computes without end; eight of those would hold every thread that raft's disk work
 * needs too. dqlite runs in this process, so SQLite tells us here which of its connections runs which statement (a mark in
 * front of the text), and sqlite3_interrupt() stops it. Any thread. */
#ifndef STORE_INTERRUPT_H
#define STORE_INTERRUPT_H

#include "core/base/str.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

/* Before the first connection to dqlite; more than once is harmless. */
void interrupt_install(void);

/* A new id; its mark goes in front of the text that dqlite gets. */
uint64_t interrupt_next_id(void);
void interrupt_put_mark(struct buf *sql, uint64_t id);

/* A mark that also carries a schema version (schema_check.h), and the version of a statement's text. */
void interrupt_put_mark_for(struct buf *sql, uint64_t id, uint32_t schema);
uint32_t interrupt_schema_of(const char *sql);

/* Stop it: now, or as soon as it starts. Its answer will be SQLITE_INTERRUPT (9), unless it ended just before. */
void interrupt_request(uint64_t id);

/* Its answer has come: a request for it has nothing to wait for any more. */
void interrupt_forget(uint64_t id);

/* The same ear hears how statements end: note how many rows this one changes, for one that shares a request with others. */
void interrupt_count(uint64_t id);

/* Is it the statement that started last on its connection? */
bool interrupt_is_running(uint64_t id);

/* Has a counted one been reached? */
bool interrupt_has_started(uint64_t id);

/* Ends what interrupt_count began. False, with 0 in *ret, when the statement has not ended. */
bool interrupt_take_count(uint64_t id, uint64_t *ret);

/* The connection on which the statement with this id ran, and none since; for this thread alone until it is given back, which
 * must be soon: dqlite waits when it wants to close it. SQLite does not wait for locks on it: SQLITE_BUSY or SQLITE_PROTOCOL
 * come at once. NULL: closed, or in use. What is prepared on it begins with
 * INTERRUPT_GUEST, is reset before the connection goes back, and is finalized when dqlite closes it. */
#define INTERRUPT_GUEST "--mha:guest\n"
sqlite3 *interrupt_borrow(uint64_t id);
void interrupt_give_back(sqlite3 *db);

/* The statements that begin with INTERRUPT_GUEST, the newest first: NULL starts and ends the list. */
sqlite3_stmt *interrupt_next_guest(sqlite3 *db, sqlite3_stmt *stmt);

/* Finalizes those after last_kept, or all if it is NULL. */
void interrupt_finalize_guests(sqlite3 *db, sqlite3_stmt *last_kept);

/* The same for a connection whose last request has been answered: it waits if dqlite is still cleaning up. NULL also unless
 * an explicit transaction is open there, in this state of sqlite3_txn_state. */
sqlite3 *interrupt_borrow_in_tx(uint64_t id, int txn_state);

/* Has the statement with this text been asked to stop? For the time before it starts. */
bool interrupt_is_requested(const char *sql);

#endif
