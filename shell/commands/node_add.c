/* node add: the token goes to stdout alone, so that it can be piped to the new host; what to do with it goes to stderr. */
#include "core/base/units.h"
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/term/text.h"

#include <stdio.h>

static void explain(const json_t *reply)
{
	char node[40], role[32], until[40], iso[40];
	const char *name = api_text(reply, "node", node);

	shell_say("run as root on the new host:  mhad join TOKEN --stop-existing   (`mhad join -` reads TOKEN from standard "
	          "input)");
	shell_say("this single-use join token admits %s%s (%s) and expires at %s; protect it like a password",
	          name != NULL ? "node " : "one host", name != NULL ? name : "", api_text(reply, "role", role),
	          text_local_time(api_text(reply, "expires_at", iso), until));
}

int node_add(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *body = json_pack("{s:s*,s:s}", "name", args[0], "role", o->role != NULL ? o->role : "data"), *reply;
	struct api_call c = {.path = "/v1/nodes", .body = body, .timeout_ms = API_CHANGE_TIMEOUT_MS};
	uint64_t ttl_ms = 0;
	int rc = ERR_OK;

	if (o->ttl != NULL && units_time(o->ttl, "1s", "7d", &ttl_ms, e) != ERR_OK)
		rc = err_wrap(e, "--ttl");
	if (rc == ERR_OK && ttl_ms > 0)
		json_object_set_new(body, "ttl_s", json_integer((json_int_t)(ttl_ms / 1000)));
	if (rc == ERR_OK)
		rc = api_call(sh, &c, &reply, e);
	json_decref(body);
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		fprintf(sh->out.stream, "%s\n", json_string_value(json_object_get(reply, "token")));
	explain(reply);
	json_decref(reply);
	return ERR_OK;
}
