/* What operators ask and say of alerts. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/base/random.h"
#include "core/base/try.h"
#include "core/http/url.h"
#include "core/records/secrets.h"
#include "core/records/txn.h"
#include "core/telemetry/alert_format.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_rule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS 3000

static bool is_url(const char *text)
{
	return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

/* The URL of a webhook is often all that it takes to write there: who may not set it sees whose it is. */
static void hide_urls(const json_t *sinks)
{
	for (size_t i = 0; i < json_array_size(sinks); i++) {
		json_t *sink = json_array_get(sinks, i);
		const char *target = object_text(sink, "target");

		if (!is_url(target))
			continue;

		AUTO(free_local) char *origin = url_origin(target);

		json_object_set_new(sink, "target", json_string(origin != NULL ? origin : "(hidden)"));
	}
}

static void decrypt_urls(const json_t *sinks)
{
	for (size_t i = 0; i < json_array_size(sinks); i++) {
		json_t *sink = json_array_get(sinks, i);
		AUTO(mem_free_secret_local) char *target = NULL;
		int rc = secrets_decrypt(SECRETS_CONTEXT_SINK, object_text(sink, "target"), &target, NULL);

		json_object_set_new(sink, "target", json_string(rc == ERR_OK ? target : "(encrypted)"));
	}
}

static void read_cb(void *arg, const struct store_answer *got)
{
	struct http_request *r = arg;
	json_t *all = records_value(got);

	if (!api_has_answer(r, got))
		return;
	decrypt_urls(json_object_get(all, "sinks"));
	if (http_who(r, NULL) < HTTP_ADMIN)
		hide_urls(json_object_get(all, "sinks"));
	api_json(r, 200, all);
}

void api_alerts(struct http_request *r)
{
	/* clang-format off */
	records_look("SELECT json_object('alerts', "
	             ALERTS_JSON("SELECT * FROM (SELECT * FROM alert ORDER BY ended_at > 0, id DESC LIMIT 100) ORDER BY id") ", "
	             "'rules', (SELECT json_group_array(json_object('name', name, 'expression', expression)) FROM alert_rule), "
	             "'sinks', (SELECT json_group_array(json_object('name', name, 'target', target)) FROM secret_alert_sink))",
	             READ_MS, read_cb, r);
	/* clang-format on */
}

/* The event and the answer say `what`. thing: that must be there, or "". secret: to tell, or "". */
static void submit(struct http_request *r, struct buf *sql, const char *what, const char *thing, const char *secret)
{
	struct change_answer answer = {.hint = "see `mha-shell alert list`",
	                               .missing_hint = "see `mha-shell alert list`, `alert rules` and `alert sinks`"};
	char text[200];

	snprintf(text, sizeof text, "alerts: %.100s, by %.40s", what, http_name(r));
	str_copy(answer.missing, sizeof answer.missing, thing);
	answer.body = json_pack("{s:o,s:s*}", "text", api_text(text), "secret", secret[0] != '\0' ? secret : NULL);
	change_submit(r, sql, "", text, &answer);
}

static void release_sink(struct buf *sql, const char *name)
{
	sql_add(sql, "DELETE FROM policy WHERE name = '" SINK_HOLD "' || ?;", name);
}

static void drop(struct http_request *r, bool is_rule, const char *name)
{
	const char *kind = is_rule ? "rule" : "sink";
	struct buf sql = {0};
	char what[80], thing[80];

	snprintf(what, sizeof what, "removed %s %s", kind, name);
	snprintf(thing, sizeof thing, "%s \"%s\"", kind, name);
	txn_begin(&sql);
	if (is_rule) {
		txn_require(&sql, "EXISTS (SELECT 1 FROM alert_rule WHERE name = ?)", name);
		sql_add(&sql, "DELETE FROM alert_rule WHERE name = ?;", name);
	} else {
		txn_require(&sql, "EXISTS (SELECT 1 FROM secret_alert_sink WHERE name = ?)", name);
		sql_add(&sql, "DELETE FROM secret_alert_sink WHERE name = ?;", name);
		release_sink(&sql, name);
		alert_queue_clear(&sql, name);
	}
	submit(r, &sql, what, thing, "");
}

/* False: the request has been answered. */
static bool has_name(struct http_request *r, const json_t *body)
{
	if (str_is_name(object_text(body, "name")))
		return true;
	api_error(r, ERR_INVAL, "invalid name: " NAME_RULE, NULL);
	return false;
}

static void set_rule(struct http_request *r, const char *name, const char *expression)
{
	struct alert_rule rule;
	struct err e = ERR_INIT;
	struct buf sql = {0};
	char what[120];

	if (alert_rule_parse(expression, &rule, &e) != ERR_OK) {
		api_error(r, e.code, e.text, "example: mha_replica_lag_bytes{group=\"main\"} > 16MB for 2m critical");
		return;
	}
	txn_begin(&sql);
	sql_add(&sql, "INSERT OR REPLACE INTO alert_rule (name, expression) VALUES (?, ?);", name, expression);
	snprintf(what, sizeof what, "set rule %s%s", name,
	         ALERT_RULE_IS_LOCAL(&rule) ? "; it is evaluated for the leader node only" : "");
	submit(r, &sql, what, "", "");
}

void api_alerts_rule(struct http_request *r, const json_t *body)
{
	const char *name = object_text(body, "name"), *expression = object_text(body, "expression");

	if (!has_name(r, body))
		return;
	if (expression[0] == '\0')
		drop(r, true, name);
	else
		set_rule(r, name, expression);
}

static int check_target(const struct config *c, const char *target, struct err *e)
{
	if (is_url(target))
		return alert_format_check(target, e);
	if (strcmp(target, "syslog") == 0)
		return ERR_OK;
	if (strcmp(target, "command") != 0)
		return err_set(e, ERR_INVAL, "invalid target: expected syslog, command or a URL");
	if (c->hooks.on_alert.command == NULL)
		return err_set(e, ERR_REFUSED, "hooks: on_alert is not set in the node.yaml of node %s", c->node);
	return ERR_OK;
}

/* A webhook gets a new secret. Its URL is encrypted too, because it often contains a token. */
static int add_sink(struct buf *sql, const char *name, const char *target, char ret_secret[65], struct err *e)
{
	AUTO(free_local) char *url = nullptr;
	AUTO(free_local) char *secret = nullptr;

	if (is_url(target)) {
		random_hex(32, ret_secret);
		TRY(secrets_encrypt(SECRETS_CONTEXT_SINK, target, &url, e));
		TRY(secrets_encrypt(SECRETS_CONTEXT_SINK, ret_secret, &secret, e));
	}
	sql_add(sql, "INSERT OR REPLACE INTO secret_alert_sink (name, secret, target) VALUES (?, ?, ?);", name,
	        secret != NULL ? secret : "", url != NULL ? url : target);
	return ERR_OK;
}

static void set_sink(struct http_request *r, const char *name, const char *target)
{
	struct err e = ERR_INIT;
	struct buf sql = {0};
	char what[80], secret[65] = "";

	if (check_target(this_node->config, target, &e) != ERR_OK) {
		api_error(r, e.code, e.text,
		          is_url(target) ? NULL : "set the command in node.yaml on every node that can become the leader");
		return;
	}
	snprintf(what, sizeof what, "set sink %s", name);
	txn_begin(&sql);
	if (add_sink(&sql, name, target, secret, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		buf_done(&sql);
		return;
	}
	release_sink(&sql, name);
	submit(r, &sql, what, "", alert_format_is_generic(target) ? secret : "");
}

void api_alerts_sink(struct http_request *r, const json_t *body)
{
	const char *name = object_text(body, "name"), *target = object_text(body, "target");

	if (!has_name(r, body))
		return;
	if (target[0] == '\0')
		drop(r, false, name);
	else
		set_sink(r, name, target);
}

void api_alerts_ack(struct http_request *r, const json_t *body)
{
	json_int_t id = object_number(body, "id");
	char what[64], thing[32];
	struct buf sql = {0};

	if (id <= 0) {
		api_error(r, ERR_INVAL, "id must be the ID of an alert", "see `mha-shell alert list`");
		return;
	}
	txn_begin(&sql);
	txn_require(&sql, "EXISTS (SELECT 1 FROM alert WHERE id = ?)", id);
	sql_add(&sql, "UPDATE alert SET acked_at = ?, acked_by = ? WHERE id = ?;", clock_wall_ms(), http_name(r), id);
	snprintf(what, sizeof what, "acknowledged alert %" JSON_INTEGER_FORMAT, id);
	snprintf(thing, sizeof thing, "alert %" JSON_INTEGER_FORMAT, id);
	submit(r, &sql, what, thing, "");
}
