#include "drivers/host/sockets.h"

#include "core/base/try.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int sockets_find_fd(pid_t server, unsigned long inode)
{
	char path[64], link[64], wanted[64];

	snprintf(path, sizeof path, "/proc/%d/fd", (int)server);
	AUTO(closedir_local) DIR *dir = opendir(path);
	if (dir == NULL)
		return SOCKETS_UNKNOWN;

	snprintf(wanted, sizeof wanted, "socket:[%lu]", inode);
	for (const struct dirent *d; (d = readdir(dir)) != NULL;) {
		ssize_t n = readlinkat(dirfd(dir), d->d_name, link, sizeof link);

		if (n < 0 && errno == EACCES)
			return SOCKETS_UNKNOWN;
		if (n == (ssize_t)strlen(wanted) && memcmp(link, wanted, (size_t)n) == 0)
			return (int)strtol(d->d_name, NULL, 10);
	}
	return SOCKETS_NOT_OWNED;
}

/* The kernel prints an address as 32-bit words in host order, and lists the listening sockets first. */
bool sockets_has_other_listener(pid_t server, const char *address, unsigned port)
{
	bool is_v6 = strchr(address, ':') != NULL, is_found = false;
	char line[256], own[33], bound[33];
	unsigned words[4] = {0}, at, state = TCP_LISTEN;
	unsigned long inode;

	if (inet_pton(is_v6 ? AF_INET6 : AF_INET, address, words) != 1)
		return false;
	snprintf(own, sizeof own, "%08X%08X%08X%08X", words[0], words[1], words[2], words[3]);
	AUTO(fclose_local) FILE *f = fopen(is_v6 ? "/proc/net/tcp6" : "/proc/net/tcp", "re");
	if (f == NULL)
		return false;
	while (!is_found && state == TCP_LISTEN && fgets(line, sizeof line, f) != NULL) {
		/* NOLINTNEXTLINE(cert-err34-c): the kernel's numbers fit */
		if (sscanf(line, " %*u: %32[^:]:%x %*s %x %*s %*s %*s %*u %*u %lu", bound, &at, &state, &inode) != 4 ||
		    state != TCP_LISTEN || at != port)
			continue;
		if (strncmp(bound, own, strlen(bound)) == 0 || strspn(bound, "0") == strlen(bound))
			is_found = sockets_find_fd(server, inode) == SOCKETS_NOT_OWNED;
	}
	return is_found;
}
