/* token: clients of the API that have no certificate. */
#include "core/base/units.h"
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>

static const char *const keys[] = {"name", "role", "created_at", "created_by", "expires_at", NULL};

int token_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	(void)args;
	return states_show(sh, "/v1/tokens", "tokens", keys, e);
}

/* The token goes to stdout alone, so that it can be piped into a file. */
int token_add(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *body, *reply;
	struct api_call c = {.path = "/v1/tokens/add", .timeout_ms = API_CHANGE_TIMEOUT_MS};
	uint64_t ttl_ms = 0;
	int rc;

	if (o->ttl != NULL && units_time(o->ttl, "1s", "3650d", &ttl_ms, e) != ERR_OK)
		return err_wrap(e, "--ttl");
	c.body = body = json_pack("{s:s,s:s}", "name", args[0], "role", o->role != NULL ? o->role : "read");
	if (ttl_ms > 0)
		json_object_set_new(body, "ttl_s", json_integer((json_int_t)(ttl_ms / 1000)));
	rc = api_call(sh, &c, &reply, e);
	json_decref(body);
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		fprintf(sh->out.stream, "%s\n", json_string_value(json_object_get(reply, "token")));
	shell_say("this API token is shown only once; enter it on the status page (https://NODE:7400/), send it as "
	          "\"Authorization: Bearer ...\", or set $MHA_TOKEN for mha-shell");
	json_decref(reply);
	return ERR_OK;
}

int token_drop(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char said[100];

	(void)o;
	snprintf(said, sizeof said, "revoked API token %.40s; all nodes reject it within seconds", args[0]);
	return api_post(sh, "/v1/tokens/drop", json_pack("{s:s}", "name", args[0]), said, e);
}
