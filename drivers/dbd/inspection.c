#include "drivers/dbd/inspection.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/check/inspect.h"
#include "drivers/host/sockets.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#define SERVER_EVERY_MS   3000
#define DATABASE_EVERY_MS 10000
#define REST_FACTOR       100 /* a database rests so many times as long as its check took */
#define REST_MAX_MS       30000
#define ROUND_MS          200 /* no further check begins after so long */

/* A database, or with the name "" the server. */
struct scope {
	char *name;
	int64_t due_ms; /* 0: it is new, or a finding awaits confirmation */
	unsigned cursor;
	bool is_listed;
	struct defects seen, confirmed;
	UT_hash_handle hh;
};

static struct scope *find_or_add(struct inspection *in, const char *name)
{
	struct scope *s;

	HASH_FIND_STR(in->scopes, name, s);
	if (s == NULL) {
		s = mem_alloc(sizeof *s);
		s->name = mem_strdup(name);
		HASH_ADD_KEYPTR(hh, in->scopes, s->name, strlen(s->name), s);
	}
	return s;
}

static void drop_unlisted(struct inspection *in)
{
	for (struct scope *s = in->scopes, *next; s != NULL; s = next) {
		next = s->hh.next;
		if (s->is_listed) {
			s->is_listed = false;
			continue;
		}
		HASH_DEL(in->scopes, s); /* NOLINT(clang-analyzer-unix.Malloc): it loses track of uthash's links */
		free(s->name);
		free(s);
	}
}

void inspection_done(struct inspection *in)
{
	drop_unlisted(in);
}

/* DDL can make an object look broken for a moment, so a defect counts when two checks in a row have found it. */
static void take_findings(struct scope *s, const struct defects *found)
{
	s->confirmed.count = 0;
	for (uint32_t i = 0; i < found->count; i++) {
		if (defects_have(&s->seen, &found->list[i]))
			defects_add(&s->confirmed, &found->list[i]);
		else
			s->due_ms = 0;
	}
	s->seen = *found;
}

/* A server may start with only some of its addresses. The other nodes' probes cannot tell which program answers them. */
static void check_port(struct inspection *in, const struct driver_ctx *ctx, struct defects *found)
{
	if (!in->owns_port)
		in->owns_port = !sockets_has_other_listener(ctx->server_pid, ctx->cfg->address, ctx->inst->port);
	if (!in->owns_port)
		inspect_report(found, DEFECT_PORT, ctx->cfg->node, "another program listens on its database port %u",
		               ctx->inst->port);
}

static void check_server(struct inspection *in, struct driver_ctx *ctx, int64_t now_ms)
{
	struct scope *server = find_or_add(in, "");
	struct defects found = {0};
	AUTO(buf_done) struct buf names = {};

	if (now_ms < server->due_ms || ctx->driver->inspect->server(ctx, &names, &found, NULL) != ERR_OK)
		return;
	server->due_ms = now_ms + SERVER_EVERY_MS;
	check_port(in, ctx, &found);
	take_findings(server, &found);
	server->is_listed = true;
	for (size_t at = 0; at < names.len; at += strlen(names.data + at) + 1)
		find_or_add(in, names.data + at)->is_listed = true;
	drop_unlisted(in);
}

static void check_database(struct scope *s, struct driver_ctx *ctx, int64_t now_ms)
{
	struct defects found = {0};
	int64_t began_ms = clock_now_ms(), rest_ms;
	int rc = ctx->driver->inspect->database(ctx, s->name, &s->cursor, &found, NULL);

	rest_ms = (clock_now_ms() - began_ms) * REST_FACTOR;
	if (rest_ms < DATABASE_EVERY_MS)
		rest_ms = DATABASE_EVERY_MS;
	if (rest_ms > REST_MAX_MS)
		rest_ms = REST_MAX_MS;
	s->due_ms = now_ms + rest_ms;
	if (rc == ERR_OK)
		take_findings(s, &found);
}

/* Routine checks are limited to one per round, so that their cost does not grow with the number of databases. */
static void check_databases(struct inspection *in, struct driver_ctx *ctx, int64_t now_ms)
{
	int64_t until_ms = clock_now_ms() + ROUND_MS;
	struct scope *oldest = NULL;

	for (struct scope *s = in->scopes; s != NULL; s = s->hh.next) {
		if (s->name[0] == '\0' || s->due_ms > now_ms) /* NOLINT(clang-analyzer-unix.Malloc): as in drop_unlisted */
			continue;
		if (s->due_ms == 0)
			check_database(s, ctx, now_ms);
		else if (oldest == NULL || s->due_ms < oldest->due_ms)
			oldest = s;
		if (clock_now_ms() >= until_ms)
			return;
	}
	if (oldest != NULL)
		check_database(oldest, ctx, now_ms);
}

static int by_name(const struct scope *a, const struct scope *b)
{
	return strcmp(a->name, b->name);
}

/* In the order of the names, so that servers with more defects than fit report the same ones. */
static void collect(struct inspection *in, struct defects *ret)
{
	bool is_pending = false;

	HASH_SORT(in->scopes, by_name);
	for (const struct scope *s = in->scopes; s != NULL; s = s->hh.next) {
		is_pending = is_pending || s->due_ms == 0;
		for (uint32_t i = 0; i < s->confirmed.count; i++)
			defects_add(ret, &s->confirmed.list[i]);
	}
	in->is_complete = in->is_complete || !is_pending;
}

void inspection_run(struct inspection *in, struct driver_ctx *ctx, int64_t now_ms, struct dbd_report *ret)
{
	if (ctx->driver->inspect == NULL) {
		ret->is_inspected = true;
		return;
	}
	if (in->pid != ctx->server_pid) {
		inspection_done(in);
		*in = (struct inspection){.pid = ctx->server_pid};
	}
	check_server(in, ctx, now_ms);
	check_databases(in, ctx, now_ms);
	collect(in, &ret->defects);
	ret->is_inspected = in->is_complete;
	for (uint32_t i = 0; i < ret->defects.count; i++)
		if (!defects_have(&in->announced, &ret->defects.list[i]))
			driver_note(ctx, ERR_IO, "%s", ret->defects.list[i].text);
	in->announced = ret->defects;
}
