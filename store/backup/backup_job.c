#include "store/backup/backup_job.h"

#include "core/base/random.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "store/backup/backup_check.h"
#include "store/backup/backup_keys.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SUFFIX    ".mhabackup"
#define NAMES_MAX 20000
#define EXISTS    "%s already exists: choose another name, or move the file"

static void default_name(const struct backup_job *j, char ret[PATH_MAX])
{
	time_t at = (time_t)(j->info.at_ms / 1000);
	char when[24];
	struct tm tm;

	strftime(when, sizeof when, "%Y%m%dT%H%M%SZ", gmtime_r(&at, &tm));
	snprintf(ret, PATH_MAX, "%s-%s" SUFFIX, j->config->cluster, when);
}

int backup_job_place(struct backup_job *j, const char *to, struct err *e)
{
	const char *dir = j->config->backup.dir;
	char name[PATH_MAX];
	bool is_absolute = to != NULL && to[0] == '/';

	if (to == NULL || to[0] == '\0')
		default_name(j, name);
	else if (!str_copy(name, sizeof name, to))
		return err_set(e, ERR_INVAL, "the name \"%.40s...\" is too long", to);
	if (!is_absolute && strchr(name, '/') != NULL)
		return err_set(e, ERR_INVAL, "\"%s\": expected an absolute path, or a file name in %s", name, dir);
	if ((size_t)snprintf(j->path, sizeof j->path, "%s%s%s", is_absolute ? "" : dir, is_absolute ? "" : "/", name) >=
	    sizeof j->path - 16)
		return err_set(e, ERR_INVAL, "the path of the backup is too long");
	j->is_in_dir = !is_absolute;
	return 0;
}

int backup_job_prepare(const struct backup_job *j, struct err *e)
{
	const char *dir = j->config->backup.dir;

	if (j->is_in_dir && mkdir(dir, 0700) != 0 && errno != EEXIST)
		return err_sys(e, errno, "cannot create %s: create it with the node's user as owner (see backup in node.yaml)",
		               dir);
	if (access(j->path, F_OK) == 0)
		return err_set(e, ERR_EXISTS, EXISTS, j->path);
	return 0;
}

void backup_job_unpin(struct backup_job *j)
{
	for (unsigned i = 0; i < BACKUP_PARTS; i++)
		backup_db_close(&j->databases[i]);
}

int backup_job_pin(struct backup_job *j, struct dqlite_node *n, struct err *e)
{
	for (unsigned i = 0; i < BACKUP_PARTS; i++) {
		if (backup_source_pin(n, j->info.parts[i].name, &j->databases[i], e) != ERR_OK) {
			backup_job_unpin(j);
			return err_wrap(e, "database %s", j->info.parts[i].name);
		}
		j->info.parts[i].bytes = j->databases[i].source->bytes;
	}
	return 0;
}

static int check_database(const struct backup_job *j, unsigned i, struct err *e)
{
	TRY(backup_db_check(&j->databases[i], e));
	if (i == 1)
		TRY(backup_keys_check(&j->info, &j->databases[i], e));
	return ERR_OK;
}

static int check_and_write(struct backup_job *j, const char *path, struct err *e)
{
	struct page_source *const sources[BACKUP_PARTS] = {j->databases[0].source, j->databases[1].source};

	j->info.schema_version = backup_db_number(&j->databases[1], "SELECT max(version) FROM schema_version", 0);
	TRY(backup_keys_load(j->config, &j->info, e));
	for (unsigned i = 0; i < BACKUP_PARTS; i++)
		if (check_database(j, i, e) != ERR_OK)
			return err_wrap(e, "database %s", j->info.parts[i].name);
	return backup_file_write(path, &j->info, sources, e);
}

static int newest_first(const void *a, const void *b)
{
	return strcmp(*(char *const *)b, *(char *const *)a);
}

/* Names hold the time. Those after the present are from before the clock was set back, and are counted apart: either they or
 * the new ones have the wrong date. Files of other names are left alone. */
static void remove_old(struct backup_job *j)
{
	const struct config_backup *b = &j->config->backup;
	char pattern[96], present[PATH_MAX], path[PATH_MAX];
	AUTO(free_local) char **names = mem_alloc(NAMES_MAX * sizeof *names);
	struct dirent *entry;
	unsigned count = 0, later = 0, earlier = 0;
	AUTO(closedir_local) DIR *dir = opendir(b->dir);

	snprintf(pattern, sizeof pattern, "%s-@(20*|19??????T??????Z)" SUFFIX, j->config->cluster);
	default_name(j, present);
	while (dir != NULL && count < NAMES_MAX && (entry = readdir(dir)) != NULL)
		if (fnmatch(pattern, entry->d_name, FNM_EXTMATCH) == 0)
			names[count++] = mem_strdup(entry->d_name);
	qsort(names, count, sizeof *names, newest_first);
	for (unsigned i = 0; i < count; i++) {
		unsigned newer = strcmp(names[i], present) > 0 ? later++ : earlier++;

		if (newer >= b->keep && snprintf(path, sizeof path, "%s/%s", b->dir, names[i]) < (int)sizeof path &&
		    unlink(path) == 0)
			j->removed++;
		free(names[i]);
	}
}

static int check_and_publish(const char *beside, const char *path, struct err *e)
{
	struct backup_info info;

	/* The checksums are those of the pages that check_database has read. */
	TRY(backup_file_read(beside, &info, e));
	for (unsigned i = 0; i < BACKUP_PARTS; i++)
		TRY(backup_file_unpack(beside, &info, i, -1, e));

	/* Another store may have taken the name meanwhile. NFS has no RENAME_NOREPLACE. */
	if (renameat2(AT_FDCWD, beside, AT_FDCWD, path, RENAME_NOREPLACE) == 0)
		return ERR_OK;
	if (errno == EINVAL && save_is_absent(path) && rename(beside, path) == 0)
		return ERR_OK;

	int rc = err_sys(e, errno, "cannot rename %s", beside);
	return access(path, F_OK) == 0 ? err_set(e, ERR_EXISTS, EXISTS, path) : rc;
}

static int finish(struct backup_job *j, const char *beside, struct err *e)
{
	struct stat st;
	int rc = check_and_publish(beside, j->path, e);

	if (rc != ERR_OK) {
		(void)unlink(beside);
		return rc;
	}
	if (stat(j->path, &st) == 0)
		j->bytes = (uint64_t)st.st_size;
	rc = save_sync_parent(j->path, e);
	if (rc != ERR_OK)
		(void)unlink(j->path); /* so that the backup can be repeated */
	else if (j->is_in_dir)
		remove_old(j);
	return rc;
}

void backup_job_run(struct backup_job *j)
{
	char beside[PATH_MAX + 16];
	unsigned number;

	random_fill(&number, sizeof number);
	snprintf(beside, sizeof beside, "%s.part%u", j->path, number);

	int rc = check_and_write(j, beside, &j->e);
	backup_job_unpin(j);
	if (rc != ERR_OK)
		return;
	if (finish(j, beside, &j->e) == ERR_OK)
		j->e.code = ERR_OK;
}
