#include "drivers/mysql/binlog.h"

#include "core/base/str.h"
#include "drivers/common/file.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC             "\376bin"
#define MAGIC_SIZE        4
#define HEADER_SIZE       19
#define QUERY_HEADER_SIZE 13
#define CHECKSUM_SIZE     4
#define FLAG_IN_USE       1
#define FLAG_IGNORABLE    0x80
#define FLAG_STANDALONE   1 /* of MariaDB's GTID event */
#define INDEX_MAX         (64 << 20)
#define RELAY_MAX_MB      128 /* more cannot be read within the time limit of a probe */
#define PATH_SIZE         1024
#define UUID_SIZE         16
#define COMMIT_TIME_AT    42 /* in the body of MySQL's GTID event */
#define COMMIT_TIME_SIZE  7
#define TAG_MAX           32
#define SET_TAGGED        1 /* the version of a GTID set's encoding, in the highest byte of its count */

enum event_type {
	EVENT_QUERY = 2,
	EVENT_ROTATE = 4,
	EVENT_FORMAT = 15,
	EVENT_XID = 16,
	EVENT_GTID_MYSQL = 33,
	EVENT_PREVIOUS_MYSQL = 35,
	EVENT_XA_PREPARE = 38,
	EVENT_PAYLOAD_MYSQL = 40,
	EVENT_GTID_TAGGED_MYSQL = 42,
	EVENT_LAST_MYSQL = 42,
	EVENT_FIRST_MARIADB = 160,
	EVENT_GTID_MARIADB = 162,
	EVENT_LIST_MARIADB = 163,
	EVENT_ENCRYPTION_MARIADB = 164,
	EVENT_QUERY_COMPRESSED_MARIADB = 165,
	EVENT_LAST_MARIADB = 171
};

static uint64_t little(const unsigned char *p, int bytes)
{
	uint64_t v = 0;

	while (bytes-- > 0)
		v = v << 8 | p[bytes];
	return v;
}

static void format_uuid(const unsigned char *p, char *buf)
{
	size_t len = 0;
	int i;

	for (i = 0; i < UUID_SIZE; i++)
		len += (size_t)snprintf(buf + len, GTID_KEY_SIZE - len,
		                        i == 4 || i == 6 || i == 8 || i == 10 ? "-%02x" : "%02x", p[i]);
}

/* The head of each file: all that came before it. */
static size_t take_list(const unsigned char *body, size_t size, struct gtid_set *set)
{
	size_t count = size >= 4 ? little(body, 4) & 0xFFFFFFF : 0, i;
	char key[GTID_KEY_SIZE];

	for (i = 0; i < count && 4 + (i + 1) * 16 <= size; i++) {
		const unsigned char *p = body + 4 + i * 16;

		snprintf(key, sizeof key, "%u-%u", (unsigned)little(p, 4), (unsigned)little(p + 4, 4));
		gtid_add(set, key, 1, little(p + 8, 8));
	}
	return i;
}

/* Reads MySQL's serialization format. Any read beyond the end sets is_bad. */
struct reader {
	const unsigned char *at, *end;
	bool is_bad;
};

static const unsigned char *take_bytes(struct reader *r, uint64_t count)
{
	r->is_bad = r->is_bad || count > (size_t)(r->end - r->at);
	if (r->is_bad)
		return NULL;
	r->at += count;
	return r->at - count;
}

static uint64_t take_fixed(struct reader *r)
{
	const unsigned char *p = take_bytes(r, 8);

	return p != NULL ? little(p, 8) : 0;
}

/* The first byte's trailing one bits tell how many bytes follow. */
static uint64_t take_number(struct reader *r)
{
	const unsigned char *p = take_bytes(r, 1);
	int more = 0;

	while (p != NULL && more < 8 && (p[0] >> more & 1) != 0)
		more++;
	if (take_bytes(r, (uint64_t)more) == NULL || p == NULL)
		return 0;
	return more == 8 ? little(p + 1, 8) : little(p, more + 1) >> (more + 1);
}

/* Appends ":TAG" to a UUID, unless the tag is empty. */
static void take_tag(struct reader *r, char *key)
{
	uint64_t len = take_number(r);
	const unsigned char *tag = take_bytes(r, len);
	size_t used = strlen(key);

	r->is_bad = r->is_bad || len > TAG_MAX;
	if (!r->is_bad && len > 0)
		snprintf(key + used, GTID_KEY_SIZE - used, ":%.*s", (int)len, (const char *)tag);
}

/* Returns the number of intervals; set may be NULL. */
static size_t take_previous(struct reader *r, struct gtid_set *set)
{
	uint64_t header = take_fixed(r), version = header >> 56;
	uint64_t servers = version == SET_TAGGED ? header << 8 >> 16 : header;
	const unsigned char *uuid;
	char key[GTID_KEY_SIZE];
	size_t count = 0;

	r->is_bad = r->is_bad || version > SET_TAGGED;
	while (servers-- > 0 && (uuid = take_bytes(r, UUID_SIZE)) != NULL) {
		format_uuid(uuid, key);
		if (version == SET_TAGGED)
			take_tag(r, key);
		for (uint64_t intervals = take_fixed(r); intervals > 0 && !r->is_bad; intervals--, count++) {
			uint64_t first = take_fixed(r), end = take_fixed(r);

			if (set != NULL && !r->is_bad)
				gtid_add(set, key, first, end - 1);
		}
	}
	return count;
}

static void take_field(struct reader *r, uint64_t id)
{
	r->is_bad = take_number(r) != id || r->is_bad;
}

/* After the format's version, size and last mandatory field come numbered fields: flags, UUID, number (signed) and tag. */
static void take_tagged(struct reader *r, struct binlog_state *s)
{
	unsigned char uuid[UUID_SIZE];

	for (int i = 0; i < 3; i++)
		take_number(r);
	take_field(r, 0);
	take_number(r);
	take_field(r, 1);
	for (int i = 0; i < UUID_SIZE; i++)
		uuid[i] = (unsigned char)take_number(r);
	format_uuid(uuid, s->key);
	take_field(r, 2);
	s->number = take_number(r) >> 1;
	take_field(r, 3);
	take_tag(r, s->key);
}

static struct reader body_of(const unsigned char *event, size_t size)
{
	return (struct reader){event + HEADER_SIZE, event + size, false};
}

static bool is_gtid(const unsigned char *event)
{
	return event[4] == EVENT_GTID_MARIADB || event[4] == EVENT_GTID_MYSQL || event[4] == EVENT_GTID_TAGGED_MYSQL;
}

/* The size of an event is stored in clear text in an encrypted MariaDB log too. 0: no complete event begins here. */
static size_t event_size(const unsigned char *data, size_t size, size_t at)
{
	size_t len = at + HEADER_SIZE <= size ? little(data + at + 9, 4) : 0;

	return len >= HEADER_SIZE && at + len <= size ? len : 0;
}

static int check_magic(const unsigned char *data, size_t size, struct err *e)
{
	if (size < MAGIC_SIZE || memcmp(data, MAGIC, MAGIC_SIZE) != 0)
		return err_set(e, ERR_PROTOCOL, "the log is encrypted or damaged");
	return ERR_OK;
}

/* An event that is not understood may be a transaction, or hide some, so it is never skipped. */
static int check_event(const unsigned char *event, size_t size, struct err *e)
{
	unsigned type = event[4];
	size_t body_size = size - HEADER_SIZE;
	struct reader r = body_of(event, size);
	struct binlog_state unused;
	bool is_known = (type > 0 && type <= EVENT_LAST_MYSQL) || (type >= EVENT_FIRST_MARIADB && type <= EVENT_LAST_MARIADB);

	if (type == EVENT_ENCRYPTION_MARIADB)
		return err_set(e, ERR_PROTOCOL, "the log is encrypted");
	if (type == EVENT_GTID_TAGGED_MYSQL)
		take_tagged(&r, &unused);
	else if (type == EVENT_PREVIOUS_MYSQL)
		take_previous(&r, NULL);
	if (!is_known && (little(event + 17, 2) & FLAG_IGNORABLE) == 0)
		return err_set(e, ERR_PROTOCOL, "the log has an event of unknown type %u", type);
	if (r.is_bad || (type == EVENT_GTID_MARIADB && body_size < 13) || (type == EVENT_GTID_MYSQL && body_size < 25))
		return err_set(e, ERR_PROTOCOL, "the log has a damaged GTID event");
	return ERR_OK;
}

static void begin_transaction(const unsigned char *event, size_t size, struct binlog_state *s)
{
	const unsigned char *body = event + HEADER_SIZE;
	struct reader r = body_of(event, size);

	s->is_standalone = true; /* until its first statement opens a transaction */
	if (event[4] == EVENT_GTID_TAGGED_MYSQL) {
		take_tagged(&r, s);
	} else if (event[4] == EVENT_GTID_MARIADB) {
		snprintf(s->key, sizeof s->key, "%u-%u", (unsigned)little(body + 8, 4), (unsigned)little(event + 5, 4));
		s->number = little(body, 8);
		s->is_standalone = (body[12] & FLAG_STANDALONE) != 0;
	} else {
		format_uuid(body + 1, s->key);
		s->number = little(body + 1 + UUID_SIZE, 8);
	}
}

/* A MariaDB GTID stands for all earlier ones of its domain and server. */
static uint64_t first_number(const struct binlog_state *s)
{
	return strlen(s->key) >= 36 ? s->number : 1;
}

/* The text ends the event, except for an optional checksum. */
static bool query_ends_with(const char *text, size_t len, const char *word)
{
	size_t n = strlen(word);

	return (len >= n && memcmp(text + len - n, word, n) == 0) ||
	       (len >= n + CHECKSUM_SIZE && memcmp(text + len - CHECKSUM_SIZE - n, word, n) == 0);
}

static bool query_starts_with(const char *text, size_t len, const char *word)
{
	return len >= strlen(word) && memcmp(text, word, strlen(word)) == 0;
}

static bool query_is(const char *text, size_t len, const char *word)
{
	return query_starts_with(text, len, word) && (len == strlen(word) || len == strlen(word) + CHECKSUM_SIZE);
}

/* Returns whether the statement completes the open transaction. */
static bool take_query(const unsigned char *event, size_t size, struct binlog_state *s)
{
	const unsigned char *body = event + HEADER_SIZE;
	size_t at = HEADER_SIZE + QUERY_HEADER_SIZE, len;
	const char *text;

	if (at > size || (at += little(body + 11, 2) + body[8] + 1) > size) /* status variables and the database's name */
		return false;
	text = (const char *)event + at;
	len = size - at;
	if (query_is(text, len, "BEGIN") || query_starts_with(text, len, "XA START ") ||
	    query_ends_with(text, len, "START TRANSACTION"))
		s->is_standalone = false;
	return s->is_standalone || query_is(text, len, "COMMIT") || query_is(text, len, "ROLLBACK");
}

static void take_event(const unsigned char *event, size_t size, struct binlog_state *s)
{
	struct reader r = body_of(event, size);
	bool is_complete = false;

	switch (event[4]) {
	case EVENT_LIST_MARIADB:
		s->count += take_list(event + HEADER_SIZE, size - HEADER_SIZE, &s->set);
		break;
	case EVENT_PREVIOUS_MYSQL:
		s->count += take_previous(&r, &s->set);
		break;
	case EVENT_GTID_MARIADB:
	case EVENT_GTID_MYSQL:
	case EVENT_GTID_TAGGED_MYSQL:
		begin_transaction(event, size, s);
		break;
	case EVENT_XID:
	case EVENT_XA_PREPARE:
	case EVENT_PAYLOAD_MYSQL:
		is_complete = true;
		break;
	case EVENT_QUERY:
		is_complete = take_query(event, size, s);
		break;
	case EVENT_QUERY_COMPRESSED_MARIADB: /* COMMIT and ROLLBACK are too short to be compressed */
		is_complete = s->is_standalone;
		break;
	default:
		break;
	}
	if (is_complete && s->key[0] != '\0') {
		gtid_add(&s->set, s->key, first_number(s), s->number);
		s->key[0] = '\0';
		s->count++;
	}
}

int binlog_scan(const unsigned char *data, size_t size, struct binlog_state *state, struct err *e)
{
	size_t at = MAGIC_SIZE, len;
	int rc = check_magic(data, size, e);

	if (rc != ERR_OK)
		return rc;
	if (event_size(data, size, at) == 0 || data[at + 4] != EVENT_FORMAT)
		return err_set(e, ERR_PROTOCOL, "the log's header is damaged");
	for (; (len = event_size(data, size, at)) != 0; at += len) {
		if ((rc = check_event(data + at, len, e)) != ERR_OK)
			return rc;
		take_event(data + at, len, state);
	}
	state->is_closed = at == size && (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0;
	return ERR_OK;
}

static bool is_known_transaction(const struct binlog_state *s, const struct gtid_set *known)
{
	struct gtid_range one = {.first = first_number(s), .last = s->number};

	str_copy(one.key, sizeof one.key, s->key);
	return gtid_is_within(&(struct gtid_set){&one, 1, 1}, known, NULL);
}

int binlog_find(const unsigned char *data, size_t size, const struct gtid_set *known, size_t *ret_offset, struct err *e)
{
	struct binlog_state s = {0};
	size_t at = MAGIC_SIZE, len;
	int rc = check_magic(data, size, e);

	*ret_offset = 0;
	for (; rc == ERR_OK && *ret_offset == 0 && (len = event_size(data, size, at)) != 0; at += len) {
		rc = check_event(data + at, len, e);
		if (rc != ERR_OK || !is_gtid(data + at))
			continue;
		begin_transaction(data + at, len, &s);
		if (!is_known_transaction(&s, known))
			*ret_offset = at;
	}
	return rc;
}

/* *ret_data is returned: munmap. Flushed first: a killed server may have left the end of the file in the page cache only. */
static int map_file(const char *path, const unsigned char **ret_data, size_t *ret_size, struct err *e)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc;
	struct stat st;
	void *data;

	if (fd < 0 || fstat(fd, &st) != 0 || fdatasync(fd) != 0) {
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

static void unmap_file(const unsigned char *data, size_t size)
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
	int rc = map_file(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	rc = binlog_scan(data, size, state, e);
	/* Only a file that was open at a crash can end in the middle of an event. Relay logs do not record that. */
	if (rc == ERR_OK && !state->is_closed && (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0 &&
	    strncmp(strrchr(path, '/'), "/relay.", 7) != 0)
		rc = err_set(e, ERR_PROTOCOL, "the log is truncated");
	unmap_file(data, size);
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

static char *first_line(struct buf *lines, char **save)
{
	return lines->data != NULL ? strtok_r(lines->data, "\n", save) : NULL;
}

static int list_binlog(const char *dir, struct buf *ret, struct err *e)
{
	int rc = binlog_list(dir, "binlog", ret, e);

	return rc == ERR_OK && ret->len == 0 ? err_set(e, ERR_NOTFOUND, "the binary log is missing") : rc;
}

/* Each file begins with a list of everything before it, so the newest one that names any transaction is enough. */
int binlog_read(const char *dir, struct binlog_state *state, struct err *e)
{
	size_t count = state->count, files_read = 0;
	struct buf files = {0};
	bool is_closed = false;
	int rc = list_binlog(dir, &files, e);

	while (rc == ERR_OK && state->count == count && files.len > 0) {
		const char *line;

		files.data[--files.len] = '\0';
		line = strrchr(files.data, '\n');
		line = line != NULL ? line + 1 : files.data;
		files.len = (size_t)(line - files.data);
		rc = scan_file(line, state, e);
		state->key[0] = '\0';
		if (files_read++ == 0)
			is_closed = state->is_closed;
	}
	state->is_closed = is_closed;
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

	for (path = first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save)) {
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
	for (path = first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save)) {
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
	int rc = map_file(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	rc = name_file(check_magic(data, size, e), path, e);
	while ((len = event_size(data, size, end)) != 0)
		end += len;
	unmap_file(data, size);
	if (rc == ERR_OK && end < size && truncate(path, (off_t)end) != 0)
		rc = err_sys(e, errno, "cannot remove the incomplete last event of \"%s\"", path);
	return rc;
}

int binlog_mend(const char *dir, const char *name, struct err *e)
{
	struct buf files = {0};
	char *path, *save = NULL;
	int rc = binlog_list(dir, name, &files, e);

	for (path = first_line(&files, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save))
		rc = mend_file(path, e);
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

	for (path = first_line(&files, &save); rc == ERR_OK && path != NULL; path = next) {
		next = strtok_r(NULL, "\n", &save);
		if (at == 0 && next != NULL && is_known_before(next, known))
			continue;
		if (at == 0 && (rc = map_file(path, &data, &size, e)) == ERR_OK) {
			rc = name_file(binlog_find(data, size, known, &at, e), path, e);
			unmap_file(data, size);
		}
		if (at != 0)
			buf_printf(ret_files, "%s%s", ret_files->len > 0 ? "\n" : "", path);
	}
	buf_done(&files);
	*ret_offset = at;
	return rc;
}

/* The file was open at a crash, and has only InnoDB transactions from `offset` on. */
static bool is_revocable(const unsigned char *data, size_t size, size_t offset)
{
	struct binlog_state s = {0};
	size_t len;

	if (event_size(data, size, MAGIC_SIZE) == 0 || (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0)
		return false;
	for (size_t at = offset; (len = event_size(data, size, at)) != 0; at += len) {
		const unsigned char *event = data + at;

		if (check_event(event, len, NULL) != ERR_OK || event[4] == EVENT_XA_PREPARE || event[4] == EVENT_PAYLOAD_MYSQL)
			return false;
		if (is_gtid(event))
			begin_transaction(event, len, &s);
		/* DDL and changes of other engines end with a statement instead of an XID. */
		if (event[4] == EVENT_QUERY && take_query(event, len, &s))
			return false;
	}
	return true;
}

int binlog_revoke(const char *dir, const struct gtid_set *known, bool *ret_is_cut, struct err *e)
{
	const unsigned char *data;
	struct buf files = {0};
	size_t offset = 0, size;
	int rc = binlog_rest(dir, known, &files, &offset, e);

	*ret_is_cut = false;
	if (rc == ERR_OK && offset > 0 && strchr(files.data, '\n') == NULL &&
	    (rc = map_file(files.data, &data, &size, e)) == ERR_OK) {
		*ret_is_cut = is_revocable(data, size, offset);
		unmap_file(data, size);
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
	int rc = map_file(path, &data, &size, e);

	if (rc != ERR_OK)
		return rc;
	if (offset == 0)
		rc = binlog_find(data, size, &(struct gtid_set){0}, &offset, e);
	if (offset == 0 || offset > size)
		offset = size;
	if (rc == ERR_OK)
		rc = binlog_scan(data, offset, state, e);
	unmap_file(data, size);
	return name_file(rc, path, e);
}

/* The latest time at which a GTID event's transaction can have been committed. MariaDB logs whole seconds. MySQL logs the
 * microsecond on this server and then, if it differs, the one on the primary. */
static int64_t commit_ms(const unsigned char *event, size_t size)
{
	struct reader r = body_of(event, size);
	struct binlog_state unused;
	const unsigned char *at;
	uint64_t microseconds = 0;

	if (event[4] == EVENT_GTID_TAGGED_MYSQL) {
		take_tagged(&r, &unused);
		while (take_number(&r) <= 7 && !r.is_bad) /* the times are the fields 6 and 7 */
			microseconds = take_number(&r);
	} else if (event[4] == EVENT_GTID_MYSQL) {
		take_bytes(&r, COMMIT_TIME_AT);
		at = take_bytes(&r, COMMIT_TIME_SIZE);
		if (at != NULL && (at[COMMIT_TIME_SIZE - 1] & 0x80) != 0)
			at = take_bytes(&r, COMMIT_TIME_SIZE);
		if (at != NULL)
			microseconds = little(at, COMMIT_TIME_SIZE);
	}
	if (microseconds == 0)
		return (int64_t)little(event, 4) * 1000 + 999;
	return (int64_t)(microseconds / 1000);
}

/* CRC-32, in the log's byte order. */
static uint32_t checksum(const void *data, size_t size)
{
	uint32_t crc = UINT32_MAX;

	for (size_t i = 0; i < size; i++) {
		crc ^= ((const unsigned char *)data)[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1) * 0xEDB88320U;
	}
	return htole32(~crc);
}

/* The size of the checksums in a file. Its format description ends with their kind and its own. */
static size_t trailer_size(const unsigned char *data)
{
	return data[MAGIC_SIZE + little(data + MAGIC_SIZE + 9, 4) - CHECKSUM_SIZE - 1] != 0 ? CHECKSUM_SIZE : 0;
}

/* The header of a file that has transactions, and a rotation, without which MySQL's applier expects the logical clock to go on. */
static void write_header(const unsigned char *data, FILE *out)
{
	unsigned char rotation[] = {[4] = EVENT_ROTATE, [HEADER_SIZE] = MAGIC_SIZE, [HEADER_SIZE + 8] = 'l', 'o', 'g', '.', '1'};
	size_t end = MAGIC_SIZE + little(data + MAGIC_SIZE + 9, 4);
	uint32_t crc;

	if (data[end + 4] == EVENT_PREVIOUS_MYSQL)
		end += little(data + end + 9, 4);
	if (ftell(out) == 0)
		fwrite(MAGIC, 1, MAGIC_SIZE, out);
	fwrite(data + MAGIC_SIZE, 1, end - MAGIC_SIZE, out);
	memcpy(rotation + 5, data + MAGIC_SIZE + 5, 4); /* the server id */
	rotation[9] = (unsigned char)(sizeof rotation + trailer_size(data));
	crc = checksum(rotation, sizeof rotation);
	fwrite(rotation, 1, sizeof rotation, out);
	fwrite(&crc, 1, trailer_size(data), out);
}

/* size: without the checksum. */
static int report_statement(const unsigned char *event, size_t size, const struct binlog_selection *sel, struct err *e)
{
	struct binlog_statement s = {.is_compressed = event[4] == EVENT_QUERY_COMPRESSED_MARIADB};
	const unsigned char *body = event + HEADER_SIZE;
	size_t at = HEADER_SIZE + QUERY_HEADER_SIZE;

	if ((event[4] != EVENT_QUERY && !s.is_compressed) || at > size || little(body + 9, 2) != 0) /* the error code */
		return ERR_OK;
	s.variables = event + at;
	s.variables_len = little(body + 11, 2);
	at += s.variables_len + body[8] + 1;
	if (at > size || event[at - 1] != '\0')
		return err_set(e, ERR_PROTOCOL, "the log has a damaged statement");
	s.database = (const char *)s.variables + s.variables_len;
	s.text = event + at;
	s.text_len = size - at;
	return sel->on_statement(sel->arg, &s, e);
}

static int select_events(const unsigned char *data, size_t size, struct binlog_selection *sel, struct err *e)
{
	size_t at = MAGIC_SIZE + event_size(data, size, MAGIC_SIZE), len, begin = 0; /* begin: of a wanted transaction */
	struct binlog_state s = {.set = sel->set};
	char gtid[sizeof sel->last] = "";
	size_t count = 0;
	int rc = ERR_OK;

	sel->is_reached = gtid_is_within(&sel->until, &s.set, NULL);
	for (; rc == ERR_OK && !sel->is_reached && (len = event_size(data, size, at)) != 0; at += len) {
		if ((rc = check_event(data + at, len, e)) != ERR_OK)
			break;
		take_event(data + at, len, &s);
		if (is_gtid(data + at) && !is_known_transaction(&s, &s.set)) {
			if (begin != 0) {
				rc = err_set(e, ERR_PROTOCOL, "the log has a transaction without an end");
				break;
			}
			begin = at;
			snprintf(gtid, sizeof gtid, "%s%c%" PRIu64, s.key, data[at + 4] == EVENT_GTID_MARIADB ? '-' : ':', s.number);
			sel->is_reached = sel->until_ms != 0 && commit_ms(data + at, len) > sel->until_ms &&
			                  commit_ms(data + at, len) <= sel->plausible_ms;
		} else if (begin != 0 && s.key[0] == '\0') {
			if (count++ == 0)
				write_header(data, sel->out);
			fwrite(data + begin, 1, at + len - begin, sel->out);
			str_copy(sel->last, sizeof sel->last, gtid);
			sel->last_ms = commit_ms(data + begin, event_size(data, size, begin));
			rc = report_statement(data + at, len - trailer_size(data), sel, e);
			begin = 0;
			sel->is_reached = gtid_is_within(&sel->until, &s.set, NULL);
		}
	}
	sel->set = s.set;
	if (rc == ERR_OK && ferror(sel->out))
		return err_sys(e, errno, "write the selected transactions");
	return rc;
}

int binlog_select(const char *path, struct binlog_selection *selection, struct err *e)
{
	struct binlog_state header = {0};
	const unsigned char *data;
	size_t size;
	int rc = binlog_read_prefix(path, 0, &header, e);

	if (rc == ERR_OK && !gtid_is_within(&header.set, &selection->set, NULL))
		rc = name_file(err_set(e, ERR_PROTOCOL, "transactions are missing before a binary log"), path, e);
	gtid_done(&header.set);
	if (rc != ERR_OK || (rc = map_file(path, &data, &size, e)) != ERR_OK)
		return rc;
	rc = select_events(data, size, selection, e);
	unmap_file(data, size);
	return name_file(rc, path, e);
}
