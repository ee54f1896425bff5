/* What is known of an instance: what its mha-dbd reported, and what the agent knows besides; and what heartbeats say of it. */
#include "core/agent/agent_state.h"

#include "core/agent/reads.h"
#include "core/base/str.h"

#include <string.h>

bool instance_is_running(const struct instance *in)
{
	return in->report.process == DBD_PROC_RUNNING || in->report.process == DBD_PROC_STARTING ||
	       in->report.process == DBD_PROC_STOPPING;
}

bool instance_is_promoting(const struct instance *in)
{
	return in->verb == DBD_PROMOTE || in->report.verb == DBD_PROMOTE || (in->verb == DBD_STOP && in->is_promotion_cut);
}

bool instance_may_write(const struct instance *in)
{
	return instance_is_running(in) && (in->report.role == DBD_ROLE_PRIMARY || in->report.may_write != 0);
}

bool instance_is_primary(const struct instance *in)
{
	return in->report.process == DBD_PROC_RUNNING && in->report.role == DBD_ROLE_PRIMARY && in->report.promoted_epoch > 0 &&
	       in->report.promoted_epoch == (in->is_ordered ? in->order.epoch : in->epoch);
}

bool instance_needs_rewind(const struct instance *in)
{
	if (in->report.promoted_epoch == 0 || in->report.promoted_epoch >= in->order.epoch ||
	    in->report.promoted_epoch <= in->rejoined_epoch)
		return false;
	return !(in->report.process == DBD_PROC_RUNNING && in->report.is_receiving);
}

bool instance_has_other_history(const struct instance *in)
{
	return in->order.history != 0 && in->report.history != 0 && in->report.history != in->order.history;
}

static const char *verb_name(enum dbd_msg_type v)
{
	switch (v) {
	case DBD_CREATE:
		return "create";
	case DBD_START:
		return "start";
	case DBD_STOP:
		return "stop";
	case DBD_PROMOTE:
		return "promote";
	case DBD_FOLLOW:
		return "follow";
	case DBD_DETACH:
		return "detach";
	case DBD_SYNC_SET:
		return "sync set";
	case DBD_CHECKPOINT:
		return "checkpoint";
	case DBD_REWIND:
		return "rewind";
	case DBD_REBUILD:
		return "rebuild";
	case DBD_INSTALL:
		return "install";
	case DBD_REVERT:
		return "revert";
	default:
		return "";
	}
}

/* A driver that only knows how to wait for one does not say it. */
int instance_sync_count(const struct instance *in)
{
	return in->report.sync_members[0] == '\0' ? 0 : in->report.sync_count > 1 ? in->report.sync_count : 1;
}

static int aged(const struct agent *a, const struct instance *in, int32_t age_ms)
{
	return age_ms < 0 ? -1 : (int)(age_ms + (a->now_ms - in->report_ms));
}

static void fill_standbys(const struct agent *a, const struct dbd_report *d, struct instance_report *r)
{
	int i;

	for (i = 0; i < d->standby_count && i < DBD_MAX_STANDBYS; i++) {
		int node = agent_find_node(a, d->standbys[i].name);

		if (node == NODE_NONE)
			continue;
		r->standbys[r->standby_count].node = node;
		r->standbys[r->standby_count].is_streaming = d->standbys[i].is_streaming != 0;
		r->standbys[r->standby_count].flushed = d->standbys[i].flushed;
		r->standby_count++;
	}
}

/* Serving means more than a lease in memory: address and port are open until its deadline, where vipd keeps them. */
static bool is_serving(const struct agent *a, const struct instance *in)
{
	return lease_is_valid(&in->lease, a->now_ms) && (!a->has_vipd || in->vip_until_ms > a->now_ms);
}

/* The position of a copy on trial says nothing about the group's data. */
static void hide_trial(struct instance_report *r)
{
	r->fault = DBD_FAULT_NO_POSITION;
	str_copy(r->fault_text, sizeof r->fault_text, "its data is set aside until the new data is accepted");
	r->position = r->timeline = 0;
	r->durable_position = r->durable_timeline = 0;
	r->system_id[0] = '\0';
}

void instance_report_fill(const struct agent *a, const struct instance *in, struct instance_report *r)
{
	const struct dbd_report *d = &in->report;

	memset(r, 0, sizeof *r);
	r->server = d->server;
	str_copy(r->group, sizeof r->group, in->setup.group);
	r->port = in->setup.port;
	r->is_detached = d->is_detached != 0 && in->is_ordered && in->detached_step == in->order.step;
	r->detach_epoch = in->is_ordered ? in->order.epoch : 0;
	r->is_leased = is_serving(a, in) || (in->vip_until_ms > a->now_ms && in->vip_epoch != 0);
	r->is_leased = r->is_leased && !d->is_suspended;
	r->lease_epoch = in->lease.value != 0 ? in->lease.value : in->vip_epoch;
	r->is_checkpointed = in->is_ordered && in->checkpointed_step == in->order.step;
	r->upstream = d->upstream[0] != '\0' ? agent_find_node(a, d->upstream) : NODE_NONE;
	r->disk_age_ms = d->disk_age_ms > 0 ? aged(a, in, d->disk_age_ms) : 0;
	r->was_disk_stalled = in->stalled_until_ms != 0 && a->now_ms < in->stalled_until_ms;
	r->was_paused = a->now_ms < a->disturbance.settled_ms || a->now_ms < in->pause.settled_ms;
	if (r->is_suspended && lease_is_valid(&in->lease, a->now_ms))
		r->tenure = in->lease.tenure;
	r->probe_age_ms = aged(a, in, d->probe_age_ms);
	r->received_age_ms = aged(a, in, d->received_age_ms);
	r->is_rejoining = in->is_rejoining || d->verb == DBD_REWIND || d->verb == DBD_REBUILD;
	r->epoch = in->epoch;
	r->step = in->is_ordered ? in->order.step : 0;
	r->generation = in->is_ordered ? in->order.generation : 0;
	r->answers = in->is_ordered ? in->order.answers : 0;
	/* The members show as soon as the setting is read; that every part of the server obeys it is known at the end of the
	 * verb only. */
	r->sync_since = in->is_sync_settled ? d->sync_since : 0;
	r->sync_members = in->sync_members;
	r->sync_count = instance_sync_count(in);
	str_copy(r->verb, sizeof r->verb, verb_name(in->verb));
	if (in->error[0] != '\0' && in->is_ordered && in->error_step == in->order.step)
		str_copy(r->error, sizeof r->error, in->error);
	if (d->on_trial != 0 && d->on_trial != in->order.history)
		hide_trial(r);
	reads_fill_report(a, in, r);
	fill_standbys(a, d, r);
}
