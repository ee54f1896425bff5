/* The command `group upgrade`. */
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/commands/backup.h"

int group_upgrade(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char effect[] = "The group will be offline while its data is copied and converted.\n"
	                             "Unlogged tables will be emptied.\n"
	                             "Afterwards it cannot fail over until a replica has been reinitialized.\n";
	struct err why = ERR_INIT;
	uint64_t major;
	int rc = ERR_OK;

	if (!str_is_name(args[0]))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", args[0]);
	if (o->to == NULL || str_to_u64(o->to, "--to", 1, UINT8_MAX, &major, e) != ERR_OK)
		return err_set(e, ERR_INVAL, "give the new major version, such as --to 17");
	if (!o->check)
		rc = confirm(sh, o, effect, NULL, e);
	if (rc == ERR_OK)
		rc = backup_run_jobs(sh, o, "upgrade", api_path("groups", args[0], "upgrade"),
		                     json_pack("{s:i,s:b}", "to", (int)major, "check", o->check), e);
	/* The cluster would take this backup by itself. Waiting for it tells the user when the new version is protected. */
	if (rc == ERR_OK && !o->check && backup_create_if_on(sh, args[0], &why) != ERR_OK)
		shell_say("warning: the new version has no backup yet: %s", why.text);
	return rc;
}
