#include "store/backup/backup_extract.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "store/backup/backup_source.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int backup_extract_open(const char *path, struct backup_db *ret, struct err *e)
{
	AUTO(backup_db_close) struct backup_db d = {};
	struct backup_info info;

	TRY(backup_file_read(path, &info, e));
	TRY(backup_source_unpack(path, &info, 0, &d, e));
	TRY(backup_db_check(&d, e));
	*ret = d;
	d = (struct backup_db){};
	return ERR_OK;
}

static int write_and_rename(const struct backup_db *d, int fd, const char *from, const char *to, struct err *e)
{
	TRY(backup_file_put_source(d->source, fd, e));
	if (fsync(fd) != 0 || rename(from, to) != 0)
		return err_sys(e, errno, "could not write");
	return ERR_OK;
}

int backup_extract(const char *path, const char *output, struct err *e)
{
	AUTO(backup_db_close) struct backup_db d = {};
	char beside[PATH_MAX + 16];

	TRY(backup_extract_open(path, &d, e));
	snprintf(beside, sizeof beside, "%s.XXXXXX", output);

	AUTO(close_local) int fd = mkostemp(beside, O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "cannot create %s", output);
	if (write_and_rename(&d, fd, beside, output, e) != ERR_OK) {
		(void)unlink(beside);
		return err_wrap(e, "%s", output);
	}
	return save_sync_parent(output, e);
}
