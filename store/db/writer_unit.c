#include "store/db/writer_unit.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/dq/names.h"
#include "store/shim/interrupt.h"

#include <stdlib.h>
#include <string.h>

struct writer_unit *writer_unit_new(struct writer *w, dq_cb cb, void *arg)
{
	struct writer_unit *u = mem_alloc(sizeof(*u));

	u->w = w;
	u->id = interrupt_next_id();
	u->queued_ns = clock_now_ns();
	u->cb = cb;
	u->arg = arg;
	return u;
}

void writer_unit_watch(struct writer_unit *u, uint64_t id, const struct writer_stmt *stmt)
{
	effect_watch(&u->watch, id, names_first(stmt->tables), stmt->last_id);
}

struct effect writer_effect(struct writer_unit *u)
{
	return effect_take(&u->watch);
}

void writer_unit_put_mark(const struct writer_unit *u, struct buf *b, const struct writer_stmt *stmt)
{
	interrupt_put_mark_for(b, u->id, stmt->schema);
	if (stmt->author[0] != '\0')
		history_sign(b, stmt->author, stmt->is_ddl);
}

void writer_unit_put_marked(struct writer_unit *u, struct buf *b, const struct writer_stmt *stmt)
{
	u->run_id = u->id;
	writer_unit_watch(u, u->id, stmt);
	writer_unit_put_mark(u, b, stmt);
	buf_puts(b, stmt->sql);
}

void writer_unit_note_answer(struct writer_unit *u, const struct dq_result *r)
{
	if (r->code == DQ_DISCONNECTED)
		interrupt_request(u->id); /* it may still run, holding the lock that the next writer needs */
	else
		interrupt_forget(u->id);
	u->run_id = 0;
	u->is_to_stop = false;
}

/* --- the copy: values, their data, the text, tables, in one piece of memory --- */

static char *put(char **at, const char *data, size_t len)
{
	char *copy = *at;

	if (len > 0)
		memcpy(copy, data, len);
	*at += len;
	return copy;
}

static void copy_values(struct dq_value *to, const struct writer_stmt *stmt, char **at)
{
	size_t i;

	for (i = 0; i < stmt->param_count; i++) {
		to[i] = stmt->params[i];
		if (dq_has_bytes(&to[i])) {
			to[i].u.s.data = put(at, to[i].u.s.data, to[i].u.s.len);
			*(*at)++ = '\0';
		}
	}
}

void writer_unit_set_stmt(struct writer_unit *u, const struct writer_stmt *stmt)
{
	size_t sql_len = strlen(stmt->sql), tables_size = names_size(stmt->tables), i;
	struct dq_value *values;
	char *at;

	u->bytes = sql_len;
	for (i = 0; i < stmt->param_count; i++)
		u->bytes += dq_has_bytes(&stmt->params[i]) ? stmt->params[i].u.s.len + 1 : 0;
	values = mem_alloc(stmt->param_count * sizeof(*values) + u->bytes + 1 + tables_size);
	at = (char *)(values + stmt->param_count);
	u->stmt = *stmt;
	u->stmt.params = values;
	copy_values(values, stmt, &at);
	u->stmt.sql = put(&at, stmt->sql, sql_len + 1);
	u->stmt.tables = tables_size > 0 ? put(&at, stmt->tables, tables_size) : NULL;
	u->hash = str_hash(stmt->sql, sql_len);
}

bool writer_unit_is_like(const struct writer_unit *u, const struct writer_unit *other)
{
	return u->hash == other->hash && u->stmt.schema == other->stmt.schema && strcmp(u->stmt.sql, other->stmt.sql) == 0;
}

void writer_unit_free(struct writer_unit *u)
{
	if (u->is_to_stop)
		interrupt_forget(u->id);
	(void)effect_take(&u->watch);
	free((struct dq_value *)u->stmt.params);
	free(u->message);
	kept_rows_done(&u->rows);
	buf_done(&u->tables);
	free(u);
}

/* --- the answer --- */

void writer_unit_keep(struct writer_unit *u, const struct dq_result *r)
{
	free(u->message);
	u->message = r->code != 0 ? mem_strdup(r->message) : NULL;
	u->code = r->code;
	u->last_id = r->last_id;
	u->changes = r->changes;
	u->revision = r->revision;
	u->was_sent = r->was_sent;
}

void writer_unit_complete(struct writer_unit *u, const struct dq_result *r)
{
	if (!u->is_abandoned)
		u->cb(u->arg, r);
	writer_unit_free(u);
}

void writer_unit_complete_kept(struct writer_unit *u)
{
	struct dq_result r = {.code = u->code,
	                      .message = u->message != NULL ? u->message : "",
	                      .last_id = u->last_id,
	                      .changes = u->changes,
	                      .revision = u->revision,
	                      .is_last = true,
	                      .was_sent = u->was_sent};

	if (u->code == 0 && u->rows.column_count > 0) { /* like dqlite's answer to a query, it has no count of changes */
		kept_rows_show(&u->rows, &r);
		r.revision = u->revision;
	}
	writer_unit_complete(u, &r);
}
