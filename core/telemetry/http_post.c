#include "core/telemetry/http_post.h"

#include "core/base/str.h"

#include <curl/curl.h>
#include <string.h>

#define TIMEOUT_MS        5000L
#define RETRY_AFTER_MAX_S 3600

static size_t receive_cb(const char *data, size_t size, size_t count, void *arg)
{
	struct http_post_reply *r = arg;
	size_t room = sizeof r->body - 1 - r->body_len, len = size * count < room ? size * count : room;

	memcpy(r->body + r->body_len, data, len);
	r->body_len += len;
	return size * count;
}

static void read_response(CURL *curl, struct http_post_reply *ret)
{
	curl_off_t seconds = 0;

	curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &ret->status);
	curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &seconds); /* libcurl converts an HTTP date to seconds */
	if (seconds > 0)
		ret->retry_after_ms = 1000 * (seconds < RETRY_AFTER_MAX_S ? seconds : RETRY_AFTER_MAX_S);
}

void http_post(const char *url, const char *header, const char *body, struct http_post_reply *ret)
{
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	CURLcode code = CURLE_FAILED_INIT;
	CURL *curl = curl_easy_init();

	memset(ret, 0, sizeof *ret);
	if (header != NULL)
		headers = curl_slist_append(headers, header);
	if (curl != NULL) {
		curl_easy_setopt(curl, CURLOPT_URL, url);
		curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
		curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
		curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, TIMEOUT_MS);
		curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
		curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive_cb);
		curl_easy_setopt(curl, CURLOPT_WRITEDATA, ret);
		code = curl_easy_perform(curl);
	}
	/* libcurl's detailed message may quote the URL, which for a webhook is a secret. */
	if (code == CURLE_OK)
		read_response(curl, ret);
	else
		str_copy(ret->error, sizeof ret->error, curl_easy_strerror(code));
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
}
