#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/commands/catalog_wait.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>
#include <string.h>

static void print_vips(const struct out *o, const json_t *reply)
{
	struct table t = {0};

	states_vips(&t, reply, o->format == OUT_TABLE);
	table_finish(&t, o, 0);
}

int vip_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	(void)o;
	(void)args;
	return states_show_with(sh, "/v1/vips", NULL, NULL, print_vips, e);
}

/* OWNER is "leader", "replica:NAME", a group's name, or "group:NAME", which a group named leader needs. */
int vip_add(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char owner[96];

	snprintf(owner, sizeof owner, "%s%.64s",
	         strcmp(args[1], "leader") == 0 || strchr(args[1], ':') != NULL ? "" : "group:", args[1]);
	return catalog_post(sh, o, "/v1/vips/add", json_pack("{s:s,s:s}", "address", args[0], "owner", owner), e);
}

int vip_remove(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char effect[160];
	int rc;

	snprintf(effect, sizeof effect, "This disconnects all clients that use %.64s.\n", args[0]);
	rc = confirm(sh, o, effect, NULL, e);
	return rc == ERR_OK ? catalog_post(sh, o, "/v1/vips/remove", json_pack("{s:s}", "address", args[0]), e) : rc;
}
