#include "drivers/backup/retention.h"

#include <string.h>

#define STORE_RECENT 10 /* backups that are not thinned out */
#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)

/* The store can have a backup for every round. Older ones are kept one per hour for a day, and then one per day. */
static void thin_out(struct manifests *s, size_t oldest)
{
	const struct manifest *newest = manifests_newest(s, MANIFEST_BASE), *later = NULL;
	size_t seen = 0;

	for (size_t i = s->count; i-- > oldest + 1;) {
		struct manifest *m = &s->all[i];
		int64_t period_ms;

		if (m->kind != MANIFEST_BASE)
			continue;
		period_ms = newest->at_ms - m->at_ms < DAY_MS ? HOUR_MS : DAY_MS;
		if (++seen > STORE_RECENT && later != NULL && later->term == m->term &&
		    later->at_ms / period_ms == m->at_ms / period_ms)
			m->is_expired = true;
		later = m;
	}
}

void manifests_expire(struct manifests *s, int64_t cutoff_ms)
{
	const struct manifest *owner = manifests_newest(s, MANIFEST_OWNER), *batch = manifests_newest(s, MANIFEST_LOGS);
	const struct manifest *written = manifests_last_write(s);
	size_t oldest = 0; /* the newest usable base before the cutoff */

	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].is_usable && !s->all[i].is_abandoned && s->all[i].at_ms <= cutoff_ms)
			oldest = i;
	for (size_t i = 0; i < s->count; i++) {
		struct manifest *m = &s->all[i];

		m->is_expired =
		        (i < oldest || m->is_covered) && m->kind != MANIFEST_DATA && m != owner && m != batch && m != written;
	}
	for (size_t i = oldest; i < s->count; i++)
		for (struct manifest *m = s->all[i].first; m != NULL; m = m->next)
			m->is_expired = false;
	if (s->contains == NULL)
		thin_out(s, oldest);
}

/* restic 0.14 reports only the beginning of a new snapshot's id. */
static bool has_id(const struct manifest *m, const char *id)
{
	return id[0] != '\0' && strncmp(m->id, id, strlen(id)) == 0;
}

void manifests_expire_data(const struct manifests *s, struct manifests *files)
{
	for (size_t i = 0; i < files->count; i++) {
		struct manifest *m = &files->all[i];

		m->is_expired = m->kind == MANIFEST_DATA;
		for (size_t k = 0; m->is_expired && k < s->count; k++)
			m->is_expired = !has_id(m, s->all[k].data) && !has_id(m, s->all[k].extra);
	}
}
