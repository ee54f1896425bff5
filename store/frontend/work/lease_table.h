/* The named leases in the leader's memory, and their rows (docs/adr/0126). The rows are read once. After that only this module
 * changes them: its caller changes the memory, and tells nobody before the rows have followed. */
#ifndef STORE_FRONTEND_LEASE_TABLE_H
#define STORE_FRONTEND_LEASE_TABLE_H

#include "core/sql/lease_terms.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"

#include <stdint.h>
#include <sys/queue.h>
#include <uthash.h>

#define LEASE_COLUMNS 8

struct work;
struct works;

struct lease_row {
	char name[LEASE_TEXT_SIZE], holder[LEASE_TEXT_SIZE], user[LEASE_TEXT_SIZE], key[LEASE_TEXT_SIZE];
	int64_t token; /* 0: it is free */
	int64_t ttl_ms, user_id;
	bool is_revoked;
};

struct lease {
	UT_hash_handle hh;
	struct lease_row row;
	int64_t deadline_ms; /* INT64_MAX: its holder has not been told of it yet */

	TAILQ_ENTRY(lease) changed_link, batch_link;
	bool is_changed, is_in_batch;
	int64_t stored_token, batch_token; /* of the committed row, and of the one that is being written; 0: none */
	bool may_have_row;
};
TAILQ_HEAD(lease_list, lease);

struct lease_table {
	struct works *ws;
	/* A load or a write has ended. After a failure, call lease_table_sync again later. */
	void (*synced)(struct lease_table *t, const struct sqlerr *e);

	uint64_t leadership, generation; /* under which the memory is valid */
	bool is_loaded, has_tables;
	struct lease *leases; /* uthash, by name */
	int64_t last_token, stored_last_token, batch_last_token;
	struct lease_list changed, batch;

	struct work *work;
	enum { LEASE_IDLE, LEASE_LOADING, LEASE_QUEUED, LEASE_WRITING, LEASE_COMMITTING } step;
	unsigned created_count, batch_count; /* of the transaction that runs */
	struct lease_row written;            /* params points into it */
	struct dq_value params[LEASE_COLUMNS];
};

void lease_table_init(struct lease_table *t, struct works *ws, void (*synced)(struct lease_table *t, const struct sqlerr *e));
void lease_table_done(struct lease_table *t);

/* This node leads, and no other can have led since the memory was last cleared. */
[[nodiscard]] bool lease_table_is_current(const struct lease_table *t);
/* It is loaded and current, and the controller's lease is valid now: no other node can decide about a lease. */
[[nodiscard]] bool lease_table_may_decide(const struct lease_table *t);
void lease_table_clear(struct lease_table *t);

/* Start loading the rows, or writing the changed ones, unless that is under way. While a write waits for the slot, this rolls
 * back the transactions that require a lease that has ended. */
void lease_table_sync(struct lease_table *t);

[[nodiscard]] struct lease *lease_table_find(const struct lease_table *t, const char *name); /* NULL: none */
[[nodiscard]] struct lease *lease_table_add(struct lease_table *t, const char *name);        /* a free one */
void lease_table_remove(struct lease_table *t, struct lease *l);                             /* it is free and stored */

void lease_table_change(struct lease_table *t, struct lease *l); /* its row is to be written */
[[nodiscard]] int64_t lease_table_next_token(struct lease_table *t);

static inline bool lease_is_stored(const struct lease *l)
{
	return !l->is_changed && !l->is_in_batch;
}

#endif
