#include "core/node/save_later.h"

#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct saving {
	uv_work_t work;
	char *path, *text;
	mode_t mode;
	struct err e;
	save_later_cb cb;
	void *arg;
};

static bool has_text(const char *path, const char *text)
{
	size_t len = strlen(text);
	AUTO(free_local) char *there = mem_alloc(len + 1);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool is_same = fd >= 0 && read(fd, there, len + 1) == (ssize_t)len && memcmp(there, text, len) == 0;

	if (fd >= 0)
		close(fd);
	return is_same;
}

static void save(uv_work_t *work)
{
	struct saving *s = work->data;

	if (has_text(s->path, s->text))
		s->e.code = (enum err_code)save_confirm(s->path, &s->e);
	else
		s->e.code = (enum err_code)save_file(s->path, s->text, strlen(s->text), s->mode, &s->e);
}

static void saved(uv_work_t *work, int status)
{
	struct saving *s = work->data;

	(void)status;
	s->cb(s->arg, &s->e);
	free(s->path);
	free(s->text);
	free(s);
}

void save_later(uv_loop_t *loop, const char *path, const char *text, mode_t mode, save_later_cb cb, void *arg)
{
	struct saving *s = mem_alloc(sizeof *s);

	s->path = mem_strdup(path);
	s->text = mem_strdup(text);
	s->mode = mode;
	s->e = (struct err)ERR_INIT;
	s->cb = cb;
	s->arg = arg;
	s->work.data = s;
	uv_queue_work(loop, &s->work, save, saved);
}
