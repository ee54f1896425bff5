/* A preload that lets a small database stand for a large one. While the symbolic link $SLOWDISK exists, each page read or write
 * takes 50 ms in the processes whose title contains the link's target. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PAGE_BYTES 8192
#define DELAY_US   50000

static void delay(size_t bytes)
{
	const char *link = getenv("SLOWDISK");
	char title[32] = "";

	if (bytes >= PAGE_BYTES && link != NULL && readlink(link, title, sizeof title - 1) > 0 &&
	    strstr(program_invocation_name, title) != NULL)
		usleep(DELAY_US);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	delay(nbytes);
	return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	delay(n);
	return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
	return pwrite(fd, buf, n, offset);
}
