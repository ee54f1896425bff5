/* The HTTP request for a notification, and what the response means. The URL's path tells a chat robot from a generic webhook,
 * so a robot is also recognized behind a proxy and in a private installation. No I/O. */
#ifndef TELEMETRY_ALERT_FORMAT_H
#define TELEMETRY_ALERT_FORMAT_H

#include "core/base/str.h"
#include "core/telemetry/http_post.h"

#include <jansson.h>

struct alert_request {
	struct buf url, header, body; /* header is empty if there is none */
};

/* Whether url, which begins with http:// or https://, can be a sink. */
[[nodiscard]] int alert_format_check(const char *url, struct err *e);
/* Whether url receives the generic document, signed with the sink's secret. */
[[nodiscard]] bool alert_format_is_generic(const char *url);
/* The pause between two notifications that keeps them within the receiver's rate limit. */
[[nodiscard]] int alert_format_gap_ms(const char *url);

/* Whether this notification is not meant for that receiver. */
[[nodiscard]] bool alert_format_omits(const char *url, const json_t *alert);

/* Fills *ret, which starts as zeros. Release it with alert_request_done. */
void alert_format_request(const char *url, const char *secret, const json_t *alert, struct alert_request *ret);
void alert_request_done(struct alert_request *r);

/* ERR_OK: delivered. ERR_UNREACHABLE: the receiver is away or busy. ERR_REFUSED: it has refused, which may be due to this
 * notification. The error contains no secret of the URL. */
[[nodiscard]] int alert_format_judge(const char *url, const struct http_post_reply *reply, struct err *e);

#endif
