#include "core/os/boot_id.h"

#include "core/os/uuid.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define FNV_OFFSET UINT64_C(0xcbf29ce484222325)
#define FNV_PRIME  UINT64_C(0x100000001b3)

static uint64_t hash_bytes(uint64_t hash, const char *bytes, ssize_t len)
{
	for (ssize_t i = 0; i < len; i++)
		hash = (hash ^ (unsigned char)bytes[i]) * FNV_PRIME;
	return hash;
}

/* run_dir may be on a disk that survives a reboot or is cloned, so the kernel's own boot id is mixed in. */
static uint64_t hash_kernel_boot(uint64_t hash)
{
	char text[UUID_TEXT_SIZE];
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return hash;
	hash = hash_bytes(hash, text, read(fd, text, sizeof text));
	close(fd);
	return hash;
}

int boot_id_get(const char *run_dir, uint64_t *ret, struct err *e)
{
	char path[PATH_MAX], text[UUID_TEXT_SIZE];
	ssize_t len;

	/* The id is the target of a symbolic link: it appears atomically, and the first of several processes wins. */
	snprintf(path, sizeof path, "%s/boot-id", run_dir);
	uuid_make(text);
	if (symlink(text, path) != 0 && errno != EEXIST)
		return err_sys(e, errno, "could not create boot id \"%s\"", path);
	len = readlink(path, text, sizeof text);
	if (len < 0)
		return err_sys(e, errno, "could not read boot id \"%s\"", path);
	*ret = (hash_kernel_boot(hash_bytes(FNV_OFFSET, text, len)) >> 1) | 1;
	return ERR_OK;
}
