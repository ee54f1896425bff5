#include "store/backup/backup_extract.h"

#include "core/base/save.h"
#include "store/backup/backup_file.h"

int backup_extract_open(const char *path, struct backup_db *ret, size_t *ret_bytes, struct err *e)
{
	struct backup_info info;
	struct backup_db d;
	void *data;
	int rc = backup_file_read(path, &info, e);

	if (rc == 0)
		rc = backup_file_read_part(path, &info, 0, &data, e);
	if (rc == 0)
		rc = backup_db_open(data, info.parts[0].bytes, &d, e); /* which takes it out of WAL mode */
	if (rc != 0)
		return rc;
	rc = backup_db_check(&d, e);
	if (rc != 0) {
		backup_db_close(&d);
		return rc;
	}
	*ret = d;
	*ret_bytes = info.parts[0].bytes;
	return 0;
}

int backup_extract(const char *path, const char *output, struct err *e)
{
	struct backup_db d;
	size_t bytes;
	int rc = backup_extract_open(path, &d, &bytes, e);

	if (rc != 0)
		return rc;
	rc = save_file(output, d.data, bytes, 0600, e);
	backup_db_close(&d);
	return rc;
}
