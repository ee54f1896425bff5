#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct search {
	struct driver_ctx *ctx;
	const struct dbd_msg *order;
	PGconn *peer;
	uint64_t fork; /* later changes are in the WAL that is set aside; 0: not determined yet */
	struct set_aside_files found;
};

/* One directory, with the peer's names and sizes in strcmp order. */
struct listing {
	struct search *search;
	PGresult *theirs;
};

/* The server's working files, which differ between healthy nodes, and our own. */
static bool is_transient(const char *relative)
{
	static const char *const patterns[] =
	        {"pg_*",        "log",     "current_logfiles", "postmaster.*",        "backup_*",
	         "*lost+found", "*.mha-*", "mha.history",      "tablespace_map*",     "*/pgsql_tmp*",
	         "*/*_fsm",     "*/*_vm",  "*/t[0-9]*_[0-9]*", "*/pg_internal.init*", "mha.persisted"};
	static const char spaces[] = "pg_tblspc";

	if (strncmp(relative, spaces, strlen(spaces)) == 0)
		relative += strlen(spaces);
	for (size_t i = 0; i < countof(patterns); i++)
		if (fnmatch(patterns[i], relative, 0) == 0)
			return true;
	return false;
}

/* -1: the peer lacks it. */
static off_t size_on_peer(const PGresult *theirs, const char *name)
{
	int low = 0, high = PQntuples(theirs);

	while (low < high) {
		int middle = low + (high - low) / 2, order = strcmp(name, PQgetvalue(theirs, middle, 0));

		if (order == 0)
			return strtoll(PQgetvalue(theirs, middle, 1), NULL, 10);
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}
	return -1;
}

static uint64_t fork_position(struct search *s)
{
	struct err e = ERR_INIT;
	struct pg_fork fork;
	struct pg_log log;

	if (s->fork != 0)
		return s->fork;
	s->fork = UINT64_MAX;
	if (pg_log_read(s->ctx, &log, &e) != ERR_OK)
		return s->fork;
	if (pg_log_fork(s->ctx, s->order, &log, &fork, &e) == ERR_OK)
		s->fork = fork.position;
	return s->fork;
}

/* A former primary's tables have often grown after the fork. Each page begins with the position of its last change. */
static bool has_common_page(struct search *s, const char *path, off_t from, off_t size)
{
	const off_t page_bytes = 8192;
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool is_found = fd < 0;

	for (off_t at = from - from % page_bytes; !is_found && at < size; at += page_bytes) {
		uint32_t lsn[2];

		if (pread(fd, lsn, sizeof lsn, at) != (ssize_t)sizeof lsn)
			is_found = true;
		else if (lsn[0] != 0 || lsn[1] != 0)
			is_found = ((uint64_t)lsn[0] << 32 | lsn[1]) <= fork_position(s);
	}
	return is_found;
}

static int search_dir(struct search *s, const char *path, const char *relative, struct err *e);

static int search_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct listing *l = arg;
	struct search *s = l->search;
	const char *relative = path + strlen(s->ctx->inst->data_dir) + 1;
	off_t their_size = size_on_peer(l->theirs, name);
	bool is_space = fnmatch("pg_tblspc/*", relative, FNM_PATHNAME) == 0;
	struct stat st;

	if (is_transient(relative))
		return ERR_OK;
	if ((!is_space || stat(path, &st) != 0) && lstat(path, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", path);
	if (S_ISDIR(st.st_mode))
		return search_dir(s, path, relative, e);
	if (!S_ISREG(st.st_mode) || st.st_size == 0 || their_size >= st.st_size)
		return ERR_OK;
	if (their_size < 0)
		buf_add(&s->found.removed, relative, strlen(relative) + 1);
	else if (name[strspn(name, "0123456789.")] == '\0' && has_common_page(s, path, their_size, st.st_size))
		buf_add(&s->found.changed, relative, strlen(relative) + 1);
	return ERR_OK;
}

static int search_dir(struct search *s, const char *path, const char *relative, struct err *e)
{
	char *literal = PQescapeLiteral(s->peer, relative, strlen(relative));
	AUTO(PQclear_local) PGresult *theirs = nullptr;
	AUTO(buf_done) struct buf sql = {};

	if (literal == NULL)
		return err_set(e, ERR_INVAL, "the name of \"%s\" is not valid in the database's encoding", path);
	buf_printf(&sql,
	           "SELECT f, coalesce((pg_stat_file(%s || '/' || f, true)).size, -1) FROM pg_ls_dir(%s, true, false) f "
	           "ORDER BY f COLLATE \"C\"",
	           literal, literal);
	PQfreemem(literal);
	if (pg_run(s->peer, sql.data, DRIVER_COPY_MS, &theirs, e) != ERR_OK)
		return pg_peer_failed(s->order, "list the files of", e);
	return file_each_entry(path, search_entry, &(struct listing){s, theirs}, e);
}

/* *conn is a session in the database `oid` on the peer, or NULL if that database is gone. False: the peer does not say. */
static bool enter_database(const struct search *s, unsigned oid, PGconn **conn)
{
	AUTO(buf_done) struct buf source = {};
	AUTO(PQclear_local) PGresult *r = nullptr;
	char sql[80];

	PQfinish(*conn);
	*conn = NULL;
	snprintf(sql, sizeof sql, "SELECT datname FROM pg_catalog.pg_database WHERE oid = %u", oid);
	if (pg_run(s->peer, sql, PG_PEER_LIMIT_MS, &r, NULL) != ERR_OK)
		return false;
	if (PQntuples(r) > 0) {
		pg_session_conninfo(s->ctx, s->order, "application_name=mha-dbd connect_timeout=5", &source);
		pg_conninfo_add(&source, "dbname", PQgetvalue(r, 0, 0));
		*conn = PQconnectdb(source.data);
	}
	return *conn == NULL || PQstatus(*conn) == CONNECTION_OK;
}

static bool is_filenode_unused(PGconn *conn, unsigned tablespace, const char *name)
{
	char sql[96];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (!isdigit((unsigned char)name[0]))
		return false;
	snprintf(sql, sizeof sql, "SELECT pg_catalog.pg_filenode_relation(%u, %lu)", tablespace, strtoul(name, NULL, 10));
	if (pg_run(conn, sql, PG_PEER_LIMIT_MS, &r, NULL) != ERR_OK)
		return false;
	return PQgetisnull(r, 0, 0);
}

/* Whether the peer's catalogs show that each file belongs to a table or a database that was dropped or rewritten. */
static bool are_all_unused(const struct search *s)
{
	const struct buf *list = &s->found.removed;
	bool is_unused = s->found.changed.len == 0;
	unsigned entered = 0;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	for (size_t at = 0; is_unused && at < list->len; at += strlen(list->data + at) + 1) {
		const char *path = list->data + at;
		unsigned tablespace = 0, database = 0;

		is_unused = sscanf(path, "base/%u/", &database) == 1 ||
		            sscanf(path, "pg_tblspc/%u/%*[^/]/%u/", &tablespace, &database) == 2;
		if (is_unused && database != entered)
			is_unused = enter_database(s, database, &conn);
		entered = database;
		if (is_unused && conn != NULL)
			is_unused = is_filenode_unused(conn, tablespace, strrchr(path, '/') + 1);
	}
	return is_unused;
}

static void search_done(struct search *s)
{
	PQfinish(s->peer);
	buf_done(&s->found.removed);
	buf_done(&s->found.changed);
}

int pg_only_copy_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(search_done) struct search s = {.ctx = ctx, .order = order};

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &s.peer, e));
	TRY(search_dir(&s, ctx->inst->data_dir, ".", e));
	s.found.are_unused = are_all_unused(&s);
	PQfinish(s.peer); /* the copies may take long */
	s.peer = nullptr;
	return set_aside_files(ctx, order, ctx->inst->data_dir, &s.found, e);
}
