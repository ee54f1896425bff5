#include "shell/commands/server_logs.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOGS_MAX  3 /* a restart begins a new file, and the cause is in the one before */
#define LINES_MAX 20000
#define LOG_NAMES "@(*.log|*.csv|postgresql*.json)"

struct newest {
	const char *data_dir;
	struct {
		char path[PATH_MAX];
		struct stat st;
	} logs[LOGS_MAX];
};

static bool matches(const char *name, const char *pattern)
{
	return fnmatch(pattern, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool join(const char *dir, const char *name, char ret[PATH_MAX])
{
	if (name[0] == '/')
		return str_copy(ret, PATH_MAX, name);
	return snprintf(ret, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static void offer_file(struct newest *n, const char *dir, const char *name)
{
	char path[PATH_MAX];
	size_t oldest = 0;
	struct stat st;

	if (!join(dir, name, path) || lstat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0)
		return;
	for (size_t i = 0; i < LOGS_MAX; i++) {
		if (n->logs[i].st.st_ino == st.st_ino && n->logs[i].st.st_dev == st.st_dev)
			return;
		if (n->logs[i].st.st_mtime < n->logs[oldest].st.st_mtime)
			oldest = i;
	}
	if (st.st_mtime > n->logs[oldest].st.st_mtime) {
		str_copy(n->logs[oldest].path, PATH_MAX, path);
		n->logs[oldest].st = st;
	}
}

static void offer_dir(struct newest *n, const char *name, const char *pattern)
{
	char path[PATH_MAX];
	const struct dirent *d;
	DIR *dir;

	if (!join(n->data_dir, name, path) || (dir = opendir(path)) == NULL)
		return;
	while ((d = readdir(dir)) != NULL)
		if (matches(d->d_name, pattern))
			offer_file(n, path, d->d_name);
	closedir(dir);
}

/* A setting of any engine, or a line of current_logfiles. An overridden setting does no harm, because its files are older. */
static void offer_line(struct newest *n, const char *line)
{
	char name[32], value[1024], with_suffix[sizeof value + 8];
	int at = 0;

	if (sscanf(line, " %31[A-Za-z_-]%*[ \t=]%n", name, &at) != 1 || at == 0)
		return;
	if (sscanf(line + at, "%*1['\"]%1023[^'\"]", value) != 1 && sscanf(line + at, "%1023[^#\r\n]", value) != 1)
		return;
	for (size_t len = strlen(value); len > 0 && strchr(" \t", value[len - 1]) != NULL; len--)
		value[len - 1] = '\0';
	if (matches(name, "log_directory")) {
		offer_dir(n, value, LOG_NAMES);
	} else if (matches(name, "@(?(loose?)log?error|stderr|csvlog|jsonlog)")) {
		snprintf(with_suffix, sizeof with_suffix, "%s.err", value);
		offer_file(n, n->data_dir, value);
		offer_file(n, n->data_dir, with_suffix);
	}
}

static void offer_lines(struct newest *n, const char *dir, const char *name)
{
	char path[PATH_MAX], line[2048];
	int fd = join(dir, name, path) ? open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK) : -1;
	FILE *f;

	if (fd < 0)
		return;
	f = fdopen(fd, "r");
	if (f == NULL) {
		close(fd);
		return;
	}
	for (int i = 0; i < LINES_MAX && fgets(line, sizeof line, f) != NULL; i++)
		offer_line(n, line);
	fclose(f);
}

void server_logs_find(const struct config_instance *inst, const char *state_dir, struct buf *paths)
{
	struct newest n = {.data_dir = inst->data_dir};

	if (engine_of(inst->engine)->has_option_files) {
		offer_dir(&n, ".", "*.err");
		offer_lines(&n, state_dir, "server.cnf");
	} else {
		offer_lines(&n, inst->data_dir, "current_logfiles");
		offer_lines(&n, inst->data_dir, "postgresql.conf");
		offer_lines(&n, inst->data_dir, "postgresql.auto.conf");
		offer_lines(&n, state_dir, "group.conf");
		offer_dir(&n, "log", LOG_NAMES);
		offer_dir(&n, "pg_log", LOG_NAMES);
	}
	for (unsigned i = 0; i < inst->settings_count; i++)
		offer_line(&n, inst->settings[i]);
	for (size_t i = 0; i < LOGS_MAX; i++)
		if (n.logs[i].path[0] != '\0')
			buf_add(paths, n.logs[i].path, strlen(n.logs[i].path) + 1);
}
