#include "drivers/dbd/detectors.h"

#include "core/base/clock.h"
#include "drivers/check/inspect.h"
#include "drivers/host/disk_list.h"

#define EVERY_MS 10000

static void run_slow_checks(struct detectors *d, struct driver_ctx *ctx, bool is_answering)
{
	const struct driver_inspect *inspect = ctx->driver->inspect;

	buf_clear(&d->dirs);
	if (inspect != NULL)
		inspect->directories(ctx, &d->dirs);
	disk_list_add(&d->dirs, ctx->inst->data_dir);
	if (inspect == NULL || !is_answering)
		return;
	d->due_ms = clock_now_ms() + EVERY_MS;
	inspect->retention(ctx, &d->disks);
}

void detectors_run(struct detectors *d, struct driver_ctx *ctx, struct dbd_report *ret)
{
	const struct driver_inspect *inspect = ctx->driver->inspect;
	struct err e = ERR_INIT;

	if (d->pid != ctx->server_pid) {
		detectors_done(d);
		*d = (struct detectors){.pid = ctx->server_pid};
	}
	if (clock_now_ms() >= d->due_ms)
		run_slow_checks(d, ctx, ret->has_activity);
	disk_list_measure(&d->dirs, &d->disks);
	ret->disks = d->disks;
	if (inspect != NULL && inspect->files(ctx, &e) != ERR_OK)
		str_copy(ret->missing_file, sizeof ret->missing_file, e.text);
	if (ret->has_activity && ctx->driver->observe_slots != NULL)
		ret->has_activity = ctx->driver->observe_slots(ctx, ret, NULL) == ERR_OK;
}

void detectors_done(struct detectors *d)
{
	buf_done(&d->dirs);
}
