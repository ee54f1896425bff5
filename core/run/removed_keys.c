#include "core/run/removed_keys.h"

#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/setup/admit.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

/* Patterns below state_dir. The names include those of unfinished writes. restic's directories may have an SSH key. */
static const struct place {
	const char *dirs, *names;
} places[] = {
        {"tls", "@(*.key|server.pem|previous.pem)*"},
        {"backup", "@(.outgoing|restic)"},
        {"config/*", "*.pem*"},
        {"dbd/*", "@(*.pem*|*.key*|restic)"},
};

static int delete_entry(const char *path, const char *name, const void *place, struct err *e)
{
	struct stat st;

	/* An operator has asked for it, and it may be the only copy of old data. */
	if (fnmatch("*.mhabackup", name, 0) == 0)
		log_warn("membership", "the backup \"%s\" is kept, and contains the cluster's keys: move or delete it", path);
	if (fnmatch(((const struct place *)place)->names, name, FNM_EXTMATCH) != 0)
		return ERR_OK;
	if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return file_remove_tree(path, true, e);
	return file_remove(path, e);
}

/* As the directory's owner: root has given up its right to other users' files, and must not follow their links. */
static int delete_in(const char *dir, const struct place *place, struct err *e)
{
	struct stat st;
	int rc;

	if (stat(dir, &st) != 0)
		return err_sys(e, errno, "directory \"%s\"", dir);
	setfsuid(st.st_uid);
	rc = file_each_entry(dir, delete_entry, place, e);
	setfsuid(geteuid());
	return rc;
}

bool removed_keys_delete(const struct config *c)
{
	struct err removed = ERR_INIT;
	bool is_complete = true;

	if (admit_check_not_removed(c, &removed) == ERR_OK)
		return false;
	for (const struct place *p = places; p < places + countof(places); p++) {
		char pattern[PATH_MAX];
		AUTO(globfree) glob_t dirs = {};

		snprintf(pattern, sizeof pattern, "%s/%s", c->state_dir, p->dirs);
		(void)glob(pattern, GLOB_ONLYDIR, nullptr, &dirs);
		for (size_t i = 0; i < dirs.gl_pathc; i++) {
			struct err e = ERR_INIT;

			if (delete_in(dirs.gl_pathv[i], p, &e) == ERR_OK)
				continue;
			log_error("membership", "could not delete the cluster's keys: %s: start mhad to try again", e.text);
			is_complete = false;
		}
	}
	if (is_complete)
		log_info("membership", "deleted the cluster's keys from this host; the databases' files are kept");
	log_error("membership", "%s", removed.text);
	return true;
}
