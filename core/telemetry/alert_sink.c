#include "core/telemetry/alert_sink.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/node/node.h"
#include "core/records/secrets.h"
#include "core/telemetry/alert_format.h"

#include <stdlib.h>
#include <string.h>
#include <syslog.h>

#define SAID_MAX 20 /* lines of a command that are logged */

int alert_sink_init(struct alert_sink *ret, const json_t *row, struct err *e)
{
	*ret = (struct alert_sink){.command = &this_node->config->hooks.on_alert};
	STR_COPY(ret->name, json_string_value(json_array_get(row, 0)));
	TRY(secrets_decrypt(SECRETS_CONTEXT_SINK, json_string_value(json_array_get(row, 1)), &ret->target, e));
	return secrets_decrypt(SECRETS_CONTEXT_SINK, json_string_value(json_array_get(row, 2)), &ret->secret, e);
}

void alert_sink_done(struct alert_sink *s)
{
	mem_free_secret(s->target);
	mem_free_secret(s->secret);
	s->target = s->secret = nullptr;
}

static void log_output(const char *name, const struct buf *said)
{
	const char *at = said->data;
	unsigned lines;

	for (lines = 0; at != NULL && *at != '\0' && lines < SAID_MAX; lines++) {
		int len = (int)strcspn(at, "\n");

		log_info("alerts", "sink %s: on_alert output: %.*s", name, len, at);
		at += len + (at[len] == '\n' ? 1 : 0);
	}
}

/* Whoever can write to the store could otherwise run what he likes on every host: the store says that there is a command, and
 * node.yaml, which is root's, says which. */
static int run_command(const struct config_hook *h, const char *name, const char *body, struct err *e)
{
	const char *argv[] = {"/bin/sh", "-c", h->command, NULL};
	struct tool t = {.argv = argv, .input = body, .name = "on_alert", .is_session = true};
	struct buf said = {0};
	int rc;

	if (h->command == NULL)
		return err_set(e, ERR_NOTFOUND, "hooks: on_alert is not set in this node's node.yaml");
	t.limit_ms = (int)h->limit_s * 1000;
	rc = tool_run(&t, &said, e);
	log_output(name, &said);
	buf_done(&said);
	return rc;
}

static void tell_syslog(const json_t *alert, const char *body)
{
	const char *severity = object_text(alert, "severity");
	int priority = strcmp(severity, "critical") == 0 ? LOG_CRIT : strcmp(severity, "info") == 0 ? LOG_INFO : LOG_WARNING;
	struct buf line = {0};

	buf_add_escaped(&line, body, "");
	syslog(LOG_DAEMON | priority, "mha4rdb: %s", line.data);
	buf_done(&line);
}

static bool is_webhook(const struct alert_sink *s)
{
	return !str_is_one_of(s->target, "syslog|command");
}

int alert_sink_gap_ms(const struct alert_sink *s)
{
	return is_webhook(s) ? alert_format_gap_ms(s->target) : 0;
}

static bool omits(const struct alert_sink *s, const json_t *alert)
{
	return is_webhook(s) && alert_format_omits(s->target, alert);
}

static int post(const struct alert_sink *s, const json_t *alert, int64_t *ret_retry_after_ms, struct err *e)
{
	AUTO(alert_request_done) struct alert_request request = {};
	struct http_post_reply reply;

	alert_format_request(s->target, s->secret, alert, &request);
	http_post(request.url.data, request.header.data, request.body.data, &reply);
	*ret_retry_after_ms = reply.retry_after_ms;
	return alert_format_judge(s->target, &reply, e);
}

/* Returns the codes of alert_format_judge. */
static int send_one(const struct alert_sink *s, const json_t *alert, int64_t *ret_retry_after_ms, struct err *e)
{
	if (omits(s, alert))
		return ERR_OK;
	if (is_webhook(s))
		return post(s, alert, ret_retry_after_ms, e);

	AUTO(free_local) char *body = json_dumps(alert, JSON_COMPACT);

	if (strcmp(s->target, "syslog") == 0) {
		tell_syslog(alert, body);
		return ERR_OK;
	}

	int rc = run_command(s->command, s->name, body, e);

	if (rc == ERR_OK)
		return ERR_OK;
	e->code = rc == ERR_TIMEOUT || rc == ERR_NOTFOUND ? ERR_UNREACHABLE : ERR_REFUSED;
	return e->code;
}

/* The index of the first notification after the head that the sink accepts; 0: there is none. */
static size_t find_accepted(const struct alert_sink *s, const json_t *notifications, int64_t *ret_retry_after_ms)
{
	struct err e = ERR_INIT;

	for (size_t i = 1; i < json_array_size(notifications) && *ret_retry_after_ms == 0; i++) {
		if (omits(s, json_array_get(notifications, i))) /* it says nothing about the sink */
			continue;
		uv_sleep(alert_sink_gap_ms(s));

		int rc = send_one(s, json_array_get(notifications, i), ret_retry_after_ms, &e);

		if (rc != ERR_REFUSED)
			return rc == ERR_OK ? i : 0;
	}
	return 0;
}

void alert_sink_attempt(const struct alert_sink *s, const json_t *notifications, struct alert_attempt *ret)
{
	const json_t *head = json_array_get(notifications, 0);

	*ret = (struct alert_attempt){.e = ERR_INIT};
	int rc = send_one(s, head, &ret->retry_after_ms, &ret->e);
	size_t accepted = rc == ERR_REFUSED ? find_accepted(s, notifications, &ret->retry_after_ms) : 0;

	/* The sink may just have recovered. Then nothing is dropped, and the later notification is repeated in its turn, so
	 * that the last word on each alert is still the right one. */
	if (accepted > 0) {
		uv_sleep(alert_sink_gap_ms(s));
		rc = send_one(s, head, &ret->retry_after_ms, &ret->e);
	}
	if (rc == ERR_REFUSED)
		ret->refused = accepted;
	ret->is_delivered = rc == ERR_OK || ret->refused > 0;
}

int alert_sink_test(const struct alert_sink *s, const json_t *alert, struct err *e)
{
	json_auto_t *own = json_deep_copy(alert);
	int64_t retry_after_ms;

	TRY(send_one(s, own, &retry_after_ms, e));
	json_object_set_new(own, "state", json_string("over"));
	json_object_set_new(own, "ended_ms", json_integer(clock_wall_ms()));
	return send_one(s, own, &retry_after_ms, e);
}
