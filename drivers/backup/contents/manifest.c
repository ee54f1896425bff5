#include "drivers/backup/contents/manifest.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/crossing.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static const char *const kinds[MANIFEST_KINDS] = {"owner", "logs", "data", "base", "check"};
static const char *const findings[FINDING_COUNT] = {"",        "proven",   "verified",   "broken",
                                                    "limited", "readable", "unreadable", "released"};

int64_t manifest_id_number(const char *id)
{
	char head[9];

	snprintf(head, sizeof head, "%.8s", id);
	return strtoll(head, NULL, 16);
}

bool manifest_has_id(const struct manifest *m, const char *id)
{
	return id[0] != '\0' && strncmp(m->id, id, strlen(id)) == 0;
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
	buf_printf(out, "mha=%s,format=%" PRId64, kinds[m->kind], MAX(m->format, 1));
	buf_printf(out, ",term=%" PRId64 ",serial=%" PRId64, m->term, m->serial);
	buf_printf(out, ",history=%" PRId64 ",epoch=%" PRId64 ",at=%" PRId64, m->history, m->epoch, m->at_ms);
	if (m->boot_ms != 0)
		buf_printf(out, ",boot=%" PRId64, m->boot_ms);
	if (m->step_ms != 0)
		buf_printf(out, ",step=%" PRId64 ",before_step=%" PRId64, m->step_ms, m->before_step_ms);
	if (m->is_final)
		buf_puts(out, ",final=1");
	if (m->is_salvaged)
		buf_puts(out, ",salvaged=1");
	if (m->was_read)
		buf_puts(out, ",read=1");
	if (m->is_pinned)
		buf_puts(out, ",pinned=1");
	if (m->kind == MANIFEST_CHECK)
		add_text(out, "finding", findings[m->finding]);
	if (m->kind == MANIFEST_BASE)
		buf_printf(out, ",bytes=%" PRId64 ",added=%" PRId64, m->bytes, m->added_bytes);
	if (m->kind == MANIFEST_LOGS)
		buf_printf(out, ",bytes=%" PRId64, m->bytes);
	if (m->day != 0)
		buf_printf(out, ",day=%" PRId64, m->day);
	if (m->weeks != 0 || m->months != 0)
		buf_printf(out, ",weeks=%" PRId64 ",months=%" PRId64, m->weeks, m->months);
	if (m->version != 0)
		buf_printf(out, ",version=%u", m->version);
	if (m->barrier_ms != 0)
		buf_printf(out, ",barrier_at=%" PRId64, m->barrier_ms);
	if (m->setup != NULL && m->setup[0] != '\0')
		add_text(out, "setup", m->setup);
	if (m->point != NULL && m->point[0] != '\0') {
		add_text(out, "point", m->point);
		add_text(out, "point_id", m->point_id);
		add_text(out, "groups", m->groups);
	}
	add_text(out, "barrier", m->barrier);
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
		if (m->texts.data[at] == prefix[0] && strncmp(m->texts.data + at, prefix, strlen(prefix)) == 0)
			return m->texts.data + at + strlen(prefix);
	return "";
}

/* texts is taken. */
static int add_manifest(struct manifests *s, struct buf texts, struct err *e)
{
	struct manifest m = {.texts = texts};

	while (m.kind < MANIFEST_KINDS && strcmp(tag(&m, "mha="), kinds[m.kind]) != 0)
		m.kind++;
	m.format = strtoll(tag(&m, "format="), NULL, 10);
	if (tag(&m, "mha=")[0] != '\0' && m.format > MANIFEST_POINT_FORMAT) {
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
	m.boot_ms = strtoll(tag(&m, "boot="), NULL, 10);
	m.step_ms = strtoll(tag(&m, "step="), NULL, 10);
	m.before_step_ms = strtoll(tag(&m, "before_step="), NULL, 10);
	m.bytes = strtoll(tag(&m, "bytes="), NULL, 10);
	m.added_bytes = strtoll(tag(&m, "added="), NULL, 10);
	m.day = strtoll(tag(&m, "day="), NULL, 10);
	m.weeks = strtoll(tag(&m, "weeks="), NULL, 10);
	m.months = strtoll(tag(&m, "months="), NULL, 10);
	m.version = (unsigned)strtoul(tag(&m, "version="), NULL, 10);
	m.is_final = tag(&m, "final=")[0] == '1';
	m.is_salvaged = tag(&m, "salvaged=")[0] == '1';
	m.was_read = tag(&m, "read=")[0] == '1';
	m.has_sound_pages = m.was_read && s->contains == NULL; /* the store checks its dump before it is stored */
	m.is_pinned = tag(&m, "pinned=")[0] == '1';
	for (enum finding f = FINDING_NONE; f < FINDING_COUNT; f++)
		if (strcmp(tag(&m, "finding="), findings[f]) == 0)
			m.finding = f;
	m.barrier_ms = strtoll(tag(&m, "barrier_at="), NULL, 10);
	m.barrier = tag(&m, "barrier=");
	m.setup = tag(&m, "setup=");
	m.ticket = tag(&m, "ticket=");
	m.data = tag(&m, "data=");
	m.extra = tag(&m, "extra=");
	m.id = tag(&m, "id=");
	m.tree = tag(&m, "tree=");
	m.name = tag(&m, "name=");
	m.cluster = tag(&m, "cluster=");
	m.engine = tag(&m, "engine=");
	m.origin = tag(&m, "origin=");
	m.from = tag(&m, "from=");
	m.to = tag(&m, "to=");
	m.point = tag(&m, "point=");
	m.point_id = tag(&m, "point_id=");
	m.groups = tag(&m, "groups=");
	m.is_in_point = m.kind == MANIFEST_BASE && m.point_id[0] != '\0';
	if (s->count % 1024 == 0)
		s->all = mem_resize(s->all, (s->count + 1024) * sizeof m);
	s->all[s->count++] = m;
	return ERR_OK;
}

static int add_snapshot(struct manifests *s, const json_t *snapshot, struct err *e)
{
	const json_t *tags = json_object_get(snapshot, "tags");
	struct buf texts = {0};

	s->id_sum += manifest_id_number(object_text(snapshot, "id"));
	buf_printf(&texts, "id=%s\ntree=%s", object_text(snapshot, "id"), object_text(snapshot, "tree"));
	for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++)
		buf_printf(&texts, "\n%s", json_string_value(json_array_get(tags, i)));
	replace(texts.data, ';', ',');
	replace(texts.data, '\n', '\0');
	return add_manifest(s, texts, e);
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

bool manifest_is_related(const struct manifest *a, const struct manifest *b)
{
	return a->term == b->term && a->history == b->history;
}

void manifest_note_step(struct manifest *batch, int64_t at_ms, int64_t boot_ms)
{
	bool has_rebooted = batch->at_ms - batch->boot_ms < at_ms - boot_ms;

	if (boot_ms == 0 || has_rebooted || llabs(batch->boot_ms - boot_ms) <= CROSSING_JITTER_MS)
		return;
	batch->step_ms = batch->boot_ms - boot_ms;
	batch->before_step_ms = at_ms;
}

bool manifest_has_steady_clock(const struct manifest *previous, const struct manifest *next)
{
	return previous->boot_ms != 0 && llabs(next->boot_ms - next->step_ms - previous->boot_ms) <= CROSSING_JITTER_MS;
}

/* Going backwards skips the batches of a former primary that its successor did not continue. The writer of a batch has not seen
 * another one with the same serial, so it does not continue that. */
static void link_chain(const struct manifests *s, size_t last)
{
	struct manifest *head = &s->all[last];

	head->last = head;
	for (size_t i = last; i-- > 0;) {
		struct manifest *m = &s->all[i];

		if (m->kind != MANIFEST_LOGS || m->damage != NULL || m->last != NULL || !manifest_is_related(m, head) ||
		    m->serial == head->serial || !s->contains(m->to, head->from) || !s->contains(head->to, m->to))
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

		if (m->kind != MANIFEST_LOGS || m->damage != NULL || m->is_covered || m->last == tried ||
		    (base->last != NULL && m->last <= base->last) || !manifest_is_related(m, base) ||
		    !s->contains(base->from, m->from))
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
		m->is_abandoned = end != NULL && manifest_is_related(m, end) && m->last < end;
		if (!m->is_abandoned)
			end = m->last;
	}
}

struct manifest *manifests_subject(const struct manifests *s, const struct manifest *check)
{
	for (size_t i = 0; i < s->count; i++) {
		struct manifest *m = &s->all[i];

		if ((m->kind == MANIFEST_BASE && strcmp(m->data, check->name) == 0) ||
		    (m->kind == MANIFEST_LOGS && manifest_has_id(m, check->name)))
			return m;
	}
	return NULL;
}

static void apply_check(const struct manifests *s, const struct manifest *check)
{
	struct manifest *m = manifests_subject(s, check);

	if (m == NULL || check->finding == FINDING_NONE)
		return;
	if (check->finding == FINDING_RELEASED) {
		m->is_in_point = false;
		return;
	}
#ifdef MANIFEST_BREAK_FINDINGS /* the simulator's self-test must notice */
	if (m->kind == MANIFEST_LOGS)
		return;
#endif
	m->was_read = check->finding != FINDING_UNREADABLE;
	m->damage = m->was_read ? NULL : check;
	if (!m->was_read || check->finding == FINDING_READABLE)
		return;
	if (check->finding != FINDING_LIMITED)
		m->has_sound_pages = check->finding != FINDING_BROKEN;
	if (check->finding == FINDING_VERIFIED && m->finding != FINDING_NONE) /* a recovery has found out more */
		return;
	m->finding = check->finding;
	m->limit_ms = check->at_ms;
}

/* A restore may still try such logs: until the next base, nothing else has their commits. */
static int64_t find_barrier(const struct manifests *s, const struct manifest *base)
{
	int64_t good_ms = base->at_ms;

	for (const struct manifest *m = base->first; m != NULL; m = m->next) {
		bool has_other_setup = base->setup[0] != '\0' && m->setup[0] != '\0' && strcmp(base->setup, m->setup) != 0;

		if ((has_other_setup && !s->contains(base->from, m->to)) ||
		    (m->barrier[0] != '\0' && !s->contains(base->from, m->barrier)))
			return MAX(good_ms, MIN(m->barrier_ms, m->at_ms));
		good_ms = MAX(base->at_ms, m->at_ms);
	}
	return 0;
}

/* An audit stores a damaged manifest again before it removes the original. Findings apply to the first of the two, so the
 * second counts as a check that has found nothing, and expires with the first. */
static void demote_duplicate(const struct manifests *s, struct manifest *base)
{
	if (base->data[0] == '\0' || manifests_subject(s, &(struct manifest){.name = base->data}) == base)
		return;
	base->kind = MANIFEST_CHECK;
	base->name = base->data;
	base->data = base->extra = "";
	base->is_in_point = false;
}

static void link_all(struct manifests *s)
{
	if (s->count > 0)
		qsort(s->all, s->count, sizeof *s->all, compare);
	for (size_t i = 1; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_BASE && compare(&s->all[i - 1], &s->all[i]) == 0)
			demote_duplicate(s, &s->all[i]);
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == MANIFEST_CHECK)
			apply_check(s, &s->all[i]);
	for (size_t i = s->count; s->contains != NULL && i-- > 0;)
		if (s->all[i].kind == MANIFEST_LOGS && s->all[i].damage == NULL && s->all[i].last == NULL)
			link_chain(s, i);
	for (size_t i = 0; i < s->count; i++) {
		struct manifest *m = &s->all[i];

		if (m->kind == MANIFEST_BASE && (s->contains == NULL || attach_logs(s, m)))
			m->is_usable = m->damage == NULL && m->finding != FINDING_BROKEN;
		if (s->contains != NULL)
			m->barred_ms = find_barrier(s, m);
	}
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
		json_auto_t *snapshot = NULL;
		json_error_t error;

		if (at < end)
			snapshot = json_loadb(at + 1, (size_t)(end - at - 1), JSON_DISABLE_EOF_CHECK, &error);
		if (snapshot == NULL)
			return err_set(e, ERR_PROTOCOL, "restic's list of snapshots is incomplete");
		TRY(add_snapshot(s, snapshot, e));
		at += 1 + error.position;
	}
	link_all(s);
	return ERR_OK;
}

/* Every manifest is read again from its tags, which clears what was derived from the others. */
int manifests_add(struct manifests *s, const struct manifest *m, const char *id, struct err *e)
{
	AUTO(free_local) struct manifest *old = s->all;
	size_t count = s->count;
	struct buf texts = {0};

	buf_printf(&texts, "id=%s,", id);
	manifest_format(m, &texts);
	replace(texts.data, ',', '\n');
	replace(texts.data, ';', ',');
	replace(texts.data, '\n', '\0');
	s->id_sum += manifest_id_number(id);
	s->all = NULL;
	s->count = 0;
	TRY(add_manifest(s, texts, e));
	for (size_t i = 0; i < count; i++)
		TRY(add_manifest(s, old[i].texts, e));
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
	s->is_incomplete = false;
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

static bool has_ticket(const struct backup_order *order, const char *ticket)
{
	for (size_t i = 0; i < order->ticket_count; i++)
		if (strcmp(order->tickets[i], ticket) == 0)
			return true;
	return false;
}

/* Two copies that write at the same moment use the same serial, and both stop. */
bool manifests_are_foreign(const struct manifests *s, const struct backup_order *order)
{
	const struct manifest *last = manifests_last_write(s);

	for (size_t i = 0; last != NULL && i < s->count; i++) {
		const struct manifest *m = &s->all[i];

		if (m->term == last->term && m->serial == last->serial && m->epoch == last->epoch && m->ticket[0] != '\0' &&
		    !has_ticket(order, m->ticket))
			return true;
	}
	return false;
}

/* An idle database stores no logs, so a base can be newer than the last batch. So can other batches, if the clock was set back.
 */
int64_t manifest_end_ms(const struct manifest *base)
{
	int64_t end_ms = base->at_ms;

	if (base->finding == FINDING_LIMITED && (base->barred_ms == 0 || base->limit_ms < base->barred_ms))
		return base->limit_ms;
	if (base->barred_ms != 0)
		return base->barred_ms;
	if (base->last != NULL && base->last->at_ms > base->at_ms)
		return base->last->at_ms;
	for (const struct manifest *m = base->first; m != NULL; m = m->next)
		end_ms = MAX(end_ms, m->at_ms);
	return end_ms;
}

bool manifest_is_checked(const struct manifest *base)
{
#ifdef MANIFEST_BREAK_CHECKED /* the simulator's self-test must notice */
	return base->is_usable && base->was_read;
#endif
	return base->is_usable && base->has_sound_pages;
}

struct manifest *manifests_own_logs_end(const struct manifests *s, const struct manifest *base)
{
	struct manifest *m = base->first;

	while (!s->contains(m->to, base->to))
		m = m->next;
	return m;
}

bool manifests_await_base(const struct manifests *s, const struct manifest *m)
{
	for (const struct manifest *later = m->damage; later != NULL && later < s->all + s->count; later++)
		if (later->is_usable && later->was_read)
			return false;
	return m->damage != NULL;
}

const struct manifest *manifests_newest_batch(const struct manifests *s, int64_t history)
{
	for (size_t i = s->count; i-- > 0;)
		if (s->all[i].kind == MANIFEST_LOGS && s->all[i].history == history)
			return &s->all[i];
	return NULL;
}

const char *manifest_fault(const struct manifest *base)
{
	if (base->damage != NULL)
		return "its files in the repository are damaged";
	if (base->finding == FINDING_BROKEN)
		return "it has damaged pages, or could not be recovered";
	return "its logs are missing or damaged";
}
