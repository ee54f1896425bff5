/* A node that is told to stop hands its primaries over first, as a switchover: clients wait for a fraction of a second instead
 * of the end of a lease. Where nobody can take over, or may (the group is paused), the server gets the time for a clean stop.
 */
#include "core/agent/agent_state.h"

#include <string.h>

#define BEGIN_MS  1500  /* the controller begins within this time if anybody can take over */
#define LIMIT_MS  30000 /* a checkpoint and the good-byes of subscribers may take long */
#define BACKUP_MS 25000 /* for the last backups, within LIMIT_MS */
#define NEEDED_MS 30000 /* for so long others that stop too find this node's vote */

enum duty {
	DUTY_NONE,
	DUTY_PRIMARY,     /* a server here is the primary */
	DUTY_HANDING_OVER /* of one that is, a switchover has begun */
};

static enum duty duty_of(const struct instance *in)
{
	if (in->is_ordered && in->order.is_halt && !instance_may_write(in))
		return DUTY_NONE;
	if (in->is_ordered && (in->order.role == ORDER_STOP || (in->order.role == ORDER_PRIMARY && in->order.is_checkpoint)))
		return DUTY_HANDING_OVER;
	return (in->is_ordered && in->order.role == ORDER_PRIMARY) || instance_is_primary(in) ? DUTY_PRIMARY : DUTY_NONE;
}

/* Where no majority is left without this node, nobody could go on as the primary. */
static bool has_heirs(const struct agent *a)
{
	node_set members = a->voter.set.members, rest = 0;
	int i;

	for (i = 0; i < a->node_count; i++)
		if (i != a->self && a->now_ms - a->heard_ms[i] <= a->profile->silence_ms)
			rest |= members & ~a->leave.others & node_bit(i);
	return 2 * node_set_count(rest) > node_set_count(members);
}

void leave_hear(struct agent *a, const struct heartbeat *hb)
{
	bool is_leaving = hb->is_leaving || hb->is_stopping;
	size_t i;

	a->leave.others = is_leaving ? a->leave.others | node_bit(hb->node) : a->leave.others & ~node_bit(hb->node);
	for (i = 0; is_leaving && hb->node != a->self && i < hb->ask_count; i++)
		if (strncmp(hb->asks[i].resource, "group:", 6) == 0)
			a->leave.needed_ms = a->now_ms;
}

bool leave_is_needed(const struct agent *a)
{
	return a->leave.needed_ms != 0 && a->now_ms - a->leave.needed_ms <= a->profile->silence_ms &&
	       a->now_ms - a->stop_ms < NEEDED_MS;
}

void leave_begin(struct agent *a)
{
	if (a->leave.is_begun) { /* told again: at once */
		leave_end(a, false);
		return;
	}
	a->leave.is_begun = a->is_beat_due = true;
	a->leave.since_ms = a->leave.handing_ms = a->now_ms;
}

void leave_end(struct agent *a, bool is_patient)
{
	if (a->is_stopping)
		return;
	a->is_stopping = a->is_beat_due = true;
	a->is_patient = is_patient;
	a->stop_ms = a->now_ms;
}

void leave_work(struct agent *a)
{
	enum duty most = DUTY_NONE, duty;
	bool is_last;
	int i;

	if (!a->leave.is_begun || a->is_stopping)
		return;
	for (i = 0; i < a->instance_count; i++) {
		const struct instance *in = &a->instances[i];

		if ((duty = duty_of(in)) > most)
			most = duty;
		a->leave.has_stopped |= in->is_ordered && in->order.role == ORDER_STOP;
	}
	if (most == DUTY_HANDING_OVER)
		a->leave.handing_ms = a->now_ms;
	/* has_stopped: the switchover was abandoned, and would have to start the server again */
	is_last = !has_heirs(a) ||
	          (most == DUTY_PRIMARY && (a->leave.has_stopped || a->now_ms - a->leave.handing_ms >= BEGIN_MS));
	a->leave.awaits_backup = is_last && a->leave.is_backup_due && a->now_ms - a->leave.since_ms < BACKUP_MS;
	if (a->leave.awaits_backup)
		return;
	if (most == DUTY_NONE || a->now_ms - a->leave.since_ms >= LIMIT_MS)
		leave_end(a, false);
	else if (most == DUTY_PRIMARY && is_last)
		leave_end(a, true);
}

bool agent_awaits_backup(const struct agent *a)
{
	return a->leave.awaits_backup && !a->is_stopping;
}
