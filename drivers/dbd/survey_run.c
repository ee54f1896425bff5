#include "drivers/dbd/survey_run.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/check/survey.h"
#include "drivers/dbd/registry.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REWRITTEN "@(postgresql.auto.conf|pg_hba.conf|postmaster.opts|auto.cnf|mysqld-auto.cnf|mha.@(id|history|incomplete))"
#define FILE_MAX_BYTES (16 << 20)

static bool read_proc(pid_t pid, const char *name, struct buf *out)
{
	char chunk[PATH_MAX];
	ssize_t n;

	snprintf(chunk, sizeof chunk, "/proc/%d/%s", (int)pid, name);
	AUTO(close_local) int fd = open(chunk, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	while ((n = read(fd, chunk, sizeof chunk)) > 0)
		buf_add(out, chunk, (size_t)n);
	return n == 0;
}

static int read_process(const struct driver_ctx *ctx, const json_t *variables, struct survey *s, struct err *e)
{
	char real[PATH_MAX];

	s->pid = procs_find_main(procs_real_dir(ctx->inst->data_dir, real), ctx->driver->program);
	if (s->pid == 0)
		s->pid = procs_find_locker(real, NULL);
	if (s->pid != 0 && !read_proc(s->pid, "cmdline", &s->arguments))
		return err_set(e, ERR_REFUSED, "a process that is not visible here is using it: stop that process");
	if (s->pid == 0 || !read_proc(s->pid, "environ", &s->variables)) {
		survey_add(s, s->differences, "the server is %s, so anything that a start script gives it is not carried over",
		           s->pid == 0 ? "not running" : "hidden in /proc");
		for (size_t i = 0; i < json_array_size(variables); i++) {
			const json_t *variable = json_array_get(variables, i);

			if (json_is_string(variable))
				buf_add(&s->variables, json_string_value(variable), json_string_length(variable) + 1);
		}
	}
	for (const char *v = NULL; (v = survey_next(&s->variables, v)) != NULL;)
		survey_add_variable(s, v);
	return ERR_OK;
}

static int become_owner(const char *user, struct err *e)
{
	const struct passwd *pw = user != NULL ? getpwnam(user) : NULL;

	if (pw == NULL)
		return err_set(e, ERR_NOTFOUND, "the server's OS user does not exist");
	if (setenv("HOME", pw->pw_dir, 1) != 0 || chdir("/") != 0 || initgroups(user, pw->pw_gid) != 0 ||
	    setgid(pw->pw_gid) != 0 || setresuid(pw->pw_uid, pw->pw_uid, (uid_t)-1) != 0)
		return err_sys(e, errno, "could not switch to the OS user \"%s\"", user);
	return ERR_OK;
}

/* The small files that a managed server of some engine rewrites or removes, and the markers of an earlier group. `mhad init`
 * keeps the original of each file in the survey, and restores it after a failure. */
static int add_rewritten_file(const char *path, const char *name, const void *arg, struct err *)
{
	struct survey *s = *(struct survey *const *)arg;
	AUTO(buf_done) struct buf content = {};

	if (fnmatch(REWRITTEN, name, FNM_EXTMATCH) == 0 && json_object_get(s->files, name) == NULL &&
	    file_read_tail(path, FILE_MAX_BYTES, &content, NULL) == ERR_OK && content.len < FILE_MAX_BYTES)
		survey_add_file(s, name, &content);
	return ERR_OK;
}

static int ask_driver(struct driver_ctx *ctx, struct survey *s, struct err *e)
{
	TRY(driver_open(ctx, e));
	int rc = ctx->driver->survey(ctx, s, e);

	ctx->driver->close(ctx);
	TRY(rc);
	return file_each_entry(ctx->inst->data_dir, add_rewritten_file, (const void *)&s, e);
}

static int answer(struct config *cfg, const json_t *request, json_t **ret, struct err *e)
{
	struct driver_ctx ctx = {.cfg = cfg, .inst = cfg->instances, .obj = "survey"};

	if (cfg->instances_count != 1 || (ctx.driver = driver_find(ctx.inst->engine)) == NULL || ctx.driver->survey == NULL)
		return err_set(e, ERR_INVAL, "the request must have one instance of an engine that can be adopted");
	AUTO(survey_done) struct survey s = {};

	survey_init(&s);
	s.to_restore = json_object_get(request, "statements");
	s.port = ctx.inst->port;
	if (!json_is_true(json_object_get(request, "has_port")))
		cfg->instances->port = 0;
	TRY(read_process(&ctx, json_object_get(request, "variables"), &s, e));
	TRY(become_owner(ctx.inst->os_user, e));
	if (access(ctx.inst->data_dir, R_OK | W_OK | X_OK) != 0)
		return err_sys(e, errno, "the OS user \"%s\" cannot use it", ctx.inst->os_user);

	/* The driver's checks write their files to a temporary state directory. */
	STR_COPY(ctx.state_dir, "/tmp/mha-survey-XXXXXX");
	if (mkdtemp(ctx.state_dir) == NULL)
		return err_sys(e, errno, "could not create a directory in /tmp");
	snprintf(ctx.socket_dir, sizeof ctx.socket_dir, "%s/%s", cfg->run_dir, ctx.inst->group);
	peer_list_from_config(cfg, &ctx.peers);
	int rc = ask_driver(&ctx, &s, e);

	(void)!file_remove_tree(ctx.state_dir, true, NULL);
	TRY(rc);
	*ret = json_pack("{s:i,s:i,s:i,s:O,s:O,s:O,s:O,s:O,s:O,s:O,s:O,s:O*}", "pid", s.pid, "stop_signal",
	                 ctx.driver->fast_signal, "port", s.port, "settings", s.settings, "hba", s.hba, "environment",
	                 s.environment, "required_paths", s.required_paths, "differences", s.differences, "files", s.files,
	                 "statements", s.statements, "listen", s.listen, "logins", s.logins);
	return ERR_OK;
}

static int parse_and_answer(const json_t *request, json_t **ret, struct err *e)
{
	struct config *cfg;

	TRY(config_parse(object_text(request, "config"), "node.yaml", &cfg, e));
	int rc = answer(cfg, request, ret, e);

	config_free(cfg);
	return rc;
}

int survey_run(const char *path)
{
	AUTO(close_local) int fd = open(path, O_RDWR | O_CLOEXEC);
	json_auto_t *request = json_loadfd(fd, 0, NULL), *reply = NULL;
	struct err e = ERR_INIT;

	if (request == NULL) {
		fprintf(stderr, "mha-dbd: could not read a request from %s\n", path);
		return 2;
	}
	if (parse_and_answer(request, &reply, &e) != ERR_OK) {
		AUTO(free_local) char *text = str_utf8(e.text);

		reply = json_pack("{s:s}", "error", text);
	}
	return json_dumpfd(reply, fd, JSON_COMPACT) != 0;
}
