/* Each READS_BREAK_ define removes one safeguard, for the simulator's self-test. */
#include "core/agent/reads.h"

#include "core/base/str.h"
#include "core/ipc/vip_msg.h"

#include <string.h>

static bool has_replica_order(const struct agent *a, const struct instance *in)
{
	return in->is_ordered && in->order.role != ORDER_PRIMARY && in->order.role != ORDER_STOP && !a->is_stopping;
}

static bool has_group_history(const struct instance *in)
{
	if (in->order.system_id[0] == '\0' || strcmp(in->order.system_id, in->report.system_id) != 0 ||
	    in->report.fault == DBD_FAULT_INCOMPLETE || instance_has_other_history(in) || in->report.on_trial != 0)
		return false;
#ifdef READS_BREAK_HISTORY
	return true;
#endif
	/* A former primary may have commits that its successor lacks. */
	return in->report.promoted_epoch < in->order.epoch && !instance_needs_rewind(in);
}

bool reads_is_readable(const struct agent *a, const struct instance *in)
{
	if (!has_replica_order(a, in) || !in->is_dbd_up || !in->is_report_known || in->report.process != DBD_PROC_RUNNING)
		return false;
#ifdef READS_BREAK_EVIDENCE
	return true;
#endif
	return in->report.role == DBD_ROLE_REPLICA && !instance_may_write(in) && !instance_is_promoting(in) &&
	       has_group_history(in);
}

/* A replica that hears from neither a leader nor its upstream cannot tell how old its data is. */
static bool is_isolated(const struct agent *a, const struct instance *in)
{
	return a->now_ms - in->ordered_ms > STORE_PATIENCE_MS && !in->report.is_receiving;
}

enum reads_port reads_port(const struct agent *a, const struct instance *in)
{
	if (!has_replica_order(a, in) || !in->order.is_readable)
		return READS_PORT_CLOSE;
	if (reads_is_readable(a, in))
		return is_isolated(a, in) ? READS_PORT_KEEP : READS_PORT_RENEW;
	if (!in->is_dbd_up || !in->is_report_known || (instance_is_running(in) && in->report.role == DBD_ROLE_UNKNOWN))
		return in->is_open_for_reads ? READS_PORT_KEEP : READS_PORT_CLOSE;
	return READS_PORT_CLOSE;
}

static bool are_addresses_open(const struct agent *a, const struct instance *in)
{
	return a->has_vipd && in->reads.until_ms > a->now_ms;
}

/* Promise 1: only the group's lease admits clients to a writable server. The other data nodes pass a closed port, so the
 * addresses count as well. In a group that has never served reads, an earlier run of this process has left nothing open. */
bool reads_bar_promotion(const struct agent *a, const struct instance *in)
{
#ifdef READS_BREAK_PROMOTION
	return false;
#endif
	if (!in->order.is_readable)
		return false;
	return are_addresses_open(a, in) || (a->has_vipd && in->is_open_for_reads && in->vip_until_ms > a->now_ms);
}

static void open_addresses(struct agent *a, struct instance *in, int64_t serving_until_ms, struct agent_update *u)
{
	struct reads *r = &in->reads;
	/* The addresses never outlast the port, which on a primary closes with the group's lease. */
	int64_t until_ms = serving_until_ms < r->lease.until_ms ? serving_until_ms : r->lease.until_ms;
	struct agent_action *x;

	if (!a->is_vipd_up || until_ms <= a->now_ms || until_ms <= r->until_ms)
		return;
	a->is_beat_due = a->is_beat_due || !r->is_leased || !are_addresses_open(a, in);
	x = keeper_ask_vipd(a, AGENT_SEND_VIP_LEASE, r->resource, in->epoch, u);
	x->deadline_ms = r->until_ms = until_ms;
	x->u.vip.port_count = 0;
	x->u.vip.lease_value = r->lease.value;
	x->u.vip.addr_count = in->order.read_vips.count;
	memcpy(x->u.vip.addrs, in->order.read_vips.list, sizeof in->order.read_vips.list);
	r->is_leased = true;
	r->release_seq = 0;
}

/* Addresses that only an earlier run of this process can have leased are left to their deadline, unless they are in the way. */
static void close_addresses(struct agent *a, struct instance *in, struct agent_update *u)
{
	struct reads *r = &in->reads;
	bool is_in_the_way = r->lease.value != 0 || (in->is_ordered && in->order.role == ORDER_PRIMARY &&
	                                             in->order.is_bring_up && in->order.is_readable);
	bool has_clients = r->is_leased && r->until_ms != 0; /* after an expiry they wait */

	if ((has_clients || (is_in_the_way && are_addresses_open(a, in))) && r->release_seq == 0 && a->is_vipd_up)
		r->release_seq = keeper_ask_vipd(a, AGENT_SEND_VIP_RELEASE, r->resource, in->epoch, u)->seq;
}

/* Promise 1: the grants go back only after the addresses are gone. */
static void give_up(struct agent *a, struct instance *in, struct agent_update *u)
{
	struct agent_action *x;

	if (in->reads.lease.value == 0)
		return;
#ifndef READS_BREAK_RELEASE
	if (are_addresses_open(a, in))
		return;
#endif
	x = agent_add(u, AGENT_SEND_RELEASE);
	STR_COPY(x->resource, in->reads.resource);
	x->value = in->reads.lease.value;
	lease_drop(&in->reads.lease);
	a->is_beat_due = true;
}

void reads_work(struct agent *a, struct instance *in, int64_t serving_until_ms, struct agent_update *u)
{
	struct reads *r = &in->reads;
	uint64_t value;

#ifdef READS_BREAK_DEADLINE
	if (instance_may_write(in))
		serving_until_ms = INT64_MAX;
#endif
	value = in->is_ordered && a->has_vipd && serving_until_ms != 0 ? in->order.read_lease : 0;
	if (value == 0 || (r->lease.value != 0 && r->lease.value != value)) {
		close_addresses(a, in, u);
		give_up(a, in, u);
	}
	if (value != 0 && r->lease.value == 0) {
		lease_hold(&r->lease, r->resource, value, a->profile->lease_ms);
		a->is_beat_due = true;
	}
	if (value != 0 && r->lease.value == value)
		open_addresses(a, in, serving_until_ms, u);
}

void reads_vip_reply(struct instance *in, const struct agent_event *e)
{
	struct reads *r = &in->reads;

	if (r->release_seq == 0 || e->u.vip.seq != r->release_seq || e->u.vip.rc != 0 || (e->u.vip.flags & VIP_F_HELD) != 0)
		return;
	r->until_ms = 0;
	r->release_seq = 0;
}

void reads_fill_report(const struct agent *a, const struct instance *in, struct instance_report *r)
{
	bool is_port_open = in->is_open_for_reads && in->vip_until_ms > a->now_ms && !in->is_vip_released && a->is_vipd_up;

	r->is_readable = reads_is_readable(a, in);
	r->is_read_port_closed = a->has_vipd && !(r->is_readable && is_port_open);
	if (in->reads.is_leased && are_addresses_open(a, in) && in->reads.release_seq == 0)
		r->read_lease = in->reads.lease.value;
}
