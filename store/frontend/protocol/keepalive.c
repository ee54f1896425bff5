#include "store/frontend/protocol/keepalive.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define IDLE_S         30
#define INTERVAL_S     1
#define SILENCE_MIN_MS 3000
#define UNANSWERED_MIN 3

void keepalive_set(uv_tcp_t *tcp, bool is_urgent)
{
	int on = 1, idle_s = is_urgent ? INTERVAL_S : IDLE_S, interval_s = INTERVAL_S;
	int count = (KEEPALIVE_LIMIT_MS / 1000 - idle_s) / INTERVAL_S;
	int fd;

	if (uv_fileno((const uv_handle_t *)tcp, &fd) != 0)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
}

bool keepalive_has_unacknowledged(const uv_tcp_t *tcp)
{
	int fd, bytes = 0;

	return uv_fileno((const uv_handle_t *)tcp, &fd) == 0 && ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

int keepalive_count_silence(const uv_tcp_t *tcp, int silent_ms)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);
	int fd;

	if (uv_fileno((const uv_handle_t *)tcp, &fd) != 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return 0;
	if (info.tcpi_last_ack_recv < SILENCE_MIN_MS || info.tcpi_probes + info.tcpi_retransmits < UNANSWERED_MIN)
		return 0;
	return silent_ms == 0 ? SILENCE_MIN_MS : silent_ms + KEEPALIVE_TICK_MS;
}
