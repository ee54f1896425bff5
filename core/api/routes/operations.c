/* A group's operations with their phases. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/link/message_id.h"
#include "core/records/operations.h"
#include "core/records/records.h"

#define READ_MS       3000
#define DEFAULT_LIMIT 20
#define MAX_LIMIT     200

static void identify_reason(json_t *o)
{
	message_id_add_stored(o, "reason", object_text(o, "message"));
	json_object_del(o, "message");
}

static void read_cb(void *arg, const struct store_answer *got)
{
	struct http_request *r = arg;
	json_t *list = records_value(got), *one;
	char id[33];
	size_t i;

	if (!api_has_answer(r, got))
		return;
	json_array_foreach(list, i, one)
	{
		json_t *phases = json_object_get(one, "phases");

		identify_reason(one);
		for (size_t k = 0; k < json_array_size(phases); k++)
			identify_reason(json_array_get(phases, k));
		operations_trace_id(one, id);
		json_object_set_new(one, "trace", json_string(id));
	}
	api_json(r, 200, json_pack("{s:o}", "operations", list));
}

void api_operations(struct http_request *r, const struct api_route *route)
{
	uint64_t id = 0, limit = DEFAULT_LIMIT;

	if (!api_query_number(r, "id", INT64_MAX, &id))
		return;
	if (!api_query_number(r, "limit", MAX_LIMIT, &limit))
		return;
	records_look(id != 0 ? sql_bind(OPERATIONS_SQL("group_name = ? AND id = ?"), route->name, id)
	                     : sql_bind(OPERATIONS_SQL("group_name = ? ORDER BY id DESC LIMIT ?"), route->name, limit),
	             READ_MS, read_cb, r);
}
