#include "store/frontend/protocol/utility.h"

#include "store/frontend/protocol/cursor.h"
#include "store/frontend/protocol/extended.h"
#include "store/frontend/protocol/role_run.h"
#include "store/frontend/protocol/set.h"
#include "store/frontend/session/cluster.h"
#include "store/frontend/session/confirm.h"
#include "store/frontend/session/dialect_setting.h"
#include "store/frontend/session/lease.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/notify.h"
#include "store/frontend/session/restoring.h"
#include "store/frontend/session/right.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"
#include "store/frontend/work/news.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define CALL_MAX_ARGS 8
#define CALL_ARG_SIZE 256

/* --- SHOW --- */

static void shown_cb(void *arg, const struct admin_result *r)
{
	struct session *s = arg;
	struct statement st = {0};
	size_t i;

	if (s->phase != SESSION_READY || s->op.done == NULL) {
		session_unref(s);
		return;
	}
	if (r->code != 0) {
		local_fail(s, r->sqlstate, r->message);
		session_unref(s);
		return;
	}
	if (s->op.in.st->info.column_count == 0) { /* a simple query: its columns are not told yet */
		statement_set_columns(&st, r->columns, r->column_count);
		exec_describe(s->op.in.sink, &st, NULL, 0);
		statement_done(&st);
	}
	for (i = 0; i < r->row_count; i++)
		local_put_row(s, r->values + i * r->column_count, r->column_count);
	local_finish(s, "SHOW");
	session_unref(s);
}

static void show_all(struct session *s)
{
	const char *row[2];
	size_t i;

	for (i = 0; settings_at(&s->settings, i, &row[0], &row[1]); i++)
		local_put_row(s, row, 2);
	local_finish(s, "SHOW");
}

static void show(struct session *s)
{
	char what[64], name[64];
	const char *value;
	struct sqlerr e = SQLERR_INIT;

	if (words_is_admin_show(s->op.in.st->sql, what, sizeof(what))) {
		s->refs++;
		admin_show(s->f->admin, what, shown_cb, s);
		return;
	}
	words_shown_name(s->op.in.st->sql, name, sizeof(name));
	if (strcasecmp(name, "all") == 0) {
		show_all(s);
		return;
	}
	if (words_is_cluster_show(name)) {
		cluster_show(s, name);
		return;
	}
	value = settings_get(&s->settings, name);
	if (value == NULL) {
		sqlerr_set(&e, "42704", "unrecognized configuration parameter \"%s\"", name);
		exec_finish(s, &e);
		return;
	}
	local_put_row(s, &value, 1);
	local_finish(s, "SHOW");
}

/* --- CALL --- */

struct call {
	char name[64];
	char args[CALL_MAX_ARGS][CALL_ARG_SIZE];
	const char *values[CALL_MAX_ARGS];
	size_t count;
};

/* ?n of a rewritten text: the text of the parameter. */
static bool param_text(const struct exec_input *in, const struct token *number, char *dst, size_t cap)
{
	unsigned long n = strtoul(number->at, NULL, 10);
	const struct dq_value *v = n >= 1 && n <= in->param_count ? &in->params[n - 1] : NULL;

	if (v == NULL || (v->type != DQ_TEXT && v->type != DQ_INTEGER))
		return false;
	if (v->type == DQ_INTEGER)
		return (size_t)snprintf(dst, cap, "%" PRId64, v->u.i) < cap;
	return v->u.s.len < cap && (size_t)snprintf(dst, cap, "%.*s", (int)v->u.s.len, v->u.s.data) < cap;
}

/* name ( arg, ... ): strings, numbers and parameters. */
static bool parse_call(const struct exec_input *in, struct call *ret)
{
	const char *end = in->st->sql + strlen(in->st->sql);
	struct token t = words_start(in->st->sql, 1).t;
	bool ok = t.kind == TOKEN_WORD && token_value(&t, ret->name, sizeof(ret->name));

	t = token_next_solid(t.at + t.len, end);
	if (!ok || !token_is_symbol(&t, '('))
		return false;
	t = token_next_solid(t.at + 1, end);
	while (!token_is_symbol(&t, ')')) {
		if (ret->count == CALL_MAX_ARGS)
			return false;
		if (token_is_symbol(&t, '?')) {
			t = token_next(t.at + 1, end);
			ok = t.kind == TOKEN_NUMBER && param_text(in, &t, ret->args[ret->count], CALL_ARG_SIZE);
		} else {
			ok = (t.kind == TOKEN_STRING || t.kind == TOKEN_NUMBER) &&
			     token_value(&t, ret->args[ret->count], CALL_ARG_SIZE);
		}
		if (!ok)
			return false;
		ret->values[ret->count] = ret->args[ret->count];
		ret->count++;
		t = token_next_solid(t.at + t.len, end);
		if (token_is_symbol(&t, ','))
			t = token_next_solid(t.at + 1, end);
		else if (!token_is_symbol(&t, ')'))
			return false;
	}
	return token_next_solid(t.at + 1, end).kind == TOKEN_END;
}

static void called_cb(void *arg, const struct admin_result *r)
{
	struct session *s = arg;
	size_t i;

	/* It may have made or migrated the cluster's own database, behind the shadow's back. */
	for (i = 0; i < countof(s->f->works.databases); i++)
		schema_outdate(&s->f->works.databases[i]);
	if (s->phase == SESSION_READY && s->op.done != NULL) {
		if (r->code != 0)
			local_fail(s, r->sqlstate, r->message);
		else
			local_finish(s, "CALL");
	}
	session_unref(s);
}

static void call(struct session *s)
{
	struct call c = {0};

	if (!parse_call(&s->op.in, &c)) {
		local_fail(s, "42601", "syntax error in CALL: expected CALL name(arguments) with string or numeric literals");
	} else if (cluster_call(s, c.name, c.values, c.count) || restoring_call(s, c.name, c.values, c.count)) {
		return;
	} else if (!s->is_admin) {
		local_fail(s, "42501",
		           "permission denied: this procedure requires root or the node's user, connected over the Unix "
		           "socket");
	} else {
		s->refs++;
		admin_call(s->f->admin, c.name, c.values, c.count, called_cb, s);
	}
}

/* --- LISTEN --- */

static void listened_cb(void *arg)
{
	struct session *s = arg;

	if (s->phase == SESSION_READY && s->op.done != NULL)
		local_finish(s, "LISTEN");
	session_unref(s);
}

static void listen_to(struct session *s)
{
	struct token t = words_start(s->op.in.st->sql, 1).t;
	char channel[256];
	struct sqlerr e = SQLERR_INIT;

	statement_name(&t, channel, sizeof(channel));
	if (!notify_is_reserved(channel)) {
		channel_listen(s, channel);
	} else if (!notify_listen(s, channel, &e)) {
		exec_finish(s, &e);
	} else if (strcmp(channel, NOTIFY_CONTROL) == 0) {
		local_finish(s, "LISTEN");
		cluster_tell(s->f);
	} else if (strcmp(channel, NOTIFY_LEADER) != 0 && strcmp(channel, WATCH_CHANNEL) != 0) {
		s->refs++;
		news_listen(&s->f->works, listened_cb, s);
	} else {
		local_finish(s, "LISTEN");
	}
}

static void users_read_cb(struct session *s, const struct sqlerr *e)
{
	if (e != NULL)
		exec_finish(s, e);
	else
		listen_to(s);
}

/* This node may not have heard of the latest GRANT or REVOKE. */
static void check_and_listen(struct session *s)
{
	if (right_reads_all(s) || s->f->roles == NULL || strcasestr(s->op.in.st->sql, NOTIFY_TABLE) == NULL)
		listen_to(s);
	else
		role_read(s, users_read_cb);
}

/* UNLISTEN *, or of one channel. */
static void unlisten(struct session *s)
{
	struct token t = words_start(s->op.in.st->sql, 1).t;
	char channel[256];

	statement_name(&t, channel, sizeof(channel));
	notify_unlisten(s, token_is_symbol(&t, '*') ? NULL : channel);
	channel_unlisten(s, token_is_symbol(&t, '*') ? NULL : channel);
	local_finish(s, "UNLISTEN");
}

/* NOTIFY channel [, 'payload'] */
static void notify(struct session *s)
{
	struct words w = words_start(s->op.in.st->sql, 2), last = words_start(s->op.in.st->sql, 3);
	struct token name = words_start(s->op.in.st->sql, 1).t;
	bool has_payload = token_is_symbol(&w.t, ',') && last.t.kind == TOKEN_STRING;
	char channel[256], *payload = mem_alloc(last.t.len + 1);
	struct sqlerr e = SQLERR_INIT;
	int rc;

	statement_name(&name, channel, sizeof(channel));
	if (has_payload && token_value(&last.t, payload, last.t.len + 1))
		w = words_start(s->op.in.st->sql, 4);
	if (channel[0] == '\0' || w.t.kind != TOKEN_END)
		rc = sqlerr_set(&e, "42601", "syntax error in NOTIFY: expected NOTIFY channel [, 'payload']");
	else
		rc = channel_notify(s, channel, payload, &e);
	free(payload);
	if (rc == ERR_OK)
		local_finish(s, "NOTIFY");
	else
		exec_finish(s, &e);
}

/* --- DEALLOCATE, DISCARD --- */

static void deallocate(struct session *s)
{
	struct token t = words_start(s->op.in.st->sql, 1).t;
	char name[128];
	struct sqlerr e = SQLERR_INIT;

	if (token_is_word(&t, "PREPARE"))
		t = words_start(s->op.in.st->sql, 2).t;
	if (token_is_word(&t, "ALL")) {
		extended_deallocate(s, NULL);
		local_finish(s, "DEALLOCATE ALL");
		return;
	}
	statement_name(&t, name, sizeof(name));
	if (extended_deallocate(s, name)) {
		local_finish(s, "DEALLOCATE");
		return;
	}
	sqlerr_set(&e, "26000", "prepared statement \"%s\" does not exist", name);
	exec_finish(s, &e);
}

static void discard(struct session *s)
{
	struct token t = words_start(s->op.in.st->sql, 1).t;

	if (token_is_word(&t, "SEQUENCES"))
		counters_forget(&s->counters);
	if (!token_is_word(&t, "ALL")) { /* there are no plans or temporary tables */
		local_finish(s, token_is_word(&t, "PLANS")       ? "DISCARD PLANS"
		                : token_is_word(&t, "SEQUENCES") ? "DISCARD SEQUENCES"
		                                                 : "DISCARD TEMP");
		return;
	}
	if (s->tx != TX_NONE) {
		local_fail(s, "25001", "DISCARD ALL cannot run inside a transaction block");
		return;
	}
	extended_deallocate(s, NULL);
	cursor_close_all(s);
	notify_unlisten(s, NULL);
	channel_unlisten(s, NULL);
	advisory_release_all(s);
	counters_done(&s->counters);
	cluster_forget(s);
	settings_reset_all(&s->settings, &s->out);
	local_finish(s, "DISCARD ALL");
}

static void run(struct session *s)
{
	switch (s->op.in.st->kind) {
	case STATEMENT_EMPTY:
		local_finish(s, "");
		break;
	case STATEMENT_SHOW:
		show(s);
		break;
	case STATEMENT_CALL:
		if (!lease_run(s) && !watch_run(s))
			call(s);
		break;
	case STATEMENT_ROLE:
		role_run(s);
		break;
	case STATEMENT_ALTER_SETTING:
		dialect_alter(s);
		break;
	case STATEMENT_LISTEN:
		check_and_listen(s);
		break;
	case STATEMENT_UNLISTEN:
		unlisten(s);
		break;
	case STATEMENT_NOTIFY:
		notify(s);
		break;
	case STATEMENT_DEALLOCATE:
		deallocate(s);
		break;
	case STATEMENT_DISCARD:
		discard(s);
		break;
	default:
		set_run(s);
	}
}

void utility_start(struct session *s)
{
	confirm_statement(s, run);
}
