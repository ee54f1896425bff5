#include "core/setup/local_api.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/http/transfer.h"

#include <curl/curl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GET_LIMIT_MS     10000L
#define POST_LIMIT_MS    90000L
#define HTTP_OK          200
#define HTTP_REDIRECTION 300
#define HTTP_UNAVAILABLE 503
#define HTTP_TIMEOUT     504

static int read_answer(long status, const struct buf *text, json_t **ret, struct err *e)
{
	json_auto_t *answer = json_loadb(text->data != NULL ? text->data : "", text->len, 0, NULL);
	const char *message = object_text(answer, "message"), *hint = object_text(answer, "hint");
	enum err_code code = strcmp(object_text(answer, "error"), err_name(ERR_EXISTS)) == 0 ? ERR_EXISTS : ERR_REFUSED;

	if (status == HTTP_UNAVAILABLE || status == HTTP_TIMEOUT)
		return err_set(e, ERR_NOQUORUM, "%s", message[0] != '\0' ? message : "the cluster has no leader");
	if (status < HTTP_OK || status >= HTTP_REDIRECTION || answer == NULL)
		return err_set(e, code, "%s%s%s", message[0] != '\0' ? message : "invalid response from mhad",
		               hint[0] != '\0' ? ": " : "", hint);
	if (ret != NULL)
		*ret = json_incref(answer);
	return ERR_OK;
}

int local_api_call(const struct config *c, const char *path, const json_t *body, json_t **ret, struct err *e)
{
	char socket_path[108], url[256];
	AUTO(free_local) char *text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
	AUTO(curl_easy_cleanup_local) CURL *curl = curl_easy_init();
	AUTO(buf_done) struct buf answer = {0};
	struct transfer t = {.url = url, .body = text, .timeout_ms = GET_LIMIT_MS, .max_bytes = SIZE_MAX, .response = &answer};
	long status = 0;

	snprintf(url, sizeof url, "http://localhost%s", path);
	curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, config_path_api(c, socket_path));
	if (text != NULL)
		t.timeout_ms = POST_LIMIT_MS;
	if (transfer_run(curl, &t, &status) != CURLE_OK)
		return err_set(e, ERR_UNREACHABLE, "mhad does not answer at %s", socket_path);
	return read_answer(status, &answer, ret, e);
}
