#include "core/http/url.h"

#include "core/base/str.h"

#include <curl/curl.h>

char *url_origin(const char *url)
{
	char *scheme = nullptr, *host = nullptr, *port = nullptr;
	CURLU *parts = curl_url();
	struct buf origin = {};

	if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK && str_is_utf8(host)) {
		buf_printf(&origin, "%s://%s", scheme, host);
		if (curl_url_get(parts, CURLUPART_PORT, &port, 0) == CURLUE_OK)
			buf_printf(&origin, ":%s", port);
	}
	curl_free(scheme);
	curl_free(host);
	curl_free(port);
	curl_url_cleanup(parts);
	return origin.data;
}

char *url_path(const char *url)
{
	char *path = nullptr, *copy = nullptr;
	CURLU *parts = curl_url();

	if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_PATH, &path, 0) == CURLUE_OK)
		copy = mem_strdup(path);
	curl_free(path);
	curl_url_cleanup(parts);
	return copy;
}
