/* Where alerts go: a webhook, signed as GitHub's are, the host's syslog, or a command. Runs in a worker thread and may take its
 * time. */
#include "core/api/alerts.h"

#include "core/api/message.h"
#include "core/base/log.h"
#include "core/base/tool.h"

#include <curl/curl.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

#define ATTEMPTS 4 /* 1, 2 and 4 s apart */
#define SEND_MS  5000L
#define SAID_MAX 20 /* lines of a command that are logged */

struct sink {
	const char *name, *target, *secret;
	uint32_t due; /* a bit for each alert that it has not got */
	struct err e; /* why */
};

static void put_signature(const char *secret, const char *body, char *ret, size_t size)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned len = 0, i;
	size_t at = (size_t)snprintf(ret, size, "X-Mha-Signature: sha256=");

	(void)HMAC(EVP_sha256(), secret, (int)strlen(secret), (const unsigned char *)body, strlen(body), digest, &len);
	for (i = 0; i < len && at + 2 < size; i++)
		at += (size_t)snprintf(ret + at, size - at, "%02x", digest[i]);
}

static size_t forget(char *data, size_t size, size_t count, void *arg)
{
	(void)data;
	(void)arg;
	return size * count;
}

/* The status of its answer; 0: there was none. */
static long post(const char *url, const char *signature, const char *body)
{
	struct curl_slist *headers = curl_slist_append(curl_slist_append(NULL, "Content-Type: application/json"), signature);
	CURL *curl = curl_easy_init();
	long status = 0;

	if (curl != NULL) {
		curl_easy_setopt(curl, CURLOPT_URL, url);
		curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
		curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
		curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, SEND_MS);
		curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
		curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, forget);
		if (curl_easy_perform(curl) == CURLE_OK)
			curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	}
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	return status;
}

/* One attempt at each alert that it has not got. Without an answer to one it is not asked about the rest: others wait. */
static void tell_webhook(struct sink *s, const json_t *alerts)
{
	char signature[128], *body;
	const json_t *alert;
	long status = 1;
	size_t i;

	json_array_foreach(alerts, i, alert)
	{
		if ((s->due & 1U << i) == 0 || status == 0)
			continue;
		body = json_dumps(alert, JSON_COMPACT);
		put_signature(s->secret, body, signature, sizeof signature);
		status = post(s->target, signature, body);
		if (status / 100 == 2)
			s->due &= ~(1U << i);
		free(body);
	}
	if (s->due != 0)
		(void)err_set(&s->e, ERR_UNREACHABLE, "unreachable after %d attempts", ATTEMPTS);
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
	const char *severity = api_member(alert, "severity");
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
}

/* Everybody is tried once before anybody is tried again. */
static void tell_all(const struct config_hook *command, struct sink *list, size_t count, const json_t *alerts)
{
	bool is_left = true;
	unsigned attempt;
	size_t i;

	for (attempt = 0; attempt < ATTEMPTS && is_left; attempt++) {
		if (attempt > 0)
			sleep(1U << (attempt - 1));
		for (is_left = false, i = 0; i < count; i++) {
			if (is_webhook(&list[i]) && list[i].due != 0) {
				tell_webhook(&list[i], alerts);
				is_left = is_left || list[i].due != 0;
			} else if (attempt == 0) {
				tell_host(command, &list[i], alerts);
			}
		}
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

json_t *alert_sinks_tell(const struct config_hook *command, const json_t *sinks, const json_t *alerts)
{
	size_t count = json_array_size(sinks), i;
	struct sink *list = mem_alloc((count + 1) * sizeof *list);
	json_t *missed = json_array();
	const json_t *sink;

	json_array_foreach(sinks, i, sink)
	{
		list[i].name = json_string_value(json_array_get(sink, 0));
		list[i].target = json_string_value(json_array_get(sink, 1));
		list[i].secret = json_string_value(json_array_get(sink, 2));
		list[i].due = (uint32_t)((UINT64_C(1) << json_array_size(alerts)) - 1);
	}
	tell_all(command, list, count, alerts);
	for (i = 0; i < count; i++)
		if (list[i].due != 0)
			json_array_append_new(missed, missed_text(&list[i]));
	free(list);
	return missed;
}
