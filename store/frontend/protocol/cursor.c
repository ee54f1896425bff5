#include "store/frontend/protocol/cursor.h"

#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/extended.h"
#include "store/frontend/protocol/simple.h"
#include "store/frontend/session/session.h"
#include "store/frontend/statement/translated.h"
#include "store/frontend/text/words.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <uthash.h>

#define CURSOR_MAX_BYTES (64 * 1024 * 1024) /* of all cursors of a session */

/* Rows first, first + step, ...: count of them; then the cursor stands at position. */
struct walk {
	int64_t first, step, count, position;
};

/* The rows that are being sent. They have the types of the cursor's query, and are shown with the session's present settings. */
struct sending {
	struct walk walk;
	struct statement query; /* its members are borrowed */
	struct statement_typing typing;
	struct dq_value *values; /* of one row */
	int16_t format;          /* for an Execute */
};

struct cursor {
	UT_hash_handle hh;
	char name[64];
	unsigned serial;
	struct statement st; /* its query: the columns */
	struct buf data;     /* the rows' values, as put_value() makes them */
	size_t *rows, count; /* where they begin in data */
	size_t position;     /* 0: before the first, count + 1: behind the last */
	bool is_hold, is_forward_only, is_binary;
	char *text; /* the DECLARE */
	time_t declared_at;
	struct sending sending;
};

/* --- the table --- */

static void free_cursor(struct cursor *c)
{
	statement_done(&c->st);
	buf_done(&c->data);
	free(c->rows);
	free(c->sending.values);
	free(c->text);
	free(c);
}

static size_t size_of(const struct cursor *c, size_t row_count)
{
	return c->data.len + row_count * sizeof(*c->rows);
}

static void drop(struct session *s, struct cursor *c)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not follow uthash's links */
	HASH_DEL(s->command.cursors, c);
	s->command.cursor_bytes -= size_of(c, c->count);
	free_cursor(c);
}

static struct cursor *find(struct session *s, const char *name)
{
	struct cursor *c;

	HASH_FIND_STR(s->command.cursors, name, c);
	return c;
}

const struct statement *cursor_find(struct session *s, const char *name)
{
	const struct cursor *c = find(s, name);

	return c != NULL ? &c->st : NULL;
}

bool cursor_drop(struct session *s, const char *name)
{
	struct cursor *c = find(s, name);

	if (c != NULL)
		drop(s, c);
	return c != NULL;
}

void cursor_close_since(struct session *s, unsigned serial)
{
	struct cursor *c, *next;

	HASH_ITER(hh, s->command.cursors, c, next)
	{
		if (c->serial > serial)
			drop(s, c);
	}
}

void cursor_close_all(struct session *s)
{
	struct cursor *c, *next;

	HASH_ITER(hh, s->command.cursors, c, next)
	{
		drop(s, c);
	}
}

/* What is held now belongs to the session: no later ROLLBACK takes it away. */
void cursor_end_tx(struct session *s, bool is_committed)
{
	struct cursor *c, *next;

	HASH_ITER(hh, s->command.cursors, c, next)
	{
		if (c->serial == 0)
			continue;
		if (is_committed && c->is_hold)
			c->serial = 0;
		else
			drop(s, c);
	}
}

/* --- rows --- */

static void put_value(struct buf *out, const struct dq_value *v)
{
	char type = (char)v->type;
	bool has_bytes = v->type == DQ_TEXT || v->type == DQ_BLOB || v->type == DQ_ISO8601;

	buf_add(out, &type, 1);
	if (v->type == DQ_NULL)
		return;
	if (has_bytes)
		buf_add(out, &v->u.s.len, sizeof(v->u.s.len));
	buf_add(out, has_bytes ? v->u.s.data : (const char *)&v->u, has_bytes ? v->u.s.len : sizeof(v->u.i));
	if (has_bytes)
		buf_add(out, "", 1); /* a text is parsed when it is shown */
}

static const char *get_value(const char *at, struct dq_value *ret)
{
	memset(ret, 0, sizeof(*ret));
	ret->type = (enum dq_type)(unsigned char)*at++;
	if (ret->type == DQ_NULL)
		return at;
	if (ret->type != DQ_TEXT && ret->type != DQ_BLOB && ret->type != DQ_ISO8601) {
		memcpy(&ret->u, at, sizeof(ret->u.i));
		return at + sizeof(ret->u.i);
	}
	memcpy(&ret->u.s.len, at, sizeof(ret->u.s.len));
	ret->u.s.data = at + sizeof(ret->u.s.len);
	return ret->u.s.data + ret->u.s.len + 1;
}

static int keep_row(const struct exec_input *in, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct session *s = in->arg;
	struct buf *data = in->sink;
	struct cursor *c = find(s, "");
	size_t row = s->op.row_count; /* begins at 0 again if the query is repeated */

	if ((row & (row - 1)) == 0)
		c->rows = mem_resize(c->rows, (2 * row + 1) * sizeof(*c->rows));
	c->rows[row] = data->len;
	for (size_t i = 0; i < count; i++)
		put_value(data, &values[i]);
	if (count != in->st->info.column_count)
		return sqlerr_set(e, "0A000", "the schema has changed since this statement was prepared: retry the statement");
	if (s->command.cursor_bytes + size_of(c, row + 1) <= CURSOR_MAX_BYTES)
		return ERR_OK;
	sqlerr_set(e, "53400", "the cursors of this session exceed the memory limit of %d MB", CURSOR_MAX_BYTES / 1024 / 1024);
	sqlerr_hint(e, "Select fewer rows, paginate by key, or use COPY ... TO STDOUT.");
	return ERR_SQL;
}

/* --- DECLARE --- */

/* The cursor that is being declared is the session's already, under a name that nobody can ask for. */
static void declared_cb(struct session *s, const struct sqlerr *e)
{
	struct cursor *c = find(s, "");
	struct words w = words_start(s->command.in.st->sql, 1);

	if (e != NULL) {
		HASH_DEL(s->command.cursors, c);
		free_cursor(c);
		command_finish(s, NULL, e);
		return;
	}
	c->count = s->op.row_count;
	c->sending.values = mem_alloc(c->st.info.column_count * sizeof(*c->sending.values));
	HASH_DEL(s->command.cursors, c);
	statement_name(&w.t, c->name, sizeof(c->name));
	HASH_ADD_STR(s->command.cursors, name, c);
	s->command.cursor_bytes += size_of(c, c->count);
	command_finish(s, "DECLARE CURSOR", NULL);
}

static void read_cb(struct session *s, const struct sqlerr *e)
{
	struct command *command = &s->command;
	struct cursor *c = find(s, "");
	struct exec_input in = {.st = &c->st,
	                        .params = command->in.params,
	                        .param_count = command->in.param_count,
	                        .sink = &c->data,
	                        .put_row = keep_row,
	                        .arg = s};
	struct sqlerr own = SQLERR_INIT;

	if (e == NULL && (!statement_returns_rows(&command->inner) || !command->inner.info.is_readonly ||
	                  command->inner.kind != STATEMENT_SQL)) {
		sqlerr_set(&own, "42601", "DECLARE CURSOR requires a query, not \"%.32s\"", command->inner.tag);
		e = &own;
	}
	if (e != NULL) {
		declared_cb(s, e);
		return;
	}
	c->st = command->inner;
	memset(&command->inner, 0, sizeof(command->inner));
	exec_start(s, &in, declared_cb);
}

/* Up to the query; NULL when it is no DECLARE. */
static const char *read_options(struct words *w, struct cursor *c)
{
	for (;;) {
		if (words_eat(w, "BINARY"))
			c->is_binary = true;
		else if (words_eat(w, "NO SCROLL"))
			c->is_forward_only = true;
		else if (!words_eat(w, "INSENSITIVE") && !words_eat(w, "ASENSITIVE") && !words_eat(w, "SCROLL"))
			break;
	}
	if (!words_eat(w, "CURSOR"))
		return NULL;
	c->is_hold = !words_eat(w, "WITHOUT HOLD") && words_eat(w, "WITH HOLD");
	return words_eat(w, "FOR") ? w->t.at : NULL;
}

void cursor_declare(struct session *s)
{
	struct words w = words_start(s->command.in.st->sql, 1);
	struct cursor *c = mem_alloc(sizeof(*c));
	char name[64];
	const char *query;

	statement_name(&w.t, name, sizeof(name));
	words_next(&w);
	query = read_options(&w, c);
	if (name[0] != '\0' && query != NULL && (c->is_hold || s->tx != TX_NONE) && find(s, name) == NULL &&
	    !extended_has_portal(s, name)) {
		c->serial = ++s->command.cursor_serial;
		c->text = mem_strdup(s->command.in.st->sql);
		c->declared_at = time(NULL);
		HASH_ADD_STR(s->command.cursors, name, c);
		command_read(s, query, (size_t)(w.end - query), read_cb);
		return;
	}
	if (name[0] == '\0' || query == NULL)
		command_fail(s, "42601", "syntax error in DECLARE: expected DECLARE name CURSOR FOR query");
	else if (!c->is_hold && s->tx == TX_NONE)
		command_fail(s, "25P01", "DECLARE CURSOR can only be used in transaction blocks");
	else
		command_fail(s, "42P03", "cursor \"%s\" already exists", name);
	free_cursor(c);
}

/* --- FETCH and MOVE --- */

/* What a FETCH asks for, in PostgreSQL's terms. */
struct fetch {
	enum { FETCH_FORWARD, FETCH_ABSOLUTE, FETCH_RELATIVE } how;
	int64_t n; /* INT64_MAX, -INT64_MAX: all */
	char name[64];
};

static bool read_number(struct words *w, int64_t *ret)
{
	int64_t sign = token_is_symbol(&w->t, '-') ? -1 : 1;

	if (sign < 0 || token_is_symbol(&w->t, '+'))
		words_next(w);
	if (w->t.kind != TOKEN_NUMBER || strspn(w->t.at, "0123456789") < w->t.len)
		return false;
	*ret = sign * strtoll(w->t.at, NULL, 10);
	words_next(w);
	return true;
}

static bool read_fetch(const char *sql, struct fetch *f)
{
	struct words w = words_start(sql, 1);
	bool ok = true;

	f->how = FETCH_FORWARD;
	f->n = 1;
	if (words_eat(&w, "PRIOR")) {
		f->n = -1;
	} else if (words_eat(&w, "FIRST")) {
		f->how = FETCH_ABSOLUTE;
	} else if (words_eat(&w, "LAST")) {
		f->how = FETCH_ABSOLUTE;
		f->n = -1;
	} else if (words_eat(&w, "ABSOLUTE")) {
		f->how = FETCH_ABSOLUTE;
		ok = read_number(&w, &f->n);
	} else if (words_eat(&w, "RELATIVE")) {
		f->how = FETCH_RELATIVE;
		ok = read_number(&w, &f->n);
	} else if (!words_eat(&w, "NEXT")) {
		bool is_back = words_eat(&w, "BACKWARD");

		if (!is_back)
			(void)words_eat(&w, "FORWARD");
		if (words_eat(&w, "ALL"))
			f->n = INT64_MAX;
		else
			(void)read_number(&w, &f->n);
		f->n = is_back ? -f->n : f->n;
	}
	if (!words_eat(&w, "FROM"))
		(void)words_eat(&w, "IN");
	statement_name(&w.t, f->name, sizeof(f->name));
	words_next(&w);
	return ok && f->name[0] != '\0' && w.t.kind == TOKEN_END;
}

static struct walk one_row(int64_t row, int64_t last)
{
	struct walk walk = {row, 1, row >= 1 && row <= last, row < 1 ? 0 : row > last ? last + 1 : row};

	return walk;
}

static struct walk plan(const struct cursor *c, const struct fetch *f)
{
	int64_t last = (int64_t)c->count, at = (int64_t)c->position, left;
	struct walk walk;

	if (f->how == FETCH_ABSOLUTE)
		return one_row(f->n >= 0 ? f->n : last + 1 + f->n, last);
	if (f->how == FETCH_RELATIVE || f->n == 0)
		return one_row(f->n > last ? last + 1 : f->n < -last - 1 ? 0 : at + f->n, last);
	walk.step = f->n > 0 ? 1 : -1;
	walk.first = at + walk.step;
	left = f->n > 0 ? (at > last ? 0 : last - at) : (at == 0 ? 0 : at - 1);
	walk.count = (f->n > 0 ? f->n : -f->n) > left ? left : f->n > 0 ? f->n : -f->n;
	if (walk.count == (f->n > 0 ? f->n : -f->n))
		walk.position = at + walk.count * walk.step;
	else
		walk.position = f->n > 0 ? last + 1 : 0;
	return walk;
}

static bool goes_back(const struct cursor *c, const struct fetch *f, const struct walk *walk, bool is_move)
{
	if (f->how == FETCH_ABSOLUTE && f->n < 0)
		return true; /* counted from the end */
	if (f->how != FETCH_ABSOLUTE && f->n == 0)
		return !is_move && walk->count > 0; /* the same row again */
	return walk->position < (int64_t)c->position || (f->how == FETCH_ABSOLUTE && walk->position == (int64_t)c->position) ||
	       walk->step < 0;
}

static const struct dq_value *get_row_cb(void *arg, uint64_t row)
{
	const struct cursor *c = arg;
	const struct walk *walk = &c->sending.walk;
	const char *at = c->data.data + c->rows[walk->first + (int64_t)row * walk->step - 1];

	for (size_t i = 0; i < c->st.info.column_count; i++)
		at = get_value(at, &c->sending.values[i]);
	return c->sending.values;
}

/* Of `in`, only the formats and the sink count. The cursor moves even if a row fails, because rows may have been sent. */
static void send_rows(struct session *s, struct cursor *c, const struct walk *walk, const struct exec_input *in,
                      void (*done)(struct session *s, const struct sqlerr *e))
{
	struct sending *sending = &c->sending;
	struct exec_input own = {
	        .st = &sending->query, .formats = in->formats, .format_count = in->format_count, .sink = in->sink};
	struct sqlerr e = SQLERR_INIT;

	sending->walk = *walk;
	sending->query = c->st;
	if (!exec_begin(s, &own, done))
		return;
	c->position = (size_t)walk->position;
	if (c->st.typing != nullptr) {
		sending->query.typing = &sending->typing;
		if (zone_find(prepare_context(s).zone, &sending->typing.zone, &e) != ERR_OK) {
			exec_finish(s, &e);
			return;
		}
	}
	playback_start(s, &(struct playback){get_row_cb, c, (uint64_t)walk->count, c->st.info.column_count});
}

static void finish_fetch(struct session *s, uint64_t row_count, const struct sqlerr *e)
{
	char tag[64];

	snprintf(tag, sizeof(tag), "%s %" PRIu64, s->command.in.st->tag, row_count);
	command_finish(s, tag, e);
}

static void fetched_cb(struct session *s, const struct sqlerr *e)
{
	finish_fetch(s, s->op.row_count, e);
}

void cursor_fetch(struct session *s)
{
	bool is_move = s->command.in.st->kind == STATEMENT_MOVE;
	struct fetch f;
	struct cursor *c;
	struct walk walk;
	struct sqlerr e = SQLERR_INIT;

	if (!read_fetch(s->command.in.st->sql, &f)) {
		command_fail(s, "42601", "syntax error in %s: expected a direction, FROM and a cursor name",
		             s->command.in.st->tag);
		return;
	}
	c = find(s, f.name);
	if (c == NULL) {
		command_fail(s, "34000", "cursor \"%s\" does not exist", f.name);
		return;
	}
	walk = plan(c, &f);
	if (c->is_forward_only && goes_back(c, &f, &walk, is_move)) {
		sqlerr_set(&e, "55000", "cursor can only scan forward");
		sqlerr_hint(&e, "Declare it with SCROLL option to enable backward scan.");
		simple_undescribe(s);
		command_finish(s, NULL, &e);
		return;
	}
	if (!is_move) {
		send_rows(s, c, &walk, &s->command.in, fetched_cb);
		return;
	}
	c->position = (size_t)walk.position;
	finish_fetch(s, (uint64_t)walk.count, nullptr);
}

void cursor_execute(struct session *s, const char *name, int limit, void (*done)(struct session *s, const struct sqlerr *e))
{
	struct cursor *c = find(s, name);
	struct fetch f = {.how = FETCH_FORWARD, .n = limit > 0 ? limit : INT64_MAX};
	struct walk walk = plan(c, &f);

	c->sending.format = c->is_binary ? 1 : 0;
	send_rows(s, c, &walk, &(struct exec_input){.formats = &c->sending.format, .format_count = 1, .sink = &s->out}, done);
}

json_t *cursor_list(const struct cursor *cursors)
{
	json_t *list = json_array();
	const struct cursor *c;

	for (c = cursors; c != NULL; c = c->hh.next)
		json_array_append_new(list, json_pack("[s, s, b, b, b, I]", c->name, c->text, c->is_hold, c->is_binary,
		                                      !c->is_forward_only, (json_int_t)c->declared_at));
	return list;
}

static struct cursor *named_by(struct session *s, const struct statement *fetch)
{
	struct fetch f;

	return fetch->kind == STATEMENT_FETCH && read_fetch(fetch->sql, &f) ? find(s, f.name) : NULL;
}

const struct statement *cursor_of_fetch(struct session *s, const struct statement *st)
{
	const struct cursor *c = named_by(s, st);

	return c != NULL ? &c->st : NULL;
}

bool cursor_is_binary(struct session *s, const struct statement *fetch)
{
	const struct cursor *c = named_by(s, fetch);

	return c != NULL && c->is_binary;
}

bool cursor_has_binary(struct session *s, const char *name)
{
	const struct cursor *c = find(s, name);

	return c != NULL && c->is_binary;
}

/* --- CLOSE --- */

void cursor_close(struct session *s)
{
	struct words w = words_start(s->command.in.st->sql, 1);
	char name[64];

	if (token_is_word(&w.t, "ALL")) {
		cursor_close_all(s);
		command_finish(s, "CLOSE CURSOR ALL", NULL);
		return;
	}
	statement_name(&w.t, name, sizeof(name));
	if (cursor_drop(s, name))
		command_finish(s, "CLOSE CURSOR", NULL);
	else
		command_fail(s, "34000", "cursor \"%s\" does not exist", name);
}
