#include "drivers/mysql/log/held_logs.h"

#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX "mha.held."

uint64_t held_logs_number(const char *path)
{
	const char *dot = strrchr(path, '.');

	return dot != NULL ? strtoull(dot + 1, NULL, 10) : 0;
}

int held_logs_compare(const struct dirent **a, const struct dirent **b)
{
	uint64_t left = held_logs_number((*a)->d_name), right = held_logs_number((*b)->d_name);

	return (left > right) - (left < right);
}

static int is_held(const struct dirent *entry)
{
	return strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0;
}

const char *held_logs_pop(struct buf *paths)
{
	paths->data[--paths->len] = '\0';
	while (paths->len > 0 && paths->data[paths->len - 1] != '\n')
		paths->len--;
	return paths->data + paths->len;
}

/* The server's files and the number of the first. They are in several directories for a while after log_bin has changed, and a
 * link must be on the file system of its file. */
struct index {
	struct buf paths;
	struct buf dirs; /* a line for each, that of the oldest files first */
	uint64_t first;
};

static void index_done(struct index *index)
{
	buf_done(&index->paths);
	buf_done(&index->dirs);
}

/* line ends at a newline or at the end of the text. */
static char *directory_of(const char *line, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%.*s", (int)strcspn(line, "\n"), line);
	*strrchr(ret, '/') = '\0';
	return ret;
}

static bool has_directory(const struct buf *dirs, const char *dir)
{
	char known[PATH_MAX];
	struct stat a, b;

	for (size_t at = 0; at < dirs->len; at += strlen(known) + 1) {
		snprintf(known, sizeof known, "%.*s", (int)strcspn(dirs->data + at, "\n"), dirs->data + at);
		if (strcmp(known, dir) == 0)
			return true;
		if (stat(known, &a) == 0 && stat(dir, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino)
			return true;
	}
	return false;
}

static int read_index(const struct driver_ctx *ctx, struct index *ret, struct err *e)
{
	int rc = binlog_list(ctx->inst->data_dir, "binlog", &ret->paths, e);
	struct buf dirs = {0};
	char dir[PATH_MAX];

	if (rc != ERR_OK)
		return rc;
	if (ret->paths.len == 0)
		return err_set(e, ERR_NOTFOUND, "the binary log is missing");
	snprintf(dir, sizeof dir, "%.*s", (int)strcspn(ret->paths.data, "\n"), ret->paths.data);
	ret->first = held_logs_number(dir);
	for (size_t at = 0; at < ret->paths.len; at += strcspn(ret->paths.data + at, "\n") + 1)
		if (!has_directory(&dirs, directory_of(ret->paths.data + at, dir)))
			buf_printf(&dirs, "%s\n", dir);
	/* Links can outlast the last log in the directory that log_bin has left. */
	if (!has_directory(&dirs, ctx->inst->data_dir))
		buf_printf(&ret->dirs, "%s\n", ctx->inst->data_dir);
	buf_puts(&ret->dirs, dirs.data);
	buf_done(&dirs);
	return ERR_OK;
}

/* Append the paths of the links with a number below `end`, oldest first. */
static int list_links_in(const char *dir, uint64_t end, struct buf *ret, struct err *e)
{
	struct dirent **names;
	int count = scandir(dir, &names, is_held, held_logs_compare);

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	for (int i = 0; i < count; i++) {
		if (held_logs_number(names[i]->d_name) < end)
			buf_printf(ret, "%s/%s\n", dir, names[i]->d_name);
		free(names[i]);
	}
	free((void *)names);
	return ERR_OK;
}

static int list_links(const struct index *index, uint64_t end, struct buf *ret, struct err *e)
{
	char dir[PATH_MAX];
	int rc = ERR_OK;

	for (size_t at = 0; rc == ERR_OK && at < index->dirs.len; at += strlen(dir) + 1) {
		snprintf(dir, sizeof dir, "%.*s", (int)strcspn(index->dirs.data + at, "\n"), index->dirs.data + at);
		rc = list_links_in(dir, end, ret, e);
	}
	return rc;
}

int held_logs_list(const struct driver_ctx *ctx, struct buf *ret, size_t *ret_purged, struct err *e)
{
	struct index index = {0};
	int rc;

	if ((rc = read_index(ctx, &index, e)) == ERR_OK && (rc = list_links(&index, index.first, ret, e)) == ERR_OK) {
		*ret_purged = ret->len;
		buf_puts(ret, index.paths.data);
	}
	index_done(&index);
	return rc;
}

/* A link beyond the end of the index is from before a reset of the log. */
int held_logs_find(const struct driver_ctx *ctx, const char *log_bin, struct buf *ret, struct err *e)
{
	char dir[PATH_MAX], path[PATH_MAX + 32];
	uint64_t found = 0, last = UINT64_MAX;
	struct index index = {0};
	struct dirent **names;
	int count;

	if (read_index(ctx, &index, NULL) == ERR_OK)
		last = held_logs_number(index.paths.data);
	index_done(&index);
	snprintf(dir, sizeof dir, "%.*s", (int)(strrchr(log_bin, '/') - log_bin), log_bin);
	count = scandir(dir, &names, NULL, held_logs_compare);
	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	for (int i = 0; i < count; i++) {
		unsigned long long number = held_logs_number(names[i]->d_name);

		snprintf(path, sizeof path, "%s.%06llu", log_bin, number);
		if (!file_exists(path) && number <= last)
			snprintf(path, sizeof path, "%s/" PREFIX "%06llu", dir, number);
		if (number > found && file_exists(path))
			buf_printf(ret, "%s\n", path);
		found = number;
		free(names[i]);
	}
	free((void *)names);
	return ERR_OK;
}

/* Numbers start again when the server's log is reset, so a link of that name may be of another file. */
static int add_link(const char *path, bool *ret_is_new, struct err *e)
{
	char name[NAME_MAX + 1], dir[PATH_MAX], held[PATH_MAX];
	struct stat ours, theirs;

	snprintf(name, sizeof name, PREFIX "%06llu", (unsigned long long)held_logs_number(path));
	*ret_is_new = stat(backup_path(directory_of(path, dir), name, held), &ours) != 0;
	if (stat(path, &theirs) != 0 || (!*ret_is_new && ours.st_ino == theirs.st_ino))
		return ERR_OK;
	if ((!*ret_is_new && unlink(held) != 0) || (link(path, held) != 0 && errno != ENOENT))
		return err_sys(e, errno, "link \"%s\"", held);
	return ERR_OK;
}

static bool begins_within(const char *path, const struct gtid_set *stored)
{
	struct binlog_state header = {0};
	bool is = binlog_read_prefix(path, 0, &header, NULL) == ERR_OK && gtid_is_within(&header.set, stored, NULL);

	gtid_done(&header.set);
	return is;
}

/* Remove the links outside first..last. Only those of purged files take space. */
static int trim(const struct index *index, uint64_t first, uint64_t last, uint64_t *ret_bytes, struct err *e)
{
	struct buf links = {0};
	int rc = list_links(index, UINT64_MAX, &links, e);
	struct stat st;

	*ret_bytes = 0;
	while (rc == ERR_OK && links.len > 0) {
		const char *path = held_logs_pop(&links);

		if (held_logs_number(path) < first || held_logs_number(path) > last)
			rc = file_remove(path, e);
		else if (stat(path, &st) == 0 && st.st_nlink == 1)
			*ret_bytes += (uint64_t)st.st_size;
	}
	buf_done(&links);
	return rc;
}

/* Without a position, new links reach back to the existing ones. */
static int keep(const struct index *index, struct buf *paths, const struct gtid_set *stored, uint64_t *ret_bytes, struct err *e)
{
	struct buf links = {0};
	int rc = list_links(index, UINT64_MAX, &links, e);
	bool has_links = links.len > 0, is_new;
	uint64_t first = 0, last = 0;

	buf_done(&links);
	while (rc == ERR_OK && first == 0 && paths->len > 0) {
		const char *path = held_logs_pop(paths);

		if (last == 0)
			last = held_logs_number(path);
		rc = add_link(path, &is_new, e);
		if (stored == NULL && (!has_links || !is_new))
			break;
		if (stored != NULL && begins_within(path, stored))
			first = held_logs_number(path);
	}
	if (rc != ERR_OK)
		return rc;
	return trim(index, first, last, ret_bytes, e);
}

int held_logs_keep(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e)
{
	struct gtid_set stored = {0};
	struct index index = {0};
	struct buf paths = {0};
	int rc = position != NULL ? gtid_parse(&stored, position, e) : ERR_OK;

	if (rc == ERR_OK && (rc = read_index(ctx, &index, e)) == ERR_OK &&
	    (rc = list_links(&index, index.first, &paths, e)) == ERR_OK) {
		buf_puts(&paths, index.paths.data);
		rc = keep(&index, &paths, position != NULL ? &stored : NULL, ret_bytes, e);
	}
	gtid_done(&stored);
	index_done(&index);
	buf_done(&paths);
	return rc;
}

int held_logs_release(struct driver_ctx *ctx, struct err *e)
{
	struct index index = {0};
	uint64_t bytes;
	int rc = read_index(ctx, &index, e);

	if (rc == ERR_OK)
		rc = trim(&index, 1, 0, &bytes, e);
	index_done(&index);
	return rc;
}
