#include "core/supervisor/backup_mounts.h"

#include "core/base/clock.h"
#include "core/base/err.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <errno.h>
#include <limits.h>
#include <mntent.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOST_MOUNTS "/proc/1/mounts"
#define WAIT_MS     1000
#define POLL_US     1000
#define NOSYMFOLLOW 256 /* MS_NOSYMFOLLOW, which older C libraries lack */

/* Whether path is dir or lies below it. */
static bool contains(const char *dir, const char *path)
{
	size_t len = strlen(dir);

	return strcmp(dir, "/") == 0 || (strncmp(dir, path, len) == 0 && (path[len] == '/' || path[len] == '\0'));
}

/* A remount clears the restrictions that it does not repeat. */
static unsigned long remount_flags(const struct mntent *host)
{
	static const struct {
		const char *option;
		unsigned long flag;
	} restrictions[] = {
	        {"ro", MS_RDONLY},     {"nosuid", MS_NOSUID},        {"nodev", MS_NODEV},
	        {"noexec", MS_NOEXEC}, {"nosymfollow", NOSYMFOLLOW},
	};
	unsigned long flags = MS_REMOUNT | MS_BIND;

	for (size_t i = 0; i < countof(restrictions); i++)
		if (hasmntopt(host, restrictions[i].option) != NULL)
			flags |= restrictions[i].flag;
	return flags;
}

/* Gives dir and the mounts below it the flags that they have on the host. */
static int restore_host_flags(const char *dir, struct err *e)
{
	FILE *mounts = setmntent(HOST_MOUNTS, "re");
	const struct mntent *m;
	unsigned long flags = 0; /* of the mount that holds dir */
	size_t holder_len = 0;

	if (mounts == NULL)
		return err_sys(e, errno, "could not open " HOST_MOUNTS);
	while ((m = getmntent(mounts)) != NULL) {
		if (contains(m->mnt_dir, dir) && strlen(m->mnt_dir) >= holder_len) {
			holder_len = strlen(m->mnt_dir);
			flags = remount_flags(m);
		} else if (contains(dir, m->mnt_dir)) {
			(void)mount(NULL, m->mnt_dir, NULL, remount_flags(m), NULL); /* fails if another mount hides it */
		}
	}
	endmntent(mounts);
	if (holder_len < strlen(dir) && mount(dir, dir, NULL, MS_BIND | MS_REC, NULL) != 0)
		return err_sys(e, errno, "could not create a bind mount");
	if (mount(NULL, dir, NULL, flags, NULL) != 0)
		return err_sys(e, errno, "could not remount it");
	return ERR_OK;
}

[[noreturn]] static void run_child(const char *path)
{
	struct err e = ERR_INIT;
	char dir[PATH_MAX];

	/* Without a sandbox, for example in a container, the directory is writable already and the mounts are the host's. */
	if (access("/", W_OK) != 0 && realpath(path, dir) != NULL && restore_host_flags(dir, &e) != ERR_OK)
		log_warn("node", "the store cannot write to \"%s\": %s; add it to ReadWritePaths= of mhad.service", path,
		         e.text);
	_exit(0);
}

static void make_writable(const char *path)
{
	int64_t deadline_ms = clock_now_ms() + WAIT_MS;
	pid_t pid = fork();

	if (pid == 0)
		run_child(path);
	if (pid < 0) {
		log_warn("node", "the store cannot write to \"%s\": could not fork: %s", path, strerror(errno));
		return;
	}
	while (waitpid(pid, NULL, WNOHANG) == 0) {
		if (clock_now_ms() >= deadline_ms) {
			log_warn("node", "the file system of \"%s\" is not responding -> starting without it", path);
			return;
		}
		usleep(POLL_US);
	}
}

void backup_mounts_make_writable(void)
{
	const char *value = getenv("MHA_UNIT_BACKUP_PATHS");
	AUTO(free_local) char *paths = value != NULL ? mem_strdup(value) : NULL;

	for (char *rest = paths; rest != NULL;)
		make_writable(strsep(&rest, ":"));
}
