/* Streaming between servers, and the probe that reports on it. */
#ifndef DRIVERS_MYSQL_REPLICATION_REPLICATION_H
#define DRIVERS_MYSQL_REPLICATION_REPLICATION_H

#include "drivers/mysql/server/state.h"

/* acknowledge.c: releases commits whose acknowledgement was lost, without ever switching off the wait for replicas. */
/* Have the primary take note of what the synchronous replica `node`, reached at `replica`, has in its relay log. */
int acknowledge_again(struct driver_ctx *ctx, const char *node, const struct call_address *replica, struct err *e) MUST_USE;

/* donor.c: give a copy to the nodes that ask for one. */
int my_serve_clones(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* dead_dumps.c: call at every probe of a primary. limit_ms is for each statement. */
void my_end_dead_dumps(struct driver_ctx *ctx, int limit_ms);

/* hangup.c: the server gives up a connection to this port of another host that nobody has answered yet. */
void my_hang_up(pid_t server, unsigned port);

/* probe.c */
void my_probe(struct driver_ctx *ctx, struct dbd_report *ret);

/* receive.c */
/* What this server has: applied, and received but not applied yet. */
int my_history(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *ret, struct err *e) MUST_USE;
/* Add what the server has received, from its answer to f->receiver, whose rows can be read again. */
int my_add_received(const struct my_flavour *f, MYSQL_RES *receiver, struct gtid_set *set, struct err *e) MUST_USE;
/* Whether this row of f->receiver shows an applier that an error has stopped. */
bool my_has_applier_error(const struct my_flavour *f, MYSQL_RES *receiver, MYSQL_ROW row);
/* The applier's error without the statement that failed. cause: replaces the row's message, or NULL. Returns buf. */
#define MY_APPLIER_ERROR_SIZE 300
char *my_applier_error(MYSQL_RES *receiver, MYSQL_ROW row, const char *cause, char buf[MY_APPLIER_ERROR_SIZE]);
/* my_history for this node's server, and only what is in its binary log. */
int my_own_history(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e) MUST_USE;
int my_executed(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e) MUST_USE;
/* user: MY_USER_SIZE. The account with which the server streams from the role's upstream; "": it does not. */
int my_receiving_user(struct driver_ctx *ctx, const struct my_role *role, char *user, struct err *e) MUST_USE;
/* Until the applier has applied `aim`. ERR_SQL: it has stopped. */
int my_wait_applied(struct driver_ctx *ctx, const char *aim, int limit_ms, struct err *e) MUST_USE;
/* Nothing more arrives. At once, also from a host that is gone. */
int my_stop_receiver(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* Everything received is applied. */
int my_drain(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* Receive from the role's upstream, through the door that it opens to this node (accounts.c). Nothing is done when that is so
 * already, or when the upstream cannot be reached: the keeper comes back to it. ERR_REFUSED: this server has what the upstream
 * lacks. */
int my_attach(struct driver_ctx *ctx, int drain_ms, struct err *e) MUST_USE;
/* Called again and again on MySQL: compare histories with the upstream, and leave one that is being stopped and has nothing
 * more to send. */
int my_watch_upstream(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* relaylog.c */
/* Apply what was received and is only in the relay log, while the server neither receives nor applies, as a part of its start.
 * The keeper only looks: ERR_REFUSED when there is something. */
int my_recover_relay(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* The same later: the applier, when it is started next, goes on with that. Until another source is named the server must not
 * receive. */
int my_keep_relay(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* With both threads stopped: count a statement as applied if the binary log has it. MariaDB logs a statement about several
 * accounts even if it fails for some, so it cannot be repeated. */
int my_record_logged(struct driver_ctx *ctx, struct err *e) MUST_USE;
int my_mend_relay(struct driver_ctx *ctx, struct err *e) MUST_USE; /* before the server runs */

/* standbys.c */
/* The keeper notes what the replicas have, the prober reads it. */
int my_note_standbys(struct driver_ctx *ctx, const struct my_role *role, struct err *e) MUST_USE;
void my_read_standbys(struct driver_ctx *ctx, int limit_ms, struct dbd_report *ret);
/* Until the replica `only` ("": each one that answers) has as much as this. ERR_TIMEOUT names one that has not. */
int my_wait_standbys(struct driver_ctx *ctx, const char *only, uint64_t position, int limit_ms, struct err *e) MUST_USE;

#endif
