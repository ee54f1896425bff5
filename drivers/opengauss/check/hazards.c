#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/replconninfo.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/pgbase/server/server.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define OLDEST_MAJOR 5
#define NEWEST_MAJOR 7

/* "gaussdb (openGauss 5.0.3 build ...". Vastbase's output is not known, so it is not judged. */
static int check_version(struct driver_ctx *ctx, bool *ret_is_readable_in_extreme_rto, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "--version", NULL};
	struct tool t = {.argv = argv, .limit_ms = OG_COMMAND_MS};
	AUTO(buf_done) struct buf out = {};

	*ret_is_readable_in_extreme_rto = true;
	if (strcmp(og_flavour(ctx)->engine, "opengauss") != 0)
		return ERR_OK;
	TRY(og_find_server(ctx, program, e));
	TRY(tool_run(&t, &out, e));
	const char *text = out.data != NULL ? out.data : "";
	const char *at = strstr(text, "(openGauss");
	unsigned long major = at != NULL ? strtoul(at + strcspn(at, " "), NULL, 10) : 0;
	*ret_is_readable_in_extreme_rto = major > OLDEST_MAJOR && strstr(text, "-lite") == NULL;
	if (major < OLDEST_MAJOR || major > NEWEST_MAJOR)
		return err_set(e, ERR_REFUSED, "\"%.*s\" is not supported: bin_dir must contain openGauss %d to %d",
		               (int)strnlen(text, strcspn(text, ")\n") + (at != NULL)), text, OLDEST_MAJOR, NEWEST_MAJOR);
	return ERR_OK;
}

static int check_nodes(const struct driver_ctx *ctx, struct err *e)
{
	const struct config_ports *p = &ctx->cfg->ports;
	unsigned port = OG_HA_PORT(ctx->inst->port);

	if (port == p->sql || port == p->peer || port == p->raft)
		return err_set(e, ERR_INVAL,
		               "%s uses the next port for replication, but this node already uses %u: choose another port for "
		               "the group",
		               og_flavour(ctx)->title, port);
	if (og_replconninfo_peers(ctx) > OG_PEERS_MAX)
		return err_set(e, ERR_REFUSED, "%s supports at most %d data nodes", og_flavour(ctx)->title, OG_PEERS_MAX + 1);
	return ERR_OK;
}

static bool is_on(const char *value)
{
	return strcasecmp(value, "on") == 0 || (value[0] != '\0' && strchr("tTyY1", value[0]) != NULL);
}

static int check_settings(const struct driver_ctx *ctx, const struct og_conf *c, bool is_readable_in_extreme_rto, struct err *e)
{
	static const char *const modes[] = {"enable_dcf", "ss_enable_dms"}, *const paths[] = {"data_directory", "hba_file"};
	char value[OG_VALUE_SIZE], hba[DRIVER_PATH_SIZE];
	const char *const usual[] = {ctx->inst->data_dir, pg_data_path(ctx, "pg_hba.conf", hba)};

	for (size_t i = 0; i < countof(modes); i++)
		if (og_conf_get(c, modes[i], value) && is_on(value))
			return err_set(e, ERR_REFUSED, "%s is on: only streaming replication can be managed", modes[i]);
	for (size_t i = 0; i < countof(paths); i++)
		if (og_conf_get(c, paths[i], value) && strcmp(value, usual[i]) != 0)
			return err_set(e, ERR_REFUSED,
			               "%s points elsewhere: keep the data and pg_hba.conf in data_dir, and remove the setting",
			               paths[i]);
	if (!is_readable_in_extreme_rto && og_conf_get(c, "recovery_parse_workers", value) && strtoul(value, NULL, 10) > 1)
		return err_set(e, ERR_REFUSED,
		               "recovery_parse_workers is %.20s, with which this version does not allow hot_standby: set it to "
		               "1",
		               value);
	return ERR_OK;
}

int og_hazards_check(struct driver_ctx *ctx, struct err *e)
{
	bool is_readable_in_extreme_rto;
	AUTO(og_conf_done) struct og_conf c = {};

	TRY(check_nodes(ctx, e));
	TRY(check_version(ctx, &is_readable_in_extreme_rto, e));
	if (pg_data_has(ctx, "postgresql.conf"))
		TRY(og_conf_read(ctx, &c, e));
	for (unsigned i = 0; i < ctx->inst->settings_count; i++)
		buf_printf(&c.text, "\n%s", ctx->inst->settings[i]);
	return check_settings(ctx, &c, is_readable_in_extreme_rto, e);
}
