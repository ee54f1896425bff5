#include "store/raft/raft_voter.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/priority.h"
#include "core/base/str.h"
#include "store/raft/front.h"
#include "store/raft/raft_incumbent.h"
#include "store/raft/raft_lag.h"
#include "store/raft/raft_marks_file.h"
#include "store/raft/raft_pace.h"
#include "store/raft/raft_peer.h"
#include "store/raft/raft_storage.h"
#include "store/raft/succession.h"
#include "store/shim/raft_disk.h"
#include "store/dqlite/raft_pages.h"
#include "store/dqlite/raft_timer.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SAVE_MS 1000  /* how old the marks on disk may be under load */
#define NEWS_MS 60000 /* how long the status tells of a rollback that is over */

#define RECORD_MS      5000 /* how long a stale read waits for the disk */
#define RECORD_POLL_MS 2

#define CLOSE_MS    1500   /* a peer is keeping up if it has what this node had one to two such intervals ago */
#define PROBE_MS    250    /* after a probe was sent, or its transfer has last advanced */
#define PACE_LOG_MS 600000 /* between log lines about flow control */

struct voter {
	struct voter_params p;
	struct raft_hook *hook; /* NULL until the log is loaded */
	struct marks_file *file;
	struct err start_error;
	struct raft_self self;
	struct raft_storage storage;
	struct incumbent incumbent;
	struct succession succession;
	struct raft_view view; /* as of the last refresh */
	int64_t now_ms;        /* same */
	int64_t start_ms, save_ms;
	int64_t caught_up_ms; /* 0: never */
	bool was_emptied;     /* this run began without the log that an earlier one had */
	bool is_best, is_unsaved, is_wait_over;
	uint64_t highest_run;           /* of this member, in any peer's mark */
	uint64_t goal_term, goal_index; /* while behind: the end of the leader's log; goal_term 0: not known yet */
	int64_t led_ms;                 /* when it last had a leader, or started */
	int64_t joining_ms;             /* when the view last had is_joining */
	struct lag lag;
	unsigned peer_count;
	struct raft_peer peers[RAFT_PEERS_MAX];
	bool covers_reads; /* as in struct raft_marks */
	struct {
		uint64_t index, term;
	} shown; /* the last entry that readers of earlier runs may have seen; index 0: it has been applied again */
	struct {
		struct pace_log log;
		struct pace_voter self;
		const struct raft_peer *slowest; /* while commits wait; nullptr: they do not, or for this node's disk */
		uint64_t close_index, next_close_index;
		int64_t close_ms, logged_ms;
		int64_t flow_ms; /* when a leader last sent its log to this node, or this node was an established leader */
		_Atomic int64_t room_bytes;
	} pace;

	pthread_mutex_t lock; /* of status and status_ms */
	struct raft_status status;
	int64_t status_ms;
};

/* --- the peers --- */

/* Adds the peer if it is new. In a full table it replaces the one that has had no report from us for the longest time. */
static struct raft_peer *peer_of(struct voter *v, const struct raft_member *m)
{
	struct raft_peer *p = NULL, *oldest = v->peers;

	for (unsigned i = 0; i < v->peer_count && p == NULL; i++) {
		if (v->peers[i].record.id == m->id)
			p = &v->peers[i];
		else if (v->peers[i].sent_ms < oldest->sent_ms)
			oldest = &v->peers[i];
	}
	if (p == NULL) {
		p = v->peer_count < RAFT_PEERS_MAX ? &v->peers[v->peer_count++] : oldest;
		*p = (struct raft_peer){.record.id = m->id};
	}
	if (!peer_is_live(p, v->now_ms)) /* else its reports say where it is: our configuration may be outdated */
		STR_COPY(p->address, m->address);
	return p;
}

/* Iterates over the other members that may hold the last copy of a write: the voters, or all if there is only one voter. *i
 * starts at 0. NULL: there are no more. */
static struct raft_peer *next_holder(struct voter *v, unsigned *i)
{
	struct raft_member m;

	while (raft_hook_member(v->hook, (*i)++, &m))
		if ((m.is_voter || v->view.voter_count == 1) && m.id != v->p.id)
			return peer_of(v, &m);
	return NULL;
}

/* A holder whose log is unknown or of no use. A sole voter may have been restored from before others were added, so for it
 * everyone counts who has ever reported. */
static const struct raft_peer *find_missing(struct voter *v)
{
	const struct raft_peer *p;

	for (unsigned i = 0; (p = next_holder(v, &i)) != NULL;)
		if (!peer_is_comparable(p, v->now_ms))
			return p;
	for (p = v->peers; v->view.voter_count == 1 && p < v->peers + v->peer_count; p++)
		if (p->record.mark.run != 0 && !peer_is_comparable(p, v->now_ms))
			return p;
	return NULL;
}

static const struct raft_peer *find_newer(const struct voter *v)
{
	for (const struct raft_peer *p = v->peers; p < v->peers + v->peer_count; p++)
		if (peer_is_comparable(p, v->now_ms) && peer_has_newer_log(p, &v->self))
			return p;
	return NULL;
}

static const struct raft_peer *find_diverged(const struct voter *v)
{
	for (const struct raft_peer *p = v->peers; p < v->peers + v->peer_count; p++)
		if (peer_is_live(p, v->now_ms) && p->record.fork_index != 0)
			return p;
	return NULL;
}

/* The peer's configuration has another member at this node's address. */
static bool expects_other(const struct voter *v, const struct raft_peer *p)
{
	return p->configured_id != 0 && p->configured_id != v->p.id;
}

/* --- who may vote --- */

/* Commits are replicated as pages, so a leader with a wrong copy would spread it. */
static bool is_outvoted(const struct voter *v)
{
	return v->storage.verdict == COPY_OUTVOTED;
}

/* A peer that is up gets one election timeout to show that this node was rolled back. No election is held earlier after a
 * start of all nodes anyway. */
static bool is_waiting_for_peers(struct voter *v)
{
	const struct raft_peer *p;

	if (v->is_wait_over || v->now_ms - v->start_ms >= v->p.election_ms)
		return false;
	for (unsigned i = 0; (p = next_holder(v, &i)) != NULL;)
		if (!peer_is_admitted(p, v->now_ms))
			return true;
	v->is_wait_over = true;
	return false;
}

/* A node that is behind cannot tell from its own log whether a candidate has every acknowledged write. But a candidate that has
 * the newest log of all voters has every write that survives, which lets a cluster start with most of its disks restored. */
static bool may_elect(struct voter *v, bool is_candidate_best)
{
	return !is_outvoted(v) && !is_waiting_for_peers(v) && (!v->self.is_behind || is_candidate_best);
}

/* --- the marks on disk --- */

static struct raft_marks marks_of(const struct voter *v)
{
	struct raft_marks m = {.id = v->p.id, .self = v->self, .covers_reads = v->covers_reads, .count = v->peer_count};

	for (unsigned i = 0; i < v->peer_count; i++)
		m.peers[i] = v->peers[i].record;
	return m;
}

static int save(const struct voter *v, struct err *e)
{
	struct raft_marks m = marks_of(v);

	return marks_file_save(v->file, &m, e);
}

static void save_or_warn(const struct voter *v)
{
	struct err e = ERR_INIT;

	if (save(v, &e) != 0)
		log_warn("store", "%s", e.text);
}

/* False: another write is in progress. */
static bool save_later(struct voter *v)
{
	struct raft_marks m = marks_of(v);

	v->is_unsaved = !marks_file_save_later(v->file, &m, v->hook);
	v->save_ms = v->now_ms;
	return !v->is_unsaved;
}

/* With the clock in it, a restored disk does not repeat a number that a peer has seen. */
static void begin_run(struct voter *v)
{
	uint64_t next = (v->self.run > v->highest_run ? v->self.run : v->highest_run) + 1;
	int64_t wall_ms = clock_wall_ms();

	v->self.run = wall_ms > 0 && (uint64_t)wall_ms > next ? (uint64_t)wall_ms : next;
}

/* --- reports --- */

static void send_report(struct voter *v, struct raft_peer *p)
{
	struct raft_report r = {
	        .boot_id = v->p.boot_id,
	        .sender = v->self,
	        .is_leader = v->view.is_leader,
	        .is_best = v->is_best,
	        .storage = v->storage.facts,
	        .to_id = p->record.id,
	        .accepted_run = p->run,
	        .mark = p->record.mark,
	};
	struct raft_member m;
	char *text;

	for (unsigned i = 0; raft_hook_member(v->hook, i, &m); i++)
		if (strcmp(m.address, p->address) == 0)
			r.configured_id = m.id;
	for (const struct raft_peer *q = v->peers; q < v->peers + v->peer_count; q++)
		if (q != p && peer_is_live(q, v->now_ms))
			r.sightings[r.sighting_count++] =
			        (struct raft_sighting){q->record.id, q->boot_id, (uint64_t)(v->now_ms - q->heard_ms)};
	text = raft_report_encode(&r);
	raft_hook_send_report(v->hook, p->record.id, p->address, text);
	free(text);
	p->sent_ms = v->now_ms;
	p->is_wanted = p->is_outdated = false;
}

static void report_soon(struct voter *v)
{
	for (unsigned i = 0; i < v->peer_count; i++)
		v->peers[i].is_outdated = true;
}

static void send_reports(struct voter *v)
{
	struct raft_peer *p;

	if (!v->view.is_leader && raft_hook_is_busy(v->hook)) /* is_unreachable_cb needs messages for the host to acknowledge */
		report_soon(v);
	for (unsigned i = 0; (p = next_holder(v, &i)) != NULL;)
		p->is_wanted = true;
	for (p = v->peers; p < v->peers + v->peer_count; p++)
		if (peer_is_report_due(p, v->start_ms, v->now_ms))
			send_report(v, p);
}

/* --- following Raft's state --- */

static void record_commits(struct voter *v)
{
	struct raft_history *h = &v->self.history;
	uint64_t last = history_last(h), first = v->view.committed_index + 1;

	while (first > last + 1 && raft_hook_log_term(v->hook, first - 1) != 0) /* earlier entries are compacted */
		first--;
	for (uint64_t i = first; i <= v->view.committed_index; i++) {
		history_add(h, i, raft_hook_log_term(v->hook, i));
		v->is_unsaved = true;
	}
	if (v->view.is_leader)
		history_set_leader(h, v->view.term, v->self.run);
}

/* `mhad readdress` leaves the log alone, so any configuration that is taken from it may have old addresses. */
static void locate_members(const struct voter *v)
{
	char address[NET_ADDRESS_CAP];
	struct raft_member m;

	for (unsigned i = 0; raft_hook_member(v->hook, i, &m); i++)
		if (front_locate(v->p.front, m.id, address))
			raft_hook_move_member(v->hook, i, address);
}

static void refresh(struct voter *v)
{
	locate_members(v);
	v->now_ms = clock_now_ms();
	v->view = raft_hook_view(v->hook);
	if (v->view.term != v->self.term) {
		report_soon(v);
		v->is_unsaved = true;
	}
	v->self.term = v->view.term;
	v->self.last_index = v->view.last_index;
	v->self.last_term = v->view.last_term;
	v->self.committed_index = v->view.committed_index;
	record_commits(v);
	/* An entry of a later term follows all committed entries of earlier ones. */
	if (v->view.applied_index >= v->shown.index || v->view.applied_term > v->shown.term)
		v->shown.index = 0;
	if (v->shown.index == 0 && !v->covers_reads) {
		v->covers_reads = true;
		v->is_unsaved = true;
	}
}

/* dqlite starts from its last snapshot, and would wait for a leader to say which later entries are committed. */
static void apply_history(struct voter *v)
{
	uint64_t last = history_last(&v->self.history);

	if (raft_hook_log_term(v->hook, last) == history_term(&v->self.history, last))
		raft_hook_apply(v->hook, last);
}

static void update_best(struct voter *v)
{
	bool was_best = v->is_best;

	v->is_best = find_missing(v) == NULL && find_newer(v) == NULL;
	if (v->is_best != was_best && !v->view.has_leader)
		report_soon(v);
}

static void set_goal(struct voter *v, uint64_t index)
{
	if (v->goal_term == v->view.term)
		return;
	v->goal_term = v->view.term;
	v->goal_index = index;
}

/* The leader's log held every acknowledged write and an entry of the current term. With all of it stored and committed, this
 * node refuses every candidate that it would have refused before the rollback. */
static void catch_up(struct voter *v)
{
	struct raft_self before = v->self;
	struct err e = ERR_INIT;

	if (v->view.is_leader)
		set_goal(v, v->view.last_index);
	if (v->goal_term != v->view.term || v->goal_term == 0 || v->view.committed_index < v->goal_index ||
	    is_waiting_for_peers(v))
		return;
	begin_run(v);
	v->self.verified_run = v->self.run;
	v->self.is_behind = false;
	if (save(v, &e) != 0) {
		v->self = before; /* tried again at the next tick */
		return;
	}
	v->caught_up_ms = v->now_ms;
	report_soon(v);
}

/* --- the status --- */

static const char *name_of(const struct voter *v, const struct raft_peer *p, char *buf)
{
	if (p == NULL)
		return NULL;
	if (p->address[0] == '\0') /* known only from the file */
		return "the other nodes";
	return front_find_node(v->p.front, p->address, buf) && buf[0] != '\0' ? buf : p->address;
}

static void track_progress(struct voter *v)
{
	if (v->view.has_leader || v->led_ms == 0)
		v->led_ms = v->now_ms;
	if (v->view.is_joining)
		v->joining_ms = v->now_ms;
	lag_update(&v->lag, &v->view, v->peers, v->peer_count, v->now_ms);
}

static void publish_status(struct voter *v)
{
	const struct raft_peer *diverged = find_diverged(v), *cloned = NULL, *foreign = NULL;
	char names[6][FRONT_NAME_CAP];
	struct raft_status s;
	bool is_leaderless, is_joining, is_usual;

	for (const struct raft_peer *p = v->peers; p < v->peers + v->peer_count; p++) {
		cloned = peer_is_cloned(p, v->now_ms) ? p : cloned;
		foreign = peer_is_live(p, v->now_ms) && p->is_leader && expects_other(v, p) ? p : foreign;
	}
	track_progress(v);
	is_leaderless = v->now_ms - v->led_ms >= LAG_MS + v->p.election_ms;
	is_joining = v->joining_ms > v->led_ms && v->now_ms - v->joining_ms < LAG_MS && diverged == nullptr;
	s = raft_status_of(&(struct raft_findings){
	        .has_leader = v->view.has_leader || is_joining,
	        .is_voter = v->view.is_voter,
	        .is_leaderless = is_leaderless && !is_joining,
	        .is_lagging = v->lag.is_lagging || (is_leaderless && is_joining),
	        .is_behind = v->self.is_behind,
	        .was_emptied = v->was_emptied,
	        .has_caught_up = v->caught_up_ms != 0 && v->now_ms - v->caught_up_ms < NEWS_MS,
	        .missing = name_of(v, find_missing(v), names[0]),
	        .newer = name_of(v, find_newer(v), names[1]),
	        .cloned = name_of(v, cloned, names[2]),
	        .foreign = name_of(v, foreign, names[3]),
	        .diverged = name_of(v, diverged, names[4]),
	        .differing = name_of(v, v->storage.other, names[5]),
	        .is_outvoted = is_outvoted(v),
	        .is_leader_intact = v->storage.is_leader_intact,
	        .disk_errnum = v->storage.disk_errnum,
	        .is_disk_full = raft_disk_is_full_error(v->storage.disk_errnum),
	        .are_marks_unsaved = marks_file_is_failing(v->file),
	        .do_marks_lack_space = marks_file_lacks_space(v->file),
	        .fork_index = diverged != NULL ? diverged->record.fork_index : 0,
	});
	s.committed_index = history_last(&v->self.history);
	s.is_sole_voter = v->view.is_sole_voter;
	/* A node that has diverged never catches up, and its operator needs to see what it has. */
	s.is_copy_older = v->shown.index != 0 || (v->self.is_behind && diverged == NULL);
	s.check_index = v->storage.check_index;
	s.config_bytes = v->storage.config_bytes;
	if (v->storage.tightest != NULL) {
		STR_COPY(s.tightest_peer.name, name_of(v, v->storage.tightest, names[0]));
		s.tightest_peer.available_bytes = (int64_t)v->storage.tightest->storage.memory_bytes;
	}
	/* Every start begins with a moment of lag. */
	is_usual = strcmp(s.state, "no_leader") == 0 || (strcmp(s.state, "lagging") == 0 && v->now_ms - v->start_ms < LAG_MS);
	if (s.detail[0] != '\0' && strcmp(s.detail, v->status.detail) != 0 && !is_usual)
		log_warn("store", "this node: %s", s.detail);
	pthread_mutex_lock(&v->lock);
	v->status = s;
	v->status_ms = v->now_ms;
	pthread_mutex_unlock(&v->lock);
}

struct raft_status voter_status(struct voter *v)
{
	struct raft_status s;

	pthread_mutex_lock(&v->lock);
	s = clock_now_ms() - v->status_ms < LAG_MS ? v->status : raft_status_stalled();
	s.committed_index = v->status.committed_index;
	s.is_sole_voter = v->status.is_sole_voter;
	s.is_copy_older = v->status.is_copy_older;
	pthread_mutex_unlock(&v->lock);
	return s;
}

void voter_set_facts(struct voter *v, uint64_t intact_index, uint64_t memory_bytes)
{
	v->storage.intact_index = intact_index;
	v->storage.memory_bytes = memory_bytes;
}

/* --- stale reads --- */

struct recording {
	struct voter *v;
	uint64_t index; /* the last entry that was applied at the first call */
	bool is_saving, is_done;
};

static void record_cb(struct dqlite_node *, void *arg)
{
	struct recording *r = arg;
	struct voter *v = r->v;

	refresh(v);
	if (r->index == 0)
		r->index = v->view.applied_index;

	/* A leader can apply an entry that only its followers have stored. The history has only what this node has stored. */
	if (history_last(&v->self.history) < r->index)
		return;

	/* A sole voter commits its whole log at its start, so it can go on reading when its disk is full. */
	r->is_done = marks_file_covered_index(v->file) >= r->index || (v->view.is_sole_voter && marks_file_is_failing(v->file));
	if (!r->is_done && !r->is_saving)
		r->is_saving = save_later(v);
}

int voter_record_applied(struct voter *v, struct err *e)
{
	struct recording r = {.v = v};
	int64_t end_ms = clock_now_ms() + RECORD_MS;

	for (;;) {
		bool was_failing = marks_file_is_failing(v->file);

		raft_pages_call(v->storage.node, record_cb, &r);
		if (r.is_done)
			return ERR_OK;
		if (was_failing && marks_file_lacks_space(v->file))
			return err_set(e, ERR_IO,
			               "its disk is too full to record its latest commits; free some space, or read on another "
			               "node");
		if (clock_now_ms() >= end_ms)
			return err_set(e, ERR_IO,
			               "its latest commits are not on its disk; check the disk, or read on another node");
		usleep(RECORD_POLL_MS * 1000);
	}
}

/* --- flow control --- */

static void measure_log(struct voter *v, const struct raft_view *view, int64_t now_ms)
{
	struct pace_log *log = &v->pace.log;

	if (log->term != view->term) {
		log->term = view->term;
		log->elected_ms = now_ms;
		log->last_index = view->last_index > PACE_ENTRIES ? view->last_index - PACE_ENTRIES : 0;
	}
	if (log->last_index > view->last_index) /* a write has failed */
		log->last_index = view->last_index;
	while (log->last_index < view->last_index)
		pace_log_add(log, (int64_t)raft_hook_log_bytes(v->hook, log->last_index + 1));
}

static int64_t pace_peer(struct voter *v, struct raft_peer *p, const struct raft_member *m, int64_t now_ms)
{
	struct pace_facts facts = {.run = p->run,
	                           .match_index = m->match_index,
	                           .transfer_ms = p->transfer_ms,
	                           .is_connected = m->is_streaming && peer_is_live(p, now_ms)};

	if (m->has_answered && p->last_index >= v->pace.close_index)
		facts.close_index = p->last_index;
	return pace_update(&p->pace, &v->pace.log, &facts, now_ms);
}

/* The leader's own disk counts too, since two followers can commit without it. */
static void update_pace(void *arg)
{
	struct voter *v = arg;
	struct raft_view view = raft_hook_view(v->hook);
	int64_t now_ms = clock_now_ms(), least_bytes = PACE_UNLIMITED;
	struct raft_member m;

	v->pace.slowest = nullptr;
	if (view.is_leader)
		measure_log(v, &view, now_ms);
	if (!view.is_leader || view.is_sole_voter) {
		v->pace.room_bytes = PACE_UNLIMITED;
		return;
	}
	for (unsigned i = 0; raft_hook_member(v->hook, i, &m); i++) {
		struct pace_facts own = {.match_index = m.match_index, .is_connected = true};
		struct raft_peer *p = nullptr;
		int64_t bytes;

		if (!m.is_voter)
			continue;
		if (m.id == v->p.id) {
			bytes = pace_update(&v->pace.self, &v->pace.log, &own, now_ms);
		} else {
			p = peer_of(v, &m);
			bytes = pace_peer(v, p, &m, now_ms);
		}
		if (bytes >= least_bytes)
			continue;
		least_bytes = bytes;
		v->pace.slowest = bytes < 0 ? p : nullptr;
	}
	v->pace.room_bytes = least_bytes;
}

/* dqlite queues every entry for a member, however slow it is, and keeps it in memory even after the log has dropped it. On a
 * new connection the member gets a snapshot instead. */
static void limit_queues(struct voter *v)
{
	char name[FRONT_NAME_CAP];
	struct raft_member m;

	for (unsigned i = 0; v->view.is_leader && raft_hook_member(v->hook, i, &m); i++) {
		struct raft_peer *p;

		if (m.id == v->p.id || m.match_index == 0)
			continue;
		p = peer_of(v, &m);
		if (!pace_is_queue_long(&p->queue, &v->pace.log, m.match_index, m.is_streaming))
			continue;
		if ((m.is_voter && p->pace.is_in_step) || raft_hook_log_term(v->hook, m.match_index) != 0)
			continue;
		log_warn("store", "%s falls further and further behind -> sending it a snapshot", name_of(v, p, name));
		front_reset_raft(v->p.front, m.address);
		p->queue = (struct pace_queue){0};
	}
}

static void tick_pace(struct voter *v)
{
	const struct raft_peer *slowest;
	char name[FRONT_NAME_CAP];

	/* A voter cannot catch up between two leaders, so that time must not make it look as if it had not kept up. */
	if (v->view.is_leader && v->pace.log.term == v->view.term && v->now_ms - v->pace.log.elected_ms >= PACE_STALL_MS)
		v->pace.flow_ms = v->now_ms;
	if (v->pace.close_ms == 0 || v->pace.flow_ms - v->pace.close_ms >= CLOSE_MS) {
		v->pace.close_index = v->pace.close_ms != 0 ? v->pace.next_close_index : v->view.last_index;
		v->pace.next_close_index = v->view.last_index;
		v->pace.close_ms = v->now_ms;
	}
	for (struct raft_peer *p = v->peers; v->view.is_leader && p < v->peers + v->peer_count; p++)
		p->transfer_ms = front_transfer_ms(v->p.front, p->address);
	update_pace(v);
	limit_queues(v);

	/* A large commit fills a fast voter's allowance too, but only for a moment. */
	slowest = v->pace.slowest;
	if (slowest == nullptr || slowest->pace.match_index >= v->pace.next_close_index ||
	    v->now_ms - v->pace.close_ms < CLOSE_MS / 4)
		return;
	if (v->pace.logged_ms != 0 && v->now_ms - v->pace.logged_ms < PACE_LOG_MS)
		return;
	log_info("store", "%s receives or stores the log more slowly than clients write -> their commits wait for it",
	         name_of(v, slowest, name));
	v->pace.logged_ms = v->now_ms;
}

int64_t voter_room_bytes(const struct voter *v)
{
	return v->pace.room_bytes;
}

/* --- incoming messages --- */

static void fall_behind(struct voter *v, const struct raft_peer *p, const struct raft_mark *m)
{
	char name[FRONT_NAME_CAP];

	v->highest_run = m->run > v->highest_run ? m->run : v->highest_run;
	if (v->self.is_behind)
		return;
	log_warn("store",
	         "%s knows a later state of this node (run %" PRIu64 ", term %" PRIu64 ", entry %" PRIu64
	         ") than was on disk (run %" PRIu64 ", term %" PRIu64 ", entry %" PRIu64 ") -> rolled back",
	         name_of(v, p, name), m->run, m->term, m->index, v->self.origin.run, v->self.origin.term, v->self.origin.index);
	v->self.is_behind = true;
	v->goal_term = 0;
	save_or_warn(v);
}

/* This node may have voted in any term that a peer has reached, so it must not vote in one again. A peer that is behind may
 * have a later term than the node that has to be elected, and rejected pre-votes do not carry it. False: a disk error. */
static bool align_term(struct voter *v, const struct raft_report *r)
{
	uint64_t term = r->sender.term;

	if (v->self.is_behind && r->mark.term > term)
		term = r->mark.term;
	return (!v->self.is_behind && !r->sender.is_behind) || raft_hook_raise_term(v->hook, term, v->self.is_behind);
}

static void take_sightings(struct voter *v, const struct raft_report *r)
{
	for (const struct raft_sighting *s = r->sightings; s < r->sightings + r->sighting_count; s++)
		for (struct raft_peer *p = v->peers; p < v->peers + v->peer_count; p++)
			if (p->record.id == s->id)
				peer_take_sighting(p, s, v->now_ms);
}

/* Raft messages pass only after an exchange of reports, so this peer neither leads this node nor counts for it. */
static void ignore_report(const struct voter *v, struct raft_peer *p)
{
	char name[FRONT_NAME_CAP];

	if (!p->is_unreadable)
		log_warn("store", "the Raft reports of %s are unreadable -> ignoring that node: upgrade mha4rdb there",
		         name_of(v, p, name));
	p->is_unreadable = true;
}

static void take_report(struct voter *v, struct raft_peer *p, const struct raft_envelope *m)
{
	struct raft_record before = p->record;
	uint64_t run = p->run, boot_id = p->boot_id;
	struct raft_report r;

	if (!raft_report_decode(m->report, m->report_len, &r)) {
		ignore_report(v, p);
		return;
	}
	if (r.to_id != v->p.id || !peer_take_report(p, &r, &v->self, v->now_ms))
		return;
	STR_COPY(p->address, m->peer.address);
	take_sightings(v, &r);
	if (p->boot_id != boot_id)
		report_soon(v);
	if ((p->record.fork_index == 0 || v->view.voter_count == 1) && raft_is_rolled_back(&v->self, &r.mark))
		fall_behind(v, p, &r.mark);
	if (p->record.fork_index == 0) {
		p->is_accepting = align_term(v, &r) && p->is_accepting;
		raft_hook_limit_progress(v->hook, p->record.id, r.sender.last_index);
		if (r.is_leader && r.sender.history.count > 0) {
			const struct history_range *newest = &r.sender.history.ranges[r.sender.history.count - 1];

			v->is_unsaved |= history_set_leader(&v->self.history, newest->term, newest->leader_run);
		}
	}
	refresh(v);
	update_best(v);
	if (p->run != run)
		send_report(v, p);
	v->is_unsaved |= memcmp(&p->record, &before, sizeof before) != 0;
	if (p->record.mark.run != before.mark.run || p->record.mark.term != before.mark.term ||
	    p->record.fork_index != before.fork_index)
		v->save_ms = 0;
}

/* After a restart dqlite does not know which entries were committed, and would let a leader that lacks them overwrite them. */
static bool may_take_log(struct voter *v, struct raft_peer *p, const struct raft_envelope *m)
{
	uint64_t last = history_last(&v->self.history);

	if (m->term < v->view.term)
		return true; /* dqlite rejects it and tells the sender the current term */
	if (expects_other(v, p) || (m->term == v->view.term && v->view.is_leader))
		return false;
	for (uint64_t i = m->prev_index; i <= m->end_index && i <= last; i++) {
		uint64_t term = history_term(&v->self.history, i);

		if (term != 0 && term != raft_hook_entry_term(m, i)) {
			p->record.fork_index = i;
			return false;
		}
	}
	if (v->self.is_behind && m->term == v->view.term && m->is_log_end)
		set_goal(v, m->end_index);
	return true;
}

static bool receive_cb(void *arg, const struct raft_envelope *m)
{
	struct voter *v = arg;
	struct raft_peer *p = peer_of(v, &m->peer);

	refresh(v);
	incumbent_receive(&v->incumbent, &v->view, v->now_ms);
	p->is_wanted = true;
	switch (m->kind) {
	case RAFT_KIND_REPORT:
		take_report(v, p, m);
		return false;
	case RAFT_KIND_LOG:
		v->pace.flow_ms = v->now_ms;
		return !is_outvoted(v) && peer_is_admitted(p, v->now_ms) && may_take_log(v, p, m);
	case RAFT_KIND_ACK:
		return peer_is_admitted(p, v->now_ms);
	case RAFT_KIND_VOTE_REQUEST:
		if (!peer_is_admitted(p, v->now_ms))
			return false;
		raft_timer_note_candidate(v->storage.node, m);
		return may_elect(v, p->is_best && peer_is_live(p, v->now_ms));
	case RAFT_KIND_VOTE:
		if (incumbent_is_awaited(&v->incumbent, &v->view, v->now_ms))
			return false;
		return peer_is_admitted(p, v->now_ms) && may_elect(v, v->is_best);
	case RAFT_KIND_TIMEOUT_NOW: /* dqlite takes it only from its leader */
		return may_elect(v, v->is_best);
	}
	return false;
}

/* --- the other callbacks --- */

static bool send_cb(void *arg, const struct raft_envelope *m)
{
	struct voter *v = arg;
	struct raft_peer *p = peer_of(v, &m->peer);

	v->now_ms = clock_now_ms();
	p->is_wanted = true;
	if (!peer_is_admitted(p, v->now_ms))
		return false;
	if (m->probe_index == 0)
		return m->kind != RAFT_KIND_VOTE_REQUEST || may_elect(v, v->is_best);

	/* dqlite repeats a probe once the kernel has taken it. On a slow link, the next decision would wait behind the copy.
	 * The proxy needs up to 0.2 s to notice a transfer. */
	if (m->probe_index == p->probe_index &&
	    (v->now_ms - p->probe_ms < PROBE_MS || v->now_ms - front_transfer_ms(v->p.front, m->peer.address) < PROBE_MS))
		return false;
	p->probe_index = m->probe_index;
	p->probe_ms = v->now_ms;
	return true;
}

static void alarm_cb(void *arg)
{
	struct voter *v = arg;
	char name[FRONT_NAME_CAP];
	int next;

	refresh(v);
	next = succession_step(&v->succession, &v->view);
	if (next > 0)
		raft_hook_set_alarm(v->hook, (unsigned)next);
	if (next != SUCCESSION_CAMPAIGN || !may_elect(v, v->is_best))
		return;
	(void)front_find_node(v->p.front, v->succession.leader, name);
	log_info("store", "the leader's process on %s has exited -> this node may start an election", name);
	raft_hook_campaign(v->hook);
}

static void leader_lost_cb(void *arg, const char *address, uint64_t term)
{
	struct voter *v = arg;

	succession_begin(&v->succession, address, term);
	alarm_cb(v);
}

static bool is_unreachable_cb(void *arg, const char *address)
{
	const struct voter *v = arg;

	return front_is_unreachable(v->p.front, address);
}

static void favor_incumbent(struct voter *v)
{
	enum incumbent_action action = incumbent_tick(&v->incumbent, &v->view, v->now_ms);

	if (action == INCUMBENT_RESTART_TIMER)
		raft_timer_restart(v->storage.node);
	else if (action == INCUMBENT_CAMPAIGN)
		raft_timer_expire(v->storage.node);
}

static bool tick_cb(void *arg)
{
	struct voter *v = arg;
	bool is_electable;

	apply_history(v);
	refresh(v);
	update_best(v);
	if (storage_tick(&v->storage, v->hook, v->peers, v->peer_count, v->now_ms))
		report_soon(v);
	refresh(v);
	is_electable = may_elect(v, v->is_best);
	if (v->view.is_leader &&
	    !is_electable) { /* it has learnt of its rollback late, or dqlite made it leader at the start */
		raft_hook_step_down(v->hook);
		v->goal_term = 0;
		refresh(v);
	}
	if (v->self.is_behind)
		catch_up(v);
	send_reports(v);
	favor_incumbent(v);
	tick_pace(v);
	if ((v->is_unsaved || marks_file_is_failing(v->file)) && v->now_ms - v->save_ms >= SAVE_MS)
		(void)save_later(v);
	publish_status(v);
	return v->view.voter_count != 1 || is_electable; /* a sole voter elects itself without a message */
}

static bool loaded_cb(void *arg, struct raft_hook *h)
{
	struct voter *v = arg;
	struct raft_view view = raft_hook_view(h);
	struct raft_self *s = &v->self;

	priority_raise(); /* this is Raft's thread; SQL runs on others */
	v->hook = h;
	s->origin = (struct raft_mark){.run = s->run, .term = view.term, .index = view.last_index};
	s->is_behind |= s->term > view.term || history_last(&s->history) > view.last_index; /* only raft/ was restored */
	/* Files were lost or set aside, or the term was. */
	v->was_emptied = v->p.has_had_log && view.last_index == 0;
	s->is_behind |= v->was_emptied || view.last_term > view.term;
	s->term = s->term > view.last_term ? s->term : view.last_term;
	history_truncate(&s->history, view.last_index);
	/* Without marks that cover them, readers may have seen any entry of the log. A sole voter commits all of it anyway. */
	v->shown.index = v->covers_reads && !view.is_sole_voter ? history_last(&s->history) : view.last_index;
	v->shown.term = view.last_term;
	begin_run(v);
	/* dqlite lets a sole voter lead its old term again. After a restore that would put different entries under one term. */
	if (!raft_hook_raise_term(h, (s->term > view.term ? s->term : view.term) + (view.is_sole_voter ? 1 : 0), s->is_behind))
		return false;
	refresh(v);
	v->start_ms = v->now_ms;
	lag_start(&v->lag, v->now_ms);
	storage_start(&v->storage, view.last_index, v->now_ms);
	publish_status(v);
	return save(v, &v->start_error) == 0;
}

/* So that the last marks have every commit. */
static void stopping_cb(void *arg)
{
	refresh(arg);
}

/* --- start and stop --- */

struct voter *voter_new(const struct voter_params *p)
{
	struct voter *v = mem_alloc(sizeof *v);
	struct raft_marks m = {0};
	struct err e = ERR_INIT;
	int rc = raft_marks_load(p->marks_path, &m, &e);

	v->p = *p;
	v->p.marks_path = NULL;
	v->incumbent.election_ms = p->election_ms;
	succession_init(&v->succession, p->front, p->election_ms);
	v->file = marks_file_new(p->marks_path);
	v->status.state = "ok";
	v->pace.room_bytes = PACE_UNLIMITED;
	pthread_mutex_init(&v->lock, NULL);
	if (rc == 0 && m.id == p->id) { /* a recovery gives the node a new id, and the old marks no longer apply */
		v->self = m.self;
		v->covers_reads = m.covers_reads;
		v->peer_count = m.count;
		for (unsigned i = 0; i < m.count; i++)
			v->peers[i].record = m.peers[i];
	} else if (rc == ERR_INVAL) {
		log_warn("store", "%s -> this node counts as rolled back", e.text);
		v->self.is_behind = true;
	}
	return v;
}

void voter_free(struct voter *v)
{
	if (v == NULL)
		return;
	if (v->hook != NULL)
		save_or_warn(v);
	marks_file_free(v->file);
	succession_done(&v->succession);
	storage_done(&v->storage);
	pthread_mutex_destroy(&v->lock);
	free(v);
}

struct raft_hook_params voter_hooks(struct voter *v, struct dqlite_node *n)
{
	storage_init(&v->storage, n);
	return (struct raft_hook_params){
	        .arg = v,
	        .loaded = loaded_cb,
	        .tick = tick_cb,
	        .receive = receive_cb,
	        .send = send_cb,
	        .replicated = update_pace,
	        .leader_lost = leader_lost_cb,
	        .is_unreachable = is_unreachable_cb,
	        .alarm = alarm_cb,
	        .stopping = stopping_cb,
	};
}

const struct err *voter_start_error(const struct voter *v)
{
	return v->start_error.code != ERR_OK ? &v->start_error : NULL;
}
