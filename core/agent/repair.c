#include "core/agent/repair.h"

#include <sys/param.h>

#define SILENCE_MS        8000 /* before the first diagnosis */
#define SILENCE_DOUBLINGS 2
#define STEADY_MS         1000 /* a replica whose upstream lacks its log also streams, for a moment at a time */
#define FAILED_FOLLOWS    3U   /* one start may be killed, or run out of memory */
#define EARLY_EXITS       5U
#define EARLY_MS          60000
#define COPY_DOUBLINGS    6

/* If a copy has not helped, the fault may lie elsewhere, and copies of a large database do harm. */
static unsigned patience(const struct repair *r)
{
	return 1U << MIN(r->copies, COPY_DOUBLINGS);
}

static enum rejoin next_step(struct repair *r)
{
	repair_end_silence(r);
	r->failed_follows = 0;
	r->early_exits = 0;
	return r->is_rewound ? REJOIN_REBUILD : REJOIN_REWIND;
}

void repair_end_silence(struct repair *r)
{
	r->silent_since_ms = 0;
	r->diagnosis_seq = 0;
	r->diagnoses = 0;
}

void repair_observe(struct repair *r, const struct dbd_report *report, int64_t now_ms)
{
	if (!report->is_receiving)
		r->receiving_since_ms = 0;
	else if (r->receiving_since_ms == 0)
		r->receiving_since_ms = now_ms;
	else if (now_ms - r->receiving_since_ms >= STEADY_MS)
		*r = (struct repair){.receiving_since_ms = r->receiving_since_ms, .failed_follows = r->failed_follows};
	if (report->position > r->position) /* it replays its own log, or an archive */
		repair_end_silence(r);
}

bool repair_wants_diagnosis(struct repair *r, const struct dbd_report *report, int64_t now_ms)
{
	int64_t wait_ms = (int64_t)SILENCE_MS * patience(r) << MIN(r->diagnoses, SILENCE_DOUBLINGS);

	if (r->silent_since_ms == 0) {
		r->silent_since_ms = now_ms;
		r->position = report->position;
	}
	if (report->is_receiving || r->diagnosis_seq != 0)
		return false;
	if (report->process != DBD_PROC_RUNNING && !report->is_starved)
		return false;
	if (r->failed_follows > 0 && r->diagnoses == 0 && r->copies == 0)
		return true;
	return now_ms - r->silent_since_ms >= wait_ms;
}

enum rejoin repair_take_diagnosis(struct repair *r, int rc, int64_t now_ms)
{
	if (rc == ERR_STRANDED)
		return next_step(r);
	r->diagnosis_seq = 0;
	r->diagnoses++;
	r->silent_since_ms = now_ms;
	return REJOIN_FOLLOW;
}

enum rejoin repair_take_failed_follow(struct repair *r, int rc, bool is_running)
{
	bool is_of_data = rc != ERR_TIMEOUT && rc != ERR_UNREACHABLE && rc != ERR_NOMEM && rc != ERR_CONFIG;

	if (is_running || is_of_data)
		r->failed_follows++;
	if (is_running || !is_of_data || r->failed_follows < FAILED_FOLLOWS * patience(r))
		return REJOIN_FOLLOW;
	return next_step(r);
}

/* A server may open for reads, and then fail on the same record of its log at every start. */
enum rejoin repair_take_exit(struct repair *r, const struct dbd_report *report, int64_t now_ms)
{
	bool is_early = r->followed_ms != 0 && now_ms - r->followed_ms < EARLY_MS;

	if (is_early && !report->is_clean && report->disk == DBD_DISK_FINE)
		r->early_exits++;
	else
		r->early_exits = 0;
	return r->early_exits < EARLY_EXITS * patience(r) ? REJOIN_FOLLOW : next_step(r);
}

bool repair_wants_restart(const struct repair *r)
{
	return r->failed_follows >= FAILED_FOLLOWS;
}

void repair_take_success(struct repair *r, enum dbd_msg_type verb, int64_t now_ms)
{
	r->failed_follows = 0;
	if (verb == DBD_FOLLOW)
		r->followed_ms = now_ms;
	if (verb == DBD_REWIND)
		r->is_rewound = true;
	if (verb == DBD_REBUILD) {
		r->is_rewound = false;
		r->copies++;
	}
}
