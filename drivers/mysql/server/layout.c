#include "drivers/mysql/server/layout.h"

#include "core/base/fs_space.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/own_logs.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/text.h"
#include "drivers/host/disk_list.h"
#include "drivers/host/file.h"
#include "drivers/host/snapshot.h"
#include "drivers/host/swap.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define INDEX_MAX   (64 << 20)
#define PATTERNS    2
#define PLACE_COUNT (countof(kinds))
#define FULL_SIZE   (PATH_MAX + NAME_MAX + 2)

static const struct {
	const char *option, *patterns[PATTERNS];
	bool can_grow;
} kinds[] = {
        {"log_bin", {NULL}, true}, /* its value ends in the files' base name */
        {"innodb_log_group_home_dir", {"ib_logfile*", "#innodb_redo"}, false},
        {"innodb_undo_directory", {"undo*[0-9][0-9][0-9]", "*.ibu"}, true},
        {"innodb_doublewrite_dir", {"#ib_*.dblwr"}, false},
        {"aria_log_dir_path", {"aria_log*"}, true},
};

struct place {
	char dir[FULL_SIZE];    /* as configured, but absolute */
	char real[PATH_MAX];    /* without links; "": it does not exist */
	char top[NAME_MAX + 1]; /* the entry of the data directory through which it is reached; "": none */
	bool is_outside;        /* replacing the data directory leaves it as it is */
	char own_pattern[OPTION_VALUE_SIZE + 2];
	const char *patterns[PATTERNS];
};

/* Called with a matching file's name in the directory that is listed. */
typedef int visit_fn(const struct driver_ctx *ctx, const struct place *p, const char *name, struct err *e);

bool layout_is_option(const char *name)
{
	for (size_t i = 0; i < PLACE_COUNT; i++)
		if (strcmp(kinds[i].option, name) == 0)
			return true;
	return false;
}

/* The option may be given without a name, and the servers drop an extension. */
char *layout_binlog(const struct driver_ctx *ctx, char *buf)
{
	char *name;

	if (!options_get(ctx, "log_bin", buf) || strcasecmp(buf, "ON") == 0 || strcmp(buf, "1") == 0 || buf[0] == '\0')
		str_copy(buf, OPTION_VALUE_SIZE, "binlog");
	name = strrchr(buf, '/') != NULL ? strrchr(buf, '/') + 1 : buf;
	if (strrchr(name, '.') != NULL)
		*strrchr(name, '.') = '\0';
	if (name[0] == '\0')
		str_copy(name, OPTION_VALUE_SIZE - (size_t)(name - buf), "binlog");
	return buf;
}

/* What follows dir in path, without leading slashes; NULL if path is not dir or below it. */
static const char *below(const char *path, const char *dir)
{
	size_t len = strlen(dir);

	while (len > 0 && dir[len - 1] == '/')
		len--;
	return strncmp(path, dir, len) == 0 && (path[len] == '/' || path[len] == '\0') ? path + len + strspn(path + len, "/")
	                                                                               : NULL;
}

static char *join(const char *dir, const char *name, char *buf)
{
	snprintf(buf, FULL_SIZE, "%.*s/%.*s", PATH_MAX - 1, dir, NAME_MAX, name);
	return buf;
}

static bool is_mounted(const struct driver_ctx *ctx, const struct place *p)
{
	char path[FULL_SIZE];

	return p->top[0] != '\0' && swap_is_mount_point(join(ctx->inst->data_dir, p->top, path));
}

/* False if files of this kind are directly in the data directory. */
static bool find_place(const struct driver_ctx *ctx, size_t kind, struct place *p)
{
	char value[OPTION_VALUE_SIZE], data[PATH_MAX], *name;
	const char *inner, *dir = value;

	assert(kind < PLACE_COUNT);
	memset(p, 0, sizeof *p);
	memcpy((void *)p->patterns, (const void *)kinds[kind].patterns, sizeof p->patterns);
	if (kind == 0 && (name = strrchr(layout_binlog(ctx, value), '/')) != NULL) {
		*name++ = '\0';
		snprintf(p->own_pattern, sizeof p->own_pattern, "%s.*", name);
		p->patterns[0] = p->own_pattern;
	} else if (kind == 0 || !options_get(ctx, kinds[kind].option, value)) {
		return false;
	}
	dir += strncmp(dir, "./", 2) == 0 ? 2 : 0;
	snprintf(p->dir, sizeof p->dir, "%s%s%s", dir[0] == '/' ? "" : ctx->inst->data_dir, dir[0] == '/' ? "" : "/", dir);
	if ((inner = below(p->dir, ctx->inst->data_dir)) != NULL && inner[0] != '.')
		snprintf(p->top, sizeof p->top, "%.*s", (int)strcspn(inner, "/"), inner);
	if (realpath(p->dir, p->real) == NULL || realpath(ctx->inst->data_dir, data) == NULL) {
		p->real[0] = '\0';
		return true;
	}
	p->is_outside = below(p->real, data) == NULL || is_mounted(ctx, p);
	return strcmp(p->real, data) != 0;
}

uint64_t layout_free_bytes(const struct driver_ctx *ctx)
{
	uint64_t least = fs_free_bytes(ctx->inst->data_dir);
	struct place p;

	for (size_t i = 0; i < PLACE_COUNT; i++) {
		if (kinds[i].can_grow && find_place(ctx, i, &p)) {
			uint64_t bytes = fs_free_bytes(p.dir);

			least = MIN(least, bytes);
		}
	}
	return least;
}

static bool matches(const struct place *p, const char *name)
{
	for (size_t i = 0; i < PATTERNS && p->patterns[i] != NULL; i++)
		if (fnmatch(p->patterns[i], name, 0) == 0)
			return true;
	return false;
}

static int visit_dir(const struct driver_ctx *ctx, const struct place *p, const char *dir, visit_fn *visit, struct err *e)
{
	AUTO(closedir_local) DIR *files = file_open_dir(dir);
	const struct dirent *d;

	if (files == NULL)
		return err_sys(e, errno, "cannot read \"%s\"", dir);
	while ((d = file_next_entry(files)) != NULL)
		if (matches(p, d->d_name))
			TRY(visit(ctx, p, d->d_name, e));
	return ERR_OK;
}

/* The files of all places outside the data directory; with is_inside, what has their names in the data directory. */
static int visit_outside(const struct driver_ctx *ctx, bool is_inside, visit_fn *visit, struct err *e)
{
	struct place p;

	for (size_t i = 0; i < PLACE_COUNT; i++)
		if (find_place(ctx, i, &p) && p.is_outside)
			TRY(visit_dir(ctx, &p, is_inside ? ctx->inst->data_dir : p.real, visit, e));
	return ERR_OK;
}

static int add_link(const struct driver_ctx *ctx, const struct place *p, const char *name, struct err *e)
{
	char target[FULL_SIZE], path[FULL_SIZE];

	if (symlink(join(p->real, name, target), join(ctx->inst->data_dir, name, path)) != 0 && errno != EEXIST)
		return err_sys(e, errno, "cannot create the link \"%s\"", path);
	return ERR_OK;
}

static int remove_link(const struct driver_ctx *ctx, const struct place *p, const char *name, struct err *e)
{
	char target[FULL_SIZE], path[FULL_SIZE], text[FULL_SIZE] = "";

	if (readlink(join(ctx->inst->data_dir, name, path), text, sizeof text - 1) < 0 ||
	    strcmp(text, join(p->real, name, target)) != 0)
		return ERR_OK;
	return file_remove(path, e);
}

/* Rewrite the index. dir NULL: with names relative to the data directory. Else a relative name becomes absolute, in dir unless
 * the data directory has the file: the servers look for all relative names in the directory of log_bin. */
static int rewrite_index(const struct driver_ctx *ctx, const char *from, const char *dir, struct err *e)
{
	char path[FULL_SIZE], *save = NULL;
	AUTO(buf_done) struct buf old = {};
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(from, INDEX_MAX, &old, e);

	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	for (char *line = text_first_line(&old, &save); line != NULL; line = strtok_r(NULL, "\n", &save)) {
		const char *name = strrchr(line, '/') != NULL ? strrchr(line, '/') + 1 : line;

		if (dir == NULL || (dir[0] == '\0' && line[0] != '/'))
			buf_printf(&text, "./%s\n", name);
		else if (line[0] == '/')
			buf_printf(&text, "%s\n", line);
		else
			buf_printf(&text, "%s\n",
			           file_exists(join(ctx->inst->data_dir, name, path)) ? path : join(dir, name, path));
	}
	if (text.len == 0)
		return ERR_OK;
	return file_update(join(ctx->inst->data_dir, "binlog.index", path), text.data, NULL, e);
}

/* False if the unmanaged server has no index other than ours. A server whose log_bin was changed has left an outdated one, so
 * the newer of the two counts. */
static bool find_indexes(const struct driver_ctx *ctx, char *ret_theirs, char *ret_ours, bool *ret_is_ours_current)
{
	char value[OPTION_VALUE_SIZE];
	struct stat theirs, ours;

	if (!options_get(ctx, "log_bin_index", value))
		strncat(layout_binlog(ctx, value), ".index", sizeof value - strlen(value) - 1);
	if (value[0] == '/')
		str_copy(ret_theirs, FULL_SIZE, value);
	else
		join(ctx->inst->data_dir, value, ret_theirs);
	*ret_is_ours_current = false;
	if (stat(ret_theirs, &theirs) != 0)
		return false;
	if (stat(join(ctx->inst->data_dir, "binlog.index", ret_ours), &ours) != 0)
		return true;
	*ret_is_ours_current = ours.st_mtime >= theirs.st_mtime;
	return ours.st_dev != theirs.st_dev || ours.st_ino != theirs.st_ino;
}

int layout_take_index(const struct driver_ctx *ctx, struct err *e)
{
	char theirs[FULL_SIZE], ours[FULL_SIZE];
	bool is_ours_current;
	struct place p;

	if (!find_indexes(ctx, theirs, ours, &is_ours_current) || is_ours_current)
		return ERR_OK;
	return rewrite_index(ctx, theirs, find_place(ctx, 0, &p) ? p.dir : "", e);
}

int layout_return_index(const struct driver_ctx *ctx, struct err *e)
{
	char theirs[FULL_SIZE], ours[FULL_SIZE];
	AUTO(buf_done) struct buf text = {};
	bool is_ours_current;

	if (!find_indexes(ctx, theirs, ours, &is_ours_current) || !is_ours_current)
		return ERR_OK;
	TRY(file_read_tail(ours, INDEX_MAX, &text, e));
	TRY(file_write(theirs, text.data, text.len, e));
	return file_remove(ours, e);
}

int layout_prepare(const struct driver_ctx *ctx, struct err *e)
{
	char index[FULL_SIZE];
	struct place p;

	for (size_t i = 0; i < PLACE_COUNT; i++) {
		if (!find_place(ctx, i, &p))
			continue;
		int rc = file_make_dirs(p.dir, 0700, e);
		if (rc != ERR_OK) {
			err_wrap(e, "%s", kinds[i].option);
			return rc;
		}
	}
	TRY(visit_outside(ctx, true, remove_link, e)); /* left by an interrupted layout_set_aside */
	if (!find_place(ctx, 0, &p))
		return ERR_OK;
	return rewrite_index(ctx, join(ctx->inst->data_dir, "binlog.index", index), p.dir, e);
}

static int refuse_file(const struct driver_ctx *ctx, const struct place *p, const char *name, struct err *e)
{
	return err_set(e, ERR_REFUSED, "\"%s/%s\" exists although \"%s\" holds no database: move it away", p->dir, name,
	               ctx->inst->data_dir);
}

int layout_require_unused(const struct driver_ctx *ctx, struct err *e)
{
	return visit_outside(ctx, false, refuse_file, e);
}

static int remove_file(const struct driver_ctx *, const struct place *p, const char *name, struct err *e)
{
	char path[FULL_SIZE];
	struct stat st;

	if (lstat(join(p->real, name, path), &st) == 0 && S_ISDIR(st.st_mode))
		return file_remove_tree(path, true, e);
	return file_remove(path, e);
}

/* The outside files are linked into the data directory meanwhile, so that the entry is a database that runs by itself. Its
 * index must not name the live server's files. order NULL: only check the space. */
static int link_and_set_aside(const struct driver_ctx *ctx, const struct dbd_msg *order, bool is_rewind, struct err *e)
{
	const char *follow[PLACE_COUNT * PATTERNS + 1] = {NULL};
	AUTO(free_local) struct place *places = mem_alloc(PLACE_COUNT * sizeof *places);
	char index[FULL_SIZE];
	size_t count = 0;

	for (size_t i = 0; i < PLACE_COUNT; i++)
		for (size_t k = 0; k < PATTERNS && (k > 0 || find_place(ctx, i, &places[i])); k++)
			if (places[i].is_outside && places[i].patterns[k] != NULL)
				follow[count++] = places[i].patterns[k];
	TRY(visit_outside(ctx, false, add_link, e));
	if (order != NULL && places[0].is_outside)
		TRY(rewrite_index(ctx, join(ctx->inst->data_dir, "binlog.index", index), NULL, e));
	if (is_rewind)
		return set_aside_before_rewind(ctx, order, follow, e);
	if (order != NULL)
		return set_aside_data_dir(ctx, order, follow, e);
	return set_aside_check_space(ctx, follow, e);
}

/* The links and the index are restored also after a failure. */
static int set_aside(const struct driver_ctx *ctx, const struct dbd_msg *order, bool is_rewind, struct err *e)
{
	int rc = link_and_set_aside(ctx, order, is_rewind, e);
	int restored = layout_prepare(ctx, rc == ERR_OK ? e : NULL);

	return rc == ERR_OK ? restored : rc;
}

int layout_set_aside(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	return set_aside(ctx, order, false, e);
}

int layout_keep(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	return set_aside(ctx, order, true, e);
}

int layout_check_space(const struct driver_ctx *ctx, struct err *e)
{
	return layout_set_aside(ctx, NULL, e);
}

struct gathering {
	const struct place *place;
	const char *copy;
};

static int gather_file(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct gathering *g = arg;
	char to[FULL_SIZE];
	struct stat st;

	if (!matches(g->place, name))
		return ERR_OK;
	if (!g->place->is_outside)
		return file_move_into(path, g->copy, name, e);
	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return set_aside_copy_data(path, NULL, join(g->copy, name, to), e);
	return file_copy(path, join(g->copy, name, to), e);
}

int layout_gather(const struct driver_ctx *ctx, const char *copy, bool is_live, struct err *e)
{
	char path[FULL_SIZE], data[PATH_MAX];
	struct place p;

	if (realpath(ctx->inst->data_dir, data) == NULL)
		return err_sys(e, errno, "cannot resolve \"%s\"", ctx->inst->data_dir);
	for (size_t i = 0; i < PLACE_COUNT; i++) {
		if (!find_place(ctx, i, &p) || p.real[0] == '\0')
			continue;
		if (!p.is_outside)
			TRY(file_each_entry(join(copy, below(p.real, data), path), gather_file, &(struct gathering){&p, copy},
			                    e));
		else if (is_live)
			TRY(file_each_entry(p.real, gather_file, &(struct gathering){&p, copy}, e));
		/* What remains is a link to the instance's files, or a second copy of them. */
		if (p.is_outside && p.top[0] != '\0' && unlink(join(copy, p.top, path)) != 0)
			TRY(file_remove_tree(path, true, e));
	}
	return ERR_OK;
}

void layout_list_directories(const struct driver_ctx *ctx, struct buf *dirs, struct buf *fixed)
{
	struct place p;

	for (size_t i = 0; i < PLACE_COUNT; i++)
		disk_list_add(kinds[i].can_grow ? dirs : fixed, find_place(ctx, i, &p) ? p.dir : ctx->inst->data_dir);
}

void layout_list_places(const struct driver_ctx *ctx, struct buf *places)
{
	struct place p;

	for (size_t i = 0; i < PLACE_COUNT; i++) {
		if (!find_place(ctx, i, &p))
			continue;
		for (size_t k = 0; k < PATTERNS && p.patterns[k] != NULL; k++)
			snapshot_add(places, p.dir, p.patterns[k]);
	}
}

int layout_visit_outside(const struct driver_ctx *ctx, const struct tree_visitor *v, struct err *e)
{
	char others[OPTION_VALUE_SIZE + 64];
	struct tree_visitor own = *v;
	struct place p;

	own.skipped = others;
	for (size_t i = 0; i < PLACE_COUNT; i++) {
		if (!find_place(ctx, i, &p) || !p.is_outside || is_mounted(ctx, &p))
			continue;
		for (size_t k = 0; k < PATTERNS && p.patterns[k] != NULL; k++) {
			snprintf(others, sizeof others, "!(%s?(/*))", p.patterns[k]);
			TRY(tree_visit(&(struct tree){p.real, NULL}, &own, e));
		}
	}
	return ERR_OK;
}

static void add_log(const struct driver_ctx *ctx, struct buf *list, enum own_log_kind kind, char *path)
{
	char pattern[OPTION_VALUE_SIZE + 64];
	const char *slash = strrchr(path, '/');

	/* The longer numbers of binary logs must not match. */
	snprintf(pattern, sizeof pattern, "%s?(.err|.log)?(.old|.[0-9]?([0-9])?([0-9]))", slash != NULL ? slash + 1 : path);
	own_logs_add(ctx, list, kind, dirname(path), pattern);
}

/* Not all of *.log: tc.log and ddl_recovery.log, for example, belong to the database. */
void layout_list_own_logs(const struct driver_ctx *ctx, struct buf *list)
{
	static const char *const options[] =
	        {"server_audit_file_path", "audit_log_file",      "log_error",   "general_log_file",
	         "slow_query_log_file",    "log_slow_query_file", "log_basename"};
	char value[OPTION_VALUE_SIZE] = "";

	own_logs_add(ctx, list, OWN_LOG_AUDIT, ".", "?(server_)audit*.log*");
	for (size_t i = 0; i < countof(options); i++)
		if (options_get_for_replica(ctx, options[i], value))
			add_log(ctx, list, strstr(options[i], "audit") != NULL ? OWN_LOG_AUDIT : OWN_LOG_SINGLE, value);
	own_logs_add(ctx, list, OWN_LOG_SINGLE, ".", "*@(.err|-slow.log)?(.old)");
	if (gethostname(value, sizeof value) == 0) {
		value[strcspn(value, ".")] = '\0';
		add_log(ctx, list, OWN_LOG_SINGLE, value);
	}
}

/* mv copies if the place is on another file system. */
static int move_out(const struct driver_ctx *ctx, const struct place *p, const char *name, struct err *e)
{
	char path[FULL_SIZE];
	const char *argv[] = {"/bin/sh", "-c", "mv -- \"$1\" \"$2\" && sync -f \"$2\"", "mha-dbd", path, p->dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};

	join(ctx->inst->data_dir, name, path);
	return tool_run(&t, NULL, e);
}

/* mariabackup takes a link to a directory for a database, and copies it as an empty directory. */
static int keep_link(const struct driver_ctx *ctx, const struct place *p, const char *copy, struct err *e)
{
	char path[FULL_SIZE], text[PATH_MAX] = "";

	if (p->top[0] == '\0' || readlink(join(ctx->inst->data_dir, p->top, path), text, sizeof text - 1) < 0)
		return ERR_OK;
	if ((remove(join(copy, p->top, path)) != 0 && errno != ENOENT) || symlink(text, path) != 0)
		return err_sys(e, errno, "cannot create the link \"%s\"", path);
	return ERR_OK;
}

int layout_swap(const struct driver_ctx *ctx, const char *copy, struct err *e)
{
	struct place p;

	TRY(visit_outside(ctx, false, remove_file, e));
	for (size_t i = 0; i < PLACE_COUNT; i++)
		if (find_place(ctx, i, &p))
			TRY(keep_link(ctx, &p, copy, e));
	TRY(swap_data_dir(ctx->inst->data_dir, e));
	TRY(layout_prepare(ctx, e));
	for (size_t i = 1; i < PLACE_COUNT; i++) /* a copy has no binary logs */
		if (find_place(ctx, i, &p))
			TRY(visit_dir(ctx, &p, ctx->inst->data_dir, move_out, e));
	return external_tables_place(ctx, e);
}
