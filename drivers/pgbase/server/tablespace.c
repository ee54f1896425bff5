/* Tablespaces have the same path on every member, because WAL names it. A clone's are written beside the old ones, in the
 * tablespace's own file system, and change places with them by renames, as the data directory does. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include "core/base/save.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEW_DIR ".mha-new"
#define OLD_DIR ".mha-old"

#define LOCATIONS(oids) "SELECT path FROM " oids ", pg_tablespace_location(oid::oid) path WHERE path LIKE '/%' ORDER BY 1"

int pg_space_check(const char *path, unsigned index, struct err *e)
{
	if (index < PG_SPACES_MAX && strlen(path) < PG_SPACE_SIZE && strchr(path, '=') == NULL)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "cannot copy tablespace at \"%.200s\": the limit is %d tablespaces, with paths of up to %d bytes and "
	               "no \"=\"",
	               path, PG_SPACES_MAX, PG_SPACE_SIZE - 1);
}

int pg_spaces_check(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], target[PATH_MAX];
	AUTO(closedir_local) DIR *dir = file_open_dir(pg_data_path(ctx, "pg_tblspc", path));
	size_t len = strlen(ctx->inst->data_dir);
	const struct dirent *d;
	unsigned count = 0;

	while (dir != NULL && (d = file_next_entry(dir)) != NULL) {
		ssize_t n = readlinkat(dirfd(dir), d->d_name, target, sizeof target - 1);

		if (n <= 0)
			continue;
		target[n] = '\0';
		TRY(pg_space_check(target, count++, e));
		if (strncmp(target, ctx->inst->data_dir, len) == 0 && target[len] == '/')
			return err_set(e, ERR_REFUSED,
			               "cannot copy tablespace at \"%.200s\": move it out of the data directory", target);
	}
	return ERR_OK;
}

static int list_spaces(struct driver_ctx *ctx, const struct dbd_msg *peer, struct pg_spaces *ret, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_connect_peer(ctx, peer, PG_PEER_LIMIT_MS, &conn, e));
	/* A CREATE TABLESPACE that did not commit leaves a link, which a base backup follows too. */
	int rc = pg_run(conn, LOCATIONS("pg_ls_dir('pg_tblspc', true, false) oid"), PG_PEER_LIMIT_MS, &r, e);
	if (rc == ERR_SQL)
		rc = pg_run(conn, LOCATIONS("pg_tablespace"), PG_PEER_LIMIT_MS, &r, e);
	TRY(rc);
	ret->count = 0;
	for (int i = 0; i < PQntuples(r); i++) {
		const char *path = PQgetvalue(r, i, 0);

		TRY(pg_space_check(path, (unsigned)i, e));
		str_copy(ret->path[ret->count++], PG_SPACE_SIZE, path);
	}
	return ERR_OK;
}

/* Does the database in data_dir use it, under any name? */
static bool is_used_by(const char *data_dir, const char *space)
{
	char path[PATH_MAX];
	struct stat wanted, st;

	if (stat(space, &wanted) != 0)
		return false;
	snprintf(path, sizeof path, "%s/pg_tblspc", data_dir);
	AUTO(closedir_local) DIR *dir = file_open_dir(path);
	for (const struct dirent *d; dir != NULL && (d = file_next_entry(dir)) != NULL;)
		if (fstatat(dirfd(dir), d->d_name, &st, 0) == 0 && st.st_dev == wanted.st_dev && st.st_ino == wanted.st_ino)
			return true;
	return false;
}

bool pg_space_is_available(const struct driver_ctx *ctx, const char *space)
{
	return file_is_empty_dir(space) || is_used_by(ctx->inst->data_dir, space);
}

/* Another server's files must not be taken for old ones of ours. */
static int prepare_space(const struct driver_ctx *ctx, const char *space, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (file_make_dirs(space, 0700, e) != ERR_OK)
		return err_wrap(e, "tablespace: create \"%s\" for the server's user, as on the primary's node", space);
	snprintf(path, sizeof path, "%s/" NEW_DIR, space);
	TRY(file_remove_tree(path, true, e));
	if (!pg_space_is_available(ctx, space) && !file_exists(driver_path(ctx, PG_REBUILDING, path)))
		return err_set(e, ERR_REFUSED,
		               "tablespace: \"%s\" contains files that do not belong to this instance: empty it", space);
	return ERR_OK;
}

int pg_spaces_prepare(struct driver_ctx *ctx, const struct dbd_msg *peer, struct pg_spaces *ret, struct err *e)
{
	TRY(list_spaces(ctx, peer, ret, e));
	for (unsigned i = 0; i < ret->count; i++) {
		char space[PG_SPACE_SIZE];

		str_copy(space, sizeof space, ret->path[i]);
		TRY(prepare_space(ctx, space, e));
		snprintf(ret->option[i], sizeof ret->option[i], "--tablespace-mapping=%s=%s/" NEW_DIR, space, space);
	}
	return ERR_OK;
}

void pg_spaces_discard(const struct pg_spaces *s)
{
	char path[DRIVER_PATH_SIZE];
	unsigned i;

	for (i = 0; i < s->count; i++) {
		snprintf(path, sizeof path, "%s/" NEW_DIR, s->path[i]);
		if (file_remove_tree(path, true, NULL) != ERR_OK)
			continue; /* the next clone removes it, or says why not */
	}
}

/* The folder of one server version within a tablespace. */
static int exchange_version(const char *space, const char *version, struct err *e)
{
	char now[PATH_MAX], new_path[PATH_MAX], old[PATH_MAX];

	snprintf(now, sizeof now, "%s/%s", space, version);
	snprintf(new_path, sizeof new_path, "%s/" NEW_DIR "/%s", space, version);
	snprintf(old, sizeof old, "%s/" OLD_DIR "/%s", space, version);
	if (rename(now, old) != 0 && errno != ENOENT)
		return err_sys(e, errno, "move \"%s\" away", now);
	if (rename(new_path, now) != 0)
		return err_sys(e, errno, "move \"%s\" into place", new_path);
	return save_sync_parent(now, e);
}

static int exchange_space(const char *space, struct err *e)
{
	char new_dir[DRIVER_PATH_SIZE + 16], old_dir[DRIVER_PATH_SIZE + 16];

	snprintf(new_dir, sizeof new_dir, "%s/" NEW_DIR, space);
	snprintf(old_dir, sizeof old_dir, "%s/" OLD_DIR, space);
	TRY(file_remove_tree(old_dir, true, e));
	TRY(file_make_dirs(old_dir, 0700, e));
	AUTO(closedir_local) DIR *dir = file_open_dir(new_dir);
	if (dir == NULL)
		return err_sys(e, errno, "open \"%s\"", new_dir);
	for (const struct dirent *d; (d = file_next_entry(dir)) != NULL;)
		if (d->d_name[0] != '.')
			TRY(exchange_version(space, d->d_name, e));
	TRY(file_remove_tree(new_dir, true, e));
	return file_remove_tree(old_dir, true, e);
}

/* Links that do not end in our folder were put there by a clone command, which has seen to their targets itself. */
int pg_spaces_exchange(const char *clone, struct err *e)
{
	char folder[DRIVER_PATH_SIZE], link[DRIVER_PATH_SIZE * 2], target[DRIVER_PATH_SIZE];

	snprintf(folder, sizeof folder, "%s/pg_tblspc", clone);
	AUTO(closedir_local) DIR *dir = file_open_dir(folder);
	for (const struct dirent *d; dir != NULL && (d = file_next_entry(dir)) != NULL;) {
		size_t tail = strlen("/" NEW_DIR);

		snprintf(link, sizeof link, "%s/%s", folder, d->d_name);
		ssize_t n = readlink(link, target, sizeof target - 1);
		if (n <= (ssize_t)tail || memcmp(target + (size_t)n - tail, "/" NEW_DIR, tail) != 0)
			continue;
		target[(size_t)n - tail] = '\0';
		TRY(exchange_space(target, e));
		TRY(file_set_link(link, target, e));
	}
	return ERR_OK;
}

/* A location that several servers share stays as it is. */
static int release_space(const char *link, const char *oid, const void *clone, struct err *e)
{
	char path[PATH_MAX];
	const struct dirent *d;
	unsigned versions = 0;
	AUTO(closedir_local) DIR *dir = nullptr;

	(void)oid;
	if (is_used_by(clone, link) || (dir = file_open_dir(link)) == NULL)
		return ERR_OK;
	while ((d = file_next_entry(dir)) != NULL)
		if (strncmp(d->d_name, "PG_", 3) == 0 && versions++ == 0)
			snprintf(path, sizeof path, "%s/%s", link, d->d_name);
	if (versions == 1)
		return file_remove_tree(path, true, e);
	return ERR_OK;
}

int pg_spaces_release(const struct driver_ctx *ctx, const char *clone, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (!file_exists(pg_data_path(ctx, "pg_tblspc", path)))
		return ERR_OK;
	return file_each_entry(path, release_space, clone, e);
}
