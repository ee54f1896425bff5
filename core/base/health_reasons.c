#include "core/base/health_reasons.h"

const struct health_reason_row health_reasons[HEALTH_REASON_COUNT] = {
#define X(name, code, level, reach, alert, delay, severity, summary) {code, level, reach, alert, delay, severity},
        HEALTH_REASONS(X)
#undef X
};

const char *health_level_name(enum health_level level)
{
	static const char *const names[] = {"ok", "degraded", "down"};

	return names[level];
}

const char *health_reason_code(enum health_reason reason)
{
	return health_reasons[reason].code;
}
