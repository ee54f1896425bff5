/* Stopping the receiver takes seconds if the upstream's host is gone: MariaDB connects to it once more, and MySQL waits for a
 * reconnection in progress. A failover waits for that stop, so the connection is closed here. This needs Linux 5.6 and
 * permission to trace the server; otherwise the delay remains. */
#include "core/base/process.h"
#include "core/base/try.h"
#include "drivers/host/sockets.h"
#include "drivers/mysql/replication/replication.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONNECTING 2 /* TCP_SYN_SENT, as /proc writes it */
#define LINE_SIZE  256

static void shut(pid_t server, int fd, unsigned long inode)
{
	struct process p;
	int own = process_open(&p, server) ? process_copy_fd(&p, fd) : -1;
	struct stat st;

	if (own >= 0) {
		if (fstat(own, &st) == 0 && st.st_ino == inode) /* the server may have reused the descriptor */
			shutdown(own, SHUT_RDWR);
		close(own);
	}
	process_close(&p);
}

/* Nothing happens if the socket is another process's. */
static void shut_if_owned(pid_t server, unsigned long inode)
{
	int fd = sockets_find_fd(server, inode);

	if (fd >= 0)
		shut(server, fd, inode);
}

/* The table has the sockets of the whole network namespace, where others are trying to reach the same host. */
static void shut_calls(pid_t server, const char *table, unsigned port)
{
	char path[64], line[LINE_SIZE];
	unsigned long inode;
	unsigned to, state;

	snprintf(path, sizeof path, "/proc/%d/net/%s", (int)server, table);
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	if (f == NULL)
		return;
	while (fgets(line, sizeof line, f) != NULL)
		if (sscanf(line, " %*u: %*[^:]:%*x %*[^:]:%x %x %*s %*s %*s %*u %*u %lu", &to, &state, &inode) == 3 &&
		    to == port && state == CONNECTING)
			shut_if_owned(server, inode);
}

void my_hang_up(pid_t server, unsigned port)
{
	shut_calls(server, "tcp", port);
	shut_calls(server, "tcp6", port);
}
