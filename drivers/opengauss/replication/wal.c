#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/layout.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PAGE_BYTES      8192
#define PAGE_ADDRESS_AT 8 /* xlp_pageaddr */
#define NAME_LEN        24

#define PAGE_HEADER_BYTES    24
#define SEGMENT_HEADER_BYTES 40

struct wal {
	char dir[DRIVER_PATH_SIZE];
	struct pg_control control;
	PGconn *peer; /* NULL: it cannot be asked */
};

static int find_wal(struct driver_ctx *ctx, struct wal *w, struct err *e)
{
	TRY(pg_read_control(ctx, ctx->inst->data_dir, &w->control, e));
	if (w->control.segment_bytes == 0)
		return err_set(e, ERR_PROTOCOL, "pg_controldata does not show the size of a WAL segment");
	og_layout_wal(ctx, w->dir);
	return ERR_OK;
}

static int connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, struct wal *w)
{
	struct err why = ERR_INIT;
	int rc = og_connect_peer(ctx, order, &w->peer, &why);

	if (rc != ERR_OK)
		log_warn(ctx->obj, "could not compare the WAL with that of %s: %s", order->peer_node, why.text);
	return rc;
}

static bool read_own(const struct wal *w, const char *name, uint32_t offset, void *buf, size_t len)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", w->dir, name);
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && pread(fd, buf, len, offset) == (ssize_t)len;
}

static enum log_relation compare(const struct wal *w, const char *name, uint32_t offset, uint32_t len)
{
	unsigned char own[PAGE_BYTES];
	size_t their_len = 0;
	char sql[160];
	AUTO(PQclear_local) PGresult *r = nullptr;

	snprintf(sql, sizeof sql, "SELECT pg_catalog.pg_read_binary_file('%.16s/%.24s', %u::int8, %u::int8, true)",
	         strrchr(w->dir, '/') + 1, name, offset, len);
	if (w->peer == NULL || len == 0 || len > sizeof own || !read_own(w, name, offset, own, len))
		return LOG_UNKNOWN;
	if (pg_run(w->peer, sql, OG_PEER_MS, &r, NULL) != ERR_OK)
		return LOG_UNKNOWN;
	AUTO(PQfreemem_local) unsigned char *theirs = PQunescapeBytea((const unsigned char *)PQgetvalue(r, 0, 0), &their_len);
	if (theirs == NULL || their_len != len)
		return LOG_UNKNOWN;
	return memcmp(own, theirs, len) == 0 ? LOG_CONTAINED : LOG_DIVERGED;
}

/* The shutdown checkpoint is the last record. It begins with its length, and contains its time and checksum. */
static bool find_last_record(const struct wal *w, char name[NAME_LEN + 1], uint32_t *ret_offset, uint32_t *ret_len)
{
	const struct pg_control *c = &w->control;

	assert(c->segment_bytes != 0);
	snprintf(name, NAME_LEN + 1, "%08X%08X%08X", c->checkpoint_timeline, (uint32_t)(c->checkpoint >> 32),
	         (uint32_t)c->checkpoint / c->segment_bytes);
	*ret_offset = (uint32_t)c->checkpoint % c->segment_bytes;
	return read_own(w, name, *ret_offset, ret_len, sizeof *ret_len);
}

uint64_t og_wal_known_end(struct driver_ctx *ctx, const struct pg_control *c)
{
	struct wal w = {.control = *c};
	char name[NAME_LEN + 1];
	uint32_t offset, len;
	uint64_t end, next_page = (c->checkpoint / PAGE_BYTES + 1) * PAGE_BYTES;

	og_layout_wal(ctx, w.dir);
	if (strcmp(c->state, PG_SHUT_DOWN) != 0 || c->segment_bytes == 0 || !find_last_record(&w, name, &offset, &len) ||
	    len > PAGE_BYTES / 2)
		return c->checkpoint;
	end = c->checkpoint + (len + 7) / 8 * 8;
	if (end > next_page)
		end += next_page % c->segment_bytes == 0 ? SEGMENT_HEADER_BYTES : PAGE_HEADER_BYTES;
	return end;
}

int og_wal_compare(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e)
{
	struct wal w = {0};
	const struct pg_control *c = &w.control;
	struct err unreadable = ERR_INIT;
	char name[NAME_LEN + 1];
	uint32_t offset, len;

	TRY(pg_check_system_id(ctx, order, e));
	if (find_wal(ctx, &w, &unreadable) != ERR_OK || strcmp(c->state, PG_SHUT_DOWN) != 0 || pg_data_has(ctx, "backup_label"))
		return ERR_OK;
	if (!find_last_record(&w, name, &offset, &len))
		return ERR_OK;
	connect_peer(ctx, order, &w);
	*ret = compare(&w, name, offset, len);
	PQfinish(w.peer);
	return ERR_OK;
}

static int is_segment(const struct dirent *d)
{
	return strlen(d->d_name) == NAME_LEN && strspn(d->d_name, "0123456789ABCDEF") == NAME_LEN;
}

/* A segment that was allocated or recycled for later use begins with zeros or with an earlier address. */
static bool is_unused(const struct wal *w, const char *name)
{
	uint64_t number = strtoull(name + 8, NULL, 16), address;
	uint64_t start = (number >> 32 << 32) + (number & UINT32_MAX) * w->control.segment_bytes;

	return start > w->control.position && read_own(w, name, PAGE_ADDRESS_AT, &address, sizeof address) && address < start &&
	       address % w->control.segment_bytes == 0;
}

/* From the newest segment back to one that begins like the peer's, and one more for the transactions that were open then. */
static int list_segments(const struct wal *w, struct buf *names, struct err *e)
{
	struct dirent **list;
	int count = scandir(w->dir, &list, is_segment, alphasort), shared = 0;

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", w->dir);
	while (count-- > 0) {
		const char *name = list[count]->d_name;

		if (shared < 2 && !is_unused(w, name)) {
			buf_add(names, name, NAME_LEN + 1);
			shared += compare(w, name, 0, PAGE_BYTES) == LOG_CONTAINED;
		}
		free(list[count]);
	}
	free(list);
	return ERR_OK;
}

int og_wal_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(buf_done) struct buf names = {};
	struct wal w = {0};
	AUTO(set_aside_abort) struct set_aside s = {};
	char path[PATH_MAX];

	TRY(find_wal(ctx, &w, e));
	/* The build would time out as well, and a failed one costs a full copy. */
	if (connect_peer(ctx, order, &w) == ERR_TIMEOUT)
		return err_set(e, ERR_UNREACHABLE, "node \"%s\" does not answer a login: the local data is unchanged",
		               order->peer_node);
	int rc = list_segments(&w, &names, e);
	PQfinish(w.peer);
	TRY(rc);
	TRY(set_aside_begin(ctx, order, "wal", names.len / (NAME_LEN + 1) * w.control.segment_bytes, &s, e));
	for (size_t at = 0; at < names.len; at += NAME_LEN + 1) {
		snprintf(path, sizeof path, "%s/%s", w.dir, names.data + at);
		TRY(set_aside_copy(&s, path, e));
	}
	return set_aside_commit(ctx, &s, "the WAL before an incremental build", e);
}
