#include "drivers/common/backup.h"

#include <stdio.h>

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

void backup_files_done(struct backup_files *files)
{
	buf_done(&files->names);
	buf_done(&files->from);
	buf_done(&files->to);
}
