#include "core/http/transfer.h"

static size_t receive_cb(char *data, size_t size, size_t count, void *arg)
{
	const struct transfer *t = arg;
	size_t len = size * count, room = t->max_bytes - t->response->len;

	if (len > room && !t->is_external)
		return 0;
	buf_add(t->response, data, len < room ? len : room);
	return len;
}

CURLcode transfer_run(CURL *curl, const struct transfer *t, long *ret_status)
{
	struct curl_slist extra = {(char *)t->header, NULL}, headers = {"Content-Type: application/json", NULL};
	CURLcode code;

	if (curl == NULL)
		return CURLE_FAILED_INIT;
	if (t->header != NULL)
		headers.next = &extra;
	buf_clear(t->response);
	curl_easy_setopt(curl, CURLOPT_URL, t->url);
#if CURL_AT_LEAST_VERSION(7, 85, 0)
	curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
#else
	curl_easy_setopt(curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, t->timeout_ms);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, &headers);
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive_cb);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
	if (!t->is_external)
		curl_easy_setopt(curl, CURLOPT_PROXY, "");
	if (t->body != NULL) {
		/* On a kept connection that the server has closed, libcurl would send the POST twice. */
		curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, 1L);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, t->body);
	}
	code = curl_easy_perform(curl);
	if (code == CURLE_OK)
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, ret_status);
	return code;
}
