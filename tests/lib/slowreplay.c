/* Preloaded into PostgreSQL: while the file named in SLOW_REPLAY exists, recovery pauses at each new page of WAL. A small WAL
 * then stands for a large one. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PAGE_BYTES 8192
#define PAUSE_US   50000

struct page_header {
	uint16_t magic, info;
	uint32_t timeline;
	uint64_t address;
};

/* The server's variable. */
extern char is_in_recovery __asm__("InRecovery") __attribute__((weak));

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	static uint64_t highest;
	ssize_t count = syscall(SYS_pread64, fd, buf, nbytes, offset);
	const char *flag = getenv("SLOW_REPLAY");
	struct page_header page;

	if (&is_in_recovery == NULL || !is_in_recovery || count != PAGE_BYTES || flag == NULL)
		return count;
	memcpy(&page, buf, sizeof page);
	if (page.magic >> 8 != 0xD1 || page.address <= highest)
		return count;
	highest = page.address;
	if (access(flag, F_OK) == 0)
		usleep(PAUSE_US);
	return count;
}
