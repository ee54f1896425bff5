/* What the store of this node wants from this process, as notifications of the one session that they have:
 * {"ask":7}           its clients want the cluster's status. The answer: SET mha.answer = '7 <HTTP status> <JSON>'
 * {"subscribers":[{"name":"app1","acked":17}]}   all who are connected here and want to prepare for switchovers */
#include "core/run/control.h"

#include <inttypes.h>
#include <stdlib.h>

#define ANSWER_MS 3000

struct ask {
	struct control *c;
	json_int_t id;
};

static void answered(void *arg, int status, const char *content_type, const char *body)
{
	struct ask *a = arg;
	struct buf value = {0}, sql = {0};

	(void)content_type;
	buf_printf(&value, "%" JSON_INTEGER_FORMAT " %d %s", a->id, status, body);
	buf_puts(&sql, "SET mha.answer = ");
	persist_quote(&sql, value.data);
	store_session_query(a->c->store, sql.data, ANSWER_MS, NULL, NULL);
	buf_done(&value);
	buf_done(&sql);
	free(a);
}

/* As mha-shell would ask: whoever is the controller answers. */
static void ask_status(struct control *c, json_int_t id)
{
	const struct http_copy h = {.method = "GET",
	                            .path = "/v1/status",
	                            .body = "",
	                            .name = "the store",
	                            .from = "the store of this node",
	                            .who = HTTP_ADMIN};
	struct ask *a = mem_alloc(sizeof *a);

	a->c = c;
	a->id = id;
	api_request(c, http_request_new(c->hub, &h, answered, a));
}

static void take_subscribers(struct control *c, const json_t *list)
{
	struct subscribers *s = &c->subscribers;
	const json_t *o;
	size_t i;

	s->count = 0;
	json_array_foreach(list, i, o)
	{
		const char *name = json_string_value(json_object_get(o, "name"));

		if (name == NULL || s->count == MAX_SUBSCRIBERS)
			continue;
		str_copy(s->list[s->count].name, sizeof s->list[0].name, name);
		s->list[s->count++].acked = (uint64_t)json_integer_value(json_object_get(o, "acked"));
	}
}

void store_ask_came(struct control *c, const char *payload)
{
	json_t *o = json_loads(payload, 0, NULL);
	const json_t *list = json_object_get(o, "subscribers"), *id = json_object_get(o, "ask");

	if (json_is_array(list))
		take_subscribers(c, list);
	if (json_is_integer(id))
		ask_status(c, json_integer_value(id));
	json_decref(o);
}
