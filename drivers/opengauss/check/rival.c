/* Two managers of one server would promote and stop it against each other: whoever comes second, which is us, keeps away. */
#include "core/base/try.h"
#include "drivers/host/procs.h"
#include "drivers/opengauss/check/check.h"

#include <ctype.h>
#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const rivals[][2] = {
        {"cm_agent", "openGauss' cluster manager (cm_agent)"},
        {"om_monitor", "openGauss' cluster manager (om_monitor)"},
        {"has", "Vastbase HAS (has)"},
        {"hasctl", "Vastbase HAS (hasctl)"},
        {"dcs", "Vastbase HAS (dcs)"},
        {"patroni", "Patroni"},
};

static const char *file_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL ? slash + 1 : path;
}

static bool is_interpreter(const char *name)
{
	return strncmp(name, "python", 6) == 0 || strcmp(name, "bash") == 0 || strcmp(name, "sh") == 0;
}

/* Inventory and monitoring tools run `patroni --version`, which manages nothing. */
static bool is_version_query(const char *program, const char *end)
{
	const char *option = program + strlen(program) + 1;

	return option < end && strcmp(option, "--version") == 0;
}

/* Of "python3 -u /usr/bin/patroni FILE" the script counts. Of any other program the arguments do not: it may be `grep patroni`.
 */
const char *og_rival_of(const char *cmdline, size_t len)
{
	const char *at = cmdline, *end = cmdline + len;
	size_t i;

	if (is_interpreter(file_of(at)))
		do
			at += strlen(at) + 1;
		while (at < end && at[0] == '-');
	if (at < end && is_version_query(at, end))
		return NULL;
	for (i = 0; at < end && i < sizeof rivals / sizeof rivals[0]; i++)
		if (strcmp(file_of(at), rivals[i][0]) == 0)
			return rivals[i][1];
	return NULL;
}

/* Only root's processes and those of the server's own user can manage it. */
static const char *look_at(const char *pid)
{
	char path[64], text[512];
	struct stat st;
	size_t n;

	snprintf(path, sizeof path, "/proc/%.20s/cmdline", pid);
	if (stat(path, &st) != 0 || (st.st_uid != 0 && st.st_uid != geteuid()))
		return NULL;
	n = procs_read(path, text, sizeof text);
	return og_rival_of(text, n);
}

int og_check_alone(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(closedir_local) DIR *proc = opendir("/proc");
	const char *name = NULL;
	char pid[24] = "";
	struct dirent *d;

	while (proc != NULL && name == NULL && (d = readdir(proc)) != NULL) {
		if (isdigit((unsigned char)d->d_name[0])) {
			str_copy(pid, sizeof pid, d->d_name);
			name = look_at(pid);
		}
	}
	if (name == NULL)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "%s is active on this host (process %s) and may also manage \"%s\": stop and disable it, or do not use "
	               "mha4rdb for this server",
	               name, pid, ctx->inst->data_dir);
}
