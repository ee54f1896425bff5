#include "core/records/operations.h"

#include "core/api/api.h"
#include "core/link/message.h"
#include "core/api/trust.h"
#include "core/base/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS       3000
#define DEFAULT_LIMIT 20
#define MAX_LIMIT     200

void operations_sql(struct buf *b, const char *condition)
{
	buf_printf(
	        b,
	        "(SELECT json_group_array(json_object('id', id, 'group', group_name, 'kind', kind, 'from', from_node, 'to', "
	        "to_node, 'epoch', epoch, 'result', result, 'reason', reason, 'started_ms', started_at, 'ended_ms', ended_at, "
	        "'traceparent', coalesce((SELECT trace FROM audit a WHERE a.operation = o.id AND trace <> ''), ''), 'phases', "
	        "(SELECT json_group_array(json_object('phase', phase, 'started_ms', started_at, 'ended_ms', until, 'reason', "
	        "reason)) FROM (SELECT p.phase, p.started_at, p.reason, coalesce((SELECT min(q.started_at) FROM "
	        "operation_phase q WHERE q.operation = p.operation AND q.step > p.step), o.ended_at) AS until FROM "
	        "operation_phase p WHERE p.operation = o.id ORDER BY p.step)))) FROM (SELECT * FROM (SELECT * FROM operation "
	        "WHERE %s) ORDER BY id) o)",
	        condition);
}

/* version-trace-parent-flags; the whole of it was sent by a client and may be anything. */
static bool is_traceparent(const char *text)
{
	size_t i;

	for (i = 0; i < 55; i++) {
		bool is_dash = i == 2 || i == 35 || i == 52;

		if (is_dash ? text[i] != '-' : strchr("0123456789abcdef", text[i]) == NULL || text[i] == '\0')
			return false;
	}
	return text[55] == '\0' && strspn(text + 3, "0") < 32 && strspn(text + 36, "0") < 16;
}

static void hash(const struct control *c, const json_t *operation, const char *phase, char ret[65])
{
	char text[160];

	snprintf(text, sizeof text, "%s:%" JSON_INTEGER_FORMAT ":%.40s", c->member.uuid,
	         json_integer_value(json_object_get(operation, "id")), phase);
	api_hash(text, ret);
}

void operations_trace_id(const struct control *c, const json_t *operation, char *ret)
{
	const char *parent = api_member(operation, "traceparent");
	char digits[65];

	hash(c, operation, "", digits);
	snprintf(ret, 33, "%.32s", is_traceparent(parent) ? parent + 3 : digits);
}

void operations_span_id(const struct control *c, const json_t *operation, const char *phase, char *ret)
{
	char digits[65];

	hash(c, operation, phase[0] != '\0' ? phase : "operation", digits);
	snprintf(ret, 17, "%.16s", digits);
}

struct reading {
	struct control *c;
	struct http_request *http;
};

static void read_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct reading *g = arg;
	json_t *list = api_value(outcome, res), *one;
	char id[33];
	size_t i;

	(void)sqlstate;
	if (list == NULL) {
		api_error(g->http, ERR_NOQUORUM, message[0] != '\0' ? message : "the store is not responding", NULL);
		free(g);
		return;
	}
	json_array_foreach(list, i, one)
	{
		operations_trace_id(g->c, one, id);
		json_object_set_new(one, "trace", json_string(id));
	}
	api_json(g->http, 200, json_pack("{s:o}", "operations", list));
	free(g);
}

void api_operations(struct control *c, struct http_request *r, const char *group)
{
	uint64_t id = 0, limit = DEFAULT_LIMIT;
	char condition[256];
	struct buf b = {0};
	struct reading *g;

	if (!api_query_number(r, "id", INT64_MAX, &id) || !api_query_number(r, "limit", MAX_LIMIT, &limit))
		return;
	if (id != 0)
		snprintf(condition, sizeof condition, "group_name = '%s' AND id = %" PRIu64, group, id);
	else
		snprintf(condition, sizeof condition, "group_name = '%s' ORDER BY id DESC LIMIT %" PRIu64, group, limit);
	g = mem_alloc(sizeof *g);
	g->c = c;
	g->http = r;
	buf_puts(&b, "SELECT ");
	operations_sql(&b, condition);
	store_session_query(c->ledger, b.data, READ_MS, read_cb, g);
	buf_done(&b);
}
