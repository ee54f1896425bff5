#include "core/base/last_error.h"

#include "core/base/str.h"

#include <fcntl.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEALS    (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)
#define FIRST_FD 3
#define LAST_FD  4

static char *shared;

int last_error_create(void)
{
	int fd = memfd_create("last-error", MFD_CLOEXEC | MFD_ALLOW_SEALING);

	if (fd < 0 || (ftruncate(fd, LAST_ERROR_SIZE) == 0 && fcntl(fd, F_ADD_SEALS, SEALS) == 0))
		return fd;
	close(fd);
	return -1;
}

void last_error_take(int fd, char ret_text[LAST_ERROR_SIZE])
{
	ssize_t n = fd >= 0 ? pread(fd, ret_text, LAST_ERROR_SIZE - 1, 0) : 0;

	ret_text[n > 0 ? n : 0] = '\0';
	if (fd >= 0)
		close(fd);
}

void last_error_attach(void)
{
	for (int fd = FIRST_FD; shared == NULL && fd <= LAST_FD; fd++) {
		int seals = fcntl(fd, F_GET_SEALS);
		struct stat st;
		void *page;

		if (seals < 0 || (seals & SEALS) != SEALS || fstat(fd, &st) != 0 || st.st_size != LAST_ERROR_SIZE)
			continue;
		page = mmap(NULL, LAST_ERROR_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		shared = page != MAP_FAILED ? page : NULL;
		close(fd);
	}
}

void last_error_set(const char *text)
{
	if (shared != NULL)
		(void)str_copy(shared, LAST_ERROR_SIZE, text);
}
