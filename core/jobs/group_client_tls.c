#include "core/jobs/group_client_tls.h"

#include "core/config/client_tls.h"
#include "core/config/replication_auth.h"
#include "core/jobs/group_doc.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

/* Addresses of access rules that match only loopback, and those that cannot match it. */
#define LOOPBACK  "@(127.+([0-9.])/@(8|32)|::1/128|localhost)"
#define ELSEWHERE "!(127.*|0*|:*)/@([89]|[1-9]+([0-9]))"

/* The type matches connections without TLS. */
static bool admits_plaintext(const char *rule)
{
	return fnmatch("*([ \t])host?(nossl|nogssenc)[ \t]*", rule, FNM_EXTMATCH) == 0;
}

static bool has_address(const char *rule, const char *pattern)
{
	char address[64];

	return sscanf(rule, "%*s %*s %*s %63s", address) == 1 && fnmatch(pattern, address, FNM_EXTMATCH) == 0;
}

static bool has_plaintext_rule(const struct config_instance *entry)
{
	for (unsigned i = 0; entry != nullptr && i < entry->hba_count; i++)
		if (admits_plaintext(entry->hba[i]) && !has_address(entry->hba[i], LOOPBACK))
			return true;
	return false;
}

/* The rules of node.yaml follow the document's and cannot be changed here, so one rule rejects for them. It cannot leave out
 * an address, and their rules for loopback are repeated before it. None overtakes a rule that might match its clients. */
static void reject_plaintext(json_t *rules, const struct config_instance *entry)
{
	for (unsigned i = 0; i < entry->hba_count; i++) {
		const char *rule = entry->hba[i] + strspn(entry->hba[i], " \t");

		if (admits_plaintext(rule) && has_address(rule, LOOPBACK))
			json_array_append_new(rules, json_sprintf("hostnossl%s", strpbrk(rule, " \t")));
		else if (strncmp(rule, "include", strlen("include")) == 0 ||
		         (admits_plaintext(rule) && !has_address(rule, ELSEWHERE)))
			break;
	}
	json_array_append_new(rules, json_string("hostnossl all all all reject"));
}

static bool add_rules(json_t *doc, const struct config_instance *entry)
{
	json_auto_t *rules = json_array();
	json_t *rule;
	size_t i;

	json_array_foreach(json_object_get(doc, "hba"), i, rule) {
		const char *text = json_string_value(rule);

		if (strncmp(text, "host ", strlen("host ")) == 0 && !has_address(text, LOOPBACK))
			json_array_append_new(rules, json_sprintf("hostssl%s", text + strlen("host")));
		else
			json_array_append(rules, rule);
	}
	if (has_plaintext_rule(entry))
		reject_plaintext(rules, entry);
	return json_array_size(rules) > 0 && json_object_set(doc, "hba", rules) == 0;
}

/* The document would override the user's own choice in node.yaml. */
static bool add_setting(json_t *doc, const struct config_instance *entry)
{
	for (unsigned i = 0; entry != nullptr && i < entry->settings_count; i++)
		if (fnmatch("*require?secure?transport*", entry->settings[i], FNM_CASEFOLD) == 0)
			return false;
	return group_doc_set(doc, "require_secure_transport=ON", nullptr) == ERR_OK;
}

bool group_client_tls_add(json_t *doc, const char *group, const char *engine, const struct config_instance *entry)
{
	if (strcmp(policy_of_cluster(CLIENT_TLS_POLICY).text, "required") != 0)
		return false;
	if (replication_auth_parse(policy_of_group(group, REPLICATION_AUTH_POLICY).text) < AUTH_PREFERRED)
		return false;
	if (engine_of(engine)->has_group_rules)
		return add_rules(doc, entry);
	return add_setting(doc, entry);
}

/* Without the policy, hostssl rules are the user's own, and may go with the user's own certificate. */
int group_client_tls_check_unneeded(const char *group, const char *engine, const char *document, struct err *e)
{
	const struct config_instance *inst = config_find_instance(this_node->config, group);
	bool is_required = client_tls_is_required_by(document);

	if (engine_of(engine)->has_host_accounts && is_required)
		return err_set(e, ERR_REFUSED,
		               "the group accepts only connections with TLS, which needs replication_auth: first run "
		               "`mha-shell "
		               "group edit-config %s --set require_secure_transport=OFF`",
		               group);
	for (unsigned i = 0; inst != nullptr && i < inst->hba_count; i++)
		if (inst->hba[i][0] != '#' && client_tls_is_required_by(inst->hba[i]))
			is_required = true;
	if (!is_required || strcmp(policy_of_cluster(CLIENT_TLS_POLICY).text, "required") != 0)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "the group's access rules require TLS, which needs replication_auth: first change hostssl to host and "
	               "remove the hostnossl rules; if the servers have your own certificate, run `mha-shell cluster set "
	               "client_tls offered` instead");
}
