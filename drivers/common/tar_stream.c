#include "drivers/common/tar_stream.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define BLOCK_BYTES 512
#define CHUNK_BYTES 65536
#define TYPE_FILE   '0'
#define TYPE_PAX    'x'

struct header {
	char name[100], owner[24], size[12], time_and_checksum[20], type, link[100], magic[6], other[82], prefix[155], rest[12];
};

static_assert(sizeof(struct header) == BLOCK_BYTES, "a header fills a block");

/* What a pax header says about the next entry. */
struct extension {
	char name[PATH_MAX];
	uint64_t bytes;
};

static int read_exactly(int fd, void *data, size_t len, struct err *e)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = read(fd, (char *)data + done, len - done);

		if (n > 0)
			done += (size_t)n;
		else if (n == 0)
			return err_set(e, ERR_PROTOCOL, "the archive is truncated");
		else if (errno != EINTR)
			return err_sys(e, errno, "could not read the archive");
	}
	return ERR_OK;
}

int tar_stream_read(struct tar_stream *s, void *data, size_t len, struct err *e)
{
	assert(len <= s->left);
	s->left -= len;
	return read_exactly(s->fd, data, len, e);
}

static int read_header(struct tar_stream *s, struct header *h, struct err *e)
{
	char chunk[CHUNK_BYTES];

	s->left += (BLOCK_BYTES - s->bytes % BLOCK_BYTES) % BLOCK_BYTES;
	s->bytes = 0;
	while (s->left > 0)
		TRY(tar_stream_read(s, chunk, MIN(s->left, sizeof chunk), e));
	if (!s->has_ended)
		TRY(read_exactly(s->fd, h, sizeof *h, e));
	s->has_ended |= h->name[0] == '\0' && h->magic[0] == '\0';
	if (s->has_ended)
		return err_set(e, ERR_NOTFOUND, "the archive has no more files");
	if (memcmp(h->magic, "ustar", sizeof h->magic) != 0 || h->size[sizeof h->size - 1] != '\0')
		return err_set(e, ERR_PROTOCOL, "the archive has an invalid header");
	s->bytes = s->left = strtoull(h->size, NULL, 8);
	return ERR_OK;
}

/* Each record is "LENGTH KEY=VALUE\n". */
static int read_extension(struct tar_stream *s, struct extension *x, struct err *e)
{
	char text[CHUNK_BYTES], *key;
	size_t size = MIN(s->left, sizeof text - 1), len;

	TRY(tar_stream_read(s, text, size, e));
	text[size] = '\0';
	for (size_t at = 0; at < size; at += len) {
		len = strtoul(text + at, &key, 10);
		if (len == 0 || len > size - at)
			return err_set(e, ERR_PROTOCOL, "the archive has an invalid extended header");
		text[at + len - 1] = '\0';
		if (strncmp(key, " path=", strlen(" path=")) == 0)
			STR_COPY(x->name, key + strlen(" path="));
		else if (strncmp(key, " size=", strlen(" size=")) == 0)
			x->bytes = strtoull(key + strlen(" size="), NULL, 10);
	}
	return ERR_OK;
}

static int read_entry(struct tar_stream *s, struct header *h, struct err *e)
{
	struct extension x = {0};

	TRY(read_header(s, h, e));
	if (h->type == TYPE_PAX) {
		TRY(read_extension(s, &x, e));
		TRY(read_header(s, h, e));
	}
	if (x.bytes != 0)
		s->bytes = s->left = x.bytes;
	if (x.name[0] == '\0')
		snprintf(x.name, sizeof x.name, "%.*s/%.*s", (int)sizeof h->prefix, h->prefix, (int)sizeof h->name, h->name);
	STR_COPY(s->name, x.name + strspn(x.name, "/"));
	return ERR_OK;
}

int tar_stream_next(struct tar_stream *s, struct err *e)
{
	struct header h = {0};

	while (h.type != TYPE_FILE)
		TRY(read_entry(s, &h, e));
	s->total_bytes += s->bytes;
	return ERR_OK;
}

int tar_stream_save(struct tar_stream *s, const char *path, struct err *e)
{
	char chunk[CHUNK_BYTES];
	AUTO(close_local) int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_sys(e, errno, "could not create \"%s\"", path);
	if (ftruncate(fd, (off_t)s->left) != 0)
		return err_sys(e, errno, "could not resize \"%s\"", path);
	for (off_t at = 0; s->left > 0; at += CHUNK_BYTES) {
		size_t len = MIN(s->left, sizeof chunk);

		TRY(tar_stream_read(s, chunk, len, e));
		if (chunk[0] == 0 && memcmp(chunk, chunk + 1, len - 1) == 0)
			continue;
		errno = ENOSPC; /* the cause of a short write */
		if (pwrite(fd, chunk, len, at) != (ssize_t)len)
			return err_sys(e, errno, "could not write \"%s\"", path);
	}
	return ERR_OK;
}
