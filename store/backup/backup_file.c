#include "store/backup/backup_file.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/crypto/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#define MAGIC      "MHABKUP1"
#define MAGIC_SIZE 8
#define SUM_SIZE   32
#define CHUNK      ((size_t)1 << 20)
#define LEVEL      3
#define PAGE_BYTES ((size_t)4096)     /* dqlite's */
#define SYNC_BYTES ((size_t)16 << 20) /* unwritten data counts as used memory, and one long sync would hold up Raft's */

/* A file that is written from start to end. */
struct output {
	int fd; /* -1: the bytes are only counted */
	uint64_t bytes, synced_bytes;
};

DEFINE_RELEASE(ZSTD_CCtx *, ZSTD_freeCCtx)
DEFINE_RELEASE(ZSTD_DCtx *, ZSTD_freeDCtx)

static EVP_MD_CTX *sum_new(void)
{
	EVP_MD_CTX *sum = EVP_MD_CTX_new();

	if (sum == NULL || EVP_DigestInit_ex(sum, EVP_sha256(), NULL) != 1)
		abort(); /* out of memory */
	return sum;
}

static void sum_finish(EVP_MD_CTX *sum, char ret[2 * SUM_SIZE + 1])
{
	unsigned char bytes[SUM_SIZE];

	EVP_DigestFinal_ex(sum, bytes, NULL);
	str_hex(bytes, SUM_SIZE, ret);
}

/* --- writing --- */

static int write_all(int fd, const void *data, size_t len)
{
	const char *p = data;

	while (len > 0) {
		ssize_t n = write(fd, p, len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return errno != 0 ? errno : EIO;
		p += n;
		len -= (size_t)n;
	}
	return 0;
}

/* 0 or an errno. */
static int put(struct output *o, const void *data, size_t len)
{
	int errnum = o->fd >= 0 ? write_all(o->fd, data, len) : 0;

	o->bytes += len;
	if (errnum != 0 || o->fd < 0 || o->bytes - o->synced_bytes < SYNC_BYTES)
		return errnum;
	o->synced_bytes = o->bytes;
	return fdatasync(o->fd) == 0 ? 0 : errno;
}

int backup_file_read_source(struct page_source *source, size_t offset, char *buf, size_t bytes, struct err *e)
{
	for (size_t done = 0; done < bytes; done += PAGE_BYTES)
		if (!page_source_read(source, offset + done, buf + done, MIN(PAGE_BYTES, bytes - done)))
			return err_set(e, ERR_IO, "the database changed too much while it was read, or became unreadable");
	return ERR_OK;
}

int backup_file_put_source(struct page_source *source, int fd, struct err *e)
{
	struct output file = {.fd = fd};
	AUTO(free_local) char *chunk = mem_alloc(CHUNK);

	while (file.bytes < source->bytes) {
		size_t bytes = MIN(CHUNK, source->bytes - file.bytes);

		TRY(backup_file_read_source(source, file.bytes, chunk, bytes, e));
		int errnum = put(&file, chunk, bytes);
		if (errnum != 0)
			return err_sys(e, errnum, "could not write");
	}
	return ERR_OK;
}

static int compress(ZSTD_CCtx *z, ZSTD_inBuffer in, bool is_last, struct output *file, struct err *e)
{
	char chunk[1 << 15];
	size_t left;

	do {
		ZSTD_outBuffer out = {chunk, sizeof chunk, 0};
		int errnum;

		left = ZSTD_compressStream2(z, &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
		if (ZSTD_isError(left))
			return err_set(e, ERR_NOMEM, "%s", ZSTD_getErrorName(left));
		errnum = put(file, chunk, out.pos);
		if (errnum != 0)
			return err_sys(e, errnum, "could not write");
	} while (is_last ? left != 0 : in.pos < in.size);
	return ERR_OK;
}

static int write_part(int fd, struct backup_part *p, struct page_source *source, struct err *e)
{
	AUTO(ZSTD_freeCCtx_local) ZSTD_CCtx *z = ZSTD_createCCtx();
	AUTO(EVP_MD_CTX_free_local) EVP_MD_CTX *sum = sum_new();
	struct output file = {.fd = fd};
	AUTO(free_local) char *chunk = mem_alloc(CHUNK);

	ZSTD_CCtx_setParameter(z, ZSTD_c_compressionLevel, LEVEL);
	ZSTD_CCtx_setParameter(z, ZSTD_c_checksumFlag, 1);
	ZSTD_CCtx_setPledgedSrcSize(z, source->bytes);
	p->bytes = 0;
	do {
		size_t bytes = MIN(CHUNK, source->bytes - p->bytes);

		TRY(backup_file_read_source(source, p->bytes, chunk, bytes, e));
		EVP_DigestUpdate(sum, chunk, bytes);
		p->bytes += bytes;
		TRY(compress(z, (ZSTD_inBuffer){chunk, bytes, 0}, p->bytes == source->bytes, &file, e));
	} while (p->bytes < source->bytes);
	p->stored_bytes = file.bytes;
	sum_finish(sum, p->sha256);
	return ERR_OK;
}

static json_t *part_json(const struct backup_part *p)
{
	return json_pack("{s:s,s:I,s:I,s:s}", "name", p->name, "bytes", (json_int_t)p->bytes, "stored_bytes",
	                 (json_int_t)p->stored_bytes, "sha256", p->sha256);
}

static int write_head(int fd, const struct backup_info *info, struct err *e)
{
	unsigned char head[BACKUP_HEAD_BYTES] = MAGIC;
	json_auto_t *o =
	        json_pack("{s:i,s:s,s:s,s:s,s:s,s:I,s:I,s:I,s:[o,o]}", "format", 1, "cluster", info->cluster, "uuid",
	                  info->uuid, "node", info->node, "program", info->program, "revision", (json_int_t)info->revision,
	                  "schema_version", (json_int_t)info->schema_version, "at_ms", (json_int_t)info->at_ms, "databases",
	                  part_json(&info->parts[0]), part_json(&info->parts[1]));
	size_t len;

	if (info->keys[0] != '\0')
		json_object_set_new(o, "keys", json_string(info->keys));
	len = json_dumpb(o, (char *)head + MAGIC_SIZE, sizeof head - MAGIC_SIZE - SUM_SIZE - 1, JSON_COMPACT);
	if (len == 0 || len > sizeof head - MAGIC_SIZE - SUM_SIZE - 1)
		return err_set(e, ERR_INVAL, "the backup header is too large");
	EVP_Digest(head, sizeof head - SUM_SIZE, head + sizeof head - SUM_SIZE, NULL, EVP_sha256(), NULL);
	if (pwrite(fd, head, sizeof head, 0) != (ssize_t)sizeof head)
		return err_sys(e, errno, "could not write the backup header");
	return 0;
}

static int write_contents(int fd, struct backup_info *info, struct page_source *const sources[BACKUP_PARTS], struct err *e)
{
	static const char room[BACKUP_HEAD_BYTES];

	if (write_all(fd, room, sizeof room) != 0)
		return err_sys(e, errno, "could not write the backup header");
	for (unsigned i = 0; i < BACKUP_PARTS; i++)
		if (write_part(fd, &info->parts[i], sources[i], e) != ERR_OK)
			return err_wrap(e, "database %s", info->parts[i].name);
	TRY(write_head(fd, info, e));
	if (fsync(fd) != 0)
		return err_sys(e, errno, "sync");
	return ERR_OK;
}

int backup_file_write(const char *path, struct backup_info *info, struct page_source *const sources[BACKUP_PARTS],
                      struct err *e)
{
	AUTO(close_local) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);

	if (fd < 0 && errno == EEXIST)
		return err_set(e, ERR_EXISTS, "%s already exists: choose another name, or move the file", path);
	if (fd < 0)
		return err_sys(e, errno, "cannot create %s", path);
	if (write_contents(fd, info, sources, e) != ERR_OK) {
		(void)unlink(path);
		return err_wrap(e, "cannot write %s", path);
	}
	return ERR_OK;
}

/* --- reading --- */

static int copy_number(const json_t *o, const char *key, uint64_t *ret)
{
	const json_t *n = json_object_get(o, key);

	if (!json_is_integer(n) || json_integer_value(n) < 0)
		return ERR_INVAL;
	*ret = (uint64_t)json_integer_value(n);
	return ERR_OK;
}

static int parse_info(const json_t *o, struct backup_info *ret)
{
	static const char *const names[BACKUP_PARTS] = {"config", "mha"};
	const json_t *list = json_object_get(o, "databases");
	uint64_t schema, at;

	if (object_number(o, "format") != 1 || json_array_size(list) != BACKUP_PARTS)
		return ERR_INVAL;
	TRY(object_copy(o, "cluster", ret->cluster, sizeof ret->cluster, NULL));
	TRY(object_copy(o, "uuid", ret->uuid, sizeof ret->uuid, NULL));
	TRY(object_copy(o, "node", ret->node, sizeof ret->node, NULL));
	TRY(object_copy(o, "program", ret->program, sizeof ret->program, NULL));
	TRY(copy_number(o, "revision", &ret->revision));
	TRY(copy_number(o, "schema_version", &schema));
	TRY(copy_number(o, "at_ms", &at));
	if (json_object_get(o, "keys") != NULL)
		TRY(object_copy(o, "keys", ret->keys, sizeof ret->keys, NULL));

	for (unsigned i = 0; i < BACKUP_PARTS; i++) {
		const json_t *p = json_array_get(list, i);
		struct backup_part *part = &ret->parts[i];

		TRY(object_copy(p, "name", part->name, sizeof part->name, NULL));
		if (strcmp(part->name, names[i]) != 0)
			return ERR_INVAL;
		TRY(copy_number(p, "bytes", &part->bytes));
		TRY(copy_number(p, "stored_bytes", &part->stored_bytes));
		TRY(object_copy(p, "sha256", part->sha256, sizeof part->sha256, NULL));
	}
	ret->schema_version = (int64_t)schema;
	ret->at_ms = (int64_t)at;
	return ERR_OK;
}

static int check_head(const unsigned char *head, struct backup_info *ret, struct err *e)
{
	unsigned char sum[SUM_SIZE];

	EVP_Digest(head, BACKUP_HEAD_BYTES - SUM_SIZE, sum, NULL, EVP_sha256(), NULL);
	if (memcmp(head, MAGIC, MAGIC_SIZE - 1) != 0)
		return err_set(e, ERR_INVAL, "not a store backup");
	if (memcmp(sum, head + BACKUP_HEAD_BYTES - SUM_SIZE, SUM_SIZE) != 0)
		return err_set(e, ERR_INVAL, "damaged backup header (checksum mismatch)");
	if (memcmp(head, MAGIC, MAGIC_SIZE) != 0)
		return err_set(e, ERR_INVAL, "the backup was written by a newer version of mha4rdb");
	json_auto_t *o = json_loads((const char *)head + MAGIC_SIZE, 0, NULL);
	if (parse_info(o, ret) != ERR_OK)
		return err_set(e, ERR_INVAL,
		               "the backup header lacks required fields: it may have been written by a newer version");
	return ERR_OK;
}

static int check_size(int fd, const struct backup_info *info, struct err *e)
{
	uint64_t expected = BACKUP_HEAD_BYTES;
	struct stat st;

	for (unsigned i = 0; i < BACKUP_PARTS; i++)
		if (info->parts[i].bytes > INT64_MAX / 4 || info->parts[i].stored_bytes > INT64_MAX / 4)
			return err_set(e, ERR_INVAL, "invalid sizes in the backup header");
		else
			expected += info->parts[i].stored_bytes;
	if (fstat(fd, &st) != 0)
		return err_sys(e, errno, "could not stat the file");
	if ((uint64_t)st.st_size < expected)
		return err_set(e, ERR_INVAL, "the file is truncated: it has %" PRIu64 " bytes of %" PRIu64,
		               (uint64_t)st.st_size, expected);
	if ((uint64_t)st.st_size > expected)
		return err_set(e, ERR_INVAL, "the file is longer than its header states: %" PRIu64 " bytes, not %" PRIu64,
		               (uint64_t)st.st_size, expected);
	return 0;
}

static int open_file(const char *path, int *ret, struct err *e)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 && errno == ENOENT)
		return err_set(e, ERR_NOTFOUND, "%s: no such file", path);
	if (fd < 0)
		return err_sys(e, errno, "cannot open %s", path);
	*ret = fd;
	return 0;
}

static int read_head(int fd, struct backup_info *ret, struct err *e)
{
	unsigned char head[BACKUP_HEAD_BYTES];
	ssize_t n = pread(fd, head, sizeof head, 0);

	if (n < 0)
		return err_sys(e, errno, "could not read the file");
	if (n < (ssize_t)sizeof head && n >= MAGIC_SIZE && memcmp(head, MAGIC, MAGIC_SIZE) == 0)
		return err_set(e, ERR_INVAL, "the file is truncated: it has %zd bytes, but the header alone has %d", n,
		               BACKUP_HEAD_BYTES);
	if (n < (ssize_t)sizeof head)
		return err_set(e, ERR_INVAL, "not a store backup");
	TRY(check_head(head, ret, e));
	return check_size(fd, ret, e);
}

int backup_file_read(const char *path, struct backup_info *ret, struct err *e)
{
	struct backup_info info = {0};
	AUTO(close_local) int fd = -1;

	TRY(open_file(path, &fd, e));
	if (read_head(fd, &info, e) != ERR_OK)
		return err_wrap(e, "%s", path);
	*ret = info;
	return ERR_OK;
}

struct unpacking {
	const struct backup_part *part;
	ZSTD_DCtx *z;
	EVP_MD_CTX *sum;
	struct output file;
	bool has_ended; /* the frame */
};

static int decompress(struct unpacking *u, ZSTD_inBuffer in, struct err *e)
{
	const char *name = u->part->name;
	char chunk[1 << 15];
	ZSTD_outBuffer out;

	do {
		size_t state;
		int errnum;

		out = (ZSTD_outBuffer){chunk, sizeof chunk, 0};
		state = u->has_ended ? 0 : ZSTD_decompressStream(u->z, &out, &in);
		if (ZSTD_isError(state))
			return err_set(e, ERR_INVAL, "database %s is damaged: %s", name, ZSTD_getErrorName(state));
		u->has_ended = state == 0;
		if (u->file.bytes + out.pos > u->part->bytes || (u->has_ended && in.pos < in.size))
			return err_set(e, ERR_INVAL, "database %s is damaged: it is longer than the header states", name);
		EVP_DigestUpdate(u->sum, chunk, out.pos);
		errnum = put(&u->file, chunk, out.pos);
		if (errnum != 0)
			return err_sys(e, errnum, "could not unpack database %s", name);
	} while (in.pos < in.size || out.pos == out.size);
	return ERR_OK;
}

static int unpack(int fd, off_t at, const struct backup_part *p, int to, struct err *e)
{
	AUTO(ZSTD_freeDCtx_local) ZSTD_DCtx *z = ZSTD_createDCtx();
	AUTO(EVP_MD_CTX_free_local) EVP_MD_CTX *sum = sum_new();
	AUTO(free_local) char *chunk = mem_alloc(CHUNK);
	struct unpacking u = {.part = p, .z = z, .sum = sum, .file.fd = to};
	const off_t end = at + (off_t)p->stored_bytes;
	char sha256[2 * SUM_SIZE + 1];

	while (at < end) {
		ssize_t n = pread(fd, chunk, MIN(CHUNK, (size_t)(end - at)), at);

		if (n <= 0)
			return err_sys(e, n < 0 ? errno : EIO, "could not read database %s", p->name);
		TRY(decompress(&u, (ZSTD_inBuffer){chunk, (size_t)n, 0}, e));
		at += n;
	}
	if (!u.has_ended || u.file.bytes != p->bytes)
		return err_set(e, ERR_INVAL, "database %s is damaged: unexpected end of data", p->name);
	sum_finish(sum, sha256);
	if (strcmp(sha256, p->sha256) != 0)
		return err_set(e, ERR_INVAL, "database %s is damaged: checksum mismatch", p->name);
	return ERR_OK;
}

int backup_file_unpack(const char *path, const struct backup_info *info, unsigned i, int to, struct err *e)
{
	off_t at = BACKUP_HEAD_BYTES;
	AUTO(close_local) int fd = -1;

	TRY(open_file(path, &fd, e));
	for (unsigned k = 0; k < i; k++)
		at += (off_t)info->parts[k].stored_bytes;
	if (unpack(fd, at, &info->parts[i], to, e) != ERR_OK)
		return err_wrap(e, "%s", path);
	return ERR_OK;
}
