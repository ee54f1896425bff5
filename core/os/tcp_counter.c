#include "core/os/tcp_counter.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

uint64_t tcp_counter_read(enum tcp_counter counter)
{
	static int fd = -1; /* stays open: it is read ten times a second */
	char text[8192];
	const char *at;
	ssize_t got;

	if (fd < 0)
		fd = open("/proc/net/snmp", O_RDONLY | O_CLOEXEC);
	got = pread(fd, text, sizeof text - 1, 0);
	text[got > 0 ? got : 0] = '\0';
	at = strstr(text, "\nTcp:"); /* the names; the values are on the next line */
	at = at != NULL ? strchr(at + 1, '\n') : NULL;
	for (int field = 0; at != NULL && field < (int)counter; field++)
		at = strchr(at + 1, ' ');
	return at != NULL ? strtoull(at, NULL, 10) : 0;
}
