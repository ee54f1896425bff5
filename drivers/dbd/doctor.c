#include "drivers/dbd/doctor.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/check/doctor_note.h"
#include "drivers/check/effective.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/setup.h"
#include "drivers/host/procs.h"

#include <limits.h>
#include <string.h>

static void note_report(struct doctor *d, const struct dbd_report *r)
{
	static const char *const roles[] = {"unknown", "primary", "replica"};
	AUTO(buf_done) struct buf b = {};
	unsigned i;

	buf_printf(&b, "role=%s  position=%s  timeline=%u  system_id=%s  receiving=%d  upstream=%s  detached=%d  clean=%d\n",
	           roles[r->role], r->position_text, r->timeline, r->system_id, r->is_receiving, r->upstream, r->is_detached,
	           r->is_clean);
	buf_printf(&b, "sync_members=%s  sync_count=%u\n", r->sync_members, r->sync_count);
	for (i = 0; i < r->standby_count; i++)
		buf_printf(&b, "standby=%s  streaming=%d  sync=%d\n", r->standbys[i].name, r->standbys[i].is_streaming,
		           r->standbys[i].is_sync);
	doctor_note(d, r->system_id[0] != '\0' && (r->is_accepting || r->process == DBD_PROC_STOPPED),
	            "server state as mha-dbd reports it", b.data);
}

static void examine(const struct driver *driver, struct driver_ctx *ctx, struct doctor *d)
{
	struct dbd_report report = {.received_age_ms = -1};
	struct err e = ERR_INIT;
	char line[64];

	snprintf(line, sizeof line, ctx->server_pid != 0 ? "process %d" : "not running", (int)ctx->server_pid);
	doctor_note(d, true, "server process for this data directory", line);
	if (driver->examine != NULL)
		driver->examine(ctx, d);
	if (d->is_unadopted)
		return;
	driver->probe(ctx, &report);
	note_report(d, &report);
	if (ctx->server_pid != 0 && driver->knock != NULL)
		doctor_note(d, driver->knock(ctx, &e) == ERR_OK, "the server accepts a new session", e.text);
}

static int open_instance(const struct config *cfg, const char *group, struct driver_ctx *ctx, struct err *e)
{
	const struct config_instance *inst = config_find_instance(cfg, group);
	char real[PATH_MAX];

	*ctx = (struct driver_ctx){.driver = driver_find(inst->engine), .cfg = cfg, .inst = inst, .obj = "doctor"};
	snprintf(ctx->state_dir, sizeof ctx->state_dir, "%s/dbd/%s", cfg->state_dir, group);
	snprintf(ctx->socket_dir, sizeof ctx->socket_dir, "%s/%s", cfg->run_dir, group);
	peer_list_from_config(cfg, &ctx->peers);
	TRY(setup_become(inst, e));
	TRY(driver_open(ctx, e));
	ctx->server_pid = procs_find_main(procs_real_dir(inst->data_dir, real), ctx->driver->program);
	if (ctx->server_pid == 0) /* /proc hides the directory of a server that has a capability */
		ctx->server_pid = procs_find_locker(real, ctx->driver->program);
	return ERR_OK;
}

int doctor_run(const struct config *cfg, const char *group)
{
	struct doctor d = {.out = stdout, .since_ms = clock_now_ms()};
	struct err e = ERR_INIT;
	struct driver_ctx ctx;

	if (open_instance(cfg, group, &ctx, &e) != ERR_OK) {
		fprintf(stderr, "mha-dbd: %s\n", e.text);
		return 2;
	}
	printf("Group %s on node %s, %s in %s.\n"
	       "This check changes nothing. The report contains addresses, versions and settings, but no data or passwords.\n"
	       "\n",
	       group, cfg->node, ctx.inst->engine, ctx.inst->data_dir);
	examine(ctx.driver, &ctx, &d);
	ctx.driver->close(&ctx);
	printf("\n%u checks, %u wrong\n", d.checks, d.failures);
	return d.failures > 0;
}

int doctor_print_effective(const struct config *cfg, const char *group)
{
	struct effective found;
	struct err e = ERR_INIT;
	struct driver_ctx ctx;
	json_auto_t *all = NULL;
	int rc;

	if (open_instance(cfg, group, &ctx, &e) != ERR_OK) {
		fprintf(stderr, "mha-dbd: %s\n", e.text);
		return 2;
	}
	found = (struct effective){json_array(), json_array()};
	all = json_pack("{s:i,s:s,s:s,s:o,s:o}", "version", 1, "group", group, "node", cfg->node, "settings", found.settings,
	                "rules", found.rules);
	if (ctx.driver->list_effective == NULL)
		rc = err_set(&e, ERR_REFUSED, "engine %s cannot list its settings", ctx.inst->engine);
	else if (ctx.server_pid == 0)
		rc = err_set(&e, ERR_REFUSED, "the server of group %s is not running on this host", group);
	else
		rc = ctx.driver->list_effective(&ctx, &found, &e);
	ctx.driver->close(&ctx);
	if (rc == ERR_OK)
		json_dumpf(all, stdout, JSON_COMPACT);
	else
		fprintf(stderr, "%s\n", e.text);
	return rc != ERR_OK;
}
