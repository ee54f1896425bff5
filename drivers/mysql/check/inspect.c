#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/disk_list.h"
#include "drivers/mysql/check/access.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/startable.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <dirent.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define NO_TABLESPACE "the tablespace in \"%s\" is missing: check that its disk is mounted"

#define TABLES_PER_CALL 100
#define TABLES_MS       300
#define LOG_LINES       20000 /* per call */

static const char databases_sql[] = "SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT IN "
                                    "('information_schema', 'performance_schema', 'sys')";

/* A table of another engine may connect to a remote server, or write to the binary log, when it is opened. */
static const char tables_sql[] =
        "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') FROM "
        "information_schema.tables WHERE table_type <> 'VIEW' AND IFNULL(engine, '') IN ('', 'InnoDB', 'MyISAM', 'Aria') "
        "AND table_schema = ";

/* The client libraries do not define the codes of each other's servers. */
static const struct {
	unsigned code;
	enum defect_kind kind;
} open_errors[] = {
        {29, DEFECT_DATABASE},   /* EE_FILENOTFOUND */
        {144, DEFECT_DAMAGE},    /* HA_ERR_CRASHED_ON_REPAIR */
        {145, DEFECT_DAMAGE},    /* HA_ERR_CRASHED_ON_USAGE */
        {1017, DEFECT_DATABASE}, /* ER_FILE_NOT_FOUND */
        {1030, DEFECT_DATABASE}, /* ER_GET_ERRNO */
        {1033, DEFECT_DAMAGE},   /* ER_NOT_FORM_FILE */
        {1194, DEFECT_DAMAGE},   /* ER_CRASHED_ON_USAGE */
        {1195, DEFECT_DAMAGE},   /* ER_CRASHED_ON_REPAIR */
        {1273, DEFECT_DATABASE}, /* ER_UNKNOWN_COLLATION */
        {1286, DEFECT_DATABASE}, /* ER_UNKNOWN_STORAGE_ENGINE */
        {1524, DEFECT_DATABASE}, /* ER_PLUGIN_IS_NOT_LOADED */
        {1712, DEFECT_DAMAGE},   /* ER_INDEX_CORRUPT */
        {1812, DEFECT_DATABASE}, /* ER_TABLESPACE_MISSING */
        {1877, DEFECT_DAMAGE},   /* ER_TABLE_CORRUPT */
        {1932, DEFECT_DATABASE}, /* ER_NO_SUCH_TABLE_IN_ENGINE */
};

bool my_is_table_defect(unsigned code)
{
	for (size_t i = 0; i < countof(open_errors); i++)
		if (open_errors[i].code == code)
			return true;
	return false;
}

/* 0 if the file does not exist. */
static json_int_t inode_of(const struct driver_ctx *ctx, const char *file)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof path, "%s/%s", file[0] == '/' ? "" : ctx->inst->data_dir, file);
	if (stat(path, &st) != 0)
		return 0;
	return (json_int_t)st.st_ino;
}

/* MySQL logs a code but no file. MariaDB has neither a code nor a counter, but InnoDB's messages are never translated. Both
 * patterns start at the line's first bracket, so that text which a message quotes cannot match. */
static void note_damage(const struct driver_ctx *ctx, const char *line, json_t *record)
{
	static const char code[] = "[ERROR] [MY-011906] ";
	const char *message = strchr(line, '[');
	char file[512] = ".";

	if (message == NULL)
		return;
	if (strncmp(message, code, strlen(code)) == 0 ||
	    sscanf(message, "[ERROR] InnoDB: Failed to read page %*u from file '%511[^']", file) == 1 ||
	    sscanf(message, "[ERROR] InnoDB: Database page corruption on disk or a failed read of file '%511[^']", file) == 1)
		json_object_set_new(json_object_get(record, "files"), file, json_integer(inode_of(ctx, file)));
}

/* Without a record, reading starts at the end: earlier lines may be about data that has been replaced. */
static void read_log(struct driver_ctx *ctx, json_t *record)
{
	char path[STARTABLE_LOG_SIZE], line[1024];
	const json_t *offset = json_object_get(record, "offset");
	AUTO(fclose_local) FILE *log = fopen(startable_log_path(ctx, path), "re");

	if (log == NULL)
		return;
	if (fseeko(log, 0, SEEK_END) == 0) {
		if (offset != NULL)
			fseeko(log, json_integer_value(offset) <= ftello(log) ? json_integer_value(offset) : 0, SEEK_SET);
		for (int i = 0; i < LOG_LINES && fgets(line, sizeof line, log) != NULL; i++)
			note_damage(ctx, line, record);
		json_object_set_new(record, "offset", json_integer(ftello(log)));
	}
}

/* A table that is dropped or rebuilt takes its damage with it. */
static void check_damage(struct driver_ctx *ctx, struct defects *found)
{
	char path[DRIVER_PATH_SIZE];
	json_auto_t *stored = json_load_file(driver_path(ctx, INSPECT_DAMAGE_FILE, path), 0, NULL);
	json_t *inode;
	json_auto_t *record = stored != NULL ? json_deep_copy(stored) : json_pack("{s:{}}", "files");
	json_t *files = json_object_get(record, "files");
	const char *file;
	void *next;

	read_log(ctx, record);
	json_object_foreach_safe(files, next, file, inode) {
		if (json_integer_value(inode) == 0 || json_integer_value(inode) != inode_of(ctx, file))
			json_object_del(files, file);
		else if (strcmp(file, ".") == 0)
			inspect_report(found, DEFECT_DAMAGE, file, "the server has read damaged pages: see its error log");
		else
			inspect_report(found, DEFECT_DAMAGE, file, "the server has read damaged pages in \"%s\"", file);
	}
	if (!json_equal(record, stored) && my_write_json(path, record, NULL) != ERR_OK)
		log_debug(ctx->obj, "could not write \"%s\" -> reading the same lines again", path);
}

/* MariaDB does not list a database whose directory is a link to nothing. */
static void check_links(const struct driver_ctx *ctx, struct defects *found)
{
	AUTO(closedir_local) DIR *dir = opendir(ctx->inst->data_dir);

	if (dir == NULL)
		return;
	for (struct dirent *entry; (entry = readdir(dir)) != NULL;)
		if (entry->d_type == DT_LNK && strchr(entry->d_name, '.') == NULL && inspect_is_missing(ctx, entry->d_name))
			inspect_report(found, DEFECT_DATABASE, entry->d_name, NO_TABLESPACE, entry->d_name);
}

static int inspect_server(struct driver_ctx *ctx, struct buf *databases, struct defects *found, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, databases_sql, INSPECT_LIMIT_MS, &r, e));
	for (MYSQL_ROW row; (row = mysql_fetch_row(r)) != NULL;)
		buf_add(databases, row[0], strlen(row[0]) + 1);
	check_damage(ctx, found);
	check_links(ctx, found);
	return ERR_OK;
}

static int check_libraries(const struct driver_ctx *ctx, MYSQL *conn, struct defects *found, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_run(conn, "SELECT DISTINCT dl, CONCAT(@@plugin_dir, '/', dl) FROM mysql.func ORDER BY 1", INSPECT_LIMIT_MS, &r,
	           e));
	for (MYSQL_ROW row; (row = mysql_fetch_row(r)) != NULL;)
		if (row[1] != NULL && inspect_is_missing(ctx, row[1]))
			inspect_report(found, DEFECT_DATABASE, row[0],
			               "database \"mysql\" needs the library \"%s\", which is not installed", row[0]);
	return ERR_OK;
}

/* MySQL only. The file of a discarded tablespace is absent on purpose. */
static int check_data_files(const struct driver_ctx *ctx, MYSQL *conn, struct defects *found, struct err *e)
{
	static const char files_sql[] = "SELECT space, path FROM information_schema.innodb_datafiles WHERE path LIKE '%.ibd' "
	                                "ORDER BY path LIKE './%', path LIMIT 5000";
	AUTO(buf_done) struct buf state = {};
	char sql[128];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	int asked = 0;

	TRY(my_run(conn, files_sql, INSPECT_LIMIT_MS, &r, e));
	for (MYSQL_ROW row; asked < DEFECTS_MAX && (row = mysql_fetch_row(r)) != NULL;) {
		if (row[0] == NULL || !inspect_is_missing(ctx, row[1]))
			continue;
		snprintf(sql, sizeof sql, "SELECT state FROM information_schema.innodb_tablespaces WHERE space = %lu",
		         strtoul(row[0], NULL, 10));
		asked++;
		buf_clear(&state);
		TRY(my_text(conn, sql, INSPECT_LIMIT_MS, &state, e));
		if (state.len > 0 && strcmp(state.data, "discarded") != 0)
			inspect_report(found, DEFECT_DATABASE, row[1], NO_TABLESPACE, row[1]);
	}
	return ERR_OK;
}

/* Other errors, as for a table that is locked, discarded or just dropped, are no defects. */
static int open_table(MYSQL *conn, const char *quoted_name, struct defects *found, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SELECT 1 FROM %s LIMIT 0", quoted_name);
	int rc = my_run(conn, sql.data, INSPECT_LIMIT_MS, NULL, e);
	if (rc != ERR_SQL)
		return rc;
	for (size_t i = 0; i < countof(open_errors); i++)
		if (mysql_errno(conn) == open_errors[i].code)
			inspect_report(found, open_errors[i].kind, quoted_name, "table %s does not open: %s", quoted_name,
			               mysql_error(conn));
	return ERR_OK;
}

static int check_tables(MYSQL *conn, bool is_mariadb, const char *database, unsigned *cursor, struct defects *found,
                        struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	buf_puts(&sql, tables_sql);
	my_add_literal(&sql, database);
	if (!is_mariadb) /* opening a table reads pages, and MySQL aborts on a damaged one */
		buf_puts(&sql, " AND engine <> 'InnoDB'");
	buf_puts(&sql, " ORDER BY 1");
	TRY(my_run(conn, sql.data, INSPECT_LIMIT_MS, &r, e));
	uint64_t count = mysql_num_rows(r);
	int64_t until_ms = clock_now_ms() + TABLES_MS;
	for (unsigned i = 0; i < count && i < TABLES_PER_CALL; i++) {
		*cursor %= (unsigned)count;
		mysql_data_seek(r, *cursor);
		int rc = open_table(conn, mysql_fetch_row(r)[0], found, e);
		if (found->count == 0)
			++*cursor; /* also past a table that times out */
		TRY(rc);
		if (found->count > 0 || clock_now_ms() > until_ms)
			break;
	}
	return ERR_OK;
}

/* MySQL's shortest lock timeout is a second. */
static int inspect_database(struct driver_ctx *ctx, const char *name, unsigned *cursor, struct defects *found, struct err *e)
{
	bool is_mariadb = my_of(ctx)->f->is_mariadb, is_system = strcmp(name, "mysql") == 0;
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	TRY(my_open_own(ctx, INSPECT_LIMIT_MS, &conn, e));
	TRY(my_run(conn, is_mariadb ? "SET lock_wait_timeout=0" : "SET lock_wait_timeout=1", INSPECT_LIMIT_MS, NULL, e));
	if (!is_system)
		return check_tables(conn, is_mariadb, name, cursor, found, e);
	TRY(check_libraries(ctx, conn, found, e));
	if (!is_mariadb)
		TRY(check_data_files(ctx, conn, found, e));
	return ERR_OK;
}

/* A database's directory may be a link or a mount point. */
static void list_directories(const struct driver_ctx *ctx, struct buf *dirs, struct buf *fixed)
{
	layout_list_directories(ctx, dirs, fixed);
	disk_list_add_matches(dirs, ctx->inst->data_dir, "*/");
	external_tables_list_directories(ctx, dirs);
}

/* Of the files whose paths are the lines from offset `from` to offset `to`. */
static uint64_t measure(const struct buf *paths, size_t from, size_t to)
{
	char path[PATH_MAX];
	uint64_t bytes = 0;
	struct stat st;

	for (size_t at = from; at < to; at += strcspn(paths->data + at, "\n") + 1) {
		snprintf(path, sizeof path, "%.*s", (int)strcspn(paths->data + at, "\n"), paths->data + at);
		if (stat(path, &st) == 0)
			bytes += (uint64_t)st.st_size;
	}
	return bytes;
}

/* Unlike a slot, a replica retains no binary logs. */
static void find_retention(struct driver_ctx *ctx, struct disks *ret)
{
	AUTO(buf_done) struct buf logs = {};
	AUTO(buf_done) struct buf relay = {};
	struct retention most = {0};
	size_t purged;

	if (held_logs_list(ctx, &logs, &purged, NULL) == ERR_OK) {
		inspect_retains(&most, "log shipping", measure(&logs, 0, purged), "binary logs");
		inspect_retains(&most, "binlog_expire_logs_seconds", measure(&logs, purged, logs.len), "binary logs");
	}
	if (binlog_list(ctx->inst->data_dir, "relay", &relay, NULL) == ERR_OK)
		inspect_retains(&most, "the applier", measure(&relay, 0, relay.len), "relay logs");
	STR_COPY(ret->retention, most.text);
}

static int check_files(const struct driver_ctx *ctx, struct err *e)
{
	return startable_check_files(ctx, true, e);
}

const struct driver_inspect my_inspect = {
        .server = inspect_server,
        .database = inspect_database,
        .directories = list_directories,
        .retention = find_retention,
        .files = check_files,
        .certificate = tls_read_served_expiry,
        .access = my_access_check,
        .settings = my_inspect_settings,
};
