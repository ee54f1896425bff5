#include "store/dqlite/raft_pages.h"

#include "core/base/str.h"

#include <assert.h>
#include <endian.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <src/raft/log.h>
#include <src/server.h>
#include <src/vfs.h>

#define RETAINED_MAX_BYTES ((size_t)192 << 20) /* of later commits, which no checkpoint can absorb meanwhile */

/* In the header of a database. */
#define FREE_PAGES_AT 36

struct raft_pages {
	struct raft_fsm fsm;    /* first: Raft calls this one while the pages are pinned */
	struct raft_fsm *inner; /* NULL: they could not be pinned */
	struct dqlite_node *node;
	const char *database;
	uint64_t min_index;
	size_t bytes, retained_bytes;

	pthread_mutex_t lock; /* of what follows */
	sqlite3 *conn;        /* NULL: no pages */
	struct vfsSnapshot content;
};

/* --- on dqlite's thread --- */

static void release(struct raft_pages *p)
{
	pthread_mutex_lock(&p->lock);
	if (p->conn != NULL)
		VfsReleaseSnapshot(p->conn, &p->content);
	sqlite3_close(p->conn);
	p->conn = NULL;
	pthread_mutex_unlock(&p->lock);
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buf)
{
	struct raft_pages *p = (struct raft_pages *)fsm;

	p->retained_bytes += buf->len;
	if (p->retained_bytes > RETAINED_MAX_BYTES)
		release(p);
	return p->inner->apply(p->inner, buf);
}

static int take(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *count)
{
	struct raft_fsm *inner = ((struct raft_pages *)fsm)->inner;

	return inner->snapshot(inner, bufs, count);
}

/* dqlite cannot replace a pinned database. */
static int restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
	struct raft_pages *p = (struct raft_pages *)fsm;

	release(p);
	return p->inner->restore(p->inner, buf);
}

static void pin_cb(struct dqlite_node *n, void *arg)
{
	struct raft_pages *p = arg;
	struct db *db = registry__get(&n->registry, p->database);

	if (n->raft.last_applied == 0 || n->raft.last_applied < p->min_index)
		return;
	if (db != NULL && db__open(db, &p->conn) != SQLITE_OK)
		return;
	if (db != NULL && VfsAcquireSnapshot(p->conn, &p->content) != SQLITE_OK) {
		sqlite3_close(p->conn);
		return;
	}
	p->bytes = p->content.page_count * p->content.page_size;
	p->inner = n->raft.fsm;
	p->fsm = *p->inner;
	p->fsm.apply = apply;
	p->fsm.snapshot = take;
	p->fsm.restore = restore;
	n->raft.fsm = &p->fsm;
}

static void unpin_cb(struct dqlite_node *n, void *arg)
{
	struct raft_pages *p = arg;
	struct raft_fsm **link = &n->raft.fsm;

	while (*link != &p->fsm) { /* the pins that came later */
		assert((*link)->apply == apply);
		link = &((struct raft_pages *)*link)->inner;
	}
	release(p);
	*link = p->inner;
}

void raft_pages_measure(struct dqlite_node *n, const char *database, uint64_t *index, uint64_t *used_bytes)
{
	struct raft_pages p = {.database = database, .min_index = *index + 1, .lock = PTHREAD_MUTEX_INITIALIZER};
	uint32_t free_pages = 0;

	pin_cb(n, &p);
	if (p.inner == NULL)
		return;
	(void)raft_pages_read(&p, FREE_PAGES_AT, &free_pages, sizeof free_pages);
	*index = n->raft.last_applied;
	*used_bytes = p.bytes - MIN(p.bytes, be32toh(free_pages) * p.content.page_size);
	unpin_cb(n, &p);
}

static void last_index_cb(struct dqlite_node *n, void *arg)
{
	*(uint64_t *)arg = n->raft.last_stored;
}

/* --- on the reader's thread --- */

void raft_pages_call(struct dqlite_node *n, void (*cb)(struct dqlite_node *n, void *arg), void *arg)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

	pthread_mutex_lock(&lock);
	dqlite_node_call(n, cb, arg);
	pthread_mutex_unlock(&lock);
}

uint64_t raft_pages_last_index(struct dqlite_node *n)
{
	uint64_t index = 0;

	raft_pages_call(n, last_index_cb, &index);
	return index;
}

struct raft_pages *raft_pages_pin(struct dqlite_node *n, const char *database, uint64_t min_index)
{
	struct raft_pages *p = mem_alloc(sizeof *p);

	p->node = n;
	p->database = database;
	p->min_index = min_index;
	pthread_mutex_init(&p->lock, NULL);
	raft_pages_call(n, pin_cb, p);
	if (p->inner != NULL)
		return p;
	raft_pages_free(p);
	return NULL;
}

void raft_pages_free(struct raft_pages *p)
{
	if (p->inner != NULL)
		raft_pages_call(p->node, unpin_cb, p);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

size_t raft_pages_bytes(const struct raft_pages *p)
{
	return p->bytes;
}

bool raft_pages_read(struct raft_pages *p, size_t offset, void *buf, size_t bytes)
{
	const struct vfsSnapshot *c = &p->content;
	bool is_there;

	pthread_mutex_lock(&p->lock);
	is_there = p->conn != NULL && offset < p->bytes && offset % c->page_size + bytes <= c->page_size;
	if (is_there)
		memcpy(buf, (const char *)c->pages[offset / c->page_size] + offset % c->page_size, bytes);
	pthread_mutex_unlock(&p->lock);
	return is_there;
}
