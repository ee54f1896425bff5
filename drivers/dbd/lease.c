#include "drivers/dbd/lease.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#define LEASE_MAGIC UINT64_C(0x31657361656c646d)

static int read_boot_id(char *buf, size_t cap, struct err *e)
{
	AUTO(close_local) int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "open /proc/sys/kernel/random/boot_id");
	memset(buf, 0, cap);
	if (read(fd, buf, cap - 1) <= 0)
		return err_set(e, ERR_IO, "/proc/sys/kernel/random/boot_id is empty");
	return ERR_OK;
}

int lease_open(const char *path, struct lease_file *ret, struct err *e)
{
	char boot_id[sizeof ret->map->boot_id];

	TRY(read_boot_id(boot_id, sizeof boot_id, e));
	AUTO(close_local) int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		return err_set(e, ERR_EXISTS, "\"%s\" is locked: another mha-dbd is running for this group", path);
	if (ftruncate(fd, sizeof(struct lease)) != 0)
		return err_sys(e, errno, "resize \"%s\"", path);
	AUTO(close_local) int unlocked_fd = open(path, O_RDWR | O_CLOEXEC);

	if (unlocked_fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	struct lease *map = mmap(NULL, sizeof *map, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (map == MAP_FAILED)
		return err_sys(e, errno, "map \"%s\"", path);
	ret->is_continued = map->magic == LEASE_MAGIC && memcmp(map->boot_id, boot_id, sizeof boot_id) == 0;
	if (!ret->is_continued) {
		memset(map, 0, sizeof *map);
		memcpy(map->boot_id, boot_id, sizeof boot_id);
		map->magic = LEASE_MAGIC;
	}
	ret->map = map;
	ret->fd = fd;
	ret->unlocked_fd = unlocked_fd;
	fd = unlocked_fd = -1;
	return ERR_OK;
}

void lease_close(struct lease_file *f)
{
	if (f->map != NULL) {
		munmap(f->map, sizeof *f->map);
		close(f->fd);
		close(f->unlocked_fd);
	}
	f->map = NULL;
}

int lease_expiry(int64_t deadline_ns, int64_t now_ns, int64_t *ret_ns, struct err *e)
{
	int64_t limit = now_ns + LEASE_MAX_AHEAD_MS * CLOCK_NS_PER_MS;

	if (deadline_ns <= now_ns) {
		*ret_ns = now_ns;
		return ERR_OK;
	}
	if (deadline_ns > limit)
		return err_set(e, ERR_INVAL, "a lease of %lld ms exceeds the maximum of %d ms",
		               (long long)((deadline_ns - now_ns) / CLOCK_NS_PER_MS), LEASE_MAX_AHEAD_MS);
	*ret_ns = deadline_ns;
	return ERR_OK;
}
