#include "drivers/check/inspect.h"

#include "core/base/try.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RETAINED_MIN_BYTES (32 << 20) /* two WAL files */

void inspect_report(struct defects *found, enum defect_kind kind, const char *object, const char *format, ...)
{
	struct defect d = {.kind = kind, .key = str_hash(object, strlen(object))};
	va_list args;

	va_start(args, format);
	vsnprintf(d.text, sizeof d.text, format, args);
	va_end(args);
	AUTO(free_local) char *valid = str_utf8(d.text);
	STR_COPY(d.text, valid);
	defects_add(found, &d);
}

bool inspect_is_missing(const struct driver_ctx *ctx, const char *path)
{
	char full[PATH_MAX];

	if (path[0] != '/') {
		snprintf(full, sizeof full, "%s/%s", ctx->inst->data_dir, path);
		path = full;
	}
	return access(path, R_OK) != 0 && errno != ENOMEM;
}

void inspect_retains(struct retention *most, const char *who, uint64_t bytes, const char *logs)
{
	if (bytes < RETAINED_MIN_BYTES || bytes <= most->bytes)
		return;
	most->bytes = bytes;
	snprintf(most->text, sizeof most->text, "%s retains %llu MB of %s", who, (unsigned long long)(bytes >> 20), logs);
}
