/* Where alerts go: a webhook, signed as GitHub's are, the host's syslog, or a command. Runs in a worker thread and may take its
 * time. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/tool.h"
#include "core/link/codec.h"
#include "core/link/message.h"
#include "core/telemetry/alerts.h"
#include "core/telemetry/http_post.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>

#define ATTEMPTS    4     /* 1, 2 and 4 s apart, or as Retry-After says */
#define WAIT_MAX_MS 60000 /* for Retry-After, in total: later alerts wait for this batch */
#define SAID_MAX    20    /* lines of a command that are logged */

struct sink {
	const char *name, *target, *secret;
	uint32_t due;      /* a bit for each alert that it has not got */
	uint32_t given_up; /* those of them that are not sent again */
	unsigned attempts;
	int64_t next_ms, waited_ms;
	struct err e; /* why */
};

static _Atomic uint64_t dropped; /* written by worker threads */

uint64_t alert_sinks_dropped(void)
{
	return dropped;
}

static void put_signature(const char *secret, const char *body, char *ret, size_t size)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	char hex[2 * EVP_MAX_MD_SIZE + 1];
	unsigned len = 0;

	(void)HMAC(EVP_sha256(), secret, (int)strlen(secret), (const unsigned char *)body, strlen(body), digest, &len);
	snprintf(ret, size, "X-Mha-Signature: sha256=%s", str_hex(digest, len, hex));
}

/* Alertmanager retries on 5xx and when there is no response. 408 and 429 are temporary too, by their definition. */
static bool is_retryable(long status)
{
	return status == 0 || status == 408 || status == 429 || status / 100 == 5;
}

static void post_alert(const struct sink *s, const json_t *alert, struct http_post_reply *ret)
{
	char signature[128], *body = json_dumps(alert, JSON_COMPACT);

	put_signature(s->secret, body, signature, sizeof signature);
	http_post(s->target, signature, body, ret);
	free(body);
}

/* r: the last failure that may be retried. */
static void plan_retry(struct sink *s, const struct http_post_reply *r)
{
	int64_t delay_ms = INT64_C(1000) << (s->attempts - 1);

	s->waited_ms += r->retry_after_ms;
	s->next_ms = clock_now_ms() + (r->retry_after_ms > delay_ms ? r->retry_after_ms : delay_ms);
	if (s->attempts < ATTEMPTS && s->waited_ms <= WAIT_MAX_MS)
		return;
	s->given_up = s->due;
	if (s->attempts < ATTEMPTS)
		(void)err_set(&s->e, ERR_REFUSED, "HTTP status %ld, and Retry-After (%" PRId64 " s) is too long to wait for",
		              r->status, r->retry_after_ms / 1000);
	else if (r->status != 0)
		(void)err_set(&s->e, ERR_REFUSED, "HTTP status %ld after %d attempts", r->status, ATTEMPTS);
	else
		(void)err_set(&s->e, ERR_UNREACHABLE, "unreachable after %d attempts: %s", ATTEMPTS, r->error);
}

/* One attempt at each alert that it has not got. A receiver that is unreachable or asks for a pause is not sent the rest. */
static void tell_webhook(struct sink *s, const json_t *alerts)
{
	struct http_post_reply reply, failure = {0};
	size_t i;

	s->attempts++;
	for (i = 0; i < json_array_size(alerts); i++) {
		if ((s->due & ~s->given_up & 1U << i) == 0)
			continue;
		post_alert(s, json_array_get(alerts, i), &reply);
		if (reply.status / 100 == 2) {
			s->due &= ~(1U << i);
		} else if (!is_retryable(reply.status)) {
			s->given_up |= 1U << i;
			(void)err_set(&s->e, ERR_REFUSED, "rejected with HTTP status %ld", reply.status);
		} else {
			failure = reply;
			if (reply.status == 0 || reply.status == 429 || reply.retry_after_ms > 0)
				break;
		}
	}
	if (s->due != s->given_up)
		plan_retry(s, &failure);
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

static bool is_webhook(const struct sink *s)
{
	return strcmp(s->target, "syslog") != 0 && strcmp(s->target, "command") != 0;
}

/* Syslog or the command: each alert once. */
static void tell_host(const struct config_hook *command, struct sink *s, const json_t *alerts)
{
	const json_t *alert;
	char *body;
	size_t i;

	json_array_foreach(alerts, i, alert)
	{
		body = json_dumps(alert, JSON_COMPACT);
		if (strcmp(s->target, "syslog") == 0)
			tell_syslog(alert, body);
		if (strcmp(s->target, "syslog") == 0 || run_command(command, s->name, body, &s->e) == ERR_OK)
			s->due &= ~(1U << i);
		free(body);
	}
	s->given_up = s->due;
}

/* The sink whose next attempt comes first; NULL: all are finished. */
static struct sink *find_next(struct sink *list, size_t count)
{
	struct sink *s, *next = NULL;

	for (s = list; s < list + count; s++)
		if (s->due != s->given_up && (next == NULL || s->next_ms < next->next_ms))
			next = s;
	return next;
}

/* Everybody is tried once before anybody is tried again. */
static void tell_all(const struct config_hook *command, struct sink *list, size_t count, const json_t *alerts)
{
	struct sink *s;

	while ((s = find_next(list, count)) != NULL) {
		int64_t wait_ms = s->next_ms - clock_now_ms();

		if (wait_ms > 0)
			uv_sleep((unsigned)wait_ms);
		if (is_webhook(s))
			tell_webhook(s, alerts);
		else
			tell_host(command, s, alerts);
	}
}

static json_t *missed_text(const struct sink *s)
{
	int count = __builtin_popcount(s->due);
	char text[NOTE_SIZE];

	if (count == 1)
		snprintf(text, sizeof text, "could not deliver an alert to sink %s: %.180s", s->name, s->e.text);
	else
		snprintf(text, sizeof text, "alert sink %s missed %d alerts: %.180s", s->name, count, s->e.text);
	return api_text(text);
}

static struct sink read_sink(const json_t *row)
{
	return (struct sink){.name = json_string_value(json_array_get(row, 0)),
	                     .target = json_string_value(json_array_get(row, 1)),
	                     .secret = json_string_value(json_array_get(row, 2))};
}

static int send_once(const struct config_hook *command, struct sink *s, json_t *alert, struct err *e)
{
	json_auto_t *batch = json_pack("[O]", alert);
	struct http_post_reply reply;

	if (!is_webhook(s)) {
		s->due = 1;
		tell_host(command, s, batch);
		*e = s->e;
		return e->code;
	}
	post_alert(s, alert, &reply);
	if (reply.status == 0)
		return err_set(e, ERR_UNREACHABLE, "unreachable: %s", reply.error);
	if (reply.status / 100 != 2)
		return err_set(e, ERR_REFUSED, "rejected with HTTP status %ld", reply.status);
	return ERR_OK;
}

int alert_sink_test(const struct config_hook *command, const json_t *sink, const json_t *alert, struct err *e)
{
	json_auto_t *own = json_deep_copy(alert);
	struct sink s = read_sink(sink);
	int rc = send_once(command, &s, own, e);

	json_object_set_new(own, "state", json_string("over"));
	json_object_set_new(own, "ended_ms", json_integer(clock_wall_ms()));
	return rc == ERR_OK ? send_once(command, &s, own, e) : rc;
}

json_t *alert_sinks_tell(const struct config_hook *command, const json_t *sinks, const json_t *alerts)
{
	size_t count = json_array_size(sinks), i;
	struct sink *list = mem_alloc((count + 1) * sizeof *list);
	json_t *missed = json_array();
	const json_t *sink;

	json_array_foreach(sinks, i, sink)
	{
		list[i] = read_sink(sink);
		list[i].due = (uint32_t)((UINT64_C(1) << json_array_size(alerts)) - 1);
	}
	tell_all(command, list, count, alerts);
	for (i = 0; i < count; i++) {
		dropped += (uint64_t)__builtin_popcount(list[i].due);
		if (list[i].due != 0)
			json_array_append_new(missed, missed_text(&list[i]));
	}
	free(list);
	return missed;
}
