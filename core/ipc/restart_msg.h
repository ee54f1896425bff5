/* What the control process asks of the parent, over the socketpair that it is started with: one struct restart_msg per
 * SOCK_SEQPACKET packet, no answer. A child that does not answer is killed, because the control process itself may not (another
 * OS user's). The parent checks length, version and name, and kills nothing but a child of its own. The name "log debug" (info,
 * warn, error) sets the level of all programs' logs instead.
 *
 * "run GROUP ENGINE" asks for a mha-dbd for the group, as the user of that entry of `engines` in node.yaml; "run GROUP" uses
 * the group's entry of `instances`. "end GROUP" terminates it for good. The control process repeats both until they have
 * worked.
 *
 * "task " comes with a socket, and asks for a backup worker of the store on it. "task UID" asks for one as that user of a
 * database in node.yaml, which can only change a repository's password. */
#ifndef RUN_RESTART_MSG_H
#define RUN_RESTART_MSG_H

#include <stdint.h>

#define RESTART_MSG_VERSION 1
#define RESTART_FD          3    /* the control process' end */
#define RESTART_EVERY_MS    3000 /* a child that was started more recently is left alone */
#define EXIT_GROUP_REMOVED  3    /* of mha-dbd: do not restart it */

struct restart_msg {
	uint32_t version;
	int32_t pid;   /* that was silent; if the child is another process by now, nothing happens */
	char name[56]; /* as the supervisor's log names it: "stored", "vipd", "dbd main" */
};

/* In the other direction: a child has failed. A new control process finds the report of its predecessor's exit. */
struct exit_msg {
	uint32_t version;
	uint32_t failures; /* in a row, each within a minute of the start */
	char name[56];
	char cause[256];
};

#endif
