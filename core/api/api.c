/* Dispatch: health routes answer everywhere, everything else on the controller's node; others ask it. */
#include "core/api/api.h"

#include "core/api/request/audit.h"
#include "core/api/request/credential.h"
#include "core/api/request/dispatch.h"
#include "core/api/request/forward.h"
#include "core/api/request/known.h"
#include "core/api/request/lane.h"
#include "core/api/request/postpone.h"
#include "core/api/routes.h"
#include "core/api/routes/expect.h"
#include "core/api/routes/handlers.h"
#include "core/api/routes/persisted_gate.h"
#include "core/base/log.h"
#include "core/host/own_catalog.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"

#include <stdio.h>
#include <string.h>

static void pass_to_controller(struct http_request *r, int node)
{
	audit_leave(r);
	forward_request(r, node);
}

static void ask_controller(struct http_request *r, const struct api_route *route)
{
	int node = heartbeats_controller();

	if (!this_node->member.is_member)
		api_error(r, ERR_REFUSED, "this node is not a member of a cluster yet",
		          "run `mha-shell cluster init` on the first node, or `mhad join TOKEN` here");
	else if (node != NODE_NONE)
		pass_to_controller(r, node);
	else if (!postpone(r))
		api_without_controller(r, route);
}

/* --- who may --- */

static bool refuse_stranger(struct http_request *r, const struct route_rule *rule)
{
	bool is_open = rule != NULL && rule->is_health && this_node->config->api.health != NULL;
	enum http_who least = is_open ? HTTP_NOBODY : rule != NULL ? rule->least : HTTP_READER;
	const char *name;
	enum http_who who = http_who(r, &name);
	char text[512];

	if (who >= least)
		return false;
	if (who >= HTTP_READER)
		snprintf(text, sizeof text, "permission denied for %s: role %s is required", name, routes_role(least));
	else if (who == HTTP_NODE)
		snprintf(text, sizeof text, "permission denied for node %s: an administrator certificate is required", name);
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

static void refuse_unverified(struct http_request *r)
{
	if (!postpone(r))
		api_error(r, ERR_NOQUORUM, "this node cannot verify the credential without a leader",
		          "try again, or run mha-shell as root on the node");
}

static bool goes_to_leader(const struct route_rule *rule)
{
	return rule != NULL && rule->place == ROUTE_CONTROLLER && !node_is_controller() && heartbeats_controller() != NODE_NONE;
}

/* Monitoring works without a leader, and changes are checked later. Other reads may reveal secrets. */
static bool is_unverified_read(struct http_request *r, const struct route_rule *rule)
{
	return rule->least > HTTP_READER && strcmp(rule->method, "GET") == 0 && !goes_to_leader(rule) &&
	       known_lacks_certificate(r);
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

/* NODE_NONE: there is none, and r has been answered. */
static int find_node(struct http_request *r, const char *name)
{
	int node = codec_node(this_node->config, name);

	if (node != NODE_NONE && !this_node->config->nodes[node].is_removed)
		return node;
	api_errorf(r, ERR_NOTFOUND, "see `mha-shell node list`", "node \"%s\" does not exist", name);
	return NODE_NONE;
}

static void call_with_group(struct http_request *r, const struct route_rule *rule, const char *name)
{
	const struct group_record *g = ctl_find_group(leader_view(), name);
	json_auto_t *body = nullptr;

	if (g == NULL && rule->with_body == api_group_restore &&
	    object_find(json_object_get(own_catalog(), "groups"), "name", name) != NULL) {
		api_errorf(r, ERR_NOTFOUND, "restore it with --as and its own or a new name; `mha-shell group create` serves its kept data",
		           "group \"%s\" does not exist: it was removed", name);
	} else if (g == NULL) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell group list`", "group \"%s\" does not exist", name);
	} else if (rule->with_group != NULL) {
		rule->with_group(r, g);
	} else if ((body = api_body(r)) != NULL) {
		rule->with_body(r, g, body);
	}
}

static void call_handler(struct http_request *r, const struct route_rule *rule, const struct api_route *route)
{
	json_auto_t *body = nullptr;
	int node;

	if (rule->serve != NULL) {
		rule->serve(r);
	} else if (rule->with_path != NULL) {
		rule->with_path(r, route);
	} else if (rule->with_node != NULL) {
		if ((node = find_node(r, route->name)) != NODE_NONE)
			rule->with_node(r, node);
	} else if (rule->with_json == NULL && rule->with_name == NULL) {
		call_with_group(r, rule, route->name);
	} else if ((body = api_body(r)) != NULL) {
		if (rule->with_json != NULL)
			rule->with_json(r, body);
		else
			rule->with_name(r, route, body);
	}
}

static bool begin_audit(struct http_request *r, const struct route_rule *rule)
{
	if (!rule->has_dry_run)
		return audit_begin(r);

	json_auto_t *body = json_loads(http_body(r), JSON_REJECT_DUPLICATES, nullptr);
	if (json_is_true(json_object_get(body, "check")))
		return audit_begin_dry_run(r);
	return audit_begin(r);
}

static void answer_as_controller(struct http_request *r, const struct route_rule *rule, const struct api_route *route)
{
	bool is_audited = strcmp(http_method(r), "POST") == 0 && rule->serve != api_join; /* that looks at the token first */

	if (persisted_gate_postpone(r, route))
		return;
	if (is_audited && (!begin_audit(r, rule) || expect_refuse(r)))
		return;
	if (!persisted_gate_refuse(r, route))
		call_handler(r, rule, route);
}

static bool is_ours(const char *method, const char *path)
{
	const struct route_rule *rule = routes_find(method, path);
	struct api_route route;

	return rule != NULL && rule->place == ROUTE_NODE && api_route_parse(path, &route) &&
	       strcmp(route.name, this_node->config->node) == 0;
}

/* Only the controller can write to the audit, so a change of one node goes by it. Without one it is still carried out for
 * root: then logs are needed most. */
static void ask_node(struct http_request *r, const struct route_rule *rule, const struct api_route *route)
{
	bool is_post = strcmp(http_method(r), "POST") == 0, is_controller = node_is_controller();
	int controller = is_post && !is_controller && !http_is_forwarded(r) ? heartbeats_controller() : NODE_NONE, node;

	if (controller != NODE_NONE) {
		pass_to_controller(r, controller);
		return;
	}
	if (is_post && !is_controller && credential_is_presented(r)) {
		refuse_unverified(r);
		return;
	}
	if (is_post && is_controller && (!audit_begin(r) || expect_refuse(r)))
		return;
	if (is_ours(http_method(r), http_path(r)))
		call_handler(r, rule, route);
	else if ((node = find_node(r, route->name)) != NODE_NONE)
		forward_request(r, node);
}

/* Who asks is known now. */
static void serve(struct http_request *r)
{
	const struct route_rule *rule = routes_find(http_method(r), http_path(r));
	struct api_route route;

	credential_identify(r, goes_to_leader(rule));
	if (!lane_admit(r, rule != NULL && rule->least <= HTTP_NODE) || refuse_stranger(r, rule))
		return;
	if (rule != NULL && rule->place == ROUTE_PAGE)
		rule->serve(r);
	else if (rule == NULL || !api_route_parse(http_path(r), &route))
		refuse_method(r);
	else if (!rule->is_health && strcmp(http_method(r), "OPTIONS") == 0)
		tell_methods(r);
	else if (is_unverified_read(r, rule))
		refuse_unverified(r);
	else if (rule->place == ROUTE_HERE)
		call_handler(r, rule, &route);
	else if (rule->place == ROUTE_NODE)
		ask_node(r, rule, &route);
	else if (node_is_controller())
		answer_as_controller(r, rule, &route);
	else
		ask_controller(r, &route);
}

static void serve_named(struct http_request *r)
{
	log_request(http_id(r));
	serve(r);
	log_request("");
}

static void take_request(struct http_request *r)
{
	if (!known_wait(r, serve_named))
		serve_named(r);
}

void api_start(void)
{
	dispatcher = (struct dispatcher){take_request, is_ours};
}

void api_request(void *arg, struct http_request *r)
{
	(void)arg;
	take_request(r);
}

void api_answered(void *arg, const struct http_request *r, int status, const char *body)
{
	(void)arg;
	audit_end(r, status, body);
}
