#include "core/jobs/group_defaults.h"

#include "core/config/config_spelling.h"
#include "core/config/default_rule.h"
#include "core/jobs/group_doc.h"

#include <fnmatch.h>

static bool add_rules(json_t *doc, const struct config_instance *inst)
{
	json_auto_t *rules = json_array();

	for (unsigned i = 0; inst != NULL && i < inst->hba_count; i++) {
		int length;
		const char *rule = default_rule_find(inst->hba[i], &length);

		if (rule != NULL)
			json_array_append_new(rules, json_stringn(rule, (size_t)length));
	}
	return json_array_size(rules) > 0 && json_object_set(doc, "hba", rules) == 0;
}

/* The packaged MariaDB has no binary log. With one, creating a trigger or function needs SUPER, because replicas would run it
 * again; with row events they do not. A replica without this setting would stop at a function that its primary accepts. */
static bool trust_function_creators(json_t *doc, const struct config_instance *inst)
{
	for (unsigned i = 0; inst != NULL && i < inst->settings_count; i++)
		if (fnmatch("*@(log?bin?trust?function|binlog?format)*", inst->settings[i], FNM_EXTMATCH | FNM_CASEFOLD) == 0)
			return false;
	return group_doc_set(doc, "log_bin_trust_function_creators=ON", NULL) == ERR_OK;
}

bool group_defaults_add(json_t *doc, const char *engine, const struct config_instance *inst, bool is_first)
{
	bool is_changed = false;

	if (engine_of(engine)->has_group_rules)
		return is_first && add_rules(doc, inst);
	if (!engine_of(engine)->needs_modern_defaults)
		return false;
	if (inst == NULL || !character_set_is_configured(inst)) /* the server's own default may be latin1 */
		is_changed = group_doc_add_character_set(doc);
	if (is_first && trust_function_creators(doc, inst))
		is_changed = true;
	return is_changed;
}
