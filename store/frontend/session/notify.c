#include "store/frontend/session/notify.h"

#include "core/sql/lease_terms.h"
#include "store/db/writer_log.h"
#include "store/dq/names.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/session/right.h"
#include "store/frontend/session/session.h"
#include "store/frontend/work/notify_source.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define PENDING_MAX_BYTES ((size_t)64 << 10) /* for one session; beyond, it reads everything again */
#define HELD_MAX_BYTES    ((size_t)1 << 20)
#define SENT_MAX_BYTES    ((size_t)16 << 20)

/* --- channels --- */

static bool is_table_channel(const char *channel)
{
	return strncmp(channel, NOTIFY_TABLE, strlen(NOTIFY_TABLE)) == 0 && channel[strlen(NOTIFY_TABLE)] != '\0';
}

/* Any user can list the leases, and so may know that they have changed. */
static bool may_hear_of(const struct session *s, const char *table)
{
	return strcasecmp(table, LEASE_TABLE) == 0 || right_may_read(s, table);
}

/* "table:*" is open to all, and leaves out the tables that the session may not read. */
static bool may_listen(const struct session *s, const char *channel)
{
	return !is_table_channel(channel) || strcmp(channel, NOTIFY_TABLE "*") == 0 ||
	       may_hear_of(s, channel + strlen(NOTIFY_TABLE));
}

static bool is_event_channel(const char *channel)
{
	return strcmp(channel, NOTIFY_EVENT) == 0;
}

static bool listens_to(const struct session *s, bool (*is_it)(const char *channel))
{
	const char *c;

	for (c = names_first(s->listening.channels.data); c != NULL; c = names_next(c))
		if (is_it(c))
			return true;
	return false;
}

bool notify_is_watching(const void *arg)
{
	const struct frontend *f = arg;
	const struct session *s;

	if (!LIST_EMPTY(&f->watch_streams))
		return true;
	TAILQ_FOREACH(s, &f->sessions, link)
	if (listens_to(s, is_table_channel))
		return true;
	return false;
}

bool notify_has_listeners(const void *arg)
{
	const struct frontend *f = arg;
	const struct session *s;

	TAILQ_FOREACH(s, &f->sessions, link)
	if (listens_to(s, is_event_channel))
		return true;
	return notify_is_watching(f);
}

bool notify_is_reserved(const char *channel)
{
	return strncmp(channel, NOTIFY_TABLE, strlen(NOTIFY_TABLE)) == 0 || strncmp(channel, "mha_", 4) == 0;
}

bool notify_add(struct session *s, int32_t pid, const char *channel, const char *payload)
{
	msg_put_notification(&s->listening.sent, pid, channel, payload);
	return s->listening.sent.len <= SENT_MAX_BYTES;
}

bool notify_listen(struct session *s, const char *channel, struct sqlerr *e)
{
	if (strcmp(channel, WATCH_CHANNEL) == 0) /* some drivers pass on only what they listen to */
		return true;
	if (!is_table_channel(channel) && strcmp(channel, NOTIFY_LEADER) != 0 && strcmp(channel, NOTIFY_EVENT) != 0 &&
	    (strcmp(channel, NOTIFY_CONTROL) != 0 || !s->is_control)) {
		sqlerr_set(e, "0A000", "channel \"%s\" does not exist", channel);
		sqlerr_hint(e, "Available channels: \"table:<name>\", \"table:*\", " NOTIFY_EVENT " and " NOTIFY_LEADER ".");
		return false;
	}
	if (!may_listen(s, channel)) {
		right_refuse_reading(s, channel + strlen(NOTIFY_TABLE), e);
		return false;
	}
	names_add(&s->listening.channels, channel);
	if (strcmp(channel, NOTIFY_LEADER) == 0)
		s->listening.has_leader_news = true; /* who leads now */
	return true;
}

void notify_unlisten(struct session *s, const char *channel)
{
	struct buf left = {0};
	const char *c;

	for (c = names_first(s->listening.channels.data); c != NULL && channel != NULL; c = names_next(c))
		if (strcasecmp(c, channel) != 0)
			names_add(&left, c);
	buf_done(&s->listening.channels);
	s->listening.channels = left;
	if (left.len == 0) {
		buf_done(&s->listening.pending);
		buf_done(&s->listening.held);
	}
	if (channel == NULL)
		buf_done(&s->listening.sent);
	if (channel == NULL || strcmp(channel, WATCH_CHANNEL) == 0)
		watch_end_all(s);
}

/* --- to one session --- */

static void put_leader(struct session *s)
{
	const struct node_leader *l = node_leader(s->f->node);
	char payload[256];

	snprintf(payload, sizeof(payload), "{\"id\":\"%" PRIu64 "\",\"address\":\"%s\",\"self\":%s,\"change\":%" PRIu64 "}",
	         l->id, l->id != 0 ? l->address : "", l->is_self ? "true" : "false", l->change_count);
	msg_put_notification(&s->out, s->pid, NOTIFY_LEADER, payload);
}

static void put_lost(struct session *s)
{
	char payload[64];
	const char *c;

	snprintf(payload, sizeof(payload), "{\"rev\":%" PRIu64 ",\"lost\":true}", notify_last(&s->f->works));
	for (c = names_first(s->listening.channels.data); c != NULL; c = names_next(c))
		if (strcmp(c, NOTIFY_LEADER) != 0)
			msg_put_notification(&s->out, s->pid, c, payload);
}

void notify_deliver(struct session *s)
{
	struct listening *l = &s->listening;

	if (s->tx == TX_EXPLICIT || s->tx == TX_FAILED)
		return;
	watch_resume(s);
	if (l->has_leader_news && names_have(l->channels.data, NOTIFY_LEADER))
		put_leader(s);
	if (l->is_lost)
		put_lost(s);
	else if (l->pending.len > 0)
		buf_add(&s->out, l->pending.data, l->pending.len);
	if (l->sent.len > 0)
		buf_add(&s->out, l->sent.data, l->sent.len);
	buf_done(&l->sent);
	l->has_leader_news = l->is_lost = false;
	buf_clear(&l->pending);
}

/* While it has not taken in what it was sent, more of it waits here, where its size is limited. */
void notify_idle(struct session *s)
{
	const struct listening *l = &s->listening;

	if (s->phase != SESSION_READY || s->is_busy || s->simple.is_active || s->is_writing)
		return; /* with its next ReadyForQuery, or when that is written */
	watch_resume(s);
	if (!l->has_leader_news && !l->is_lost && l->pending.len == 0 && l->sent.len == 0)
		return;
	notify_deliver(s);
	if (s->out.len > 0)
		s->protocol->flush(s);
}

static void lose(struct session *s)
{
	s->listening.is_lost = true;
	buf_done(&s->listening.pending);
}

static void add(struct session *s, const char *channel, const char *payload)
{
	struct listening *l = &s->listening;

	if (l->is_lost || !names_have(l->channels.data, channel))
		return;
	msg_put_notification(&l->pending, s->pid, channel, payload);
	if (l->pending.len > PENDING_MAX_BYTES)
		lose(s);
}

/* --- to all --- */

static void add_table(struct session *s, uint64_t revision, const char *table)
{
	char channel[256], payload[640];
	size_t len = (size_t)snprintf(payload, sizeof(payload), "{\"rev\":%" PRIu64 ",\"table\":\"", revision);
	const char *p;

	for (p = table; *p != '\0' && len < sizeof(payload) - 4; p++) {
		if (*p == '"' || *p == '\\')
			payload[len++] = '\\';
		payload[len++] = (unsigned char)*p < ' ' ? ' ' : *p;
	}
	str_copy(payload + len, sizeof(payload) - len, "\"}");
	snprintf(channel, sizeof(channel), NOTIFY_TABLE "%s", table);
	add(s, channel, payload);
	add(s, NOTIFY_TABLE "*", payload);
}

/* A schema change may have changed who can read the table. */
static void add_or_hold(struct session *s, uint64_t revision, const char *table)
{
	struct buf *held = &s->listening.held;

	if (held->len == 0 && (right_reads_all(s) || role_has_current_privileges(s))) {
		if (may_hear_of(s, table))
			add_table(s, revision, table);
		return;
	}
	buf_add(held, (const char *)&revision, sizeof(revision));
	buf_add(held, table, strlen(table) + 1);
	if (held->len > HELD_MAX_BYTES) {
		buf_done(held);
		lose(s);
	}
}

static void release_held(struct session *s)
{
	struct buf *held = &s->listening.held;

	for (size_t at = 0; at < held->len;) {
		const char *table = held->data + at + sizeof(uint64_t);
		uint64_t revision;

		memcpy(&revision, held->data + at, sizeof(revision));
		if (may_hear_of(s, table))
			add_table(s, revision, table);
		at += sizeof(revision) + strlen(table) + 1;
	}
	buf_done(held);
}

/* Silence would let the client believe that the table has not changed. */
static void recheck(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	for (const char *c = names_first(s->listening.channels.data); c != NULL; c = names_next(c)) {
		if (may_listen(s, c))
			continue;
		sqlerr_set(&e, "57P01", "terminating connection because user \"%s\" may no longer listen to \"%s\"", s->user,
		           c);
		s->protocol->end(s, &e);
		return;
	}
	release_held(s);
	notify_idle(s);
}

void notify_recheck(struct frontend *f)
{
	struct session *s, *next;

	for (s = TAILQ_FIRST(&f->sessions); s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		watch_resume(s);
		if (s->phase != SESSION_READY || s->listening.channels.len == 0)
			continue;
		if (right_reads_all(s) ? s->listening.held.len > 0 : role_has_current_privileges(s))
			recheck(s);
	}
}

void notify_tell(void *arg, const struct change *c)
{
	struct frontend *f = arg;
	struct session *s, *next;
	const char *table;

	watch_tell(f, c);
	for (s = TAILQ_FIRST(&f->sessions); s != NULL; s = next) {
		next = TAILQ_NEXT(s, link); /* a flush may close it */
		if (s->phase != SESSION_READY || s->listening.channels.len == 0)
			continue;
		if (c->is_lost)
			lose(s);
		for (table = names_first(c->tables); table != NULL; table = names_next(table))
			if (strcmp(table, WRITER_LOG_TABLE) != 0) /* the row that began the log */
				add_or_hold(s, c->revision, table);
		if (c->payload != NULL)
			add(s, NOTIFY_EVENT, c->payload);
		notify_idle(s);
	}
}

bool notify_control(struct frontend *f, const char *payload)
{
	struct session *s, *next;
	bool is_told = false;

	for (s = TAILQ_FIRST(&f->sessions); s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		if (s->phase != SESSION_READY || !names_have(s->listening.channels.data, NOTIFY_CONTROL))
			continue;
		add(s, NOTIFY_CONTROL, payload);
		notify_idle(s);
		is_told = true;
	}
	return is_told;
}

void notify_leader(struct frontend *f)
{
	struct session *s, *next;

	for (s = TAILQ_FIRST(&f->sessions); s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		if (!names_have(s->listening.channels.data, NOTIFY_LEADER))
			continue;
		s->listening.has_leader_news = true;
		notify_idle(s);
	}
}
