#include "drivers/dbd/hook.h"

#include "core/base/tool.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <inttypes.h>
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

const char *hook_role(enum dbd_role r)
{
	return r == DBD_ROLE_PRIMARY ? "primary" : r == DBD_ROLE_REPLICA ? "replica" : "none";
}

static int set_environment(const struct driver_ctx *ctx, const struct hook_call *call, struct err *e)
{
	char epoch[24];

	snprintf(epoch, sizeof epoch, "%" PRIu64, call->epoch);
	if (setenv("MHA_GROUP", ctx->inst->group, 1) != 0 || setenv("MHA_NODE", ctx->cfg->node, 1) != 0 ||
	    setenv("MHA_ROLE", call->role, 1) != 0 || setenv("MHA_OLD_ROLE", call->old_role, 1) != 0 ||
	    setenv("MHA_EPOCH", epoch, 1) != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

int hook_run(const struct driver_ctx *ctx, const struct hook_call *call, struct err *e)
{
	const struct config_hook *h = hook_config(ctx->cfg, call->kind);
	const char *argv[] = {"/bin/sh", "-c", h->command, NULL};
	struct tool t = {.argv = argv, .name = hook_name(call->kind), .limit_ms = (int)h->limit_s * 1000};
	int rc;

	if (h->command == NULL)
		return ERR_OK;
	rc = set_environment(ctx, call, e);
	if (rc != ERR_OK)
		return rc;
	rc = tool_run(&t, NULL, e);
	procs_kill_group();
	return rc;
}
