#include "drivers/pgbase/check/links.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

/* A base backup gets the WAL by other means, and needs nothing of the rest. */
#define NOT_COPIED "pg_@(wal|xlog|replslot|dynshmem|notify|serial|snapshots|subtrans)"

struct search {
	size_t root_len;
	const char *skipped; /* a pattern of directories and links */
	pg_link_fn *fn;
	const void *arg;
};

/* A tablespace's location may also hold other files than the server's. */
static bool is_data(const char *relative, const char *name)
{
	if (strchr(relative, '/') == NULL)
		return fnmatch(PG_DATA_ENTRY, name, FNM_EXTMATCH) == 0;
	if (fnmatch("pg_tblspc/*/*", relative, FNM_PATHNAME) == 0)
		return strncmp(name, "PG_", strlen("PG_")) == 0;
	return !swap_is_kept(name);
}

bool pg_links_is_foreign(const char *relative)
{
	return fnmatch("@(base|global|pg_tblspc/*)/*", relative, FNM_EXTMATCH) == 0 &&
	       fnmatch("@([0-9]*|t[0-9]*_*|pg_*|PG_*)", strrchr(relative, '/') + 1, FNM_EXTMATCH) != 0;
}

static int search_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct search *s = arg;
	const char *relative = path + s->root_len;
	struct stat st;

	if (!is_data(relative, name))
		return ERR_OK;
	if (lstat(path, &st) != 0) {
		if (errno != ENOENT)
			return err_sys(e, errno, "stat \"%s\"", path);
		return ERR_OK;
	}
	if (S_ISREG(st.st_mode) || fnmatch(s->skipped, relative, FNM_EXTMATCH) == 0)
		return ERR_OK;
	if (S_ISLNK(st.st_mode)) {
		TRY(s->fn(path, relative, s->arg, e));
		if (stat(path, &st) != 0)
			return ERR_OK;
	}
	if (!S_ISDIR(st.st_mode) || pg_links_is_foreign(relative))
		return ERR_OK;
	int rc = file_each_entry(path, search_entry, s, e);
	return file_exists(path) ? rc : ERR_OK; /* a database was dropped meanwhile */
}

int pg_links_visit(const char *data_dir, pg_link_fn *fn, const void *arg, struct err *e)
{
	return file_each_entry(data_dir, search_entry, &(struct search){strlen(data_dir) + 1, "", fn, arg}, e);
}

static int refuse(const char *path, const char *relative, const void *, struct err *e)
{
	if (fnmatch("pg_tblspc/*", relative, FNM_PATHNAME) == 0 || pg_links_is_foreign(relative))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "\"%s\" is a symbolic link, whose data a base backup would lack: " PG_LINK_ADVICE, path);
}

int pg_links_check(const struct driver_ctx *ctx, struct err *e)
{
	const char *dir = ctx->inst->data_dir;

	return file_each_entry(dir, search_entry, &(struct search){strlen(dir) + 1, NOT_COPIED, refuse, NULL}, e);
}
