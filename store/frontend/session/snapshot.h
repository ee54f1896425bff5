/* A snapshot for a single read that would otherwise run on the latest data: in autocommit, under READ COMMITTED, or stale. If
 * the read takes long to prepare, the schema can change each time before it runs. On a snapshot it cannot.
 *
 * While the snapshot is open, it takes the place of the session's transaction, which has not written. */
#ifndef STORE_FRONTEND_SNAPSHOT_H
#define STORE_FRONTEND_SNAPSHOT_H

struct session;
struct work;

struct snapshot {
	bool is_open;
	/* The session's own, set aside. */
	struct work *tx_work;
	bool has_slot, tx_may_block;
};

/* The next exec_in_tx takes the snapshot. Both do nothing if the session is already in that state. */
void snapshot_open(struct session *s);
void snapshot_close(struct session *s);

#endif
