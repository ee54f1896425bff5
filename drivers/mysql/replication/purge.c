#include "drivers/mysql/replication/purge.h"

#include "drivers/common/log_space.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/server/connect.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#define KEPT_BYTES       (UINT64_C(256) << 20) /* also on a disk that something else has filled */
#define MARIADB_EXPIRY_S 604800
#define MYSQL_EXPIRY_S   2592000

static int purge(struct driver_ctx *ctx, const char *oldest, const char *next, struct err *e)
{
	static bool is_announced;
	char sql[PATH_MAX];
	long long expiry_s = 0;
	int rc = my_query_number(ctx, "SELECT @@global.binlog_expire_logs_seconds", &expiry_s, e);

	if (rc != ERR_OK || expiry_s != (my_of(ctx)->f->is_mariadb ? MARIADB_EXPIRY_S : MYSQL_EXPIRY_S))
		return rc;
	snprintf(sql, sizeof sql, "PURGE BINARY LOGS TO '%s'", strrchr(next, '/') + 1);
	rc = my_query(ctx, sql, MY_QUERY_MS, NULL, e);
	if (rc == ERR_OK && !is_announced && !file_exists(oldest)) {
		is_announced = true;
		driver_note(ctx, ERR_REFUSED,
		            "the binary logs take more space than is free -> purging the oldest before they expire");
	}
	return rc;
}

/* A busy server writes several files between two rounds. The paths follow each other in memory. */
static const char *first_kept(const char *path, const char *last, uint64_t excess_bytes)
{
	struct stat st;

	while (path < last && stat(path, &st) == 0 && (uint64_t)st.st_size < excess_bytes) {
		excess_bytes -= (uint64_t)st.st_size;
		path += strlen(path) + 1;
	}
	return path;
}

int purge_for_space(struct driver_ctx *ctx, struct err *e)
{
	const char *oldest, *next = NULL, *last = NULL, *path;
	struct buf paths = {0};
	uint64_t bytes = 0; /* that would remain */
	char *save = NULL;
	struct stat st;
	int rc = binlog_list(ctx->inst->data_dir, "binlog", &paths, e);

	oldest = text_first_line(&paths, &save);
	while (oldest != NULL && (path = strtok_r(NULL, "\n", &save)) != NULL) {
		if (next == NULL)
			next = path;
		last = path;
		if (stat(path, &st) == 0)
			bytes += (uint64_t)st.st_size;
	}
	if (rc == ERR_OK && bytes > KEPT_BYTES) {
		uint64_t limit = MAX(KEPT_BYTES, log_space_limit(ctx, next, bytes));

		if (bytes > limit)
			rc = purge(ctx, oldest, first_kept(next, last, bytes - limit), e);
	}
	buf_done(&paths);
	return rc;
}
