/* One blocking HTTP request with libcurl. */
#ifndef HTTP_TRANSFER_H
#define HTTP_TRANSFER_H

#include "core/base/str.h"
#include "core/base/try.h"

#include <curl/curl.h>

DEFINE_RELEASE(CURL *, curl_easy_cleanup)

struct transfer {
	const char *url;
	const char *body;   /* JSON to POST; NULL: GET */
	const char *header; /* one more request header, or NULL */
	long timeout_ms;
	size_t max_bytes;     /* of the response; a longer one fails */
	bool is_external;     /* the server is not a node: proxy variables apply, and a longer response is truncated */
	struct buf *response; /* is cleared first */
};

/* The caller sets TLS and socket options on `curl` beforehand. A NULL handle fails. Redirects are not followed. */
CURLcode transfer_run(CURL *curl, const struct transfer *t, long *ret_status);

#endif
