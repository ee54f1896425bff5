/* cluster policy, cluster set: what the whole cluster goes by. */
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>

int cluster_policy(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name", "value", "default", "help", NULL};

	(void)o;
	(void)args;
	return states_show(sh, "/v1/policy", "policies", keys, e);
}

int cluster_set(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *reply;
	int rc = api_change(sh, "/v1/policy", json_pack("{s:s,s:s}", "name", args[0], "value", args[1]), &reply, e);

	(void)o;
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		shell_say("set %s to %s", args[0], json_string_value(json_object_get(reply, "value")));
	json_decref(reply);
	return ERR_OK;
}
