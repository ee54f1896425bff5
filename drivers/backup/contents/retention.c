#include "drivers/backup/contents/retention.h"

#include <stdlib.h>

#define STORE_RECENT 100 /* backups that are not thinned out, whatever their age */
#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)

/* The store can have a backup for every round. After a day, one goes if its neighbours are at most an hour apart. So the state
 * before a series of changes stays. */
static void thin_out(struct manifests *s, size_t oldest, int64_t now_ms)
{
	struct manifest *later = NULL, *middle = NULL;
	size_t seen = 0, recent = oldest;

	while (recent < s->count && llabs(now_ms - s->all[recent].at_ms) >= DAY_MS)
		recent++;
	for (size_t i = s->count; i-- > oldest;) {
		struct manifest *m = &s->all[i];

		if (!m->is_usable)
			continue;
		if (seen++ > STORE_RECENT && later != NULL && middle < s->all + recent && !middle->is_pinned &&
		    later->term == m->term && llabs(later->at_ms - m->at_ms) <= HOUR_MS)
			middle->is_expired = true;
		else
			later = middle;
		middle = m;
	}
}

/* How many snapshots are older than the cutoff. Whatever follows a recent one is recent too, even if its stamp is not. A stamp
 * far in the future says nothing. */
static size_t count_old(const struct manifests *s, int64_t cutoff_ms, int64_t now_ms)
{
	size_t count = 0;

	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if ((m->kind != MANIFEST_LOGS && m->kind != MANIFEST_BASE) || m->at_ms - now_ms > DAY_MS + now_ms - cutoff_ms)
			continue;
		if (m->at_ms > cutoff_ms)
			break;
		count = i + 1;
	}
	return count;
}

/* The index of the newest old base, but none after the last one whose pages were checked or, without one, that was
 * read back. If every base is refuted, those are kept instead. */
static size_t find_oldest(const struct manifests *s, size_t old_count)
{
	size_t usable = 0, refuted = 0, checked = s->count, read = s->count;
	bool has_usable = false;

	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if (m->kind != MANIFEST_BASE || m->is_abandoned)
			continue;
		has_usable |= m->is_usable;
		if (manifest_is_checked(m))
			checked = i;
		if (m->is_usable && m->was_read)
			read = i;
		if (i < old_count && m->is_usable)
			usable = i;
		else if (i < old_count && m->first != NULL && m->damage == NULL)
			refuted = i;
	}
	if (!has_usable)
		return refuted;
#ifdef RETENTION_BREAK_PROVEN /* the simulator's self-test must notice */
	checked = s->count;
#endif
	if (checked == s->count)
		checked = read;
	return usable < checked ? usable : checked;
}

/* A restore to a time learns that the clock was set from the two batches around the step, so they stay even if covered. */
static void keep_clock_steps(struct manifests *s, size_t oldest)
{
	struct manifest *previous = NULL;

	for (size_t i = oldest; i < s->count; i++) {
		struct manifest *m = &s->all[i];

		if (m->kind != MANIFEST_LOGS)
			continue;
		if (previous != NULL && (m->at_ms < previous->at_ms || m->step_ms != 0))
			previous->is_expired = m->is_expired = false;
		previous = m;
	}
}

/* The base lacks a batch. If that was only unreadable, a later check may find it intact. */
static void keep_overlapping_logs(struct manifests *s, const struct manifest *base)
{
	for (struct manifest *m = s->all; m < s->all + s->count; m++)
		if (m->kind == MANIFEST_LOGS && manifest_is_related(m, base) && s->contains(m->to, base->from) &&
		    s->contains(base->to, m->from))
			m->is_expired = false;
}

static void keep_long_term(struct manifests *s, struct manifest *base)
{
	base->is_expired = false;
#ifdef RETENTION_BREAK_LONG_TERM /* the simulator's self-test must notice */
	return;
#endif
	if (s->contains == NULL)
		return;
	if (base->first == NULL) {
		keep_overlapping_logs(s, base);
		return;
	}
	for (struct manifest *m = base->first, *end = manifests_own_logs_end(s, base); m != NULL && m != end->next; m = m->next)
		m->is_expired = false;
}

void manifests_expire(struct manifests *s, int64_t cutoff_ms, int64_t now_ms)
{
	const struct manifest *owner = manifests_newest(s, MANIFEST_OWNER), *batch = manifests_newest(s, MANIFEST_LOGS);
	const struct manifest *written = manifests_last_write(s), *base = manifests_newest(s, MANIFEST_BASE);
	size_t old_count = count_old(s, cutoff_ms, now_ms), oldest = find_oldest(s, old_count);

	for (size_t i = 0; i < s->count; i++) {
		struct manifest *m = &s->all[i];
		bool is_useless = m->is_covered || (m->finding == FINDING_BROKEN && i < old_count && i != oldest);

		m->is_expired = (i < oldest || is_useless) && m->kind != MANIFEST_DATA && m != owner && m != batch &&
		                m != written && m != base;
	}
	for (size_t i = oldest; i < s->count; i++)
		for (struct manifest *m = s->all[i].first; m != NULL; m = m->next)
			m->is_expired = false;
	keep_clock_steps(s, oldest);
	if (s->contains == NULL)
		thin_out(s, oldest, now_ms);
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].is_weekly || s->all[i].is_monthly || s->all[i].is_in_point)
			keep_long_term(s, &s->all[i]);
	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *subject;

		if (s->all[i].kind != MANIFEST_CHECK)
			continue;
		subject = manifests_subject(s, &s->all[i]);
		s->all[i].is_expired = subject == NULL || subject->is_expired;
	}
}

/* Without any base, the files may be those of one whose manifest was lost. */
void manifests_expire_data(const struct manifests *s, struct manifests *files)
{
	bool has_base = manifests_newest(s, MANIFEST_BASE) != NULL;

	for (size_t i = 0; i < files->count; i++) {
		struct manifest *m = &files->all[i];

		m->is_expired = m->kind == MANIFEST_DATA && has_base;
		for (size_t k = 0; m->is_expired && k < s->count; k++)
			m->is_expired = !manifest_has_id(m, s->all[k].data) && !manifest_has_id(m, s->all[k].extra);
	}
}
