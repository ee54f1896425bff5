#include "store/frontend/protocol/keepalive.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#define IDLE_S         30
#define TIMEOUT_S      (IDLE_S + 60) /* counts from the last packet, so a connection survives an outage of a minute */
#define INTERVAL_S     1
#define SILENCE_MIN_MS 3000
#define UNANSWERED_MIN 3

void keepalive_set(uv_tcp_t *tcp, bool is_urgent)
{
	int on = 1, idle_s = is_urgent ? INTERVAL_S : IDLE_S, interval_s = INTERVAL_S, timeout_ms = TIMEOUT_S * 1000;
	int fd;

	if (uv_fileno((const uv_handle_t *)tcp, &fd) != 0)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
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
