/* What the store of this node wants from this process, as notifications of the one session that they have:
 * {"ask":7}           its clients want the cluster's status. The answer: SET mha.answer = '7 <HTTP status> <JSON>'
 * {"subscribers":[{"name":"app1","acked":17}]}   all who are connected here and want to prepare for switchovers */
#include "core/api/store_ask.h"

#include "core/api/api.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/host/effects.h"
#include "core/node/heartbeats.h"
#include "core/records/records.h"

#include <stdlib.h>

#define ANSWER_MS 3000

static void answered(void *arg, int status, const char *content_type, const char *body)
{
	json_int_t *id = arg;
	AUTO(buf_done) struct buf value = {};

	(void)content_type;
	buf_printf(&value, "%" JSON_INTEGER_FORMAT " %d %s", *id, status, body);
	records_query(sql_bind("SET mha.answer = ?", value.data), ANSWER_MS, NULL, NULL);
	free(id);
}

/* As mha-shell would ask: whoever is the controller answers. */
static void ask_status(json_int_t id)
{
	const struct http_copy h = {.method = "GET",
	                            .path = "/v1/status",
	                            .body = "",
	                            .name = "the store",
	                            .from = "the store of this node",
	                            .who = HTTP_ADMIN};
	json_int_t *kept = mem_alloc(sizeof *kept);

	*kept = id;
	api_request(NULL, http_request_new(this_node->hub, &h, answered, kept));
}

static void take_subscribers(const json_t *list)
{
	static struct subscriber subscribers[MAX_SUBSCRIBERS];
	struct hb_extra *own = heartbeats_own();
	const json_t *o;
	size_t i;

	own->subscribers = subscribers;
	own->subscriber_count = 0;
	json_array_foreach(list, i, o)
	{
		const char *name = json_string_value(json_object_get(o, "name"));

		if (name == NULL || own->subscriber_count == MAX_SUBSCRIBERS)
			continue;
		str_copy(subscribers[own->subscriber_count].name, sizeof subscribers[0].name, name);
		subscribers[own->subscriber_count++].acked = (uint64_t)object_number(o, "acked");
	}
	/* A paused pooler's clients would wait for the next heartbeat otherwise. */
	effects_agent(&(struct agent_event){.type = AGENT_NEWS, .now_ms = clock_now_ms()});
}

void store_ask_came(const char *payload)
{
	json_auto_t *o = json_loads(payload, 0, NULL);
	const json_t *list = json_object_get(o, "subscribers"), *id = json_object_get(o, "ask");

	if (json_is_array(list))
		take_subscribers(list);
	if (json_is_integer(id))
		ask_status(json_integer_value(id));
}

void store_ask_forget(void)
{
	heartbeats_own()->subscriber_count = 0;
}
