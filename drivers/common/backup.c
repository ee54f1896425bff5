#include "drivers/common/backup.h"

#include "core/base/file.h"
#include "drivers/common/failed_start.h"

#include <stdio.h>
#include <string.h>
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
	int rc = file_make_dirs(backup_batch_dir(r, index, ret_dir), 0700, e);

	while (rc == ERR_OK && r->logs != NULL)
		rc = r->logs->fetch(r->logs, index, path, e);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

int backup_move_entry(const char *path, const char *name, const void *dir, struct err *e)
{
	return file_move_into(path, dir, name, e);
}

static int remove_staged(const char *path, const char *name, const void *prefix, struct err *e)
{
	(void)e;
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
	buf_done(&files->names);
	buf_done(&files->from);
	buf_done(&files->to);
}

int backup_explain_exit(const char *log_path, struct err *e)
{
	const char *cause = NULL;
	struct buf log = {0};

	if (file_read_tail(log_path, LOG_TAIL, &log, NULL) == ERR_OK && log.len > 0)
		cause = failed_start_cause(log.data);
	if (cause == NULL)
		cause = "it logged no error";
	err_set(e, ERR_IO, "the scratch server exited: %.*s", (int)strcspn(cause, "\n"), cause);
	buf_done(&log);
	return ERR_IO;
}
