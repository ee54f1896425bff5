#include "core/api/request/change.h"

#include "core/link/message.h"
#include "core/api/request/postpone.h"
#include "core/base/log.h"
#include "core/jobs/trust.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMIT_MS 5000

struct change_job {
	struct control *c;
	struct http_request *http;
	char text[200];
	bool is_setting;
};

/* What was never sent can wait for the next controller, whatever it is; what may have been applied only if twice is once. */
static bool may_wait(const struct change_job *j, enum store_outcome outcome, const char *sqlstate)
{
	return outcome == STORE_UNKNOWN ? j->is_setting : strcmp(sqlstate, "08003") == 0;
}

static void recorded(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct change_job *j = arg;
	struct control *c = j->c;
	char text[400];

	(void)res;
	if (outcome == STORE_DONE) {
		log_info("operator", "%s", j->text);
		api_json(j->http, 200, json_pack("{s:o}", "text", api_text(j->text)));
	} else if (!may_wait(j, outcome, sqlstate) || !postpone(c->postponed, j->http)) {
		snprintf(text, sizeof text, "could not save the change: %s %s", sqlstate, message);
		api_error(j->http, store_error(outcome, sqlstate), text, "see `mha-shell cluster status`");
	}
	free(j);
	if (c->leadership == LEADERSHIP_ACTIVE)
		leadership_lost(c, "the configuration changed; reloading the cluster state");
}

static void record(struct control *c, struct http_request *r, const char *sql, const char *text, bool is_setting)
{
	struct change_job *j = mem_alloc(sizeof *j);
	struct buf b = {0};

	j->c = c;
	j->http = r;
	j->is_setting = is_setting;
	str_copy(j->text, sizeof j->text, text);
	persist_guard(&b, c->generation);
	buf_puts(&b, sql);
	trust_event_row(c, &b, "info", text);
	buf_puts(&b, "SELECT 1");
	store_session_query(c->store, b.data, COMMIT_MS, recorded, j);
	buf_done(&b);
}

void change_record(struct control *c, struct http_request *r, const char *sql, const char *text)
{
	record(c, r, sql, text, false);
}

void change_set(struct control *c, struct http_request *r, const char *sql, const char *text)
{
	record(c, r, sql, text, true);
}
