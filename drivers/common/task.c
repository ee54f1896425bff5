#include "drivers/common/task.h"

#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "core/ipc/task_msg.h"
#include "drivers/common/work_msg.h"

#include <poll.h>
#include <sys/socket.h>

#define SEND_LIMIT_MS 10000

void task_send(const char *to, json_t *message)
{
	struct pollfd p = {WORK_FD, POLLOUT, 0};
	AUTO(buf_done) struct buf packets = {};

	if (to != NULL)
		json_object_set_new(message, "to", json_string(to));
	task_msg_split(message, &packets);
	json_decref(message);
	for (size_t at = 0; at < packets.len; at += sizeof(struct task_msg)) {
		if (poll(&p, 1, SEND_LIMIT_MS) <= 0 ||
		    seq_send(WORK_FD, packets.data + at, sizeof(struct task_msg), NULL) != ERR_OK) {
			shutdown(WORK_FD, SHUT_RDWR);
			break;
		}
	}
}

json_t *task_receive(void)
{
	AUTO(buf_done) struct buf text = {};
	json_t *message = NULL;
	struct task_msg m;

	while (seq_recv(WORK_FD, &m, sizeof m, NULL) == ERR_OK && !task_msg_join(&text, &m, &message))
		(void)task_poll(WORK_FD, -1);
	return message;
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
