#include "store/client/process.h"

#include "store/client/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define STDIO_COUNT     3
#define DESCRIPTORS_MIN 32

int process_reserve_stdio(void)
{
	struct pollfd fds[STDIO_COUNT] = {{.fd = STDIN_FILENO}, {.fd = STDOUT_FILENO}, {.fd = STDERR_FILENO}};

	if (poll(fds, STDIO_COUNT, 0) == 0) /* the usual case, in one system call */
		return MHA_OK;
	for (int i = 0; i < STDIO_COUNT; i++) {
		int fd;

		if (fcntl(i, F_GETFD) >= 0)
			continue;
		fd = open("/dev/null", O_RDWR); /* NOLINT(android-cloexec-open): child processes need it too */
		if (fd < 0)
			return fail(MHA_ESYSTEM, "descriptor %d is closed, and /dev/null could not be opened: %s", i,
			            strerror(errno));
		if (fd >= STDIO_COUNT) /* another thread was first */
			close(fd);
	}
	return MHA_OK;
}

/* libuv aborts if there is no descriptor for the first loop of a process. */
static int check_descriptors(void)
{
	int fds[DESCRIPTORS_MIN], count = 0, rc = MHA_OK;

	while (count < DESCRIPTORS_MIN && (fds[count] = open("/", O_PATH | O_CLOEXEC)) >= 0)
		count++;
	if (count < DESCRIPTORS_MIN)
		rc = fail(MHA_ESYSTEM, "the store needs at least %d free file descriptors: %s", DESCRIPTORS_MIN,
		          strerror(errno));
	while (count > 0)
		close(fds[--count]);
	return rc;
}

int process_check_for_store(void)
{
	int rc = process_reserve_stdio();

	if (rc != MHA_OK)
		return rc;
	return check_descriptors();
}

static int append_cb(const char *data, size_t size, void *arg)
{
	buf_add(arg, data, size);
	return 0;
}

/* The linker sends the library's calls of json_dumps here. They pass the result to free, but the application may have given
 * Jansson another allocator. */
char *dump_json(const json_t *json, size_t flags) __asm__("__wrap_json_dumps") __attribute__((used));
char *dump_json(const json_t *json, size_t flags)
{
	struct buf text = {0};

	if (json_dump_callback(json, append_cb, &text, flags) == 0)
		return text.data;
	buf_done(&text);
	return NULL;
}
