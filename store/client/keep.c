#include "store/client/keep.h"

#include "core/base/clock.h"
#include "core/base/str.h"

#include <string.h>

#define LEASE_MS  50000 /* the server outlives an application that has hung or died by so much at the most */
#define RENEW_MS  5000
#define HUNG_MS   15000 /* without an answer; shorter ones pass */
#define TRIES     5
#define STABLE_MS 60000 /* who has served for so long has all tries again */
#define PAUSE_MS  1000  /* before the third try; then twice as long each time */
#define SLOW_MS   30000 /* between attempts in KEEP_GIVEN_UP */

static bool is_up(const struct dbd_report *r)
{
	return r->process == DBD_PROC_RUNNING || r->process == DBD_PROC_STARTING;
}

/* --- what goes wrong --- */

/* False: it was the last of the quick attempts. */
static bool may_try_again(struct keep *k, int64_t now_ms)
{
	k->verb = 0;
	if (k->failures < TRIES)
		k->failures++;
	k->retry_ms = now_ms + (k->failures > 1 ? PAUSE_MS << (k->failures - 2) : 0);
	return k->failures < TRIES;
}

static void fail(struct keep *k, int64_t now_ms, const struct err *why, bool is_final)
{
	bool is_over = !may_try_again(k, now_ms) || is_final;

	k->why = *why;
	if (is_over || k->state == KEEP_GIVEN_UP)
		k->retry_ms = now_ms + SLOW_MS;
	if (k->state == KEEP_GIVEN_UP) /* reported already */
		return;
	if (is_over || k->state == KEEP_SERVING)
		k->news = is_over ? KEEP_ENDS : KEEP_IS_DOWN;
	k->state = is_over ? KEEP_GIVEN_UP : KEEP_STARTING;
}

void keep_disconnected(struct keep *k)
{
	k->is_known = false;
	k->verb = 0;
}

/* A server that runs does not need its mha-dbd for a while: the next one takes it over. */
void keep_lost(struct keep *k, int64_t now_ms, const struct err *why, bool is_final)
{
	keep_disconnected(k);
	if (k->state == KEEP_SERVING && !is_final && may_try_again(k, now_ms))
		return;
	fail(k, now_ms, why, is_final);
}

static bool is_hung(const struct keep *k, int64_t now_ms)
{
	const struct dbd_report *r = &k->report;

	return !r->is_accepting && now_ms - k->watched_ms > HUNG_MS && (r->probe_age_ms < 0 || r->probe_age_ms > HUNG_MS);
}

/* --- what mha-dbd says --- */

static void end_verb(struct keep *k, int64_t now_ms, const struct dbd_msg *m)
{
	uint16_t verb = k->verb;
	struct err why = {.code = (enum err_code)m->rc};

	k->verb = 0;
	str_copy(why.text, sizeof why.text, m->text);
	if (m->rc == ERR_TIMEOUT && verb == DBD_PROMOTE && is_up(&m->report)) {
		k->why = why; /* it recovers, which takes as long as it takes: asked again */
	} else if (m->rc != ERR_OK) {
		fail(k, now_ms, &why, verb == DBD_CREATE); /* what the directory holds does not change by itself */
	} else if (verb == DBD_CREATE) {
		k->is_created = true;
	} else if (verb == DBD_STOP) {
		k->is_hung = false;
	} else if (verb == DBD_PROMOTE) {
		k->state = KEEP_SERVING;
		k->news = KEEP_SERVES;
		k->serving_ms = k->watched_ms = now_ms;
		k->why = (struct err)ERR_INIT;
	}
}

void keep_take(struct keep *k, int64_t now_ms, const struct dbd_msg *m)
{
	struct err why = ERR_INIT;

	if (m->type != DBD_REPLY && m->type != DBD_REPORT)
		return;
	if (!k->is_known)
		k->watched_ms = now_ms;
	k->report = m->report;
	k->is_known = true;
	if (m->type == DBD_REPLY && k->verb != 0 && m->seq == k->verb_seq)
		end_verb(k, now_ms, m);
	if (k->state != KEEP_SERVING || is_up(&k->report) || k->report.process == DBD_PROC_STOPPING)
		return;
	if (m->report.last_error[0] != '\0')
		(void)err_set(&why, ERR_IO, "%s", m->report.last_error);
	else
		(void)err_set(&why, ERR_IO, "the server was stopped because this application was unresponsive for %d s",
		              LEASE_MS / 1000);
	fail(k, now_ms, &why, false);
}

/* --- what to do --- */

static bool order(struct keep *k, enum dbd_msg_type type, struct dbd_msg *ret)
{
	memset(ret, 0, sizeof *ret);
	ret->version = DBD_MSG_VERSION;
	ret->type = (uint16_t)type;
	ret->seq = ++k->seq;
	ret->epoch = k->report.epoch > 0 ? k->report.epoch : 1; /* nobody else ever takes over, so it stays */
	if (type == DBD_LEASE)
		return true;
	k->verb = (uint16_t)type;
	k->verb_seq = ret->seq;
	return true;
}

static bool lease(struct keep *k, int64_t now_ms, enum dbd_msg_type type, struct dbd_msg *ret)
{
	k->leased_ms = now_ms;
	(void)order(k, type, ret);
	ret->deadline_ns = (now_ms + LEASE_MS) * CLOCK_NS_PER_MS;
	return true;
}

/* A directory that was in use and is gone is not there yet, or not any more: an empty database in its place would hide that. */
static bool bring_up(struct keep *k, int64_t now_ms, struct dbd_msg *ret)
{
	const struct dbd_report *r = &k->report;
	struct err gone = ERR_INIT;

	if (r->process == DBD_PROC_STOPPING)
		return false;
	if (k->is_hung && is_up(r)) {
		(void)order(k, DBD_STOP, ret);
		ret->mode = DBD_STOP_IMMEDIATE;
		return true;
	}
	if (r->process == DBD_PROC_ABSENT && r->promoted_epoch > 0) {
		(void)err_set(&gone, ERR_NOTFOUND, "the data directory is missing: mount or restore it");
		fail(k, now_ms, &gone, true);
		return false;
	}
	if (r->promoted_epoch == 0 && !k->is_created && !is_up(r))
		return order(k, DBD_CREATE, ret);
	return lease(k, now_ms, DBD_PROMOTE, ret);
}

bool keep_step(struct keep *k, int64_t now_ms, struct dbd_msg *ret)
{
	struct err hung = ERR_INIT;

	if (!k->is_known)
		return false;
	if ((k->state == KEEP_SERVING || k->verb == DBD_PROMOTE) && now_ms - k->leased_ms >= RENEW_MS)
		return lease(k, now_ms, DBD_LEASE, ret);
	if (k->state == KEEP_SERVING && now_ms - k->serving_ms > STABLE_MS)
		k->failures = 0;
	if (k->state == KEEP_SERVING && is_hung(k, now_ms)) {
		(void)err_set(&hung, ERR_TIMEOUT, "the server has not responded for %d s", HUNG_MS / 1000);
		k->is_hung = true;
		fail(k, now_ms, &hung, false);
	}
	if (k->state == KEEP_SERVING || k->verb != 0 || now_ms < k->retry_ms)
		return false;
	return bring_up(k, now_ms, ret);
}
