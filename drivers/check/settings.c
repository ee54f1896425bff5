#include "drivers/check/settings.h"

#include "core/base/try.h"
#include "core/config/settings_snapshot.h"
#include "drivers/check/inspect.h"
#include "drivers/common/document.h"
#include "drivers/common/task.h"

#include <fnmatch.h>
#include <stdlib.h>

/* A document that is still being applied would show differences that do not last. */
static int read_applied_document(const struct driver_ctx *ctx, uint64_t config_version, struct buf *ret)
{
	buf_clear(ret);
	TRY(document_read(ctx, "current", ret, nullptr));
	if (document_version(ret->data) != config_version)
		return ERR_REFUSED;
	return ERR_OK;
}

static int update_id(struct settings_watch *w, struct driver_ctx *ctx)
{
	json_auto_t *snapshot = settings_snapshot_new(w->config_version);
	AUTO(buf_done) struct buf document = {};
	uint32_t stamp = w->stamp;

	TRY(read_applied_document(ctx, w->config_version, &document));
	TRY(ctx->driver->inspect->settings(ctx, document.data, &stamp, snapshot, nullptr));
	if (stamp == w->stamp)
		return ERR_OK;

	/* Another document may have arrived meanwhile. */
	TRY(read_applied_document(ctx, w->config_version, &document));
	w->stamp = stamp;
	w->id = settings_snapshot_id(snapshot);
	return ERR_OK;
}

void settings_watch_run(struct settings_watch *w, struct driver_ctx *ctx, uint64_t config_version)
{
	if (ctx->driver->inspect == nullptr)
		return;
	if (w->pid != ctx->server_pid || w->config_version != config_version)
		*w = (struct settings_watch){.pid = ctx->server_pid, .config_version = config_version};

	/* A server that was too busy to answer keeps its id. */
	int rc = update_id(w, ctx);
	if (rc != ERR_OK && rc != ERR_TIMEOUT)
		w->stamp = w->id = 0;
}

/* Returned: json_decref. NULL if the settings cannot be read. */
static json_t *take_snapshot(struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf document = {};
	uint32_t stamp = 0;

	if (ctx->driver->inspect == nullptr || document_read(ctx, "current", &document, nullptr) != ERR_OK)
		return nullptr;

	json_auto_t *snapshot = settings_snapshot_new(document_version(document.data));
	if (ctx->driver->inspect->settings(ctx, document.data, &stamp, snapshot, nullptr) != ERR_OK)
		return nullptr;
	return json_incref(snapshot);
}

void settings_serve(struct driver_ctx *ctx)
{
	task_send(nullptr, json_pack("{s:b,s:o*}", "done", true, "snapshot", take_snapshot(ctx)));
}

bool settings_is_ignored(const char *const *patterns, const char *name)
{
	for (; *patterns != nullptr; patterns++) {
		bool is_exception = **patterns == '+';

		if (fnmatch(*patterns + is_exception, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
			return !is_exception;
	}
	return false;
}

void settings_describe_zone(const long offsets_s[SETTINGS_ZONE_WEEKS], struct buf *out)
{
	for (int week = 0; week < SETTINGS_ZONE_WEEKS; week++) {
		long minutes = labs(offsets_s[week]) / 60;

		if (week > 0 && offsets_s[week] == offsets_s[week - 1])
			continue;
		if (week > 0)
			buf_printf(out, ", from week %d ", week + 1);
		buf_printf(out, "UTC%c%02ld:%02ld", offsets_s[week] < 0 ? '-' : '+', minutes / 60, minutes % 60);
	}
}
