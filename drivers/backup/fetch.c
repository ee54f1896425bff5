#include "drivers/backup/fetch.h"

#include "core/base/file.h"
#include "core/base/try.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DUMPS      3 /* restic takes long to start, so the next batches wait in their pipes */
#define PIPE_BYTES (1 << 20)

/* One run of `restic dump`. */
struct dump {
	const struct restic *restic;
	const char *id; /* NULL: not running */
	pthread_t thread;
	int write_fd, rc;
	struct err error;
	struct tar_stream files;
};

struct fetch {
	struct backup_logs logs; /* first */
	struct operation *op;
	const struct backup_recovery *r;
	const struct manifest **batches, *failed;
	struct err error;
	size_t current;
	struct dump dumps[DUMPS]; /* by index modulo DUMPS */
};

static void *run_dump(void *arg)
{
	struct dump *d = arg;

	d->rc = restic_dump(d->restic, d->id, d->write_fd, &d->error);
	close(d->write_fd);
	return NULL;
}

static int start_dump(struct dump *d, const struct restic *r, const char *id, struct err *e)
{
	int fds[2];

	if (pipe2(fds, O_CLOEXEC) != 0)
		return err_sys(e, errno, "could not create a pipe");
	(void)fcntl(fds[0], F_SETPIPE_SZ, PIPE_BYTES);
	*d = (struct dump){.restic = r, .id = id, .write_fd = fds[1], .files.fd = fds[0]};
	if (pthread_create(&d->thread, NULL, run_dump, d) == 0)
		return ERR_OK;
	close(fds[0]);
	close(fds[1]);
	d->id = NULL;
	return err_set(e, ERR_NOMEM, "could not start a thread");
}

/* restic exits at its next write. */
static void stop_dump(struct dump *d)
{
	if (d->id == NULL)
		return;
	close(d->files.fd);
	pthread_join(d->thread, NULL);
	d->id = NULL;
}

/* Read what is left. At a damaged directory restic ends the archive early and succeeds, so the sizes are compared. */
static int finish_dump(struct dump *d, int64_t bytes, struct err *e)
{
	const char *id = d->id;
	char rest[4096];
	int rc;

	assert(id != NULL);
	do
		rc = tar_stream_next(&d->files, e);
	while (rc == ERR_OK);
	while (read(d->files.fd, rest, sizeof rest) > 0)
		;
	stop_dump(d);
	if (d->rc != ERR_OK)
		*e = d->error;
	else if (d->files.total_bytes < (uint64_t)bytes)
		err_set(e, ERR_IO, "some of its files are missing");
	else if (rc == ERR_NOTFOUND)
		return ERR_OK;
	e->code = ERR_IO;
	return err_wrap(e, "snapshot %.8s is damaged or unreachable", id);
}

static void rewind_cb(struct backup_logs *logs)
{
	struct fetch *f = (struct fetch *)logs;

	if (f->dumps[f->current % DUMPS].files.total_bytes > 0)
		stop_dump(&f->dumps[f->current % DUMPS]);
}

static int start_batches(struct fetch *f, size_t index, struct err *e)
{
	TRY(operation_check(e));
	if (index != f->current)
		rewind_cb(&f->logs);
	f->current = index;
	for (size_t i = index; i < index + DUMPS && i < f->r->batch_count; i++) {
		struct dump *d = &f->dumps[i % DUMPS];

		if (d->id == f->batches[i]->id)
			continue;
		stop_dump(d);
		TRY(start_dump(d, &f->op->restic, f->batches[i]->id, e));
	}
	return ERR_OK;
}

static int save_next_file(struct fetch *f, struct dump *d, char path[PATH_MAX], struct err *e)
{
	char dir[PATH_MAX];

	TRY(file_make_dirs(backup_batch_dir(f->r, f->current, dir), 0700, e));
	TRY(tar_stream_next(&d->files, e));
	TRY(operation_require_space(f->op, f->r->work_dir, d->files.bytes, e));
	return tar_stream_save(&d->files, backup_path(dir, basename(d->files.name), path), e);
}

static int fetch_file(struct fetch *f, size_t index, char path[PATH_MAX], struct err *e)
{
	struct dump *d = &f->dumps[index % DUMPS];

	TRY(start_batches(f, index, e));

	int rc = save_next_file(f, d, path, e);

	if (rc != ERR_PROTOCOL && !d->files.has_ended)
		return rc == ERR_NOTFOUND ? ERR_IO : rc;
	if (finish_dump(d, 0, e) != ERR_OK)
		return ERR_IO;
	return rc;
}

static int fetch_cb(struct backup_logs *logs, size_t index, char ret_path[PATH_MAX], struct err *e)
{
	struct fetch *f = (struct fetch *)logs;

	assert(index < f->r->batch_count);
	int rc = fetch_file(f, index, ret_path, e);
	if (rc != ERR_OK && rc != ERR_NOTFOUND && f->failed == NULL) {
		f->failed = f->batches[index];
		f->error = *e;
	}
	return rc;
}

struct backup_logs *fetch_logs_open(struct operation *op, const struct backup_recovery *r, const struct manifest *first)
{
	struct fetch *f = mem_alloc(sizeof *f);

	*f = (struct fetch){.logs = {.fetch = fetch_cb, .rewind = rewind_cb}, .op = op, .r = r};
	f->batches = (const struct manifest **)mem_alloc(r->batch_count * sizeof(void *));
	f->logs.from = (const char **)mem_alloc(r->batch_count * sizeof(void *));
	for (size_t i = 0; i < r->batch_count; i++, first = first->next) {
		f->batches[i] = first;
		f->logs.from[i] = first->from;
	}
	return &f->logs;
}

const struct manifest *fetch_logs_close(struct backup_logs *logs, struct err *e)
{
	struct fetch *f = (struct fetch *)logs;
	const struct manifest *failed = f->failed;

	for (size_t i = 0; i < DUMPS; i++)
		stop_dump(&f->dumps[i]);
	if (failed != NULL)
		*e = f->error;
	free((void *)f->batches);
	free((void *)f->logs.from);
	free(f);
	return failed;
}

static int read_through(const struct restic *r, const char *id, struct err *e)
{
	struct dump d;

	TRY(start_dump(&d, r, id, e));
	return finish_dump(&d, 0, e);
}

enum fetch_verdict fetch_check_base(struct operation *op, const struct manifest *base, struct err *e)
{
	struct dump d;
	struct backup_stream s = {.files = &d.files, .from = base->from, .to = base->to, .work_dir = op->private_dir};
	struct err found = {ERR_REFUSED, "this engine's pages can be checked only by a recovery"};
	bool is_sound;

	if (start_dump(&d, &op->bases, base->data, e) != ERR_OK)
		return FETCH_FAILED;
	is_sound = op->steps->check_stream != NULL && op->steps->check_stream(op->ctx, &s, &found) == ERR_OK;
	if (finish_dump(&d, base->bytes, e) != ERR_OK)
		return FETCH_FAILED;
	if (base->extra[0] != '\0' && read_through(&op->bases, base->extra, e) != ERR_OK)
		return FETCH_FAILED;
	if (is_sound)
		return FETCH_SOUND;
	*e = found;
	return s.has_bad_pages ? FETCH_BAD_PAGES : FETCH_UNCHECKED;
}
