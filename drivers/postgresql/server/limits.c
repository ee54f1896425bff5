#include "drivers/postgresql/server/limits.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/server_conf.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The highest recorded values since the last clean shutdown. The control file is not enough: recovery begins at a checkpoint,
 * which may be older than the record that has lowered them. */
#define FLOOR_FILE     "limits"
#define OLD_FLOOR_FILE "needed.conf" /* the server.conf of releases up to 0.3 includes it */
#define QUERY_LIMIT_MS 2000
#define LOCK_BYTES     32 /* in the file of a prepared transaction */

enum { PREPARED, CONNECTIONS, WORKERS, SENDERS, LOCKS }; /* the rows of the table */

static const struct {
	const char *name, *label; /* pg_controldata's */
	long default_value, default_since_19;
} parameters[PG_LIMITS] = {{"max_prepared_transactions", "max_prepared_xacts setting:", 0, 0},
                           {"max_connections", "max_connections setting:", 100, 100},
                           {"max_worker_processes", "max_worker_processes setting:", 8, 8},
                           {"max_wal_senders", "max_wal_senders setting:", 10, 10},
                           {"max_locks_per_transaction", "max_locks_per_xact setting:", 64, 128}};

struct limits {
	long configured[PG_LIMITS], recorded[PG_LIMITS], floor[PG_LIMITS];
	long prepared_count, prepared_locks;
	long reserved_connections, slots;
	bool is_clean;
	/* of a running server */
	long running[PG_LIMITS];
	bool is_overridden[PG_LIMITS];
};

/* Like the server, which accepts 0x20, 040 and 3.2e1. */
static long get_number(const struct buf *conf, const char *name, long otherwise)
{
	const char *text = pg_conf_get(conf, name);
	char *end, rounded[32];
	long value;

	if (text == NULL)
		return otherwise;
	value = strtol(text, &end, 0);
	if (*end != '.' && *end != 'e' && *end != 'E')
		return value;
	snprintf(rounded, sizeof rounded, "%.0f", strtod(text, NULL));
	return strtol(rounded, NULL, 10);
}

static int read_recorded(struct driver_ctx *ctx, struct limits *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	struct pg_control control;

	TRY(pg_ask_control(ctx, ctx->inst->data_dir, &text, e));
	buf_puts(&text, "");
	TRY(pg_parse_control(text.data, &control, e));
	ret->is_clean = control.is_clean;
	for (int i = 0; i < PG_LIMITS; i++) {
		const char *line = strstr(text.data, parameters[i].label);

		if (line != NULL)
			ret->recorded[i] = strtol(line + strlen(parameters[i].label), NULL, 10);
	}
	return ERR_OK;
}

/* If the control file is unreadable, *ret has the other values. */
static int read_files(struct driver_ctx *ctx, struct limits *ret, struct err *e)
{
	AUTO(buf_done) struct buf conf = {}, floors = {};
	char path[DRIVER_PATH_SIZE];
	unsigned major = bin_dir_data_major(ctx->inst->data_dir);

	(void)remove(driver_path(ctx, OLD_FLOOR_FILE, path));
	pg_conf_add_file(&conf, driver_path(ctx, PG_CONF, path));
	pg_conf_add_auto(&conf, ctx);
	pg_conf_add_file(&floors, driver_path(ctx, FLOOR_FILE, path));
	*ret = (struct limits){.slots = pg_count_slots(ctx, true)};
	ret->reserved_connections =
	        get_number(&conf, "superuser_reserved_connections", 0) + get_number(&conf, "reserved_connections", 0);
	for (int i = 0; i < PG_LIMITS; i++) {
		long otherwise = major >= 19 ? parameters[i].default_since_19 : parameters[i].default_value;

		ret->configured[i] = get_number(&conf, parameters[i].name, otherwise);
		ret->floor[i] = get_number(&floors, parameters[i].name, 0);
	}
	return read_recorded(ctx, ret, e);
}

static int read_running(struct driver_ctx *ctx, struct limits *ret, struct err *e)
{
	static const char sql[] = "SELECT name, setting, source, (SELECT count(*) FROM pg_prepared_xacts), "
	                          "(SELECT count(*) FROM pg_locks WHERE pid IS NULL AND EXISTS (TABLE pg_prepared_xacts)) "
	                          "FROM pg_settings WHERE name LIKE 'max%'";
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(read_files(ctx, ret, e));
	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, &r, e));
	for (int row = 0; row < PQntuples(r); row++) {
		for (int i = 0; i < PG_LIMITS; i++) {
			if (strcmp(PQgetvalue(r, row, 0), parameters[i].name) != 0)
				continue;
			ret->running[i] = strtol(PQgetvalue(r, row, 1), NULL, 10);
			ret->is_overridden[i] = strcmp(PQgetvalue(r, row, 2), "command line") == 0;
			ret->prepared_count = strtol(PQgetvalue(r, row, 3), NULL, 10);
			ret->prepared_locks = strtol(PQgetvalue(r, row, 4), NULL, 10);
		}
	}
	return ERR_OK;
}

/* Raises the floor to the recorded values, and stores it. */
static int update_floor(struct driver_ctx *ctx, struct limits *l, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	for (int i = 0; i < PG_LIMITS; i++) {
		if (l->floor[i] < l->recorded[i])
			l->floor[i] = l->recorded[i];
		buf_printf(&text, "%s = %ld\n", parameters[i].name, l->floor[i]);
	}
	return file_update(driver_path(ctx, FLOOR_FILE, path), text.data, NULL, e);
}

/* After a clean shutdown, each prepared transaction has a file. Its size gives an upper bound for the locks. */
static void count_prepared(const struct driver_ctx *ctx, struct limits *l)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(closedir_local) DIR *dir = file_open_dir(pg_data_path(ctx, "pg_twophase", path));
	const struct dirent *d;
	struct stat st;

	if (dir == NULL)
		return;
	while ((d = file_next_entry(dir)) != NULL) {
		if (fstatat(dirfd(dir), d->d_name, &st, 0) != 0 || !S_ISREG(st.st_mode))
			continue;
		l->prepared_count++;
		l->prepared_locks += st.st_size / LOCK_BYTES;
	}
}

/* All five limits add to the size of the lock table; these two give a lower bound. */
static bool has_space_for_locks(const struct limits *l)
{
	return (double)l->prepared_locks <= (double)l->configured[LOCKS] * (double)l->configured[CONNECTIONS];
}

/* Until when a primary keeps this limit; NULL if it can be lowered. A value from ALTER SYSTEM or a file has not been validated,
 * and the replicas have not started with it either. */
static const char *kept_until(const struct limits *l, int limit)
{
	if (limit == CONNECTIONS && l->configured[limit] <= l->reserved_connections)
		return "it is set higher than the reserved connections";
	if (limit == SENDERS && l->configured[limit] < l->slots)
		return "it is set to at least the number of replication slots";
	if (!has_space_for_locks(l) || (limit == PREPARED && l->configured[limit] < l->prepared_count))
		return "the prepared transactions are committed or rolled back";
	return NULL;
}

void pg_limits_prepare(struct driver_ctx *ctx, bool is_standby, const char **argv, struct pg_limit_options *ret)
{
	struct err ignored = ERR_INIT, e = ERR_INIT;
	struct limits l;

	(void)read_files(ctx, &l, &ignored); /* the server reports a damaged control file */
	if (l.is_clean)
		memset(l.floor, 0, sizeof l.floor);
	if (l.is_clean && !is_standby) { /* it replays nothing, and will record its own values */
		count_prepared(ctx, &l);
		l.floor[PREPARED] = l.prepared_count;
		for (int i = 0; i < PG_LIMITS; i++)
			if (kept_until(&l, i) == NULL || (i == PREPARED && has_space_for_locks(&l)))
				l.recorded[i] = 0;
	}
	if (update_floor(ctx, &l, &e) != ERR_OK) /* a full disk must not prevent the start */
		log_warn(ctx->obj, "%s", e.text);
	for (int i = 0; i < PG_LIMITS; i++) {
		if (l.configured[i] >= l.floor[i])
			continue;
		log_info(ctx->obj, "starting with %s = %ld instead of %ld: the data still requires it", parameters[i].name,
		         l.floor[i], l.configured[i]);
		snprintf(ret->text[i], sizeof ret->text[i], "--%s=%ld", parameters[i].name, l.floor[i]);
		*argv++ = ret->text[i];
	}
}

bool pg_limits_have_risen(struct driver_ctx *ctx)
{
	struct err e = ERR_INIT;
	struct limits l;

	if (read_files(ctx, &l, &e) != ERR_OK)
		return false;
	for (int i = 0; i < PG_LIMITS; i++)
		if (l.recorded[i] > l.configured[i] && l.recorded[i] > l.floor[i])
			return true;
	return false;
}

int pg_limits_forget(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return file_remove(driver_path(ctx, FLOOR_FILE, path), e);
}

int pg_limits_find_low(struct driver_ctx *ctx, const char **ret, struct err *e)
{
	struct limits l;

	TRY(read_running(ctx, &l, e));
	*ret = NULL;
	for (int i = 0; i < PG_LIMITS; i++)
		if (l.running[i] < l.recorded[i])
			*ret = parameters[i].name;
	return ERR_OK;
}

int pg_limits_report(struct driver_ctx *ctx, bool is_standby, struct buf *pending, struct buf *kept, struct dbd_report *ret,
                     struct err *e)
{
	struct err ignored = ERR_INIT;
	struct limits l;

	TRY(read_running(ctx, &l, e));
	(void)update_floor(ctx, &l, &ignored);
	ret->limits_id = str_hash((const char *)l.recorded, sizeof l.recorded) | 1;
	for (int i = 0; i < PG_LIMITS; i++) {
		const char *until = is_standby ? NULL : kept_until(&l, i);

		if (l.running[i] <= l.configured[i])
			continue;
		if (until == NULL)
			ret->is_lowering = 1;
		if (is_standby && l.is_overridden[i] && l.recorded[i] >= l.running[i])
			until = "the primary runs with a lower value and this replica has replayed that change";
		buf_printf(until != NULL ? kept : pending, ",%s", parameters[i].name);
		if (until != NULL)
			snprintf(ret->config_text, sizeof ret->config_text, "%s = %ld is kept until %s", parameters[i].name,
			         l.running[i], until);
	}
	return ERR_OK;
}
