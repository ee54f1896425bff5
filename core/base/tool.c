#include "core/base/tool.h"

#include "core/base/clock.h"
#include "core/base/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define OUTPUT_MAX (256 * 1024)
#define EXIT_MS    2000

/* A memory file: a pipe would have to be fed while the tool runs. */
static int open_input(const char *input, int *ret_fd, struct err *e)
{
	size_t len = strlen(input);
	int fd = memfd_create("input", MFD_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "memfd_create");
	if (write(fd, input, len) != (ssize_t)len || lseek(fd, 0, SEEK_SET) != 0) {
		int rc = err_sys(e, errno, "could not prepare the input of a command");

		close(fd);
		return rc;
	}
	*ret_fd = fd;
	return ERR_OK;
}

static int start(const struct tool *t, int out_fd, struct spawned *ret, struct err *e)
{
	struct spawn_opts o = SPAWN_INIT;
	int rc = ERR_OK;

	o.argv = t->argv;
	o.cwd = "/"; /* never the data directory: its processes are known by that */
	o.stdout_fd = o.stderr_fd = out_fd;
	o.parent_death_signal = SIGKILL;
	o.ambient_caps = t->ambient_caps;
	o.new_session = t->is_session;
	if (t->stdin_fd != 0)
		o.stdin_fd = t->stdin_fd;
	else if (t->input != NULL)
		rc = open_input(t->input, &o.stdin_fd, e);
	if (t->is_stdout_dropped)
		o.stdout_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
	else if (t->stdout_fd != 0)
		o.stdout_fd = t->stdout_fd;
	if (o.stdout_fd < 0)
		rc = err_sys(e, errno, "open /dev/null");
	if (rc == ERR_OK)
		rc = spawn_start(&o, ret, e);
	if (t->is_stdout_dropped && o.stdout_fd >= 0)
		close(o.stdout_fd);
	if (t->stdin_fd == 0 && o.stdin_fd >= 0)
		close(o.stdin_fd);
	return rc;
}

static bool has_said_enough(const struct tool *t, const struct buf *out)
{
	return t->stop_at != NULL && out->len > 0 && strstr(out->data, t->stop_at) != NULL;
}

/* Reads until the tool has ended or until_ms. The end is the pidfd's: something the tool left behind may hold the pipe open. */
static bool collect(const struct tool *t, int fd, const struct spawned *proc, int64_t until_ms, struct buf *out)
{
	size_t max = t->output_max != 0 ? t->output_max : OUTPUT_MAX;
	struct pollfd p[2] = {{fd, POLLIN, 0}, {proc->pidfd, POLLIN, 0}};
	char chunk[4096];
	bool has_ended = false, is_interrupted = false;
	ssize_t n = 1;

	while (!has_ended && !has_said_enough(t, out)) {
		int64_t left = until_ms - clock_now_ms();

		if (left <= 0)
			return false;
		if (poll(p, 2, left > 1000 ? 1000 : (int)left) < 0 && errno != EINTR)
			return false;
		has_ended = (p[1].revents & POLLIN) != 0;
		while ((n = read(fd, chunk, sizeof chunk)) > 0)
			if (out->len < max)
				buf_add(out, chunk, (size_t)n);
		if (n == 0)
			p[0].fd = -1;
		if (!is_interrupted && t->should_interrupt != NULL && t->should_interrupt(t->arg, out)) {
			is_interrupted = true;
			kill(proc->pid, SIGINT);
			until_ms = clock_now_ms() + EXIT_MS;
		}
	}
	return true;
}

static const char *last_line(struct buf *b)
{
	char *nl;

	while (b->len > 0 && (b->data[b->len - 1] == '\n' || b->data[b->len - 1] == ' '))
		b->data[--b->len] = '\0';
	if (b->len == 0)
		return "no output";
	nl = strrchr(b->data, '\n');
	return nl != NULL ? nl + 1 : b->data;
}

/* The first line that says error: what follows it is hints and details. */
static const char *telling_line(struct buf *b)
{
	static const char *const marks[] = {"FATAL:", "PANIC:", "error:", "ERROR:", "[ERROR]"};
	const char *last = last_line(b);
	char *at = NULL;
	size_t i;

	for (i = 0; b->len > 0 && at == NULL && i < sizeof marks / sizeof marks[0]; i++)
		at = strstr(b->data, marks[i]);
	if (at == NULL)
		return last;
	at[strcspn(at, "\n")] = '\0';
	return at;
}

int tool_run(const struct tool *t, struct buf *out, struct err *e)
{
	int64_t until_ms = clock_now_ms() + t->limit_ms;
	struct buf own = {0}, *b = out != NULL ? out : &own;
	struct spawned proc;
	char how[48];
	int fds[2], rc, status = 0;

	if (t->ret_status != NULL)
		*t->ret_status = -1;
	if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) != 0)
		return err_sys(e, errno, "pipe");
	fcntl(fds[1], F_SETFL, 0);
	rc = start(t, fds[1], &proc, e);
	close(fds[1]);
	if (rc != ERR_OK) {
		close(fds[0]);
		return rc;
	}
	if (!collect(t, fds[0], &proc, until_ms, b)) {
		kill(proc.pid, SIGKILL);
		rc = err_set(e, ERR_TIMEOUT, "%s timed out after %d ms", t->name != NULL ? t->name : t->argv[0], t->limit_ms);
	}
	if (has_said_enough(t, b))
		kill(proc.pid, SIGKILL);
	if (t->is_session)
		kill(-proc.pid, SIGKILL); /* before it is reaped: the number is still its own */
	waitpid(proc.pid, &status, 0);
	close(proc.pidfd);
	close(fds[0]);
	if (rc == ERR_OK && t->ret_status != NULL && !has_said_enough(t, b))
		*t->ret_status = status;
	if (rc == ERR_OK && status != 0 && !has_said_enough(t, b))
		rc = err_set(e, ERR_IO, "%s: %s: %.300s", t->name != NULL ? t->name : t->argv[0],
		             spawn_describe_status(status, how), t->name != NULL ? last_line(b) : telling_line(b));
	buf_done(&own);
	return rc;
}
