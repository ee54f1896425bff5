#include "store/backup/backup.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/crypto/repository.h"
#include "store/backup/backup_job.h"
#include "store/shim/workers.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define COMMAND_MS   900000
#define OUTPUT_BYTES 16384 /* of the command's output, the end is logged */

struct backup {
	uv_loop_t *loop;
	const struct config *config;
	const struct node *node;
	bool (*is_valid)(void *arg);
	void *judge_arg;
	struct backup_status status;
	struct backup_job *job; /* while one runs */
	int64_t start_ms;
	uv_work_t work;
	uv_process_t process; /* the operator's command */
	uv_timer_t limit;     /* of the command */
	int output_fd;        /* collects the command's output */
	bool is_prepared;
	bool is_timed_out;
	bool is_closing;
	void (*done)(void *arg);
	void *done_arg;
};

const char *backup_state_name(enum backup_state s)
{
	static const char *const names[] = {"none", "running", "ok", "failed", "refused"};

	return names[s];
}

const struct backup_status *backup_status(const struct backup *b)
{
	return &b->status;
}

void backup_set_judge(struct backup *b, bool (*is_valid)(void *arg), void *arg)
{
	b->is_valid = is_valid;
	b->judge_arg = arg;
}

/* --- end --- */

static void timer_closed_cb(uv_handle_t *h)
{
	struct backup *b = h->data;

	if (b->done != NULL)
		b->done(b->done_arg);
	free(b);
}

static void close_all(struct backup *b)
{
	uv_close((uv_handle_t *)&b->limit, timer_closed_cb);
}

static void end(struct backup *b, const struct err *e)
{
	struct backup_status *s = &b->status;
	struct backup_job *j = b->job;

	s->took_ms = clock_now_ms() - b->start_ms;
	s->phase = "";
	s->state = e->code == 0 ? BACKUP_OK : BACKUP_FAILED;
	if (!b->is_prepared)
		s->state = BACKUP_REFUSED;
	str_copy(s->reason, sizeof s->reason, e->code == 0 ? "" : e->text);
	if (e->code == 0)
		log_info("backup", "%s: %" PRIu64 " bytes, verified, in %" PRId64 " ms; %u old backups removed", s->path,
		         s->bytes, s->took_ms, j->removed);
	else
		log_error("backup", "failed: %s", e->text);
	free(j);
	b->job = NULL;
	if (b->is_closing)
		close_all(b);
}

/* --- the operator's command --- */

/* The output goes through the log, which escapes control characters. Closes fd. */
static void log_output(int fd)
{
	char text[OUTPUT_BYTES + 1], *rest;
	off_t size = lseek(fd, 0, SEEK_END);
	ssize_t n = pread(fd, text, OUTPUT_BYTES, size > OUTPUT_BYTES ? size - OUTPUT_BYTES : 0);

	text[n > 0 ? n : 0] = '\0';
	for (char *line = strtok_r(text, "\r\n", &rest); line != NULL; line = strtok_r(NULL, "\r\n", &rest))
		log_info("backup.command", "%s", line);
	close(fd);
}

static void process_closed_cb(uv_handle_t *h)
{
	struct backup *b = h->data;
	struct err e = b->job->e;

	if (b->output_fd >= 0)
		log_output(b->output_fd);
	end(b, &e);
}

static void exit_cb(uv_process_t *p, int64_t status, int number)
{
	struct backup *b = p->data;

	uv_timer_stop(&b->limit);
	if (b->is_timed_out)
		err_set(&b->job->e, ERR_TIMEOUT, "%s was written, but backup.command timed out after %d min and was killed",
		        b->status.path, COMMAND_MS / 60000);
	else if (number != 0)
		err_set(&b->job->e, ERR_IO, "%s was written, but backup.command was terminated by signal %d", b->status.path,
		        number);
	else if (status != 0)
		err_set(&b->job->e, ERR_IO, "%s was written, but backup.command failed with exit status %d: see the log",
		        b->status.path, (int)status);
	uv_close((uv_handle_t *)p, process_closed_cb);
}

static void limit_cb(uv_timer_t *t)
{
	struct backup *b = t->data;

	b->is_timed_out = true;
	(void)kill(-b->process.pid, SIGKILL); /* its whole session */
}

static void run_command(struct backup *b)
{
	char *command = b->config->backup.command;
	const char *slash = strrchr(b->status.path, '/');
	char *argv[] = {(char *)"/bin/sh", (char *)"-c", command, (char *)"mha-backup", (char *)slash + 1, NULL};
	int fd = open(b->status.path, O_RDONLY | O_CLOEXEC), output_fd = memfd_create("output", MFD_CLOEXEC);
	uv_stdio_container_t stdio[] = {{.flags = UV_INHERIT_FD, .data.fd = fd},
	                                {.flags = UV_INHERIT_FD, .data.fd = output_fd},
	                                {.flags = UV_INHERIT_FD, .data.fd = output_fd}};
	uv_process_options_t o = {.file = argv[0],
	                          .args = argv,
	                          .exit_cb = exit_cb,
	                          .stdio = stdio,
	                          .stdio_count = 3,
	                          .flags = UV_PROCESS_DETACHED};
	int rc;

	b->is_timed_out = false;
	b->status.phase = "command";
	b->process.data = b;
	b->output_fd = output_fd;
	rc = fd < 0 || output_fd < 0 ? UV_EIO : uv_spawn(b->loop, &b->process, &o);
	if (fd >= 0)
		close(fd);
	if (rc == 0) {
		uv_timer_start(&b->limit, limit_cb, COMMAND_MS, 0);
		return;
	}
	err_set(&b->job->e, ERR_IO, "%s was written, but backup.command could not be started: %s", b->status.path,
	        uv_strerror(rc));
	uv_close((uv_handle_t *)&b->process, process_closed_cb);
}

/* --- the file --- */

static void work_cb(uv_work_t *w)
{
	struct backup *b = w->data;

	if (b->job->e.code == 0)
		backup_job_run(b->job);
	else
		backup_job_unpin(b->job);
}

static void worked_cb(uv_work_t *w, int status)
{
	struct backup *b = w->data;
	struct err e = b->job->e;

	(void)status;
	if (e.code == 0) {
		b->status.bytes = b->job->bytes;
		str_copy(b->status.path, sizeof b->status.path, b->job->path);
	}
	if (e.code == 0 && b->config->backup.command != NULL && !b->is_closing &&
	    strstr(b->job->path, REPOSITORY_STAGING) == NULL)
		run_command(b);
	else
		end(b, &e);
}

/* --- the databases --- */

static void pin_cb(uv_work_t *w)
{
	struct backup *b = w->data;
	struct backup_job *j = b->job;

	b->is_prepared = backup_job_prepare(j, &j->e) == 0;
	if (b->is_prepared && backup_job_pin(j, node_engine(b->node), &j->e) == 0)
		j->e.code = ERR_OK;
}

static void pinned_cb(uv_work_t *w, int status)
{
	struct backup *b = w->data;
	struct err *e = &b->job->e;

	(void)status;
	b->status.data_bytes = b->job->info.parts[0].bytes + b->job->info.parts[1].bytes;
	b->status.dump_ms = clock_now_ms() - b->start_ms;
	b->status.phase = "writing";
	if (b->is_closing)
		err_set(e, ERR_REFUSED, "the store is stopping");
	/* A deposed leader's databases may lack acknowledged writes. */
	if (e->code == 0 && b->is_valid != NULL && !b->is_valid(b->judge_arg))
		err_set(e, ERR_REFUSED, "this node lost the leader lease during the backup: run it again");
	workers_queue(b->loop, &b->work, work_cb, worked_cb);
}

static struct backup_job *job_new(const struct config *c, const struct node *n, uint64_t revision)
{
	struct backup_job *j = mem_alloc(sizeof *j);
	struct backup_info *i = &j->info;

	j->config = c;
	str_copy(i->cluster, sizeof i->cluster, c->cluster);
	str_copy(i->uuid, sizeof i->uuid, node_cluster_uuid(n));
	str_copy(i->node, sizeof i->node, node_name(n));
	str_copy(i->program, sizeof i->program, MHA_VERSION);
	str_copy(i->parts[0].name, sizeof i->parts[0].name, "config");
	str_copy(i->parts[1].name, sizeof i->parts[1].name, "mha");
	i->revision = revision;
	i->at_ms = clock_wall_ms();
	return j;
}

int backup_start(struct backup *b, const char *to, uint64_t revision, struct err *e)
{
	if (b->job != NULL)
		return err_set(e, ERR_REFUSED,
		               "a backup is already in progress: wait for it to finish (mha-shell store status)");
	if (b->is_valid != NULL && !b->is_valid(b->judge_arg))
		return err_set(e, ERR_REFUSED, "this node does not hold the leader lease: run the backup on the leader");

	AUTO(free_local) struct backup_job *j = job_new(b->config, b->node, revision);
	TRY(backup_job_place(j, to, e));
	b->job = j;
	j = NULL;
	b->start_ms = clock_now_ms();
	b->status = (struct backup_status){.state = BACKUP_RUNNING,
	                                   .phase = "reading",
	                                   .revision = revision,
	                                   .at_ms = b->job->info.at_ms};
	workers_queue(b->loop, &b->work, pin_cb, pinned_cb);
	return 0;
}

int backup_alone(const struct config *c, const struct node *n, const char *path, struct err *e)
{
	AUTO(free_local) struct backup_job *j = job_new(c, n, 0);

	TRY(backup_job_place(j, path, e));
	int rc = backup_job_prepare(j, e);
	if (rc == ERR_EXISTS)
		return e->code = ERR_INVAL;
	TRY(rc);
	TRY(backup_job_pin(j, node_engine(n), e));
	backup_job_run(j);
	*e = j->e;
	return (int)e->code;
}

/* --- life --- */

struct backup *backup_new(uv_loop_t *loop, const struct config *c, const struct node *n)
{
	struct backup *b = mem_alloc(sizeof *b);

	b->loop = loop;
	b->config = c;
	b->node = n;
	b->status.phase = "";
	b->work.data = b;
	uv_timer_init(loop, &b->limit);
	b->limit.data = b;
	return b;
}

void backup_close(struct backup *b, void (*done)(void *arg), void *arg)
{
	b->is_closing = true;
	b->done = done;
	b->done_arg = arg;
	if (b->job == NULL)
		close_all(b);
	else if (uv_is_active((uv_handle_t *)&b->limit))
		limit_cb(&b->limit);
}
