/* One JSON POST to an outside receiver (a trace collector, a webhook). It blocks, so call it in a worker thread. */
#ifndef API_HTTP_POST_H
#define API_HTTP_POST_H

#include <stddef.h>
#include <stdint.h>

struct http_post_reply {
	long status;            /* 0: no complete response; error says why */
	int64_t retry_after_ms; /* from the Retry-After header, at most an hour; 0: none */
	char error[256];
	char body[2048]; /* the beginning of the response */
	size_t body_len;
};

/* header: one more request header, or NULL. Gives up after 5 s. Redirects are not followed. */
void http_post(const char *url, const char *header, const char *body, struct http_post_reply *ret);

#endif
