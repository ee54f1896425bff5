/* A rule of alerts: METRIC[{label="value",...}] <|> NUMBER [for TIME] [info|warning|critical], such as
 * mha_replica_lag_bytes{group="main"} > 16MB for 2m critical */
#ifndef API_ALERT_RULE_H
#define API_ALERT_RULE_H

#include "core/base/err.h"
#include "core/telemetry/metrics.h"

#include <stdbool.h>
#include <stdint.h>

struct alert_rule {
	enum metric metric;
	unsigned label_count;
	struct {
		char key[32], value[64];
	} labels[METRIC_LABELS_MAX];
	bool is_above;
	double limit;
	int64_t for_ms;
	char severity[16];
};

/* Of these the controller sees its own node's only. */
#define ALERT_RULE_IS_LOCAL(r) ((r)->metric < METRIC_QUORUM)

/* ERR_INVAL says what is wrong, and what would be right. */
int alert_rule_parse(const char *text, struct alert_rule *ret, struct err *e) MUST_USE;

enum verdict {
	VERDICT_NONE, /* the rule speaks of something else */
	VERDICT_FALSE,
	VERDICT_TRUE,
	VERDICT_UNKNOWN /* the sample is too vague to tell */
};
enum verdict alert_rule_judge(const struct alert_rule *r, const struct sample *s);

#endif
