/* The client connections of one VIP. The holder updates its table from the kernel's sockets, and the other nodes keep copies.
 * A connection keeps its slot, so a change is replicated by sending only the block of slots that contains it. No I/O. */
#ifndef HOST_CONNECTION_TABLE_H
#define HOST_CONNECTION_TABLE_H

#include "core/control/model/names.h"
#include "core/ipc/vip_addr.h"

#include <stddef.h>

#define CONNECTIONS_MAX        16384
#define CONNECTION_BLOCK_SLOTS 32
#define CONNECTION_BLOCKS_MAX  (CONNECTIONS_MAX / CONNECTION_BLOCK_SLOTS)
/* A holder that gives the VIP up closes its connections first, and its resets may be lost. They must stay listed. */
#define CONNECTION_LINGER_MS 2000

struct connection_slot {
	struct vip_connection connection; /* port 0: the slot is free */
	bool is_inherited;                /* it was listed before this node acquired the VIP, and is not open here */
	int64_t expires_ms;               /* 0 unless it is known to be closed */
};

/* All zeros is an empty table. */
struct connection_table {
	struct connection_slot *slots;
	size_t blocks;
	node_set unsent[CONNECTION_BLOCKS_MAX]; /* the nodes that lack the block's current content; the sender clears them */
	uint32_t untracked;                     /* open connections that did not fit at the last update */
};

struct connection_block {
	struct vip_connection list[CONNECTION_BLOCK_SLOTS];
};

void connection_table_done(struct connection_table *t);

/* The number of slots in use. */
size_t connection_table_count(const struct connection_table *t);

/* For the holder. open: all connections that are open now; it is reordered. */
void connection_table_update(struct connection_table *t, struct vip_connection *open, size_t count, int64_t now_ms);

/* For a new holder: marks every entry as inherited. It stays listed until then, unless its slot is needed. */
void connection_table_inherit(struct connection_table *t, int64_t until_ms);

/* Marks the whole table as unsent for these nodes. */
void connection_table_resend(struct connection_table *t, node_set nodes);

/* A block beyond the table's end is empty. */
struct connection_block connection_table_block(const struct connection_table *t, size_t index);

/* Takes a block from the holder, whose table has so many blocks. Neither number may exceed CONNECTION_BLOCKS_MAX. */
void connection_table_replace(struct connection_table *t, size_t index, const struct connection_block *block, size_t blocks);

/* Takes a block from another node's copy, which may be outdated: only an empty block is filled. index must be less than
 * CONNECTION_BLOCKS_MAX. */
void connection_table_fill(struct connection_table *t, size_t index, const struct connection_block *block);

#endif
