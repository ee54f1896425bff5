#include "drivers/backup/manifest.h"

#include "core/base/clock.h"
#include "core/base/object.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FORMAT       1
#define SUMMARY_MAX  100
#define STORE_RECENT 10 /* backups that are not thinned out */
#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)

static const char *const kinds[MANIFEST_KINDS] = {"owner", "logs", "data", "base"};

int64_t manifest_id_number(const char *id)
{
	char head[9];

	snprintf(head, sizeof head, "%.8s", id);
	return strtoll(head, NULL, 16);
}

static void replace(char *text, char from, char to)
{
	while ((text = strchr(text, from)) != NULL)
		*text++ = to;
}

/* A tag cannot contain a comma. */
static void add_text(struct buf *out, const char *key, const char *value)
{
	size_t start = out->len + 1;

	if (value == NULL)
		return;
	buf_printf(out, ",%s=%s", key, value);
	replace(out->data + start, ',', ';');
}

void manifest_format(const struct manifest *m, struct buf *out)
{
	buf_printf(out, "mha=%s,format=%d,term=%" PRId64 ",serial=%" PRId64, kinds[m->kind], FORMAT, m->term, m->serial);
	buf_printf(out, ",history=%" PRId64 ",epoch=%" PRId64 ",at=%" PRId64, m->history, m->epoch, m->at_ms);
	if (m->is_final)
		buf_puts(out, ",final=1");
	if (m->kind == MANIFEST_BASE)
		buf_printf(out, ",bytes=%" PRId64 ",added=%" PRId64, m->bytes, m->added_bytes);
	add_text(out, "name", m->name);
	add_text(out, "ticket", m->ticket);
	add_text(out, "cluster", m->cluster);
	add_text(out, "engine", m->engine);
	add_text(out, "origin", m->origin);
	add_text(out, "from", m->from);
	add_text(out, "to", m->to);
	add_text(out, "data", m->data);
	add_text(out, "extra", m->extra);
}

static const char *tag(const struct manifest *m, const char *prefix)
{
	for (size_t at = 0; at < m->texts.len; at += strlen(m->texts.data + at) + 1)
		if (strncmp(m->texts.data + at, prefix, strlen(prefix)) == 0)
			return m->texts.data + at + strlen(prefix);
	return "";
}

static int add_snapshot(struct manifests *s, const json_t *snapshot, struct err *e)
{
	const json_t *tags = json_object_get(snapshot, "tags");
	struct manifest m = {0};

	s->id_sum += manifest_id_number(object_text(snapshot, "id"));
	buf_printf(&m.texts, "id=%s", object_text(snapshot, "id"));
	for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++)
		buf_printf(&m.texts, "\n%s", json_string_value(json_array_get(tags, i)));
	replace(m.texts.data, ';', ',');
	replace(m.texts.data, '\n', '\0');
	while (m.kind < MANIFEST_KINDS && strcmp(tag(&m, "mha="), kinds[m.kind]) != 0)
		m.kind++;
	if (tag(&m, "mha=")[0] != '\0' && strtol(tag(&m, "format="), NULL, 10) > FORMAT) {
		buf_done(&m.texts);
		return err_set(e, ERR_REFUSED, "a newer version of mha4rdb has written to the repository: upgrade this node");
	}
	if (m.kind == MANIFEST_KINDS) {
		buf_done(&m.texts);
		return ERR_OK;
	}
	m.term = strtoll(tag(&m, "term="), NULL, 10);
	m.serial = strtoll(tag(&m, "serial="), NULL, 10);
	m.history = strtoll(tag(&m, "history="), NULL, 10);
	m.epoch = strtoll(tag(&m, "epoch="), NULL, 10);
	m.at_ms = strtoll(tag(&m, "at="), NULL, 10);
	m.bytes = strtoll(tag(&m, "bytes="), NULL, 10);
	m.added_bytes = strtoll(tag(&m, "added="), NULL, 10);
	m.is_final = tag(&m, "final=")[0] == '1';
	m.ticket = tag(&m, "ticket=");
	m.data = tag(&m, "data=");
	m.extra = tag(&m, "extra=");
	m.id = tag(&m, "id=");
	m.name = tag(&m, "name=");
	m.cluster = tag(&m, "cluster=");
	m.engine = tag(&m, "engine=");
	m.origin = tag(&m, "origin=");
	m.from = tag(&m, "from=");
	m.to = tag(&m, "to=");
	if (s->count % 1024 == 0)
		s->all = mem_resize(s->all, (s->count + 1024) * sizeof m);
	s->all[s->count++] = m;
	return ERR_OK;
}

/* A deposed primary may complete an upload with the serial that its successor uses too. */
static int compare(const void *left, const void *right)
{
	const struct manifest *a = left, *b = right;

	if (a->term != b->term)
		return (a->term > b->term) - (a->term < b->term);
	if (a->serial != b->serial)
		return (a->serial > b->serial) - (a->serial < b->serial);
	if (a->epoch != b->epoch)
		return (a->epoch > b->epoch) - (a->epoch < b->epoch);
	return (a->at_ms > b->at_ms) - (a->at_ms < b->at_ms);
}

static bool is_related(const struct manifest *a, const struct manifest *b)
{
	return a->term == b->term && a->history == b->history;
}

/* Going backwards skips the batches of a former primary that its successor did not continue. The writer of a batch has not seen
 * another one with the same serial, so it does not continue that. */
static void link_chain(const struct manifests *s, size_t last)
{
	struct manifest *head = &s->all[last];

	head->last = head;
	for (size_t i = last; i-- > 0;) {
		struct manifest *m = &s->all[i];

		if (m->kind != MANIFEST_LOGS || m->last != NULL || !is_related(m, head) || m->serial == head->serial ||
		    !s->contains(m->to, head->from) || !s->contains(head->to, m->to))
			continue;
		m->last = head->last;
		m->is_covered = s->contains(m->from, head->from);
		if (m->is_covered)
			continue;
		m->next = head;
		head = m;
	}
}

/* A base is usable if one chain spans the time in which it was copied. Of several, the one that ends last has outlived the
 * others. */
static bool attach_logs(const struct manifests *s, struct manifest *base)
{
	const struct manifest *tried = NULL;

	for (size_t i = s->count; i-- > 0;) {
		struct manifest *first = &s->all[i], *m = first;

		if (m->kind != MANIFEST_LOGS || m->is_covered || m->last == tried ||
		    (base->last != NULL && m->last <= base->last) || !is_related(m, base) || !s->contains(base->from, m->from))
			continue;
		tried = m->last;
		while (m != NULL && !s->contains(m->to, base->to))
			m = m->next;
		if (m != NULL) {
			base->first = first;
			base->last = first->last;
		}
	}
	return base->first != NULL;
}

/* The logs of an earlier base went on after those of an abandoned one had ended. */
static void mark_abandoned(const struct manifests *s)
{
	const struct manifest *end = NULL;

	for (size_t i = 0; i < s->count; i++) {
		struct manifest *m = &s->all[i];

		if (!m->is_usable || m->last == NULL)
			continue;
		m->is_abandoned = end != NULL && is_related(m, end) && m->last < end;
		if (!m->is_abandoned)
			end = m->last;
	}
}

static void link_all(struct manifests *s)
{
	if (s->count > 0)
		qsort(s->all, s->count, sizeof *s->all, compare);
	for (size_t i = s->count; s->contains != NULL && i-- > 0;)
		if (s->all[i].kind == MANIFEST_LOGS && s->all[i].last == NULL)
			link_chain(s, i);
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_BASE)
			s->all[i].is_usable = s->contains == NULL || attach_logs(s, &s->all[i]);
	mark_abandoned(s);
}

/* One snapshot at a time: a month of logs would take hundreds of megabytes as a single JSON value. Warnings may come first. */
int manifests_parse(struct manifests *s, const char *text, struct err *e)
{
	const char *at = strstr(text, "[{"), *end = text + strlen(text);

	manifests_done(s);
	if (at == NULL && strstr(text, "[]") == NULL && strstr(text, "null") == NULL)
		return err_set(e, ERR_PROTOCOL, "restic did not list the snapshots: %.200s", text);
	while (at != NULL && *at != ']') {
		json_t *snapshot = NULL;
		json_error_t error;
		int rc;

		if (at < end)
			snapshot = json_loadb(at + 1, (size_t)(end - at - 1), JSON_DISABLE_EOF_CHECK, &error);
		if (snapshot == NULL)
			return err_set(e, ERR_PROTOCOL, "restic's list of snapshots is incomplete");
		rc = add_snapshot(s, snapshot, e);
		json_decref(snapshot);
		if (rc != ERR_OK)
			return rc;
		at += 1 + error.position;
	}
	link_all(s);
	return ERR_OK;
}

void manifests_done(struct manifests *s)
{
	for (size_t i = 0; i < s->count; i++)
		buf_done(&s->all[i].texts);
	free(s->all);
	s->all = NULL;
	s->count = 0;
	s->id_sum = 0;
}

const struct manifest *manifests_newest(const struct manifests *s, enum manifest_kind kind)
{
	for (size_t i = s->count; i-- > 0;)
		if (s->all[i].kind == kind)
			return &s->all[i];
	return NULL;
}

const struct manifest *manifests_last_write(const struct manifests *s)
{
	for (size_t i = s->count; i-- > 0;)
		if (s->all[i].ticket[0] != '\0')
			return &s->all[i];
	return NULL;
}

static bool has_text(const json_t *array, const char *text)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (json_is_string(json_array_get(array, i)) && strcmp(json_string_value(json_array_get(array, i)), text) == 0)
			return true;
	return false;
}

/* Two copies that write at the same moment use the same serial, and both stop. */
bool manifests_are_foreign(const struct manifests *s, const json_t *tickets)
{
	const struct manifest *last = manifests_last_write(s);

	for (size_t i = 0; last != NULL && i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if (m->term == last->term && m->serial == last->serial && m->epoch == last->epoch && m->ticket[0] != '\0' &&
		    !has_text(tickets, m->ticket))
			return true;
	}
	return false;
}

/* An idle database stores no logs, so a base can be newer than the last batch. */
static int64_t end_ms(const struct manifest *base)
{
	if (base->last != NULL && base->last->at_ms > base->at_ms)
		return base->last->at_ms;
	return base->at_ms;
}

static const struct manifest *newest_batch(const struct manifests *s, int64_t history)
{
	for (size_t i = s->count; i-- > 0;)
		if (s->all[i].kind == MANIFEST_LOGS && s->all[i].history == history)
			return &s->all[i];
	return NULL;
}

/* The store's summary has no ranges, which leaves room for more backups. */
static void append_bounded(const struct manifests *s, json_t *array, json_t *value)
{
	json_array_append_new(array, value);
	if (json_array_size(array) > (s->contains != NULL ? SUMMARY_MAX : 2 * SUMMARY_MAX))
		json_array_remove(array, 0);
}

json_t *manifests_summary(const struct manifests *s, int64_t history)
{
	const struct manifest *chain = NULL, *newest = newest_batch(s, history);
	json_t *backups = json_array(), *ranges = json_array(), *range = NULL;
	bool needs_base = true;

	for (size_t i = 0; i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if (!m->is_usable)
			continue;
		append_bounded(s, backups,
		               json_pack("{ss sI sI sI sI so*}", "name", m->name, "at", (json_int_t)m->at_ms, "history",
		                         (json_int_t)m->history, "bytes", (json_int_t)m->bytes, "added_bytes",
		                         (json_int_t)m->added_bytes, "abandoned", m->is_abandoned ? json_true() : NULL));
		if (m->is_abandoned)
			continue;
		if (m->last == newest)
			needs_base = false;
		if (m->last != chain) {
			chain = m->last;
			range = json_pack("{sI sI}", "history", (json_int_t)m->history, "from", (json_int_t)m->at_ms);
			append_bounded(s, ranges, range);
		}
		if (range != NULL)
			json_object_set_new(range, "to", json_integer(end_ms(m)));
	}
	return json_pack("{so so sb}", "backups", backups, "ranges", ranges, "needs_base", needs_base);
}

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
	bool is_in_range = base->last == newest_batch(s, base->history);

	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].is_usable && s->all[i].last == base->last && time_ms <= end_ms(&s->all[i]))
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
		p->reached_ms = end_ms(base);
		return json_object_get(target, "final") == NULL ||
		       (base->last == newest_batch(s, base->history) && base->last->is_final);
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
		if (s->all[i].is_usable && is_related(&s->all[i], batch))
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
		if (newest != NULL && json_object_get(target, "position") != NULL && !is_related(base, newest))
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
		               clock_format_wall(end_ms(newest), time));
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
