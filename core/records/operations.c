#include "core/records/operations.h"

#include "core/base/object.h"
#include "core/crypto/digest.h"
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>

/* version-trace-parent-flags; the whole of it was sent by a client and may be anything. */
static bool is_traceparent(const char *text)
{
	size_t i;

	for (i = 0; i < 55; i++) {
		bool is_dash = i == 2 || i == 35 || i == 52;

		if (is_dash ? text[i] != '-' : strchr("0123456789abcdef", text[i]) == NULL || text[i] == '\0')
			return false;
	}
	return text[55] == '\0' && strspn(text + 3, "0") < 32 && strspn(text + 36, "0") < 16;
}

static void hash(const json_t *operation, const char *phase, char ret[65])
{
	char text[160];

	snprintf(text, sizeof text, "%s:%" JSON_INTEGER_FORMAT ":%.40s", this_node->member.uuid, object_number(operation, "id"),
	         phase);
	digest_hex(text, ret);
}

void operations_trace_id(const json_t *operation, char *ret)
{
	const char *parent = object_text(operation, "traceparent");
	char digits[65];

	hash(operation, "", digits);
	snprintf(ret, 33, "%.32s", is_traceparent(parent) ? parent + 3 : digits);
}

void operations_span_id(const json_t *operation, const char *phase, char *ret)
{
	char digits[65];

	hash(operation, phase[0] != '\0' ? phase : "operation", digits);
	snprintf(ret, 17, "%.16s", digits);
}
