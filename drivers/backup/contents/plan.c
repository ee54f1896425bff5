#include "drivers/backup/contents/plan.h"

#include "core/base/clock.h"

#include <string.h>
#include <sys/param.h>

#define BATCH_SPACING_MS 86400000 /* pruning can leave one batch for each daily base backup */

static const struct manifest *batch_with(const struct manifests *s, const struct manifest *m, const char *position)
{
	while (m != NULL && !s->contains(m->to, position))
		m = m->next;
	return m;
}

/* The store has no logs, so its backups take their place. */
static bool is_in_series(const struct manifests *s, const struct manifest *m, const struct manifest *base)
{
	if (s->contains == NULL)
		return m->kind == MANIFEST_BASE;
	return m->kind == MANIFEST_LOGS && manifest_is_related(m, base);
}

static int64_t latest_stamp(const struct manifest *m)
{
	return MAX(m->at_ms, m->before_step_ms);
}

/* The places of the result are indexes of snapshots. */
static struct crossing read_stamps(const struct manifests *s, const struct manifest *base, int64_t time_ms)
{
	struct crossing c = {.time_ms = time_ms, .spacing_ms = s->contains != NULL ? BATCH_SPACING_MS : 0};

	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if (!is_in_series(s, m, base))
			continue;
		if (c.stamps == 0 && m->at_ms > time_ms && s->contains != NULL) /* a batch begins before its stamp */
			crossing_add(&c, time_ms, i);
		if (m->step_ms != 0)
			crossing_add(&c, m->before_step_ms, i);
		crossing_add(&c, m->at_ms, i);
	}
	return c;
}

/* Of the series up to the index `end`, the snapshot whose stamp is closest before the time, or NULL. Stamps between it and
 * `end` are from a clock that was wrong. */
static const struct manifest *closest_before(const struct manifests *s, const struct manifest *base, int64_t time_ms,
                                             uint64_t end)
{
	const struct manifest *before = NULL;

	for (const struct manifest *m = s->all; m < s->all + end; m++)
		if (is_in_series(s, m, base) && m->at_ms <= time_ms && (before == NULL || m->at_ms >= before->at_ms))
			before = m;
	return before;
}

/* The indexes at which the series crosses the time first and last. */
static void span_crossings(const struct manifests *s, const struct manifest *base, int64_t time_ms, uint64_t *ret_first,
                           uint64_t *ret_last)
{
	*ret_first = s->count;
	*ret_last = 0;
	for (size_t i = 0; i < s->count; i++) {
		if (!is_in_series(s, &s->all[i], base))
			continue;
		if (s->all[i].at_ms <= time_ms)
			*ret_last = i + 1;
		if (i < *ret_first && latest_stamp(&s->all[i]) > time_ms)
			*ret_first = i;
	}
}

/* After the newest batch of a history the database was idle. After any other chain there is a gap. */
static bool reaches_present(const struct manifests *s, const struct manifest *base)
{
	const struct manifest *newest = manifests_newest_batch(s, base->history);

	return base->last == newest || (manifest_is_related(base, newest) && s->contains(base->last->to, newest->to));
}

static bool was_idle_until(const struct manifests *s, const struct manifest *base, int64_t time_ms)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_BASE && s->all[i].last == base->last &&
		    s->contains(s->all[i].to, base->last->to) && time_ms <= s->all[i].at_ms)
			return true;
	return time_ms == base->last->at_ms || reaches_present(s, base);
}

/* Whether the base ended before the time, by its place in the order or else by a stamp that agrees with that order. */
static bool precedes(const struct manifests *s, const struct manifest *base, int64_t time_ms, const struct manifest *before)
{
	if (base->at_ms > time_ms)
		return false;
	if (before != NULL && s->contains(before->to, base->to))
		return true;
	for (const struct manifest *m = s->all; m < base; m++)
		if (m->kind == MANIFEST_BASE && manifest_is_related(m, base) && m->at_ms > base->at_ms && m->at_ms <= time_ms)
			return false;
	if (before == NULL || base->at_ms >= before->at_ms)
		return true;
	/* A later batch from another branch, as after an asynchronous failover, does not contradict the base's stamp. */
	return before > base && !s->contains(base->to, before->to);
}

/* A base inside the batch that crosses the time may be from after a step, and would hide the commits that show it. */
static bool needs_earlier_base(const struct manifests *s, const struct manifest *base, const struct manifest *before)
{
	if (before != NULL && s->contains(before->to, base->to))
		return false;
	for (const struct manifest *m = s->all; m < base; m++)
		if (m->kind == MANIFEST_BASE && manifest_is_related(m, base))
			return true;
	return false;
}

/* Pruning leaves few batches. If their stamps cannot decide, the plan covers every crossing, and the commits' stamps do. */
static int plan_by_stamps(const struct manifests *s, int64_t time_ms, struct restore_plan *p, struct err *e)
{
	struct crossing stamps = read_stamps(s, p->base, time_ms);
	const struct manifest *m = p->base->last;
	uint64_t first, after;
	int rc = crossing_find(&stamps, s->count, &after, e);

	if (rc == ERR_OK) {
		first = after;
	} else {
		span_crossings(s, p->base, time_ms, &first, &after);
		if (!crossing_defer(&stamps, &p->doubt) || p->base > s->all + first ||
		    needs_earlier_base(s, p->base, closest_before(s, p->base, time_ms, first)))
			return rc;
	}
	p->time_ms = time_ms;
	/* Logs that ended while the clock was behind would not show that it then jumped over the time. */
	for (const struct manifest *at = s->all + s->count; at-- > s->all + after;)
		if (at->kind == MANIFEST_LOGS && at->last == m->last && !at->is_covered && at->at_ms > time_ms)
			m = at;
	if (m < p->last && s->contains(m->to, p->base->to)) /* batches overlap, and the base begins with a later one */
		m = p->last;
	if (m < p->last || !precedes(s, p->base, time_ms, closest_before(s, p->base, time_ms, first)) ||
	    (m < s->all + after && !was_idle_until(s, p->base, time_ms)))
		return rc == ERR_OK ? ERR_NOTFOUND : rc;
	p->last = m;
	return ERR_OK;
}

/* A series of batches during which the clock was not set. A step is located only to within a round of shipping. */
struct period {
	const struct manifest *first, *last;
	const struct manifest *next; /* the batch after it; NULL: none */
	int64_t from_ms, to_ms;      /* the clock may have shown these times */
	int64_t near_step_ms;        /* as in struct crossing_doubt */
};

/* The first batch of the base's history from m on, or NULL. */
static const struct manifest *find_batch(const struct manifests *s, const struct manifest *base, const struct manifest *m)
{
	while (m < s->all + s->count && !is_in_series(s, m, base))
		m++;
	return m < s->all + s->count ? m : NULL;
}

/* Moves p on to the period that begins with p->next. False: there is none. */
static bool next_period(const struct manifests *s, struct period *p)
{
	if (p->next == NULL)
		return false;
	p->first = p->next;
	p->from_ms = p->first->step_ms != 0 ? p->first->before_step_ms + p->first->step_ms : p->first->at_ms;
	do {
		p->last = p->next;
		p->next = find_batch(s, p->last, p->last + 1);
	} while (p->next != NULL && p->next->step_ms == 0 && manifest_has_steady_clock(p->last, p->next));
	if (p->next == NULL)
		p->to_ms = p->last->boot_ms != 0 ? INT64_MAX : p->last->at_ms;
	else if (manifest_has_steady_clock(p->last, p->next))
		p->to_ms = p->next->at_ms - p->next->step_ms;
	else
		p->to_ms = p->last->at_ms;
	return true;
}

/* The one period that may have shown the time, or several in a row if it is near the steps between them. ERR_NOTFOUND: there is
 * none, or the time may fall between two clocks, as at a failover or a reboot. */
static int find_period(const struct manifests *s, const struct manifest *base, int64_t time_ms, struct period *ret,
                       struct err *e)
{
	*ret = (struct period){0};
	for (struct period p = {.next = find_batch(s, base, s->all)}; next_period(s, &p);) {
		if (p.next != NULL && !manifest_has_steady_clock(p.last, p.next) && p.to_ms - CROSSING_JITTER_MS <= time_ms &&
		    time_ms < latest_stamp(p.next) + CROSSING_JITTER_MS)
			return ERR_NOTFOUND;
		if (time_ms < p.from_ms || time_ms > p.to_ms)
			continue;
		if (ret->first == NULL) {
			*ret = p;
			continue;
		}
		if (ret->next != p.first || p.first->step_ms == 0 || (p.first->step_ms < 0 && ret->near_step_ms != 0))
			return crossing_refuse(time_ms, ret->to_ms - p.from_ms, e);
		if (p.first->at_ms <= time_ms && time_ms < p.first->before_step_ms)
			return crossing_refuse(time_ms, -p.first->step_ms, e);
		ret->near_step_ms = MAX(ret->near_step_ms, -p.first->step_ms);
		ret->last = p.last;
		ret->next = p.next;
		ret->from_ms = MIN(ret->from_ms, p.from_ms);
		ret->to_ms = MAX(ret->to_ms, p.to_ms);
	}
	return ret->first != NULL ? ERR_OK : ERR_NOTFOUND;
}

/* Narrows a period to the times around time_ms that no other has shown. Returns whether any stamps may be out of order there.
 */
static bool exclude_other_periods(const struct manifests *s, int64_t time_ms, struct period *own)
{
	bool is_out_of_order = own->near_step_ms != 0;

	for (struct period p = {.next = find_batch(s, own->first, s->all)}; next_period(s, &p);) {
		if (p.first >= own->first && p.last <= own->last)
			continue;
		if (p.to_ms < time_ms)
			own->from_ms = MAX(own->from_ms, p.to_ms + 1);
		else
			own->to_ms = MIN(own->to_ms, p.from_ms - 1);
		is_out_of_order |= (p.to_ms < time_ms) != (p.first < own->first);
	}
	return is_out_of_order;
}

/* Only the stamps of this period count. The logs reach from before the time to after it, and across a step near it. */
static int plan_in_period(const struct manifests *s, int64_t time_ms, const struct period *own, struct restore_plan *p)
{
	const struct manifest *before = NULL, *after = find_batch(s, p->base, s->all);
	bool is_early = p->base->at_ms >= own->from_ms && p->base->at_ms <= time_ms - own->near_step_ms;

	for (; after != own->next && (after < own->first || after->at_ms <= time_ms); after = find_batch(s, after, after + 1))
		before = after;
	for (const struct manifest *m = own->first; own->near_step_ms != 0 && m != own->next; m = find_batch(s, m, m + 1)) {
		if (m->step_ms != -own->near_step_ms)
			continue;
		if (p->base > m)
			return ERR_NOTFOUND;
		if (after != NULL && after < m)
			after = m;
	}
	if (!is_early && (before == NULL || (after != NULL && p->base > after) || !s->contains(before->to, p->base->to)))
		return ERR_NOTFOUND;
	while (p->last->next != NULL && (after == NULL || p->last < after))
		p->last = p->last->next;
	if ((after == NULL || p->last < after) && !was_idle_until(s, p->base, time_ms))
		return ERR_NOTFOUND;
	p->time_ms = time_ms;
	p->doubt = (struct crossing_doubt){.from_ms = own->from_ms, .to_ms = own->to_ms, .near_step_ms = own->near_step_ms};
	return ERR_OK;
}

/* Among the batches of the base's history, and between the base and the others. */
static int64_t longest_step_back(const struct manifests *s, const struct manifest *base)
{
	int64_t step_ms = 0, last_ms = 0;

	for (const struct manifest *m = s->all; m < s->all + s->count; m++) {
		if ((m->kind != MANIFEST_LOGS && m->kind != MANIFEST_BASE) || !manifest_is_related(m, base))
			continue;
		if (!s->contains(m->to, base->to))
			step_ms = MAX(step_ms, m < base ? m->at_ms - base->at_ms : 0);
		else if (!s->contains(base->to, m->to))
			step_ms = MAX(step_ms, base->at_ms - m->at_ms);
		if (m->kind == MANIFEST_BASE)
			continue;
		step_ms = MAX(step_ms, MAX(last_ms - m->at_ms, -m->step_ms));
		last_ms = m->at_ms;
	}
	return step_ms;
}

static bool is_spanned(const struct manifests *s, const struct manifest *base, int64_t time_ms)
{
	for (size_t i = 0; i < s->count && base->at_ms <= time_ms; i++)
		if (s->all[i].last == base->last && latest_stamp(&s->all[i]) >= time_ms)
			return true;
	return false;
}

/* Whether the next batch can have commits from before this one's stamp. Another server may have been the primary by then. */
static bool may_precede_earlier_commits(const struct manifest *batch)
{
	return batch->next != NULL && (batch->is_salvaged || batch->next->epoch != batch->epoch);
}

static int plan_time(const struct manifests *s, int64_t time_ms, struct restore_plan *p, struct err *e)
{
	struct period own;
	int64_t step_ms;
	int rc = find_period(s, p->base, time_ms, &own, e);

	if (rc == ERR_AMBIGUOUS)
		return rc;
	if (rc == ERR_OK && exclude_other_periods(s, time_ms, &own))
		rc = plan_in_period(s, time_ms, &own, p);
	else
		rc = plan_by_stamps(s, time_ms, p, e);
	while (rc == ERR_OK && may_precede_earlier_commits(p->last))
		p->last = p->last->next;
	if (rc != ERR_NOTFOUND || !is_spanned(s, p->base, time_ms))
		return rc;
	/* The list may show this time, but other stamps put it elsewhere. */
	step_ms = longest_step_back(s, p->base);
	return step_ms > 0 ? crossing_refuse(time_ms, step_ms, e) : rc;
}

/* ERR_NOTFOUND: another base may reach the target. ERR_AMBIGUOUS: only an earlier one of the same history may. */
static int plan_from(const struct manifests *s, const struct manifest *base, const struct backup_target *target,
                     struct restore_plan *p, struct err *e)
{
	bool is_reached;

	*p = (struct restore_plan){.base = base, .last = batch_with(s, base->first, base->to)};
	if (target->has_time)
		return plan_time(s, target->time_ms, p, e);
	if (target->backup != NULL) {
		p->position = base->to;
		return ERR_OK;
	}
	if (target->position != NULL) {
		p->position = target->position;
		p->last = batch_with(s, p->last, p->position);
		is_reached = p->last != NULL && !s->contains(base->to, p->position);
	} else {
		p->last = base->last;
		is_reached = reaches_present(s, base) && (!target->is_final || base->last->is_final);
	}
	return is_reached ? ERR_OK : ERR_NOTFOUND;
}

struct backup_target *manifests_origin(const struct manifests *s)
{
	const struct manifest *batch = manifests_newest(s, MANIFEST_LOGS);

	if (batch == NULL)
		return NULL;
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_BASE && manifest_is_related(&s->all[i], batch))
			return NULL;
	return backup_target_parse(batch->origin);
}

static const char *name_of(const struct backup_target *target)
{
	if (target->base != NULL)
		return target->base;
	return target->backup != NULL ? target->backup : "";
}

/* An operator may name a refuted base, which can still be better than none. */
static bool is_candidate(const struct manifest *base, const struct backup_target *target)
{
	if (base->first == NULL || base->has_failed || (base->is_abandoned && target->backup == NULL))
		return false;
	return base->is_usable || name_of(target)[0] != '\0';
}

/* newest: of the bases that were considered, and of the candidates among them; either may be NULL. */
static int refuse(const struct backup_target *target, const struct manifest *newest, const struct manifest *candidate,
                  struct err *e)
{
	char time[32];

	if (newest == NULL && name_of(target)[0] != '\0')
		return err_set(e, ERR_NOTFOUND, "there is no backup \"%s\": see `backup list`", name_of(target));
	if (candidate == NULL && newest != NULL && !newest->is_usable)
		return err_set(e, ERR_REFUSED, "backup %s is not restorable, because %s: see `backup list`", newest->name,
		               manifest_fault(newest));
	if (target->position != NULL)
		return err_set(e, ERR_REFUSED, "position \"%s\" is invalid or outside the restorable range", target->position);
	if (target->has_time)
		return err_set(e, ERR_REFUSED, "%s is outside the restorable range%s: see `backup list`",
		               clock_format_wall(target->time_ms, time), target->base != NULL ? " of that backup" : "");
	if (candidate == NULL && target->is_final)
		return err_set(e, ERR_REFUSED,
		               "the repository has no backup of the replaced data: use the data that was set aside");
	if (candidate == NULL)
		return err_set(e, ERR_NOTFOUND, "the repository has no complete backup to restore");
	clock_format_wall(manifest_end_ms(candidate), time);
	if (target->is_final)
		return err_set(e, ERR_REFUSED,
		               "the repository has the replaced data only up to %s: restore to that time with --time; later "
		               "commits are only in the data that was set aside",
		               time);
	return err_set(e, ERR_REFUSED,
	               "backup %s does not reach the latest state, because later logs are missing, damaged or of "
	               "other data: restore with --time %s",
	               candidate->name, time);
}

/* Each backup of the store is a state of its own, so none can stand in for another. */
static int plan_store(const struct manifests *s, const struct backup_target *target, struct restore_plan *ret, struct err *e)
{
	*ret = (struct restore_plan){0};
	if (target->has_time) {
		struct crossing stamps = read_stamps(s, NULL, target->time_ms);
		uint64_t after;
		int rc = crossing_find(&stamps, s->count, &after, e);

		if (rc == ERR_OK)
			ret->base = closest_before(s, NULL, stamps.time_ms, after);
		return rc;
	}
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_BASE && (target->backup == NULL || strcmp(s->all[i].name, name_of(target)) == 0))
			ret->base = &s->all[i];
	return ret->base != NULL ? ERR_OK : refuse(target, NULL, NULL, e);
}

/* Until restored data has a base, its origin stands for it. */
static bool has_latest_data(const struct manifests *s, const struct manifest *base)
{
	const struct manifest *batch = manifests_newest(s, MANIFEST_LOGS);

	if (batch->origin[0] != '\0' || batch->is_final)
		return manifest_is_related(base, manifests_newest(s, MANIFEST_BASE));
	return manifest_is_related(base, batch);
}

int manifests_plan(const struct manifests *s, const struct backup_target *target, struct restore_plan *ret, struct err *e)
{
	const struct manifest *newest = NULL, *candidate = NULL, *failed = NULL;
	const char *name = name_of(target);
	bool is_ambiguous = false;

	if (s->contains == NULL)
		return plan_store(s, target, ret, e);
	for (size_t i = s->count; i-- > 0;) {
		const struct manifest *base = &s->all[i];
		struct err why = ERR_INIT;
		int rc;

		if (base->kind != MANIFEST_BASE || (name[0] != '\0' && strcmp(base->name, name) != 0) ||
		    (target->has_history && base->history != target->history))
			continue;
		if (newest == NULL)
			newest = base;
		if (base->has_failed)
			failed = base;
		/* A target means something else in another history. */
		if (!is_candidate(base, target) || (failed != NULL && !manifest_is_related(base, failed)) ||
		    (target->position != NULL && !manifest_is_related(base, newest)))
			continue;
		if (candidate == NULL)
			candidate = base;
		if (backup_target_is_latest(target) && !target->has_history && !has_latest_data(s, base))
			continue;
		rc = plan_from(s, base, target, ret, &why);
		if (rc == ERR_OK)
			return rc;
		if (rc == ERR_AMBIGUOUS) {
			(void)err_set(e, ERR_AMBIGUOUS, "%s", why.text);
			is_ambiguous = true;
			failed = base;
		}
	}
	return is_ambiguous ? ERR_AMBIGUOUS : refuse(target, newest, candidate, e);
}
