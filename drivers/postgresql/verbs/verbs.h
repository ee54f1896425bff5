/* The verbs of struct driver, and the steps that they share. */
#ifndef DRIVERS_POSTGRESQL_VERBS_VERBS_H
#define DRIVERS_POSTGRESQL_VERBS_VERBS_H

#include "drivers/pgbase/server/state.h"

driver_verb_fn pg_create;
driver_verb_fn pg_follow;
driver_verb_fn pg_diagnose;
driver_verb_fn pg_detach;
driver_verb_fn pg_promote;
driver_verb_fn pg_rebuild;
driver_verb_fn pg_rewind;
driver_verb_fn pg_start;
driver_verb_fn pg_restart;
driver_verb_fn pg_sync_set;
driver_verb_fn pg_checkpoint;

/* clone.c: a copy of the group's database in dir, which does not exist. */
[[nodiscard]] int pg_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e);

/* command.c: run a command of the configuration for data directory dir; order names the peer, if any. */
[[nodiscard]] int pg_run_command(struct driver_ctx *ctx, const struct config_command *c, const char *dir,
                                 const struct dbd_msg *order, struct err *e);

/* configure.c */
int pg_configure(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e);

/* only_copy.c: files that this server has and the primary lacks. The primary may have dropped them, or it may have lost
 * them. */
/* Before a rewind or a new copy: set aside the files that the order's peer lacks, and the tables that are shorter there.
 * Fails like set_aside_begin. */
[[nodiscard]] int pg_only_copy_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

/* rebuild.c */
/* dir holds the order's database, and from here on starts as a standby only. */
[[nodiscard]] int pg_check_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e);

/* promote.c: while this file is in state_dir and this setting is 0, a promotion disables all subscriptions. */
#define PG_CLONED_SUBSCRIPTIONS "cloned.subscriptions"
#define PG_SUBSCRIPTION_WORKERS "max_logical_replication_workers"

/* single.c: postgres --single: no network and no other session. Crash recovery runs first if it is needed. */
[[nodiscard]] int pg_single_recover(struct driver_ctx *ctx, int limit_ms, struct err *e);
/* Run statements, one a line, in the database that our sessions will use. Errors count only after "SET exit_on_error = on". */
[[nodiscard]] int pg_single_run(struct driver_ctx *ctx, const char *statements, int limit_ms, struct err *e);

/* start.c */
/* Start as a standby of order's peer, or of nobody, and wait until it answers. ERR_TIMEOUT: it runs but does not answer yet;
 * ERR_IO: it ended, with the reason from its log. */
[[nodiscard]] int pg_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, bool has_peer, int limit_ms,
                                  struct err *e);
/* Start as a primary on its own timeline, with the order's sync members. The guard allows this only during a promotion. */
[[nodiscard]] int pg_start_primary(struct driver_ctx *ctx, const struct dbd_msg *order, uint32_t timeline, int limit_ms,
                                   struct err *e);

/* sync.c */
/* Wait until every process of a primary acts on the sync members in force; *ret_position: from here commits wait for them. */
[[nodiscard]] int pg_sync_settle(struct driver_ctx *ctx, const struct pg_role *role, int settle_ms, uint64_t *ret_position,
                                 struct err *e);
/* Where a primary writes now. */
[[nodiscard]] int pg_sync_position(struct driver_ctx *ctx, uint64_t *ret, struct err *e);
/* The checkpointer, which switches waiting for standbys on and off for everybody, has nothing left to do. */
[[nodiscard]] int pg_wait_checkpointer(struct driver_ctx *ctx, int limit_ms, struct err *e);
/* The driver's repair, for PostgreSQL. */
int pg_repair(struct driver_ctx *ctx, struct err *e);

/* unmanage.c: `unmanage` and `revert` of struct driver. */
[[nodiscard]] int pg_unmanage(struct driver_ctx *ctx, struct err *e);
[[nodiscard]] int pg_revert(struct driver_ctx *ctx, struct err *e);

#endif
