/* The four sessions with this node's store. The control session carries decisions. The lease has its own, so that it never
 * waits behind a commit. The ledger carries what is only recorded or looked up (audit, tokens, metrics, alerts), so that no
 * decision waits behind it. The status session never waits for Raft, so it can report a stall. See store_session.h. */
#ifndef RECORDS_RECORDS_H
#define RECORDS_RECORDS_H

#include "core/records/sql.h"
#include "core/records/store_session.h"

#include <jansson.h>
#include <sys/types.h>

/* h: of the control session. */
void records_start(const struct store_handlers *h, void (*lease_connected)(void *arg));
void records_stop(void);

/* On the control session. */
void records_query(const char *sql, int limit_ms, store_cb cb, void *arg);
bool records_is_connected(void);
bool records_is_busy(void);
uint64_t records_unknowns(void);

/* On the lease session, in the order of the calls. The deadline 0 releases the generation's lease permanently. */
void records_set_lease(uint64_t generation, int64_t deadline_ms, store_cb cb, void *arg);
/* The store's answer also restarts the time limit on the control session. The store runs and no other node has taken over, so
 * a waiting statement is only behind a large commit or a slow disk, and a new session would wait there too. */
void records_renew_lease(uint64_t generation, int64_t deadline_ms);
pid_t records_server(void);

/* On the status session. */
void records_show_node(store_cb cb, void *arg);
bool records_can_show_node(void);

/* On the ledger. */
void records_look(const char *sql, int limit_ms, store_cb cb, void *arg);
bool records_can_look(void);
/* Reads this node's copy of the store, which needs no leader and may be stale. */
void records_look_local(const char *sql, store_cb cb, void *arg);

int64_t records_number(const PGresult *res, int row, int column);
/* Of the first row; "" if the store's release has no such column. */
const char *records_column(const PGresult *res, const char *name);
/* The JSON that an answer consists of; NULL: there is none. json_decref. */
json_t *records_value(const struct store_answer *got);

#endif
