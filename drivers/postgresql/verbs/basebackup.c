#include "drivers/postgresql/verbs/basebackup.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/pages.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

/* The peer's directories and files with data, and whether the server has created them. Symbolic links are followed. */
static const char files_sql[] =
        "WITH RECURSIVE f(path, name, isdir) AS (SELECT n, n, true "
        "FROM unnest('{base,global,pg_tblspc,pg_xact,pg_multixact,pg_commit_ts,pg_twophase}'::text[]) n "
        "UNION ALL SELECT path || '/' || n, n, (pg_stat_file(path || '/' || n, true)).isdir "
        "FROM f, pg_ls_dir(CASE WHEN isdir THEN path END, true, false) n "
        "WHERE n !~ '^(pgsql_tmp|pg_internal[.]init|lost[+]found|t[0-9]+_[0-9]|[0-9]+_(fsm|vm))' "
        "AND (path !~ '^pg_tblspc/[0-9]+$' OR n ~ ('^PG_' || current_setting('server_version_num')::int / 10000 || '_'))) "
        "SELECT path, isdir OR name ~ CASE WHEN path ~ '^(base|global|pg_tblspc)/' "
        "THEN '^([1-9][0-9]*(_init)?([.][1-9][0-9]*)?|PG_VERSION|pg_control|pg_filenode[.]map)$' "
        "ELSE '^[0-9A-F]+$' END FROM f WHERE isdir IS NOT NULL";

enum column { C_PATH, C_IS_SERVERS };

struct copy {
	struct driver_ctx *ctx;
	const struct dbd_msg *peer;
	const char *dir;
	PGresult *files; /* of files_sql, from before the copy */
	PGconn *conn;    /* NULL until it is needed */
};

static void copy_done(struct copy *c)
{
	PQclear(c->files);
	PQfinish(c->conn);
}

static int ask_peer(struct copy *c, const char *sql, PGresult **ret, struct err *e)
{
	if (c->conn == NULL)
		TRY(pg_connect_peer(c->ctx, c->peer, PG_PEER_LIMIT_MS, &c->conn, e));
	if (pg_run(c->conn, sql, DRIVER_COPY_MS, ret, e) != ERR_OK)
		return pg_peer_failed(c->peer, "files of", e);
	return ERR_OK;
}

static int ask_whether(struct copy *c, const char *sql, bool *ret, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(ask_peer(c, sql, &r, e));
	*ret = PQgetvalue(r, 0, 0)[0] == 't';
	return ERR_OK;
}

static bool has_foreign_files(const PGresult *files)
{
	for (int i = 0; i < PQntuples(files); i++)
		if (PQgetvalue(files, i, C_IS_SERVERS)[0] != 't')
			return true;
	return false;
}

/* This member's slot keeps the WAL from the copy's end until the replica streams. Without a free slot, the copy is still taken.
 */
static int run(const struct copy *c, const struct pg_spaces *spaces, bool must_verify, struct err *e)
{
	char program[DRIVER_PATH_SIZE], slot[PG_SLOT_SIZE + 8];
	const char *argv[PG_SPACES_MAX + 12] = {program,         "-D", c->dir, "-d", NULL, "-X", "stream", "--checkpoint=fast",
	                                        "--no-password", slot};
	struct pg_role role = {0};
	AUTO(buf_done) struct buf source = {};
	size_t count = 10;

	TRY(pg_find_program_of(c->ctx, pg_of(c->ctx)->major, "pg_basebackup", program, e));
	assert(spaces->count <= PG_SPACES_MAX);
	for (unsigned i = 0; i < spaces->count; i++)
		argv[count++] = spaces->option[i];
	if (!must_verify)
		argv[count] = "--no-verify-checksums";
	pg_slot_claim(c->ctx, c->peer, &role);
	snprintf(slot, sizeof slot, role.slot[0] != '\0' ? "--slot=%s" : "--no-slot", role.slot);
	pg_session_conninfo(c->ctx, c->peer, "connect_timeout=5 tcp_user_timeout=30000", &source);
	argv[4] = source.data;
	return tool_run(&(struct tool){.argv = argv, .limit_ms = DRIVER_COPY_MS}, NULL, e);
}

/* Of an unlogged table, only the init fork is copied. */
static bool is_in_copy(const struct copy *c, const char *relative)
{
	char path[PATH_MAX], init[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", c->dir, relative);
	snprintf(init, sizeof init, "%s/%.*s_init", c->dir, (int)strcspn(relative, "."), relative);
	return file_exists(path) || file_exists(init);
}

/* Promise 9: pg_basebackup skips a symbolic link and succeeds. What the peer had before the copy and still has is such a link.
 * The file of a dropped table stays, empty, until the next checkpoint. */
static int require_files(struct copy *c, struct err *e)
{
	for (int i = 0; i < PQntuples(c->files); i++) {
		const char *relative = PQgetvalue(c->files, i, C_PATH);
		AUTO(buf_done) struct buf sql = {};
		bool is_skipped = false;

		if (PQgetvalue(c->files, i, C_IS_SERVERS)[0] != 't' || is_in_copy(c, relative))
			continue;
		buf_puts(&sql, "SELECT size > 0 OR isdir FROM pg_stat_file(");
		text_add_quoted(&sql, '\'', '\'', relative);
		buf_puts(&sql, ", true)");
		TRY(ask_whether(c, sql.data, &is_skipped, e));
		if (is_skipped)
			return err_set(e, ERR_REFUSED,
			               "pg_basebackup skipped \"%s\" of node \"%s\", as it does a symbolic "
			               "link: " PG_LINK_ADVICE,
			               relative, c->peer->peer_node);
	}
	return ERR_OK;
}

/* A page that the peer has written since the copy began may be torn, and the recovery takes it from the WAL. */
static int judge_page(const struct pg_bad_page *page, void *copy, struct err *e)
{
	char hex[2 * PG_PAGE_MAX_BYTES + 1];
	struct copy *c = copy;
	AUTO(buf_done) struct buf sql = {};
	bool is_unchanged = false;

	buf_printf(&sql, "SELECT encode(pg_read_binary_file('%s', %zu, %zu, true), 'hex') = '%s'", page->relative, page->offset,
	           page->len, str_hex(page->bytes, page->len, hex));
	TRY(ask_whether(c, sql.data, &is_unchanged, e));
	if (is_unchanged)
		return err_set(e, ERR_IO, "node \"%s\" has an invalid page in block %u of \"%s\"", c->peer->peer_node,
		               page->block, page->relative);
	return ERR_OK;
}

static int copy_and_check(struct copy *c, const struct pg_spaces *spaces, struct err *e)
{
	TRY(ask_peer(c, files_sql, &c->files, e));
	PQfinish(c->conn); /* the copy may take longer than an idle session may last */
	c->conn = NULL;

	/* Before version 17, the peer's check of the pages fails at the files of an extension. */
	bool can_peer_verify = !has_foreign_files(c->files);
	TRY(run(c, spaces, can_peer_verify, e));
	TRY(require_files(c, e));
	if (!can_peer_verify)
		TRY(pg_pages_check(c->ctx, c->dir, judge_page, c, e));
	return ERR_OK;
}

int pg_basebackup(struct driver_ctx *ctx, const struct dbd_msg *peer, const char *dir, struct err *e)
{
	AUTO(copy_done) struct copy c = {.ctx = ctx, .peer = peer, .dir = dir};
	struct pg_spaces spaces = {0};

	TRY(pg_spaces_prepare(ctx, peer, &spaces, e));
	int rc = copy_and_check(&c, &spaces, e);
	if (rc != ERR_OK)
		pg_spaces_discard(&spaces);
	return rc;
}
