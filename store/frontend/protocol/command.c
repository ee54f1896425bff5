#include "store/frontend/protocol/command.h"

#include "store/frontend/protocol/copy.h"
#include "store/frontend/protocol/cursor.h"
#include "store/frontend/protocol/execute.h"
#include "store/frontend/protocol/extended.h"
#include "store/frontend/protocol/utility.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* --- the statement inside --- */

static void forget_inner(struct command *c)
{
	statement_done(&c->inner);
	free(c->text);
	c->text = NULL;
}

static void read_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	struct command *c = &s->command;
	struct sqlerr moved;

	if (e == NULL) {
		c->inner = *st;
		if (!statement_follows(c->text + st->size, strlen(c->text) - st->size)) {
			c->read(s, NULL);
			return;
		}
		sqlerr_set(&moved, "42601", "syntax error after the statement inside %s", c->in.st->tag);
	} else {
		moved = *e;
		if (moved.position > 0)
			moved.position += token_position(c->in.st->sql, c->text_at) - 1;
	}
	c->read(s, &moved);
}

static void keep_text(struct session *s, const char *text, size_t len, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct command *c = &s->command;
	const char *own = c->in.st->sql;
	char *copy = mem_alloc(len + 1);

	memcpy(copy, text, len);
	c->text_at = text >= own && text <= own + strlen(own) ? (size_t)(text - own) : 0;
	forget_inner(c);
	c->text = copy;
	c->read = cb;
}

void command_read(struct session *s, const char *text, size_t len, void (*cb)(struct session *s, const struct sqlerr *e))
{
	keep_text(s, text, len, cb);
	if (s->command.declared != NULL)
		prepare_declared(s, s->command.declared, read_cb);
	else
		prepare_start(s, s->command.text, len, read_cb);
}

void command_read_sqlite(struct session *s, const char *text, size_t len, void (*cb)(struct session *s, const struct sqlerr *e))
{
	keep_text(s, text, len, cb);
	prepare_sqlite(s, s->command.text, len, read_cb);
}

void command_finish(struct session *s, const char *tag, const struct sqlerr *e)
{
	struct command *c = &s->command;
	void (*done)(struct session *, const struct sqlerr *) = c->done;

	c->done = NULL;
	c->declared = NULL;
	c->writes = false;
	forget_inner(c);
	if (s->schema.is_outdated && s->op.is_outdated) {
		s->op.is_outdated = false; /* it may fail before it prepares anything */
		command_start(s, &c->in, done);
		return;
	}
	schema_end_statement(s);
	if (tag != NULL)
		str_copy(s->op.tag, sizeof(s->op.tag), tag);
	done(s, e);
}

void command_fail(struct session *s, const char *sqlstate, const char *fmt, ...)
{
	struct sqlerr e = SQLERR_INIT;
	char text[sizeof(e.text)];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	sqlerr_set(&e, sqlstate, "%s", text);
	command_finish(s, NULL, &e);
}

/* --- transactions --- */

struct command_savepoint {
	char name[64];
	size_t settings;  /* settings_mark() */
	unsigned cursors; /* the last one declared before it */
};

/* See advisory_unwind. Locks end with their transaction, and notifications are sent if it commits. */
static void unwind(struct session *s, size_t depth, bool is_kept)
{
	advisory_unwind(s, depth, is_kept && depth > 0);
	channel_unwind(s, depth, is_kept);
	audit_unwind(s, depth, is_kept);
}

void command_end_tx(struct session *s, bool is_committed)
{
	struct command *c = &s->command;

	c->tx_start = 0;
	s->ahead = AHEAD_UNCHECKED;
	settings_end_tx(&s->settings, is_committed, &s->out);
	unwind(s, 0, is_committed);
	if (c->cursors != NULL)
		cursor_end_tx(s, is_committed);
	free(c->savepoints);
	c->savepoints = NULL;
	c->savepoint_count = 0;
}

/* The savepoint that the last word of the statement names; savepoint_count: none is kept. */
static size_t find_savepoint(const struct command *c, char *name, size_t cap)
{
	struct words w = words_start(c->in.st->sql, 0);
	struct token last = w.t;
	size_t i;

	for (; w.t.kind != TOKEN_END; words_next(&w))
		last = w.t;
	statement_name(&last, name, cap);
	for (i = c->savepoint_count; i > 0; i--)
		if (strcasecmp(c->savepoints[i - 1].name, name) == 0)
			return i - 1;
	return c->savepoint_count;
}

static void note_savepoint(struct session *s)
{
	struct command *c = &s->command;
	char name[64];
	size_t i = find_savepoint(c, name, sizeof(name));

	if (c->in.st->kind == STATEMENT_SAVEPOINT) {
		c->savepoints = mem_resize(c->savepoints, (c->savepoint_count + 1) * sizeof(*c->savepoints));
		str_copy(c->savepoints[c->savepoint_count].name, sizeof(name), name);
		c->savepoints[c->savepoint_count].settings = settings_mark(&s->settings);
		c->savepoints[c->savepoint_count++].cursors = c->cursor_serial;
	} else if (i < c->savepoint_count && c->in.st->kind == STATEMENT_RELEASE) {
		unwind(s, i + 1, true);
		c->savepoint_count = i;
	} else if (i < c->savepoint_count) {
		settings_undo(&s->settings, c->savepoints[i].settings, &s->out);
		cursor_close_since(s, c->savepoints[i].cursors);
		unwind(s, i + 1, false);
		c->savepoint_count = i + 1;
	}
}

static void tx_done(struct session *s, const struct sqlerr *e)
{
	struct command *c = &s->command;
	enum statement_kind kind = c->in.st->kind;
	char level[32] = "";

	if (c->chains)
		str_copy(level, sizeof(level), settings_get(&s->settings, SETTING_ISOLATION));
	if (e == NULL && kind >= STATEMENT_SAVEPOINT && kind <= STATEMENT_ROLLBACK_TO)
		note_savepoint(s);
	if (kind == STATEMENT_COMMIT || kind == STATEMENT_ROLLBACK)
		extended_forget_portals(s);
	if (s->tx == TX_NONE)
		command_end_tx(s, e == NULL && strcmp(s->op.tag, "COMMIT") == 0);
	if (e == NULL && c->chains) {
		s->tx = TX_EXPLICIT;
		settings_set_readonly(&s->settings, c->was_readonly);
		settings_set_isolation(&s->settings, level);
	}
	command_finish(s, NULL, e);
}

static bool has_chain(const char *sql)
{
	struct words w = words_start(sql, 1);

	while (w.t.kind != TOKEN_END && !words_eat(&w, "AND"))
		words_next(&w);
	return token_is_word(&w.t, "CHAIN");
}

static void start_tx_statement(struct session *s)
{
	struct command *c = &s->command;
	enum statement_kind kind = c->in.st->kind;

	c->was_readonly = settings_is_readonly(&s->settings);
	c->chains = (kind == STATEMENT_COMMIT || kind == STATEMENT_ROLLBACK) && has_chain(c->in.st->sql);
	if (c->chains && s->tx != TX_EXPLICIT && s->tx != TX_FAILED)
		command_fail(s, "25P01", "%s AND CHAIN can only be used in transaction blocks", c->in.st->tag);
	else
		exec_start(s, &c->in, tx_done);
}

/* --- the commands --- */

void command_start(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e))
{
	static void (*const starts[])(struct session *) = {
	        [STATEMENT_BEGIN] = start_tx_statement,
	        [STATEMENT_COMMIT] = start_tx_statement,
	        [STATEMENT_ROLLBACK] = start_tx_statement,
	        [STATEMENT_SAVEPOINT] = start_tx_statement,
	        [STATEMENT_RELEASE] = start_tx_statement,
	        [STATEMENT_ROLLBACK_TO] = start_tx_statement,
	        [STATEMENT_COPY] = copy_start,
	        [STATEMENT_DECLARE] = cursor_declare,
	        [STATEMENT_FETCH] = cursor_fetch,
	        [STATEMENT_MOVE] = cursor_fetch,
	        [STATEMENT_CLOSE] = cursor_close,
	        [STATEMENT_PREPARE] = execute_prepare,
	        [STATEMENT_EXECUTE] = execute_start,
	};
	enum statement_kind kind = in->st->kind;

	if (kind >= sizeof(starts) / sizeof(starts[0]) || starts[kind] == NULL) {
		if (kind == STATEMENT_SQL)
			exec_start(s, in, done);
		else if (exec_begin(s, in, done))
			utility_start(s);
		return;
	}
	s->command.in = *in;
	s->command.done = done;
	s->op.tag[0] = '\0';
	if (s->tx == TX_FAILED && kind >= STATEMENT_COPY)
		command_fail(s, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
	else
		starts[kind](s);
}

void command_describe(struct session *s, struct statement *st)
{
	const struct statement *of = st->kind == STATEMENT_FETCH     ? cursor_of_fetch(s, st)
	                             : st->kind == STATEMENT_EXECUTE ? execute_statement_of(s, st)
	                                                             : NULL;
	size_t i;

	if (of == NULL || of->info.column_count == 0)
		return;
	shadow_info_done(&st->info);
	st->info.column_count = of->info.column_count;
	st->info.columns = mem_alloc(of->info.column_count * sizeof(*st->info.columns));
	for (i = 0; i < of->info.column_count; i++) {
		st->info.columns[i] = of->info.columns[i];
		st->info.columns[i].name = mem_strdup(of->info.columns[i].name);
	}
}

void command_done(struct session *s)
{
	struct command *c = &s->command;

	forget_inner(c);
	copy_free(s);
	execute_free(s);
	cursor_close_all(s);
	free(c->savepoints);
	c->savepoints = NULL;
	c->done = NULL;
}
