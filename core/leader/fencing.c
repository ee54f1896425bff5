/* The fence command: key=value lines on its standard input, exit 0 when the other host is off. One run per host at a time,
 * whichever controller of this process asked for it; nothing here waits. */
#include "core/leader/fencing.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/spawn.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/node/notes.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define TAIL_SIZE 512

struct fence_run {
	bool is_running, is_killed;
	struct spawned proc;
	int out_fd;
	int64_t since_ms;
};

static struct fence_run runs[MAX_NODES];

static void end_run(struct fence_run *r)
{
	close(r->proc.pidfd);
	close(r->out_fd);
	memset(r, 0, sizeof *r);
}

void fencing_stop(void)
{
	int i;

	for (i = 0; i < MAX_NODES; i++) {
		if (!runs[i].is_running)
			continue;
		kill(-runs[i].proc.pid, SIGKILL);
		end_run(&runs[i]);
	}
}

/* This host does not end itself: its guard does that. */
enum fence_mode fencing_mode(int node)
{
	const struct config_fence *f = &this_node->config->fence;

	if (f->command == NULL || node == this_node->self)
		return FENCE_NONE;
	return f->mode;
}

static bool add_options(struct buf *b, char *const *options, unsigned count)
{
	bool has_plug = false;
	unsigned i;

	for (i = 0; i < count; i++) {
		buf_printf(b, "%s\n", options[i]);
		has_plug = has_plug || strncmp(options[i], "plug=", 5) == 0;
	}
	return has_plug;
}

static void write_input(const char *name, struct buf *b)
{
	const struct config_fence *f = &this_node->config->fence;
	bool has_plug;
	unsigned i;

	buf_puts(b, "action=off\n");
	has_plug = add_options(b, f->options, f->options_count);
	for (i = 0; i < f->nodes_count; i++)
		if (strcmp(f->nodes[i].node, name) == 0)
			has_plug = add_options(b, f->nodes[i].options, f->nodes[i].options_count) || has_plug;
	if (!has_plug)
		buf_printf(b, "plug=%s\n", name);
}

static int start(const char *name, struct fence_run *r, struct err *e)
{
	const char *argv[] = {this_node->config->fence.command, NULL};
	struct spawn_opts o = SPAWN_INIT;
	AUTO(buf_done) struct buf b = {};
	AUTO(close_local) int in = memfd_create("fence", MFD_CLOEXEC);
	AUTO(close_local) int out = memfd_create("fence", MFD_CLOEXEC);

	write_input(name, &b);
	if (in < 0 || out < 0 || write(in, b.data, b.len) != (ssize_t)b.len || lseek(in, 0, SEEK_SET) != 0)
		return err_sys(e, errno, "could not prepare the input of the fence command");
	o.argv = argv;
	o.cwd = "/";
	o.stdin_fd = in;
	o.stdout_fd = o.stderr_fd = out;
	o.new_session = true;
	TRY(spawn_start(&o, &r->proc, e));
	r->out_fd = out;
	out = -1;
	return ERR_OK;
}

/* error "": the host is off. */
static void tell(int node, int64_t took_ms, const char *error)
{
	struct event e = {.type = EVENT_FENCED, .now_ms = clock_now_ms()};
	char note[NOTE_SIZE];

	snprintf(note, sizeof note, "fence command for node %s, after %.1f s: %s", node_name(node), (double)took_ms / 1000,
	         error[0] == '\0' ? "the host is powered off" : error);
	if (error[0] == '\0')
		log_info("fence", "%s", note);
	else
		log_warn("fence", "%s", note);
	notes_say(note, error[0] != '\0');
	e.u.fenced.node = node;
	e.u.fenced.error = error;
	leader_step(&e);
}

void fencing_begin(int node)
{
	struct fence_run *r = &runs[node];
	struct err e = ERR_INIT;

	if (r->is_running)
		return; /* for a controller before: its end counts for this one as well */
	log_warn("fence", "fencing the host of node %s: %s", node_name(node), this_node->config->fence.command);
	r->since_ms = clock_now_ms();
	r->is_running = true;
	if (start(node_name(node), r, &e) == ERR_OK)
		return;
	log_error("fence", "%s", e.text);
	r->proc.pid = 0; /* told by the next tick, never from inside a step */
}

static const char *last_line(int fd, char buf[TAIL_SIZE])
{
	off_t size = lseek(fd, 0, SEEK_END), from = size > TAIL_SIZE - 1 ? size - (TAIL_SIZE - 1) : 0;
	ssize_t n = pread(fd, buf, TAIL_SIZE - 1, from);
	char *nl;

	n = n < 0 ? 0 : n;
	while (n > 0 && buf[n - 1] == '\n')
		n--;
	buf[n] = '\0';
	nl = strrchr(buf, '\n');
	return nl != NULL ? nl + 1 : buf;
}

static void look(int node, struct fence_run *r, int64_t now)
{
	int64_t took_ms = now - r->since_ms, limit_ms = (int64_t)this_node->config->fence.limit_s * 1000;
	char tail[TAIL_SIZE], how[48], error[128] = "";
	int status = 0;

	if (r->proc.pid == 0) {
		memset(r, 0, sizeof *r);
		tell(node, took_ms, "could not be started, see the log");
		return;
	}
	if (waitpid(r->proc.pid, &status, WNOHANG) != r->proc.pid) {
		if (took_ms >= limit_ms && !r->is_killed)
			r->is_killed = kill(-r->proc.pid, SIGKILL) == 0;
		return;
	}
	if (r->is_killed)
		snprintf(error, sizeof error, "timed out after %u s", this_node->config->fence.limit_s);
	else if (status != 0)
		snprintf(error, sizeof error, "%s: %.80s", spawn_describe_status(status, how), last_line(r->out_fd, tail));
	end_run(r);
	tell(node, took_ms, error);
}

void fencing_tick(void)
{
	int64_t now = clock_now_ms();
	int i;

	for (i = 0; i < MAX_NODES; i++)
		if (runs[i].is_running)
			look(i, &runs[i], now);
}
