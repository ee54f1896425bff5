#include "store/db/writer_join.h"

#include "store/db/writer_log.h"
#include "store/db/writer_merge.h"
#include "store/shim/interrupt.h"

#include <string.h>

/* dqlite stops at an empty statement, so there may be no second semicolon. The rest closes whatever comment the text left open,
 * which would swallow what follows. The next mark must follow the semicolon at once. */
static void put_statement(struct buf *b, const char *sql)
{
	size_t len = strlen(sql);

	while (len > 0 && strchr("; \t\r\n", sql[len - 1]) != NULL)
		len--;
	buf_add(b, sql, len);
	buf_puts(b, "\n/**/;");
}

static void put_single(struct writer_text *t, struct writer_unit *u)
{
	u->run_id = u->id;
	interrupt_count(u->id);
	writer_unit_watch(u, u->id, &u->stmt);
	writer_unit_put_mark(u, &t->sql, &u->stmt);
	put_statement(&t->sql, u->stmt.sql);
	writer_text_add_params(t, u->stmt.params, u->stmt.param_count);
}

/* Each row must have counted as one change, or nobody knows whose did not: a trigger or DO NOTHING may have dropped it. abs()
 * of the least integer is an error, and that ends the request before its COMMIT. */
static void put_merged(struct writer_text *t, struct writer_unit *first, const struct merge *m, unsigned count)
{
	struct writer_unit *u = first;
	uint64_t id = interrupt_next_id();
	unsigned i;

	interrupt_put_mark_for(&t->sql, id, first->stmt.schema);
	merge_put(&t->sql, first->stmt.sql, m, count);
	buf_printf(&t->sql, "\n;SELECT 1 WHERE abs(-9223372036854775807 - (changes() <> %u)) IS NULL;", count);
	for (i = 0; i < count; i++, u = TAILQ_NEXT(u, link)) {
		u->run_id = id;
		writer_unit_watch(u, id, &u->stmt);
		writer_text_add_params(t, u->stmt.params, u->stmt.param_count);
	}
}

/* `first` and those behind it with the same text. Returns the next one. */
static struct writer_unit *put_batch(struct writer_text *t, struct writer_unit *first, bool may_merge, bool *ret_is_merged)
{
	struct writer_unit *u = TAILQ_NEXT(first, link);
	struct merge m;
	unsigned count = 1;

	may_merge = may_merge && !first->stmt.is_unmergeable && first->stmt.author[0] == '\0'; /* each row has its own */
	for (; may_merge && u != NULL && u->stmt.param_count == first->stmt.param_count && writer_unit_is_like(u, first);
	     count++)
		u = TAILQ_NEXT(u, link);
	if (count > 1 && merge_find(first->stmt.sql, &m) && m.param_count == first->stmt.param_count) {
		put_merged(t, first, &m, count);
		*ret_is_merged = true;
		return u;
	}
	put_single(t, first);
	return TAILQ_NEXT(first, link);
}

bool writer_join_send(struct writer *w, bool may_merge, dq_cb cb)
{
	struct writer_text t = {0};
	struct writer_unit *u = TAILQ_FIRST(&w->group);
	bool is_merged = false;

	buf_puts(&t.sql, "BEGIN IMMEDIATE;");
	while (u != NULL)
		u = put_batch(&t, u, may_merge, &is_merged);
	writer_put_records(w, &t);
	w->commit_id = interrupt_next_id();
	interrupt_count(w->commit_id);
	interrupt_put_mark(&t.sql, w->commit_id);
	buf_puts(&t.sql, "COMMIT");
	dq_exec(w->dq, t.sql.data, t.params, t.param_count, cb, w);
	writer_text_done(&t);
	return is_merged;
}

/* --- the answer --- */

/* Its statement runs no more, or nobody waits for it. What was asked for one unit stays when the group failed: it stops the
 * same statement when that runs alone. */
static void settle_unit(struct writer_unit *u, const struct dq_result *r, bool is_over)
{
	struct dq_result one = *r;

	one.changes = 1;
	if (u->run_id != u->id) { /* merged with others */
		if (r->code == DQ_DISCONNECTED)
			interrupt_request(u->run_id);
		else
			interrupt_forget(u->run_id);
		if (is_over)
			interrupt_forget(u->id);
	} else {
		(void)interrupt_take_count(u->id, &one.changes);
		if (is_over)
			writer_unit_note_answer(u, r);
	}
	u->run_id = 0;
	if (r->code == 0)
		writer_unit_keep(u, &one);
}

static enum join_outcome outcome_of(const struct dq_result *r, bool was_begun, bool has_ended)
{
	if (r->code == 0)
		return has_ended ? JOIN_COMMITTED : JOIN_FAILED;
	if (r->code == DQ_NOT_LEADER || r->code == DQ_NOT_OPEN || !r->was_sent)
		return JOIN_LOST;
	if (r->code == DQ_LEADERSHIP_LOST) /* also told of what came before the COMMIT */
		return was_begun ? JOIN_AMBIGUOUS : JOIN_LOST;
	return r->code == DQ_DISCONNECTED ? JOIN_AMBIGUOUS : JOIN_FAILED;
}

enum join_outcome writer_join_settle(struct writer *w, const struct dq_result *r)
{
	bool was_begun = interrupt_has_started(w->commit_id);
	uint64_t none;
	enum join_outcome outcome = outcome_of(r, was_begun, interrupt_take_count(w->commit_id, &none));
	struct dq_result answer = *r;
	struct writer_unit *u;

	answer.revision = w->revision;
	TAILQ_FOREACH(u, &w->group, link)
	settle_unit(u, &answer, outcome != JOIN_FAILED);
	return outcome;
}
