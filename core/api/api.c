/* Dispatch: health routes answer everywhere, everything else on the controller's node; others ask it. */
#include "core/api/api.h"

#include "core/telemetry/alerts.h"
#include "core/api/request/audit.h"
#include "core/api/routes/group_config.h"
#include "core/api/routes/health.h"
#include "core/api/request/known.h"
#include "core/telemetry/metrics.h"
#include "core/records/operations.h"
#include "core/api/routes/page.h"
#include "core/api/request/postpone.h"
#include "core/api/routes.h"
#include "core/api/trust.h"
#include "core/base/clock.h"
#include "core/base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The node whose newest heartbeat says that it is the controller, NODE_NONE. */
static int find_controller(const struct control *c)
{
	int64_t now = clock_now_ms();
	int best = NODE_NONE;
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++) {
		const struct last_heartbeat *l = &c->last[i];

		if ((int)i == c->self || !l->is_heard || l->heartbeat.generation == 0 || now - l->at_ms > 1000)
			continue;
		if (best == NODE_NONE || l->heartbeat.generation > c->last[best].heartbeat.generation)
			best = (int)i;
	}
	return best;
}

bool api_has_leader(const struct control *c)
{
	if (c->leadership == LEADERSHIP_ACTIVE)
		return agent_lease_is_valid(c->agent, "controller", clock_now_ms());
	return find_controller(c) != NODE_NONE;
}

static void pass_to_controller(struct control *c, struct http_request *r, int node)
{
	audit_leave(c->audit, r);
	forward_request(c, r, node);
}

static void ask_controller(struct control *c, struct http_request *r, const struct api_route *route)
{
	int node = find_controller(c);

	if (!c->member.is_member)
		api_error(r, ERR_REFUSED, "this node is not a member of a cluster yet",
		          "run `mha-shell cluster init` on the first node, or `mhad join TOKEN` here");
	else if (node != NODE_NONE)
		pass_to_controller(c, r, node);
	else if (!postpone(c->postponed, r))
		api_without_controller(c, r, route);
}

static bool get_route(struct control *c, struct http_request *r, const struct api_route *route)
{
	static const struct {
		const char *noun;
		json_t *(*make)(struct control *c);
	} routes[] = {{"status", api_status}, {"nodes", api_nodes}, {"groups", api_groups}, {"vips", api_vips}};
	size_t i;

	for (i = 0; i < sizeof routes / sizeof routes[0]; i++) {
		if (!api_route_is(route, routes[i].noun, ""))
			continue;
		api_json(r, 200, routes[i].make(c));
		return true;
	}
	if (api_route_is(route, "store", "")) {
		api_store_status(c, r);
		return true;
	}
	if (api_route_names(route, "groups") && strcmp(route->verb, "operations") == 0) {
		api_operations(c, r, route->name);
		return true;
	}
	if (api_group_config_get(c, r, route))
		return true;
	if (api_route_is(route, "audit", "")) {
		api_audit(c, r);
		return true;
	}
	if (!api_route_is(route, "events", ""))
		return false;
	api_events(c, r);
	return true;
}

static struct waiting_request *keep_waiting(struct control *c, struct http_request *r)
{
	size_t i;

	for (i = 0; i < MAX_WAITING_REQUESTS; i++) {
		if (c->waiting[i].id != 0)
			continue;
		c->waiting[i].id = ++c->last_request;
		c->waiting[i].http = r;
		c->waiting[i].since_ms = clock_now_ms();
		return &c->waiting[i];
	}
	return NULL;
}

static bool parse_verb(const char *verb, enum command_kind *ret)
{
	static const char *const names[] = {"switchover", "failover", "pause", "resume"};
	int i;

	for (i = 0; i < 4; i++) {
		if (strcmp(verb, names[i]) != 0)
			continue;
		*ret = (enum command_kind)i;
		return true;
	}
	return false;
}

static void give_command(struct control *c, struct http_request *r, const char *group, enum command_kind kind)
{
	struct event e = {.type = EVENT_COMMAND, .now_ms = clock_now_ms()};
	json_t *body = api_body(r);
	const char *to = json_string_value(json_object_get(body, "to"));
	struct waiting_request *w;

	if (body == NULL)
		return;
	e.u.command.kind = kind;
	e.u.command.is_forced = json_is_true(json_object_get(body, "force"));
	e.u.command.target = NODE_NONE;
	str_copy(e.u.command.group, sizeof e.u.command.group, group);
	if (to != NULL && codec_node(c->config, to) == NODE_NONE) {
		char text[128];

		snprintf(text, sizeof text, "node \"%.40s\" does not exist", to);
		api_error(r, ERR_NOTFOUND, text, "see `mha-shell node list`");
	} else if ((w = keep_waiting(c, r)) == NULL) {
		api_error(r, ERR_REFUSED, "too many pending requests", NULL);
	} else {
		if (to != NULL)
			e.u.command.target = codec_node(c->config, to);
		e.u.command.request_id = w->id;
		json_decref(body);
		effects_controller(c, &e);
		return;
	}
	json_decref(body);
}

static bool post_route(struct control *c, struct http_request *r, const struct api_route *route)
{
	enum command_kind kind;

	if (api_node_verb(c, r, route) || api_group_config_post(c, r, route) || api_group_verb(c, r, route))
		return true;
	if (api_route_is(route, "store", "backup")) {
		api_store_backup(c, r);
		return true;
	}
	if (api_route_names(route, "groups") && strcmp(route->verb, "reinit") == 0) {
		api_reinit(c, r, route->name);
		return true;
	}
	if (!api_route_names(route, "groups") || !parse_verb(route->verb, &kind))
		return false;
	give_command(c, r, route->name, kind);
	return true;
}

/* --- who may --- */

static const char *role_text(enum http_who least)
{
	return least == HTTP_READER ? "read" : least == HTTP_OPERATOR ? "operate" : "admin";
}

static bool refuse_stranger(const struct control *c, struct http_request *r, const struct route_rule *rule)
{
	bool is_open = rule != NULL && rule->is_health && c->config->api.health != NULL;
	enum http_who least = is_open ? HTTP_NOBODY : rule != NULL ? rule->least : HTTP_READER;
	const char *name;
	enum http_who who = http_who(r, &name);
	char text[512];

	if (who >= least)
		return false;
	if (who >= HTTP_READER)
		snprintf(text, sizeof text, "permission denied for %s: role %s is required", name, role_text(least));
	else if (who == HTTP_NODE)
		snprintf(text, sizeof text, "permission denied for node %s: an administrator certificate is required", name);
	else if (http_bearer(r)[0] != '\0')
		snprintf(text, sizeof text, "invalid or expired API token");
	else if (http_why(r)[0] != '\0')
		snprintf(text, sizeof text, "%s", http_why(r));
	else
		snprintf(text, sizeof text, "authentication required: present an administrator certificate or an API token");
	api_json(r, who == HTTP_NOBODY ? 401 : 403,
	         json_pack("{s:s,s:o,s:s,s:s}", "error", err_name(ERR_REFUSED), "message", api_text(text), "hint",
	                   "run mha-shell as root on a node, or create a certificate there with `mha-shell cert issue NAME "
	                   "--out DIR`",
	                   "request", http_id(r)));
	return true;
}

/* --- where it goes --- */

static void refuse_method(struct http_request *r)
{
	const char *methods = routes_methods(http_path(r));
	char text[128];

	if (methods == NULL) {
		api_error(r, ERR_NOTFOUND, "unknown route", "GET /v1/routes lists the routes");
		return;
	}
	snprintf(text, sizeof text, "method not allowed: this route accepts %s", methods);
	http_header(r, "allow:", methods);
	api_json(r, 405, json_pack("{s:s,s:s,s:s}", "error", err_name(ERR_INVAL), "message", text, "request", http_id(r)));
}

static void tell_methods(struct http_request *r)
{
	http_header(r, "allow:", routes_methods(http_path(r)));
	api_json(r, 200, json_object());
}

/* Routes of this node alone, whatever the others do. */
static void answer_here(struct control *c, struct http_request *r, const struct route_rule *rule, const struct api_route *route)
{
	if (rule->is_health)
		api_health(c, r, route);
	else if (api_route_is(route, "cluster", "init"))
		api_init(c, r);
	else if (strcmp(route->noun, "metrics") == 0)
		api_metrics(c, r);
	else if (api_route_is(route, "routes", ""))
		api_routes(c, r);
	else if (strcmp(route->verb, "log-level") == 0)
		api_log_level(c, r);
	else
		api_support(c, r);
}

static void answer_as_controller(struct control *c, struct http_request *r, const struct api_route *route)
{
	bool is_post = strcmp(http_method(r), "POST") == 0;

	if (is_post && !api_route_is(route, "join", "") /* join.c looks at the token first */ && !audit_begin(c->audit, r))
		return;
	if (is_post ? trust_post_route(c, r, route) || post_route(c, r, route)
	            : trust_get_route(c, r, route) || get_route(c, r, route))
		return;
	refuse_method(r);
}

static void pass_to_node(struct control *c, struct http_request *r, const char *name)
{
	int node = codec_node(c->config, name);
	char text[80];

	snprintf(text, sizeof text, "node \"%s\" does not exist", name);
	if (node == NODE_NONE || c->config->nodes[node].is_removed)
		api_error(r, ERR_NOTFOUND, text, "see `mha-shell node list`");
	else
		forward_request(c, r, node);
}

bool api_is_ours(const struct control *c, const char *method, const char *path)
{
	const struct route_rule *rule = routes_find(method, path);
	struct api_route route;

	return rule != NULL && rule->place == ROUTE_NODE && api_route_parse(path, &route) &&
	       strcmp(route.name, c->config->node) == 0;
}

/* Only the controller can write to the audit, so a change of one node goes by it. Without one it is carried out all the same:
 * then logs are needed most. */
static void ask_node(struct control *c, struct http_request *r, const struct route_rule *rule, const struct api_route *route)
{
	bool is_post = strcmp(http_method(r), "POST") == 0, is_controller = c->leadership == LEADERSHIP_ACTIVE;
	int controller = is_post && !is_controller && !http_is_forwarded(r) ? find_controller(c) : NODE_NONE;

	if (controller != NODE_NONE) {
		pass_to_controller(c, r, controller);
		return;
	}
	if (is_post && is_controller && !audit_begin(c->audit, r))
		return;
	if (api_is_ours(c, http_method(r), http_path(r)))
		answer_here(c, r, rule, route);
	else
		pass_to_node(c, r, route->name);
}

/* Who asks is known now. */
static void serve(struct control *c, struct http_request *r)
{
	const struct route_rule *rule = routes_find(http_method(r), http_path(r));
	const char *name = "";
	enum http_who who = HTTP_NOBODY;
	struct api_route route;

	if (http_who(r, NULL) == HTTP_NOBODY && http_bearer(r)[0] != '\0')
		who = known_token(c->known, http_bearer(r), &name);
	if (who != HTTP_NOBODY)
		http_set_who(r, who, name);
	if (refuse_stranger(c, r, rule))
		return;
	if (rule != NULL && rule->place == ROUTE_PAGE)
		page_answer(r);
	else if (rule == NULL || !api_route_parse(http_path(r), &route))
		refuse_method(r);
	else if (!rule->is_health && strcmp(http_method(r), "OPTIONS") == 0)
		tell_methods(r);
	else if (rule->place == ROUTE_HERE)
		answer_here(c, r, rule, &route);
	else if (rule->place == ROUTE_NODE)
		ask_node(c, r, rule, &route);
	else if (c->leadership == LEADERSHIP_ACTIVE)
		answer_as_controller(c, r, &route);
	else
		ask_controller(c, r, &route);
}

static void serve_named(struct control *c, struct http_request *r)
{
	log_request(http_id(r));
	serve(c, r);
	log_request("");
}

void api_request(void *arg, struct http_request *r)
{
	struct control *c = arg;

	if (!known_wait(c->known, r, serve_named))
		serve_named(c, r);
}

void api_start(struct control *c)
{
	c->known = known_new(c);
	c->audit = audit_new(c);
	c->gauge = gauge_new(c);
	c->tracer = tracer_new(c);
	c->alerts = alerts_new(c);
	c->postponed = postponed_new(c);
}

void api_tick(struct control *c, int64_t now_ms)
{
	known_tick(c->known, now_ms);
	gauge_tick(c->gauge, now_ms);
	tracer_tick(c->tracer, now_ms);
	alerts_tick(c->alerts, now_ms);
	postponed_tick(c->postponed);
	audit_tick(c->audit);
}

bool api_is_telling(const struct control *c)
{
	return alerts_is_telling(c->alerts) || tracer_is_sending(c->tracer);
}

void api_finish(struct control *c)
{
	known_free(c->known);
	audit_free(c->audit);
	gauge_free(c->gauge);
	free(c->tracer);
	alerts_free(c->alerts);
	postponed_free(c->postponed);
}

void api_answered(void *arg, const struct http_request *r, int status, const char *body)
{
	struct control *c = arg;

	audit_end(c->audit, r, status, body);
}

/* --- commands that take a while --- */

static void answer(struct control *c, struct waiting_request *w, const struct action *a)
{
	double seconds = (double)(clock_now_ms() - w->since_ms) / 1000.0;
	const struct group_record *g = a->group != NULL ? ctl_find_group(c->ctl, a->group) : NULL;

	if (a->code != ERR_OK)
		api_error(w->http, a->code, a->text, NULL);
	else
		api_json(w->http, 200,
		         json_pack("{s:I,s:s,s:f,s:o}", "operation", (json_int_t)a->op_id, "primary",
		                   g != NULL && g->primary != NODE_NONE ? c->config->nodes[g->primary].name : "", "seconds",
		                   seconds, "text", api_text(a->text)));
	w->id = 0;
}

void api_reply(struct control *c, const struct action *a)
{
	size_t i;

	for (i = 0; i < MAX_WAITING_REQUESTS; i++)
		if (c->waiting[i].id != 0 && c->waiting[i].id == a->request_id)
			answer(c, &c->waiting[i], a);
}

void api_fail_waiting(struct control *c, const char *why)
{
	char text[256];
	size_t i;

	snprintf(text, sizeof text, "this node is no longer the leader (%s): the next leader continues operations in progress",
	         why);
	for (i = 0; i < MAX_WAITING_REQUESTS; i++) {
		if (c->waiting[i].id == 0)
			continue;
		api_error(c->waiting[i].http, ERR_TIMEOUT, text, "see `mha-shell cluster status`");
		c->waiting[i].id = 0;
	}
}
