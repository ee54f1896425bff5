#include "drivers/backup/contents/summary.h"

#include <string.h>

#define SUMMARY_MAX 100

/* The store's summary has no ranges, which leaves room for more backups. */
static size_t limit_of(const struct manifests *s)
{
	return s->contains != NULL ? SUMMARY_MAX : 2 * SUMMARY_MAX;
}

/* Returns the list, which drops its oldest element when it is full. */
static void *append_bounded(size_t limit, void *list, size_t *count, const void *element, size_t size)
{
	char *bytes = list;

	if (*count == limit)
		memmove(bytes, bytes + size, (*count - 1) * size);
	else
		bytes = mem_resize(bytes, ++*count * size);
	memcpy(bytes + (*count - 1) * size, element, size);
	return bytes;
}

static bool is_ordinary(const struct manifest *m)
{
	return m->is_usable && !m->is_weekly && !m->is_monthly && !m->is_in_point;
}

/* A long-term backup whose later logs are gone. It is restored by its name. */
static bool stands_alone(const struct manifests *s, const struct manifest *base)
{
	return !is_ordinary(base) && base->last == manifests_own_logs_end(s, base) && !base->last->is_final &&
	       base->last != manifests_newest_batch(s, base->history);
}

static void add_base(const struct manifests *s, const struct manifest *m, struct backup_summary *summary)
{
	struct backup_entry entry = {.at_ms = m->at_ms,
	                             .history = m->history,
	                             .bytes = m->bytes,
	                             .added_bytes = m->added_bytes,
	                             .version = m->version,
	                             .is_checked = manifest_is_checked(m),
	                             .is_abandoned = m->is_abandoned,
	                             .is_weekly = m->is_weekly,
	                             .is_monthly = m->is_monthly};

	STR_COPY(entry.name, m->name);
	if (m->is_usable) {
		summary->backups = append_bounded(SIZE_MAX, summary->backups, &summary->backup_count, &entry, sizeof entry);
	} else {
		STR_COPY(entry.fault, manifest_fault(m));
		summary->refuted = append_bounded(limit_of(s), summary->refuted, &summary->refuted_count, &entry, sizeof entry);
	}
}

static void add_pin(const struct manifest *base, struct backup_summary *summary)
{
	struct backup_pin pin = {.at_ms = base->at_ms, .groups = json_loads(base->groups, 0, NULL)};

	STR_COPY(pin.point.name, base->point);
	STR_COPY(pin.point.id, base->point_id);
	STR_COPY(pin.backup, base->name);
	summary->pins = append_bounded(SIZE_MAX, summary->pins, &summary->pin_count, &pin, sizeof pin);
}

/* As in struct backup_range. */
static int64_t find_salvaged_ms(const struct manifest *base)
{
	int64_t shipped_ms = base->at_ms;

	if (!base->last->is_salvaged)
		return 0;
	for (const struct manifest *m = base->first; m != NULL; m = m->next)
		if (!m->is_salvaged && m->at_ms > shipped_ms)
			shipped_ms = m->at_ms;
	return shipped_ms;
}

/* A base joins the range of the previous one, which takes over its stamps only where they agree with the order. */
static void add_range(const struct manifests *s, const struct manifest *previous, const struct manifest *base,
                      struct backup_summary *summary)
{
	struct backup_range range = {.history = base->history, .from_ms = base->at_ms, .to_ms = manifest_end_ms(base)};

	if (previous == NULL || previous->last != base->last ||
	    (previous->barred_ms != 0 && previous->barred_ms < base->at_ms) || previous->finding == FINDING_LIMITED ||
	    range.to_ms < summary->ranges[summary->range_count - 1].from_ms)
		summary->ranges = append_bounded(limit_of(s), summary->ranges, &summary->range_count, &range, sizeof range);
	else
		summary->ranges[summary->range_count - 1].to_ms = range.to_ms;
	summary->ranges[summary->range_count - 1].salvaged_ms = find_salvaged_ms(base);
}

struct backup_summary *manifests_summary(const struct manifests *s, int64_t history)
{
	const struct manifest *previous = NULL, *newest = manifests_newest_batch(s, history);
	struct backup_summary *summary = mem_alloc(sizeof *summary);
	size_t ordinary = 0;

	for (size_t i = 0; i < s->count; i++)
		ordinary += is_ordinary(&s->all[i]);
	summary->needs_base = true;
	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		summary->is_damaged |= manifests_await_base(s, m);
		if (m->kind == MANIFEST_BASE && (!is_ordinary(m) || ordinary-- <= limit_of(s)))
			add_base(s, m, summary);
		if (m->is_in_point)
			add_pin(m, summary);
		if (!m->is_usable || m->is_abandoned || (m->last != NULL && stands_alone(s, m)))
			continue;
		if (m->last == newest)
			summary->needs_base = m->finding == FINDING_LIMITED || m->barred_ms != 0;
		if (m->last != NULL)
			add_range(s, previous, m, summary);
		previous = m;
	}
	return summary;
}
