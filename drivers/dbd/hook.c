#include "drivers/dbd/hook.h"

#include "core/base/tool.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

const char *hook_name(enum hook_kind k)
{
	static const char *const names[] = {"before_promote", "before_stop", "on_role_change"};

	return names[k];
}

const struct config_hook *hook_config(const struct config *c, enum hook_kind k)
{
	const struct config_hook *const all[] = {&c->hooks.before_promote, &c->hooks.before_stop, &c->hooks.on_role_change};

	return all[k];
}

static const char *role_name(enum dbd_role r)
{
	return r == DBD_ROLE_PRIMARY ? "primary" : r == DBD_ROLE_REPLICA ? "replica" : "none";
}

int hook_run(const struct driver_ctx *ctx, struct hook_call call, uint64_t epoch, struct err *e)
{
	const struct config_hook *h = hook_config(ctx->cfg, call.kind);
	const char *argv[] = {"/bin/sh", "-c", h->command, NULL};
	struct tool t = {.argv = argv, .name = hook_name(call.kind), .limit_ms = (int)h->limit_s * 1000};
	char number[24];

	if (h->command == NULL)
		return ERR_OK;
	snprintf(number, sizeof number, "%" PRIu64, epoch);
	const char *const variables[][2] = {{"MHA_GROUP", ctx->inst->group},
	                                    {"MHA_NODE", ctx->cfg->node},
	                                    {"MHA_ROLE", role_name(call.role)},
	                                    {"MHA_OLD_ROLE", role_name(call.old_role)},
	                                    {"MHA_EPOCH", number}};

	for (size_t i = 0; i < countof(variables); i++)
		if (setenv(variables[i][0], variables[i][1], 1) != 0)
			return err_sys(e, errno, "environment");
	int rc = tool_run(&t, NULL, e);

	procs_kill_group();
	return rc;
}
