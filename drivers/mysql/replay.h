/* Replays stored binary logs on a scratch server, with the server's own applier. Through a client, statements would run as
 * another user, and one that partly failed on the primary would end the replay. */
#ifndef DRIVERS_MYSQL_REPLAY_H
#define DRIVERS_MYSQL_REPLAY_H

#include "drivers/common/backup.h"
#include "drivers/mysql/my.h"

/* The server must keep its relay log as "relay" in r->work_dir, and apply it in order. */
int replay_logs(MYSQL *conn, const struct my_flavour *f, const struct backup_recovery *r, struct err *e) MUST_USE;

#endif
