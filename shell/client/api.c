#include "shell/client/api.h"

#include "shell/client/expect.h"
#include "shell/client/shell.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define API_VERSION 1

const char *api_text(const json_t *object, const char *key, char *buf)
{
	const json_t *v = json_object_get(object, key);

	if (json_is_string(v) && json_string_length(v) > 0)
		return json_string_value(v);
	if (json_is_integer(v))
		snprintf(buf, 32, "%" JSON_INTEGER_FORMAT, json_integer_value(v));
	else if (json_is_real(v))
		snprintf(buf, 32, "%.6g", json_real_value(v));
	else if (json_is_boolean(v))
		snprintf(buf, 32, "%s", json_is_true(v) ? "yes" : "no");
	else
		return NULL;
	return buf;
}

const char *api_string(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text != NULL ? text : "";
}

bool api_is_busy(const json_t *instance)
{
	return str_is_one_of(api_string(instance, "state"),
	                     "create|rebuild|rewind|follow|promote|start|starting|stop|stopping");
}

int64_t api_int(const json_t *object, const char *key, int64_t otherwise)
{
	const json_t *v = json_object_get(object, key);

	return json_is_integer(v) ? json_integer_value(v) : otherwise;
}

bool api_bool(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

static enum err_code code_of_name(const char *name)
{
	int code;

	for (code = ERR_INVAL; code <= ERR_AMBIGUOUS; code++)
		if (strcmp(err_name((enum err_code)code), name) == 0)
			return (enum err_code)code;
	return ERR_IO;
}

/* When the error has no code that we know. */
static enum err_code code_of_status(long status)
{
	switch (status) {
	case 400:
		return ERR_INVAL;
	case 404:
		return ERR_NOTFOUND;
	case 401:
	case 403:
	case 409:
		return ERR_REFUSED;
	case 503:
		return ERR_NOQUORUM;
	case 504:
		return ERR_TIMEOUT;
	default:
		return ERR_IO;
	}
}

static void print_operation(struct shell *sh, const json_t *reply, int64_t operation)
{
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (sh->out.format == OUT_CSV)
		fprintf(sh->out.stream, "operation\n%" PRId64 "\n", operation);
	else
		fprintf(sh->out.stream, "operation %" PRId64 " is still running\n", operation);
	if (sh->hint.len == 0)
		shell_hint(sh,
		           "check the progress of operation %" PRId64
		           " with `mha-shell group list` or `mha-shell cluster events --follow`",
		           operation);
}

/* Turn an error reply into ours. */
static int refuse(struct shell *sh, const struct http_reply *r, const json_t *reply, struct err *e)
{
	const char *name = json_string_value(json_object_get(reply, "error"));
	const char *message = json_string_value(json_object_get(reply, "message"));
	const char *hint = json_string_value(json_object_get(reply, "hint"));
	int64_t operation = api_int(reply, "operation", 0);
	enum err_code code = name != NULL ? code_of_name(name) : code_of_status(r->status);

	if (hint != NULL && hint[0] != '\0')
		shell_hint(sh, "%s", hint);
	if (code == ERR_TIMEOUT && operation > 0)
		print_operation(sh, reply, operation);
	if (message == NULL)
		return err_set(e, code, "%s returned HTTP status %ld without an error message", r->url, r->status);
	return err_set(e, code, "%s", message);
}

/* Without a controller the answer is an error and, for the status, what the asked node sees itself. */
static bool is_own_view(const json_t *reply)
{
	return json_is_string(json_object_get(reply, "seen_by"));
}

static int decode(struct shell *sh, const struct http_reply *r, json_t **ret, struct err *e)
{
	json_error_t je;
	json_t *reply = json_loadb(r->body.data != NULL ? r->body.data : "", r->body.len, 0, &je);
	int64_t version = api_int(reply, "version", API_VERSION);
	int rc;

	if (version != API_VERSION) {
		rc = err_set(e, ERR_PROTOCOL,
		             "%s uses API version %" PRId64
		             ", but this mha-shell uses version %d: use the mha-shell installed on that node",
		             r->url, version, API_VERSION);
	} else if ((r->status < 200 || r->status > 299) && !is_own_view(reply)) {
		rc = refuse(sh, r, reply, e);
	} else if (!json_is_object(reply)) {
		rc = err_set(e, ERR_PROTOCOL, "invalid response from %s: %s", r->url,
		             reply == NULL ? je.text : "not a JSON object");
		shell_hint(sh, "check that mhad is listening at that address; select nodes with --node or MHA_NODE");
	} else {
		*ret = reply;
		return ERR_OK;
	}
	json_decref(reply);
	return rc;
}

int api_call(struct shell *sh, const struct api_call *c, json_t **ret, struct err *e)
{
	struct http_reply reply = {0};
	struct http_request r = {.path = c->path,
	                         .timeout_ms = c->timeout_ms,
	                         .is_first_only = c->is_first_only,
	                         .tick = c->tick,
	                         .tick_arg = c->tick_arg};
	char *body = NULL;
	int rc;

	if (c->body != NULL) {
		expect_attach(sh, c->path, c->body);
		body = json_dumps(c->body, JSON_COMPACT);
	}
	r.body = body;
	rc = http_send(sh->http, &r, &reply, e);
	if (rc == ERR_OK)
		rc = decode(sh, &reply, ret, e);
	else if (rc == ERR_UNREACHABLE)
		shell_hint(sh, "check that mhad is running; select nodes with --node or MHA_NODE");
	else if (rc == ERR_AMBIGUOUS)
		shell_hint(sh, "check the outcome with `mha-shell group list` and `mha-shell cluster events`");
	buf_done(&reply.body);
	json_decref(c->body);
	free(body);
	return rc;
}

int api_get(struct shell *sh, const char *path, json_t **ret, struct err *e)
{
	struct api_call c = {.path = path, .timeout_ms = API_READ_TIMEOUT_MS};

	return api_call(sh, &c, ret, e);
}

int api_check_quorum(struct shell *sh, const json_t *status, struct err *e)
{
	const char *message = json_string_value(json_object_get(status, "message"));
	const char *hint = json_string_value(json_object_get(status, "hint"));

	if (api_bool(status, "quorum"))
		return ERR_OK;
	if (hint != NULL)
		shell_hint(sh, "%s", hint);
	return err_set(e, ERR_NOQUORUM, "%s",
	               message != NULL ? message
	                               : "the cluster has no quorum: the information shown may be stale, and automatic "
	                                 "failover is not possible");
}

const char *api_path(const char *noun, const char *name, const char *verb)
{
	static char path[200];

	snprintf(path, sizeof path, "/v1/%s/%.64s/%s", noun, name, verb);
	return path;
}

int api_change(struct shell *sh, const char *path, json_t *body, json_t **ret, struct err *e)
{
	return api_call(sh, &(struct api_call){.path = path, .body = body, .timeout_ms = API_CHANGE_TIMEOUT_MS}, ret, e);
}

void api_say_warnings(const json_t *reply)
{
	const json_t *warning;
	size_t i;

	json_array_foreach(json_object_get(reply, "warnings"), i, warning)
	{
		if (json_is_string(warning))
			shell_say("warning: %s", json_string_value(warning));
	}
}

int api_post(struct shell *sh, const char *path, json_t *body, const char *said, struct err *e)
{
	char text[32];
	json_t *reply;
	int rc = api_change(sh, path, body, &reply, e);

	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else
		shell_say("%s", said != NULL ? said : api_text(reply, "text", text));
	api_say_warnings(reply);
	json_decref(reply);
	return ERR_OK;
}
