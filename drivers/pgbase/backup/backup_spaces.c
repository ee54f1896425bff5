#include "drivers/pgbase/backup/backup_spaces.h"

#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/host/snapshot.h"
#include "drivers/host/space.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct walk {
	const struct driver_ctx *ctx;
	const char *dir;
};

static bool is_inside(const char *path, const char *dir)
{
	return strncmp(path, dir, strlen(dir)) == 0 && path[strlen(dir)] == '/';
}

static char *space_path(const char *copy, const char *oid, char buf[PATH_MAX])
{
	char dir[PATH_MAX];

	return backup_path(backup_path(copy, "pg_tblspc", dir), oid, buf);
}

/* restic follows the links on the way to a path that it is given, but skips a path that is missing. */
int pg_backup_spaces_list(struct driver_ctx *ctx, struct buf *names, struct err *e)
{
	static const char sql[] =
	        "SELECT format('pg_tblspc/%s/PG_%s_%s', oid, current_setting('server_version_num')::int / 10000, "
	        "catalog_version_no) FROM pg_ls_dir('pg_tblspc') oid, pg_control_system() WHERE oid ~ '^[0-9]+$'";
	AUTO(PQclear_local) PGresult *r = nullptr;
	int rc = ERR_OK;

	TRY(pg_run(pg_of(ctx)->conn, sql, BACKUP_SQL_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		buf_printf(names, "%s\n", PQgetvalue(r, i, 0));
		if (!pg_data_has(ctx, PQgetvalue(r, i, 0)))
			rc = err_set(e, ERR_IO, "the tablespace \"%s\" is missing: mount its disk", PQgetvalue(r, i, 0));
	}
	return rc;
}

static int record(const char *path, const char *oid, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	char location[PATH_MAX], link[PATH_MAX];

	if (!file_read_link(path, location) || is_inside(location, backup_path(w->ctx->inst->data_dir, "pg_location", link)))
		return ERR_OK;
	return file_set_link(backup_path(w->dir, oid, link), location, e);
}

int pg_backup_spaces_record(const struct driver_ctx *ctx, const char *dir, struct err *e)
{
	char from[PATH_MAX], to[PATH_MAX];

	TRY(file_make_dirs(backup_path(dir, PG_LOCATIONS, to), 0700, e));
	return file_each_entry(pg_data_path(ctx, "pg_tblspc", from), record, &(struct walk){ctx, to}, e);
}

struct census {
	const char *copy;
	unsigned *count;
};

static int check_limits(const char *link, const char *oid, const void *arg, struct err *e)
{
	const struct census *c = arg;
	char path[PATH_MAX];

	if (!file_exists(space_path(c->copy, oid, path)) || !file_read_link(link, path))
		return ERR_OK;
	return pg_space_check(path, (*c->count)++, e);
}

int pg_backup_spaces_check_limits(const char *copy, struct err *e)
{
	char dir[PATH_MAX];
	unsigned count = 0;

	return file_each_entry(backup_path(copy, PG_LOCATIONS, dir), check_limits, &(struct census){copy, &count}, e);
}

static int remove_namesake(const char *, const char *name, const void *dir, struct err *e)
{
	char other[PATH_MAX];

	return file_remove_tree(backup_path(dir, name, other), true, e);
}

/* A location inside the data directory would be replaced together with that directory, by the base backup's second copy of
 * its files, which was not recovered. */
static int move_outside(const struct walk *w, const char *oid, char location[PATH_MAX], struct err *e)
{
	char data[PATH_MAX], real[PATH_MAX], path[PATH_MAX], files[PATH_MAX];
	size_t len = strlen(procs_real_dir(w->ctx->inst->data_dir, data));
	const char *inner;

	procs_real_dir(location, real);
	if (is_inside(real, data) || strcmp(real, data) == 0)
		inner = real + len;
	else if (is_inside(location, w->ctx->inst->data_dir))
		inner = location + strlen(w->ctx->inst->data_dir);
	else
		return ERR_OK;
	backup_path(w->dir, inner, path);
	snprintf(location, PATH_MAX, "%.*s-%s", DRIVER_PATH_SIZE, data, oid);
	return file_each_entry(space_path(w->dir, oid, files), remove_namesake, path, e);
}

static int check_room(const char *files, const char *location, struct err *e)
{
	uint64_t bytes;

	TRY(tree_measure(&(struct tree){files, NULL}, location, &bytes, e));
	if (access(location, W_OK) != 0)
		return err_sys(e, errno, "cannot write to the tablespace \"%s\"", location);
	if (bytes > 0 && space_require(location, bytes, e) != ERR_OK)
		return err_wrap(e, "a tablespace does not fit");
	return ERR_OK;
}

/* Not a subdirectory of the location: pg_rewind would take it for a part of the other database. */
static int choose(const char *link, const char *oid, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	char files[PATH_MAX], location[PATH_MAX];

	if (!file_exists(space_path(w->dir, oid, files))) /* dropped before the target */
		return file_remove(link, e);
	if (!file_read_link(link, location))
		return err_sys(e, errno, "read \"%s\"", link);
	TRY(move_outside(w, oid, location, e));
	if (!pg_space_is_available(w->ctx, location))
		snprintf(location + strlen(location), sizeof location - strlen(location), "-%s", w->ctx->inst->group);
	if (!pg_space_is_available(w->ctx, location))
		return err_set(e, ERR_REFUSED, "tablespace: \"%s\" contains files of another database: empty it", location);
	if (file_make_dirs(location, 0700, e) != ERR_OK)
		return err_wrap(e, "tablespace: create \"%s\" for the server's user on every data node", location);
	TRY(check_room(files, location, e));
	return file_set_link(link, location, e);
}

int pg_backup_spaces_choose(const struct driver_ctx *ctx, const char *copy, struct err *e)
{
	char dir[PATH_MAX];

	return file_each_entry(backup_path(copy, PG_LOCATIONS, dir), choose, &(struct walk){ctx, copy}, e);
}

static int stage(const char *link, const char *oid, const void *copy, struct err *e)
{
	char files[PATH_MAX], staged[PATH_MAX], location[PATH_MAX];

	if (!file_read_link(link, location))
		return err_sys(e, errno, "read \"%s\"", link);
	TRY(file_make_dirs(backup_path(location, SWAP_NEW, staged), 0700, e));
	TRY(swap_fill(space_path(copy, oid, files), staged, e));
	return file_set_link(files, staged, e);
}

int pg_backup_spaces_stage(const char *copy, struct err *e)
{
	char dir[PATH_MAX];

	TRY(file_each_entry(backup_path(copy, PG_LOCATIONS, dir), stage, copy, e));
	return file_remove_tree(dir, true, e);
}

struct listing {
	const char *database; /* a data directory or a copy */
	struct buf *places;
};

/* Only one version's directory is replaced or released, because servers of other versions may share the location. */
static int list_place(const char *link, const char *oid, const void *arg, struct err *)
{
	const struct listing *l = arg;
	char files[PATH_MAX], version[NAME_MAX + 1];
	AUTO(closedir_local) DIR *dir = file_open_dir(space_path(l->database, oid, files));
	const struct dirent *d;
	unsigned count = 0;

	if (dir == NULL)
		return ERR_OK;
	while ((d = file_next_entry(dir)) != NULL)
		if (strncmp(d->d_name, "PG_", 3) == 0 && count++ == 0)
			STR_COPY(version, d->d_name);
	if (count == 1)
		snapshot_add(l->places, link, version);
	return ERR_OK;
}

int pg_backup_list_places(struct driver_ctx *ctx, const char *copy, struct buf *places, struct err *e)
{
	char dir[PATH_MAX];

	TRY(file_each_entry(backup_path(copy, PG_LOCATIONS, dir), list_place, &(struct listing){copy, places}, e));
	snapshot_add(places, pg_data_path(ctx, "pg_wal", dir), "*");
	snapshot_add(places, pg_data_path(ctx, "pg_xlog", dir), "*");
	if (!file_exists(pg_data_path(ctx, "pg_tblspc", dir)))
		return ERR_OK;
	return file_each_entry(dir, list_place, &(struct listing){ctx->inst->data_dir, places}, e);
}

int pg_backup_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	if (order == NULL)
		return set_aside_check_space(ctx, pg_linked_dirs, e);
	return set_aside_data_dir(ctx, order, pg_linked_dirs, e);
}
