/* Streaming between servers, and the probe that reports on it. */
#ifndef DRIVERS_POSTGRESQL_REPLICATION_REPLICATION_H
#define DRIVERS_POSTGRESQL_REPLICATION_REPLICATION_H

#include "drivers/pgbase/server/state.h"
#include "drivers/postgresql/server/group_conf.h"

/* An SQL condition on pg_replication_slots: half of idle_replication_slot_timeout (version 18) has passed since the slot was
 * last used. The server would invalidate our slots and copies whenever they have no reason to advance. Advancing one to its own
 * position counts as a use. */
#define PG_SLOT_IS_EXPIRING_SQL                                                                                                \
	"NOT active AND wal_status <> 'lost' AND (to_jsonb(pg_replication_slots) ->> 'inactive_since')::timestamptz < "        \
	"now() - nullif(current_setting('idle_replication_slot_timeout', true), '0')::interval / 2"

/* archive.c, of pg_upkeep: the archive gets a history for every number below a primary's own timeline, and none that it refuses
 * holds up WAL. */
[[nodiscard]] int pg_archive_keep(struct driver_ctx *ctx, struct err *e);

/* local_slots.c: replication slots that exist on one server only. Their consumers stop at the next switchover or failover,
 * and the slots then retain WAL on the former primary. */
/* Record a warning event whenever the set of such slots changes and is not empty. */
[[nodiscard]] int pg_local_slots_warn(struct driver_ctx *ctx, struct err *e);
/* Add those of a primary to *ret. */
[[nodiscard]] int pg_local_slots_find(struct driver_ctx *ctx, struct local_data *ret, struct err *e);

/* logical.c: logical slots of the group's document. */
/* Make and drop what is due here. What consumers have lost, or would lose if this replica took over, is worse news than what
 * ret says: it replaces that. */
[[nodiscard]] int pg_logical_keep(struct driver_ctx *ctx, bool is_standby, struct dbd_report *ret, struct err *e);
/* Those that are here because of the document: name and epoch. */
[[nodiscard]] int pg_logical_read_made(const struct driver_ctx *ctx, struct pg_slots *ret, struct err *e);
[[nodiscard]] int pg_logical_write_made(const struct driver_ctx *ctx, const struct pg_slots *made, struct err *e);
/* Could the running server make the logical slots of text, a document? */
[[nodiscard]] int pg_logical_try(struct driver_ctx *ctx, const char *text, struct err *e);

/* logical_copy.c */
/* Before a stopped server starts: take over the slots of peer, a primary (NULL: of nobody), and remove those that are no longer
 * in the document. */
[[nodiscard]] int pg_logical_load(struct driver_ctx *ctx, const struct dbd_msg *peer, struct err *e);
bool pg_logical_is_here(const struct driver_ctx *ctx, const char *name);

/* logical_ready.c */
/* Of pg_upkeep: move a replica's slots on as the primary's are, and note which of them a promotion may use. */
[[nodiscard]] int pg_logical_track(struct driver_ctx *ctx, const struct pg_role *role, struct err *e);
/* A replica's slots that a promotion may use now: their names. */
[[nodiscard]] int pg_logical_read_ready(struct driver_ctx *ctx, struct pg_slots *ret, struct err *e);
/* After a planned restart: wait until the slots can be used again, and leave a note if they cannot. */
void pg_logical_wait(struct driver_ctx *ctx);
/* Before a standby is promoted to epoch: drop the slots that its consumers cannot rely on. */
[[nodiscard]] int pg_logical_judge(struct driver_ctx *ctx, uint64_t epoch, struct err *e);
/* Right after that. The old primary sent changes to consumers as soon as they were on its own disk. One that was ahead of this
 * replica goes on from where it was, by position, and would miss what is written here up to there: so the next whole WAL file
 * is left empty. */
void pg_logical_leap(struct driver_ctx *ctx, uint64_t epoch);

/* permanent.c */
[[nodiscard]] int pg_permanent_read(struct driver_ctx *ctx, struct pg_permanent *ret, struct err *e);
bool pg_permanent_has(const struct pg_permanent *p, const char *name);
/* Those that are over, as soon as nobody uses them. */
[[nodiscard]] int pg_permanent_drop(struct driver_ctx *ctx, struct pg_permanent *p, struct err *e);

/* probe.c */
void pg_probe(struct driver_ctx *ctx, struct dbd_report *ret);

/* slot_report.c: see struct driver. */
int pg_observe_slots(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e);

/* slots.c */
/* buf: PG_SLOT_SIZE. Returns buf. */
char *pg_slot_name(const char *node, char *buf);
/* Append the statements that create a physical slot unless it exists. */
void pg_slot_add_create(struct buf *sql, const char *slot);
/* This node's slot at the order's peer; sets role->slot. */
void pg_slot_claim(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role *role);
int pg_upkeep(struct driver_ctx *ctx, struct err *e);

/* starved.c: has the running server's recovery waited in vain for one and the same WAL file for long? To be asked every few
 * seconds at least. */
bool pg_is_starved(struct driver_ctx *ctx);
/* The start of the segment that a starting server waits for; 0: none. */
uint64_t pg_awaited_position(struct driver_ctx *ctx, uint32_t segment_bytes);

/* Recovery has replayed all the WAL that it has. */
#define PG_AWAITS_WAL_SQL                                                                                                      \
	"EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'"                                        \
	" AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream'))"

#endif
