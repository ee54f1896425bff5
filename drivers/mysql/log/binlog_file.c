#include "drivers/mysql/log/binlog_file.h"

#include "core/base/try.h"
#include "drivers/mysql/log/binlog_event.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#define STARTED_AT (HEADER_SIZE + 52) /* in the format description: nonzero in the first log after a start */
#define FORMAT_MIN (STARTED_AT + 6 + CHECKSUM_SIZE)

/* CRC-32. */
static uint32_t checksum(const unsigned char *data, size_t size)
{
	static uint32_t table[256];
	uint32_t crc = UINT32_MAX;

	for (uint32_t i = 0; table[255] == 0; i++) {
		table[i] = i;
		for (int bit = 0; bit < 8; bit++)
			table[i] = table[i] >> 1 ^ (table[i] & 1) * 0xEDB88320U;
	}
	for (size_t i = 0; i < size; i++)
		crc = crc >> 8 ^ table[(crc ^ data[i]) & 0xFF];
	return ~crc;
}

bool binlog_is_intact(const unsigned char *event, size_t size)
{
	return checksum(event, size - CHECKSUM_SIZE) == little(event + size - CHECKSUM_SIZE, CHECKSUM_SIZE);
}

static size_t format_end(const struct binlog_file *f)
{
	return MAGIC_SIZE + binlog_event_size(f->data, f->size, MAGIC_SIZE);
}

/* The format description ends with the kind of the checksums, and always has one itself. */
size_t binlog_trailer_size(const struct binlog_file *f)
{
	return f->data[format_end(f) - CHECKSUM_SIZE - 1] != 0 ? CHECKSUM_SIZE : 0;
}

bool binlog_is_mariadb(const struct binlog_file *f)
{
	return f->data[format_end(f) + 4] >= EVENT_FIRST_MARIADB;
}

/* The header is the format description and the list of earlier transactions. */
static int open_file(const char *path, bool must_flush, struct binlog_file *ret, struct err *e)
{
	struct binlog_state header = {0};

	*ret = (struct binlog_file){0};
	TRY(binlog_map_file(path, must_flush, &ret->data, &ret->size, e));
	ret->header_size = format_end(ret) + binlog_event_size(ret->data, ret->size, format_end(ret));
	ret->at = ret->header_size;
	if (format_end(ret) < MAGIC_SIZE + FORMAT_MIN || ret->header_size == format_end(ret))
		return err_set(e, ERR_PROTOCOL, "the log is encrypted or damaged (%s)", basename(path));
	int rc = binlog_scan(ret->data, ret->header_size, &header, e);
	ret->set = header.set;
	return rc;
}

int binlog_open(const char *path, struct binlog_file *ret, struct err *e)
{
	return open_file(path, true, ret, e);
}

int binlog_open_unflushed(const char *path, struct binlog_file *ret, struct err *e)
{
	return open_file(path, false, ret, e);
}

void binlog_close(struct binlog_file *f)
{
	if (f->data != NULL)
		binlog_unmap(f->data, f->size);
	f->data = NULL;
	gtid_done(&f->set);
}

int binlog_peek(const struct binlog_file *f, struct binlog_transaction *ret, struct err *e)
{
	struct binlog_transaction t = {.end = f->at};
	AUTO(binlog_state_done) struct binlog_state s = {};

	while (t.begin == 0 || s.key[0] != '\0') {
		const unsigned char *event = f->data + t.end;
		size_t size = binlog_event_size(f->data, f->size, t.end);

		gtid_done(&s.set);
		if (size == 0 || (binlog_trailer_size(f) > 0 && !binlog_is_intact(event, size)))
			return ERR_NOTFOUND;
		if (binlog_is_gtid(event) && t.begin != 0)
			return err_set(e, ERR_PROTOCOL, "the log has a transaction without an end");
		if (binlog_is_gtid(event))
			t.begin = t.end;
		if (event[4] == EVENT_INCIDENT)
			t.follows_incident = true;
		t.last = t.end;
		t.end += size;
		TRY(binlog_take_event(event, size, &s, e));
	}
	assert(s.set.count == 1);
	t.gtid = s.set.ranges[0];
	*ret = t;
	return ERR_OK;
}

void binlog_pass(struct binlog_file *f, const struct binlog_transaction *t)
{
	assert(t->end > f->at && t->end <= f->size);
	gtid_add(&f->set, t->gtid.key, t->gtid.first, t->gtid.last);
	f->at = t->end;
}

int binlog_pass_known(struct binlog_file *f, const struct gtid_set *known, struct err *e)
{
	struct binlog_transaction t;
	int rc;

	while ((rc = binlog_peek(f, &t, e)) == ERR_OK && (known == NULL || gtid_has_range(known, &t.gtid)))
		binlog_pass(f, &t);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

static void add_number(struct buf *out, uint64_t value, size_t size)
{
	value = htole64(value);
	buf_add(out, &value, size);
}

/* Completes the event that begins at this offset of out. */
static void end_event(struct buf *out, size_t begin, size_t trailer_size)
{
	uint32_t size = htole32((uint32_t)(out->len - begin + trailer_size));

	memcpy(out->data + begin + 9, &size, sizeof size);
	add_number(out, checksum((const unsigned char *)out->data + begin, out->len - begin), trailer_size);
}

/* A reader drops all temporary tables at the mark of a start, so only the first part of a file keeps it. MySQL's list is
 * copied: its GTIDs show a gap by themselves. */
static void add_format(const struct binlog_file *f, struct buf *out)
{
	size_t begin = out->len;

	buf_add(out, f->data + MAGIC_SIZE, format_end(f) - MAGIC_SIZE - CHECKSUM_SIZE);
	out->data[begin + 17] &= ~FLAG_IN_USE;
	if (f->at > f->header_size)
		memset(out->data + begin + STARTED_AT, 0, 4);
	end_event(out, begin, CHECKSUM_SIZE);
	if (f->data[format_end(f) + 4] == EVENT_PREVIOUS_MYSQL)
		buf_add(out, f->data + format_end(f), f->header_size - format_end(f));
}

void binlog_add_header(const struct binlog_file *f, struct buf *out)
{
	AUTO(buf_done) struct buf list = {};

	buf_add(out, MAGIC, MAGIC_SIZE);
	add_format(f, out);
	if (f->data[format_end(f) + 4] != EVENT_LIST_MARIADB)
		return;
	size_t begin = out->len;
	buf_add(out, f->data + format_end(f), HEADER_SIZE);
	add_number(out, f->set.count, 4);
	gtid_list(&f->set, true, &list);
	for (char *at = list.data; at != NULL && at < list.data + list.len; at++) {
		add_number(out, strtoull(at, &at, 10), 4);
		add_number(out, strtoull(at + 1, &at, 10), 4);
		add_number(out, strtoull(at + 1, &at, 10), 8);
	}
	end_event(out, begin, binlog_trailer_size(f));
}

int binlog_create(const char *path, const struct buf *header, FILE **ret, struct err *e)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_sys(e, errno, "create \"%s\"", path);
	*ret = fdopen(fd, "w");
	if (*ret == NULL)
		abort(); /* out of memory */
	fwrite(header->data, 1, header->len, *ret);
	return ERR_OK;
}

/* Without a rotation, MySQL's applier expects the logical clock to go on. */
void binlog_add_relay_header(const struct binlog_file *f, struct buf *out)
{
	unsigned char rotation[HEADER_SIZE] = {[4] = EVENT_ROTATE};
	size_t begin;

	add_format(f, out);
	begin = out->len;
	memcpy(rotation + 5, f->data + MAGIC_SIZE + 5, 4); /* the server id */
	buf_add(out, rotation, sizeof rotation);
	add_number(out, MAGIC_SIZE, 8);
	buf_puts(out, "log.1");
	end_event(out, begin, binlog_trailer_size(f));
}
