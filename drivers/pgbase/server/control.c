#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONTROLDATA_LIMIT_MS 800
#define VERSION_LIMIT_MS     5000
#define MAJOR_MIN            13
#define MAJOR_MAX            19

/* The last answer is kept, because finding it may run a program. A process serves one instance. */
const char *pg_bin_dir(const struct driver_ctx *ctx, unsigned major)
{
	static _Thread_local char dir[PATH_MAX];
	static _Thread_local unsigned known;

	if (major == 0 || strcmp(ctx->inst->engine, "postgresql") != 0)
		return ctx->inst->bin_dir;
	if (major != known)
		known = bin_dir_find(ctx->cfg, ctx->inst, major, dir, NULL) == ERR_OK ? major : 0;
	return known != 0 ? dir : ctx->inst->bin_dir;
}

int pg_find_program(const struct driver_ctx *ctx, const char *name, char *buf, struct err *e)
{
	return pg_find_program_of(ctx, bin_dir_data_major(ctx->inst->data_dir), name, buf, e);
}

int pg_find_program_of(const struct driver_ctx *ctx, unsigned major, const char *name, char *buf, struct err *e)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%.440s/%s", pg_bin_dir(ctx, major), name);
	if (access(buf, X_OK) != 0)
		return err_set(e, ERR_NOTFOUND,
		               "program \"%s\" is missing (%s): set bin_dir of the instance of group \"%s\" in node.yaml to "
		               "the directory of the server's programs",
		               buf, strerror(errno), ctx->inst->group);
	return ERR_OK;
}

/* The value of a "Name:   value" line into buf; false when there is none. */
static bool find_value(const char *text, const char *name, char *buf, size_t cap)
{
	const char *at = strstr(text, name);
	size_t len;

	if (at == NULL)
		return false;
	at += strlen(name);
	at += strspn(at, " \t");
	len = strcspn(at, "\n");
	if (len >= cap)
		return false;
	memcpy(buf, at, len);
	buf[len] = '\0';
	return true;
}

static bool find_lsn(const char *text, const char *name, uint64_t *ret)
{
	char value[64];

	return find_value(text, name, value, sizeof value) && pg_read_lsn(value, ret, NULL) == ERR_OK;
}

int pg_parse_control(const char *text, struct pg_control *ret, struct err *e)
{
	struct pg_control c = {0};
	char tli[32], min_tli[32], number[32];
	uint64_t checkpoint = 0, min = 0;

	/* pg_controldata prints what it has read and exits with 0 even then. */
	if (strstr(text, "CRC checksum does not match") != NULL)
		return err_set(e, ERR_IO, "the control file is damaged (checksum mismatch)");
	/* Since version 19 this warning replaces the other one. */
	if (strstr(text, "control file version (") != NULL)
		return err_set(e, ERR_IO, "the control file is damaged (wrong version number)");
	if (!find_value(text, "Database system identifier:", c.system_id, sizeof c.system_id) ||
	    !find_value(text, "Database cluster state:", c.state, sizeof c.state) ||
	    !find_lsn(text, "Latest checkpoint location:", &checkpoint) ||
	    !find_value(text, "Latest checkpoint's TimeLineID:", tli, sizeof tli) ||
	    !find_lsn(text, "Minimum recovery ending location:", &min))
		return err_set(e, ERR_PROTOCOL, "could not parse the output of pg_controldata: check that it honours LC_ALL=C");
	/* Not said by servers that derive from PostgreSQL 9.2. */
	if (!find_value(text, "Min recovery ending loc's timeline:", min_tli, sizeof min_tli))
		min_tli[0] = '\0';
	c.position = min > checkpoint ? min : checkpoint;
	c.checkpoint = checkpoint;
	c.timeline = c.checkpoint_timeline = (uint32_t)strtoul(tli, NULL, 10);
	if (find_value(text, "Bytes per WAL segment:", number, sizeof number))
		c.segment_bytes = (uint32_t)strtoul(number, NULL, 10);
	if (find_value(text, "WAL block size:", number, sizeof number))
		c.page_bytes = (uint32_t)strtoul(number, NULL, 10);
	if (find_value(text, "Database block size:", number, sizeof number))
		c.block_bytes = (uint32_t)strtoul(number, NULL, 10);
	(void)find_lsn(text, "Latest checkpoint's REDO location:", &c.redo);
	if (find_value(text, "max_prepared_xacts setting:", number, sizeof number))
		c.max_prepared = (uint32_t)strtoul(number, NULL, 10);
	if (find_value(text, "max_locks_per_xact setting:", number, sizeof number))
		c.max_locks = (uint32_t)strtoul(number, NULL, 10);
	if (find_value(text, "track_commit_timestamp setting:", number, sizeof number))
		c.has_commit_timestamps = strcmp(number, "on") == 0;
	if (find_value(text, "Blocks per segment of large relation:", number, sizeof number))
		c.file_blocks = (uint32_t)strtoul(number, NULL, 10);
	c.has_checksums = find_value(text, "Data page checksum version:", number, sizeof number) && number[0] != '0';
	if (min > checkpoint && strtoul(min_tli, NULL, 10) > c.timeline)
		c.timeline = (uint32_t)strtoul(min_tli, NULL, 10);
	c.is_clean = strcmp(c.state, PG_SHUT_DOWN) == 0 || strcmp(c.state, "shut down in recovery") == 0;
	*ret = c;
	return ERR_OK;
}

static int ask_control(struct driver_ctx *ctx, const char *data_dir, int limit_ms, struct buf *out, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, data_dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = limit_ms};

	TRY(pg_find_program_of(ctx, bin_dir_data_major(data_dir), "pg_controldata", program, e));
	return tool_run(&t, out, e);
}

int pg_ask_control(struct driver_ctx *ctx, const char *data_dir, struct buf *out, struct err *e)
{
	return ask_control(ctx, data_dir, CONTROLDATA_LIMIT_MS, out, e);
}

int pg_read_control(struct driver_ctx *ctx, const char *data_dir, struct pg_control *ret, struct err *e)
{
	return pg_read_control_within(ctx, data_dir, CONTROLDATA_LIMIT_MS, ret, e);
}

int pg_read_control_within(struct driver_ctx *ctx, const char *data_dir, int limit_ms, struct pg_control *ret, struct err *e)
{
	AUTO(buf_done) struct buf out = {};

	TRY(ask_control(ctx, data_dir, limit_ms, &out, e));
	return pg_parse_control(out.data != NULL ? out.data : "", ret, e);
}

/* The identifier is the first field of the control file in every version. This saves a failover the run of pg_controldata. */
static bool runs_on_system(const struct driver_ctx *ctx, const char *system_id)
{
	char path[DRIVER_PATH_SIZE];
	uint64_t own;

	if (ctx->server_pid == 0)
		return false;
	AUTO(close_local) int fd = open(pg_data_path(ctx, "global/pg_control", path), O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, &own, sizeof own) == (ssize_t)sizeof own && own == strtoull(system_id, NULL, 10);
}

int pg_check_system_id(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_control c;

	if (order->system_id[0] == '\0' || runs_on_system(ctx, order->system_id))
		return ERR_OK;
	TRY(pg_read_control(ctx, ctx->inst->data_dir, &c, e));
	if (strcmp(c.system_id, order->system_id) != 0)
		return err_set(e, ERR_REFUSED, DBD_FOREIGN_DATA, c.system_id, order->system_id);
	return ERR_OK;
}

int pg_program_major(struct driver_ctx *ctx, unsigned wanted, unsigned *ret, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "--version", NULL};
	struct tool t = {.argv = argv, .limit_ms = VERSION_LIMIT_MS};
	AUTO(buf_done) struct buf out = {};
	unsigned major = 0;

	TRY(pg_find_program_of(ctx, wanted, "postgres", program, e));
	TRY(tool_run(&t, &out, e));
	buf_puts(&out, "");
	if (sscanf(out.data, "postgres (PostgreSQL) %u", &major) != 1 || major < MAJOR_MIN || major > MAJOR_MAX)
		return err_set(e, ERR_REFUSED, "\"%.*s\" is not supported: set bin_dir to PostgreSQL %d to %d (%s)",
		               (int)strcspn(out.data, "\n"), out.data, MAJOR_MIN, MAJOR_MAX, program);
	*ret = pg_of(ctx)->major = major;
	return ERR_OK;
}

int pg_check_version(struct driver_ctx *ctx, unsigned *ret_major, struct err *e)
{
	unsigned major = 0, have = bin_dir_data_major(ctx->inst->data_dir);

	TRY(pg_program_major(ctx, have, &major, e));
	if (have != 0 && have != major)
		return err_set(e, ERR_REFUSED,
		               "data directory \"%s\" is for PostgreSQL %u, but the programs in \"%s\" are version %u: "
		               "install version %u",
		               ctx->inst->data_dir, have, ctx->inst->bin_dir, major, have);
	*ret_major = major;
	return ERR_OK;
}

int pg_read_lsn(const char *text, uint64_t *ret, struct err *e)
{
	unsigned high, low;

	if (sscanf(text, "%X/%X", &high, &low) != 2)
		return err_set(e, ERR_PROTOCOL, "invalid WAL position \"%s\"", text);
	*ret = (uint64_t)high << 32 | low;
	return ERR_OK;
}

uint64_t pg_parse_lsn(const char *text)
{
	uint64_t lsn = 0;

	return pg_read_lsn(text, &lsn, NULL) == ERR_OK ? lsn : 0;
}

/* The cache is keyed by the change time, which a restored file cannot keep. */
static int refresh_control(struct driver_ctx *ctx, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	char path[DRIVER_PATH_SIZE];
	struct stat st;
	int rc;

	snprintf(path, sizeof path, "%s/global/pg_control", ctx->inst->data_dir);
	if (stat(path, &st) != 0) {
		pg->has_control = false;
		return err_sys(e, errno, "stat \"%s\"", path);
	}
	if (pg->has_control && st.st_ctim.tv_sec == pg->control_ctime.tv_sec && st.st_ctim.tv_nsec == pg->control_ctime.tv_nsec)
		return ERR_OK;
	pg->control_ctime = st.st_ctim;
	pg->scan = (struct pg_scan){0};
	rc = pg_read_control(ctx, ctx->inst->data_dir, &pg->control, e);
	pg->has_control = rc == ERR_OK;
	return rc;
}

bool pg_probe_control(struct driver_ctx *ctx, struct dbd_report *ret)
{
	const struct pg_control *c = &pg_of(ctx)->control;
	const char *interrupted = pg_interrupted(ctx);
	struct err e = ERR_INIT;

	ret->process = pg_has_cluster(ctx) || (interrupted == NULL && pg_has_remains(ctx)) ? DBD_PROC_STOPPED : DBD_PROC_ABSENT;
	if (interrupted != NULL)
		driver_fault(ret, DBD_FAULT_INCOMPLETE, "%s was interrupted; the instance must be reinitialized", interrupted);
	if (refresh_control(ctx, &e) != ERR_OK) {
		if (ret->process != DBD_PROC_ABSENT)
			driver_fault(ret, DBD_FAULT_NO_POSITION, "could not read pg_control: %s", e.text);
		return false;
	}
	ret->major = (uint8_t)bin_dir_data_major(ctx->inst->data_dir);
	ret->position = c->position;
	ret->timeline = c->timeline;
	ret->is_clean = c->is_clean && interrupted == NULL;
	str_copy(ret->system_id, sizeof ret->system_id, c->system_id);
	snprintf(ret->position_text, sizeof ret->position_text, PG_LSN, PG_LSN_PARTS(ret->position));
	return interrupted == NULL;
}
