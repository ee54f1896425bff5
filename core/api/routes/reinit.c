/* `group reinit`. The controller keeps the request only in memory, so it is answered once the node has acted on it. */
#include "core/api/routes/handlers.h"

#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/node/pending.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BEGIN_MS 3000 /* by then the node has had several orders, and it remembers the request */

struct request {
	struct http_request *http;
	char group[NAME_SIZE], text[200];
	int node;
	uint32_t rebuilds; /* that the instance had finished */
};

/* NULL: this controller has no report of the instance. */
static const struct instance_report *find_report(const char *group, int node)
{
	for (size_t i = 0; node != NODE_NONE && ctl_group(leader_view(), i) != NULL; i++)
		if (strcmp(ctl_group(leader_view(), i)->name, group) == 0)
			return ctl_instance(leader_view(), i, node);
	return NULL;
}

static bool has_begun(struct pending *p)
{
	const struct request *q = p->arg;
	const struct instance_report *r = find_report(q->group, q->node);

	return r != NULL && (r->rebuilds != q->rebuilds || strcmp(r->verb, "stop") == 0 || strcmp(r->verb, "rebuild") == 0);
}

/* If the controller has ended, the next one serves the request. */
static void finish(const struct pending *p, enum pending_outcome outcome)
{
	struct request *q = p->arg;

	if (outcome != PENDING_DEPOSED)
		api_json(q->http, 200, json_pack("{s:s}", "text", q->text));
	else if (!postpone(q->http))
		api_error(q->http, ERR_NOQUORUM, "the leader changed before the reinitialization began", "try again");
	free(q);
}

static void await_begin(struct http_request *r, const char *group, int node)
{
	static const struct pending_kind reinit = {.scope = PENDING_IN_CONTROLLER, .is_ready = has_begun, .on_end = finish};
	const struct instance_report *report = find_report(group, node);
	struct request *q = mem_alloc(sizeof *q);

	*q = (struct request){.http = r, .node = node, .rebuilds = report != NULL ? report->rebuilds : 0};
	str_copy(q->group, sizeof q->group, group);
	snprintf(q->text, sizeof q->text, "reinitializing the instance of group %s on node %s", group, node_name(node));
	log_info("operator", "%s", q->text);
	pending_begin(&reinit, q, clock_now_ms() + BEGIN_MS);
}

/* A new controller has no reports for a moment. */
static bool lacks_reports(const char *group, int node)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);

	return g != NULL && (find_report(group, node) == NULL || find_report(group, g->primary) == NULL);
}

void api_reinit(struct http_request *r, const struct api_route *route, const json_t *body)
{
	const char *group = route->name;
	const char *name = json_string_value(json_object_get(body, "node"));
	int node = name != NULL ? codec_node(this_node->config, name) : NODE_NONE;
	struct err e = ERR_INIT;

	if (name == NULL)
		api_error(r, ERR_INVAL, "\"node\" is required", NULL);
	else if (node == NODE_NONE)
		api_error(r, ERR_NOTFOUND, "the node does not exist", "see `mha-shell node list`");
	else if (ctl_reinit(leader_view(), group, node, clock_now_ms(), &e) == ERR_OK)
		await_begin(r, group, node);
	else if (e.code != ERR_REFUSED || !lacks_reports(group, node) || !postpone(r))
		api_error(r, e.code, e.text, "see `mha-shell group list`");
}
