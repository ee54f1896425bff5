#include "drivers/dbd/setup.h"

#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "drivers/common/driver.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* What is appended to them fits into DRIVER_PATH_SIZE. */
#define PATH_MAX_LEN 384

/* The user to become, NULL when that is us already. */
static int find_user(const struct config_instance *inst, struct passwd **ret, struct err *e)
{
	struct passwd *pw = inst->os_user != NULL ? getpwnam(inst->os_user) : NULL;

	if (inst->os_user != NULL && pw == NULL)
		return err_set(e, ERR_NOTFOUND, "os_user: the OS user \"%s\" does not exist: create it or choose another user",
		               inst->os_user);
	if (pw != NULL && pw->pw_uid != geteuid() && geteuid() != 0)
		return err_set(e, ERR_REFUSED, "os_user: only root can switch to \"%s\": start mha-dbd as root or as that user",
		               inst->os_user);
	*ret = geteuid() == 0 ? pw : NULL;
	return ERR_OK;
}

static int make_dir_for(const char *path, unsigned mode, const struct passwd *pw, struct err *e)
{
	TRY(file_make_dirs(path, mode, e));
	if (pw != NULL && chown(path, pw->pw_uid, pw->pw_gid) != 0)
		return err_sys(e, errno, "change the owner of \"%s\" to \"%s\"", path, pw->pw_name);
	return ERR_OK;
}

/* What systemd's User= gives a server. Commands that it runs look for their keys and settings in HOME. */
static void set_environment(const char *user)
{
	const struct passwd *pw;

	unsetenv("NOTIFY_SOCKET"); /* mhad's; a server would report its own state there */
	if (user == NULL || (pw = getpwnam(user)) == NULL)
		return;
	setenv("HOME", pw->pw_dir, 1);
	setenv("USER", pw->pw_name, 1);
	setenv("LOGNAME", pw->pw_name, 1);
}

int setup_become(const struct config_instance *inst, struct err *e)
{
	struct passwd *pw;
	int death_signal = 0;

	set_environment(inst->os_user);
	TRY(find_user(inst, &pw, e));
	if (pw == NULL)
		return ERR_OK;
	/* Whoever started us may want us to end with him; the kernel forgets that when the user changes. */
	if (prctl(PR_GET_PDEATHSIG, &death_signal) != 0 || initgroups(pw->pw_name, pw->pw_gid) != 0 ||
	    setgid(pw->pw_gid) != 0 || setuid(pw->pw_uid) != 0 || prctl(PR_SET_PDEATHSIG, death_signal) != 0)
		return err_sys(e, errno, "switch to the OS user \"%s\"", pw->pw_name);
	return ERR_OK;
}

/* The socket's mode is a first gate only; who may give orders is decided by the uid that the kernel reports for each
 * connection. So where the socket cannot be given to the control process' user, everybody may knock. */
int setup_listen(const char *path, uid_t control_uid, int *ret_fd, struct err *e)
{
	AUTO(close_local) int fd = -1;

	TRY(seq_listen(path, &fd, e));
	if (control_uid != geteuid() && chown(path, control_uid, (gid_t)-1) != 0 && chmod(path, 0666) != 0)
		return err_sys(e, errno, "grant access to \"%s\" to uid %d", path, (int)control_uid);
	*ret_fd = fd;
	fd = -1;
	return ERR_OK;
}

/* The server's user often cannot create it. A failure is reported when the directory is needed. Only a directory created here
 * changes its owner. */
static void make_set_aside_dir(const struct config_instance *inst, const struct passwd *pw)
{
	char path[DRIVER_PATH_SIZE];

	if (mkdir(set_aside_preferred_dir(inst, path), 0700) == 0 && lchown(path, pw->pw_uid, pw->pw_gid) != 0)
		rmdir(path);
}

int setup_dirs(const struct config *cfg, const struct config_instance *inst, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct passwd *pw;

	TRY(find_user(inst, &pw, e));
	if (strlen(cfg->state_dir) > PATH_MAX_LEN || strlen(cfg->run_dir) > PATH_MAX_LEN ||
	    strlen(inst->data_dir) > PATH_MAX_LEN || strlen(inst->bin_dir) > PATH_MAX_LEN)
		return err_set(e, ERR_INVAL, "state_dir, run_dir, data_dir and bin_dir must not be longer than %d bytes",
		               PATH_MAX_LEN);
	/* The parents stay root's; only the leaves belong to the server's user. */
	TRY(file_make_dirs(cfg->run_dir, 0755, e));
	snprintf(path, sizeof path, "%s/dbd/%s", cfg->state_dir, inst->group);
	if (make_dir_for(path, 0700, pw, e) != ERR_OK)
		return err_wrap(e, "state_dir");
	snprintf(path, sizeof path, "%s/%s", cfg->run_dir, inst->group);
	if (make_dir_for(path, 0700, pw, e) != ERR_OK)
		return err_wrap(e, "run_dir");
	if (pw == NULL)
		return ERR_OK;

	snprintf(path, sizeof path, "%s/dbd-%s.lease", cfg->run_dir, inst->group);
	if (access(path, F_OK) != 0) {
		FILE *f = fopen(path, "we");

		if (f == NULL)
			return err_sys(e, errno, "create \"%s\"", path);
		fclose(f);
	}
	if (chown(path, pw->pw_uid, pw->pw_gid) != 0)
		return err_sys(e, errno, "change the owner of \"%s\" to \"%s\"", path, pw->pw_name);
	if (!file_exists(inst->data_dir))
		TRY(make_dir_for(inst->data_dir, 0700, pw, e));
	make_set_aside_dir(inst, pw);
	return ERR_OK;
}
