#include "drivers/mysql/replication/purge.h"

#include "core/base/try.h"
#include "drivers/common/log_space.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/expiry.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#define KEPT_BYTES       (UINT64_C(256) << 20) /* also on a disk that something else has filled */
#define MARIADB_EXPIRY_S 604800
#define MYSQL_EXPIRY_S   2592000
#define EXPIRE_AT_ONCE   16   /* files: commits may wait for a purge */
#define BACKUP_LOCKED    4085 /* MySQL's error */

static const char *path_at(const json_t *paths, size_t i)
{
	return json_string_value(json_array_get(paths, i));
}

static uint64_t bytes_at(const json_t *paths, size_t i)
{
	struct stat st;

	return stat(path_at(paths, i), &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* How many of the oldest files exceed the limit entirely. A busy server writes several between two rounds. */
static size_t count_excess(struct driver_ctx *ctx, const json_t *paths)
{
	uint64_t bytes = 0, limit;
	size_t count = 0;

	for (size_t i = 1; i < json_array_size(paths); i++)
		bytes += bytes_at(paths, i);
	if (bytes <= KEPT_BYTES)
		return 0;
	limit = MAX(KEPT_BYTES, log_space_limit(ctx, path_at(paths, 1), bytes));
	while (bytes > limit && count + 1 < json_array_size(paths)) {
		count++;
		bytes -= MIN(bytes, bytes_at(paths, count));
	}
	return count;
}

static int purge_to(struct driver_ctx *ctx, const char *path, struct err *e)
{
	char sql[PATH_MAX];
	struct err why = ERR_INIT;
	int rc;

	snprintf(sql, sizeof sql, "PURGE BINARY LOGS TO '%s'", strrchr(path, '/') + 1);
	rc = my_query(ctx, sql, MY_QUERY_MS, NULL, &why);
	if (rc == ERR_OK || (my_of(ctx)->conn != NULL && mysql_errno(my_of(ctx)->conn) == BACKUP_LOCKED))
		return ERR_OK;
	return err_set(e, why.code, "%s", why.text);
}

static int purge(struct driver_ctx *ctx, const json_t *paths, long long expiry_s, struct err *e)
{
	static bool is_announced;
	size_t expired = expiry_advance(ctx, paths, expiry_s), excess = count_excess(ctx, paths);
	bool is_ours;

	if (expired == 0 && excess == 0)
		return ERR_OK;
	TRY(expiry_is_ours(ctx, &is_ours, e));
	if (!is_ours)
		TRY(my_query_number(ctx, "SELECT @@global.binlog_expire_logs_seconds", &expiry_s, e));
	if (is_ours && expired > 0)
		return purge_to(ctx, path_at(paths, MIN(expired, EXPIRE_AT_ONCE)), e);
	if (excess == 0 || expiry_s != (my_of(ctx)->f->is_mariadb ? MARIADB_EXPIRY_S : MYSQL_EXPIRY_S))
		return ERR_OK;
	TRY(purge_to(ctx, path_at(paths, excess), e));
	if (!is_announced && !file_exists(path_at(paths, 0))) {
		is_announced = true;
		driver_note(ctx, ERR_REFUSED,
		            "the binary logs take more space than is free -> purging the oldest before they expire");
	}
	return ERR_OK;
}

int purge_logs(struct driver_ctx *ctx, struct err *e)
{
	json_auto_t *paths = json_array();
	AUTO(buf_done) struct buf list = {};
	long long expiry_s;
	char *save = NULL;

	TRY(binlog_list(ctx->inst->data_dir, "binlog", &list, e));
	for (char *path = text_first_line(&list, &save); path != NULL; path = strtok_r(NULL, "\n", &save))
		json_array_append_new(paths, json_string_nocheck(path));
	TRY(expiry_read(ctx, &expiry_s, e));
	return purge(ctx, paths, expiry_s, e);
}
