#include "drivers/mysql/log/binlog.h"

#include "core/base/str.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog_event.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define INDEX_MAX         (64 << 20)
#define RELAY_MAX_MB      128 /* more cannot be read within the time limit of a probe */
#define PATH_SIZE         1024

/* Flushed first: a killed server may have left the end of the file in the page cache only. */
int binlog_map_file(const char *path, bool must_flush, const unsigned char **ret_data, size_t *ret_size, struct err *e)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc;
	struct stat st;
	void *data;

	if (fd < 0 || fstat(fd, &st) != 0 || (must_flush && fdatasync(fd) != 0)) {
		rc = err_sys(e, errno, "cannot read \"%s\"", path);
		if (fd >= 0)
			close(fd);
		return rc;
	}
	data = st.st_size > 0 ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
	close(fd);
	if (data == MAP_FAILED)
		return err_set(e, ERR_PROTOCOL, "\"%s\" is empty or cannot be mapped", path);
	*ret_data = data;
	*ret_size = (size_t)st.st_size;
	return ERR_OK;
}

int binlog_map(const char *path, const unsigned char **ret_data, size_t *ret_size, struct err *e)
{
	return binlog_map_file(path, true, ret_data, ret_size, e);
}

void binlog_unmap(const unsigned char *data, size_t size)
{
	munmap((void *)(uintptr_t)data, size);
}

/* The reason comes first: a report has little room. */
static int name_file(int rc, const char *path, struct err *e)
{
	char reason[sizeof e->text];

	if (rc == ERR_OK || e == NULL)
		return rc;
	str_copy(reason, sizeof reason, e->text);
	return err_set(e, (enum err_code)rc, "%.100s (%s)", reason, strrchr(path, '/') + 1);
}

static int scan_file(const char *path, struct binlog_state *state, struct err *e)
{
	const unsigned char *data;
	size_t size;
	int rc = binlog_map(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	rc = binlog_scan(data, size, state, e);
	/* Only a file that was open at a crash can end in the middle of an event. Relay logs do not record that. */
	if (rc == ERR_OK && !state->is_closed && (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0 &&
	    strncmp(strrchr(path, '/'), "/relay.", 7) != 0)
		rc = err_set(e, ERR_PROTOCOL, "the log is truncated");
	binlog_unmap(data, size);
	return name_file(rc, path, e);
}

static int check_no_files(const char *dir, const char *name, struct err *e)
{
	DIR *files = file_open_dir(dir);
	size_t len = strlen(name);
	const struct dirent *d;
	int rc = ERR_OK;

	if (files == NULL)
		return err_sys(e, errno, "cannot read \"%s\"", dir);
	while (rc == ERR_OK && (d = file_next_entry(files)) != NULL)
		if (strncmp(d->d_name, name, len) == 0 && d->d_name[len] == '.' &&
		    strspn(d->d_name + len + 1, "0123456789") > 0)
			rc = err_set(e, ERR_PROTOCOL, "%s exists, but %s.index is missing or empty", d->d_name, name);
	closedir(files);
	return rc;
}

int binlog_list(const char *dir, const char *name, struct buf *ret, struct err *e)
{
	char path[PATH_SIZE], *line, *save = NULL;
	struct buf index = {0};
	int rc;

	snprintf(path, sizeof path, "%s/%s.index", dir, name);
	rc = file_read_tail(path, INDEX_MAX, &index, e);
	if (rc == ERR_NOTFOUND) { /* MySQL was replacing the index, and completes that when it starts */
		snprintf(path, sizeof path, "%s/%s.index_crash_safe", dir, name);
		rc = file_read_tail(path, INDEX_MAX, &index, e);
	}
	line = index.data != NULL ? strtok_r(index.data, "\n", &save) : NULL;
	if (line == NULL && (rc == ERR_OK || rc == ERR_NOTFOUND))
		rc = check_no_files(dir, name, e);
	for (; line != NULL; line = strtok_r(NULL, "\n", &save))
		buf_printf(ret, line[0] == '/' ? "%.0s%s\n" : "%s/%s\n", dir, line);
	buf_done(&index);
	return rc;
}

static int list_binlog(const char *dir, struct buf *ret, struct err *e)
{
	int rc = binlog_list(dir, "binlog", ret, e);

	return rc == ERR_OK && ret->len == 0 ? err_set(e, ERR_NOTFOUND, "the binary log is missing") : rc;
}

/* Removes the last path from a list that is not empty, and returns it. */
static const char *pop_path(struct buf *files)
{
	const char *line;

	files->data[--files->len] = '\0';
	line = strrchr(files->data, '\n');
	line = line != NULL ? line + 1 : files->data;
	files->len = (size_t)(line - files->data);
	return line;
}

/* Each file begins with a list of everything before it, so the newest one that names any transaction is enough. */
int binlog_read(const char *dir, struct binlog_state *state, struct err *e)
{
	size_t count = state->count, files_read = 0;
	struct buf files = {0};
	bool is_closed = false, lacks_successor = false;
	int rc = list_binlog(dir, &files, e);

	while (rc == ERR_OK && state->count == count && files.len > 0) {
		rc = scan_file(pop_path(&files), state, e);
		state->key[0] = '\0';
		if (files_read++ == 0) {
			is_closed = state->is_closed;
			lacks_successor = state->lacks_successor;
		}
	}
	state->is_closed = is_closed;
	state->lacks_successor = lacks_successor;
	buf_done(&files);
	return rc;
}

int binlog_read_relay(const char *dir, struct binlog_state *state, struct err *e)
{
	struct buf files = {0};
	char *path, *save = NULL;
	off_t bytes = 0;
	struct stat st;
	int rc = binlog_list(dir, "relay", &files, e);

	for (path = text_first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save)) {
		bytes += stat(path, &st) == 0 ? st.st_size : 0;
		if (bytes > (off_t)RELAY_MAX_MB << 20)
			rc = err_set(e, ERR_PROTOCOL, "the relay log is larger than %d MB", RELAY_MAX_MB);
		else
			rc = scan_file(path, state, e);
	}
	buf_done(&files);
	return rc;
}

int binlog_flush(const char *dir, struct err *e)
{
	struct buf files = {0};
	char *path, *save = NULL;
	int rc = binlog_list(dir, "binlog", &files, e);

	if (rc == ERR_OK)
		rc = binlog_list(dir, "relay", &files, e);
	for (path = text_first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save)) {
		int fd = open(path, O_RDONLY | O_CLOEXEC);

		if (fd >= 0 ? fdatasync(fd) != 0 : errno != ENOENT) /* the server purges files */
			rc = err_sys(e, errno, "cannot flush \"%s\"", path);
		if (fd >= 0)
			close(fd);
	}
	buf_done(&files);
	return rc;
}

static int mend_file(const char *path, struct err *e)
{
	const unsigned char *data;
	size_t size, end = MAGIC_SIZE, len;
	int rc = binlog_map(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	rc = name_file(binlog_check_magic(data, size, e), path, e);
	while ((len = binlog_event_size(data, size, end)) != 0)
		end += len;
	binlog_unmap(data, size);
	if (rc == ERR_OK && end < size && truncate(path, (off_t)end) != 0)
		rc = err_sys(e, errno, "cannot remove the incomplete last event of \"%s\"", path);
	return rc;
}

int binlog_mend(const char *dir, const char *name, struct err *e)
{
	struct buf files = {0};
	char *path, *save = NULL;
	int rc = binlog_list(dir, name, &files, e);

	for (path = text_first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save))
		rc = mend_file(path, e);
	buf_done(&files);
	return rc;
}

/* The format description has no other flag in a binary log, and its checksum does not cover this one. */
static int mark_in_use(const char *path, struct err *e)
{
	const unsigned char flags = FLAG_IN_USE;
	int fd = open(path, O_WRONLY | O_CLOEXEC), rc = ERR_OK;

	if (fd < 0 || pwrite(fd, &flags, 1, MAGIC_SIZE + 17) != 1)
		rc = err_sys(e, errno, "cannot write to \"%s\"", path);
	if (fd >= 0)
		close(fd);
	return rc;
}

int binlog_mark_in_use(const char *dir, struct err *e)
{
	struct buf files = {0};
	int rc = list_binlog(dir, &files, e);

	if (rc == ERR_OK)
		rc = mark_in_use(pop_path(&files), e);
	buf_done(&files);
	return rc;
}

/* A file's header lists the transactions of all files before it. */
static bool is_known_before(const char *path, const struct gtid_set *known)
{
	struct binlog_state header = {0};
	struct err e = ERR_INIT;
	bool is_known = binlog_read_prefix(path, 0, &header, &e) == ERR_OK && header.count > 0 &&
	                gtid_is_within(&header.set, known, NULL);

	gtid_done(&header.set);
	return is_known;
}

int binlog_rest(const char *dir, const struct gtid_set *known, struct buf *ret_files, size_t *ret_offset, struct err *e)
{
	const unsigned char *data;
	struct buf files = {0};
	char *path, *next, *save = NULL;
	size_t size, at = 0;
	int rc = list_binlog(dir, &files, e);

	for (path = text_first_line(&files, &save); rc == ERR_OK && path != NULL; path = next) {
		next = strtok_r(NULL, "\n", &save);
		if (at == 0 && next != NULL && is_known_before(next, known))
			continue;
		if (at == 0 && (rc = binlog_map(path, &data, &size, e)) == ERR_OK) {
			rc = name_file(binlog_find(data, size, known, &at, e), path, e);
			binlog_unmap(data, size);
		}
		if (at != 0)
			buf_printf(ret_files, "%s%s", ret_files->len > 0 ? "\n" : "", path);
	}
	buf_done(&files);
	*ret_offset = at;
	return rc;
}

int binlog_revoke(const char *dir, const struct gtid_set *known, bool *ret_is_cut, struct err *e)
{
	const unsigned char *data;
	struct buf files = {0};
	size_t offset = 0, size;
	int rc = binlog_rest(dir, known, &files, &offset, e);

	*ret_is_cut = false;
	if (rc == ERR_OK && offset > 0 && strchr(files.data, '\n') == NULL &&
	    (rc = binlog_map(files.data, &data, &size, e)) == ERR_OK) {
		*ret_is_cut = binlog_is_revocable(data, size, offset);
		binlog_unmap(data, size);
	}
	if (*ret_is_cut && truncate(files.data, (off_t)offset) != 0)
		rc = err_sys(e, errno, "cannot truncate \"%s\"", files.data);
	else if (*ret_is_cut)
		rc = file_sync(files.data, e);
	buf_done(&files);
	return rc;
}

int binlog_read_prefix(const char *path, size_t offset, struct binlog_state *state, struct err *e)
{
	const unsigned char *data;
	size_t size;
	int rc = binlog_map(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	if (offset == 0)
		rc = binlog_find(data, size, &(struct gtid_set){0}, &offset, e);
	if (offset == 0 || offset > size)
		offset = size;
	if (rc == ERR_OK)
		rc = binlog_scan(data, offset, state, e);
	binlog_unmap(data, size);
	return name_file(rc, path, e);
}
