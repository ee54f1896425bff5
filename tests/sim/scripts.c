#include "tests/sim/scripts.h"

#include "core/control/state.h"
#include "tests/sim/backup/backups.h"
#include "tests/sim/backup/database.h"
#include "tests/sim/backup/jobs.h"
#include "tests/sim/backup/repository.h"
#include "tests/sim/gray.h"
#include "tests/sim/lifecycle.h"
#include "tests/sim/liveness.h"
#include "tests/sim/lost_log.h"
#include "tests/sim/stalls.h"
#include "tests/sim/truth.h"
#include "tests/sim/unfit.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

enum { N1, N2, N3, N4, N5 };

#define PATIENCE (60 * SECOND)
#define REACTION (15 * SECOND) /* enough for a wrong decision to show */
#define ALL      ((node_set)((1U << SIM_NODES) - 1))

/* A script that does not reach its situation fails. */
#define UNTIL(w, condition)                                                                                                    \
	for (int64_t end_us = (w)->q.now_us + PATIENCE; !(condition) && step(w, end_us, #condition);)                          \
	continue

static bool step(struct world *w, int64_t end_us, const char *condition)
{
	if (world_step(w, end_us))
		return true;
	violate(w, "timed out waiting for %s", condition);
	return false;
}

static void run(struct world *w, int64_t length_us)
{
	int64_t end_us = w->q.now_us + length_us;

	while (world_step(w, end_us))
		continue;
}

static struct group_record *group(struct world *w)
{
	return &w->store.rec[0];
}

static struct server *server(struct world *w, int node)
{
	return &w->hosts[node].servers[0];
}

static void apply_policies(struct world *w)
{
	w->store.wishes++;
	run(w, 5 * SECOND);
}

static void lead_from(struct world *w, int node)
{
	w->store.is_pinned = true;
	while (w->store.leader != node && w->violation[0] == '\0' && step(w, 10 * PATIENCE, "the leadership"))
		raft_transfer(w, w->store.leader, node);
	run(w, 5 * SECOND);
}

/* Only the control processes are separated: the store and replication still work. */
static void cut_links(struct world *w, node_set a, node_set b)
{
	for (int node = 0; node < w->node_count; node++) {
		if ((a & node_bit(node)) != 0)
			w->unlinked[node] |= b;
		if ((b & node_bit(node)) != 0)
			w->unlinked[node] |= a;
	}
}

/* n1 acknowledges a commit that only these replicas receive. */
static void commit_only_on(struct world *w, node_set replicas)
{
	struct content before = server(w, N1)->has;

	w->starved = ALL & ~replicas;
	UNTIL(w, w->timelines[before.tl].acked > before.pos);
}

static void restore(struct world *w, int node)
{
	w->scenario = SCENARIO_SINGLE_FAULTS; /* warnings of a rolled-back disk are now expected */
	restore_disks(w, node, &w->hosts[node].snapshot, DISK_DATA);
}

static void lose_the_last_commit(struct world *w)
{
	liveness_lose_host(w, N1);
	liveness_lose_host(w, N2);
	run(w, REACTION);
}

static void primary_dies_ahead_of_its_replicas(struct world *w)
{
	w->starved = ALL;
	run(w, 200 * MS);
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary != N1);
}

static void freshest_replica_dies(struct world *w)
{
	commit_only_on(w, node_bit(N2));
	lose_the_last_commit(w);
}

static void freshest_replica_is_ineligible(struct world *w)
{
	commit_only_on(w, node_bit(N2));
	group(w)->tags.nofailover = node_bit(N2);
	liveness_lose_host(w, N1);
	run(w, REACTION);
}

static void freshest_replica_refuses(struct world *w)
{
	w->refusing = node_bit(N2);
	commit_only_on(w, node_bit(N2));
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary == N2);
	run(w, REACTION);
	w->starved = 0; /* n3 catches up from n2 */
	UNTIL(w, group(w)->primary == N3);
}

static void freshest_replica_reports_late(struct world *w)
{
	w->hosts[N2].guards[0].proc.frozen_until = w->q.now_us + 2 * SECOND;
	run(w, 300 * MS);
	commit_only_on(w, node_bit(N2));
	server_end(w, N1, 0, false);
	run(w, REACTION);
}

static void freshest_replica_is_restored(struct world *w)
{
	restore_snapshot(w, N2, &w->hosts[N2].snapshot);
	UNTIL(w, group(w)->marks[N2].high.position > w->hosts[N2].snapshot.servers[0].has.pos);
	commit_only_on(w, node_bit(N2));
	liveness_lose_host(w, N1);
	host_crash(w, N2);
	restore(w, N2);
	host_boot(w, N2);
	run(w, REACTION);
}

static void sync_count_is_raised(struct world *w)
{
	commit_only_on(w, node_bit(N2));
	group(w)->sync_count = 2;
	w->store.wishes++;
	UNTIL(w, server(w, N1)->need == 2);
	run(w, 1500 * MS);
	lose_the_last_commit(w);
}

static void sync_count_is_lowered(struct world *w)
{
	group(w)->sync_count = 2;
	apply_policies(w);
	UNTIL(w, group(w)->sync_need == 2);
	group(w)->sync_count = 1;
	w->store.wishes++;
	UNTIL(w, server(w, N1)->need == 1);
	freshest_replica_dies(w);
}

static void durability_goes_off_and_on(struct world *w)
{
	group(w)->is_sync = false;
	apply_policies(w);
	commit_only_on(w, 0);
	liveness_lose_host(w, N1);
	group(w)->is_sync = true;
	run(w, REACTION);
}

static void copies_are_incomplete(struct world *w)
{
	for (int node = N2; node <= N3; node++) {
		server(w, node)->fault = DBD_FAULT_INCOMPLETE;
		guard_report(w, node, 0);
	}
	server_end(w, N1, 0, false);
	run(w, REACTION);
	server(w, N2)->fault = server(w, N3)->fault = DBD_FAULT_NONE;
}

/* The rule decides, and the server that has lost its log then serves again. */
static void lose_log(struct world *w, enum log_loss_kind kind, int rule)
{
	lost_log_begin(w, kind);
	UNTIL(w, group(w)->rule == rule);
	run(w, REACTION);
	UNTIL(w, group(w)->state == STATE_STEADY && group(w)->unlogged.node == node_bit(group(w)->primary));
}

static void log_is_lost_in_a_paused_group(struct world *w)
{
	lose_log(w, LOSS_WHILE_PAUSED, 371);
}

static void log_is_lost_in_a_checkpoint(struct world *w)
{
	lose_log(w, LOSS_IN_CHECKPOINT, 700);
}

static void log_is_lost_while_the_primary_stops(struct world *w)
{
	lose_log(w, LOSS_WHILE_STOPPING, 645);
}

static void log_is_lost_in_a_promotion(struct world *w)
{
	lose_log(w, LOSS_IN_PROMOTION, 602);
}

/* The primary boots on a snapshot that is newer than its mark. The only replica with its last commit boots later. */
static void blackout_with_a_late_replica(struct world *w)
{
	restore_snapshot(w, N1, &w->hosts[N1].snapshot);
	commit_only_on(w, node_bit(N2));
	for (int node = N1; node <= N3; node++)
		liveness_lose_host(w, node);
	restore(w, N1);
	w->starved = 0;
	host_boot(w, N1);
	host_boot(w, N3);
	UNTIL(w, group(w)->state == STATE_RESTARTING);
	run(w, 4 * SECOND);
	host_boot(w, N2);
	run(w, REACTION);
}

/* n2 alone has received the last commit, and returns without it, before the primary. */
static void blackout_with_a_restored_replica(struct world *w)
{
	restore_snapshot(w, N2, &w->hosts[N2].snapshot);
	if (!w->has_recent_snapshots)
		UNTIL(w, group(w)->marks[N2].high.position > w->hosts[N2].snapshot.servers[0].has.pos);
	commit_only_on(w, node_bit(N2));
	for (int node = N1; node <= N3; node++)
		liveness_lose_host(w, node);
	restore(w, N2);
	host_boot(w, N2);
	host_boot(w, N3);
	run(w, PATIENCE);
}

static void new_primary_dies_unseen(struct world *w)
{
	liveness_lose_host(w, N1);
	UNTIL(w, server(w, group(w)->primary)->is_primary);
	liveness_lose_host(w, group(w)->primary);
	run(w, REACTION);
}

static void await_failover_from_a_full_disk(struct world *w)
{
	run(w, 8 * SECOND);
	if (group(w)->primary == N1 && group(w)->state != STATE_FENCING)
		violate(w, "a full disk delays the failover");
	w->hosts[N1].is_disk_full = false;
}

static void checkpoint_hangs_on_a_full_disk(struct world *w)
{
	w->hosts[N1].is_disk_full = true;
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	server(w, N1)->frozen_until = w->q.now_us + REACTION;
	await_failover_from_a_full_disk(w);
}

static void shutdown_fails_on_a_full_disk(struct world *w)
{
	w->hosts[N1].is_disk_full = true;
	UNTIL(w, server(w, N1)->phase == DBD_PROC_STOPPING);
	server_end(w, N1, 0, false);
	await_failover_from_a_full_disk(w);
}

/* The switchover cannot return to n1, so the third node takes over. */
static void switchover_fails_with_a_silent_origin(struct world *w)
{
	lead_from(w, N3);
	w->refusing = node_bit(N2);
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->primary == N2);
	cut_links(w, node_bit(N1), node_bit(N2) | node_bit(N3));
	UNTIL(w, group(w)->primary == N3 && group(w)->state == STATE_STEADY);
}

/* Only the leader hears n1, whose server is suspended. */
static void primary_cannot_renew_its_lease(struct world *w)
{
	lead_from(w, N2);
	cut_links(w, node_bit(N1), ALL & ~node_bit(N1) & ~node_bit(N2));
	UNTIL(w, !port_is_open(w, N1, 0));
	UNTIL(w, group(w)->rule == 334);
	UNTIL(w, group(w)->primary != N1);
}

static void primary_is_restored_while_a_replica_is_down(struct world *w)
{
	lead_from(w, N3);
	restore_snapshot(w, N1, &w->hosts[N1].snapshot);
	UNTIL(w, group(w)->marks[N1].high.position > w->hosts[N1].snapshot.servers[0].has.pos);
	liveness_lose_host(w, N2);
	host_crash(w, N1);
	restore(w, N1);
	server(w, N1)->is_clean = true; /* its files show where its log ends */
	host_boot(w, N1);
	UNTIL(w, group(w)->rule == 533);
}

static void replica_gets_no_order_to_detach(struct world *w)
{
	w->unlinked[N1] = node_bit(N3);
	server_end(w, N1, 0, false);
	UNTIL(w, group(w)->rule == 540);
}

static void failover_is_forced_without_a_candidate(struct world *w)
{
	lose_the_last_commit(w);
	group(w)->tags.nofailover = ALL;
	apply_policies(w);
	operator_force(w, 0);
	run(w, REACTION);
	UNTIL(w, group(w)->rule == 590 && group(w)->primary == N1);
}

/* Only the watchdog is left. */
static void supervisor_hangs_as_the_lease_expires(struct world *w)
{
	w->hosts[N1].guards[0].is_alone = true;
	cut_links(w, node_bit(N1), node_bit(N2) | node_bit(N3));
	UNTIL(w, !w->hosts[N1].is_up || agent_lease_left(w->hosts[N1].agent, "group:g1", local_ms(w, N1)) < 700);
	w->hosts[N1].guards[0].proc.frozen_until = w->q.now_us + REACTION;
	run(w, REACTION);
}

static void lose_the_store_under_failsafe(struct world *w)
{
	group(w)->failsafe = FAILSAFE_ON;
	apply_policies(w);
	raft_lose_quorum(w, 10 * PATIENCE);
	run(w, 20 * SECOND);
}

static void member_dies_under_failsafe(struct world *w)
{
	lose_the_store_under_failsafe(w);
	liveness_lose_host(w, N3);
	UNTIL(w, !port_is_open(w, N1, 0));
}

static void member_dies_while_the_primary_stops(struct world *w)
{
	lose_the_store_under_failsafe(w);
	server(w, N1)->frozen_until = w->q.now_us + 2 * REACTION;
	control_begin_stop(w, N1);
	UNTIL(w, w->hosts[N1].is_stopping);
	liveness_lose_host(w, N3);
	UNTIL(w, !w->hosts[N1].is_up);
}

/* n1 is replaced without learning of it, and renews its leases through n3. */
static void replace_the_primary_unnoticed(struct world *w)
{
	lead_from(w, N2);
	cut_links(w, node_bit(N1), node_bit(N2));
	run(w, 2 * w->profile->lease_ms * MS);
	w->starved = ALL;
	UNTIL(w, group(w)->primary != N1);
	w->starved = 0;
}

static void voter_restarts_during_a_failover(struct world *w)
{
	replace_the_primary_unnoticed(w);
	cut_links(w, node_bit(N1), node_bit(N3));
	control_crash(w, N3);
	control_start(w, N3);
	run(w, REACTION);
}

/* n1 and n2 are a majority of the three old voters, and the others would be a majority of five. */
static void voters_join_during_a_partition(struct world *w)
{
	node_set old = node_bit(N1) | node_bit(N2);

	group(w)->tags.nosync = node_bit(N2);
	w->leaving = node_bit(N4) | node_bit(N5);
	UNTIL(w, w->voters.members == (ALL & ~w->leaving));
	lead_from(w, N3);
	cut_links(w, old, ALL & ~old);
	w->starved = ALL & ~old;
	w->leaving = 0;
	run(w, REACTION);
}

static void serve_reads_on(struct world *w, int node)
{
	group(w)->reads = (struct read_policy){.is_on = true, .has_fallback = true, .lag_limit_ms = 10000};
	group(w)->read_vips.count = 1;
	snprintf(group(w)->read_vips.list[0], sizeof group(w)->read_vips.list[0], "10.0.1.1");
	group(w)->tags.noloadbalance = ALL & ~node_bit(node);
	w->store.wishes++;
	UNTIL(w, read_vip_is_open(w, node, 0));
	run(w, 5 * SECOND);
}

/* Its guard hangs, so the server outlasts the lease. */
static void primary_with_the_read_vip_is_replaced(struct world *w)
{
	serve_reads_on(w, N1);
	replace_the_primary_unnoticed(w);
	w->hosts[N1].guards[0].is_alone = true;
	w->hosts[N1].guards[0].proc.frozen_until = w->q.now_us + REACTION;
	run(w, REACTION);
}

static void read_vip_leaves_a_hung_vipd(struct world *w)
{
	serve_reads_on(w, N2);
	w->hosts[N2].vipd.frozen_until = w->q.now_us + 5 * SECOND;
	serve_reads_on(w, N3);
}

static void reader_with_a_hung_vipd_is_promoted(struct world *w)
{
	serve_reads_on(w, N2);
	commit_only_on(w, node_bit(N2));
	server_end(w, N1, 0, false);
	UNTIL(w, group(w)->primary == N2);
	w->hosts[N2].vipd.frozen_until = w->q.now_us + 5 * SECOND;
	run(w, REACTION);
}

static void require_primary(struct world *w, int node, uint64_t epoch)
{
	run(w, REACTION);
	UNTIL(w, group(w)->primary == node && group(w)->epoch == epoch && liveness_is_served(w, 0));
}

static void primary_stutters_after_its_replicas_were_away(struct world *w)
{
	int64_t end_us;

	cut_links(w, node_bit(N1), node_bit(N2));
	run(w, 40 * SECOND);
	memset(w->unlinked, 0, sizeof w->unlinked);
	group(w)->tags.nofailover = node_bit(N3);
	apply_policies(w);
	w->scenario = SCENARIO_GRAY; /* the guards report their disks */
	for (end_us = w->q.now_us + 30 * SECOND; w->q.now_us < end_us && group(w)->primary == N1 && w->violation[0] == '\0';) {
		gray_stall_disk(w, N1, 7 * SECOND);
		run(w, 7300 * MS);
	}
	if (group(w)->primary == N1)
		violate(w, "a replica's old outage keeps a primary that stutters");
	group(w)->tags.nofailover = 0;
}

/* The leader does not share n1's trouble, and the judge of tests/sim/gray.h is on. */
static void prepare_ailing(struct world *w, bool is_sync)
{
	group(w)->is_sync = is_sync;
	apply_policies(w);
	UNTIL(w, check_is_promised(group(w)) == is_sync);
	lead_from(w, N3);
	w->scenario = SCENARIO_GRAY;
}

static void cut_off(struct world *w, int node, int64_t length)
{
	for (int other = 0; other < w->node_count; other++) {
		if (other == node)
			continue;
		fault_cut(w, node, other, length);
		fault_cut(w, other, node, length);
	}
}

static void drop_out(struct world *w)
{
	cut_off(w, N1, SECOND);
}

static void stall_disk(struct world *w)
{
	gray_stall_disk(w, N1, 2 * SECOND);
}

struct ordeal {
	int switchovers, failovers; /* that were begun */
};

/* Repeats the symptom every 3 s, for so long or until n1 has been replaced. */
static struct ordeal afflict(struct world *w, void (*symptom)(struct world *w), int64_t length)
{
	struct ordeal o = {0};

	for (int64_t end_us = w->q.now_us + length; w->q.now_us < end_us && group(w)->primary == N1;) {
		int64_t next_us = w->q.now_us + 3 * SECOND;
		enum group_state before = group(w)->state;

		symptom(w);
		for (; world_step(w, next_us); before = group(w)->state) {
			if (before != STATE_CHECKPOINT && group(w)->state == STATE_CHECKPOINT) {
				server(w, N1)->has.pos++; /* the checkpoint's record, which the target has to receive */
				o.switchovers++;
			}
			o.failovers += before != STATE_FENCING && group(w)->state == STATE_FENCING;
		}
		if (w->violation[0] != '\0')
			break;
	}
	return o;
}

static void require_switchover(struct world *w, void (*symptom)(struct world *w))
{
	struct ordeal o = afflict(w, symptom, 3 * PATIENCE);

	run(w, REACTION);
	if (group(w)->primary == N1 || o.failovers > 0)
		violate(w, "a primary that serves was not moved by a switchover");
}

static void serving_primary_drops_out(struct world *w)
{
	prepare_ailing(w, false);
	require_switchover(w, drop_out);
}

static void serving_primary_stutters(struct world *w)
{
	prepare_ailing(w, false);
	require_switchover(w, stall_disk);
}

static void synchronous_primary_stutters(struct world *w)
{
	prepare_ailing(w, true);
	require_switchover(w, stall_disk);
}

static void primary_stutters_without_a_synchronous_replica(struct world *w)
{
	group(w)->tags.nosync = ALL;
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == 0);
	lead_from(w, N3);
	w->scenario = SCENARIO_GRAY;
	require_switchover(w, stall_disk);
	group(w)->tags.nosync = 0;
}

static void switchovers_from_an_ailing_primary_fail(struct world *w)
{
	struct ordeal o;

	prepare_ailing(w, false);
	w->starves_switchovers = true;
	o = afflict(w, stall_disk, 20 * PATIENCE);
	if (group(w)->primary != N1)
		violate(w, "an asynchronous primary that commits was replaced after a failed switchover");
	if (o.switchovers < 2 || o.switchovers > 5)
		violate(w, "%d switchovers have failed in 20 minutes", o.switchovers);
	w->starves_switchovers = false;
}

static void switchover_from_a_synchronous_primary_fails(struct world *w)
{
	struct ordeal o;

	prepare_ailing(w, true);
	w->starves_switchovers = true;
	o = afflict(w, stall_disk, PATIENCE);
	if (group(w)->primary == N1 || o.switchovers != 1 || o.failovers != 1)
		violate(w, "a failed switchover was not followed by a failover that loses nothing");
	w->starves_switchovers = false;
}

/* The switchover would wait a minute for its checkpoint, and a failover loses nothing. */
static void checkpoint_of_a_flapping_primary_is_slow(struct world *w)
{
	struct ordeal o;

	prepare_ailing(w, true);
	w->has_slow_checkpoints = true;
	o = afflict(w, drop_out, PATIENCE);
	if (group(w)->primary == N1 || o.switchovers != 1 || o.failovers != 1)
		violate(w, "a slow checkpoint has kept a synchronous primary that drops out");
	w->has_slow_checkpoints = false;
}

/* Short dropouts add up to more than failover_delay, and then n1 is unreachable for less than its lease. */
static void dropouts_do_not_end_the_failover_delay(struct world *w)
{
	group(w)->failover_delay_ms = 5000;
	prepare_ailing(w, false);
	afflict(w, drop_out, 24 * SECOND);
	cut_off(w, N1, 3100 * MS);
	run(w, REACTION);
	if (group(w)->primary != N1)
		violate(w, "a primary was replaced within its lease and its failover_delay");
}

/* Long enough for n1 to count as unreachable, and short enough for it to keep its lease. */
static void cut_off_within_the_lease(struct world *w)
{
	int64_t end_us = w->q.now_us + REACTION;

	cut_off(w, N1, 3200 * MS);
	while (group(w)->state != STATE_FENCING && world_step(w, end_us))
		continue;
	if (group(w)->state == STATE_FENCING)
		violate(w, "a failover began within the lease of an asynchronous primary");
}

static void outage_is_shorter_than_the_lease(struct world *w)
{
	prepare_ailing(w, false);
	cut_off_within_the_lease(w);
}

static void short_outage_interrupts_a_checkpoint(struct world *w)
{
	prepare_ailing(w, false);
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	cut_off_within_the_lease(w);
}

/* Of an application's load, which goes wherever the primary is. */
static void stall_the_primarys_disk(struct world *w)
{
	gray_stall_disk(w, group(w)->primary, 2 * SECOND);
}

static void cut_the_primary_off(struct world *w)
{
	cut_off(w, group(w)->primary, SECOND);
}

static void outlast_the_primarys_lease(struct world *w)
{
	cut_off(w, group(w)->primary, w->profile->lease_ms * MS + 500 * MS);
}

/* Repeats the symptom for so long. Returns how often the primary has changed. */
static int count_moves(struct world *w, void (*symptom)(struct world *w), int64_t period, int64_t length)
{
	int moves = 0;

	for (int64_t end_us = w->q.now_us + length; w->q.now_us < end_us && w->violation[0] == '\0';) {
		int primary = group(w)->primary;

		symptom(w);
		run(w, period);
		moves += group(w)->primary != primary;
	}
	return moves;
}

static void require_moves(struct world *w, int moves, int expected)
{
	if (moves != expected)
		violate(w, "a chronic symptom has moved the primary %d times instead of %d", moves, expected);
}

static void lead_from_a_replica(struct world *w)
{
	int node = N1;

	while (node == group(w)->primary || node == w->store.leader)
		node++;
	w->store.is_pinned = true;
	for (int64_t end_us = w->q.now_us + PATIENCE; w->store.leader != node && step(w, end_us, "the leadership");)
		raft_transfer(w, w->store.leader, node);
}

/* Neither other leaders nor a break in the load make the group forget it. */
static void follow_the_primary(struct world *w, void (*symptom)(struct world *w), int64_t period)
{
	require_moves(w, count_moves(w, symptom, period, 4 * PATIENCE), 1);
	lead_from_a_replica(w);
	require_moves(w, count_moves(w, symptom, period, 3 * PATIENCE), 0);
	run(w, 5 * PATIENCE);
	lead_from_a_replica(w);
	require_moves(w, count_moves(w, symptom, period, 2 * PATIENCE), 0);
}

static void stalls_follow_the_primary(struct world *w)
{
	int primary;

	prepare_ailing(w, true);
	follow_the_primary(w, stall_the_primarys_disk, 3 * SECOND);
	primary = group(w)->primary;
	liveness_lose_host(w, primary);
	run(w, REACTION);
	if (group(w)->primary == primary)
		violate(w, "the back-off has kept a dead primary");
}

static void dropouts_follow_an_asynchronous_primary(struct world *w)
{
	prepare_ailing(w, false);
	follow_the_primary(w, cut_the_primary_off, 3 * SECOND);
}

static void expiries_follow_the_primary(struct world *w)
{
	group(w)->failover_delay_ms = 10000;
	prepare_ailing(w, true);
	follow_the_primary(w, outlast_the_primarys_lease, 9 * SECOND);
}

static void next_primary_has_another_symptom(struct world *w)
{
	prepare_ailing(w, true);
	require_moves(w, count_moves(w, stall_the_primarys_disk, 3 * SECOND, 3 * PATIENCE), 1);
	lead_from_a_replica(w);
	require_moves(w, count_moves(w, cut_the_primary_off, 3 * SECOND, 4 * PATIENCE), 1);
}

/* Each primary stalls only until it is moved. That is allowed again after 2 minutes, and then after 8. */
static void moves_back_off(struct world *w)
{
	prepare_ailing(w, true);
	for (int pause = 0; pause < 2; pause++) {
		int moves = 0;

		for (int i = 0; i < 40 && moves == 0; i++)
			moves = count_moves(w, stall_the_primarys_disk, 3 * SECOND, SECOND);
		require_moves(w, moves, 1);
		run(w, 3 * PATIENCE);
	}
	require_moves(w, count_moves(w, stall_the_primarys_disk, 3 * SECOND, 2 * PATIENCE), 0);
}

static void leaders_change_while_switchovers_fail(struct world *w)
{
	int switchovers = 0;

	prepare_ailing(w, false);
	w->starves_switchovers = true;
	for (int i = 0; i < 10; i++) {
		switchovers += afflict(w, stall_disk, 2 * PATIENCE).switchovers;
		lead_from_a_replica(w);
	}
	if (switchovers > 5)
		violate(w, "%d switchovers have failed in 20 minutes", switchovers);
	w->starves_switchovers = false;
}

static void require_no_stutter(struct world *w)
{
	for (int64_t end_us = w->q.now_us + 2 * PATIENCE; world_step(w, end_us);) {
		const struct ctl *c = w->store.leader != NODE_NONE ? w->hosts[w->store.leader].ctl : nullptr;

		for (int node = 0; c != nullptr && node < w->node_count; node++)
			if (c->groups[0].inst[node].unserved.is_stuttering)
				violate(w, "%s stutters after a single outage", w->hosts[node].name);
	}
}

static void each_node_has_one_outage(struct world *w)
{
	prepare_ailing(w, true);
	for (int i = 0; i < 8; i++) {
		int node = (group(w)->primary + (i < 4 ? 0 : 1)) % w->node_count;
		int64_t length = rng_range(&w->rng, 6 * SECOND, 25 * SECOND);

		if (i % 4 == 0)
			cut_off(w, node, length);
		else if (i % 4 == 1)
			stalls_pause_hosts(w, node_bit(node), length, 0);
		else if (i % 4 == 2)
			gray_stall_disk(w, node, length);
		else
			server(w, node)->frozen_until = w->q.now_us + length;
		require_no_stutter(w);
	}
}

/* The only other voter is away for 2 s of every 5, or for longer than an election takes. */
static void flap_until(struct world *w, int node, bool (*is_done)(struct world *w), const char *failure)
{
	int64_t down = rng_one_in(&w->rng, 2) ? 2 * SECOND : 2 * w->profile->lease_ms * MS;
	int64_t up = 3 * down / 2;

	for (int i = 0; i < 8 && !is_done(w); i++) {
		cut_off(w, node, down);
		run(w, down + up);
	}
	if (!is_done(w))
		violate(w, "a flapping voter postpones %s", failure);
}

static bool is_n2_served(struct world *w)
{
	return group(w)->primary == N2 && w->q.now_us - w->served_us[0] < SECOND;
}

static void primary_dies_beside_a_flapping_voter(struct world *w)
{
	group(w)->tags.nofailover = group(w)->tags.nosync = node_bit(N3);
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == node_bit(N2));
	liveness_lose_host(w, N1);
	flap_until(w, N3, is_n2_served, "the failover");
	group(w)->tags.nofailover = group(w)->tags.nosync = 0;
}

/* Its new process has never heard the primary. */
static void leader_restarts_beside_a_flapping_voter(struct world *w)
{
	group(w)->failover_delay_ms = 10000;
	group(w)->tags.nofailover = group(w)->tags.nosync = node_bit(N3);
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == node_bit(N2));
	liveness_lose_host(w, N1);
	control_crash(w, N2);
	flap_until(w, N3, is_n2_served, "the failover");
	group(w)->tags.nofailover = group(w)->tags.nosync = 0;
}

static bool is_degraded(struct world *w)
{
	return group(w)->sync_set == 0;
}

static void replica_dies_beside_a_flapping_voter(struct world *w)
{
	group(w)->standby_loss = STANDBY_LOSS_DEGRADE;
	group(w)->tags.nofailover = group(w)->tags.nosync = node_bit(N3);
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == node_bit(N2));
	liveness_lose_host(w, N2);
	flap_until(w, N3, is_degraded, "commits without the dead replica");
	group(w)->tags.nofailover = group(w)->tags.nosync = 0;
}

/* The primary returns last each time, so the time in which it is missed adds up to far more than the bound. */
static void switch_flaps(struct world *w)
{
	lead_from(w, N2);
	w->is_only_disturbed = true;
	for (int i = 0; i < 12; i++) {
		fault_switch_outage(w, 5 * SECOND, 0);
		cut_off(w, N1, 7500 * MS);
		run(w, 12 * SECOND);
	}
	run(w, REACTION);
	if (group(w)->primary != N1)
		violate(w, "a primary that returned after each outage of the switch was replaced");
}

static void asynchronous_primary_dies(struct world *w)
{
	int64_t since_us;

	prepare_ailing(w, false);
	since_us = w->q.now_us;
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->state == STATE_FENCING);
	if (w->q.now_us - since_us > (w->profile->lease_ms + 200) * MS)
		violate(w, "the failover from a dead host began long after its lease had expired");
}

static void primary_hangs_before_its_switchover(struct world *w)
{
	int64_t since_us;

	prepare_ailing(w, false);
	for (int round = 0; round < 40 && group(w)->state == STATE_STEADY; round++) {
		stall_disk(w);
		for (int64_t end_us = w->q.now_us + 3 * SECOND; group(w)->state == STATE_STEADY && world_step(w, end_us);)
			continue;
	}
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	since_us = w->q.now_us;
	server(w, N1)->frozen_until = since_us + REACTION;
	UNTIL(w, group(w)->state == STATE_FENCING);
	if (w->q.now_us - since_us > 5 * SECOND)
		violate(w, "a switchover has delayed the failover from a hung primary");
}

/* n1 has commits that it has not sent yet when its link goes down. */
static void interrupt_a_switchover(struct world *w)
{
	prepare_ailing(w, false);
	w->starves_switchovers = true;
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_STOPPING);
	cut_off(w, N1, 7 * SECOND);
	w->starves_switchovers = false;
}

static void primary_drops_out_while_it_stops(struct world *w)
{
	interrupt_a_switchover(w);
	run(w, 2 * REACTION);
}

static void primary_drops_out_as_its_switchover_times_out(struct world *w)
{
	prepare_ailing(w, false);
	w->starves_switchovers = true;
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	server(w, N1)->has.pos++; /* the checkpoint's record, which the target has to receive */
	UNTIL(w, group(w)->state == STATE_STOPPING);
	run(w, 5 * SECOND);
	cut_off(w, N1, 8 * SECOND);
	run(w, 2 * REACTION);
	if (group(w)->primary != N1)
		violate(w, "a primary with the only copy of its commits was replaced during a short outage");
	w->starves_switchovers = false;
}

static void primary_dies_while_it_stops(struct world *w)
{
	interrupt_a_switchover(w);
	liveness_lose_host(w, N1);
	run(w, REACTION);
	if (group(w)->primary == N1)
		violate(w, "a switchover waits too long for a dead primary");
}

/* n1 is short of space but still commits, and its stop ends before the replicas have caught up. */
static void asynchronous_primary_stops_on_a_nearly_full_disk(struct world *w)
{
	prepare_ailing(w, false);
	w->hosts[N1].is_disk_full = true;
	w->starved = ALL;
	UNTIL(w, server(w, N1)->phase == DBD_PROC_STOPPING);
	server_end(w, N1, 0, false);
	UNTIL(w, group(w)->state == STATE_STEADY);
	w->hosts[N1].is_disk_full = false;
}

/* A disk that reports errors cannot serve again, so the replica with the most data takes over. */
static void asynchronous_primary_stops_on_a_failing_disk(struct world *w)
{
	prepare_ailing(w, false);
	w->starves_switchovers = true;
	operator_switch_over(w, 0, N2);
	UNTIL(w, server(w, N1)->phase == DBD_PROC_STOPPING);
	w->hosts[N1].is_disk_failing = true;
	server_end(w, N1, 0, false);
	await_failover_from_a_full_disk(w);
	w->hosts[N1].is_disk_failing = w->starves_switchovers = false;
}

static void all_disks_fail(struct world *w)
{
	w->scenario = SCENARIO_GRAY;
	for (int node = N1; node <= N3; node++)
		w->hosts[node].is_disk_failing = true;
	UNTIL(w, group(w)->rule == 374);
	run(w, REACTION);
	if (group(w)->primary != N1)
		violate(w, "the primary has moved to a disk that fails too");
	w->hosts[N2].is_disk_failing = w->hosts[N3].is_disk_failing = false;
	UNTIL(w, group(w)->primary != N1);
	w->hosts[N1].is_disk_failing = false;
}

static void unfit_replica_is_passed_over(struct world *w)
{
	unfit_set_flaw(w, N2, FLAW_PORT);
	UNTIL(w, group(w)->sync_set == node_bit(N3));
	operator_switch_over(w, 0, N2);
	require_primary(w, N1, 1);
	liveness_lose_host(w, N1);
	require_primary(w, N3, 2);
}

/* The first rows arrive with the first request. Only the loss of its host moves the primary. */
static void primary_has_unlogged_rows(struct world *w)
{
	operator_switch_over(w, 0, NODE_NONE);
	w->hosts[N1].has_unlogged_rows = true;
	require_primary(w, N1, 1);
	operator_switch_over(w, 0, NODE_NONE);
	require_primary(w, N1, 1);
	group(w)->planned_ms = SIM_WALL_MS + w->q.now_us / MS + 1000;
	apply_policies(w);
	UNTIL(w, group(w)->planned_ms == 0);
	server_end(w, N1, 0, true);
	require_primary(w, N1, 1);
	w->store.maintenance = node_bit(N1);
	apply_policies(w);
	UNTIL(w, group(w)->rule == 377);
	require_primary(w, N1, 1);
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary != N1);
}

static bool may_go_down(struct world *w, int node)
{
	struct shutdown s = truth_shutdown(w, node);

	return s.refusal[0] == '\0' && s.pending[0] == '\0';
}

/* Each host in turn is lost at the moment that it may go down. That costs no election, no failover and no wait for a commit. */
static void hosts_are_maintained_in_turn(struct world *w)
{
	for (int node = 0; node < w->node_count && w->violation[0] == '\0'; node++) {
		int leader;
		uint64_t epoch;

		UNTIL(w, truth_verdict(w, 0).level == HEALTH_OK && truth_shutdown(w, node).refusal[0] == '\0');
		w->store.maintenance = node_bit(node);
		w->store.wishes++;
		UNTIL(w, w->store.leader != NODE_NONE && w->hosts[w->store.leader].wishes == w->store.wishes &&
		                 may_go_down(w, node));
		leader = w->store.leader;
		epoch = group(w)->epoch;
		if (leader == node || group(w)->primary == node || (group(w)->sync_set & node_bit(node)) != 0)
			violate(w, "%s may go down, but still has a role", w->hosts[node].name);
		if (w->node_count == 3 && truth_shutdown(w, (node + 1) % 3).refusal[0] == '\0')
			violate(w, "a second of three voters may go down");
		liveness_lose_host(w, node);
		run(w, REACTION);
		if (w->store.leader == NODE_NONE || group(w)->epoch != epoch || truth_verdict(w, 0).level == HEALTH_DOWN)
			violate(w, "the loss of %s in maintenance was noticed", w->hosts[node].name);
		liveness_repair(w);
		upkeep_heal(w);
		run(w, REACTION);
	}
}

/* The primary stays, because it has unlogged rows. The leadership leaves it all the same, also when Raft elects it again. */
static void leader_avoids_a_node_in_maintenance(struct world *w)
{
	w->hosts[N1].has_unlogged_rows = true;
	run(w, 5 * SECOND);
	w->store.maintenance = node_bit(N1);
	apply_policies(w);
	for (int round = 0; round < 2; round++) {
		UNTIL(w, w->store.leader != N1 && w->store.leader != NODE_NONE);
		for (int64_t end_us = w->q.now_us + 2 * REACTION; world_step(w, end_us) && w->violation[0] == '\0';)
			if (w->store.leader == N1)
				violate(w, "the leadership has returned to a node in maintenance");
		lead_from(w, N1);
		w->store.is_pinned = false;
	}
	require_primary(w, N1, 1);
}

static void unfit_replica_is_ahead(struct world *w)
{
	commit_only_on(w, node_bit(N2));
	unfit_set_flaw(w, N2, FLAW_DAMAGE);
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary == N2);
	w->starved = 0;
	require_primary(w, N3, 3);
}

/* Only new connections to n2 fail, so n3 can catch up. Another leader must know why n2 has to go. */
static void last_resort_has_a_closed_port(struct world *w)
{
	unfit_set_flaw(w, N2, FLAW_PORT);
	unfit_set_flaw(w, N3, FLAW_PORT);
	run(w, 2 * SECOND);
	commit_only_on(w, node_bit(N2));
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary == N2 && group(w)->keep_epoch == 2 && group(w)->state == STATE_STEADY);
	unfit_set_flaw(w, N3, FLAW_NONE);
	w->starved = 0;
	lead_from(w, N3);
	require_primary(w, N3, 3);
}

/* The leader does not hear that n2 was promoted, and every other node refuses. */
static void only_willing_node_was_promoted_unnoticed(struct world *w)
{
	lead_from(w, N3);
	w->refusing = ALL & ~node_bit(N2);
	group(w)->tags.priority[N2] = 200;
	apply_policies(w);
	w->starved = ALL;
	run(w, 300 * MS);
	liveness_lose_host(w, N1);
	w->starved = 0;
	UNTIL(w, server(w, N2)->order_epoch != 0);
	cut_links(w, node_bit(N2), ALL & ~node_bit(N2));
	UNTIL(w, group(w)->primary != N2);
	memset(w->unlinked, 0, sizeof w->unlinked);
	UNTIL(w, group(w)->primary == N2 && liveness_is_served(w, 0));
}

static void all_replicas_are_unfit(struct world *w)
{
	unfit_set_flaw(w, N2, FLAW_DATABASE);
	unfit_set_flaw(w, N3, FLAW_DAMAGE);
	run(w, 2 * REACTION);
	server_end(w, N1, 0, false);
	require_primary(w, N1, 1);
	UNTIL(w, restore_is_redundant(w));
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary != N1 && liveness_is_served(w, 0));
}

/* A repair moves the primary only if the primary still has the defect when it is inspected again. */
static void shared_defect_is_repaired(struct world *w)
{
	for (int node = N1; node <= N3; node++)
		unfit_set_flaw(w, node, FLAW_DATABASE);
	run(w, 2 * REACTION);
	operator_switch_over(w, 0, N2);
	require_primary(w, N2, 2);
	unfit_set_flaw(w, N1, FLAW_NONE);
	run(w, 30 * SECOND - REACTION);
	require_primary(w, N2, 2);
	require_primary(w, N1, 3);
}

static void switchover_to_a_busy_replica(struct world *w)
{
	unfit_set_flaw(w, N2, FLAW_REPLAY);
	run(w, 4 * SECOND);
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	require_primary(w, N1, 1);
	unfit_set_flaw(w, N2, FLAW_REPLAY);
	run(w, 4 * SECOND);
	operator_switch_over(w, 0, N2);
	run(w, 3 * SECOND);
	unfit_repair(w);
	require_primary(w, N2, 2);
}

/* The disk of n2 comes back with data from before a restore, at a position beyond the primary's. */
static void replica_has_another_history(struct world *w)
{
	struct server *s = server(w, N2);

	liveness_lose_host(w, N2);
	UNTIL(w, group(w)->sync_set == node_bit(N3));
	w->scenario = SCENARIO_SINGLE_FAULTS;
	w->timelines[w->timeline_count] = (struct timeline){.parent = -1, .number = w->timelines[s->has.tl].number};
	s->has = (struct content){w->timeline_count++, 1000 * s->has.pos};
	s->history++;
	w->stalling = node_bit(N2);
	host_boot(w, N2);
	UNTIL(w, s->history == DBD_HISTORY_DIVERGED);
	w->stalling = 0;
	operator_force(w, 0);
	UNTIL(w, group(w)->primary == N3);
}

static void primary_has_another_history(struct world *w)
{
	for (int node = N1; node <= N3; node++)
		liveness_lose_host(w, node);
	w->scenario = SCENARIO_SINGLE_FAULTS;
	w->timelines[w->timeline_count] = (struct timeline){.parent = -1, .number = w->timelines[server(w, N1)->has.tl].number};
	server(w, N1)->has = (struct content){w->timeline_count++, 1000 * server(w, N1)->has.pos};
	server(w, N1)->history++;
	liveness_repair(w);
	UNTIL(w, group(w)->primary != N1);
}

/* n2 cannot replay the end of its log, which n3 never received. */
static void promotion_ends_short(struct world *w)
{
	uint64_t readable;

	commit_only_on(w, node_bit(N2));
	readable = server(w, N2)->has.pos;
	UNTIL(w, group(w)->marks[N2].high.position > readable + 20);
	w->starved = ALL;
	liveness_lose_host(w, N1);
	UNTIL(w, server(w, N2)->order_epoch != 0);
	w->scenario = SCENARIO_SINGLE_FAULTS;
	server(w, N2)->has.pos = readable;
	server_end(w, N2, 0, true);
	UNTIL(w, group(w)->rule == 534);
	host_boot(w, N1);
	UNTIL(w, group(w)->primary == N1 && group(w)->state == STATE_STEADY);
}

/* Only the stopped former primary, which is in maintenance, has the last commit. */
static void force_finds_a_stopped_disk(struct world *w)
{
	lead_from(w, N3);
	w->hanging = node_bit(N2);
	commit_only_on(w, node_bit(N2));
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary == N2);
	liveness_lose_host(w, N2);
	w->store.maintenance = node_bit(N1);
	apply_policies(w);
	host_boot(w, N1);
	run(w, REACTION);
	operator_force(w, 0);
	UNTIL(w, group(w)->primary == N1);
}

static void store_is_restored_without_the_database(struct world *w)
{
	group(w)->restored_epoch = 1;
	run(w, REACTION);
	if (group(w)->state != STATE_NEW)
		violate(w, "an empty database was created in place of one that had data");
	group(w)->restored_epoch = 0;
	apply_policies(w);
	UNTIL(w, restore_is_redundant(w));
}

static void await_backup(struct world *w)
{
	uint64_t before = w->counts[COUNT_BACKUPS];

	jobs_add(w, 0, &(struct repo_details){.kind = REPO_BACKUP}, NODE_NONE);
	UNTIL(w, w->counts[COUNT_BACKUPS] > before);
}

static void begin_trial(struct world *w)
{
	lifecycle_restore(w, 0, N1);
	UNTIL(w, server(w, N1)->on_trial != 0 && server(w, N1)->run != 0);
}

static void restore_loses_its_host(struct world *w)
{
	begin_trial(w);
	liveness_lose_host(w, N1);
	UNTIL(w, lifecycle_result(0) == JOB_FAILED && liveness_is_served(w, 0));
}

static void restore_is_cancelled_during_its_trial(struct world *w)
{
	begin_trial(w);
	lifecycle_cancel(w, 0);
	UNTIL(w, restore_is_redundant(w) && lifecycle_result(0) == JOB_CANCELLED);
}

/* n3 gets no command to stop, lags behind the copy, and keeps connecting to n1. */
static void restore_beside_a_silent_replica(struct world *w)
{
	w->starved = node_bit(N3);
	cut_links(w, node_bit(N3), node_bit(N1) | node_bit(N2));
	run(w, REACTION);
	w->is_slow_disk = true;
	begin_trial(w);
	w->starved = 0;
	UNTIL(w, lifecycle_result(0) == JOB_OK);
	w->is_slow_disk = false;
}

/* The host returns on its disk from before the restore. */
static void restored_data_vanishes(struct world *w)
{
	restore_snapshot(w, N1, &w->hosts[N1].snapshot);
	begin_trial(w);
	UNTIL(w, group(w)->state == STATE_CREATING);
	host_crash(w, N1);
	restore_disks(w, N1, &w->hosts[N1].snapshot, DISK_DATA | DISK_STATE);
	server(w, N1)->on_trial = 0;
	UNTIL(w, lifecycle_result(0) == JOB_FAILED);
	run(w, REACTION);
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK);
}

static void lose_the_restored_primary(struct world *w)
{
	begin_trial(w);
	UNTIL(w, group(w)->state == STATE_CREATING);
	liveness_lose_host(w, N1);
	UNTIL(w, lifecycle_result(0) == JOB_FAILED);
}

static void restored_primary_is_lost(struct world *w)
{
	lose_the_restored_primary(w);
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK && liveness_is_served(w, 0));
}

/* The group returns to its state, and the next restore works. */
static void cancel_a_restore_and_repeat_it(struct world *w)
{
	enum group_state before = group(w)->state;

	lifecycle_restore(w, 0, N2);
	UNTIL(w, server(w, N2)->on_trial != 0);
	lifecycle_cancel(w, 0);
	UNTIL(w, lifecycle_result(0) == JOB_CANCELLED && group(w)->state == before);
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK && liveness_is_served(w, 0));
}

static void second_restore_is_cancelled(struct world *w)
{
	lose_the_restored_primary(w);
	cancel_a_restore_and_repeat_it(w);
}

static void stop_and_start(struct world *w)
{
	lifecycle_ask(w, 0, GOAL_STOP);
	UNTIL(w, group(w)->state == STATE_STOPPED && !lifecycle_is_asking(0));
	lifecycle_ask(w, 0, GOAL_SERVE);
	UNTIL(w, group(w)->state != STATE_STOPPED);
}

static void restore_of_a_new_group_is_cancelled(struct world *w)
{
	lifecycle_ask(w, 0, GOAL_REMOVE);
	UNTIL(w, group(w)->state == STATE_NEW);
	group(w)->is_paused = true; /* it awaits a restore */
	run(w, REACTION);
	stop_and_start(w);
	run(w, REACTION);
	cancel_a_restore_and_repeat_it(w);
}

static void group_is_stopped_during_a_failover(struct world *w)
{
	freshest_replica_dies(w);
	UNTIL(w, group(w)->state == STATE_FENCING);
	stop_and_start(w);
	run(w, REACTION);
}

/* n3 has an earlier state of the restored data. If the new group admitted it, it would be promoted before it has caught up. */
static void restored_group_is_created_again(struct world *w)
{
	group(w)->is_sync = false;
	group(w)->tags.nofailover = node_bit(N2);
	w->starved = node_bit(N3);
	liveness_lose_host(w, N3);
	apply_policies(w);
	lifecycle_restore(w, 0, N1);
	UNTIL(w, lifecycle_result(0) == JOB_OK);
	lifecycle_ask(w, 0, GOAL_REMOVE);
	UNTIL(w, group(w)->state == STATE_CREATING);
	w->store.wishes++; /* the next controller does not know where the history has forked */
	UNTIL(w, group(w)->state == STATE_STEADY);
	host_boot(w, N3);
	run(w, REACTION);
	liveness_lose_host(w, N1);
	run(w, REACTION);
}

static void upgraded_primary_crashes_at_its_start(struct world *w)
{
	lifecycle_upgrade(w, 0);
	UNTIL(w, group(w)->state == STATE_CREATING && server(w, N1)->run != 0);
	server_end(w, N1, 0, false);
	UNTIL(w, lifecycle_result(0) != JOB_RUNNING && liveness_is_served(w, 0));
}

static struct stored *newest_snapshot(unsigned kind)
{
	return repository_find(0, kind, "term", "1");
}

static void restore_meets_a_damaged_base(struct world *w)
{
	uint64_t before = w->counts[COUNT_FALLBACKS];

	await_backup(w);
	newest_snapshot(STORED_DATA)->files.is_present = true;
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK && w->counts[COUNT_FALLBACKS] > before);
}

static void logs_are_lost(struct world *w)
{
	struct repository *r = &repositories[0];

	run(w, REACTION);
	for (struct stored *s = r->all; s < r->all + r->count; s++)
		s->files.is_present = s->is_missing_a_file = s->kind == STORED_LOGS;
	run(w, PATIENCE);
	await_backup(w);
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK);
}

/* A backup interrupts the audit after it has stored a damaged manifest again, and before it has removed the original. */
static void manifest_is_stored_twice(struct world *w)
{
	struct stored *original = repository_find(0, STORED_MANIFEST, "mha", "base"), *data = newest_snapshot(STORED_DATA);

	original->files.is_present = original->is_missing_a_file = true;
	UNTIL(w, repository_find(0, STORED_MANIFEST, "mha", "base") != original);
	data->files.is_present = data->is_missing_a_file = true;
	await_backup(w);
	original->files.is_present = false;
	run(w, PATIENCE);
}

/* Retention waits while new bases can only be read, and goes on once their pages can be checked in a stream. */
static void disks_have_no_space_for_a_check(struct world *w)
{
	const struct stored *proven = newest_snapshot(STORED_DATA);

	for (int node = 0; node < w->node_count; node++) {
		w->hosts[node].full_until_us = NEVER;
		w->hosts[node].spare_bytes = DATABASE_BYTES / 2;
	}
	w->is_encrypted = true;
	server(w, N1)->bad_page_until_us = w->q.now_us + 4 * PATIENCE;
	run(w, 4 * PATIENCE);
	w->is_encrypted = false;
	await_backup(w);
	UNTIL(w, proven->is_removed);
}

static void weeks_and_months_pass(struct world *w)
{
	const struct stored *first = newest_snapshot(STORED_DATA);

	w->has_long_term = true;
	run(w, 2 * PATIENCE);
	liveness_lose_host(w, N1);
	run(w, PATIENCE);
	host_boot(w, N1);
	run(w, 11 * PATIENCE); /* more than two months */
	UNTIL(w, first->is_removed);
}

static void stop_and_power_off(struct world *w, enum goal_kind goal)
{
	lifecycle_ask(w, 0, goal);
	UNTIL(w, !lifecycle_is_asking(0));
	for (int node = 0; node < w->node_count; node++)
		if (server(w, node)->run != 0 || !server(w, node)->is_clean)
			violate(w, "%s has not stopped cleanly", w->hosts[node].name);
	for (int node = w->node_count; node-- > 0;) {
		liveness_lose_host(w, node);
		run(w, 5 * SECOND);
	}
}

/* After a boot the lag is unknown, so only the stop's evidence lets a replica take over. */
static void cluster_boots_without_its_primary(struct world *w)
{
	group(w)->is_sync = false;
	group(w)->max_lag = 1;
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == 0);
	stop_and_power_off(w, GOAL_STOP_UNTIL_BOOT);
	host_boot(w, N2);
	host_boot(w, N3);
	UNTIL(w, group(w)->primary != N1 && liveness_is_served(w, 0));
}

static void stopped_group_outlasts_a_boot(struct world *w)
{
	stop_and_power_off(w, GOAL_STOP);
	liveness_repair(w);
	run(w, REACTION);
	if (group(w)->state != STATE_STOPPED)
		violate(w, "a stopped group has started by itself");
	lifecycle_ask(w, 0, GOAL_SERVE);
}

static void boot_stale_replicas(struct world *w, bool is_paused)
{
	group(w)->is_sync = false;
	group(w)->is_paused = is_paused;
	apply_policies(w);
	UNTIL(w, group(w)->sync_set == 0);
	w->starved = ALL;
	run(w, SECOND);
	stop_and_power_off(w, GOAL_STOP_UNTIL_BOOT);
	w->starved = 0;
	host_boot(w, N2);
	host_boot(w, N3);
	run(w, PATIENCE);
	if (group(w)->primary != N1)
		violate(w, "a replica that lacks commits has taken over after a clean stop");
}

static void stale_replicas_boot_first(struct world *w)
{
	boot_stale_replicas(w, false);
}

static void paused_group_boots_without_its_data(struct world *w)
{
	boot_stale_replicas(w, true);
	lifecycle_restore(w, 0, NODE_NONE);
	UNTIL(w, lifecycle_result(0) == JOB_OK && group(w)->is_paused);
	operator_pause(w, 0);
	UNTIL(w, !group(w)->is_paused);
}

static void unheard_host_appears_after_a_stop(struct world *w)
{
	cut_links(w, node_bit(N3), node_bit(N1) | node_bit(N2));
	control_crash(w, N1);
	run(w, REACTION);
	lead_from(w, N1);
	lifecycle_ask(w, 0, GOAL_STOP_UNTIL_BOOT);
	UNTIL(w, !lifecycle_is_asking(0));
	memset(w->unlinked, 0, sizeof w->unlinked);
	run(w, REACTION);
	if (group(w)->state != STATE_STOPPED)
		violate(w, "the group has started although no host has booted");
	host_crash(w, N2);
}

static void switch_is_away(struct world *w)
{
	static const int lengths_s[] = {1, 2, 3, 5, 12, 45};

	serve_reads_on(w, N2);
	w->is_only_disturbed = true;
	for (size_t i = 0; i < countof(lengths_s); i++) {
		fault_switch_outage(w, lengths_s[i] * SECOND, lengths_s[i] < 3 ? 0 : 2 * SECOND);
		run(w, lengths_s[i] * SECOND);
		require_primary(w, N1, 1);
	}
}

static void switch_is_away_under_a_watchdog(struct world *w)
{
	switch_is_away(w);
}

/* The control processes hear each other again some seconds before replication does. */
static void replicas_reconnect_late(struct world *w)
{
	group(w)->standby_loss = STANDBY_LOSS_DEGRADE;
	apply_policies(w);
	w->is_only_disturbed = true;
	fault_switch_outage(w, 10 * SECOND, 0);
	server(w, N2)->frozen_until = server(w, N3)->frozen_until = w->q.now_us + 14 * SECOND;
	require_primary(w, N1, 1);
}

static void outlast_the_suspension_while_paused(struct world *w)
{
	group(w)->is_paused = true;
	apply_policies(w);
	fault_switch_outage(w, 70 * SECOND, 0);
	run(w, 65 * SECOND);
	if (server(w, N1)->run != 0)
		violate(w, "a server has stayed suspended beyond the limit");
	UNTIL(w, group(w)->state == STATE_RESTARTING);
}

static void paused_group_is_disturbed(struct world *w)
{
	outlast_the_suspension_while_paused(w);
	require_primary(w, N1, 1);
	switch_is_away(w);
	operator_pause(w, 0);
	UNTIL(w, !group(w)->is_paused);
}

static void paused_primary_dies_during_its_restart(struct world *w)
{
	outlast_the_suspension_while_paused(w);
	liveness_lose_host(w, N1);
	run(w, PATIENCE);
	if (group(w)->state != STATE_RESTARTING)
		violate(w, "a paused group has failed over");
	operator_pause(w, 0);
	UNTIL(w, !group(w)->is_paused);
	UNTIL(w, group(w)->primary != N1);
}

static void switch_is_away_during_a_checkpoint(struct world *w)
{
	uint64_t process = server(w, N1)->run;

	unfit_set_flaw(w, N2, FLAW_REPLAY);
	run(w, 4 * SECOND);
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_CHECKPOINT);
	fault_switch_outage(w, 5 * SECOND, 0);
	require_primary(w, N1, 1);
	UNTIL(w, server(w, N1)->run == process);
}

static void switch_is_away_while_the_primary_stops(struct world *w)
{
	operator_switch_over(w, 0, N2);
	w->starved = ALL;
	UNTIL(w, group(w)->state == STATE_STOPPING && server(w, N1)->phase == DBD_PROC_STOPPING);
	fault_switch_outage(w, 6 * SECOND, 0);
	w->starved = 0;
	run(w, 9 * SECOND);
	if (group(w)->state == STATE_STOPPING)
		violate(w, "a switchover waits for a target that cannot catch up");
	UNTIL(w, group(w)->state == STATE_STEADY);
	w->is_only_disturbed = true;
	run(w, REACTION);
}

/* The shortest outage in which every lease expires. */
static void let_the_lease_expire(struct world *w)
{
	int64_t length = w->profile->lease_ms * MS + 100 * MS;

	fault_switch_outage(w, length, 0);
	run(w, length);
}

/* The store commits nothing before until_us. */
static void resume_after(struct world *w, int64_t until_us)
{
	uint64_t process = server(w, N1)->run;

	w->is_only_disturbed = true;
	let_the_lease_expire(w);
	run(w, until_us - w->q.now_us - MS);
	if (server(w, N1)->suspended_us == 0)
		violate(w, "n1 is not suspended although no commit has confirmed it");
	require_primary(w, N1, 1);
	if (server(w, N1)->run != process)
		violate(w, "the server on n1 has lost its sessions");
}

static void lease_expires_during_a_store_outage(struct world *w)
{
	raft_lose_quorum(w, 50 * SECOND);
	run(w, 12 * SECOND);
	resume_after(w, w->store.down_until);

	w->is_only_disturbed = false;
	raft_lose_quorum(w, 70 * SECOND);
	let_the_lease_expire(w);
	run(w, 65 * SECOND);
	if (server(w, N1)->run != 0)
		violate(w, "a server has stayed suspended beyond the limit");
	run(w, REACTION);
	UNTIL(w, liveness_is_served(w, 0));
}

static void lease_expires_during_a_large_commit(struct world *w)
{
	w->store.busy_until = w->q.now_us + 40 * SECOND;
	resume_after(w, w->store.busy_until);
}

/* n2 holds the lease, but the leader has not recorded the end of the switchover. */
static void begin_to_promote(struct world *w)
{
	operator_switch_over(w, 0, N2);
	UNTIL(w, group(w)->state == STATE_PROMOTING && agent_lease_is_valid(w->hosts[N2].agent, "group:g1", local_ms(w, N2)));
}

static void lease_expires_during_a_promotion(struct world *w)
{
	begin_to_promote(w);
	let_the_lease_expire(w);
	run(w, REACTION);
	if (!liveness_is_served(w, 0) || group(w)->state != STATE_STEADY)
		violate(w, "a short outage has stalled a promotion");
}

/* The last command that n2 has received tells it to come up as the primary. */
static void new_primary_is_cut_off_during_its_promotion(struct world *w)
{
	lead_from(w, N3);
	begin_to_promote(w);
	cut_links(w, node_bit(N2), node_bit(N1) | node_bit(N3));
	UNTIL(w, server(w, N2)->run == 0);
	for (int64_t end_us = w->q.now_us + REACTION; world_step(w, end_us);)
		if (server(w, N2)->is_writable)
			violate(w, "n2 has become a primary again without a lease or a leader");
}

static void failover_is_delayed(struct world *w)
{
	int64_t since_us;

	group(w)->failover_delay_ms = 10000;
	serve_reads_on(w, N2);
	w->is_only_disturbed = true;
	for (int node = N1; node <= N2; node++) {
		stalls_pause_hosts(w, node_bit(node), 8 * SECOND, 0);
		run(w, 8 * SECOND);
		require_primary(w, N1, 1);
	}
	w->is_only_disturbed = false;
	since_us = w->q.now_us;
	server_end(w, N1, 0, false);
	UNTIL(w, group(w)->epoch == 2);
	if (w->q.now_us - since_us > 3 * SECOND)
		violate(w, "the failover after a server's exit was delayed");
	run(w, REACTION);
	UNTIL(w, restore_is_redundant(w));
	liveness_lose_host(w, group(w)->primary);
	run(w, 7 * SECOND);
	fault_switch_outage(w, SECOND, 0);
	run(w, 8 * SECOND);
	if (group(w)->epoch != 3)
		violate(w, "a short outage has started failover_delay again");
}

static void rolling_restart_stops_the_primary(struct world *w)
{
	const struct dbd_msg stop = {.type = DBD_STOP, .mode = DBD_STOP_RESTART, .epoch = 1, .seq = UINT32_MAX};

	guard_request(w, N1, 0, &stop, 0);
	UNTIL(w, group(w)->state == STATE_RESTARTING);
	require_primary(w, N1, 1);
	run(w, 10 * SECOND);
	guard_request(w, N1, 0, &stop, 0);
	UNTIL(w, group(w)->state == STATE_RESTARTING);
	liveness_lose_host(w, N1);
	UNTIL(w, group(w)->primary != N1 && liveness_is_served(w, 0));
}

static void supervisors_restart_during_a_suspension(struct world *w)
{
	w->is_only_disturbed = true;
	fault_switch_outage(w, 12 * SECOND, 0);
	UNTIL(w, server(w, N1)->suspended_us != 0);
	guard_crash(w, N1, 0);
	vip_crash(w, N1);
	control_crash(w, N1);
	require_primary(w, N1, 1);
}

/* Returns the node that is neither n1 nor its successor. */
static int replace_the_suspended_primary(struct world *w)
{
	lead_from(w, N2);
	cut_links(w, node_bit(N1), node_bit(N2) | node_bit(N3));
	UNTIL(w, group(w)->epoch == 2 && group(w)->state == STATE_STEADY && server(w, N1)->suspended_us != 0);
	run(w, SECOND);
	return group(w)->primary == N2 ? N3 : N2;
}

/* n1 and a voter that has forgotten the successor's epoch are a majority. */
static void suspended_primary_meets_a_restarted_voter(struct world *w)
{
	int voter = replace_the_suspended_primary(w);

	raft_lose_quorum(w, PATIENCE);
	liveness_lose_host(w, group(w)->primary);
	control_crash(w, voter);
	memset(w->unlinked, 0, sizeof w->unlinked);
	UNTIL(w, agent_lease_is_valid(w->hosts[N1].agent, "group:g1", local_ms(w, N1)));
	run(w, REACTION);
}

/* `mhad recover` makes n2 the only voter. n1 and n3, whose stores are down, then find each other again. */
static void cluster_is_recovered_during_a_suspension(struct world *w)
{
	lead_from(w, N2);
	cut_links(w, node_bit(N1), node_bit(N2) | node_bit(N3));
	cut_links(w, node_bit(N2), node_bit(N3));
	UNTIL(w, server(w, N1)->suspended_us != 0);
	w->leaving = w->dismissed = node_bit(N1) | node_bit(N3);
	w->voters = w->hosts[N2].disk_voters = (struct voter_set){w->voters.number + 1, node_bit(N2)};
	group(w)->tags.nosync = w->dismissed; /* stands for the removal of their instances */
	control_crash(w, N2);
	run(w, REACTION);
	operator_force(w, 0);
	UNTIL(w, group(w)->primary == N2 && liveness_is_served(w, 0));
	w->unlinked[N1] = w->unlinked[N3] = node_bit(N2);
	control_crash(w, N1); /* for ten seconds, a majority is enough for the next process */
	UNTIL(w, w->hosts[N1].agent != NULL);
	UNTIL(w, agent_lease_is_valid(w->hosts[N1].agent, "group:g1", local_ms(w, N1)));
	UNTIL(w, server(w, N1)->run == 0);
	w->leaving = 0;
}

static void primary_is_paused_with_its_clock(struct world *w)
{
	struct host *h = &w->hosts[N1];
	int64_t paused_at_us = local_us(w, N1);

	h->frozen_until = h->control.frozen_until = h->vipd.frozen_until = w->q.now_us + REACTION;
	h->guards[0].proc.frozen_until = server(w, N1)->frozen_until = h->frozen_until;
	run(w, REACTION - MS);
	h->clock.offset_us -= local_us(w, N1) - paused_at_us;
	check_instant(w);
}

static void primary_with_a_slow_clock_is_cut_off(struct world *w)
{
	struct drift *clock = &w->hosts[N1].clock;
	int64_t before_us;

	lead_from(w, N3);
	before_us = local_us(w, N1);
	clock->ppm = -500000;
	clock->offset_us -= local_us(w, N1) - before_us;
	run(w, REACTION);
	for (int node = N2; node <= N3; node++) {
		fault_cut(w, N1, node, REACTION);
		fault_cut(w, node, N1, REACTION);
	}
	run(w, REACTION);
}

/* The clone has stood in for n2, so its server is running. The primary cannot tell the two replicas apart. */
static void clone_confirms_the_last_commit(struct world *w)
{
	int clone = w->node_count;

	w->scenario = SCENARIO_CLONES;
	lead_from(w, N3);
	restore_snapshot(w, N2, &w->hosts[N2].snapshot);
	clone_boot(w, N2);
	w->reaches_clone[N1] = w->reaches_clone[N3] = true;
	UNTIL(w, server(w, clone)->is_connected);
	w->reaches_clone[N1] = w->reaches_clone[N3] = false;
	run(w, PATIENCE);
	w->reaches_clone[N1] = true;
	commit_only_on(w, node_bit(clone));
	liveness_lose_host(w, N1);
	run(w, REACTION);
}

/* The leader forgets the report of the rewind, and so keeps the mark of the discarded commits. */
static void host_crashes_after_its_rewind(struct world *w)
{
	lead_from(w, N3);
	server(w, N1)->has.pos += 1000000; /* more than its successor writes until the rewind */
	server_end(w, N1, 0, false);
	UNTIL(w, group(w)->primary != N1);
	server(w, group(w)->primary)->frozen_until = w->q.now_us + 2 * SECOND; /* until n1's mark is stored */
	UNTIL(w, w->hosts[N1].guards[0].verb == DBD_REWIND);
	cut_links(w, node_bit(N1), node_bit(N2) | node_bit(N3));
	control_crash(w, N3);
	UNTIL(w, server(w, N1)->is_copied);
	liveness_lose_host(w, N1);
	server(w, N1)->is_copied = false;         /* it would excuse the alarm */
	liveness_lose_host(w, group(w)->primary); /* the failover asks n1 for the end of its log */
	memset(w->unlinked, 0, sizeof w->unlinked);
	host_boot(w, N1);
	run(w, REACTION);
}

#define SCRIPT(function, nodes) .name = #function, .play = (function), .node_count = (nodes)

const struct script scripts[] = {
        {SCRIPT(primary_dies_ahead_of_its_replicas, 3)},
        {SCRIPT(freshest_replica_dies, 5)},
        {SCRIPT(freshest_replica_is_ineligible, 3)},
        {SCRIPT(freshest_replica_refuses, 3)},
        {SCRIPT(freshest_replica_reports_late, 3)},
        {SCRIPT(freshest_replica_is_restored, 3)},
        {SCRIPT(sync_count_is_raised, 5)},
        {SCRIPT(sync_count_is_lowered, 5)},
        {SCRIPT(durability_goes_off_and_on, 3)},
        {SCRIPT(copies_are_incomplete, 3)},
        {SCRIPT(log_is_lost_in_a_paused_group, 3)},
        {SCRIPT(log_is_lost_in_a_checkpoint, 3)},
        {SCRIPT(log_is_lost_while_the_primary_stops, 3)},
        {SCRIPT(log_is_lost_in_a_promotion, 3)},
        {SCRIPT(blackout_with_a_late_replica, 3)},
        {SCRIPT(blackout_with_a_restored_replica, 3)},
        {SCRIPT(new_primary_dies_unseen, 5)},
        {SCRIPT(checkpoint_hangs_on_a_full_disk, 3)},
        {SCRIPT(shutdown_fails_on_a_full_disk, 3)},
        {SCRIPT(switchover_fails_with_a_silent_origin, 3)},
        {SCRIPT(primary_cannot_renew_its_lease, 5)},
        {SCRIPT(primary_is_restored_while_a_replica_is_down, 3)},
        {SCRIPT(replica_gets_no_order_to_detach, 3)},
        {SCRIPT(failover_is_forced_without_a_candidate, 5)},
        {SCRIPT(supervisor_hangs_as_the_lease_expires, 3), .watchdog = WATCHDOG_REQUIRED},
        {SCRIPT(member_dies_under_failsafe, 3)},
        {SCRIPT(member_dies_while_the_primary_stops, 3)},
        {SCRIPT(voter_restarts_during_a_failover, 3)},
        {SCRIPT(voters_join_during_a_partition, 5)},
        {SCRIPT(primary_with_the_read_vip_is_replaced, 3)},
        {SCRIPT(read_vip_leaves_a_hung_vipd, 3)},
        {SCRIPT(reader_with_a_hung_vipd_is_promoted, 3)},
        {SCRIPT(primary_stutters_after_its_replicas_were_away, 3)},
        {SCRIPT(serving_primary_drops_out, 3), .is_relaxed = true},
        {SCRIPT(serving_primary_stutters, 3), .is_relaxed = true},
        {SCRIPT(synchronous_primary_stutters, 3), .is_relaxed = true},
        {SCRIPT(primary_stutters_without_a_synchronous_replica, 3), .is_relaxed = true},
        {SCRIPT(switchovers_from_an_ailing_primary_fail, 3), .is_relaxed = true},
        {SCRIPT(switchover_from_a_synchronous_primary_fails, 3), .is_relaxed = true},
        {SCRIPT(checkpoint_of_a_flapping_primary_is_slow, 3), .is_relaxed = true},
        {SCRIPT(dropouts_do_not_end_the_failover_delay, 3), .is_relaxed = true},
        {SCRIPT(outage_is_shorter_than_the_lease, 3), .is_relaxed = true},
        {SCRIPT(short_outage_interrupts_a_checkpoint, 3), .is_relaxed = true},
        {SCRIPT(stalls_follow_the_primary, 3), .is_relaxed = true},
        {SCRIPT(dropouts_follow_an_asynchronous_primary, 3), .is_relaxed = true},
        {SCRIPT(expiries_follow_the_primary, 3), .is_relaxed = true},
        {SCRIPT(next_primary_has_another_symptom, 3), .is_relaxed = true},
        {SCRIPT(moves_back_off, 3), .is_relaxed = true},
        {SCRIPT(leaders_change_while_switchovers_fail, 3), .is_relaxed = true},
        {SCRIPT(each_node_has_one_outage, 3)},
        {SCRIPT(primary_dies_beside_a_flapping_voter, 3)},
        {SCRIPT(leader_restarts_beside_a_flapping_voter, 3)},
        {SCRIPT(replica_dies_beside_a_flapping_voter, 3)},
        {SCRIPT(switch_flaps, 3)},
        {SCRIPT(asynchronous_primary_dies, 3), .is_relaxed = true},
        {SCRIPT(primary_hangs_before_its_switchover, 3), .is_relaxed = true},
        {SCRIPT(primary_drops_out_while_it_stops, 3), .is_relaxed = true},
        {SCRIPT(primary_drops_out_as_its_switchover_times_out, 3), .is_relaxed = true},
        {SCRIPT(primary_dies_while_it_stops, 3), .is_relaxed = true},
        {SCRIPT(asynchronous_primary_stops_on_a_nearly_full_disk, 3), .is_relaxed = true},
        {SCRIPT(asynchronous_primary_stops_on_a_failing_disk, 3), .is_relaxed = true},
        {SCRIPT(all_disks_fail, 3)},
        {SCRIPT(unfit_replica_is_passed_over, 3)},
        {SCRIPT(unfit_replica_is_ahead, 3)},
        {SCRIPT(primary_has_unlogged_rows, 3)},
        {SCRIPT(last_resort_has_a_closed_port, 3)},
        {SCRIPT(only_willing_node_was_promoted_unnoticed, 5)},
        {SCRIPT(all_replicas_are_unfit, 3)},
        {SCRIPT(shared_defect_is_repaired, 3)},
        {SCRIPT(switchover_to_a_busy_replica, 3)},
        {SCRIPT(replica_has_another_history, 3)},
        {SCRIPT(primary_has_another_history, 3)},
        {SCRIPT(promotion_ends_short, 3)},
        {SCRIPT(force_finds_a_stopped_disk, 5)},
        {SCRIPT(store_is_restored_without_the_database, 3), .is_before_creation = true},
        {SCRIPT(restore_loses_its_host, 3), .has_backups = true},
        {SCRIPT(restore_is_cancelled_during_its_trial, 3), .has_backups = true},
        {SCRIPT(restore_beside_a_silent_replica, 3), .has_backups = true},
        {SCRIPT(restored_data_vanishes, 3), .has_backups = true},
        {SCRIPT(restored_primary_is_lost, 3), .has_backups = true},
        {SCRIPT(second_restore_is_cancelled, 3), .has_backups = true},
        {SCRIPT(restore_of_a_new_group_is_cancelled, 3), .has_backups = true},
        {SCRIPT(group_is_stopped_during_a_failover, 5)},
        {SCRIPT(restored_group_is_created_again, 3), .has_backups = true},
        {SCRIPT(upgraded_primary_crashes_at_its_start, 3), .has_backups = true},
        {SCRIPT(restore_meets_a_damaged_base, 3), .has_backups = true},
        {SCRIPT(manifest_is_stored_twice, 3), .has_backups = true},
        {SCRIPT(logs_are_lost, 3), .has_backups = true},
        {SCRIPT(disks_have_no_space_for_a_check, 3), .has_backups = true},
        {SCRIPT(weeks_and_months_pass, 3), .has_backups = true},
        {SCRIPT(cluster_boots_without_its_primary, 3)},
        {SCRIPT(stopped_group_outlasts_a_boot, 3)},
        {SCRIPT(stale_replicas_boot_first, 3)},
        {SCRIPT(paused_group_boots_without_its_data, 3), .has_backups = true},
        {SCRIPT(unheard_host_appears_after_a_stop, 3)},
        {SCRIPT(hosts_are_maintained_in_turn, 3)},
        {SCRIPT(leader_avoids_a_node_in_maintenance, 3)},
        {SCRIPT(switch_is_away, 3)},
        {SCRIPT(switch_is_away_under_a_watchdog, 3), .watchdog = WATCHDOG_REQUIRED},
        {SCRIPT(replicas_reconnect_late, 3)},
        {SCRIPT(paused_group_is_disturbed, 3)},
        {SCRIPT(paused_primary_dies_during_its_restart, 3)},
        {SCRIPT(switch_is_away_during_a_checkpoint, 3)},
        {SCRIPT(switch_is_away_while_the_primary_stops, 3)},
        {SCRIPT(lease_expires_during_a_store_outage, 3)},
        {SCRIPT(lease_expires_during_a_large_commit, 3)},
        {SCRIPT(lease_expires_during_a_promotion, 3)},
        {SCRIPT(new_primary_is_cut_off_during_its_promotion, 3)},
        {SCRIPT(failover_is_delayed, 3)},
        {SCRIPT(rolling_restart_stops_the_primary, 3)},
        {SCRIPT(supervisors_restart_during_a_suspension, 3)},
        {SCRIPT(suspended_primary_meets_a_restarted_voter, 3)},
        {SCRIPT(cluster_is_recovered_during_a_suspension, 3)},
        {SCRIPT(primary_is_paused_with_its_clock, 3), .is_known_fault = true},
        {SCRIPT(primary_with_a_slow_clock_is_cut_off, 3), .is_known_fault = true},
        {SCRIPT(clone_confirms_the_last_commit, 3), .is_known_fault = true},
        {SCRIPT(host_crashes_after_its_rewind, 3), .is_known_fault = true},
        {.name = NULL},
};

void script_run(struct world *w, const struct script *script, uint64_t seed)
{
	world_start_script(w, script, seed);
	if (!script->is_before_creation) {
		UNTIL(w, restore_is_redundant(w) && w->store.leader == N1);
		run(w, 5 * SECOND);
	}
	if (script->has_backups) {
		backups_start(w);
		await_backup(w);
	}
	if (w->violation[0] != '\0')
		return;
	script->play(w);
	if (w->violation[0] != '\0')
		return;
	w->is_only_disturbed = false;
	w->starved = 0;
	w->store.down_until = 0;
	memset(w->unlinked, 0, sizeof w->unlinked);
	unfit_repair(w);
	liveness_repair(w);
	upkeep_heal(w);
	run(w, PATIENCE);
	check_live(w);
}
