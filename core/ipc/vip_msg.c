#include "core/ipc/vip_msg.h"

#include "core/base/log.h"

#include <arpa/inet.h>
#include <string.h>

void vip_addr_fill(struct vip_addr *a, const char *text)
{
	struct in_addr v4;

	memset(a, 0, sizeof *a);
	if (inet_pton(AF_INET, text, &v4) == 1) {
		a->ip[10] = a->ip[11] = 0xff;
		memcpy(a->ip + 12, &v4, sizeof v4);
		return;
	}
	if (inet_pton(AF_INET6, text, a->ip) != 1)
		log_error("vip", "invalid address \"%s\"", text);
}
