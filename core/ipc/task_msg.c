#include "core/ipc/task_msg.h"

#include "core/base/try.h"

#include <string.h>

void task_msg_split(const json_t *message, struct buf *packets)
{
	size_t len = json_dumpb(message, NULL, 0, JSON_COMPACT);
	size_t size = (len / sizeof(struct task_msg) + 1) * sizeof(struct task_msg);
	AUTO(free_local) char *text = mem_alloc(size);

	json_dumpb(message, text, size, JSON_COMPACT);
	buf_add(packets, text, size);
}

bool task_msg_join(struct buf *text, const struct task_msg *packet, json_t **ret)
{
	size_t len = strnlen(packet->json, sizeof packet->json);

	buf_add(text, packet->json, len);
	if (len == sizeof packet->json)
		return false;
	*ret = json_loadb(text->data, text->len, 0, NULL);
	buf_done(text);
	return true;
}
