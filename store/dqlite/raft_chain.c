#include "store/shim/raft_chain.h"

#include "core/base/str.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <src/leader.h>
#include <src/server.h>
#include <src/utils.h>

struct raft_chain {
	/* of dqlite's thread */
	struct dqlite_node *node;
	void (*close_io)(struct raft_io *io, raft_io_close_cb cb);
	uv_poll_t wake;
	struct raft_apply apply;
	struct leader *sender; /* held while an entry is in flight */

	/* Not a uv_async_t: before libuv 1.45, its receiver spins until the sender has returned, and Raft's thread has the
	 * priority to preempt the sender first. */
	int wake_fd;

	pthread_mutex_t lock; /* of the rest; taken after the connection's mutex */
	sqlite3 *db;          /* NULL: no chain has begun */
	uv_async_t *news;
	uint64_t sealed, released, sent; /* entries */
	struct raft_chain_progress progress;
};

/* --- on dqlite's thread --- */

/* The codes are those of a COMMIT through dqlite. */
static void note_failure(struct raft_chain *c, int status)
{
	const char *message = "the store leader changed";

	if (status == RAFT_NOSPACE) {
		c->progress.code = SQLITE_FULL;
		message = "the disk is full";
	} else if (status == RAFT_NOTSTORED) {
		c->progress.code = SQLITE_IOERR_WRITE;
		message = c->node->raft_io.errmsg;
	} else if (status == RAFT_NOTLEADER) {
		c->progress.code = SQLITE_IOERR_NOT_LEADER;
	} else {
		c->progress.code = SQLITE_IOERR_LEADERSHIP_LOST;
	}
	STR_COPY(c->progress.message, message);
}

/* The outcome of the next entry. */
static void report(struct raft_chain *c, int status)
{
	pthread_mutex_lock(&c->lock);
	if (status == RAFT_OK) {
		assert(c->progress.code == 0 && c->sent == c->progress.committed + 1);
		c->progress.committed++;
	} else if (c->progress.code == 0) {
		note_failure(c, status);
	}
	if (c->news != NULL)
		uv_async_send(c->news);
	pthread_mutex_unlock(&c->lock);
}

static void closed_cb(void *arg)
{
	struct raft_chain *c = arg;

	assert(c->sender == NULL);
	report(c, RAFT_NOTLEADER);
	pthread_mutex_lock(&c->lock);
	c->db = NULL;
	pthread_mutex_unlock(&c->lock);
}

/* While this is true, the writer cannot end the chain. */
static bool is_due(struct raft_chain *c)
{
	bool due;

	pthread_mutex_lock(&c->lock);
	due = c->progress.code == 0 && c->sent == c->progress.committed && c->released > c->sent;
	pthread_mutex_unlock(&c->lock);
	return due;
}

static void send_if_due(struct raft_chain *c);

static void applied_cb(struct raft_apply *apply, int status)
{
	struct raft_chain *c = apply->data;
	struct leader *sender = c->sender;

	if (status == RAFT_OK) {
		sender->db->read_index = apply->index;
	} else {
		sqlite3_mutex_enter(sqlite3_db_mutex(sender->conn));
		VfsChainAbort(sender->conn);
		sqlite3_mutex_leave(sqlite3_db_mutex(sender->conn));
	}
	c->sender = NULL;
	report(c, status);
	leader_release(sender);
	send_if_due(c);
}

static int take_entry(struct raft_chain *c, struct vfsTransaction *ret)
{
	int rc;

	sqlite3_mutex_enter(sqlite3_db_mutex(c->db));
	rc = VfsChainPoll(c->db, ret);
	pthread_mutex_lock(&c->lock);
	c->sent++;
	assert(c->sent == c->sealed);
	pthread_mutex_unlock(&c->lock);
	sqlite3_mutex_leave(sqlite3_db_mutex(c->db));
	return rc == SQLITE_OK ? RAFT_OK : RAFT_NOMEM;
}

static void send_if_due(struct raft_chain *c)
{
	struct vfsTransaction entry;
	struct leader *sender;
	int status;

	if (!is_due(c))
		return;
	/* dqlite has let go of the connection if it has seen it outside a transaction. */
	sender = registry__get(&c->node->registry, sqlite3_db_filename(c->db, "main"))->active_leader;
	if (sender == NULL || sender->conn != c->db) {
		report(c, RAFT_NOTLEADER);
		return;
	}
	c->sender = sender;
	leader_hold(sender);
	status = take_entry(c, &entry);
	if (status == RAFT_OK)
		status = leader_apply(sender, &c->apply, &entry, applied_cb);
	sqlite3_free(entry.pages);
	sqlite3_free(entry.page_numbers);
	if (status != RAFT_OK)
		applied_cb(&c->apply, status);
}

static void wake_cb(uv_poll_t *wake, int, int)
{
	struct raft_chain *c = wake->data;
	eventfd_t count;

	(void)eventfd_read(c->wake_fd, &count);
	send_if_due(c);
}

static void close_io(struct raft_io *io, raft_io_close_cb cb)
{
	struct raft_chain *c = CONTAINER_OF(io, struct dqlite_node, raft_io)->chain;

	uv_close((uv_handle_t *)&c->wake, NULL);
	c->close_io(io, cb);
}

/* --- on the writer's thread --- */

int raft_chain_new(struct dqlite_node *n, unsigned checkpoint_pages, struct raft_chain **ret, struct err *e)
{
	int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	struct raft_chain *c;

	if (wake_fd < 0)
		return err_sys(e, errno, "eventfd");
	c = *ret = mem_alloc(sizeof *c);
	c->wake_fd = wake_fd;
	c->node = n;
	c->close_io = n->raft_io.close;
	pthread_mutex_init(&c->lock, NULL);
	(void)uv_poll_init(&n->loop, &c->wake, wake_fd); /* cannot fail with a new eventfd */
	(void)uv_poll_start(&c->wake, UV_READABLE, wake_cb);
	c->wake.data = c->apply.data = n->chain = c;
	n->raft_io.close = close_io;
	n->config.vfs.checkpoint_threshold = checkpoint_pages;
	return ERR_OK;
}

void raft_chain_free(struct raft_chain *c)
{
	if (c != NULL)
		close(c->wake_fd);
	free(c);
}

unsigned raft_chain_checkpoint_pages(const struct raft_chain *c)
{
	return c->node->config.vfs.checkpoint_threshold;
}

struct raft_chain *raft_chain_begin(sqlite3 *db, uv_async_t *news)
{
	sqlite3_vfs *vfs = NULL;
	struct raft_chain *c;

	(void)sqlite3_file_control(db, NULL, SQLITE_FCNTL_VFS_POINTER, &vfs);
	c = CONTAINER_OF(vfs, struct dqlite_node, vfs)->chain;
	VfsChainBegin(db, closed_cb, c);
	pthread_mutex_lock(&c->lock);
	assert(c->db == NULL);
	c->db = db;
	c->news = news;
	c->sealed = c->released = c->sent = 0;
	c->progress = (struct raft_chain_progress){0};
	pthread_mutex_unlock(&c->lock);
	return c;
}

uint64_t raft_chain_seal(struct raft_chain *c, unsigned *pages)
{
	unsigned count = VfsChainSeal(c->db);
	uint64_t entry;

	*pages += count;
	pthread_mutex_lock(&c->lock);
	if (count > 0)
		c->sealed = c->sent + 1;
	entry = c->sealed;
	pthread_mutex_unlock(&c->lock);
	return entry;
}

void raft_chain_send(struct raft_chain *c)
{
	pthread_mutex_lock(&c->lock);
	c->released = c->sealed;
	pthread_mutex_unlock(&c->lock);
	if (is_due(c))
		(void)eventfd_write(c->wake_fd, 1);
}

void raft_chain_end(struct raft_chain *c)
{
	VfsChainEnd(c->db);
	pthread_mutex_lock(&c->lock);
	assert(c->progress.code == 0 && c->progress.committed == c->sealed);
	c->db = NULL;
	pthread_mutex_unlock(&c->lock);
}

struct raft_chain_progress raft_chain_progress(struct raft_chain *c)
{
	struct raft_chain_progress progress;

	pthread_mutex_lock(&c->lock);
	progress = c->progress;
	pthread_mutex_unlock(&c->lock);
	return progress;
}

void raft_chain_detach(struct raft_chain *c)
{
	pthread_mutex_lock(&c->lock);
	c->news = NULL;
	pthread_mutex_unlock(&c->lock);
}
