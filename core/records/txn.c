#include "core/records/txn.h"

#include "core/base/clock.h"
#include "core/node/node.h"

#include <stdlib.h>
#include <string.h>

#define SUBMIT_MS 5000

struct submission {
	txn_cb cb;
	void *arg;
};

void txn_begin(struct buf *b)
{
	txn_require(b, "EXISTS (SELECT 1 FROM controller WHERE generation = ?)", this_node->generation);
}

void txn_event(struct buf *b, const char *severity, const char *group, const char *text)
{
	sql_add(b, "INSERT INTO event (at, generation, severity, group_name, text) VALUES (?, ?, ?, ?, ?);", clock_wall_ms(),
	        this_node->generation, severity, group, text);
}

void txn_commit(struct buf *b, int limit_ms, store_cb cb, void *arg)
{
	buf_puts(b, "SELECT 1");
	records_query(b->data, limit_ms, cb, arg);
	buf_done(b);
}

void txn_note(const char *severity, const char *group, const char *text, int limit_ms)
{
	struct buf b = {0};

	txn_begin(&b);
	txn_event(&b, severity, group, text);
	txn_commit(&b, limit_ms, NULL, NULL);
}

static void submitted(void *arg, const struct store_answer *got)
{
	struct submission *s = arg;
	struct err e = ERR_INIT;

	if (got->outcome == STORE_UNKNOWN)
		(void)err_set(&e, ERR_AMBIGUOUS, "no response from the store: the change may have been committed");
	else if (got->outcome != STORE_DONE && strcmp(got->sqlstate, TXN_GUARD_FAILED) == 0)
		(void)err_set(&e, ERR_REFUSED, "the cluster changed concurrently: try again");
	else if (got->outcome != STORE_DONE)
		(void)err_set(&e, store_error(got->outcome, got->sqlstate), "could not save the change: %s %s", got->sqlstate,
		              got->message);
	s->cb(s->arg, &e, store_has_row(got) ? PQgetvalue(got->res, 0, 0) : "");
	free(s);
}

void txn_submit(struct buf *b, const char *group, const char *event, const char *select, txn_cb cb, void *arg)
{
	struct submission *s = mem_alloc(sizeof *s);

	*s = (struct submission){cb, arg};
	txn_event(b, "info", group, event);
	buf_puts(b, select != NULL ? select : "SELECT ''");
	records_query(b->data, SUBMIT_MS, submitted, s);
	buf_done(b);
}
