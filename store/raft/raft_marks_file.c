#include "store/raft/raft_marks_file.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "store/shim/raft_disk.h"
#include "store/shim/raft_hook.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define FILE_MODE 0600

struct marks_file {
	char *path;
	pthread_mutex_t lock; /* of what follows; held during a write */
	char *text;           /* the newest state */
	uint64_t text_index;  /* its covered index */
	bool is_written;
	_Atomic bool is_failing, is_disk_full; /* read without the lock */
	_Atomic uint64_t covered_index;        /* same */
};

struct marks_file *marks_file_new(const char *path)
{
	struct marks_file *f = mem_alloc(sizeof *f);

	f->path = mem_strdup(path);
	f->text = mem_strdup("");
	pthread_mutex_init(&f->lock, NULL);
	return f;
}

void marks_file_free(struct marks_file *f)
{
	pthread_mutex_destroy(&f->lock);
	free(f->path);
	free(f->text);
	free(f);
}

static void set_text(struct marks_file *f, const struct raft_marks *m)
{
	char *text = raft_marks_encode(m);

	f->is_written = f->is_written && strcmp(text, f->text) == 0;
	free(f->text);
	f->text = text;
	f->text_index = m->covers_reads ? history_last(&m->self.history) : 0;
}

static int write_text(struct marks_file *f, struct err *e)
{
	int rc = f->is_written ? 0 : save_file(f->path, f->text, strlen(f->text), FILE_MODE, e);

	f->is_disk_full = rc != 0 && raft_disk_is_full_error(errno);
	f->is_written = rc == 0;
	f->is_failing = rc != 0;
	if (rc == 0)
		f->covered_index = f->text_index;
	return rc;
}

int marks_file_save(struct marks_file *f, const struct raft_marks *m, struct err *e)
{
	int rc;

	pthread_mutex_lock(&f->lock);
	set_text(f, m);
	rc = write_text(f, e);
	pthread_mutex_unlock(&f->lock);
	return rc;
}

static void write_cb(void *arg)
{
	struct marks_file *f = arg;
	struct err e = ERR_INIT;
	bool was_failing = f->is_failing;

	pthread_mutex_lock(&f->lock);
	if (write_text(f, &e) != 0 && !was_failing)
		log_warn("store", "could not save the peers' high-water marks: %s", e.text);
	pthread_mutex_unlock(&f->lock);
}

uint64_t marks_file_covered_index(const struct marks_file *f)
{
	return f->covered_index;
}

bool marks_file_is_failing(const struct marks_file *f)
{
	return f->is_failing;
}

bool marks_file_lacks_space(const struct marks_file *f)
{
	return f->is_disk_full;
}

bool marks_file_save_later(struct marks_file *f, const struct raft_marks *m, struct raft_hook *h)
{
	if (pthread_mutex_trylock(&f->lock) != 0)
		return false;
	set_text(f, m);
	pthread_mutex_unlock(&f->lock);
	return raft_hook_queue(h, write_cb, f);
}
