#include "drivers/mysql/log/received.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/log/binlog_event.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OPEN_ATTEMPTS 5
#define RETRY_MS      50

struct copy {
	const struct binlog_file *last;
	const char *path;
	FILE *out;  /* NULL before the first transaction */
	off_t size; /* up to the end of the last complete one */
	struct binlog_state state;
};

void received_close(struct received *r)
{
	for (size_t i = 0; i < r->count; i++)
		binlog_close(&r->files[i]);
	free(r->files);
	*r = (struct received){0};
}

static int map_all(const char *data_dir, struct received *r, struct err *e)
{
	AUTO(buf_done) struct buf paths = {};
	char *save = NULL;

	TRY(binlog_list(data_dir, "relay", &paths, e));
	for (char *path = text_first_line(&paths, &save); path != NULL; path = strtok_r(NULL, "\n", &save)) {
		struct binlog_file f = {};

		TRY(binlog_map(path, &f.data, &f.size, e));
		r->files = mem_resize(r->files, (r->count + 1) * sizeof f);
		r->files[r->count++] = f;
	}
	return ERR_OK;
}

/* The server may purge a file after its index was read. */
int received_open(const char *data_dir, struct received *r, struct err *e)
{
	for (int attempt = 1;; attempt++) {
		int rc = map_all(data_dir, r, e);

		if (rc == ERR_OK)
			return rc;
		received_close(r);
		if (attempt == OPEN_ATTEMPTS)
			return rc;
		usleep(RETRY_MS * 1000);
	}
}

/* These can appear within a transaction, where it continues in the next file. */
static bool is_framing(unsigned type)
{
	return type == EVENT_FORMAT || type == EVENT_ROTATE || type == EVENT_STOP || type == EVENT_PREVIOUS_MYSQL ||
	       type == EVENT_LIST_MARIADB;
}

static int create(struct copy *c, struct err *e)
{
	AUTO(buf_done) struct buf header = {};

	assert(c->out == NULL);
	binlog_add_header(c->last, &header);
	c->size = (off_t)header.len;
	return binlog_create(c->path, &header, &c->out, e);
}

/* After a reconnection, the source sends an interrupted transaction again from its start. */
static int copy_event(struct copy *c, const unsigned char *event, size_t size, struct err *e)
{
	bool was_open = c->state.key[0] != '\0';

	if (was_open && binlog_trailer_size(c->last) > 0 && !binlog_is_intact(event, size))
		return err_set(e, ERR_PROTOCOL, "the relay log is damaged");
	TRY(binlog_take_event(event, size, &c->state, e));
	if (!was_open && !binlog_is_gtid(event))
		return ERR_OK;
	if (binlog_is_gtid(event)) {
		if (!binlog_begins_unknown(event, &c->state, &c->state.set)) {
			c->state.key[0] = '\0';
			return ERR_OK;
		}
		if (binlog_is_intact(event, size) != (binlog_trailer_size(c->last) > 0))
			return err_set(e, ERR_PROTOCOL, "the relay log is damaged, or its source has another binlog_checksum");
		if (c->out == NULL)
			TRY(create(c, e));
		if (fseeko(c->out, c->size, SEEK_SET) != 0)
			return err_sys(e, errno, "write \"%s\"", c->path);
	}
	fwrite(event, 1, size, c->out);
	if (c->state.key[0] == '\0')
		c->size = ftello(c->out);
	return ERR_OK;
}

/* A MariaDB GTID would hide the gap after a file that ends early. */
static int copy_file(struct copy *c, const struct binlog_file *f, bool is_last, struct err *e)
{
	size_t at = MAGIC_SIZE, size;

	TRY(binlog_check_magic(f->data, f->size, e));
	for (; (size = binlog_event_size(f->data, f->size, at)) != 0; at += size)
		if (!is_framing(f->data[at + 4]))
			TRY(copy_event(c, f->data + at, size, e));
	if (at < f->size && !is_last)
		return err_set(e, ERR_PROTOCOL, "the relay log is truncated");
	return ERR_OK;
}

static int copy_files(struct copy *c, const struct received *r, struct err *e)
{
	for (size_t i = 0; i < r->count; i++)
		TRY(copy_file(c, &r->files[i], i + 1 == r->count, e));
	return ERR_OK;
}

int received_copy(const struct received *r, const struct binlog_file *last, struct gtid_set *known, const char *path,
                  struct err *e)
{
	struct copy c = {.last = last, .path = path, .state.set = *known};
	int rc = copy_files(&c, r, e);

	*known = c.state.set;
	if (c.out == NULL)
		return rc;
	if (fflush(c.out) != 0 || ferror(c.out) || ftruncate(fileno(c.out), c.size) != 0)
		rc = err_sys(e, errno, "write \"%s\"", path);
	fclose(c.out);
	return rc;
}
