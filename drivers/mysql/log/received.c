#include "drivers/mysql/log/received.h"

#include "drivers/common/text.h"
#include "drivers/mysql/log/binlog_event.h"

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
	struct buf paths = {0};
	char *save = NULL;
	int rc = binlog_list(data_dir, "relay", &paths, e);

	for (char *path = text_first_line(&paths, &save); rc == ERR_OK && path != NULL; path = strtok_r(NULL, "\n", &save)) {
		struct binlog_file f = {0};

		rc = binlog_map(path, &f.data, &f.size, e);
		r->files = mem_resize(r->files, (r->count + 1) * sizeof f);
		r->files[r->count++] = f;
	}
	buf_done(&paths);
	return rc;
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
	struct buf header = {0};
	int rc;

	binlog_add_header(c->last, &header);
	rc = binlog_create(c->path, &header, &c->out, e);
	c->size = (off_t)header.len;
	buf_done(&header);
	return rc;
}

/* After a reconnection, the source sends an interrupted transaction again from its start. */
static int copy_event(struct copy *c, const unsigned char *event, size_t size, struct err *e)
{
	bool was_open = c->state.key[0] != '\0';
	int rc;

	if (was_open && binlog_trailer_size(c->last) > 0 && !binlog_is_intact(event, size))
		return err_set(e, ERR_PROTOCOL, "the relay log is damaged");
	rc = binlog_take_event(event, size, &c->state, e);
	if (rc != ERR_OK || (!was_open && !binlog_is_gtid(event)))
		return rc;
	if (binlog_is_gtid(event)) {
		if (!binlog_begins_unknown(event, &c->state, &c->state.set)) {
			c->state.key[0] = '\0';
			return ERR_OK;
		}
		if (binlog_is_intact(event, size) != (binlog_trailer_size(c->last) > 0))
			return err_set(e, ERR_PROTOCOL, "the relay log is damaged, or its source has another binlog_checksum");
		if (c->out == NULL && (rc = create(c, e)) != ERR_OK)
			return rc;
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
	int rc = binlog_check_magic(f->data, f->size, e);

	for (; rc == ERR_OK && (size = binlog_event_size(f->data, f->size, at)) != 0; at += size)
		if (!is_framing(f->data[at + 4]))
			rc = copy_event(c, f->data + at, size, e);
	if (rc == ERR_OK && at < f->size && !is_last)
		return err_set(e, ERR_PROTOCOL, "the relay log is truncated");
	return rc;
}

int received_copy(const struct received *r, const struct binlog_file *last, struct gtid_set *known, const char *path,
                  struct err *e)
{
	struct copy c = {.last = last, .path = path, .state.set = *known};
	int rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && i < r->count; i++)
		rc = copy_file(&c, &r->files[i], i + 1 == r->count, e);
	*known = c.state.set;
	if (c.out == NULL)
		return rc;
	if (fflush(c.out) != 0 || ferror(c.out) || ftruncate(fileno(c.out), c.size) != 0)
		rc = err_sys(e, errno, "write \"%s\"", path);
	fclose(c.out);
	return rc;
}
