/* alert: what fires, by which rules, and who is told. */
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>

static void print_alerts(const struct out *o, const json_t *reply)
{
	static const char *const keys[] = {"id",    "state",    "severity", "rule", "labels",
	                                   "value", "acked_by", "started",  "text", NULL};
	const json_t *alerts = json_object_get(reply, "alerts");
	char started[STATES_TIME_SIZE];

	for (size_t i = 0; i < json_array_size(alerts); i++) {
		json_t *alert = json_array_get(alerts, i);

		json_object_set_new(alert, "started", json_string(states_time(o, api_int(alert, "started_ms", 0), started)));
	}
	if (o->format == OUT_CSV)
		states_log_csv(o, alerts, keys, true);
	else
		states_list(o, reply, "alerts", keys);
}

int alert_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	(void)args;
	return states_show_with(sh, "/v1/alerts", "alerts", NULL, print_alerts, e);
}

int alert_rules(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name", "expression", NULL};

	(void)o;
	(void)args;
	return states_show(sh, "/v1/alerts", "rules", keys, e);
}

int alert_sinks(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name", "target", NULL};

	(void)o;
	(void)args;
	return states_show(sh, "/v1/alerts", "sinks", keys, e);
}

int alert_rule(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	return api_post(sh, "/v1/alerts/rule",
	                json_pack("{s:s,s:s}", "name", args[0], "expression", args[1] != NULL ? args[1] : ""), NULL, e);
}

/* The secret goes to stdout alone. */
int alert_sink(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *reply;
	int rc = api_change(sh, "/v1/alerts/sink",
	                    json_pack("{s:s,s:s}", "name", args[0], "target", args[1] != NULL ? args[1] : ""), &reply, e);
	char text[32];

	(void)o;
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (api_text(reply, "secret", text) != NULL)
		fprintf(sh->out.stream, "%s\n", api_text(reply, "secret", text));
	shell_say("%s", api_text(reply, "text", text));
	json_decref(reply);
	return ERR_OK;
}

int alert_test(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name", "delivered", "error", NULL};
	struct api_call c = {.path = "/v1/alerts/test",
	                     .body = json_pack("{s:s*}", "name", args[0]),
	                     .timeout_ms = API_OPERATION_TIMEOUT_MS};
	json_auto_t *reply = NULL;
	const json_t *sinks;
	size_t failed = 0;
	int rc = api_call(sh, &c, &reply, e);

	(void)o;
	if (rc != ERR_OK)
		return rc;
	states_list(&sh->out, reply, "sinks", keys);
	sinks = json_object_get(reply, "sinks");
	for (size_t i = 0; i < json_array_size(sinks); i++)
		failed += !api_bool(json_array_get(sinks, i), "delivered");
	if (failed > 0)
		return err_set(e, ERR_IO, "%s could not notify %zu of %zu sinks", api_string(reply, "node"), failed,
		               json_array_size(sinks));
	return ERR_OK;
}

int alert_ack(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	uint64_t id;
	int rc = str_to_u64(args[0], "alert ID", 1, INT64_MAX, &id, e);

	(void)o;
	return rc == ERR_OK ? api_post(sh, "/v1/alerts/ack", json_pack("{s:I}", "id", (json_int_t)id), NULL, e) : rc;
}
