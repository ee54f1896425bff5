/* What the parent process keeps of root. */
#ifndef RUN_PRIVILEGES_H
#define RUN_PRIVILEGES_H

#include "core/base/err.h"

#include <stdbool.h>

/* After directories are made: keep of the capabilities we have only those that starting, signalling and stopping children needs
 * (SETUID, SETGID, KILL) and the two that mha-vipd gets (NET_ADMIN, NET_RAW); the others are gone for good, from the bounding
 * set too, and no program that is started from here gains any (no_new_privs). What is made from now on is for its owner only
 * (umask 077). Without privileges only the last two happen. may_chown also keeps CHOWN, to create the directories of groups
 * that are added at run time. */
int privileges_reduce(bool may_chown, struct err *e) MUST_USE;

/* For the thread of launcher.h, which privileges_reduce does not affect: keep SETUID, SETGID and IPC_LOCK. The bounding set
 * stays, so that a database server can run a set-user-ID program such as sudo. */
int privileges_reduce_launcher(struct err *e) MUST_USE;

#endif
