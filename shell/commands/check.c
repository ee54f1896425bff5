#include "shell/commands/check.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "shell/client/api.h"
#include "shell/client/verdict.h"
#include "shell/term/interrupt.h"
#include "shell/term/text.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define REASONS_MAX     3
#define DEFAULT_TIMEOUT "10m"
#define EVERY_US        500000

/* The exit codes of the Monitoring Plugins guidelines. */
enum check_state { CHECK_OK, CHECK_WARNING, CHECK_CRITICAL, CHECK_UNKNOWN };

static const char *const state_names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};

bool check_is_named(const char *const *words)
{
	for (; words[0] != NULL && words[1] != NULL; words++)
		if (strcmp(words[0], "cluster") == 0 && strcmp(words[1], "check") == 0)
			return true;
	return false;
}

static void print_json(const struct out *o, enum check_state state, const char *message, const json_t *status)
{
	json_t *result = json_pack("{s:i,s:s,s:s,s:O?}", "version", 1, "state", state_names[state], "message", message,
	                           "health", json_object_get(status, "health"));

	out_json(o, result);
	json_decref(result);
}

/* status: NULL if there is none. */
static void print_result(const struct out *o, enum check_state state, const char *message, const json_t *status)
{
	struct buf line = {0};
	char *bar;

	text_add_safe(&line, message);
	if (o->format == OUT_JSON) {
		print_json(o, state, line.data, status);
		buf_done(&line);
		return;
	}
	while ((bar = strchr(line.data, '|')) != NULL) /* it would start the performance data */
		*bar = '/';
	if (status != NULL)
		buf_printf(&line, " | failures_tolerated=%" PRId64 ";;;0 alerts=%zu;;;0",
		           api_int(json_object_get(status, "health"), "failures_tolerated", 0),
		           json_array_size(json_object_get(status, "alerts")));
	fprintf(o->stream, "MHA %s - %s\n", state_names[state], line.data);
	buf_done(&line);
}

int check_report_unknown(struct shell *sh, const struct err *e)
{
	print_result(&sh->out, CHECK_UNKNOWN, e->text, NULL);
	buf_clear(&sh->hint);
	return CHECK_UNKNOWN;
}

/* A group's reason may end with a node's, such as "n3 is in maintenance". */
static bool is_said(const struct buf *b, const json_t *reason)
{
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, " ");
	verdict_add_reason(&text, reason);

	const char *at = strstr(b->data, text.data);
	return at != nullptr && (at[text.len] == '\0' || at[text.len] == ';');
}

static void add_reasons(struct buf *b, const json_t *status)
{
	const json_t *reason;
	size_t i, count = 0;

	json_array_foreach(json_object_get(json_object_get(status, "health"), "reasons"), i, reason) {
		if (strcmp(api_string(reason, "status"), "ok") == 0 || is_said(b, reason) || ++count > REASONS_MAX)
			continue;
		buf_puts(b, count == 1 ? ": " : "; ");
		verdict_add_reason(b, reason);
	}
	if (count > REASONS_MAX)
		buf_printf(b, "; and %zu more", count - REASONS_MAX);
}

static enum check_state describe(struct buf *b, const json_t *status)
{
	const char *verdict = verdict_status(status);

	buf_printf(b, "cluster %s ", api_string(status, "cluster"));
	buf_printf(b, "is %s", verdict);
	if (strcmp(verdict, "down") != 0) {
		buf_puts(b, ", ");
		verdict_add_tolerance(b, status);
	}
	add_reasons(b, status);
	if (strcmp(verdict, "ok") == 0)
		return CHECK_OK;
	if (strcmp(verdict, "degraded") == 0)
		return CHECK_WARNING;
	return strcmp(verdict, "down") == 0 ? CHECK_CRITICAL : CHECK_UNKNOWN;
}

/* After `group stop`, which no wait ends. The same code stands for a removal and for `cluster stop`, which end by themselves.
 * Only the text tells them apart, also under a leader of 0.5.0. */
static bool is_deliberate_stop(const json_t *reason)
{
	return strcmp(api_string(reason, "code"), "stopped") == 0 &&
	       strstr(api_string(reason, "text"), "`group start ") != nullptr;
}

static bool has_only_deliberate_stops(const json_t *status)
{
	const json_t *reason;
	bool has_stop = false;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(status, "health"), "reasons"), i, reason) {
		if (is_deliberate_stop(reason))
			has_stop = true;
		else if (strcmp(api_string(reason, "status"), "ok") != 0)
			return false;
	}
	return has_stop;
}

static enum check_state describe_awaited(struct buf *b, const json_t *status)
{
	if (!has_only_deliberate_stops(status))
		return describe(b, status);
	buf_printf(b, "cluster %s is ok, except for stopped groups", api_string(status, "cluster"));
	add_reasons(b, status);
	return CHECK_OK;
}

/* One look at the cluster. */
struct result {
	enum check_state state;
	struct buf message;
	json_t *status; /* owned; NULL if there is none */
};

static void result_done(struct result *r)
{
	buf_done(&r->message);
	json_decref(r->status);
	*r = (struct result){};
}

static void look(struct shell *sh, const struct options *o, struct result *ret)
{
	struct err e = ERR_INIT;

	if (api_get(sh, "/v1/status", &ret->status, &e) == ERR_OK) {
		ret->state = o->wait ? describe_awaited(&ret->message, ret->status) : describe(&ret->message, ret->status);
		return;
	}
	ret->state = CHECK_UNKNOWN;
	buf_puts(&ret->message, e.text);
}

/* For a few seconds, the leader judges a host that has crashed or rebooted by its last heartbeat. */
static bool has_heard_all_since(struct shell *sh, int64_t since_ms)
{
	int64_t elapsed_ms = clock_now_ms() - since_ms;
	struct err ignored = ERR_INIT;
	json_auto_t *reply = NULL;
	const json_t *node;
	size_t i;

	if (api_get(sh, "/v1/nodes", &reply, &ignored) != ERR_OK)
		return false;
	json_array_foreach(json_object_get(reply, "nodes"), i, node)
		if (api_int(node, "heartbeat_age_ms", 0) > elapsed_ms)
			return false;
	return true;
}

/* The local node's socket appears only once mhad has started. */
static void choose_node_again(struct shell *sh, const struct options *o)
{
	struct err ignored = ERR_INIT;
	struct http *http;

	if (sh->is_prompt || (o->given & OPT_NODE) != 0)
		return;
	if (http_new(options_default_nodes(), o->tls_dir, &http, &ignored) != ERR_OK)
		return;
	http_free(sh->http);
	sh->http = http;
}

static int read_timeout(const struct options *o, uint64_t *ret_ms, struct err *e)
{
	*ret_ms = 0;
	if (!o->wait && o->timeout != NULL)
		return err_set(e, ERR_INVAL, "--timeout needs --wait");
	if (o->wait && units_time(o->timeout != NULL ? o->timeout : DEFAULT_TIMEOUT, "1s", "7d", ret_ms, e) != ERR_OK)
		return err_wrap(e, "--timeout");
	return ERR_OK;
}

int cluster_check(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	AUTO(result_done) struct result r = {};
	int64_t begun_ms = clock_now_ms();
	uint64_t timeout_ms;
	bool is_fresh = false;

	if (read_timeout(o, &timeout_ms, e) != ERR_OK) {
		sh->exit_code = check_report_unknown(sh, e);
		return ERR_OK;
	}

	/* No failure ends the wait: a node that is starting may lack even its socket and its list of tokens. */
	look(sh, o, &r);
	while ((r.state != CHECK_OK || !is_fresh) && clock_now_ms() - begun_ms < (int64_t)timeout_ms && !interrupt_is_set()) {
		usleep(EVERY_US);
		if (r.state == CHECK_UNKNOWN)
			choose_node_again(sh, o);
		is_fresh = is_fresh || has_heard_all_since(sh, begun_ms);
		result_done(&r);
		look(sh, o, &r);
	}
	buf_clear(&sh->hint);
	print_result(&sh->out, r.state, r.message.data, r.status);
	sh->exit_code = (int)r.state;
	return ERR_OK;
}
