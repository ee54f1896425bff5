#include "drivers/common/backup.h"

#include "core/base/file.h"
#include "core/base/try.h"
#include "drivers/common/failed_start.h"

#include <glob.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOG_TAIL 65536

char *backup_path(const char *dir, const char *name, char buf[PATH_MAX])
{
	if (snprintf(buf, PATH_MAX, "%s/%s", dir, name) >= PATH_MAX)
		buf[0] = '\0';
	return buf;
}

char *backup_batch_dir(const struct backup_recovery *r, size_t index, char buf[PATH_MAX])
{
	char name[32];

	snprintf(name, sizeof name, "logs/%zu", index);
	return backup_path(r->work_dir, name, buf);
}

int backup_fetch_batch(const struct backup_recovery *r, size_t index, char ret_dir[PATH_MAX], struct err *e)
{
	char path[PATH_MAX];
	int rc;

	TRY(file_make_dirs(backup_batch_dir(r, index, ret_dir), 0700, e));
	do
		rc = r->logs->fetch(r->logs, index, path, e);
	while (rc == ERR_OK);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

int backup_move_entry(const char *path, const char *name, const void *dir, struct err *e)
{
	return file_move_into(path, dir, name, e);
}

static int add_size(const char *path, const char *, const void *arg, struct err *)
{
	int64_t *const *sum = arg;
	struct stat st;

	if (stat(path, &st) == 0)
		**sum += st.st_size;
	return ERR_OK;
}

int64_t backup_files_bytes(const struct backup_files *files)
{
	char name[NAME_MAX + 1], path[PATH_MAX];
	int64_t bytes = 0, *sum = &bytes;

	if (files->names.len == 0)
		return file_each_entry(files->dir, add_size, &sum, NULL) == ERR_OK ? bytes : 0;
	for (const char *at = files->names.data; *at != '\0'; at += strcspn(at, "\n") + 1) {
		snprintf(name, sizeof name, "%.*s", (int)strcspn(at, "\n"), at);
		add_size(backup_path(files->dir, name, path), name, &sum, NULL);
	}
	return bytes;
}

static int remove_staged(const char *path, const char *name, const void *prefix, struct err *)
{
	if (strncmp(name, prefix, strlen(prefix)) == 0)
		unlink(path);
	return ERR_OK;
}

void backup_files_unstage(const struct backup_files *files)
{
	if (files->staged_prefix != NULL)
		(void)!file_each_entry(files->dir, remove_staged, files->staged_prefix, NULL);
}

void backup_files_done(struct backup_files *files)
{
	backup_files_unstage(files);
	if (files->stream_pid != 0) {
		kill(files->stream_pid, SIGKILL);
		waitpid(files->stream_pid, NULL, 0);
	}
	if (files->stream_fd != 0)
		close(files->stream_fd);
	buf_done(&files->names);
	buf_done(&files->from);
	buf_done(&files->to);
	buf_done(&files->barrier);
}

int backup_each_match(const char *dir, const char *pattern, file_entry_fn *fn, const void *arg, struct err *e)
{
	AUTO(buf_done) struct buf full = {};
	AUTO(globfree) glob_t found = {};

	for (const char *at = dir; *at != '\0'; at++)
		buf_printf(&full, "%s%c", strchr("\\*?[{", *at) != NULL ? "\\" : "", *at);
	buf_printf(&full, "/%s", pattern);
	int result = glob(full.data, GLOB_BRACE, NULL, &found);
	if (result != 0 && result != GLOB_NOMATCH)
		return err_set(e, ERR_IO, "could not list the files in \"%s\"", dir);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		char *path = found.gl_pathv[i], *slash = strrchr(path, '/');

		if (slash[1] == '\0') /* the pattern selects directories */
			*slash = '\0';
		TRY(fn(path, basename(path), arg, e));
	}
	return ERR_OK;
}

int backup_remove_entry(const char *path, const char *, const void *, struct err *e)
{
	return unlink(path) == 0 ? ERR_OK : file_remove_tree(path, true, e);
}

int backup_refuse_link(const char *path, const char *name, const void *, struct err *e)
{
	char target[PATH_MAX] = "";

	if (readlink(path, target, sizeof target - 1) < 0)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "\"%s\" is only a symbolic link to \"%s\"", name, target);
}

void backup_warn(struct backup_outcome *outcome, const char *format, ...)
{
	char text[sizeof outcome->warning];
	AUTO(buf_done) struct buf all = {};
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	if (outcome->warning[0] != '\0')
		buf_printf(&all, "%s; ", outcome->warning);
	buf_puts(&all, text);
	STR_COPY(outcome->warning, all.data);
}

int backup_explain_exit(const char *log_path, struct err *e)
{
	const char *cause = NULL;
	AUTO(buf_done) struct buf log = {};

	if (file_read_tail(log_path, LOG_TAIL, &log, NULL) == ERR_OK && log.len > 0)
		cause = failed_start_cause(log.data);
	if (cause == NULL)
		cause = "it logged no error";
	return err_set(e, ERR_IO, "the temporary server exited: %.*s", (int)strcspn(cause, "\n"), cause);
}
