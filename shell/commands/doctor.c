#include "shell/term/program.h"
#include "core/config/catalog.h"
#include "shell/commands/commands.h"

#include <stdio.h>
#include <unistd.h>

/* mha-dbd would say the same as a line of its log. */
int doctor_check_config(const char *path, const char *group, const char *usage, struct err *e)
{
	struct config *c;
	int rc;

	if (access(path, R_OK) != 0)
		return err_set(e, ERR_NOTFOUND, "could not read %s; specify its path: `%s`", path, usage);
	rc = config_load(path, &c, e);
	if (rc != ERR_OK)
		return rc;
	rc = catalog_apply(c, NULL, e);
	if (rc == ERR_OK && config_find_instance(c, group) == NULL)
		rc = err_set(e, ERR_NOTFOUND, "%s has no instance of group \"%s\"", path, group);
	config_free(c);
	return rc;
}

/* Needs no cluster: mha-dbd has the drivers, and looks at the server of this host. */
int doctor_command(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const char *config = args[1] != NULL ? args[1] : CONFIG_DEFAULT_PATH;
	const char *argv[] = {"mha-dbd", "--config", config, "--group", args[0], "--doctor", NULL};
	char usage[96];
	int rc, code = 0;

	(void)o;
	snprintf(usage, sizeof usage, "mha-shell doctor %.40s NODE.YAML", args[0]);
	rc = doctor_check_config(config, args[0], usage, e);
	fflush(sh->out.stream);
	if (rc == ERR_OK)
		rc = program_run(argv, &code, e);
	if (rc == ERR_OK && code == 1)
		return err_set(e, ERR_IO, "some checks failed: see the lines that begin with WRONG");
	if (rc == ERR_OK && code != 0)
		return err_set(e, ERR_INVAL, "could not check group \"%s\" of %s", args[0], config);
	return rc;
}
