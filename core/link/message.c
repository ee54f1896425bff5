#include "core/link/message.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/link/message_id.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void api_json(struct http_request *r, int status, json_t *body)
{
	json_object_set_new(body, "version", json_integer(1));

	AUTO(free_local) char *text = json_dumps(body, JSON_COMPACT | JSON_PRESERVE_ORDER);

	json_decref(body);
	if (text != NULL)
		http_reply(r, status, "application/json", text);
	else
		http_reply(r, 500, "application/json",
		           "{\"error\":\"io\",\"message\":\"the response is not valid UTF-8\",\"version\":1}");
}

json_t *api_text(const char *text)
{
	AUTO(free_local) char *utf8 = str_utf8(text);
	json_t *s = json_string(utf8);

	return s;
}

static int http_status(enum err_code code)
{
	switch (code) {
	case ERR_OK:
		return 200;
	case ERR_INVAL:
		return 400;
	case ERR_NOTFOUND:
		return 404;
	case ERR_REFUSED:
	case ERR_EXISTS:
		return 409;
	case ERR_NOQUORUM:
	case ERR_UNREACHABLE:
		return 503;
	case ERR_TIMEOUT:
	case ERR_AMBIGUOUS:
		return 504;
	default:
		return 500;
	}
}

void api_error_with_id(struct http_request *r, enum err_code code, const char *message, const char *hint, const char *id)
{
	json_t *o = json_pack("{s:s,s:o}", "error", err_name(code), "message", api_text(message));

	message_id_add(o, message, id);
	if (hint != NULL)
		json_object_set_new(o, "hint", api_text(hint));
	json_object_set_new(o, "request", json_string(http_id(r)));
	api_json(r, http_status(code), o);
}

void api_error(struct http_request *r, enum err_code code, const char *message, const char *hint)
{
	api_error_with_id(r, code, message, hint, "");
}

void api_errorf(struct http_request *r, enum err_code code, const char *hint, const char *format, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, format);
	(void)vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	api_error(r, code, text, hint);
}

json_t *api_body(struct http_request *r)
{
	json_t *body = json_loads(http_body(r)[0] != '\0' ? http_body(r) : "{}", JSON_REJECT_DUPLICATES, NULL);

	if (json_is_object(body))
		return body;
	json_decref(body);
	api_error(r, ERR_INVAL, "the request body is not a JSON object", NULL);
	return NULL;
}

bool api_query_number(struct http_request *r, const char *name, uint64_t max, uint64_t *ret)
{
	const char *text = http_query(r, name);
	struct err e = ERR_INIT;

	if (text == NULL || text[0] == '\0')
		return true;
	if (str_to_u64(text, name, 0, max, ret, &e) == ERR_OK)
		return true;
	api_error(r, ERR_INVAL, e.text, NULL);
	return false;
}
