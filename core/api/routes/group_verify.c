/* POST /v1/groups/GROUP/verify: begin a verification, now or at "at", ms since 1970. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/jobs/verification.h"
#include "core/records/txn.h"

#include <stdio.h>

void api_group_verify(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const json_t *at = json_object_get(body, "at"), *rate = json_object_get(body, "rate");
	struct err e = ERR_INIT;
	struct buf sql = {0};
	struct change_answer answer = {.hint = "`mha-shell cluster status` shows whether the verification has begun"};
	char event[200];
	int64_t id = 0;

	if ((at != NULL && !json_is_integer(at)) || (rate != NULL && json_string_length(rate) == 0)) {
		api_error(r, ERR_INVAL, "\"at\" must be a time in ms since 1970, and \"rate\" a text such as \"50MB\"", NULL);
		return;
	}
	txn_begin(&sql);
	if (verification_request(g->name, json_integer_value(at), object_text(body, "rate"), &sql, &id, &e) != ERR_OK) {
		buf_done(&sql);
		api_error(r, e.code, e.text, NULL);
		return;
	}
	answer.body = json_pack("{s:I}", "id", (json_int_t)id);
	snprintf(event, sizeof event, "group %s: verification %s by %.40s", g->name, at != NULL ? "scheduled" : "requested",
	         http_name(r));
	change_submit(r, &sql, g->name, event, &answer);
}
