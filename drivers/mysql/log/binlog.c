#include "drivers/mysql/log/binlog.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog_event.h"

#include <assert.h>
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
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) != 0 || (must_flush && fdatasync(fd) != 0))
		return err_sys(e, errno, "cannot read \"%s\"", path);
	void *data = st.st_size > 0 ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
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

struct mapped {
	const unsigned char *data;
	size_t size;
};

static void mapped_done(struct mapped *m)
{
	if (m->data != NULL)
		binlog_unmap(m->data, m->size);
	m->data = NULL;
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
	AUTO(mapped_done) struct mapped m = {};

	TRY(binlog_map(path, &m.data, &m.size, e));
	TRY(name_file(binlog_scan(m.data, m.size, state, e), path, e));
	/* Only a file that was open at a crash can end in the middle of an event. Relay logs do not record that. */
	if (!state->is_closed && (little(m.data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0 &&
	    strncmp(strrchr(path, '/'), "/relay.", 7) != 0)
		return name_file(err_set(e, ERR_PROTOCOL, "the log is truncated"), path, e);
	return ERR_OK;
}

static int check_no_files(const char *dir, const char *name, struct err *e)
{
	AUTO(closedir_local) DIR *files = file_open_dir(dir);
	size_t len = strlen(name);
	const struct dirent *d;

	if (files == NULL)
		return err_sys(e, errno, "cannot read \"%s\"", dir);
	while ((d = file_next_entry(files)) != NULL)
		if (strncmp(d->d_name, name, len) == 0 && d->d_name[len] == '.' &&
		    strspn(d->d_name + len + 1, "0123456789") > 0)
			return err_set(e, ERR_PROTOCOL, "%s exists, but %s.index is missing or empty", d->d_name, name);
	return ERR_OK;
}

int binlog_list(const char *dir, const char *name, struct buf *ret, struct err *e)
{
	char path[PATH_SIZE], *save = NULL;
	AUTO(buf_done) struct buf index = {};

	snprintf(path, sizeof path, "%s/%s.index", dir, name);
	int rc = file_read_tail(path, INDEX_MAX, &index, e);
	if (rc == ERR_NOTFOUND) { /* MySQL was replacing the index, and completes that when it starts */
		snprintf(path, sizeof path, "%s/%s.index_crash_safe", dir, name);
		rc = file_read_tail(path, INDEX_MAX, &index, e);
	}
	char *line = index.data != NULL ? strtok_r(index.data, "\n", &save) : NULL;
	if (line == NULL && (rc == ERR_OK || rc == ERR_NOTFOUND))
		rc = check_no_files(dir, name, e);
	for (; line != NULL; line = strtok_r(NULL, "\n", &save))
		buf_printf(ret, line[0] == '/' ? "%.0s%s\n" : "%s/%s\n", dir, line);
	return rc;
}

static int list_binlog(const char *dir, struct buf *ret, struct err *e)
{
	TRY(binlog_list(dir, "binlog", ret, e));
	if (ret->len == 0)
		return err_set(e, ERR_NOTFOUND, "the binary log is missing");
	return ERR_OK;
}

/* Removes the last path from a list that is not empty, and returns it. */
static const char *pop_path(struct buf *files)
{
	assert(files->len > 0);

	files->data[--files->len] = '\0';
	const char *line = strrchr(files->data, '\n');
	line = line != NULL ? line + 1 : files->data;
	files->len = (size_t)(line - files->data);
	return line;
}

/* Each file begins with a list of everything before it, so the newest one that names any transaction is enough. */
int binlog_read(const char *dir, struct binlog_state *state, struct err *e)
{
	size_t count = state->count, files_read = 0;
	AUTO(buf_done) struct buf files = {};
	bool is_closed = false, lacks_successor = false;

	TRY(list_binlog(dir, &files, e));
	while (state->count == count && files.len > 0) {
		TRY(scan_file(pop_path(&files), state, e));
		state->key[0] = '\0';
		if (files_read++ == 0) {
			is_closed = state->is_closed;
			lacks_successor = state->lacks_successor;
		}
	}
	state->is_closed = is_closed;
	state->lacks_successor = lacks_successor;
	return ERR_OK;
}

int binlog_read_relay(const char *dir, struct binlog_state *state, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	char *save = NULL;
	off_t bytes = 0;
	struct stat st;

	TRY(binlog_list(dir, "relay", &files, e));
	for (char *path = text_first_line(&files, &save); path != NULL; path = strtok_r(NULL, "\n", &save)) {
		bytes += stat(path, &st) == 0 ? st.st_size : 0;
		if (bytes > (off_t)RELAY_MAX_MB << 20)
			return err_set(e, ERR_PROTOCOL, "the relay log is larger than %d MB", RELAY_MAX_MB);
		TRY(scan_file(path, state, e));
	}
	return ERR_OK;
}

int binlog_flush(const char *dir, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	char *save = NULL;

	TRY(binlog_list(dir, "binlog", &files, e));
	TRY(binlog_list(dir, "relay", &files, e));
	for (char *path = text_first_line(&files, &save); path != NULL; path = strtok_r(NULL, "\n", &save)) {
		AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);

		if (fd >= 0 ? fdatasync(fd) != 0 : errno != ENOENT) /* the server purges files */
			return err_sys(e, errno, "cannot flush \"%s\"", path);
	}
	return ERR_OK;
}

static int mend_file(const char *path, struct err *e)
{
	AUTO(mapped_done) struct mapped m = {};
	size_t end = MAGIC_SIZE, len;

	TRY(binlog_map(path, &m.data, &m.size, e));
	TRY(name_file(binlog_check_magic(m.data, m.size, e), path, e));
	while ((len = binlog_event_size(m.data, m.size, end)) != 0)
		end += len;
	if (end < m.size && truncate(path, (off_t)end) != 0)
		return err_sys(e, errno, "cannot remove the incomplete last event of \"%s\"", path);
	return ERR_OK;
}

int binlog_mend(const char *dir, const char *name, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	char *save = NULL;

	TRY(binlog_list(dir, name, &files, e));
	for (char *path = text_first_line(&files, &save); path != NULL; path = strtok_r(NULL, "\n", &save))
		TRY(mend_file(path, e));
	return ERR_OK;
}

/* The format description has no other flag in a binary log, and its checksum does not cover this one. */
static int mark_in_use(const char *path, struct err *e)
{
	const unsigned char flags = FLAG_IN_USE;
	AUTO(close_local) int fd = open(path, O_WRONLY | O_CLOEXEC);

	if (fd < 0 || pwrite(fd, &flags, 1, MAGIC_SIZE + 17) != 1)
		return err_sys(e, errno, "cannot write to \"%s\"", path);
	return ERR_OK;
}

int binlog_mark_in_use(const char *dir, struct err *e)
{
	AUTO(buf_done) struct buf files = {};

	TRY(list_binlog(dir, &files, e));
	return mark_in_use(pop_path(&files), e);
}

/* A file's header lists the transactions of all files before it. */
static bool is_known_before(const char *path, const struct gtid_set *known)
{
	AUTO(binlog_state_done) struct binlog_state header = {};
	struct err e = ERR_INIT;

	return binlog_read_prefix(path, 0, &header, &e) == ERR_OK && header.count > 0 &&
	       gtid_is_within(&header.set, known, NULL);
}

int binlog_rest(const char *dir, const struct gtid_set *known, struct buf *ret_files, size_t *ret_offset, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	char *next, *save = NULL;

	*ret_offset = 0;
	TRY(list_binlog(dir, &files, e));
	for (char *path = text_first_line(&files, &save); path != NULL; path = next) {
		AUTO(mapped_done) struct mapped m = {};

		next = strtok_r(NULL, "\n", &save);
		if (*ret_offset == 0) {
			if (next != NULL && is_known_before(next, known))
				continue;
			TRY(binlog_map(path, &m.data, &m.size, e));
			TRY(name_file(binlog_find(m.data, m.size, known, ret_offset, e), path, e));
		}
		if (*ret_offset != 0)
			buf_printf(ret_files, "%s%s", ret_files->len > 0 ? "\n" : "", path);
	}
	return ERR_OK;
}

int binlog_revoke(const char *dir, const struct gtid_set *known, bool *ret_is_cut, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	AUTO(mapped_done) struct mapped m = {};
	size_t offset;

	*ret_is_cut = false;
	TRY(binlog_rest(dir, known, &files, &offset, e));
	if (offset == 0 || strchr(files.data, '\n') != NULL)
		return ERR_OK;
	TRY(binlog_map(files.data, &m.data, &m.size, e));
	*ret_is_cut = binlog_is_revocable(m.data, m.size, offset);
	if (!*ret_is_cut)
		return ERR_OK;
	if (truncate(files.data, (off_t)offset) != 0)
		return err_sys(e, errno, "cannot truncate \"%s\"", files.data);
	return file_sync(files.data, e);
}

int binlog_read_prefix(const char *path, size_t offset, struct binlog_state *state, struct err *e)
{
	AUTO(mapped_done) struct mapped m = {};

	TRY(binlog_map(path, &m.data, &m.size, e));
	if (offset == 0)
		TRY(name_file(binlog_find(m.data, m.size, &(struct gtid_set){0}, &offset, e), path, e));
	if (offset == 0 || offset > m.size)
		offset = m.size;
	return name_file(binlog_scan(m.data, offset, state, e), path, e);
}
