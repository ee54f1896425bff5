#include "drivers/pgbase/server/conf_file.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <ctype.h>
#include <dirent.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define FILE_MAX  (1 << 20)
#define DEPTH_MAX 10 /* the server's own limit */

struct visitor {
	pg_conf_visit_fn *visit;
	void *arg;
};

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX limits it */
static void add_file(const struct visitor *v, const char *path, int depth);

/* `at` follows a backslash. Returns the last character of the escape sequence. */
static const char *read_escape(const char *at, char *ret)
{
	static const char letters[] = "bfnrt", controls[] = "\b\f\n\r\t";
	const char *letter = strchr(letters, *at);
	unsigned code = 0;
	int digits = 0;

	for (; digits < 3 && at[digits] >= '0' && at[digits] <= '7'; digits++)
		code = code * 8 + (unsigned)(at[digits] - '0');
	if (digits > 0) {
		*ret = (char)code;
		return at + digits - 1;
	}
	*ret = *at;
	if (letter != NULL)
		*ret = controls[letter - letters];
	return at;
}

static void read_value(const char *at, struct buf *value)
{
	buf_puts(value, "");
	if (*at != '\'') {
		buf_add(value, at, strcspn(at, " \t\r\n#"));
		return;
	}
	for (at++; *at != '\0' && *at != '\n' && (*at != '\'' || at[1] == '\''); at++) {
		char c = *at;

		if (c == '\'')
			at++;
		else if (c == '\\' && at[1] != '\0')
			at = read_escape(at + 1, &c);
		buf_add(value, &c, 1);
	}
}

void pg_conf_parse(const char *line, char ret_name[PG_CONF_NAME_SIZE], struct buf *value)
{
	size_t len = 0;

	line += strspn(line, " \t\r");
	for (; len + 1 < PG_CONF_NAME_SIZE && (isalnum((unsigned char)*line) || *line == '_' || *line == '.'); line++)
		ret_name[len++] = (char)tolower((unsigned char)*line);
	ret_name[len] = '\0';
	if (value != NULL)
		read_value(line + strspn(line, " \t="), value);
}

bool pg_conf_line_sets(const char *line, const char *name)
{
	char found[PG_CONF_NAME_SIZE];

	pg_conf_parse(line, found, NULL);
	return strcasecmp(found, name) == 0;
}

static int is_conf_name(const struct dirent *d)
{
	size_t len = strlen(d->d_name);

	return d->d_name[0] != '.' && len > 5 && strcmp(d->d_name + len - 5, ".conf") == 0;
}

static void add_dir(const struct visitor *v, const char *dir, int depth)
{
	char path[PATH_MAX + NAME_MAX + 2];
	struct dirent **names = NULL;
	int count = scandir(dir, &names, is_conf_name, alphasort);

	for (int i = 0; i < count; i++) {
		snprintf(path, sizeof path, "%s/%s", dir, names[i]->d_name);
		add_file(v, path, depth);
		free(names[i]);
	}
	free(names);
}

/* Relative paths start at the directory of `file`. */
static void add_line(const struct visitor *v, const char *line, const char *file, unsigned number, int depth)
{
	const char *slash = strrchr(file, '/');
	char name[PG_CONF_NAME_SIZE] = "", path[PATH_MAX];
	struct pg_conf_line seen = {.file = file, .text = line, .name = name, .number = number};
	AUTO(buf_done) struct buf value = {};

	pg_conf_parse(line, name, &value);
	seen.value = value.data;
	seen.is_include =
	        strcmp(name, "include") == 0 || strcmp(name, "include_if_exists") == 0 || strcmp(name, "include_dir") == 0;
	v->visit(v->arg, &seen);
	if (seen.is_include)
		snprintf(path, sizeof path, "%.*s%s", value.data[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - file), file,
		         value.data);
	if (strcmp(name, "include_dir") == 0)
		add_dir(v, path, depth + 1);
	else if (seen.is_include)
		add_file(v, path, depth + 1);
}

static void add_file(const struct visitor *v, const char *path, int depth)
{
	AUTO(buf_done) struct buf text = {};
	const char *at = depth <= DEPTH_MAX && file_read_tail(path, FILE_MAX, &text, NULL) == ERR_OK ? text.data : NULL;

	for (unsigned number = 1; at != NULL && *at != '\0'; at = (at = strchr(at, '\n')) != NULL ? at + 1 : NULL)
		add_line(v, at, path, number++, depth);
}
/* NOLINTEND(misc-no-recursion) */

void pg_conf_visit(const char *path, pg_conf_visit_fn *visit, void *arg)
{
	add_file(&(struct visitor){visit, arg}, path, 0);
}

void pg_conf_add(struct buf *conf, const char *name, const char *value)
{
	buf_add(conf, name, strlen(name) + 1);
	buf_add(conf, value, strlen(value) + 1);
}

static void collect(void *conf, const struct pg_conf_line *line)
{
	if (line->name[0] != '\0' && !line->is_include)
		pg_conf_add(conf, line->name, line->value);
}

void pg_conf_add_file(struct buf *conf, const char *path)
{
	pg_conf_visit(path, collect, conf);
}

void pg_conf_add_user(struct buf *conf, const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];

	pg_conf_add_file(conf, pg_data_path(ctx, "postgresql.conf", path));
	pg_conf_add_node(conf, ctx);
}

void pg_conf_add_node(struct buf *conf, const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];

	for (unsigned i = 0; i < ctx->inst->settings_count; i++)
		add_line(&(struct visitor){collect, conf}, ctx->inst->settings[i], driver_path(ctx, PG_CONF, path), 0, 0);
}

void pg_conf_add_auto(struct buf *conf, const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];

	pg_conf_add_file(conf, pg_data_path(ctx, "postgresql.auto.conf", path));
}

struct buf pg_conf_read_all(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	struct buf conf = {};

	pg_conf_add_user(&conf, ctx);
	pg_conf_add_file(&conf, driver_path(ctx, PG_GROUP_CONF, path));
	pg_conf_add_auto(&conf, ctx);
	return conf;
}

const char *pg_conf_get(const struct buf *conf, const char *name)
{
	const char *found = NULL;

	for (size_t at = 0; at < conf->len;) {
		const char *key = conf->data + at, *value = key + strlen(key) + 1;

		if (strcmp(key, name) == 0)
			found = value;
		at = (size_t)(value - conf->data) + strlen(value) + 1;
	}
	return found;
}

const char *pg_conf_next(const struct buf *conf, const char *previous)
{
	for (size_t at = previous != NULL ? (size_t)(previous - conf->data) : 0; at < conf->len;) {
		const char *name = conf->data + at, *value = name + strlen(name) + 1;

		if (name != previous && pg_conf_get(conf, name) == value)
			return name;
		at = (size_t)(value - conf->data) + strlen(value) + 1;
	}
	return NULL;
}

bool pg_conf_is(const struct buf *conf, const char *name, const char *value)
{
	static const char *const booleans[][2] = {{"true", "on"},   {"yes", "on"}, {"1", "on"},
	                                          {"false", "off"}, {"no", "off"}, {"0", "off"}};
	const char *found = pg_conf_get(conf, name);

	for (size_t i = 0; found != NULL && i < countof(booleans); i++)
		if (strcasecmp(found, booleans[i][0]) == 0 && strcmp(value, booleans[i][1]) == 0)
			return true;
	return found != NULL && strcasecmp(found, value) == 0;
}

void pg_add_setting(struct buf *b, const char *text)
{
	buf_puts(b, "'");
	for (; *text != '\0'; text++) {
		if (*text == '\'' || *text == '\\')
			buf_add(b, text, 1);
		if (*text == '\n')
			buf_puts(b, "\\n");
		else
			buf_add(b, text, 1);
	}
	buf_puts(b, "'");
}
