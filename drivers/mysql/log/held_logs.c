#include "drivers/mysql/log/held_logs.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"

#include <assert.h>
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

static int compare_numbers(const struct dirent **a, const struct dirent **b)
{
	uint64_t left = held_logs_number((*a)->d_name), right = held_logs_number((*b)->d_name);

	return (left > right) - (left < right);
}

int held_logs_scan(const char *dir, struct held_logs_listing *ret, struct err *e)
{
	int count = scandir(dir, &ret->entries, NULL, compare_numbers);

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	ret->count = count;
	return ERR_OK;
}

void held_logs_listing_done(struct held_logs_listing *l)
{
	for (int i = 0; i < l->count; i++)
		free(l->entries[i]);
	free((void *)l->entries);
}

const char *held_logs_pop(struct buf *paths)
{
	assert(paths->len > 0);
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
	AUTO(buf_done) struct buf dirs = {};
	char dir[PATH_MAX];

	TRY(binlog_list(ctx->inst->data_dir, "binlog", &ret->paths, e));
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
	return ERR_OK;
}

/* Append the paths of the links with a number below `end`, oldest first. */
static int list_links_in(const char *dir, uint64_t end, struct buf *ret, struct err *e)
{
	AUTO(held_logs_listing_done) struct held_logs_listing files = {};

	TRY(held_logs_scan(dir, &files, e));
	for (int i = 0; i < files.count; i++) {
		const char *name = files.entries[i]->d_name;

		if (strncmp(name, PREFIX, strlen(PREFIX)) == 0 && held_logs_number(name) < end)
			buf_printf(ret, "%s/%s\n", dir, name);
	}
	return ERR_OK;
}

static int list_links(const struct index *index, uint64_t end, struct buf *ret, struct err *e)
{
	char dir[PATH_MAX];

	for (size_t at = 0; at < index->dirs.len; at += strlen(dir) + 1) {
		snprintf(dir, sizeof dir, "%.*s", (int)strcspn(index->dirs.data + at, "\n"), index->dirs.data + at);
		TRY(list_links_in(dir, end, ret, e));
	}
	return ERR_OK;
}

int held_logs_list(const struct driver_ctx *ctx, struct buf *ret, size_t *ret_purged, struct err *e)
{
	AUTO(index_done) struct index index = {};

	TRY(read_index(ctx, &index, e));
	TRY(list_links(&index, index.first, ret, e));
	*ret_purged = ret->len;
	buf_puts(ret, index.paths.data);
	return ERR_OK;
}

/* A link beyond the end of the index is from before a reset of the log. */
int held_logs_find(const struct driver_ctx *ctx, const char *log_bin, struct buf *ret, struct err *e)
{
	char dir[PATH_MAX], path[PATH_MAX + 32];
	uint64_t found = 0, last = UINT64_MAX;
	AUTO(index_done) struct index index = {};
	AUTO(held_logs_listing_done) struct held_logs_listing files = {};

	if (read_index(ctx, &index, NULL) == ERR_OK)
		last = held_logs_number(index.paths.data);
	snprintf(dir, sizeof dir, "%.*s", (int)(strrchr(log_bin, '/') - log_bin), log_bin);
	TRY(held_logs_scan(dir, &files, e));
	for (int i = 0; i < files.count; i++) {
		unsigned long long number = held_logs_number(files.entries[i]->d_name);

		snprintf(path, sizeof path, "%s.%06llu", log_bin, number);
		if (!file_exists(path) && number <= last)
			snprintf(path, sizeof path, "%s/" PREFIX "%06llu", dir, number);
		if (number > found && file_exists(path))
			buf_printf(ret, "%s\n", path);
		found = number;
	}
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
	AUTO(binlog_state_done) struct binlog_state header = {};

	return binlog_read_prefix(path, 0, &header, NULL) == ERR_OK && gtid_is_within(&header.set, stored, NULL);
}

/* Remove the links outside first..last. Only those of purged files take space. */
static int trim(const struct index *index, uint64_t first, uint64_t last, uint64_t *ret_bytes, struct err *e)
{
	AUTO(buf_done) struct buf links = {};
	struct stat st;

	*ret_bytes = 0;
	TRY(list_links(index, UINT64_MAX, &links, e));
	while (links.len > 0) {
		const char *path = held_logs_pop(&links);

		if (held_logs_number(path) < first || held_logs_number(path) > last)
			TRY(file_remove(path, e));
		else if (stat(path, &st) == 0 && st.st_nlink == 1)
			*ret_bytes += (uint64_t)st.st_size;
	}
	return ERR_OK;
}

/* Without a position, new links reach back to the existing ones. */
int held_logs_keep(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e)
{
	AUTO(gtid_done) struct gtid_set stored = {};
	AUTO(index_done) struct index index = {};
	AUTO(buf_done) struct buf paths = {};
	AUTO(buf_done) struct buf links = {};
	uint64_t first = 0, last = 0;

	if (position != NULL)
		TRY(gtid_parse(&stored, position, e));
	TRY(read_index(ctx, &index, e));
	TRY(list_links(&index, index.first, &paths, e));
	buf_puts(&paths, index.paths.data);
	TRY(list_links(&index, UINT64_MAX, &links, e));
	while (first == 0 && paths.len > 0) {
		const char *path = held_logs_pop(&paths);
		bool is_new;

		if (last == 0)
			last = held_logs_number(path);
		TRY(add_link(path, &is_new, e));
		if (position == NULL && (links.len == 0 || !is_new))
			break;
		if (position != NULL && begins_within(path, &stored))
			first = held_logs_number(path);
	}
	return trim(&index, first, last, ret_bytes, e);
}

int held_logs_release(struct driver_ctx *ctx, struct err *e)
{
	AUTO(index_done) struct index index = {};
	uint64_t bytes;

	TRY(read_index(ctx, &index, e));
	return trim(&index, 1, 0, &bytes, e);
}
