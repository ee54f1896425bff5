#include "core/api/routes.h"

#include "core/api/request/audit.h"
#include "core/api/routes/handlers.h"
#include "core/api/routes/health.h"
#include "core/api/routes/page.h"

#include <string.h>

/* What a token may do that only reads, that also operates, and what takes an administrator. */
static const struct route_rule rules[] = {
        /* for load balancers and service managers */
        {"GET", "/health", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/liveness", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/readiness", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/leader", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/primary", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/replica", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/read-only", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},
        {"GET", "/synchronous", HTTP_NODE, ROUTE_HERE, true, .with_path = api_health},

        /* the status page: everybody gets the same files, what it shows takes one of the roles below */
        {"GET", "/", HTTP_NOBODY, ROUTE_PAGE, .serve = page_answer},
        {"GET", "/ui/{file}", HTTP_NOBODY, ROUTE_PAGE, .serve = page_answer},

        {"GET", "/metrics", HTTP_NODE, ROUTE_HERE, .serve = api_metrics},

        {"GET", "/v1/status", HTTP_READER, ROUTE_CONTROLLER, .serve = api_status},
        {"GET", "/v1/nodes", HTTP_READER, ROUTE_CONTROLLER, .serve = api_nodes},
        {"GET", "/v1/groups", HTTP_READER, ROUTE_CONTROLLER, .serve = api_groups},
        {"GET", "/v1/vips", HTTP_READER, ROUTE_CONTROLLER, .serve = api_vips},
        {"GET", "/v1/events", HTTP_READER, ROUTE_CONTROLLER, .serve = api_events},
        {"GET", "/v1/store", HTTP_READER, ROUTE_CONTROLLER, .serve = api_store_status},
        {"GET", "/v1/policy", HTTP_READER, ROUTE_CONTROLLER, .serve = api_policy},
        {"GET", "/v1/routes", HTTP_READER, ROUTE_HERE, .serve = api_routes},
        {"GET", "/v1/audit", HTTP_OPERATOR, ROUTE_CONTROLLER, .serve = api_audit},
        {"GET", "/v1/alerts", HTTP_READER, ROUTE_CONTROLLER, .serve = api_alerts},
        {"POST", "/v1/alerts/ack", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_alerts_ack},
        {"POST", "/v1/alerts/rule", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_alerts_rule},
        {"POST", "/v1/alerts/sink", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_alerts_sink},
        {"POST", "/v1/alerts/test", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_alerts_test},
        {"GET", "/v1/certs", HTTP_READER, ROUTE_CONTROLLER, .serve = api_certs},
        {"GET", "/v1/tokens", HTTP_ADMIN, ROUTE_CONTROLLER, .serve = api_tokens},
        {"GET", "/v1/users", HTTP_ADMIN, ROUTE_CONTROLLER, .serve = api_users},

        {"GET", "/v1/groups/{group}/config", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_group = api_group_config},
        {"GET", "/v1/groups/{group}/diff", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_group = api_group_diff},
        {"GET", "/v1/groups/{group}/history", HTTP_READER, ROUTE_CONTROLLER, .with_group = api_group_history},
        {"GET", "/v1/groups/{group}/operations", HTTP_READER, ROUTE_CONTROLLER, .with_path = api_operations},
        {"POST", "/v1/groups/{group}/switchover", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_name = api_group_command},
        {"POST", "/v1/groups/{group}/failover", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_name = api_group_command},
        {"POST", "/v1/groups/{group}/plan", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_plan},
        {"POST", "/v1/groups/{group}/cancel", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_cancel},
        {"POST", "/v1/groups/{group}/pause", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_name = api_group_command},
        {"POST", "/v1/groups/{group}/resume", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_name = api_group_command},
        {"POST", "/v1/groups/{group}/stop", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_stop},
        {"POST", "/v1/groups/{group}/start", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_start},
        {"POST", "/v1/groups/{group}/unblock", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_unblock},
        {"POST", "/v1/groups/{group}/restart", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_restart},
        {"POST", "/v1/groups/{group}/verify", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_verify},
        {"POST", "/v1/groups/{group}/reinit", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_name = api_reinit},
        {"POST", "/v1/groups/{group}/tag", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_body = api_group_tag},
        {"POST", "/v1/groups/{group}/create", HTTP_ADMIN, ROUTE_CONTROLLER, .with_name = api_group_create},
        {"POST", "/v1/groups/{group}/remove", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_remove},
        {"POST", "/v1/groups/{group}/policy", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_policy},
        {"POST", "/v1/groups/{group}/config", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_change, .has_dry_run = true},
        {"POST", "/v1/groups/{group}/rollback", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_rollback},

        {"POST", "/v1/nodes/{node}/maintenance", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_node = api_node_maintain},
        {"GET", "/v1/nodes/{node}/support", HTTP_OPERATOR, ROUTE_NODE, .serve = api_support},
        {"POST", "/v1/nodes/{node}/log-level", HTTP_OPERATOR, ROUTE_NODE, .with_json = api_log_level},
        {"POST", "/v1/nodes", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_invite},
        {"POST", "/v1/nodes/{node}/remove", HTTP_ADMIN, ROUTE_CONTROLLER, .with_node = api_node_remove},
        {"POST", "/v1/nodes/{node}/keep", HTTP_ADMIN, ROUTE_CONTROLLER, .with_node = api_node_keep},
        {"POST", "/v1/nodes/{node}/move", HTTP_ADMIN, ROUTE_CONTROLLER, .with_node = api_node_move},

        {"POST", "/v1/vips/add", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_vips_add},
        {"POST", "/v1/vips/remove", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_vips_remove},

        {"GET", "/v1/backup", HTTP_READER, ROUTE_CONTROLLER, .serve = api_backup},
        {"POST", "/v1/backup/init", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_backup_init},
        {"POST", "/v1/backup/set", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_backup_set},
        {"POST", "/v1/backup/password", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_backup_password},
        {"POST", "/v1/backup/stop", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_backup_stop},
        {"POST", "/v1/backup/create", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_backup_create},
        {"POST", "/v1/backup/drill", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_backup_drill},
        {"POST", "/v1/backup/cancel", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_backup_cancel},
        {"GET", "/v1/restore-points", HTTP_READER, ROUTE_CONTROLLER, .serve = api_restore_points},
        {"POST", "/v1/restore-points/create", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_restore_points_create,
         .has_dry_run = true},
        {"POST", "/v1/restore-points/delete", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_restore_points_delete},
        {"POST", "/v1/groups/{group}/restore", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_restore,
         .has_dry_run = true},
        {"POST", "/v1/groups/{group}/upgrade", HTTP_ADMIN, ROUTE_CONTROLLER, .with_body = api_group_upgrade},

        {"POST", "/v1/store/backup", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_store_backup},
        {"POST", "/v1/store/restore", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_store_restore, .has_dry_run = true},
        {"POST", "/v1/store/export", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_store_export, .has_dry_run = true},
        {"GET", "/v1/store/export", HTTP_ADMIN, ROUTE_CONTROLLER, .serve = api_store_download},
        {"POST", "/v1/cluster/init", HTTP_ADMIN, ROUTE_HERE, .serve = api_init},
        {"POST", "/v1/cluster/stop", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_cluster_stop},
        {"POST", "/v1/cluster/start", HTTP_OPERATOR, ROUTE_CONTROLLER, .with_json = api_cluster_start},
        {"POST", "/v1/policy", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_policy_set},
        {"POST", "/v1/join", HTTP_NOBODY, ROUTE_CONTROLLER, .serve = api_join}, /* checks the token's secret itself */
        {"POST", "/v1/certs/issue", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_certs_issue},
        {"POST", "/v1/certs/renew", HTTP_NODE, ROUTE_CONTROLLER, .serve = api_certs_renew},
        {"POST", "/v1/certs/rotate", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_certs_rotate},
        {"POST", "/v1/certs/replace-ca", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_certs_replace_ca},
        {"POST", "/v1/certs/revoke", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_certs_revoke},
        {"POST", "/v1/tokens/add", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_tokens_add},
        {"POST", "/v1/tokens/drop", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_tokens_drop},
        {"POST", "/v1/users/add", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_users_add},
        {"POST", "/v1/users/passwd", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_users_passwd},
        {"POST", "/v1/users/grant", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_users_grant},
        {"POST", "/v1/users/revoke", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_users_revoke},
        {"POST", "/v1/users/drop", HTTP_ADMIN, ROUTE_CONTROLLER, .with_json = api_users_drop},
};
#define RULE_COUNT (sizeof rules / sizeof rules[0])

/* {name} stands for one part of the path, which is not empty. */
static bool is_match(const char *pattern, const char *path)
{
	size_t len;

	while (*pattern != '\0') {
		if (*pattern == '{') {
			len = strcspn(path, "/");
			if (len == 0)
				return false;
			path += len;
			pattern = strchr(pattern, '}') + 1;
		} else if (*pattern++ != *path++) {
			return false;
		}
	}
	return *path == '\0';
}

const struct route_rule *routes_find(const char *method, const char *path)
{
	const char *as = strcmp(method, "POST") == 0 ? "POST" : "GET";
	size_t i;

	for (i = 0; i < RULE_COUNT; i++)
		if (strcmp(rules[i].method, as) == 0 && is_match(rules[i].path, path))
			return &rules[i];
	return NULL;
}

const char *routes_methods(const char *path)
{
	bool is_read = routes_find("GET", path) != NULL, is_posted = routes_find("POST", path) != NULL;

	if (is_read)
		return is_posted ? "GET, HEAD, OPTIONS, POST" : "GET, HEAD, OPTIONS";
	return is_posted ? "POST" : NULL;
}

const char *routes_role(enum http_who who)
{
	static const char *const names[] = {[HTTP_NOBODY] = "nobody",
	                                    [HTTP_NODE] = "node",
	                                    [HTTP_READER] = "read",
	                                    [HTTP_OPERATOR] = "operate",
	                                    [HTTP_ADMIN] = "admin"};

	return names[who];
}

void api_routes(struct http_request *r)
{
	json_t *list = json_array();
	const char *name;
	enum http_who who = http_who(r, &name);
	size_t i;

	for (i = 0; i < RULE_COUNT; i++)
		json_array_append_new(list, json_pack("{s:s,s:s,s:s}", "method", rules[i].method, "path", rules[i].path, "role",
		                                      routes_role(rules[i].least)));
	api_json(r, 200,
	         json_pack("{s:s,s:o,s:s,s:o}", "node", this_node->config->node, "name", api_text(name), "role",
	                   routes_role(who), "routes", list));
}
