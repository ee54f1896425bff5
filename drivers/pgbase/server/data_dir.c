/* The files and markers that say what state a data directory is in. */
#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/common/own_logs.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/host/swap.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define SOCKET_LINE  5
#define PID_FILE_MAX 4096
#define LOG_TAIL     8192

/* The links to temporary files may lead to a directory that others use too. */
const char *const pg_linked_dirs[] = {PG_DATA_ENTRY,
                                      PG_DATA_ENTRY "/!(pgsql_tmp)",
                                      PG_DATA_ENTRY "/*/*",
                                      PG_DATA_ENTRY "/*/*/!(pgsql_tmp)",
                                      PG_DATA_ENTRY "/*/*/*/*",
                                      NULL};

char *pg_data_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%s/%s", ctx->inst->data_dir, name);
	return buf;
}

bool pg_data_has(const struct driver_ctx *ctx, const char *name)
{
	char path[DRIVER_PATH_SIZE];

	return file_exists(pg_data_path(ctx, name, path));
}

bool pg_has_cluster(const struct driver_ctx *ctx)
{
	return pg_data_has(ctx, "global/pg_control");
}

bool pg_has_remains(const struct driver_ctx *ctx)
{
	return pg_data_has(ctx, "PG_VERSION") || errno != ENOENT || pg_data_has(ctx, "global") || errno != ENOENT;
}

int pg_mark_standby(const char *data_dir, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	snprintf(path, sizeof path, "%s/recovery.signal", data_dir);
	TRY(file_remove(path, e));
	snprintf(path, sizeof path, "%s/standby.signal", data_dir);
	if (file_exists(path))
		return save_sync_parent(path, e);
	return file_write(path, "", 0, e);
}

/* The marker in the data directory covers a state directory that was restored without it. */
const char *pg_interrupted(const struct driver_ctx *ctx)
{
	static const char *const markers[][2] = {{PG_REWINDING, "a rewind"},
	                                         {PG_REBUILDING, "a reinitialization"},
	                                         {PG_CREATING, "the creation of the database"}};
	char path[DRIVER_PATH_SIZE];
	size_t i;

	for (i = 0; i < countof(markers); i++)
		if (file_exists(driver_path(ctx, markers[i][0], path)))
			return markers[i][1];
	return pg_data_has(ctx, SWAP_INCOMPLETE) ? "a rewind or reinitialization" : NULL;
}

int pg_check_whole(const struct driver_ctx *ctx, struct err *e)
{
	const char *interrupted = pg_interrupted(ctx);

	if (interrupted != NULL)
		return err_set(e, ERR_REFUSED, "%s was interrupted and left \"%s\" unusable: reinitialize this instance",
		               interrupted, ctx->inst->data_dir);
	if (!pg_has_cluster(ctx))
		return err_set(e, ERR_REFUSED, "\"%s\" contains no database: create or reinitialize this instance",
		               ctx->inst->data_dir);
	return ERR_OK;
}

/* Where process numbers are small and reused (containers), the number in a dead server's postmaster.pid may belong to somebody
 * else and PostgreSQL would refuse to start. Whether a server runs here is known better: by the working directories of all
 * processes. */
int pg_remove_stale_pid_file(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], real[PATH_MAX];

	if (procs_find_main(procs_real_dir(ctx->inst->data_dir, real), "postgres") != 0)
		return ERR_OK;
	return file_remove(pg_data_path(ctx, "postmaster.pid", path), e);
}

char *pg_server_log_path(const struct driver_ctx *ctx, char *buf)
{
	char name[DRIVER_PATH_SIZE] = "", collected[DRIVER_PATH_SIZE];
	struct stat ours, theirs;
	AUTO(buf_done) struct buf list = {};

	if (file_read_tail(pg_data_path(ctx, "current_logfiles", buf), LOG_TAIL, &list, NULL) == ERR_OK && list.len > 0)
		(void)!sscanf(list.data, "stderr %255[^\n]", name);
	if (name[0] == '/')
		STR_COPY(collected, name);
	else
		pg_data_path(ctx, name, collected);
	if (stat(driver_path(ctx, PG_LOG, buf), &ours) == 0 && name[0] != '\0' && stat(collected, &theirs) == 0 &&
	    theirs.st_mtime >= ours.st_mtime)
		str_copy(buf, DRIVER_PATH_SIZE, collected);
	return buf;
}

/* The collector has one file open for each log_destination. Removing one would free nothing, and lose its later lines. */
static void add_open_logs(const struct driver_ctx *ctx, struct buf *list)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(fclose_local) FILE *current = fopen(pg_data_path(ctx, "current_logfiles", path), "re");

	if (current == NULL)
		return;
	while (fscanf(current, "%*s %255[^\n]", path) == 1) {
		char *slash = strrchr(path, '/');

		if (slash == NULL)
			continue;
		*slash = '\0';
		own_logs_add(ctx, list, OWN_LOG_SINGLE, path, slash + 1);
	}
}

/* The files of a log_filename such as "server_log.%a". Not directly in the data directory, where "pg_%a" matches too much. */
static void add_named_logs(const struct driver_ctx *ctx, struct buf *list, enum own_log_kind kind, const char *dir,
                           const char *name)
{
	char version[PATH_MAX];
	AUTO(buf_done) struct buf pattern = {};

	snprintf(version, sizeof version, "%s/%s/PG_VERSION", dir[0] == '/' ? "" : ctx->inst->data_dir, dir);
	if (name == NULL || !isalpha((unsigned char)name[0]) || strchr(name, '/') != NULL || file_exists(version))
		return;
	for (; *name != '\0'; name++) {
		if (name[0] == '%' && name[1] != '\0') {
			buf_puts(&pattern, "*");
			name++;
		} else {
			buf_printf(&pattern, "\\%c", *name);
		}
	}
	buf_puts(&pattern, "?(.old)");
	own_logs_add(ctx, list, kind, dir, pattern.data);
}

/* The default directories count too: they keep their files after a setting has changed. */
void pg_list_own_logs(const struct driver_ctx *ctx, struct buf *list)
{
	static const char logs[] = "@(*.log|*.log.*|*.@(csv|json)?(.old)|postgresql-*)", audit[] = "@(*_adt*|index_table*)";
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	enum own_log_kind kind = OWN_LOG_SERIES;

	own_logs_add(ctx, list, OWN_LOG_AUDIT, "pg_audit", audit);
	if (pg_conf_get(&conf, "audit_directory") != NULL)
		own_logs_add(ctx, list, OWN_LOG_AUDIT, pg_conf_get(&conf, "audit_directory"), audit);
	const char *libraries = pg_conf_get(&conf, "shared_preload_libraries");
	if (libraries != NULL && strstr(libraries, "pgaudit") != NULL) /* it writes to the ordinary log */
		kind = OWN_LOG_AUDIT;
	else
		add_open_logs(ctx, list);
	own_logs_add(ctx, list, kind, "log", logs);
	own_logs_add(ctx, list, kind, "pg_log", logs);
	const char *dir = pg_conf_get(&conf, "log_directory");
	if (dir == NULL)
		dir = "log";
	own_logs_add(ctx, list, kind, dir, logs);
	add_named_logs(ctx, list, kind, dir, pg_conf_get(&conf, "log_filename"));
}

/* A server that mha-dbd has never started has its socket elsewhere: its own file says where. */
void pg_use_own_socket(struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	const char *at;
	int line;

	snprintf(path, sizeof path, "%s/postmaster.pid", ctx->inst->data_dir);
	if (ctx->server_pid != 0 && file_read_tail(path, PID_FILE_MAX, &text, NULL) == ERR_OK && text.data != NULL) {
		for (at = text.data, line = 1; at != NULL && line < SOCKET_LINE; line++)
			at = (at = strchr(at, '\n')) != NULL ? at + 1 : NULL;
		if (at != NULL && *at == '/')
			snprintf(ctx->socket_dir, sizeof ctx->socket_dir, "%.*s", (int)strcspn(at, "\n"), at);
	}
}

int pg_set_aside_unfinished(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	if (pg_has_cluster(ctx))
		return set_aside_data_dir(ctx, order, pg_linked_dirs, e);
	return ERR_OK;
}
