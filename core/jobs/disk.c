/* Room where the store lies. Each node says in its heartbeat how much is free; the controller writes the events. A node that
 * has nearly none left leads no longer if another one can: a leader that cannot write takes the store down with it for an
 * election. */
#include "core/jobs/disk.h"

#include "core/base/clock.h"
#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/host/member.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LOOK_MS         2000
#define EVENT_MS        5000
#define MOVE_MS         10000
#define SLACK           2 /* per cent, and a tenth of the MB: an alarm ends clearly above where it began */

static struct {
	int64_t looked_ms, moved_ms;
	node_set alarmed; /* nodes about which an event was written, by this controller */
	bool is_said;
} disk;

/* statvfs can wait for a stalled disk, so it runs in the thread pool. */
static struct {
	uv_work_t work;
	bool is_running;
	char path[512];
	struct fs_space fs; /* total_bytes 0: unknown */
} query;

static bool is_low(uint64_t free_mb, uint64_t percent, bool was_low)
{
	uint64_t mb = (uint64_t)policy_of_cluster("disk_warning_mb").number;
	uint64_t min_percent = (uint64_t)policy_of_cluster("disk_warning_percent").number + (was_low ? SLACK : 0),
	         min_mb = mb + (was_low ? mb / 10 : 0);

	return (free_mb != 0 || percent != 0) && (percent < min_percent || free_mb < min_mb);
}

static void query_work(uv_work_t *work)
{
	(void)work;
	if (!fs_space_read(query.path, &query.fs))
		query.fs.total_bytes = 0;
}

static void query_cb(uv_work_t *work, int status)
{
	struct hb_extra *own = heartbeats_own();
	const struct fs_space fs = query.fs;
	const char *path = query.path;
	bool was = disk.is_said;

	(void)work;
	query.is_running = false;
	if (status != 0 || fs.total_bytes == 0)
		return;
	own->disk_free_mb = fs.free_bytes >> 20;
	own->disk_percent = fs.free_bytes * 100 / fs.total_bytes;
	if (own->disk_free_mb == 0 && own->disk_percent == 0)
		own->disk_percent = 1; /* both 0 mean: not known */
	disk.is_said = is_low(own->disk_free_mb, own->disk_percent, was);
	if (disk.is_said && !was)
		log_warn("disk",
		         "only %" PRIu64 " MB (%" PRIu64
		         " %%) are free under %s: free some space, or the store on this node will stop",
		         own->disk_free_mb, own->disk_percent, path);
	else if (was && !disk.is_said)
		log_info("disk", "%" PRIu64 " MB (%" PRIu64 " %%) are free again under %s", own->disk_free_mb,
		         own->disk_percent, path);
}

static void look(void)
{
	if (query.is_running)
		return;
	snprintf(query.path, sizeof query.path, "%s/store", this_node->config->state_dir);
	query.is_running = uv_queue_work(this_node->loop, &query.work, query_work, query_cb) == 0;
}

static void write_event(int node, bool is_alarm, const struct hb_extra *x)
{
	char text[NOTE_SIZE];

	snprintf(text, sizeof text, "node %s: %" PRIu64 " MB (%" PRIu64 " %%) are free for the store%s", node_name(node),
	         x->disk_free_mb, x->disk_percent, is_alarm ? ": free some space there" : " again");
	txn_note(is_alarm ? "warning" : "info", "", text, EVENT_MS);
}

/* As controller: what the nodes say, own one included. */
static void judge(void)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct hb_extra *x = (int)i == this_node->self ? heartbeats_own() : &heartbeats_of(i)->extra;
		bool was = (disk.alarmed & node_bit((int)i)) != 0, is = is_low(x->disk_free_mb, x->disk_percent, was);

		if (is == was)
			continue;
		disk.alarmed ^= node_bit((int)i);
		write_event((int)i, is, x);
	}
}

/* A data node that votes, is heard, and has room; the one with the most. */
static int find_roomy(int64_t now)
{
	uint64_t enough_mb = (uint64_t)policy_of_cluster("disk_leader_mb").number * 2;
	const struct voter_set *v = agent_voters(host_agent());
	int best = NODE_NONE;
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct last_heartbeat *l = heartbeats_of(i);

		if ((int)i == this_node->self || !l->is_heard || (v->members & node_bit((int)i)) == 0 ||
		    this_node->config->nodes[i].role == NODE_ARBITER || ctl_is_maintenance(leader_view(), (int)i) ||
		    now - l->at_ms > this_node->member.profile->silence_ms || l->extra.disk_free_mb < enough_mb)
			continue;
		if (best == NODE_NONE || l->extra.disk_free_mb > heartbeats_of(best)->extra.disk_free_mb)
			best = (int)i;
	}
	return best;
}

static void give_leadership_away(int64_t now)
{
	int node = find_roomy(now);

	if (node == NODE_NONE || now - disk.moved_ms < MOVE_MS)
		return;
	disk.moved_ms = now;
	log_warn("disk", "only %" PRIu64 " MB are free on this node -> transferring leadership to %s",
	         heartbeats_own()->disk_free_mb, node_name(node));
	leadership_transfer(node, "the local disk is nearly full");
}

void disk_tick(void)
{
	int64_t now = clock_now_ms();

	if (now - disk.looked_ms < LOOK_MS)
		return;
	disk.looked_ms = now;
	look();
	if (!node_is_controller() || host_agent() == NULL) {
		disk.alarmed = 0;
		return;
	}
	judge();
	if (heartbeats_own()->disk_percent != 0 &&
	    heartbeats_own()->disk_free_mb < (uint64_t)policy_of_cluster("disk_leader_mb").number)
		give_leadership_away(now);
}
