#include "drivers/dbd/detectors.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "drivers/check/inspect.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/disk_list.h"
#include "drivers/host/file.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define EVERY_MS           10000
#define IDENTITY_SIZE      64
#define CERTIFICATE_WARN_S (30LL * 86400)

/* A package manager renames a new file into place. "" if there is none. */
static char *identify(const char *program, char ret[IDENTITY_SIZE])
{
	struct stat st;

	ret[0] = '\0';
	if (stat(program, &st) == 0)
		snprintf(ret, IDENTITY_SIZE, "%llu-%lld", (unsigned long long)st.st_ino, (long long)st.st_mtim.tv_sec);
	return ret;
}

/* The file has "PID IDENTITY PATH". It outlasts the workers, but not a boot. */
static char *note_path(const struct driver_ctx *ctx, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/program", ctx->socket_dir);
	return ret;
}

void detectors_note_program(const struct driver_ctx *ctx, const char *const *argv)
{
	char note[PATH_MAX], identity[IDENTITY_SIZE], text[PATH_MAX];

	if (strcmp(*argv, "/usr/bin/env") == 0)
		do
			argv++;
		while (argv[1] != NULL && **argv != '/');
	snprintf(text, sizeof text, "%d %s %s", (int)ctx->server_pid, identify(*argv, identity), *argv);
	if (identity[0] != '\0')
		(void)!file_update(note_path(ctx, note), text, NULL, NULL); /* without it, nothing is reported */
}

static void check_program(const struct driver_ctx *ctx, struct finding_list *ret)
{
	char note[PATH_MAX], now[IDENTITY_SIZE], *path;
	AUTO(buf_done) struct buf text = {};

	if (file_read_tail(note_path(ctx, note), PATH_MAX, &text, NULL) == ERR_OK && text.len > 0 &&
	    strtol(text.data, &path, 10) == ctx->server_pid && *path++ == ' ') {
		const char *at_start = strsep(&path, " ");

		if (path != NULL && strcmp(identify(path, now), at_start) != 0)
			findings_set(ret, HEALTH_PROGRAM_REPLACED,
			             "%s has changed since the server started: run `group restart %s`", path, ctx->inst->group);
	}
}

static void check_certificate(int64_t expiry_s, struct dbd_report *ret)
{
	int64_t left_s = expiry_s - clock_wall_ms() / 1000;
	char day[32];

	if (expiry_s <= 0)
		return;
	ret->certificate_s = (uint64_t)expiry_s;
	clock_format_wall(expiry_s * 1000, day);
	if (left_s <= 0)
		findings_set(&ret->findings, HEALTH_CERT_EXPIRED,
		             "the certificate that the server presents expired on %.10s: renew it", day);
	else if (left_s <= CERTIFICATE_WARN_S)
		findings_set(&ret->findings, HEALTH_CERT_EXPIRING,
		             "the certificate that the server presents expires on %.10s: renew it", day);
}

/* Names the first such network, and counts the others. An error other than a refusal leaves the last answer standing. */
static void check_containers(struct detectors *d, struct driver_ctx *ctx)
{
	char text[FINDING_TEXT_SIZE] = "";
	struct networks all;
	unsigned count = 0;

	networks_list(ctx->cfg->address, &all);
	for (const struct network *n = all.list; n < all.list + all.count; n++) {
		struct err why = ERR_INIT;
		int rc = n->is_for_guests ? ctx->driver->inspect->access(ctx, &all, n, &why) : ERR_OK;

		if (rc != ERR_OK && rc != ERR_REFUSED)
			return;
		if (rc == ERR_REFUSED && count++ == 0)
			snprintf(text, sizeof text,
			         "containers in %.49s (%.15s) cannot log in while their host has the VIP: %.100s", n->text,
			         n->interface, why.text);
	}
	if (count > 1)
		snprintf(text + strlen(text), sizeof text - strlen(text), "; %u such networks in all", count);
	STR_COPY(d->containers, text);
}

/* A group without a VIP may be meant only for its own host. */
static void check_clients(struct detectors *d, struct driver_ctx *ctx)
{
	json_auto_t *vips = catalog_read_vips(ctx->cfg);
	struct err why = ERR_INIT;
	char owner[64];
	int rc = ERR_OK;

	snprintf(owner, sizeof owner, "group:%s", ctx->inst->group);
	if (object_find(vips, "owner", owner) != NULL)
		rc = ctx->driver->inspect->access(ctx, NULL, NULL, &why);
	if (rc == ERR_OK)
		d->clients[0] = '\0';
	else if (rc == ERR_REFUSED)
		snprintf(d->clients, sizeof d->clients, "no client on another host can log in: %.100s", why.text);
}

static void run_slow_checks(struct detectors *d, struct driver_ctx *ctx, bool is_answering)
{
	const struct driver_inspect *inspect = ctx->driver->inspect;

	if (inspect == NULL || !is_answering)
		return;
	d->due_ms = clock_now_ms() + EVERY_MS;
	inspect->retention(ctx, &d->disks);
	(void)inspect->certificate(ctx, &d->certificate_s, NULL); /* otherwise the last answer stands */
	check_containers(d, ctx);
	check_clients(d, ctx);
}

void detectors_run(struct detectors *d, struct driver_ctx *ctx, const struct buf *dirs, struct dbd_report *ret)
{
	const struct driver_inspect *inspect = ctx->driver->inspect;
	struct err e = ERR_INIT;

	if (d->pid != ctx->server_pid)
		*d = (struct detectors){.pid = ctx->server_pid};
	if (clock_now_ms() >= d->due_ms)
		run_slow_checks(d, ctx, ret->has_activity);
	else if (d->clients[0] != '\0' && ret->has_activity) /* a new group's rules arrive just after its start */
		check_clients(d, ctx);
	disk_list_measure(dirs, &d->disks);
	ret->disks = d->disks;
	check_program(ctx, &ret->findings);
	check_certificate(d->certificate_s, ret);
	set_aside_report(ctx, &ret->findings);
	if (d->containers[0] != '\0')
		findings_set(&ret->findings, HEALTH_CONTAINERS_REFUSED, "%s", d->containers);
	if (d->clients[0] != '\0')
		findings_set(&ret->findings, HEALTH_CLIENTS_REFUSED, "%s", d->clients);
	if (inspect != NULL && inspect->files(ctx, &e) != ERR_OK)
		STR_COPY(ret->missing_file, e.text);
	if (ret->has_activity && ctx->driver->observe_slots != NULL)
		ret->has_activity = ctx->driver->observe_slots(ctx, ret, NULL) == ERR_OK;
}
