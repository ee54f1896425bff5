#include "store/raft/succession.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/raft/front_link.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

/* What the leader sent last must be on disk: while that is under way dqlite does not listen. */
#define SETTLE_MS 10
/* A process that ends closes one descriptor after the other, so its port may still be open: for some 10 ms where the processor
 * is busy. Later the next process may have opened it again. */
#define ASKS   20
#define ASK_MS 5

/* Whose turn it is among the nodes that are left. -1: this one's never comes, or the leader is not known by that name. */
static int find_turn(struct front *f, const char *leader, struct sockaddr_storage *ret)
{
	int turn = 0;
	bool is_found = false, is_candidate = false;

	pthread_mutex_lock(&f->lock);
	for (unsigned i = 0; i < f->node_count; i++) {
		const struct front_node *n = &f->nodes[i];

		if (n->is_removed)
			continue;
		if (strcmp(n->name, leader) == 0)
			is_found = net_parse(n->address, ret, NULL) == 0;
		else if (strcmp(n->address, f->address) == 0)
			is_candidate = !n->is_arbiter;
		else
			turn += !n->is_arbiter && strcmp(n->address, f->address) < 0 ? 1 : 0;
	}
	pthread_mutex_unlock(&f->lock);
	return is_found && is_candidate ? turn : -1;
}

/* Nodes that stood for election have raised *term. False: one has won. */
static bool find_term(const struct link *dead, uint64_t *term)
{
	const struct link *l;

	TAILQ_FOREACH(l, &dead->front->open, entry)
	{
		if (l->heard.term <= dead->heard.term)
			continue;
		if (l->heard.said == RAFT_APPEND_ENTRIES)
			return false;
		*term = l->heard.term > *term ? l->heard.term : *term;
	}
	return true;
}

/* In the dead leader's name. */
static void propose_cb(uv_timer_t *timer)
{
	struct link *l = timer->data;
	const struct raft_stream *s = &l->heard;
	uint64_t words[] = {RAFT_TIMEOUT_NOW, 3 * sizeof(uint64_t), l->term, s->last_index, s->last_term};

	if (!find_term(l, &words[2])) {
		link_close(l);
		return;
	}
	if (words[2] > l->term) { /* somebody stands, and may win: another election would depose it at once */
		l->term = words[2];
		uv_timer_start(timer, propose_cb, l->front->turn_ms, 0);
		return;
	}
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
		words[i] = htole64(words[i]);
	log_info("store", "the leader's process on %s has exited -> this node may start an election", l->name);
	flow_hold(&l->in, (const char *)words, sizeof words);
	(void)flow_run(&l->in);
	link_close(l);
}

static void ask(struct link *l);

static void ask_cb(uv_timer_t *timer)
{
	ask(timer->data);
}

static void told(struct link *l, int error)
{
	/* One candidate after the other, else their votes are split. A quarter of the election timeout for each: followers have
	 * not spoken to each other before, and a new connection may take long where the processor is busy. */
	if (error == ECONNREFUSED)
		uv_timer_start(l->timer, propose_cb, SETTLE_MS + l->turn * l->front->turn_ms, 0);
	else if ((error == 0 || error == ECONNRESET /* its port was open, until now */) && ++l->asks < ASKS)
		uv_timer_start(l->timer, ask_cb, ASK_MS, 0);
	else
		link_close(l); /* it lives, or its host says nothing: Raft finds out */
}

static void ask(struct link *l)
{
	int rc = link_connect(l);

	if (rc != 0)
		told(l, rc);
}

/* dqlite must not stand for election while it installs a snapshot (an assertion ends it), and nobody says how long that takes.
 * It takes our message only when its log ends where the message says: after a snapshot, until the leader has written something.
 */
static bool may_install_snapshot(const struct link *l)
{
	return l->heard.last_index == l->front->snapshot_index;
}

bool succession_begin(struct link *l)
{
	struct sockaddr_storage leader;
	int turn;

	if (!l->in.is_over || l->name[0] == '\0' || l->heard.said != RAFT_APPEND_ENTRIES ||
	    !raft_stream_is_between(&l->heard) || l->in.len > 0 || may_install_snapshot(l))
		return false;
	turn = find_turn(l->front, l->name, &leader);
	if (turn < 0)
		return false;
	l->peer = leader;
	l->turn = (unsigned)turn;
	l->term = l->heard.term;
	link_enter(l, LINK_BEREFT);
	side_close(&l->outside);
	side_watch(&l->inside, 0);
	l->timer = mem_alloc(sizeof *l->timer);
	uv_timer_init(&l->front->loop, l->timer);
	l->timer->data = l;
	l->handles_open++;
	ask(l);
	return true;
}

void succession_asked(struct link *l)
{
	int error = 0;
	socklen_t len = sizeof error;

	if (getsockopt(l->outside.fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
		error = errno;
	side_close(&l->outside);
	told(l, error);
}
