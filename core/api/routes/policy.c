/* Policies of the whole cluster. A missing row means the default. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/request/rows.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>

#define READ_MS 3000

static void listed(void *arg, const struct store_answer *got)
{
	json_auto_t *rows = records_value(got);
	json_t *list;

	if (!api_has_answer(arg, got))
		return;
	list = json_array();
	for (const struct policy *p = NULL; (p = policy_next(POLICY_CLUSTER, p)) != NULL;) {
		struct policy_value v = policy_read(POLICY_CLUSTER, p->name, object_text(rows, p->name));

		json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:s}", "name", p->name, "value", policy_format(p, &v),
		                                      "default", p->standard, "help", p->help));
	}
	api_json(arg, 200, json_pack("{s:o}", "policies", list));
}

void api_policy(struct http_request *r)
{
	records_query("SELECT json_group_object(name, value) FROM policy", READ_MS, listed, r);
}

static void set_done(const json_t *answer)
{
	policy_rows_update(object_text(answer, "name"), object_text(answer, "value"));
}

static int read_value(const json_t *body, const struct policy *p, struct policy_value *ret, struct err *e)
{
	char number[POLICY_VALUE_SIZE];

	snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, object_number(body, "value"));
	return policy_parse(p, json_is_integer(json_object_get(body, "value")) ? number : object_text(body, "value"), ret, e);
}

void api_policy_set(struct http_request *r, const json_t *body)
{
	struct buf sql = {0};
	struct err e = ERR_INIT;
	const struct policy *p = policy_find(POLICY_CLUSTER, object_text(body, "name"), &e);
	struct policy_value v;
	struct change_answer answer = {.committed = set_done};
	char event[200];

	if (p == NULL || read_value(body, p, &v, &e) != ERR_OK) {
		api_error(r, e.code, e.text, "`mha-shell cluster policy` lists the policies");
		return;
	}
	answer.body = json_pack("{s:s,s:s}", "name", p->name, "value", v.text);
	txn_begin(&sql);
	policy_put(&sql, p->name, "%s", v.text);
	snprintf(event, sizeof event, "set policy %s to %s, requested by %.40s", p->name, v.text, http_name(r));
	change_submit(r, &sql, "", event, &answer);
}
