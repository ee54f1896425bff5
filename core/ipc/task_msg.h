/* A task is a long operation on a group's instances (ADR 0058). mha-dbd starts a worker for a connection to its task socket,
 * and the worker ends with that connection. Each message is a JSON object. The control process delivers a worker's message to
 * the worker on the node that "to" names, or without "to" to the controller, and sets "from". */
#ifndef IPC_TASK_MSG_H
#define IPC_TASK_MSG_H

#include "core/base/str.h"

#include <jansson.h>

#define TASK_SOCKET "%s/job-%s.sock" /* run_dir, group; as long as the path of mha-dbd's other socket */
/* Workers for backups (ADR 0061). Several run at once, and they outlive the server: a restore must work while it crashes. */
#define BACKUP_SOCKET "%s/bak-%s.sock"

/* One packet. A message's text ends with NUL, and takes as many packets as it needs. */
struct task_msg {
	char json[48 * 1024];
};

/* Append the packets of a message. */
void task_msg_split(const json_t *message, struct buf *packets);

/* Add a packet to the text that has arrived so far. True if it was the last: text is then empty again, and *ret is the message
 * (json_decref), or NULL if that is invalid. */
bool task_msg_join(struct buf *text, const struct task_msg *packet, json_t **ret);

#endif
