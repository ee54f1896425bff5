#include "store/frontend/session/counters.h"

#include "store/dq/names.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/token_step.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A call in the statement's text. */
struct call {
	struct token name, open, close;
	const char *end;        /* of the statement */
	const char *setval_end; /* of the last setval() so far, whose arguments are evaluated before it changes anything */
	bool has_clauses;       /* the statement may evaluate its calls for several rows, or out of order */
};

/* --- writing the values --- */

/* A plain number would be a column's position in ORDER BY. */
static void put_number(struct buf *out, int64_t value)
{
	buf_printf(out, "(%" PRId64 "+0)", value);
}

static int check_known(const struct counters *c, unsigned uses, struct sqlerr *e)
{
	unsigned missing = c->unknown & uses;

	if (missing == 0)
		return ERR_OK;
	sqlerr_set(e, "55000", "%s() is not known in this session",
	           (missing & USES_LAST_ID) != 0   ? "last_insert_rowid"
	           : (missing & USES_CHANGES) != 0 ? "changes"
	                                           : "total_changes");
	sqlerr_hint(e, "Call it in the transaction that wrote the rows, or use RETURNING.");
	return ERR_SQL;
}

static int text_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *)
{
	if (count == 1 && values[0].type == DQ_TEXT)
		buf_add(arg, values[0].u.s.data, values[0].u.s.len);
	return ERR_OK;
}

static unsigned long highest_param(const char *sql, const char *end)
{
	unsigned long highest = 0, n;
	struct token t;

	for (t = token_next_solid(sql, end); t.kind != TOKEN_END; t = token_after(&t, end)) {
		n = token_is_symbol(&t, '?') ? strtoul(t.at + 1, NULL, 10) : highest;
		highest = token_is_symbol(&t, '?') && !isdigit((unsigned char)t.at[1]) ? highest + 1
		          : n > highest                                                ? n
		                                                                       : highest;
	}
	return highest;
}

/* Append the text that function(arguments) returns on the shadow. The arguments may use parameters, but no columns. */
static int evaluate(struct session *s, const char *function, const struct token range[2], struct buf *out, struct sqlerr *e)
{
	struct shadow_call call = {.params = s->op.in.params, .param_count = s->op.in.param_count};
	unsigned long before = highest_param(s->op.in.st->sql, range[0].at);
	struct buf sql = {0};
	int rc;

	/* A parameter without a number follows the highest before it. */
	buf_printf(&sql, "SELECT iif(0, %s%lu, %s%.*s))", before > 0 ? "?" : "", before, function,
	           (int)(range[1].at - range[0].at), range[0].at);
	call.sql = sql.data;
	call.len = sql.len;
	rc = shadow_run(s->db->shadow, &call, text_cb, out, e);
	e->position = 0;
	buf_done(&sql);
	return rc;
}

/* The parameters of the replaced arguments stay in the text, because their values are sent. */
static void put_replacement(struct buf *out, const char *value, const struct token range[2])
{
	struct token t, number;

	buf_printf(out, "coalesce(%s", value);
	for (t = range[0]; t.at < range[1].at; t = token_after(&t, range[1].at)) {
		number = token_next(t.at + t.len, range[1].at);
		if (token_is_symbol(&t, '?'))
			buf_printf(out, ", ?%.*s", number.kind == TOKEN_NUMBER ? (int)number.len : 0, number.at);
	}
	buf_puts(out, ", NULL)");
}

static struct token end_of_argument(struct token t, const char *end)
{
	for (t = token_after(&t, end); t.kind != TOKEN_END && !token_is_symbol(&t, ',') && token_depth(&t) >= 0;) {
		if (token_depth(&t) > 0)
			t = token_closing(t, end);
		t = token_after(&t, end);
	}
	return t;
}

static int put_currval(struct session *s, const char *table, struct buf *out, struct sqlerr *e)
{
	const json_t *value = json_object_get(s->counters.currvals, table);

	if (value == NULL)
		return sqlerr_set(e, "55000", "currval of the sequence of table \"%s\" is not yet defined in this session",
		                  table);
	put_number(out, json_integer_value(value));
	return ERR_OK;
}

/* nextval('vm_id_seq') becomes mha_nextval('vm'), which runs on the leader. */
static void put_advance(struct session *s, const struct call *call, const char *table, struct buf *out)
{
	struct counters *c = &s->counters;
	struct token second = end_of_argument(call->open, call->end);
	bool has_third = second.at != call->close.at && end_of_argument(second, call->end).at != call->close.at;

	c->is_traceable = c->advanced.len == 0 && !has_third;
	names_add(&c->advanced, table);
	buf_puts(&c->sql, token_is_word(&call->name, "nextval") ? "mha_nextval(" : "mha_setval(");
	quote_text(out, table);
}

/* The session's values are written into the text before the statement runs. */
static int refuse_stale_value(struct sqlerr *e)
{
	sqlerr_set(e, "0A000", "currval() and lastval() are not supported in a statement that advances their sequence");
	sqlerr_hint(e, "Call them in a statement of their own, or get the key from RETURNING or nextval().");
	return ERR_SQL;
}

/* The table for which an INSERT of the postgresql dialect generates keys; "": none. */
static const char *generating_table(const struct statement *st)
{
	bool generates = st->info.key == KEY_GENERATED || st->info.key == KEY_UNKNOWN;

	return st->typing != NULL && generates ? names_first(st->info.tables) : "";
}

static bool may_follow_advance(const struct counters *c, const struct call *call)
{
	return call->name.at > call->setval_end && (call->has_clauses || c->advanced.len > 0);
}

/* The calls whose arguments name a sequence. *ret_next is where the copying continues. */
static int put_sequence_call(struct session *s, const struct call *call, const char **ret_next, struct sqlerr *e)
{
	bool is_lookup = token_is_word(&call->name, "pg_get_serial_sequence"),
	     is_currval = token_is_word(&call->name, "currval");
	const struct token range[2] = {call->open, is_lookup ? call->close : end_of_argument(call->open, call->end)};
	struct buf name = {0}, value = {0};
	int rc = evaluate(s, is_lookup ? "pg_get_serial_sequence" : "mha_sequence_table", range, &name, e);

	if (is_currval && name.len > 0 && may_follow_advance(&s->counters, call))
		names_add(&s->counters.read, name.data);
	if (rc == ERR_OK && name.len == 0)
		buf_puts(&value, "NULL");
	else if (rc == ERR_OK && is_lookup)
		quote_text(&value, name.data);
	else if (rc == ERR_OK && is_currval && strcasecmp(name.data, generating_table(s->op.in.st)) == 0)
		rc = refuse_stale_value(e);
	else if (rc == ERR_OK && is_currval)
		rc = put_currval(s, name.data, &value, e);
	else if (rc == ERR_OK)
		put_advance(s, call, name.data, &value);
	if (rc == ERR_OK)
		put_replacement(&s->counters.sql, value.data, range);
	*ret_next = is_lookup || is_currval || name.len == 0 ? call->close.at + 1 : range[1].at;
	buf_done(&name);
	buf_done(&value);
	return rc;
}

/* Leaves *ret_next unchanged if the call is not ours. */
static int put_call(struct session *s, const struct call *call, const char **ret_next, struct sqlerr *e)
{
	static const char *const with_sequence[] = {"currval", "nextval", "setval", "pg_get_serial_sequence"};
	struct counters *c = &s->counters;
	const struct shadow_info *info = &s->op.in.st->info;

	if (token_is_one_of(&call->name, with_sequence, 4))
		return info->is_local && !token_is_word(&call->name, "currval") ? ERR_OK
		                                                                : put_sequence_call(s, call, ret_next, e);
	if (token_is_word(&call->name, "lastval") && (info->uses & USES_NEXTVAL) != 0 && may_follow_advance(c, call))
		return refuse_stale_value(e);
	if (token_is_word(&call->name, "lastval") && generating_table(s->op.in.st)[0] != '\0')
		return refuse_stale_value(e);
	if (token_is_word(&call->name, "lastval") && c->lastval == 0)
		return sqlerr_set(e, "55000", "lastval is not yet defined in this session");
	if (token_is_word(&call->name, "lastval"))
		put_number(&c->sql, c->lastval);
	else if (token_is_word(&call->name, "changes"))
		put_number(&c->sql, (int64_t)c->changes);
	else if (token_is_word(&call->name, "total_changes"))
		put_number(&c->sql, (int64_t)c->total_changes);
	else if (token_is_word(&call->name, "last_insert_rowid") && info->is_readonly)
		put_number(&c->sql, c->last_id); /* a write starts with it (effect.h), and may change it on the way */
	else
		return ERR_OK;
	*ret_next = call->close.at + 1;
	return ERR_OK;
}

/* INTO changes (a, b), WITH changes(a) AS and their like name a table. */
static bool read_call(const struct token *before, struct call *call)
{
	struct token first = token_after(&call->open, call->end);

	if (!token_is_symbol(&call->open, '(') || token_is_word(before, "INTO") || token_is_symbol(before, '.'))
		return false;
	call->close = token_closing(call->open, call->end);
	return call->close.kind != TOKEN_END && (first.at == call->close.at || !token_is_word(&call->name, "changes"));
}

static bool has_clauses(const char *sql)
{
	static const char *const words[] = {"FROM", "WHERE", "HAVING", "ORDER", "LIMIT"};
	const char *end = sql + strlen(sql);
	struct token t = token_next_solid(sql, end);

	while (t.kind != TOKEN_END && !token_is_one_of(&t, words, countof(words)))
		t = token_after(&t, end);
	return t.kind != TOKEN_END;
}

int counters_apply(struct session *s, const char **ret_sql, struct sqlerr *e)
{
	const struct statement *st = s->op.in.st;
	struct counters *c = &s->counters;
	const char *at = st->sql, *next;
	struct call call = {.setval_end = at};
	struct token t, before = {0};

	*ret_sql = st->sql;
	if (st->info.uses == 0)
		return ERR_OK;
	if (check_known(c, st->info.uses, e) != ERR_OK)
		return ERR_SQL;
	buf_clear(&c->sql);
	buf_clear(&c->advanced);
	buf_clear(&c->read);
	call.has_clauses = has_clauses(at);
	for (call.end = at + strlen(at); at < call.end; at = next) {
		t = call.name = token_next(at, call.end);
		if (t.kind == TOKEN_QUOTED) /* "changes"() */
			call.name = (struct token){TOKEN_WORD, t.at + 1, t.len - 2};
		call.open = token_after(&t, call.end);
		next = NULL;
		if (call.name.kind == TOKEN_WORD && read_call(&before, &call) && put_call(s, &call, &next, e) != ERR_OK)
			return ERR_SQL;
		if (next != NULL && token_is_word(&call.name, "setval"))
			call.setval_end = call.close.at;
		if (next == NULL) {
			buf_add(&c->sql, t.at, t.len);
			next = t.at + t.len;
		}
		before = t.kind == TOKEN_SPACE ? before : t;
	}
	for (const char *table = names_first(c->read.data); table != NULL; table = names_next(table))
		if (names_have(c->advanced.data, table))
			return refuse_stale_value(e);
	*ret_sql = c->sql.data;
	return ERR_OK;
}

/* --- following the statements --- */

/* 0: it is not known any more. */
static void set_currval(struct counters *c, const char *table, int64_t value)
{
	json_t *old = json_object_get(c->currvals, table);

	c->lastval = value;
	if (c->currvals == NULL)
		c->currvals = json_object();
	if (value == 0)
		json_object_del(c->currvals, table);
	else if (old != NULL)
		json_integer_set(old, value);
	else
		json_object_set_new(c->currvals, table, json_integer(value));
}

static void note_write(struct counters *c, const struct op *op)
{
	const struct statement *st = op->in.st;
	const struct effect *effect = &op->effect;
	bool is_insert = strcmp(st->tag, "INSERT 0") == 0;

	if (!is_insert && strcmp(st->tag, "UPDATE") != 0 && strcmp(st->tag, "DELETE") != 0)
		return;
	c->changes = statement_counts_rows(st) ? op->row_count : op->changes;
	c->total_changes += effect->total_changes;
	c->unknown &= ~(unsigned)(USES_CHANGES | (effect->has_inserted ? USES_LAST_ID : 0));
	if (effect->is_known)
		c->last_id = effect->last_id;
	else
		c->unknown |= USES_TOTAL_CHANGES | (is_insert ? USES_LAST_ID : 0);
	if (st->info.key == KEY_GENERATED || st->info.key == KEY_UNKNOWN)
		set_currval(c, names_first(st->info.tables),
		            st->info.key == KEY_GENERATED && effect->is_known && effect->has_inserted ? effect->last_id : 0);
}

void counters_note(struct session *s)
{
	struct counters *c = &s->counters;
	const struct op *op = &s->op;
	const char *table;

	if (!op->in.st->info.is_readonly)
		note_write(c, op);
	if ((op->in.st->info.uses & USES_NEXTVAL) != 0)
		for (table = names_first(c->advanced.data); table != NULL; table = names_next(table))
			set_currval(c, table, c->is_traceable && op->effect.is_known ? op->effect.last_id : 0);
}

void counters_done(struct counters *c)
{
	json_decref(c->currvals);
	buf_done(&c->sql);
	buf_done(&c->advanced);
	buf_done(&c->read);
	*c = (struct counters){0};
}

void counters_forget(struct counters *c)
{
	counters_done(c);
	c->unknown = USES_LAST_ID | USES_CHANGES | USES_TOTAL_CHANGES;
}
