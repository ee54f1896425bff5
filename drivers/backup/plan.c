#include "drivers/backup/plan.h"

#include "core/base/clock.h"
#include "core/base/object.h"

#include <string.h>

static const struct manifest *batch_with(const struct manifests *s, const struct manifest *m, const char *position)
{
	while (m != NULL && !s->contains(m->to, position))
		m = m->next;
	return m;
}

/* After the newest batch of a history the database was idle. After any other chain there is a gap. */
static bool plan_time(const struct manifests *s, int64_t time_ms, struct restore_plan *p)
{
	const struct manifest *base = p->base;
	bool is_in_range = base->last == manifests_newest_batch(s, base->history);

	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].is_usable && s->all[i].last == base->last && time_ms <= manifest_end_ms(&s->all[i]))
			is_in_range = true;
	if (time_ms < base->at_ms || !is_in_range)
		return false;
	while (p->last->at_ms < time_ms && p->last->next != NULL)
		p->last = p->last->next;
	p->time_ms = p->reached_ms = time_ms;
	return true;
}

static bool plan_from(const struct manifests *s, const struct manifest *base, const json_t *target, struct restore_plan *p)
{
	const char *position = json_string_value(json_object_get(target, "position"));

	*p = (struct restore_plan){.base = base, .last = batch_with(s, base->first, base->to), .reached_ms = base->at_ms};
	if (json_object_get(target, "backup") != NULL) {
		p->position = base->to;
		return strcmp(base->name, object_text(target, "backup")) == 0;
	}
	if (json_object_get(target, "time") != NULL)
		return plan_time(s, object_number(target, "time"), p);
	if (position == NULL) {
		p->last = base->last;
		p->reached_ms = manifest_end_ms(base);
		return json_object_get(target, "final") == NULL ||
		       (base->last == manifests_newest_batch(s, base->history) && base->last->is_final);
	}
	p->position = position;
	p->last = batch_with(s, p->last, position);
	if (p->last == NULL || s->contains(base->to, position))
		return false;
	p->reached_ms = p->last->at_ms;
	return true;
}

json_t *manifests_origin(const struct manifests *s)
{
	const struct manifest *batch = manifests_newest(s, MANIFEST_LOGS);

	if (batch == NULL)
		return NULL;
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].is_usable && manifest_is_related(&s->all[i], batch))
			return NULL;
	return json_loads(batch->origin, 0, NULL);
}

int manifests_plan(const struct manifests *s, const json_t *target, struct restore_plan *ret, struct err *e)
{
	bool has_history = json_object_get(target, "history") != NULL;
	int64_t history = object_number(target, "history");
	const struct manifest *newest = NULL;
	char time[32];

	for (size_t i = s->count; i-- > 0;) {
		const struct manifest *base = &s->all[i];

		if (!base->is_usable || (has_history && base->history != history))
			continue;
		if (base->is_abandoned && json_object_get(target, "backup") == NULL)
			continue;
		/* A position means something else in an older history. */
		if (newest != NULL && json_object_get(target, "position") != NULL && !manifest_is_related(base, newest))
			continue;
		if (plan_from(s, base, target, ret))
			return ERR_OK;
		if (newest == NULL)
			newest = base;
	}
	if (json_object_get(target, "final") != NULL && newest != NULL)
		return err_set(e, ERR_REFUSED,
		               "the repository has the replaced data only up to %s: restore to that time with --time; later "
		               "commits are only in the data that was set aside",
		               clock_format_wall(manifest_end_ms(newest), time));
	if (json_object_get(target, "final") != NULL)
		return err_set(e, ERR_REFUSED,
		               "the repository has no backup of the replaced data: use the data that was set aside");
	if (json_object_get(target, "backup") != NULL)
		return err_set(e, ERR_NOTFOUND, "there is no backup \"%s\": see `backup list`", object_text(target, "backup"));
	if (json_object_get(target, "position") != NULL)
		return err_set(e, ERR_REFUSED, "position \"%s\" is invalid or outside the restorable range",
		               object_text(target, "position"));
	if (json_object_get(target, "time") != NULL)
		return err_set(e, ERR_REFUSED, "%s is outside the restorable range: see `backup list`",
		               clock_format_wall(object_number(target, "time"), time));
	return err_set(e, ERR_NOTFOUND, "the repository has no complete backup to restore");
}
