/* Streaming between servers, and the probe that reports on it. */
#ifndef DRIVERS_MYSQL_REPLICATION_REPLICATION_H
#define DRIVERS_MYSQL_REPLICATION_REPLICATION_H

#include "drivers/mysql/server/state.h"

/* acknowledge.c: releases commits whose acknowledgement was lost, without ever switching off the wait for replicas. */
#define LOG_NAME_SIZE 128
struct log_place {
	char file[LOG_NAME_SIZE];
	unsigned long long offset;
	uint32_t server_id; /* of the replica that has the log up to there */
};
/* The end of this server's binary log. It asks no server, because a waiting commit may hold the log's lock. */
[[nodiscard]] int acknowledge_find_end(const struct driver_ctx *ctx, struct log_place *ret, struct err *e);
/* Acknowledge the log up to `end` for `count` replicas, although none has it. Every client whose commit is in that part must
 * have been disconnected. */
[[nodiscard]] int acknowledge_killed(struct driver_ctx *ctx, const struct log_place *end, unsigned count, struct err *e);
/* Have the primary take note of what the synchronous replica `node`, reached at `replica`, has in its relay log. */
[[nodiscard]] int acknowledge_again(struct driver_ctx *ctx, const char *node, const struct call_address *replica,
                                    struct err *e);

/* donor.c: give a copy to the nodes that ask for one. A replica and MySQL only send the files of group_files.h. */
[[nodiscard]] int my_serve_clones(struct driver_ctx *ctx, bool is_primary, struct err *e);

/* dead_dumps.c: call at every probe of a primary. limit_ms is for each statement. */
void my_end_dead_dumps(struct driver_ctx *ctx, int limit_ms);

/* hangup.c: the server gives up a connection to this port of another host that nobody has answered yet. */
void my_hang_up(pid_t server, unsigned port);

/* probe.c */
void my_probe(struct driver_ctx *ctx, struct dbd_report *ret);

/* receive.c */
/* What this server has: applied, and received but not applied yet. */
[[nodiscard]] int my_history(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *ret, struct err *e);
/* Add what the server has received, from its answer to f->receiver, whose rows can be read again. */
[[nodiscard]] int my_add_received(const struct my_flavour *f, MYSQL_RES *receiver, struct gtid_set *set, struct err *e);
/* Whether this row of f->receiver shows an applier that an error has stopped. */
bool my_has_applier_error(const struct my_flavour *f, MYSQL_RES *receiver, MYSQL_ROW row);
/* The applier's error without the statement that failed. cause: replaces the row's message, or NULL. Returns buf. */
#define MY_APPLIER_ERROR_SIZE 300
char *my_applier_error(MYSQL_RES *receiver, MYSQL_ROW row, const char *cause, char buf[MY_APPLIER_ERROR_SIZE]);
/* my_history for this node's server, and only what is in its binary log. */
[[nodiscard]] int my_own_history(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e);
[[nodiscard]] int my_executed(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e);
/* user: MY_USER_SIZE. The account with which the server streams from the role's upstream; "": it does not. */
[[nodiscard]] int my_receiving_user(struct driver_ctx *ctx, const struct my_role *role, char *user, struct err *e);
/* Until the applier has applied `aim`. ERR_SQL: it has stopped. */
[[nodiscard]] int my_wait_applied(struct driver_ctx *ctx, const char *aim, int limit_ms, struct err *e);
/* Nothing more arrives. At once, also from a host that is gone. */
[[nodiscard]] int my_stop_receiver(struct driver_ctx *ctx, int limit_ms, struct err *e);
/* Everything received is applied. */
[[nodiscard]] int my_drain(struct driver_ctx *ctx, int limit_ms, struct err *e);
/* Receive from the role's upstream, through the door that it opens to this node (accounts.c). Nothing is done when that is so
 * already, or when the upstream cannot be reached: the keeper comes back to it. ERR_REFUSED: this server has what the upstream
 * lacks. */
[[nodiscard]] int my_attach(struct driver_ctx *ctx, int drain_ms, struct err *e);
/* Called again and again on MySQL: compare histories with the upstream, and leave one that is being stopped and has nothing
 * more to send. */
[[nodiscard]] int my_watch_upstream(struct driver_ctx *ctx, struct err *e);

/* relaylog.c */
/* Apply what was received and is only in the relay log, while the server neither receives nor applies, as a part of its start.
 * The keeper only looks: ERR_REFUSED when there is something. */
[[nodiscard]] int my_recover_relay(struct driver_ctx *ctx, struct err *e);
/* The same later: the applier, when it is started next, goes on with that. Until another source is named the server must not
 * receive. */
[[nodiscard]] int my_keep_relay(struct driver_ctx *ctx, struct err *e);
/* With both threads stopped: count a statement as applied if the binary log has it. MariaDB logs a statement about several
 * accounts even if it fails for some, so it cannot be repeated. */
[[nodiscard]] int my_record_logged(struct driver_ctx *ctx, struct err *e);
[[nodiscard]] int my_mend_relay(struct driver_ctx *ctx, struct err *e); /* before the server runs */

/* standbys.c */
/* The keeper notes what the replicas have, the prober reads it. */
[[nodiscard]] int my_note_standbys(struct driver_ctx *ctx, const struct my_role *role, struct err *e);
void my_read_standbys(struct driver_ctx *ctx, int limit_ms, struct dbd_report *ret);
/* Until the replica `only` ("": each one that answers) has as much as this. ERR_TIMEOUT names one that has not. */
[[nodiscard]] int my_wait_standbys(struct driver_ctx *ctx, const char *only, uint64_t position, int limit_ms, struct err *e);
/* The same for all that this server has now. */
[[nodiscard]] int my_wait_caught_up(struct driver_ctx *ctx, const char *only, int limit_ms, struct err *e);

#endif
