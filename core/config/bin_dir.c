#include "core/config/bin_dir.h"

#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/tool.h"
#include "core/base/try.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Debian, the PostgreSQL project's RPMs, a build from source, a distribution's own RPMs. If two have the same major version,
 * the first is used. */
#define LOCATIONS          "{/usr/lib/postgresql/*,/usr/pgsql-*,/usr/local/pgsql,/usr/local,/usr}/bin"
#define INSTALLATIONS_MAX  32
#define VERSION_TIMEOUT_MS 5000

struct installations {
	const char *dirs[INSTALLATIONS_MAX];
	size_t count;
	glob_t matches; /* owns the strings */
};

static void installations_done(struct installations *all)
{
	globfree(&all->matches);
}

/* A client-only package does not count, and neither does a link to a server that is listed already. */
static void list_installations(struct installations *all)
{
	struct stat seen[INSTALLATIONS_MAX] = {0}, st;
	char path[PATH_MAX];
	size_t i, j;

	if (glob(LOCATIONS, GLOB_BRACE, NULL, &all->matches) != 0)
		return;
	for (i = 0; i < all->matches.gl_pathc && all->count < INSTALLATIONS_MAX; i++) {
		snprintf(path, sizeof path, "%s/postgres", all->matches.gl_pathv[i]);
		if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
			continue;
		for (j = 0; j < all->count && (seen[j].st_dev != st.st_dev || seen[j].st_ino != st.st_ino); j++)
			continue;
		if (j < all->count)
			continue;
		seen[all->count] = st;
		all->dirs[all->count++] = all->matches.gl_pathv[i];
	}
}

bool bin_dir_is_packaged(const char *dir)
{
	return fnmatch("/usr/lib/postgresql/*", dir, 0) == 0 || fnmatch("/usr/pgsql-*", dir, 0) == 0;
}

/* From the directory's name if that is a packager's, otherwise from the server. */
unsigned bin_dir_major(const char *dir)
{
	char program[PATH_MAX];
	const char *const argv[] = {program, "--version", NULL};
	const struct tool t = {.argv = argv, .limit_ms = VERSION_TIMEOUT_MS};
	const char *digits = bin_dir_is_packaged(dir) ? strpbrk(dir, "0123456789") : NULL;
	AUTO(buf_done) struct buf out = {0};

	snprintf(program, sizeof program, "%s/postgres", dir);
	if (digits == NULL && tool_run(&t, &out, NULL) == ERR_OK && out.data != NULL)
		digits = strpbrk(out.data, "0123456789");
	return digits != NULL ? (unsigned)strtoul(digits, NULL, 10) : 0;
}

/* Returns 0 or an errno. Root reads files of the server's user here, so a FIFO must not block it. */
static int read_line(const char *path, char *buf, size_t size)
{
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	ssize_t n = fd >= 0 ? read(fd, buf, size - 1) : -1;
	int error = n < 0 ? errno : 0;

	buf[n > 0 ? n : 0] = '\0';
	buf[strcspn(buf, "\n")] = '\0';
	return error;
}

unsigned bin_dir_data_major(const char *data_dir)
{
	char path[PATH_MAX], version[16];

	snprintf(path, sizeof path, "%s/PG_VERSION", data_dir);
	(void)read_line(path, version, sizeof version);
	return (unsigned)strtoul(version, NULL, 10);
}

static bool is_roots(const char *dir, const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof path, "%s/%s", dir, name);
	return stat(path, &st) == 0 && st.st_uid == 0 && (st.st_mode & S_IWOTH) == 0 &&
	       (st.st_gid == 0 || (st.st_mode & S_IWGRP) == 0);
}

/* The newest one in this range of versions. node.yaml does not name it, so root must have put it there. */
static bool find_installed(unsigned min, unsigned max, char ret[PATH_MAX])
{
	AUTO(installations_done) struct installations all = {};
	unsigned best = 0;

	list_installations(&all);
	for (size_t i = 0; i < all.count; i++) {
		unsigned major = 0;

		if (is_roots(all.dirs[i], ".") && is_roots(all.dirs[i], "postgres"))
			major = bin_dir_major(all.dirs[i]);
		if (major > best && major >= min && major <= max && str_copy(ret, PATH_MAX, all.dirs[i]))
			best = major;
	}
	return best != 0;
}

static bool has_major(const struct config_instance *inst, unsigned major, char ret[PATH_MAX])
{
	return bin_dir_find_program(inst, "postgres", ret) && bin_dir_major(inst->bin_dir) == major &&
	       str_copy(ret, PATH_MAX, inst->bin_dir);
}

int bin_dir_find(const struct config *c, const struct config_instance *inst, unsigned major, char ret[PATH_MAX], struct err *e)
{
	if (has_major(inst, major, ret))
		return ERR_OK;
	for (unsigned i = 0; i < c->engines_count && inst->os_user != NULL; i++) {
		const struct config_instance *other = &c->engines[i];

		if (other->os_user != NULL && strcmp(other->os_user, inst->os_user) == 0 && has_major(other, major, ret))
			return ERR_OK;
	}
	if (find_installed(major, major, ret))
		return ERR_OK;
	return err_set(e, ERR_NOTFOUND, "PostgreSQL %u was not found: install its package, or add it to engines in node.yaml",
	               major);
}

static const char *saved_path(const struct config *c, const struct config_instance *inst, char buf[PATH_MAX])
{
	snprintf(buf, PATH_MAX, "%s/dbd/%s/bin_dir", c->state_dir, inst->group);
	return buf;
}

static void set_bin_dir(struct config_instance *inst, const char *dir)
{
	free(inst->bin_dir);
	inst->bin_dir = mem_strdup(dir);
}

static int report_no_match(const struct config_instance *inst, const struct installations *all, unsigned major, struct err *e)
{
	AUTO(buf_done) struct buf list = {0};
	size_t i;

	for (i = 0; i < all->count; i++)
		buf_printf(&list, "%s%s", i > 0 ? ", " : "", all->dirs[i]);
	if (major != 0)
		return err_set(e, ERR_NOTFOUND,
		               "data directory \"%s\" needs PostgreSQL %u; install it or set bin_dir (found %s)",
		               inst->data_dir, major, list.data);
	return err_set(e, ERR_NOTFOUND,
	               "several PostgreSQL versions are installed and \"%s\" has no valid PG_VERSION; "
	               "set bin_dir to one of %s",
	               inst->data_dir, list.data);
}

static int choose(const struct config *c, struct config_instance *inst, const struct installations *all, struct err *e)
{
	char path[PATH_MAX], version[16], saved[PATH_MAX];
	unsigned major;
	size_t i;
	int error;

	snprintf(path, sizeof path, "%s/PG_VERSION", inst->data_dir);
	error = read_line(path, version, sizeof version);
	if (error != 0 && error != ENOENT)
		return err_set(e, error == EACCES ? ERR_REFUSED : ERR_IO,
		               "several PostgreSQL versions are installed, and \"%s\" cannot be read to choose one: %s", path,
		               strerror(error));
	major = (unsigned)strtoul(version, NULL, 10);
	(void)read_line(saved_path(c, inst, path), saved, sizeof saved);
	for (i = 0; i < all->count; i++) {
		if (major != 0 ? bin_dir_major(all->dirs[i]) == major : strcmp(all->dirs[i], saved) == 0) {
			set_bin_dir(inst, all->dirs[i]);
			return ERR_OK;
		}
	}
	return report_no_match(inst, all, major, e);
}

static int find_postgresql(const struct config *c, struct config_instance *inst, struct err *e)
{
	AUTO(installations_done) struct installations all = {};

	list_installations(&all);
	if (all.count == 0)
		return err_set(e, ERR_NOTFOUND, "no PostgreSQL server was found in " LOCATIONS "; install one or set bin_dir");
	if (all.count > 1)
		return choose(c, inst, &all, e);
	set_bin_dir(inst, all.dirs[0]);
	return ERR_OK;
}

bool bin_dir_has_successor(const char *dir)
{
	AUTO(installations_done) struct installations all = {};
	bool is_found = false;

	if (!bin_dir_is_packaged(dir))
		return false;
	list_installations(&all);
	for (size_t i = 0; i < all.count; i++)
		is_found |= bin_dir_is_packaged(all.dirs[i]) && bin_dir_major(all.dirs[i]) > bin_dir_major(dir);
	return is_found;
}

int bin_dir_resolve(const struct config *c, struct config_instance *inst, struct err *e)
{
	const struct engine *engine = engine_of(inst->engine);
	char dir[PATH_MAX];
	int rc = ERR_OK;

	if (bin_dir_is_packaged(inst->bin_dir) && !bin_dir_find_program(inst, "postgres", dir) &&
	    find_installed(bin_dir_major(inst->bin_dir) + 1, UINT_MAX, dir))
		set_bin_dir(inst, dir);
	if (inst->bin_dir[0] != '\0')
		return ERR_OK;
	if (engine->has_majors)
		rc = find_postgresql(c, inst, e);
	else if (engine->default_bin_dir == NULL)
		rc = err_set(e, ERR_NOTFOUND, "engine %s has no default location; set bin_dir", inst->engine);
	else
		set_bin_dir(inst, engine->default_bin_dir);
	if (rc != ERR_OK)
		err_wrap(e, "instances: group \"%s\"", inst->group);
	return rc;
}

void bin_dir_list(struct buf *ret)
{
	AUTO(installations_done) struct installations all = {};

	list_installations(&all);
	for (size_t i = 0; i < all.count; i++)
		buf_printf(ret, "%s\n", all.dirs[i]);
}

bool bin_dir_find_program(const struct config_instance *inst, const char *name, char ret[PATH_MAX])
{
	static const char *const places[] = {"", "/../bin", "/../sbin"};
	size_t count = engine_of(inst->engine)->has_split_bin_dir ? countof(places) : 1;

	for (size_t i = 0; i < count; i++) {
		snprintf(ret, PATH_MAX, "%s%s/%s", inst->bin_dir, places[i], name);
		if (access(ret, X_OK) == 0)
			return true;
	}
	return false;
}

static int check_data_version(const struct config_instance *inst, struct err *e)
{
	unsigned needed = bin_dir_data_major(inst->data_dir);
	unsigned found = needed != 0 ? bin_dir_major(inst->bin_dir) : 0;

	if (found == 0 || found == needed)
		return ERR_OK;
	return err_set(e, ERR_NOTFOUND, "data directory \"%s\" needs PostgreSQL %u, but bin_dir \"%s\" has version %u",
	               inst->data_dir, needed, inst->bin_dir, found);
}

int bin_dir_check(const struct config_instance *inst, struct err *e)
{
	const struct engine *engine = engine_of(inst->engine), *imitator = engine_of(engine->imitator);
	char path[PATH_MAX], real[PATH_MAX];

	if (engine->is_simulated || (engine->other_server != NULL && bin_dir_find_program(inst, engine->other_server, path)))
		return ERR_OK;
	assert(engine->server != NULL); /* config_check has refused an unknown engine */
	if (!bin_dir_find_program(inst, engine->server, path))
		return err_set(e, ERR_NOTFOUND,
		               "the program %s is not in bin_dir \"%s\": install %s or set bin_dir to the directory of its "
		               "programs",
		               engine->server, inst->bin_dir, inst->engine);
	if (imitator->server != NULL && realpath(path, real) != NULL && strcmp(strrchr(real, '/') + 1, imitator->server) == 0)
		return err_set(e, ERR_NOTFOUND, "\"%s\" is %s's server: use the engine %s", real, imitator->title,
		               imitator->name);
	return engine->has_majors ? check_data_version(inst, e) : ERR_OK;
}

int bin_dir_remember(const struct config *c, const struct config_instance *inst, struct err *e)
{
	char path[PATH_MAX], saved[PATH_MAX];

	if (read_line(saved_path(c, inst, path), saved, sizeof saved) == 0 && strcmp(saved, inst->bin_dir) == 0)
		return ERR_OK;
	return save_file(path, inst->bin_dir, strlen(inst->bin_dir), 0600, e);
}
