#include "core/base/try.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ANSWER_LIMIT_MS 5000

/* SSLRequest: answered with one byte by the process that the server starts for each new session, before it looks at users or at
 * how many there are. A session that is open already proves nothing of the kind: it goes on while the main process hangs. */
static const unsigned char request[] = {0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f};

int pg_knock(struct driver_ctx *ctx, struct err *e)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct pollfd p = {fd, POLLIN, 0};
	char answer;

	if (p.fd < 0)
		return err_sys(e, errno, "socket");
	snprintf(a.sun_path, sizeof a.sun_path, "%.80s/.s.PGSQL.%u", ctx->socket_dir, ctx->inst->port);
	/* A queue that is full fails at once: nobody takes sessions out of it. */
	if (connect(p.fd, (struct sockaddr *)&a, sizeof a) != 0 || send(p.fd, request, sizeof request, MSG_NOSIGNAL) < 0)
		return err_sys(e, errno, "new session at \"%s\"", a.sun_path);
	if (poll(&p, 1, ANSWER_LIMIT_MS) <= 0 || recv(p.fd, &answer, 1, 0) != 1)
		return err_set(e, ERR_TIMEOUT, "the server does not respond to new sessions");
	return ERR_OK;
}
