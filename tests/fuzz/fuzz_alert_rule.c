/* Expressions of alert rules. */
#include "core/telemetry/alert_rule.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = fuzz_text(data, size);
	struct alert_rule r = {.metric = METRIC_COUNT};
	struct err e = ERR_INIT;
	int rc = alert_rule_parse(text, &r, &e);

	FUZZ_CHECK((rc == ERR_OK) == (r.metric != METRIC_COUNT));
	FUZZ_CHECK(rc == ERR_OK ? r.label_count <= METRIC_LABELS_MAX && r.for_ms >= 0 && r.severity[0] != '\0'
	                        : e.text[0] != '\0');
	free(text);
	return 0;
}
