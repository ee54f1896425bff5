#include "store/frontend/protocol/login_log.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "store/frontend/session/session.h"

#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define EVERY_MS  60000
#define ADDRESSES 64 /* when more fail at once, the one that was logged longest ago is forgotten */

static struct {
	char address[48];
	int64_t logged_ms;
	unsigned untold;
} seen[ADDRESSES];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* an application may have several stores, each with a thread */

static void write_address(const struct session *s, char *ret, size_t size)
{
	struct sockaddr_storage a;
	int len = sizeof(a);

	snprintf(ret, size, "%s", s->is_unix ? "the Unix socket" : "another node");
	if (s->is_unix || uv_tcp_getpeername(&s->io.tcp, (struct sockaddr *)&a, &len) != 0)
		return;
	if (a.ss_family == AF_INET6)
		uv_ip6_name((const struct sockaddr_in6 *)&a, ret, size);
	else
		uv_ip4_name((const struct sockaddr_in *)&a, ret, size);
}

static size_t find(const char *address)
{
	size_t i, oldest = 0;

	for (i = 0; i < ADDRESSES; i++) {
		if (strcmp(seen[i].address, address) == 0)
			return i;
		if (seen[i].logged_ms < seen[oldest].logged_ms)
			oldest = i;
	}
	memset(&seen[oldest], 0, sizeof(seen[oldest]));
	str_copy(seen[oldest].address, sizeof(seen[oldest].address), address);
	return oldest;
}

void login_log_failure(const struct session *s, const char *why)
{
	int64_t now_ms = clock_now_ms();
	char address[48];
	unsigned untold;
	bool is_due;
	size_t i;

	write_address(s, address, sizeof(address));
	pthread_mutex_lock(&lock);
	i = find(address);
	is_due = seen[i].logged_ms == 0 || now_ms - seen[i].logged_ms >= EVERY_MS;
	untold = seen[i].untold;
	seen[i].untold = is_due ? 0 : untold + 1;
	if (is_due)
		seen[i].logged_ms = now_ms;
	pthread_mutex_unlock(&lock);
	if (is_due)
		log_warn("sql", "login of user \"%s\" from %s failed: %s (%u similar messages suppressed)", s->user, address,
		         why, untold);
}
