#include "store/backup/backup_extract.h"

#include "core/base/save.h"
#include "store/backup/backup_source.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int backup_extract_open(const char *path, struct backup_db *ret, struct err *e)
{
	struct backup_info info;
	struct backup_db d;
	int rc = backup_file_read(path, &info, e);

	if (rc == 0)
		rc = backup_source_unpack(path, &info, 0, &d, e);
	if (rc != 0)
		return rc;
	rc = backup_db_check(&d, e);
	if (rc != 0) {
		backup_db_close(&d);
		return rc;
	}
	*ret = d;
	return 0;
}

static int save_database(const struct backup_db *d, const char *output, struct err *e)
{
	char beside[PATH_MAX + 16];
	int fd, rc;

	snprintf(beside, sizeof beside, "%s.XXXXXX", output);
	fd = mkostemp(beside, O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "cannot create %s", output);
	rc = backup_file_put_source(d->source, fd, e);
	if (rc == 0 && (fsync(fd) != 0 || rename(beside, output) != 0))
		rc = err_sys(e, errno, "could not write");
	close(fd);
	if (rc == 0)
		return save_sync_parent(output, e);
	(void)unlink(beside);
	return err_wrap(e, "%s", output);
}

int backup_extract(const char *path, const char *output, struct err *e)
{
	struct backup_db d;
	int rc = backup_extract_open(path, &d, e);

	if (rc != 0)
		return rc;
	rc = save_database(&d, output, e);
	backup_db_close(&d);
	return rc;
}
