/* Replaces libc's file functions, for the program and its shared libraries, with ones that can fail.
 *
 * A failure also does the damage that a real one may do: a full disk takes a part of a write, a failed sync loses what was
 * appended since the last one, and a synchronous write can report EIO although its data was stored. */
#include "tests/disk/io_fault.h"

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#define FILES_CAP   1024
#define BLOCK_BYTES 4096

/* The replacements have C names of their own, so that they do not clash with libc's declarations. `real` is the original. */
#define REPLACE(type, name, params, ...)                                                                                       \
	type faulty_##name params __asm__(#name);                                                                              \
	type faulty_##name params                                                                                              \
	{                                                                                                                      \
		static typeof(faulty_##name) *_Atomic real;                                                                    \
		if (real == NULL)                                                                                              \
			real = dlsym(RTLD_NEXT, #name);                                                                        \
		caller = __builtin_return_address(0);                                                                          \
		__VA_ARGS__;                                                                                                   \
	}
#define REPLACE_64(type, name, ...) REPLACE(type, name, __VA_ARGS__) REPLACE(type, name##64, __VA_ARGS__)

struct file {
	ino_t inode; /* 0: not affected by faults */
	dev_t device;
	int flags;
	off_t synced_bytes;
};

static struct file files[FILES_CAP];
static thread_local const void *caller;

static long kernel(long number, const long args[6])
{
	static long (*_Atomic real)(long, ...);

	if (real == NULL)
		real = dlsym(RTLD_NEXT, "syscall");
	return real(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

static bool describe(int fd, struct stat *ret)
{
	return kernel(SYS_fstat, (long[6]){fd, (long)ret}) == 0;
}

/* libc closes some descriptors internally, so the number may belong to something else by now. */
static bool is_covered(int fd)
{
	struct stat st = {0};

	return fd >= 0 && fd < FILES_CAP && files[fd].inode != 0 && describe(fd, &st) && st.st_ino == files[fd].inode &&
	       st.st_dev == files[fd].device;
}

static bool is_path_covered(int dir, const char *path)
{
	return io_fault_covers(path) || (path[0] != '/' && is_covered(dir));
}

static bool fails(const char *call, int needs, int fd)
{
	return is_covered(fd) && io_fault_strikes(call, needs, caller);
}

static bool fails_at(const char *call, int needs, int dir, const char *path)
{
	return is_path_covered(dir, path) && io_fault_strikes(call, needs, caller);
}

/* --- opening and closing --- */

static int track(int fd, int dir, const char *path, int flags)
{
	struct stat st = {0};

	if (fd >= 0 && fd < FILES_CAP && is_path_covered(dir, path) && describe(fd, &st))
		files[fd] = (struct file){.inode = st.st_ino, .device = st.st_dev, .flags = flags, .synced_bytes = st.st_size};
	return fd;
}

static int open_file(int dir, const char *path, int flags, mode_t mode)
{
	int needs = NEEDS_DESCRIPTOR;

	if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE)
		needs |= NEEDS_SPACE;
	if (fails_at("open", needs, dir, path))
		return -1;
	return track((int)kernel(SYS_openat, (long[6]){dir, (long)path, flags, mode}), dir, path, flags);
}

static DIR *track_directory(DIR *d, const char *path)
{
	if (d != NULL)
		track(dirfd(d), AT_FDCWD, path, O_RDONLY);
	return d;
}

static ssize_t unreadable_cb(void *, char *, size_t)
{
	errno = EIO;
	return -1;
}

/* stdio's own reads cannot be replaced, so the stream is. */
static FILE *open_stream(FILE *(*real)(const char *, const char *), const char *path, const char *mode)
{
	FILE *f;

	if (fails_at("fopen", NEEDS_DESCRIPTOR, AT_FDCWD, path))
		return NULL;
	f = real(path, mode);
	if (f == NULL || !fails_at("fread", NEEDS_DISK, AT_FDCWD, path))
		return f;
	(void)fclose(f);
	return fopencookie(NULL, mode, (cookie_io_functions_t){.read = unreadable_cb});
}

/* Linux releases the descriptor even if close fails. */
static int close_file(int fd)
{
	bool has_failed = false;

	if (is_covered(fd)) {
		has_failed = (files[fd].flags & O_ACCMODE) != O_RDONLY && fails("close", NEEDS_DISK, fd);
		files[fd].inode = 0;
	}
	if (kernel(SYS_close, (long[6]){fd}) != 0 || has_failed)
		return -1;
	return 0;
}

/* --- writing --- */

/* How much of a write that has just failed still gets through. */
static size_t partial(size_t size)
{
	if (errno != ENOSPC)
		return 0;
	return size / 2 / BLOCK_BYTES * BLOCK_BYTES;
}

static bool write_fails(int fd, size_t *size)
{
	if (!fails("write", NEEDS_SPACE, fd))
		return false;
	*size = partial(*size);
	return *size == 0;
}

static int sync_file(int (*real)(int), int fd)
{
	struct stat st = {0};
	off_t synced;

	if (!is_covered(fd) || !describe(fd, &st))
		return real(fd);
	synced = files[fd].synced_bytes;
	files[fd].synced_bytes = st.st_size;
	if (!fails("sync", NEEDS_SPACE, fd))
		return real(fd);
	if ((files[fd].flags & O_ACCMODE) != O_RDONLY && (files[fd].flags & O_DSYNC) == 0 && st.st_size > synced)
		kernel(SYS_fallocate, (long[6]){fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, synced, st.st_size - synced});
	return -1;
}

/* Raft's log is opened with O_DSYNC, so a write can also fail after it has begun. */
static ssize_t write_parts(typeof(pwritev) *real, int fd, const struct iovec *parts, int count, off_t offset)
{
	struct iovec stored = parts[0];
	int error;

	if (fails("write", NEEDS_SPACE, fd))
		return -1;
	if (!is_covered(fd) || (files[fd].flags & O_DSYNC) == 0 || !fails("sync_write", NEEDS_SPACE, fd))
		return real(fd, parts, count, offset);
	error = errno;
	stored.iov_len = partial(stored.iov_len);
	if (stored.iov_len > 0)
		return real(fd, &stored, 1, offset);
	if (error == ENOSPC || real(fd, parts, count, offset) >= 0)
		errno = error;
	return -1;
}

/* libuv makes these calls without libc's wrappers. */
static long system_call(long number, const long args[6])
{
	int fd = (int)args[0];

	if (number == SYS_close)
		return close_file(fd);
	if (number == SYS_statx && fails_at("stat", NEEDS_DISK, fd, (const char *)args[1]))
		return -1;
	if (number == SYS_pwritev && fails("write", NEEDS_SPACE, fd))
		return -1;
	if (number == SYS_preadv && fails("read", NEEDS_DISK, fd))
		return -1;
	return kernel(number, args);
}

/* --- the replacements --- */

#define UNLESS(failure, ...)                                                                                                   \
	if (failure)                                                                                                           \
		return -1;                                                                                                     \
	return real(__VA_ARGS__)
#define ON_PATH(call, needs, path, ...)       UNLESS(fails_at(call, needs, AT_FDCWD, path), path, ##__VA_ARGS__)
#define ON_ENTRY(call, needs, dir, path, ...) UNLESS(fails_at(call, needs, dir, path), dir, path, __VA_ARGS__)
#define ON_FILE(call, needs, fd, ...)         UNLESS(fails(call, needs, fd), fd, ##__VA_ARGS__)

/* clang-format off */
REPLACE(long, syscall, (long n, long a, long b, long c, long d, long e, long f), return system_call(n, (long[6]){a, b, c, d, e, f}))

REPLACE_64(int, open, (const char *p, int flags, mode_t mode), return open_file(AT_FDCWD, p, flags, mode))
REPLACE_64(int, openat, (int dir, const char *p, int flags, mode_t mode), return open_file(dir, p, flags, mode))
REPLACE(int, __open_2, (const char *p, int flags), return open_file(AT_FDCWD, p, flags, 0))
REPLACE(int, __open64_2, (const char *p, int flags), return open_file(AT_FDCWD, p, flags, 0))
REPLACE_64(int, mkostemp, (char *p, int flags),
	if (fails_at("open", NEEDS_DESCRIPTOR | NEEDS_SPACE, AT_FDCWD, p)) return -1;
	return track(real(p, flags), AT_FDCWD, p, O_RDWR))
REPLACE_64(FILE *, fopen, (const char *p, const char *mode), return open_stream(real, p, mode))
REPLACE(int, close, (int fd), return close_file(fd))
/* Each log file has one, for the completions of its writes. */
REPLACE(int, eventfd, (unsigned n, int flags),
	UNLESS(io_fault_is_own_code(caller) && io_fault_strikes("eventfd", NEEDS_DESCRIPTOR, caller), n, flags))

REPLACE(DIR *, opendir, (const char *p),
	if (fails_at("opendir", NEEDS_DESCRIPTOR, AT_FDCWD, p)) return NULL;
	return track_directory(real(p), p))
REPLACE_64(void *, readdir, (DIR *d), if (fails("readdir", NEEDS_DISK, dirfd(d))) return NULL; return real(d))
REPLACE_64(int, scandir, (const char *p, void *list, void *keep, void *order), ON_PATH("scandir", NEEDS_DESCRIPTOR, p, list, keep, order))
REPLACE_64(int, stat, (const char *p, void *st), ON_PATH("stat", NEEDS_DISK, p, st))
REPLACE_64(int, lstat, (const char *p, void *st), ON_PATH("stat", NEEDS_DISK, p, st))
REPLACE_64(int, fstat, (int fd, void *st), ON_FILE("stat", NEEDS_DISK, fd, st))
REPLACE_64(int, fstatat, (int dir, const char *p, void *st, int flags), ON_ENTRY("stat", NEEDS_DISK, dir, p, st, flags))
REPLACE_64(int, statvfs, (const char *p, void *st), ON_PATH("statvfs", NEEDS_DISK, p, st))
REPLACE(int, access, (const char *p, int mode), ON_PATH("access", NEEDS_DISK, p, mode))
REPLACE(int, faccessat, (int dir, const char *p, int mode, int flags), ON_ENTRY("access", NEEDS_DISK, dir, p, mode, flags))
REPLACE(int, flock, (int fd, int how), ON_FILE("flock", NEEDS_DISK, fd, how))

REPLACE(ssize_t, read, (int fd, void *buf, size_t n), ON_FILE("read", NEEDS_DISK, fd, buf, n))
REPLACE(ssize_t, __read_chk, (int fd, void *buf, size_t n, size_t cap), ON_FILE("read", NEEDS_DISK, fd, buf, n, cap))
REPLACE_64(ssize_t, pread, (int fd, void *buf, size_t n, off_t at), ON_FILE("read", NEEDS_DISK, fd, buf, n, at))

REPLACE(ssize_t, write, (int fd, const void *buf, size_t n), UNLESS(write_fails(fd, &n), fd, buf, n))
REPLACE_64(ssize_t, pwrite, (int fd, const void *buf, size_t n, off_t at), UNLESS(write_fails(fd, &n), fd, buf, n, at))
REPLACE(ssize_t, writev, (int fd, const void *parts, int n), ON_FILE("write", NEEDS_SPACE, fd, parts, n))
REPLACE_64(ssize_t, pwritev, (int fd, const struct iovec *parts, int n, off_t at), return write_parts(real, fd, parts, n, at))
REPLACE_64(ssize_t, sendfile, (int fd, int from, off_t *at, size_t n), UNLESS(write_fails(fd, &n), fd, from, at, n))
REPLACE_64(int, ftruncate, (int fd, off_t size), ON_FILE("truncate", NEEDS_SPACE, fd, size))
REPLACE_64(int, posix_fallocate, (int fd, off_t at, off_t n), if (fails("fallocate", NEEDS_SPACE, fd)) return errno; return real(fd, at, n))
REPLACE(int, fchmod, (int fd, mode_t mode), ON_FILE("chmod", NEEDS_DISK, fd, mode))
REPLACE(int, fsync, (int fd), return sync_file(real, fd))
REPLACE(int, fdatasync, (int fd), return sync_file(real, fd))

REPLACE(int, mkdir, (const char *p, mode_t mode), ON_PATH("mkdir", NEEDS_SPACE, p, mode))
REPLACE(int, rmdir, (const char *p), ON_PATH("rmdir", NEEDS_DISK, p))
REPLACE(int, unlink, (const char *p), ON_PATH("unlink", NEEDS_DISK, p))
REPLACE(int, unlinkat, (int dir, const char *p, int flags), ON_ENTRY("unlink", NEEDS_DISK, dir, p, flags))
REPLACE(int, link, (const char *p, const char *to), ON_PATH("link", NEEDS_SPACE, p, to))
REPLACE(int, rename, (const char *p, const char *to), ON_PATH("rename", NEEDS_SPACE, p, to))
REPLACE(int, renameat, (int dir, const char *p, int to_dir, const char *to), ON_ENTRY("rename", NEEDS_SPACE, dir, p, to_dir, to))
REPLACE(int, renameat2, (int dir, const char *p, int to_dir, const char *to, unsigned flags),
	ON_ENTRY("rename", NEEDS_SPACE, dir, p, to_dir, to, flags))
/* clang-format on */
