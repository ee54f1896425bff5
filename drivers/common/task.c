#include "drivers/common/task.h"

#include "core/ipc/seqsock.h"
#include "core/ipc/task_msg.h"
#include "drivers/common/work_msg.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#define SEND_LIMIT_MS 10000

void task_send(const char *to, json_t *message)
{
	struct pollfd p = {WORK_FD, POLLOUT, 0};
	struct task_msg m = {0};
	size_t len;

	if (to != NULL)
		json_object_set_new(message, "to", json_string(to));
	len = json_dumpb(message, m.json, sizeof m.json, JSON_COMPACT);
	json_decref(message);
	if (len == 0 || len >= sizeof m.json || poll(&p, 1, SEND_LIMIT_MS) <= 0 ||
	    seq_send(WORK_FD, &m, sizeof m, NULL) != ERR_OK)
		shutdown(WORK_FD, SHUT_RDWR);
}

json_t *task_receive(void)
{
	struct task_msg m;

	if (seq_recv(WORK_FD, &m, sizeof m, NULL) != ERR_OK)
		return NULL;
	return json_loadb(m.json, strnlen(m.json, sizeof m.json), 0, NULL);
}

bool task_poll(int fd, int limit_ms)
{
	struct pollfd p[] = {{WORK_FD, POLLRDHUP, 0}, {fd, POLLIN, 0}};

	return poll(p, 2, limit_ms) > 0 && p[0].revents == 0;
}

bool task_has_ended(void)
{
	struct pollfd p = {WORK_FD, POLLRDHUP, 0};

	return poll(&p, 1, 0) > 0;
}
