#include "drivers/dbd/applier.h"

#include "core/base/str.h"
#include "drivers/common/driver.h"

#include <string.h>

#define ARRIVAL_EVERY_MS 1000

/* By this host's clock: the servers' own figures compare two hosts' clocks, and some grow while the primary is idle. The longer
 * the delay, the fewer arrivals are noted, so the result errs on the low side. */
static int64_t measure_delay_ms(struct applier *a, const struct observed_replica *seen, int64_t now_ms)
{
	size_t done = 0, count = a->arrival_count;
	int64_t delay_ms = 0;
	bool is_due = true;

	if (seen->applied == 0 || seen->applied >= seen->received) {
		a->arrival_count = 0;
		return 0;
	}
	while (done < count && a->arrivals[done].position <= seen->applied)
		done++;
	count -= done;
	memmove(a->arrivals, a->arrivals + done, count * sizeof a->arrivals[0]);
	if (count > 0) {
		delay_ms = now_ms - a->arrivals[0].at_ms;
		is_due = count < APPLIER_ARRIVALS && seen->received > a->arrivals[count - 1].position &&
		         now_ms - a->arrivals[count - 1].at_ms >= ARRIVAL_EVERY_MS + delay_ms / 8;
	}
	if (is_due) {
		a->arrivals[count].position = seen->received;
		a->arrivals[count++].at_ms = now_ms;
	}
	a->arrival_count = count;
	return delay_ms;
}

static void judge_replay(struct applier *a, const struct observed_replica *seen, int64_t now_ms, struct dbd_report *r)
{
	if (a->arrival_count == 0 || seen->applied != a->applied || seen->is_delayed || !r->is_receiving)
		a->moved_ms = now_ms;
	a->applied = seen->applied;
	if (seen->applier_error[0] != '\0') {
		a->stopped_ms = now_ms;
		STR_COPY(a->stopped_text, seen->applier_error);
	}
	if (a->stopped_ms != 0 && now_ms - a->stopped_ms < APPLIER_RETRY_MS)
		driver_replication(r, DBD_REPLICATION_APPLIER_STOPPED, "the applier has stopped: %s", a->stopped_text);
	else if (seen->resume_call[0] != '\0')
		driver_replication(r, DBD_REPLICATION_APPLIER_PAUSED, "WAL replay is paused: resume it with %s",
		                   seen->resume_call);
	else if (now_ms - a->moved_ms >= APPLIER_STUCK_MS)
		driver_replication(r, DBD_REPLICATION_APPLIER_STUCK,
		                   "the replica has a backlog but has applied nothing for more than %d s%s%s",
		                   APPLIER_STUCK_MS / 1000, seen->applier_wait[0] != '\0' ? ": " : "", seen->applier_wait);
}

void applier_judge(struct applier *a, const struct observed_replica *seen, int64_t now_ms, struct dbd_report *r)
{
	int64_t delay_s;

	if (r->role != DBD_ROLE_REPLICA) {
		*a = (struct applier){0};
		return;
	}
	delay_s = measure_delay_ms(a, seen, now_ms) / 1000;
	r->apply_delay_s = delay_s < UINT16_MAX ? (uint16_t)delay_s : UINT16_MAX;
	judge_replay(a, seen, now_ms, r);
	if (r->is_receiving || r->upstream[0] == '\0')
		return;
	if (seen->is_login_refused)
		driver_replication(r, DBD_REPLICATION_RECEIVER_FAILED, "login refused by %s: %s", r->upstream,
		                   seen->receiver_error);
	else
		driver_replication(r, DBD_REPLICATION_RECEIVER_FAILED, "not streaming from %s: %s", r->upstream,
		                   seen->receiver_error[0] != '\0' ? seen->receiver_error : "see the server's log");
}
