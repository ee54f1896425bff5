/* One destination of alerts: a webhook, the host's syslog, or a command. Sending blocks, so it runs in a thread. */
#ifndef TELEMETRY_ALERT_SINK_H
#define TELEMETRY_ALERT_SINK_H

#include "core/config/config.h"
#include "core/control/model/names.h"

#include <jansson.h>

struct alert_sink {
	char name[NAME_SIZE];
	char *target, *secret;
	const struct config_hook *command; /* what the target "command" stands for */
};

/* What one attempt has achieved. The first `refused` notifications are to be dropped, because the sink refuses them although it
 * works. If is_delivered, it has accepted the next one. */
struct alert_attempt {
	size_t refused;
	bool is_delivered;
	int64_t retry_after_ms; /* as the receiver asks, or 0 */
	struct err e;           /* the failure of the first notification; see alert_format_judge for the codes */
};

/* Decrypts a row [name, target, secret]. On the loop's thread. Release *ret with alert_sink_done, also after a failure. */
[[nodiscard]] int alert_sink_init(struct alert_sink *ret, const json_t *row, struct err *e);
void alert_sink_done(struct alert_sink *s);

/* The pause that the sink needs after a notification. */
[[nodiscard]] int alert_sink_gap_ms(const struct alert_sink *s);

/* Sends the first of the notifications. If the sink refuses it, the later ones are offered to find out whether the sink or the
 * notification is at fault. */
void alert_sink_attempt(const struct alert_sink *s, const json_t *notifications, struct alert_attempt *ret);

/* Sends the alert and then its resolution, each once. */
[[nodiscard]] int alert_sink_test(const struct alert_sink *s, const json_t *alert, struct err *e);

#endif
