#include "store/shim/raft_hook.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/shim/size_limit.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <src/raft/configuration.h>
#include <src/raft/convert.h>
#include <src/raft/log.h>
#include <src/raft/progress.h>
#include <src/raft/replication.h>
#include <src/server.h>

#define REDIAL_MS        75    /* after an attempt to connect has failed */
#define LONG_PROBE_BYTES 16384 /* a shorter one is cheap to repeat */

/* Handling an entry or a snapshot of this size blocks each node's thread. A node whose host still answers may pause its
 * transfer for LARGE_AFTER_MS, plus a second for every LARGE_BYTES_PER_S. After that it counts as hung. */
#define LARGE_BYTES       ((size_t)1 << 20)
#define LARGE_BYTES_PER_S ((size_t)8 << 20)
#define LARGE_AFTER_MS    1500 /* for the snapshot that may follow */
#define LARGE_MAX_MS      30000

struct raft_hook {
	struct raft_hook_params p;
	struct raft *raft;
	struct raft_io io; /* dqlite's own functions */
	raft_io_tick_cb tick;
	raft_io_recv_cb recv;
	raft_io_append_cb leader_stored;
	uv_loop_t *loop;
	uv_timer_t first_tick, alarm;
	raft_id announced_leader; /* at the last call of on_election */
	struct {
		const void *link; /* NULL: lost */
		raft_id id;
		raft_term term;
		raft_index end_index;  /* of its last complete message */
		raft_time received_ms; /* when part of a message last arrived */
	} leader;                      /* the incoming connection of the latest leader */
	struct {
		raft_term term;
		_Atomic raft_time until_ms; /* monotonic */
		uint64_t pause_ms;
		raft_index index; /* UINT64_MAX: it has not arrived */
	} large;                  /* the latest large entry */
};

/* dqlite's callbacks have no argument for us. Each node has a thread of its own, which takes its hook from `starting`. */
static pthread_mutex_t start_lock = PTHREAD_MUTEX_INITIALIZER;
static struct raft_hook *starting;
static thread_local struct raft_hook *current;

/* --- large entries: no election while one is under way. That delays a failover, but cannot make it unsafe. --- */

static void extend_large(struct raft_hook *h, raft_time from_ms)
{
	if (from_ms + h->large.pause_ms > h->large.until_ms)
		h->large.until_ms = from_ms + h->large.pause_ms;
}

static void expect_large(struct raft_hook *h, uint64_t bytes, raft_index index)
{
	uint64_t ms = LARGE_AFTER_MS + bytes / (LARGE_BYTES_PER_S / 1000);

	h->large.term = h->raft->current_term;
	h->large.index = index;
	h->large.pause_ms = ms < LARGE_MAX_MS ? ms : LARGE_MAX_MS;
	extend_large(h, h->io.time(h->raft->io));
}

/* When a transfer from or to this node last advanced. The proxy's thread may have read the clock later than this one. */
static raft_time transfer_time(const struct raft_hook *h)
{
	raft_time now_ms = h->io.time(h->raft->io);
	raft_time ms = h->raft->state == RAFT_LEADER ? *h->p.sent_ms : h->leader.received_ms;

	return ms < now_ms ? ms : now_ms;
}

/* Heartbeats queue behind a long message, so its progress takes their place. The same timer makes a follower campaign and a
 * leader step down. */
static void count_transfer(struct raft_hook *h)
{
	struct raft *r = h->raft;
	raft_time ms = transfer_time(h);

	if (r->state != RAFT_CANDIDATE && ms > r->election_timer_start)
		r->election_timer_start = ms;
}

/* Steady writes keep a slow link busy, so a transfer alone does not show that the large entry is still under way. */
static bool is_large_lacking(const struct raft_hook *h)
{
	const struct raft *r = h->raft;

	if (r->state != RAFT_LEADER)
		return r->last_applied < h->large.index;
	for (unsigned i = 0; i < r->configuration.n; i++)
		if (r->configuration.servers[i].role != RAFT_SPARE && r->leader_state.progress[i].match_index < h->large.index)
			return true;
	return false;
}

/* A busy leader's host still answers. The loss of the connection alone would show a dead host only after seconds. */
static bool is_leader_gone(const struct raft_hook *h)
{
	const char *address = h->raft->follower_state.current_leader.address;

	return h->leader.link == nullptr || (address != nullptr && h->p.is_unreachable(h->p.arg, address));
}

/* A follower stops waiting when the leader is gone, or soon after it has applied the entry. The leader also waits for the
 * followers to apply it. */
static void wait_for_large(struct raft_hook *h)
{
	struct raft *r = h->raft;
	raft_time now_ms = h->io.time(r->io);

	if (now_ms >= h->large.until_ms || r->current_term != h->large.term || r->state == RAFT_CANDIDATE)
		return;
	if (r->state == RAFT_FOLLOWER && is_leader_gone(h))
		return;
	r->election_timer_start = now_ms;
	if (is_large_lacking(h))
		extend_large(h, transfer_time(h));
	else if (r->state != RAFT_LEADER && h->large.until_ms > now_ms + LARGE_AFTER_MS)
		h->large.until_ms = now_ms + LARGE_AFTER_MS;
}

bool raft_hook_is_busy(const struct raft_hook *h)
{
	return uv_hrtime() / 1000000 < h->large.until_ms;
}

static void sent_cb(struct raft_io_send *req, int)
{
	free(req);
}

/* An announcement is a report without text. It carries the leader's term and the entry's size. */
static void announce_large(struct raft_hook *h, size_t bytes)
{
	const struct raft *r = h->raft;

	for (unsigned i = 0; i < r->configuration.n; i++) {
		const struct raft_server *s = &r->configuration.servers[i];
		struct raft_message m = {.type = RAFT_IO_APPEND_ENTRIES,
		                         .server_id = s->id,
		                         .server_address = s->address,
		                         .append_entries = {.prev_log_index = RAFT_REPORT_INDEX,
		                                            .prev_log_term = r->current_term,
		                                            .leader_commit = bytes}};
		struct raft_io_send *req;

		if (s->id == r->id || s->role != RAFT_VOTER)
			continue;
		req = mem_alloc(sizeof *req);
		if (h->io.send(r->io, req, &m, sent_cb) != 0)
			free(req);
	}
}

static bool take_announcement(struct raft_hook *h, const struct raft_message *m)
{
	const struct raft_append_entries *a = &m->append_entries;

	if (m->type != RAFT_IO_APPEND_ENTRIES || a->prev_log_index != RAFT_REPORT_INDEX || a->n_entries > 0)
		return false;
	if (a->prev_log_term == h->raft->current_term)
		expect_large(h, a->leader_commit, UINT64_MAX);
	return true;
}

/* A worker thread is still writing the commit. Copying it into an entry will block this thread before append_noted is called.
 */
static void announce_early(struct raft_hook *h)
{
	size_t bytes = h->raft->state == RAFT_LEADER ? size_limit_take_commit_bytes() : 0;

	if (bytes == 0)
		return;
	expect_large(h, bytes, logLastIndex(h->raft->log)); /* it may have been appended since the last tick */
	announce_large(h, bytes);
}

static void leader_stored_cb(struct raft_io_append *req, int status)
{
	struct raft_hook *h = current;

	h->leader_stored(req, status);
	if (h->raft->state == RAFT_LEADER)
		h->p.replicated(h->p.arg);
}

static size_t bytes_of(const struct raft_entry entries[], unsigned count)
{
	size_t bytes = 0;

	for (unsigned i = 0; i < count; i++)
		bytes += entries[i].buf.len;
	return bytes;
}

/* A leader appends before it sends, so the announcement precedes both the checksum and the entry. */
static int append_noted(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned count,
                        raft_io_append_cb cb)
{
	struct raft_hook *h = current;
	size_t bytes = bytes_of(entries, count);

	if (bytes >= LARGE_BYTES)
		expect_large(h, bytes, logLastIndex(h->raft->log));
	if (h->raft->state != RAFT_LEADER)
		return h->io.append(io, req, entries, count, cb);
	if (bytes >= LARGE_BYTES)
		announce_large(h, bytes);
	h->p.replicated(h->p.arg);
	h->leader_stored = cb; /* dqlite has one callback for all of a leader's entries */
	return h->io.append(io, req, entries, count, leader_stored_cb);
}

/* --- the filter --- */

static enum raft_kind kind_of(const struct raft_message *m)
{
	switch (m->type) {
	case RAFT_IO_APPEND_ENTRIES:
		return m->append_entries.prev_log_index == RAFT_REPORT_INDEX ? RAFT_KIND_REPORT : RAFT_KIND_LOG;
	case RAFT_IO_APPEND_ENTRIES_RESULT:
		return RAFT_KIND_ACK;
	case RAFT_IO_INSTALL_SNAPSHOT:
		return RAFT_KIND_LOG;
	case RAFT_IO_REQUEST_VOTE:
		return RAFT_KIND_VOTE_REQUEST;
	case RAFT_IO_REQUEST_VOTE_RESULT:
		return RAFT_KIND_VOTE;
	default: /* dqlite encodes and decodes no further type */
		return RAFT_KIND_TIMEOUT_NOW;
	}
}

static struct raft_envelope envelope_of(const struct raft_message *m)
{
	struct raft_envelope v = {.kind = kind_of(m), .peer = {.id = m->server_id, .address = m->server_address}, .message = m};
	const struct raft_append_entries *a = &m->append_entries;

	if (v.kind == RAFT_KIND_REPORT && a->n_entries > 0) {
		v.report = a->entries[0].buf.base;
		v.report_len = a->entries[0].buf.len;
	} else if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
		v.term = m->install_snapshot.term;
		v.prev_index = v.end_index = m->install_snapshot.last_index;
	} else if (v.kind == RAFT_KIND_LOG) {
		v.term = a->term;
		v.is_log_end = true; /* dqlite always sends the rest of its log */
		v.prev_index = a->prev_log_index;
		v.end_index = a->prev_log_index + a->n_entries;
	}
	return v;
}

uint64_t raft_hook_entry_term(const struct raft_envelope *m, uint64_t index)
{
	const struct raft_message *message = m->message;

	if (message->type == RAFT_IO_INSTALL_SNAPSHOT)
		return message->install_snapshot.last_term;
	if (index == m->prev_index)
		return message->append_entries.prev_log_term;
	return message->append_entries.entries[index - m->prev_index - 1].term;
}

static void drop(struct raft_message *m)
{
	if (m->type == RAFT_IO_APPEND_ENTRIES && m->append_entries.n_entries > 0) {
		raft_free(m->append_entries.entries[0].batch); /* one for the whole message */
		raft_free(m->append_entries.entries);
	} else if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
		raft_configuration_close(&m->install_snapshot.conf);
		raft_free(m->install_snapshot.data.base);
	}
}

static raft_id leader_id(const struct raft *r)
{
	if (r->state == RAFT_FOLLOWER)
		return r->follower_state.current_leader.id;
	return r->state == RAFT_LEADER ? r->id : 0;
}

static void announce_leader(struct raft_hook *h)
{
	raft_id id = leader_id(h->raft);

	if (id != h->announced_leader && h->p.on_election != NULL)
		h->p.on_election(h->p.election_arg);
	h->announced_leader = id;
}

static void header_cb(const void *link, const struct raft_message *m)
{
	struct raft_hook *h = current;
	raft_term term;

	if (kind_of(m) != RAFT_KIND_LOG)
		return;
	term = envelope_of(m).term;
	if (term < h->leader.term)
		return;
	h->leader.link = link;
	h->leader.id = m->server_id;
	h->leader.term = term;
}

static void partial_cb(const void *link)
{
	struct raft_hook *h = current;

	if (link == h->leader.link)
		h->leader.received_ms = h->io.time(h->raft->io);
}

static void lost_cb(const void *link)
{
	struct raft_hook *h = current;

	if (link != h->leader.link)
		return;
	h->leader.link = NULL;
	if (raft_hook_view(h).may_succeed)
		h->p.leader_lost(h->p.arg, h->raft->follower_state.current_leader.address, h->leader.term);
}

/* Raft learns of a leader only from a complete message. After a restart, the first message can be a whole snapshot. */
static bool is_joining(const struct raft_hook *h)
{
	const struct raft *r = h->raft;

	return leader_id(r) == 0 && h->leader.link != NULL && h->leader.term >= r->current_term &&
	       h->io.time(r->io) - h->leader.received_ms < r->election_timeout;
}

/* Raft itself refuses candidates only while it has a leader. */
static bool disturbs_transfer(const struct raft_hook *h, const struct raft_message *m)
{
	if (m->type != RAFT_IO_REQUEST_VOTE || m->request_vote.disrupt_leader || m->server_id == h->leader.id)
		return false;
	return is_joining(h);
}

static void recv_cb(struct raft_io *io, struct raft_message *m)
{
	struct raft_hook *h = current;
	struct raft_envelope v = envelope_of(m);

	if (v.kind == RAFT_KIND_LOG && v.term == h->leader.term)
		h->leader.end_index = v.end_index;
	if (h->raft->state != RAFT_UNAVAILABLE && !take_announcement(h, m) && h->p.receive(h->p.arg, &v) &&
	    v.kind < RAFT_KIND_REPORT && !disturbs_transfer(h, m))
		h->recv(io, m);
	else
		drop(m);
	if (v.kind == RAFT_KIND_ACK && h->raft->state == RAFT_LEADER)
		h->p.replicated(h->p.arg);
	announce_leader(h);
}

static bool is_streaming_to_all(const struct raft *r)
{
	if (r->state != RAFT_LEADER)
		return false;
	for (unsigned i = 0; i < r->configuration.n; i++) {
		const struct raft_server *server = &r->configuration.servers[i];

		if (server->id != r->id && server->role != RAFT_SPARE &&
		    r->leader_state.progress[i].state != PROGRESS__PIPELINE)
			return false;
	}
	return true;
}

/* Heartbeats are most of an idle store's work, so they go out at every second tick, five times in an election timeout. dqlite
 * paces its probes of a follower by the same setting, and those keep their rate. */
static void tick_dqlite(const struct raft_hook *h, struct raft_io *io)
{
	struct raft *r = h->raft;
	unsigned tick_ms = r->heartbeat_timeout;

	if (is_streaming_to_all(r))
		r->heartbeat_timeout = tick_ms * 3 / 2;
	h->tick(io);
	r->heartbeat_timeout = tick_ms;
}

static void tick_cb(struct raft_io *io)
{
	struct raft_hook *h = current;

	if (h->raft->state == RAFT_UNAVAILABLE || !h->p.tick(h->p.arg))
		return;
	announce_early(h);
	count_transfer(h);
	wait_for_large(h);
	if (h->raft->state == RAFT_FOLLOWER && raft_hook_view(h).is_sole_voter && convertToCandidate(h->raft, false) != 0)
		convertToUnavailable(h->raft); /* as at dqlite's start: a sole voter need not wait for a timeout */
	tick_dqlite(h, io);
	announce_leader(h);
}

static void close_with_alarm(struct raft_io *io, raft_io_close_cb cb)
{
	struct raft_hook *h = current;

	h->p.stopping(h->p.arg);
	uv_close((uv_handle_t *)&h->alarm, NULL);
	h->io.close(io, cb);
}

/* The start has succeeded, so this thread is also the one that will close the node. */
static void first_tick_cb(uv_timer_t *timer)
{
	struct raft_hook *h = current;

	uv_close((uv_handle_t *)timer, NULL);
	uv_timer_init(h->loop, &h->alarm);
	h->raft->io->close = close_with_alarm;
	tick_cb(h->raft->io);
}

static bool is_long_probe(const struct raft *r, const struct raft_message *m)
{
	unsigned i = configurationIndexOf(&r->configuration, m->server_id);

	if (r->state != RAFT_LEADER || m->type != RAFT_IO_APPEND_ENTRIES || i == r->configuration.n)
		return false;
	return r->leader_state.progress[i].state == PROGRESS__PROBE &&
	       bytes_of(m->append_entries.entries, m->append_entries.n_entries) > LONG_PROBE_BYTES;
}

static int send_filtered(struct raft_io *io, struct raft_io_send *req, const struct raft_message *m, raft_io_send_cb cb)
{
	struct raft_hook *h = current;
	struct raft_envelope v = envelope_of(m);

	if (is_long_probe(h->raft, m))
		v.probe_index = m->append_entries.prev_log_index + 1;
	if (!h->p.send(h->p.arg, &v))
		return RAFT_NOCONNECTION;
	if (m->type == RAFT_IO_INSTALL_SNAPSHOT && m->install_snapshot.data.len >= LARGE_BYTES)
		expect_large(h, m->install_snapshot.data.len, m->install_snapshot.last_index);
	return h->io.send(io, req, m, cb);
}

static int start_filtered(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
	struct raft_hook *h = current = starting;

	h->tick = tick;
	h->recv = recv;
	if (!h->p.loaded(h->p.arg, h) || h->io.start(io, tick_ms, tick_cb, recv_cb) != 0)
		return RAFT_IOERR;
	uv_timer_init(h->loop, &h->first_tick);
	uv_timer_start(&h->first_tick, first_tick_cb, 0, 0);
	return 0;
}

int raft_hook_start(struct dqlite_node *n, const struct raft_hook_params *p, struct raft_hook **ret)
{
	struct raft_hook *h = mem_alloc(sizeof *h);
	int rc;

	*h = (struct raft_hook){.p = *p, .raft = &n->raft, .io = n->raft_io, .loop = &n->loop};
	*ret = h;
	n->raft_io.start = start_filtered;
	n->raft_io.send = send_filtered;
	n->raft_io.append = append_noted;
	n->raft_io.header_cb = header_cb;
	n->raft_io.partial_cb = partial_cb;
	n->raft_io.lost_cb = lost_cb;
	raft_uv_set_connect_retry_delay(&n->raft_io, REDIAL_MS);
	pthread_mutex_lock(&start_lock);
	starting = h;
	rc = dqlite_node_start(n); /* returns when its thread has started Raft */
	pthread_mutex_unlock(&start_lock);
	return rc;
}

void raft_hook_free(struct raft_hook *h)
{
	free(h);
}

static void disk_cb(const char *dir, const char *operation, int errnum)
{
	if (errnum != 0)
		log_warn("store", "cannot %s in %s: %s -> trying again", operation, dir, strerror(errnum));
	else
		log_info("store", "can %s in %s again", operation, dir);
}

void raft_hook_log_disk_errors(struct dqlite_node *n)
{
	n->raft_io.disk_cb = disk_cb;
}

/* --- reading Raft's state --- */

struct raft_view raft_hook_view(const struct raft_hook *h)
{
	struct raft *r = h->raft;
	struct raft_view v = {
	        .term = r->current_term,
	        .last_index = logLastIndex(r->log),
	        .last_term = logLastTerm(r->log),
	        .committed_index = r->commit_index < r->last_stored ? r->commit_index : r->last_stored,
	        .applied_index = r->last_applied,
	        .applied_term = raft_hook_log_term(h, r->last_applied),
	        .is_leader = r->state == RAFT_LEADER,
	        .has_leader = leader_id(r) != 0,
	        .is_joining = is_joining(h),
	};

	v.voter_count = configurationVoterCount(&r->configuration);
	v.is_voter = configurationIndexOfVoter(&r->configuration, r->id) < r->configuration.n;
	v.is_sole_voter = v.voter_count == 1 && v.is_voter;
	if (r->state == RAFT_FOLLOWER && v.has_leader) {
		v.may_succeed = v.is_voter && leader_id(r) == h->leader.id && h->leader.link == NULL &&
		                v.last_index >= h->leader.end_index;
		v.is_storing = r->follower_state.append_in_flight_count > 0 || r->last_stored < v.last_index;
	}
	return v;
}

bool raft_hook_member(const struct raft_hook *h, unsigned i, struct raft_member *ret)
{
	const struct raft_configuration *c = &h->raft->configuration;

	if (i >= c->n)
		return false;
	*ret = (struct raft_member){.id = c->servers[i].id,
	                            .address = c->servers[i].address,
	                            .is_voter = c->servers[i].role == RAFT_VOTER};
	if (h->raft->state == RAFT_LEADER) {
		const struct raft_progress *p = &h->raft->leader_state.progress[i];

		ret->match_index = p->match_index;
		ret->has_answered = p->recent_recv;
		ret->is_streaming = p->state == PROGRESS__PIPELINE;
	}
	return true;
}

uint64_t raft_hook_log_term(const struct raft_hook *h, uint64_t index)
{
	return index > 0 ? logTermOf(h->raft->log, index) : 0;
}

size_t raft_hook_log_bytes(const struct raft_hook *h, uint64_t index)
{
	const struct raft_entry *entry = logGet(h->raft->log, index);

	return entry != nullptr ? entry->buf.len : 0;
}

/* --- changing it --- */

/* dqlite requires unique addresses, so a member that has this one gets the old one in exchange. */
void raft_hook_move_member(struct raft_hook *h, unsigned i, const char *address)
{
	const struct raft_configuration *c = &h->raft->configuration;
	char *old = c->servers[i].address, *copy;

	for (unsigned k = 0; k < c->n; k++) {
		if (strcmp(c->servers[k].address, address) != 0)
			continue;
		c->servers[i].address = c->servers[k].address;
		c->servers[k].address = old;
		return;
	}
	copy = raft_realloc(old, strlen(address) + 1);
	if (copy != NULL)
		c->servers[i].address = memcpy(copy, address, strlen(address) + 1);
}

void raft_hook_step_down(struct raft_hook *h)
{
	if (h->raft->state == RAFT_LEADER || h->raft->state == RAFT_CANDIDATE)
		convertToFollower(h->raft);
}

void raft_hook_apply(struct raft_hook *h, uint64_t index)
{
	struct raft *r = h->raft;
	int rc;

	if (r->state != RAFT_FOLLOWER || index <= r->commit_index || index > r->last_stored)
		return;
	/* dqlite has found this configuration committed in the log. Stopping before it would make an older one the fallback. */
	r->commit_index = index > r->configuration_committed_index ? index : r->configuration_committed_index;
	rc = replicationApply(r);
	if (rc != 0)
		convertAfterError(r, rc);
}

void raft_hook_campaign(struct raft_hook *h)
{
	int rc;

	assert(raft_hook_view(h).may_succeed && !raft_hook_view(h).is_storing);
	rc = convertToCandidate(h->raft, true);
	if (rc != 0)
		convertAfterError(h->raft, rc);
	announce_leader(h);
}

bool raft_hook_raise_term(struct raft_hook *h, uint64_t term, bool is_vote_used)
{
	struct raft *r = h->raft;

	if (term > r->current_term) {
		if (r->io->set_term(r->io, term) != 0)
			return false;
		r->current_term = term;
		r->voted_for = 0;
		raft_hook_step_down(h);
	}
	if (is_vote_used && term == r->current_term && r->voted_for == 0) {
		if (r->io->set_vote(r->io, r->id) != 0)
			return false;
		r->voted_for = r->id;
	}
	return true;
}

/* dqlite never lowers a follower's match index. It would count entries that the follower has lost, ignore its rejections until
 * the next write, and wait 30 s after sending it a snapshot. */
void raft_hook_limit_progress(struct raft_hook *h, uint64_t id, uint64_t last_index)
{
	struct raft *r = h->raft;

	for (unsigned i = 0; r->state == RAFT_LEADER && i < r->configuration.n; i++) {
		struct raft_progress *p = &r->leader_state.progress[i];

		if (r->configuration.servers[i].id != id || p->match_index <= last_index)
			continue;
		p->match_index = p->snapshot_index = 0;
		p->next_index = logLastIndex(r->log) + 1;
		p->state = PROGRESS__PROBE;
	}
}

/* --- requests --- */

static void alarm_cb(uv_timer_t *)
{
	current->p.alarm(current->p.arg);
}

void raft_hook_set_alarm(struct raft_hook *h, unsigned delay_ms)
{
	uv_timer_start(&h->alarm, alarm_cb, delay_ms, 0);
}

void raft_hook_send_report(struct raft_hook *h, uint64_t id, const char *address, const char *text)
{
	size_t len = strlen(text), padded = (len + 7) / 8 * 8; /* entries are whole words */
	struct raft_io_send *req = mem_alloc(sizeof *req + padded);
	struct raft_entry entry = {.type = RAFT_COMMAND, .buf = {.base = req + 1, .len = padded}};
	struct raft_message m = {
	        .type = RAFT_IO_APPEND_ENTRIES,
	        .server_id = id,
	        .server_address = address,
	        .append_entries = {.prev_log_index = RAFT_REPORT_INDEX, .entries = &entry, .n_entries = 1},
	};

	memset(entry.buf.base, ' ', padded);
	memcpy(entry.buf.base, text, len);
	if (h->io.send(h->raft->io, req, &m, sent_cb) != 0)
		free(req);
}

struct job {
	struct raft_io_async_work req;
	void (*work)(void *arg);
	void *arg;
};

static int job_cb(struct raft_io_async_work *req)
{
	const struct job *j = req->data;

	j->work(j->arg);
	return 0;
}

static void job_done_cb(struct raft_io_async_work *req, int)
{
	free(req->data);
}

bool raft_hook_queue(struct raft_hook *h, void (*work)(void *arg), void *arg)
{
	struct job *j = mem_alloc(sizeof *j);

	*j = (struct job){.req = {.data = j, .work = job_cb}, .work = work, .arg = arg};
	if (h->io.async_work(h->raft->io, &j->req, job_done_cb) == 0)
		return true;
	free(j);
	return false;
}
