#include "core/api/request/change.h"

#include "core/api/request/postpone.h"
#include "core/base/log.h"
#include "core/leader/decisions.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>

#define COMMIT_MS 5000
#define RELOADING "the configuration changed; reloading the cluster state"

struct change_job {
	struct http_request *http;
	char text[400];
	unsigned kind;
};

/* What was never sent can wait for the next controller, whatever it is; what may have been applied only if twice is once. */
static bool may_wait(const struct change_job *j, enum store_outcome outcome, const char *sqlstate)
{
	return outcome == STORE_UNKNOWN ? (j->kind & CHANGE_REPEATABLE) != 0 : strcmp(sqlstate, "08003") == 0;
}

static void recorded(void *arg, const struct store_answer *got)
{
	struct change_job *j = arg;
	bool is_kept = (j->kind & CHANGE_NEW_GENERATION) == 0;

	if (got->outcome == STORE_DONE) {
		log_info("operator", "%s", j->text);
		api_json(j->http, 200, json_pack("{s:o}", "text", api_text(j->text)));
	} else if (!may_wait(j, got->outcome, got->sqlstate) || !postpone(j->http)) {
		api_errorf(j->http, store_error(got->outcome, got->sqlstate), "see `mha-shell cluster status`",
		           "could not save the change: %s %s", got->sqlstate, got->message);
	}
	free(j);
	if (is_kept)
		leader_refresh(RELOADING);
	else if (node_has_generation())
		leader_reload(RELOADING);
}

void change_record(struct http_request *r, struct buf *sql, const char *group, const char *text, unsigned kind)
{
	struct change_job *j = mem_alloc(sizeof *j);
	struct buf b = {0};

	j->http = r;
	j->kind = kind;
	str_copy(j->text, sizeof j->text, text);
	txn_begin(&b);
	buf_puts(&b, sql->data);
	buf_done(sql);
	txn_event(&b, "info", group, text);

	/* The session keeps the order: earlier decisions, the change, the read of the records. */
	decisions_flush();
	txn_commit(&b, COMMIT_MS, recorded, j);
	if ((kind & CHANGE_BARRIER) != 0)
		leader_refresh(RELOADING);
}

struct submission {
	struct http_request *http;
	struct change_answer answer;
};

static void submitted(void *arg, const struct err *e, const char *result)
{
	struct submission *s = arg;
	const struct change_answer *a = &s->answer;

	(void)result;
	if (e->code == ERR_OK && a->committed != NULL)
		a->committed(a->body);
	if (e->code == ERR_OK)
		api_json(s->http, 200, json_incref(a->body));
	else if (e->code == ERR_REFUSED && a->missing[0] != '\0')
		api_errorf(s->http, ERR_NOTFOUND, a->missing_hint, "%s does not exist, or the leader has just changed",
		           a->missing);
	else
		api_error(s->http, e->code, e->text, a->hint);
	json_decref(a->body);
	free(s);
}

void change_submit(struct http_request *r, struct buf *sql, const char *group, const char *event, const struct change_answer *a)
{
	struct submission *s = mem_alloc(sizeof *s);

	*s = (struct submission){r, *a};
	txn_submit(sql, group, event, NULL, submitted, s);
}
