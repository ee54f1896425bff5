#include "drivers/dbd/applier.h"

#include "core/base/str.h"
#include "drivers/common/driver.h"

void applier_judge(struct applier *a, uint64_t applied, int64_t now_ms, struct dbd_report *r)
{
	char wait[sizeof r->replication_text] = "";

	if (r->replication == DBD_REPLICATION_OK) {
		str_copy(wait, sizeof wait, r->replication_text);
		r->replication_text[0] = '\0';
	}
	/* Without a stream the log may end in a partial record, which is never applied. */
	if (applied == 0 || applied != a->applied || applied >= r->position || !r->is_receiving)
		a->moved_ms = now_ms;
	a->applied = applied;
	if (r->role != DBD_ROLE_REPLICA) {
		a->stopped_ms = 0;
	} else if (r->replication == DBD_REPLICATION_APPLIER_STOPPED) {
		a->stopped_ms = now_ms;
		str_copy(a->stopped_text, sizeof a->stopped_text, r->replication_text);
	} else if (a->stopped_ms != 0 && now_ms - a->stopped_ms < APPLIER_RETRY_MS) {
		driver_replication(r, DBD_REPLICATION_APPLIER_STOPPED, "%s", a->stopped_text);
	} else if (now_ms - a->moved_ms >= APPLIER_STUCK_MS) {
		driver_replication(r, DBD_REPLICATION_APPLIER_STUCK,
		                   "the replica has a backlog but has applied nothing for more than %d s%s%s",
		                   APPLIER_STUCK_MS / 1000, wait[0] != '\0' ? ": " : "", wait);
	}
}
