/* For LD_PRELOAD: changes the requests of mha-vipd so that nftables seems to have the defect that $DEFECT names. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t sendto(int fd, char *data, size_t size, int flags, const void *to, unsigned to_size)
{
	static const unsigned short timeout_header[] = {12, 4}; /* length, NFTA_SET_ELEM_TIMEOUT */
	char *timeout = memmem(data, size, timeout_header, sizeof timeout_header);
	char *set = memmem(data, size, "lease", sizeof "lease");
	const char *defect = getenv("DEFECT");

	if (set != NULL && timeout != NULL) {
		if (strcmp(defect, "no-expiry") == 0)
			memset(timeout + sizeof timeout_header, 0, 8);
		else if (strcmp(defect, "no-renewal") == 0)
			set[0] = 'x';
		else if (strcmp(defect, "race") == 0 && read(STDIN_FILENO, set, 1) < 0) /* one ENOENT for each byte of input */
			abort();
	}
	return syscall(SYS_sendto, fd, data, size, flags, to, to_size);
}
