#include "store/frontend/protocol/extended.h"

#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/cursor.h"
#include "store/frontend/protocol/limit.h"
#include "store/frontend/protocol/lookahead.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/statement/portal.h"
#include "store/frontend/statement/translated.h"
#include "store/frontend/text/words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

/* After an error only what ends the transaction gets through. */
static bool is_aborted(const struct session *s, const struct statement *st)
{
	return s->tx == TX_FAILED && st->kind != STATEMENT_COMMIT && st->kind != STATEMENT_ROLLBACK &&
	       st->kind != STATEMENT_ROLLBACK_TO;
}

static void fail(struct session *s, const char *sqlstate, const char *text, const char *name)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, text, name);
	session_fail(s, &e);
}

static void fail_aborted(struct session *s)
{
	fail(s, "25P02", "current transaction is aborted, commands ignored until end of transaction block%s", "");
}

static void fail_unknown_statement(struct session *s, const char *name)
{
	if (name[0] != '\0')
		fail(s, "26000", "prepared statement \"%.64s\" does not exist", name);
	else
		fail(s, "26000", "unnamed prepared statement does not exist%s", "");
}

/* --- Parse --- */

struct prepared *extended_find(struct session *s, const char *name)
{
	struct prepared *p;

	HASH_FIND_STR(s->extended.statements, name, p);
	return p;
}

bool extended_has_portal(struct session *s, const char *name)
{
	struct portal *portal;

	HASH_FIND_STR(s->extended.portals, name, portal);
	return portal != NULL;
}

void extended_keep(struct session *s, struct prepared *p)
{
	struct prepared *old;

	HASH_FIND_STR(s->extended.statements, p->name, old);
	if (old != NULL)
		prepared_remove(&s->extended.statements, old);
	HASH_ADD_KEYPTR(hh, s->extended.statements, p->name, strlen(p->name), p);
}

/* SHOW mha.x has columns that only its run tells. */
static void shown_cb(void *arg, const struct admin_result *r)
{
	struct session *s = arg;
	struct prepared *p = s->extended.parsing;
	struct sqlerr e = SQLERR_INIT;

	if (s->phase == SESSION_READY && r->code == 0) {
		statement_set_columns(&p->st, r->columns, r->column_count);
		extended_keep(s, p);
		s->extended.parsing = NULL;
		msg_put_simple(&s->out, '1', NULL);
		session_resume(s);
	} else if (s->phase == SESSION_READY) {
		sqlerr_set(&e, r->sqlstate, "%s", r->message);
		session_fail(s, &e);
	}
	session_unref(s);
}

static void parsed(struct session *s)
{
	struct prepared *p = s->extended.parsing;
	char name[64];

	if (p->st.kind == STATEMENT_SHOW && words_is_admin_show(p->st.sql, name, sizeof(name))) {
		s->refs++;
		admin_show(s->f->admin, name, shown_cb, s);
		return;
	}
	extended_keep(s, p);
	s->extended.parsing = NULL;
	msg_put_simple(&s->out, '1', NULL);
	session_resume(s);
}

int extended_complete(struct prepared *p, struct statement *st, struct sqlerr *e)
{
	prepared_type_columns(p, st);
	p->st = *st;
	memset(st, 0, sizeof(*st));
	prepared_need_params(p, p->st.info.param_count);
	if (p->st.typing != NULL && p->st.param_oids != NULL) { /* they stay as described when it is translated again */
		p->declared_oids = mem_resize(p->declared_oids, (p->param_count + 1) * sizeof(*p->oids));
		memcpy(p->declared_oids, p->oids, p->param_count * sizeof(*p->oids));
		memcpy(p->oids, p->st.param_oids, p->st.info.param_count * sizeof(*p->oids));
	}
	if (statement_follows(p->text + p->st.size, strlen(p->text) - p->st.size))
		return sqlerr_set(e, "42601", "cannot insert multiple commands into a prepared statement");
	return ERR_OK;
}

static void prepared_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	struct sqlerr own = SQLERR_INIT;

	if (e == NULL && extended_complete(s->extended.parsing, st, &own) != ERR_OK)
		e = &own;
	if (e != NULL) {
		session_fail(s, e);
	} else if (s->extended.parsing->st.kind != STATEMENT_EMPTY && is_aborted(s, &s->extended.parsing->st)) {
		fail_aborted(s);
	} else {
		command_describe(s, &s->extended.parsing->st);
		parsed(s);
	}
}

static void migrated_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (!r->is_last)
		return;
	s->op.work = NULL;
	if (r->is_outdated)
		schema_outdate(s->db);
	if (r->error == NULL || r->is_outdated || strcmp(r->error->sqlstate, "08007") == 0) /* it wrote nothing */
		prepare_declared(s, s->extended.parsing, prepared_cb);
	else
		session_fail(s, r->error);
}

/* A write that is prepared during a migration will run behind it, with the types that it gets now. So Parse waits, as in
 * PostgreSQL. An unnamed statement that is bound immediately does not need to: see prepare_again. */
static void first_prepared_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	const struct prepared *p = s->extended.parsing;
	bool is_bound_next = p->name[0] == '\0' && s->in.len > s->in_at && s->in.data[s->in_at] == 'B';
	struct work_stmt wait = {.client.pid = s->pid};
	struct work_for who;

	if (e != NULL || is_bound_next || s->tx_has_written || st->typing == NULL || !statement_writes_or_locks(st)) {
		prepared_cb(s, st, e);
		return;
	}
	who = exec_who(s);
	wait.schema = st->info.schema;
	wait.lock_timeout_ms = (int32_t)settings_get_ms(&s->settings, "lock_timeout");
	statement_done(st);
	s->op.work = work_await_migration(&who, &wait, migrated_cb, s);
}

static void handle_parse(struct session *s, struct msg_in *m)
{
	struct prepared *p, *old;
	struct sqlerr e = SQLERR_INIT;

	prepared_unref(s->extended.parsing); /* of a Parse that failed */
	if (m->len > 0 && m->body[0] == '\0')
		(void)extended_deallocate(s, ""); /* gone even if this one fails */
	p = s->extended.parsing = prepared_new(m, &e);
	if (p == NULL) {
		session_fail(s, &e);
		return;
	}
	HASH_FIND_STR(s->extended.statements, p->name, old);
	if (old != NULL && p->name[0] != '\0') {
		fail(s, "42P05", "prepared statement \"%.64s\" already exists", p->name);
		return;
	}
	s->is_busy = true;
	prepare_declared(s, p, first_prepared_cb);
}

/* --- Bind --- */

static int decode(struct session *s, struct sqlerr *e)
{
	return portal_decode(s->extended.running, e);
}

static void fail_portal(struct session *s, const struct sqlerr *e)
{
	portal_remove(&s->extended.portals, s->extended.running);
	s->extended.running = NULL;
	session_fail(s, e);
}

static void bound_cb(struct session *s, const struct sqlerr *e)
{
	if (e != NULL) {
		fail_portal(s, e);
		return;
	}
	s->extended.running = NULL;
	msg_put_simple(&s->out, '2', NULL);
	session_resume(s);
}

static void handle_bind(struct session *s, struct msg_in *m)
{
	const char *name = msg_get_string(m), *of = msg_get_string(m);
	struct prepared *p;
	struct portal *portal, *old;

	HASH_FIND_STR(s->extended.statements, of, p);
	HASH_FIND_STR(s->extended.portals, name, old);
	if (p == NULL) {
		fail_unknown_statement(s, of);
		return;
	}
	if (is_aborted(s, &p->st)) {
		fail_aborted(s);
		return;
	}
	if ((old != NULL && name[0] != '\0') || cursor_find(s, name) != NULL) {
		fail(s, "42P03", "cursor \"%.64s\" already exists", name);
		return;
	}
	portal = portal_new(name, p, m);
	if (old != NULL)
		portal_remove(&s->extended.portals, old);
	HASH_ADD_KEYPTR(hh, s->extended.portals, portal->name, strlen(portal->name), portal);
	s->is_busy = true;
	s->extended.running = portal;
	convert_start(s, portal->data_len, decode, bound_cb);
}

/* --- Describe, Close --- */

static void describe_rows(struct session *s, const struct statement *st, const int16_t *formats, size_t format_count)
{
	if (statement_returns_rows(st))
		exec_describe(&s->out, st, formats, format_count);
	else
		msg_put_simple(&s->out, 'n', NULL);
}

/* Most drivers send Describe and Execute together. The columns are then described when the statement runs, so that a
 * migration for which it waits can still change them. False: the next message is another one. */
static bool describe_with_execute(struct session *s, const struct portal *portal)
{
	static const char execute[] = {'E', 0, 0, 0, 9, 0, 0, 0, 0, 0}; /* all rows of the unnamed portal */
	const struct statement *st = &portal->prepared->st;

	if (portal->name[0] != '\0' || portal->is_run || st->kind != STATEMENT_SQL || !statement_returns_rows(st))
		return false;
	if (s->in.len - s->in_at < sizeof(execute) || memcmp(s->in.data + s->in_at, execute, sizeof(execute)) != 0)
		return false;
	s->extended.describes = true;
	return true;
}

static void describe_portal(struct session *s, struct portal *portal)
{
	if (describe_with_execute(s, portal))
		return;
	if (statement_returns_rows(&portal->prepared->st))
		portal->prepared->is_described = true;
	describe_rows(s, &portal->prepared->st, portal->formats, portal->format_count);
}

static void handle_describe(struct session *s, struct msg_in *m)
{
	char what = msg_get_byte(m);
	const char *name = msg_get_string(m);
	const struct statement *cursor;
	int16_t format = cursor_has_binary(s, name) ? 1 : 0;
	struct prepared *p;
	struct portal *portal;

	if (what == 'S') {
		HASH_FIND_STR(s->extended.statements, name, p);
		if (p == NULL) {
			fail_unknown_statement(s, name);
		} else if (s->tx == TX_FAILED && statement_returns_rows(&p->st)) {
			fail_aborted(s);
		} else {
			p->is_described = true;
			prepared_describe_params(p, &s->out);
			describe_rows(s, &p->st, NULL, 0);
		}
		return;
	}
	HASH_FIND_STR(s->extended.portals, name, portal);
	cursor = cursor_find(s, name); /* it is a portal too */
	if (portal == NULL && cursor == NULL)
		fail(s, "34000", "portal \"%.64s\" does not exist", name);
	else if (s->tx == TX_FAILED && statement_returns_rows(portal != NULL ? &portal->prepared->st : cursor))
		fail_aborted(s);
	else if (portal != NULL)
		describe_portal(s, portal);
	else
		describe_rows(s, cursor, &format, 1);
}

static void handle_close(struct session *s, struct msg_in *m)
{
	char what = msg_get_byte(m);
	const char *name = msg_get_string(m);
	struct portal *portal;

	if (what == 'S') {
		extended_deallocate(s, name);
	} else {
		HASH_FIND_STR(s->extended.portals, name, portal);
		if (portal != NULL)
			portal_remove(&s->extended.portals, portal);
		else
			(void)cursor_drop(s, name);
	}
	msg_put_simple(&s->out, '3', NULL);
}

/* --- Execute --- */

/* The tag of one Execute counts the rows that this one has sent. */
static void put_tag(struct session *s, const char *tag, int rows)
{
	const char *number = strrchr(tag, ' ');
	char own[80];

	if (rows >= 0 && number != NULL && strspn(number + 1, "0123456789") == strlen(number + 1)) {
		snprintf(own, sizeof(own), "%.*s %d", (int)(number - tag), tag, rows);
		tag = own;
	}
	limit_stop(s);
	msg_put_simple(&s->out, 'C', tag);
}

/* Who gets as many rows as it asked for is told that there may be more. */
static void end_rows(struct session *s, const char *tag, int rows)
{
	if (s->extended.limit > 0 && rows == s->extended.limit)
		msg_put_simple(&s->out, 's', NULL); /* PortalSuspended */
	else
		put_tag(s, tag, rows);
	session_resume(s);
}

/* Rows of a portal that has been run, up to the limit. */
static void send_rows(struct session *s)
{
	struct portal *portal = s->extended.running;

	s->extended.running = NULL;
	end_rows(s, portal->tag, portal_take_rows(portal, s->extended.limit, &s->out));
}

static void prepare_again(struct session *s);

static void executed_cb(struct session *s, const struct sqlerr *e)
{
	struct portal *portal = s->extended.running;

	if (s->schema.is_outdated) {
		prepare_again(s);
		return;
	}
	if (e != NULL) {
		s->extended.running = NULL;
		session_fail(s, e);
		return;
	}
	portal->is_run = true;
	if (s->extended.describes)
		portal->prepared->is_described = true;
	s->extended.describes = false;
	str_copy(portal->tag, sizeof(portal->tag), s->op.tag);
	if (s->extended.limit > 0) {
		send_rows(s);
		return;
	}
	s->extended.running = NULL;
	if (portal->prepared->st.kind == STATEMENT_EMPTY)
		msg_put_simple(&s->out, 'I', NULL);
	else
		put_tag(s, s->op.tag, -1);
	session_resume(s);
}

/* An Execute that a Sync follows at once stands alone; else what comes up to the Sync is one transaction. */
static void open_implicit_tx(struct session *s, const struct statement *st)
{
	bool is_alone = s->in.len > s->in_at && s->in.data[s->in_at] == 'S';
	bool can_write = (st->kind == STATEMENT_SQL && !st->info.is_readonly) || st->kind == STATEMENT_EXECUTE ||
	                 (st->kind == STATEMENT_CALL && statement_needs_slot(st));

	if (is_alone)
		return;
	if (lookahead_is_needed(s, st))
		s->ahead = lookahead_pipeline(s);
	if (s->tx == TX_NONE && (can_write || s->ahead >= AHEAD_WRITE))
		s->tx = TX_IMPLICIT;
}

static void run(struct session *s)
{
	struct portal *portal = s->extended.running;
	struct exec_input in = {.st = &portal->prepared->st,
	                        .params = portal->values,
	                        .param_count = portal->prepared->param_count,
	                        .formats = portal->formats,
	                        .format_count = portal->format_count,
	                        .describes = s->extended.describes,
	                        .sink = s->extended.limit > 0 ? &portal->rows : &s->out};

	activity_note_query(s, portal->prepared->text);
	open_implicit_tx(s, in.st);
	command_start(s, &in, executed_cb);
}

/* The schema has changed since Parse: the same text against the new one must still give the same columns. */
static void prepared_again_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	struct prepared *p = s->extended.running->prepared;

	if (e == NULL)
		prepared_type_columns(p, st);
	if (e != NULL) {
		s->extended.running = NULL;
		session_fail(s, e);
	} else if (!prepared_is_same(p, st)) {
		statement_done(st);
		s->extended.running = NULL;
		fail(s, "0A000", "cached plan must not change result type%s", "");
	} else {
		statement_done(&p->st);
		p->st = *st;
		run(s);
	}
}

static void decoded_again_cb(struct session *s, const struct sqlerr *e)
{
	if (e != NULL)
		fail_portal(s, e);
	else
		run(s);
}

static void parsed_again_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	struct portal *portal = s->extended.running;
	struct sqlerr own = SQLERR_INIT;

	if (e != NULL) {
		fail_portal(s, e);
		return;
	}
	statement_done(&portal->prepared->st);
	if (extended_complete(portal->prepared, st, &own) == ERR_OK)
		convert_start(s, portal->data_len, decode, decoded_again_cb);
	else
		fail_portal(s, &own);
}

/* An unnamed statement gets the types of the new schema, unless the client or another portal relies on the old ones. */
static void prepare_again(struct session *s)
{
	struct prepared *p = s->extended.running->prepared;

	if (p->is_described || p->refs > 2 || p != extended_find(s, "")) {
		prepare_declared(s, p, prepared_again_cb);
		return;
	}
	if (p->declared_oids != NULL)
		memcpy(p->oids, p->declared_oids, p->param_count * sizeof(*p->oids));
	prepare_declared(s, p, parsed_again_cb);
}

static bool is_outdated(const struct session *s, const struct statement *st)
{
	if (st->typing != NULL && strcmp(st->typing->zone_name, prepare_context(s).zone) != 0)
		return true;
	if (st->kind == STATEMENT_SQL && schema_is_past(s))
		return true;
	return st->kind == STATEMENT_SQL && (st->info.epoch != shadow_epoch(s->db->shadow) || !schema_is_current(s));
}

static void cursor_executed_cb(struct session *s, const struct sqlerr *e)
{
	if (e != nullptr)
		session_fail(s, e);
	else
		end_rows(s, "SELECT 0", (int)s->op.row_count);
}

/* What DECLARE has made is a portal too. */
static void execute_cursor(struct session *s, const char *name, int limit)
{
	if (cursor_find(s, name) == NULL) {
		fail(s, "34000", "portal \"%.64s\" does not exist", name);
		return;
	}
	s->is_busy = true;
	s->extended.limit = limit;
	cursor_execute(s, name, limit, cursor_executed_cb);
}

static void handle_execute(struct session *s, struct msg_in *m)
{
	const char *name = msg_get_string(m);
	int limit = msg_get_i32(m);
	struct portal *portal;

	HASH_FIND_STR(s->extended.portals, name, portal);
	if (portal == NULL) {
		execute_cursor(s, name, limit);
		return;
	}
	s->is_busy = true;
	s->extended.running = portal;
	s->extended.limit = limit > 0 && statement_returns_rows(&portal->prepared->st) ? limit : 0;
	if (is_aborted(s, &portal->prepared->st)) {
		s->extended.running = NULL;
		fail_aborted(s);
	} else if (portal->is_run && statement_returns_rows(&portal->prepared->st)) {
		send_rows(s); /* none, when all have been sent */
	} else if (portal->is_run && portal->prepared->st.kind != STATEMENT_EMPTY) {
		s->extended.running = NULL;
		fail(s, "55000", "portal \"%.64s\" cannot be run", name);
	} else if (is_outdated(s, &portal->prepared->st)) {
		prepare_again(s);
	} else {
		run(s);
	}
}

/* --- Sync and the rest --- */

static void committed_cb(struct session *s, const struct sqlerr *e)
{
	s->tx = TX_NONE;
	extended_forget_portals(s);
	if (e != NULL) {
		/* Behind the Sync that ended it, so nothing is skipped: the error, then ready. */
		msg_put_error(&s->out, "ERROR", e);
		command_end_tx(s, false);
	}
	session_ready(s);
	session_resume(s);
}

void extended_sync(struct session *s)
{
	s->extended.describes = false; /* after an error */
	if (s->tx == TX_IMPLICIT) {
		s->is_busy = true;
		exec_end_tx(s, true, committed_cb);
		return;
	}
	if (s->tx == TX_NONE)
		extended_forget_portals(s);
	session_ready(s);
}

bool extended_handle(struct session *s, struct msg_in *m)
{
	static void (*const handlers[128])(struct session *, struct msg_in *) = {
	        ['P'] = handle_parse, ['B'] = handle_bind,    ['D'] = handle_describe,
	        ['C'] = handle_close, ['E'] = handle_execute,
	};
	unsigned char type = (unsigned char)m->type;

	if (type >= 128 || handlers[type] == NULL)
		return false;
	limit_start(s);
	handlers[type](s, m);
	return true;
}

void extended_forget_portals(struct session *s)
{
	struct portal *portal, *next;

	HASH_ITER(hh, s->extended.portals, portal, next)
	{
		if (portal != s->extended.running)
			portal_remove(&s->extended.portals, portal);
	}
}

bool extended_deallocate(struct session *s, const char *name)
{
	struct prepared *p, *next;
	bool found = name == NULL;

	HASH_ITER(hh, s->extended.statements, p, next)
	{
		if (name != NULL && strcmp(p->name, name) != 0)
			continue;
		prepared_remove(&s->extended.statements, p);
		found = true;
	}
	return found;
}

void extended_done(struct session *s)
{
	s->extended.running = NULL;
	extended_forget_portals(s);
	extended_deallocate(s, NULL);
	prepared_unref(s->extended.parsing);
	s->extended.parsing = NULL;
}
