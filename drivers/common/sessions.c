#include "drivers/common/sessions.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct session {
	uint64_t id, writer_id;
	char began[40];
	struct transaction_report transaction;
	bool is_busy, is_ours;
};

struct sessions {
	struct session *all;
	size_t count;
};

static void sessions_done(struct sessions *list)
{
	free(list->all);
}

void sessions_add(struct sessions *list, const char *const row[SESSION_COLUMNS])
{
	const char *text[SESSION_COLUMNS];
	struct session s = {0};

	for (int i = 0; i < SESSION_COLUMNS; i++)
		text[i] = row[i] != NULL ? row[i] : "";
	s.id = strtoull(text[SESSION_ID], NULL, 10);
	s.writer_id = strtoull(text[SESSION_WRITER_ID], NULL, 10);
	s.is_busy = text[SESSION_IS_BUSY][0] == '1';
	s.is_ours = text[SESSION_IS_OURS][0] == '1';
	STR_COPY(s.began, text[SESSION_BEGAN]);
	if (text[SESSION_AGE_S][0] != '-')
		s.transaction.age_s = (uint32_t)strtoul(text[SESSION_AGE_S], NULL, 10);
	snprintf(s.transaction.session, sizeof s.transaction.session, "session %.20s (user %.22s, database %.22s)",
	         text[SESSION_ID], text[SESSION_USER], text[SESSION_DATABASE]);
	for (char *c = s.transaction.session; *c != '\0'; c++) /* names may contain anything, and terminals show them */
		if ((unsigned char)*c < ' ' || *c == '\x7f')
			*c = '?';
	list->all = mem_resize(list->all, (list->count + 1) * sizeof s);
	list->all[list->count++] = s;
}

/* Replaces the list by the sessions that are not ours. */
static int list_clients(struct driver_ctx *ctx, struct sessions *list, struct err *e)
{
	size_t kept = 0;
	int rc;

	list->count = 0;
	rc = ctx->driver->list_sessions(ctx, list, e);
	for (size_t i = 0; i < list->count; i++)
		if (!list->all[i].is_ours)
			list->all[kept++] = list->all[i];
	list->count = kept;
	return rc;
}

static int end_all(struct driver_ctx *ctx, const struct sessions *list, struct err *e)
{
	AUTO(buf_done) struct buf ids = {};

	for (size_t i = 0; i < list->count; i++)
		buf_printf(&ids, ",%" PRIu64, list->all[i].id);
	if (ids.len > 0)
		TRY(ctx->driver->end_sessions(ctx, ids.data + 1, e));
	return ERR_OK;
}

static int oldest_first(const void *a, const void *b)
{
	const struct session *x = a, *y = b;

	return (x->transaction.age_s < y->transaction.age_s) - (x->transaction.age_s > y->transaction.age_s);
}

int sessions_report(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	AUTO(sessions_done) struct sessions list = {};
	int rc = list_clients(ctx, &list, e);

	ret->sessions = (uint32_t)list.count;
	if (list.count > 1)
		qsort(list.all, list.count, sizeof *list.all, oldest_first);
	for (size_t i = 0; i < list.count && i < MAX_TRANSACTIONS && list.all[i].transaction.age_s > 0; i++)
		ret->transactions[i] = list.all[i].transaction;
	return rc;
}

/* It is in the transaction that it had at first, or has yet to tell its client how that ended. */
static bool is_awaited(const struct sessions *first, const struct session *s)
{
	for (size_t i = 0; i < first->count; i++) {
		const struct session *old = &first->all[i];

		if (old->id != s->id || old->began[0] == '\0')
			continue;
		if (s->began[0] == '\0')
			return s->is_busy;
		return strcmp(old->began, s->began) == 0 && (old->writer_id == 0 || old->writer_id == s->writer_id);
	}
	return false;
}

/* No server has a lock that stops new transactions and lets open ones go on. So a session is ended as soon as its transaction
 * has, a moment before the stop would end it. */
static int wait_for_open(struct driver_ctx *ctx, const struct sessions *first, struct sessions *now, int drain_ms,
                         struct err *e)
{
	int64_t until_ms = clock_now_ms() + drain_ms;

	for (;;) {
		size_t open = 0, others = 0;
		uint64_t example = 0;

		usleep((unsigned)ctx->driver->sessions_every_ms * 1000);
		TRY(list_clients(ctx, now, e));
		for (size_t i = 0; i < now->count; i++) {
			if (is_awaited(first, &now->all[i])) {
				example = now->all[i].id;
				open++;
			} else if (!now->all[i].is_busy) {
				now->all[others++] = now->all[i];
			}
		}
		now->count = others;
		if (open == 0)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "%zu transaction%s did not finish within %d ms (session %" PRIu64 "%s)",
			               open, open == 1 ? "" : "s", drain_ms, example, open == 1 ? "" : " and others");
		TRY(end_all(ctx, now, e));
	}
}

int sessions_drain(struct driver_ctx *ctx, int drain_ms, struct err *e)
{
	AUTO(sessions_done) struct sessions first = {}, now = {};
	bool has_open = false;

	TRY(list_clients(ctx, &first, e));
	for (size_t i = 0; i < first.count; i++)
		has_open = has_open || first.all[i].began[0] != '\0';
	if (!has_open)
		return ERR_OK;
	if (ctx->driver->refuse_sessions != NULL)
		ctx->driver->refuse_sessions(ctx);
	return wait_for_open(ctx, &first, &now, drain_ms, e);
}

static int end_if_replica(struct driver_ctx *ctx, struct err *e)
{
	AUTO(sessions_done) struct sessions list = {};

	TRY(ctx->driver->list_sessions(ctx, &list, e));

	/* Checked after the listing, so that no session in the list can have connected to a primary. */
	if (list.count == 0 || !driver_is_fenced(ctx->driver, ctx->inst))
		return ERR_OK;
	log_info(ctx->obj, "ending %zu sessions on the replica", list.count);
	return end_all(ctx, &list, e);
}

void sessions_end_readers(struct driver_ctx *ctx)
{
	struct err e = ERR_INIT;

	if (ctx->server_pid == 0 || ctx->driver->list_sessions == NULL)
		return;
	if (end_if_replica(ctx, &e) != ERR_OK)
		log_warn(ctx->obj, "could not end the sessions on the replica: %s", e.text);
}
