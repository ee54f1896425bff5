#include "drivers/check/survey.h"

#include "core/base/try.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Set by shells, by systemd and by start scripts, or replaced by managed settings. */
static const char incidental_variables[] =
        "@(_*|HOME|USER|LOGNAME|SHELL|SHLVL|PWD|OLDPWD|MAIL|HOSTNAME|DISPLAY|EDITOR|PAGER|PS[1-4]|STY|*TERM|TERM*|TMUX*|HIST*|"
        "LESS*|LS_COLORS|MOTD_*|BASH*|SSH_*|SUDO_*|XDG_*|DBUS_*|DEBIAN_*|DPKG_*|"
        "INVOCATION_ID|JOURNAL_STREAM|NOTIFY_SOCKET|SYSTEMD_*|LISTEN_*|WATCHDOG_*|MEMORY_PRESSURE_*|RUNTIME_DIRECTORY|MHA_*|"
        "PGDATA|PGHOST|PGPORT|PGLOCALEDIR|PGSYSCONFDIR|PG_GRANDPARENT_PID|PG_OOM_*|GAUSSHOME|"
        "MYSQLD_*|MYSQL_HOME|MARIADB_HOME|MYSQL_GROUP_SUFFIX|MYSQL_*_PORT|MYSQL_PWD)=*";
static const char standard_path[] = "PATH=*(?(/usr|/usr/local)/@(bin|sbin|games)?(:))";

void survey_init(struct survey *s)
{
	*s = (struct survey){.settings = json_array(),
	                     .hba = json_array(),
	                     .statements = json_array(),
	                     .environment = json_array(),
	                     .required_paths = json_array(),
	                     .listen = json_array(),
	                     .differences = json_array(),
	                     .files = json_object()};
}

void survey_done(struct survey *s)
{
	buf_done(&s->arguments);
	buf_done(&s->variables);
	json_decref(s->settings);
	json_decref(s->hba);
	json_decref(s->statements);
	json_decref(s->environment);
	json_decref(s->required_paths);
	json_decref(s->listen);
	json_decref(s->logins);
	json_decref(s->differences);
	json_decref(s->files);
	free((void *)s->instance.settings);
	free((void *)s->instance.hba);
	free((void *)s->instance.environment);
}

void survey_add(struct survey *s, json_t *list, const char *format, ...)
{
	AUTO(free_local) char *text = nullptr;
	va_list ap;

	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0)
		abort();
	va_end(ap);
	if (json_array_append_new(list, json_string(text)) != 0 && s->error.code == ERR_OK)
		(void)err_set(&s->error, ERR_REFUSED, "\"%.*s\" cannot be carried over: convert it to UTF-8",
		              (int)strcspn(text, "="), text);
}

void survey_add_variable(struct survey *s, const char *variable)
{
	if (fnmatch("[!=]*=*", variable, 0) == 0 && fnmatch(incidental_variables, variable, FNM_EXTMATCH) != 0 &&
	    fnmatch(standard_path, variable, FNM_EXTMATCH) != 0)
		survey_add(s, s->environment, "%s", variable);
}

const char *survey_find_host_zone(char *buf)
{
	const char *dir = file_read_link("/etc/localtime", buf) ? strstr(buf, "zoneinfo/") : nullptr;

	return dir != nullptr ? dir + strlen("zoneinfo/") : nullptr;
}

void survey_add_listen(struct survey *s, const char *list)
{
	AUTO(free_local) char *copy = mem_strdup(list);
	char *rest = copy, *address;

	while ((address = strsep(&rest, ", \t\"")) != NULL)
		if (address[0] != '\0')
			survey_add(s, s->listen, "%s", address);
}

void survey_add_login(struct survey *s, const char *name, bool is_local, bool has_credential)
{
	AUTO(free_local) char *valid = str_utf8(name);
	json_t *login = json_pack("{s:s,s:b,s:b}", "name", valid, "is_local", is_local, "has_credential", has_credential);

	json_array_append_new(s->logins, login);
}

/* Configuration files may have any encoding. */
void survey_add_file(struct survey *s, const char *name, const struct buf *content)
{
	AUTO(free_local) char *hex = mem_alloc(2 * content->len + 1);

	json_object_set_new(s->files, name, json_string(str_hex(content->data, content->len, hex)));
}

void survey_require(struct survey *s, const char *path)
{
	char entry[PATH_MAX];
	size_t len = strlen(path);
	struct stat st;

	if (path[0] != '/' || stat(path, &st) != 0 || access(path, R_OK) != 0)
		return;
	while (len > 0 && path[len - 1] == '/')
		len--;
	snprintf(entry, sizeof entry, "%.*s%s", (int)len, path, S_ISDIR(st.st_mode) && access(path, W_OK) == 0 ? "/" : "");
	for (size_t i = 0; i < json_array_size(s->required_paths); i++)
		if (strcmp(json_string_value(json_array_get(s->required_paths, i)), entry) == 0)
			return;
	if (len > 0)
		survey_add(s, s->required_paths, "%s", entry);
}

void survey_require_parent(struct survey *s, const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof copy, "%sx", path); /* the file's name may be empty */
	survey_require(s, dirname(copy));
}

const char *survey_next(const struct buf *list, const char *previous)
{
	size_t at = 0;

	if (previous != NULL)
		at = (size_t)(previous - list->data) + strlen(previous) + 1;
	return at < list->len ? list->data + at : NULL;
}

const char *survey_variable(const struct survey *s, const char *name)
{
	size_t len = strlen(name);

	for (const char *v = NULL; (v = survey_next(&s->variables, v)) != NULL;)
		if (strncmp(v, name, len) == 0 && v[len] == '=')
			return v + len + 1;
	return NULL;
}

const char *survey_inside(const struct driver_ctx *ctx, const char *path)
{
	char prefix[PATH_MAX];
	struct stat data, st;

	if (path[0] != '/' || stat(ctx->inst->data_dir, &data) != 0)
		return NULL;
	for (size_t len = 0; path[len] != '\0';) {
		len += 1 + strcspn(path + len + 1, "/");
		snprintf(prefix, sizeof prefix, "%.*s", (int)len, path);
		if (stat(prefix, &st) == 0 && st.st_dev == data.st_dev && st.st_ino == data.st_ino)
			return path + len + strspn(path + len, "/");
	}
	return NULL;
}

static char **borrow_lines(const json_t *list, unsigned *ret_count)
{
	char **lines = mem_alloc((json_array_size(list) + 1) * sizeof *lines);

	*ret_count = (unsigned)json_array_size(list);
	for (unsigned i = 0; i < *ret_count; i++)
		lines[i] = (char *)(uintptr_t)json_string_value(json_array_get(list, i));
	return lines;
}

/* The server's user controls the environment, so root's privileges are dropped first. */
int survey_apply(struct survey *s, struct driver_ctx *ctx, struct err *e)
{
	if (s->error.code != ERR_OK)
		return err_set(e, s->error.code, "%s", s->error.text);
	if (setresuid(getuid(), getuid(), getuid()) != 0)
		return err_sys(e, errno, "could not drop privileges");
	s->instance = *ctx->inst;
	s->instance.settings = borrow_lines(s->settings, &s->instance.settings_count);
	s->instance.hba = borrow_lines(s->hba, &s->instance.hba_count);
	s->instance.environment = borrow_lines(s->environment, &s->instance.environment_count);
	if (s->instance.port == 0)
		s->instance.port = (uint16_t)s->port;
	ctx->inst = &s->instance;
	ctx->driver->close(ctx);
	return driver_open(ctx, e);
}
