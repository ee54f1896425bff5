/* A task is a long operation on a group's instances (ADR 0058). mha-dbd starts a worker for a connection to its task socket,
 * and the worker ends with that connection. Each packet is a JSON object. The control process delivers a worker's message to
 * the worker on the node that "to" names, or without "to" to the controller, and sets "from". */
#ifndef IPC_TASK_MSG_H
#define IPC_TASK_MSG_H

#define TASK_SOCKET "%s/job-%s.sock" /* run_dir, group; as long as the path of mha-dbd's other socket */
/* Workers for backups (ADR 0061). Several run at once, and they outlive the server: a restore must work while it crashes. */
#define BACKUP_SOCKET "%s/bak-%s.sock"

struct task_msg {
	char json[48 * 1024]; /* ends with NUL */
};

#endif
