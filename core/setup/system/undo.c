#include "core/setup/system/undo.h"

#include "core/base/try.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OPEN_DIRS_MAX 16

struct entry {
	struct entry *earlier;
	int (*undo)(const struct entry *entry, struct err *e);
	int (*fn)(struct err *e);
	bool is_required;              /* by the earlier entries */
	char *argv[HOST_ARGS_MAX + 1]; /* or a path */
	struct buf before;             /* a file's content, or a directory's names as "/a/b/" */
};

static struct entry *newest;

static struct entry *add(int (*undo)(const struct entry *entry, struct err *e), const char *path)
{
	struct entry *entry = mem_alloc(sizeof *entry);

	entry->earlier = newest;
	entry->undo = undo;
	entry->argv[0] = path != NULL ? mem_strdup(path) : NULL;
	newest = entry;
	return entry;
}

static int remove_path(const struct entry *entry, struct err *e)
{
	if (remove(entry->argv[0]) != 0 && errno != ENOENT)
		return err_sys(e, errno, "could not remove %s", entry->argv[0]);
	return ERR_OK;
}

void undo_remove(const char *path)
{
	add(remove_path, path);
}

static int remove_cb(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

static int remove_new_entries(const struct entry *entry, struct err *e)
{
	AUTO(closedir_local) DIR *d = opendir(entry->argv[0]);
	const struct dirent *child;
	char text[PATH_MAX];
	int rc = ERR_OK;

	if (d == NULL)
		return ERR_OK;
	while ((child = readdir(d)) != NULL) {
		snprintf(text, sizeof text, "/%s/", child->d_name);
		if (strstr(entry->before.data, text) != NULL)
			continue;
		snprintf(text, sizeof text, "%s/%s", entry->argv[0], child->d_name);
		if (nftw(text, remove_cb, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0)
			rc = err_sys(e, errno, "could not remove %s", text);
	}
	return rc;
}

void undo_new_entries(const char *dir)
{
	AUTO(closedir_local) DIR *d = opendir(dir);
	const struct dirent *child;
	struct entry *entry;

	if (d == NULL && errno != ENOENT)
		return;
	if (d == NULL)
		undo_remove(dir);
	entry = add(remove_new_entries, dir);
	buf_puts(&entry->before, "/./../");
	if (d == NULL)
		return;
	while ((child = readdir(d)) != NULL)
		buf_printf(&entry->before, "%s/", child->d_name);
}

static int restore_content(const struct entry *entry, struct err *e)
{
	FILE *f = fopen(entry->argv[0], "we");
	bool is_written = f != NULL && fputs(entry->before.data, f) >= 0;

	if (f != NULL && fclose(f) != 0)
		is_written = false;
	return is_written ? ERR_OK : err_sys(e, errno, "could not restore %s", entry->argv[0]);
}

void undo_content(const char *path)
{
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	struct entry *entry;
	char line[DIALOG_ANSWER_BYTES];

	if (f == NULL) {
		if (errno == ENOENT)
			undo_remove(path);
		return;
	}
	entry = add(restore_content, path);
	buf_puts(&entry->before, "");
	while (fgets(line, sizeof line, f) != NULL)
		buf_puts(&entry->before, line);
}

static int run_command(const struct entry *entry, struct err *e)
{
	return host_run((const char *const *)entry->argv, NULL, e);
}

void undo_command(const char *const *argv)
{
	struct entry *entry = add(run_command, NULL);

	for (size_t i = 0; i < HOST_ARGS_MAX && argv[i] != NULL; i++)
		entry->argv[i] = mem_strdup(argv[i]);
}

static int call(const struct entry *entry, struct err *e)
{
	return entry->fn(e);
}

void undo_try(int (*fn)(struct err *e))
{
	add(call, NULL)->fn = fn;
}

void undo_call(int (*fn)(struct err *e))
{
	undo_try(fn);
	newest->is_required = true;
}

void undo_commit(void)
{
	while (newest != NULL) {
		struct entry *entry = newest;

		newest = entry->earlier;
		for (size_t i = 0; i < HOST_ARGS_MAX; i++)
			free(entry->argv[i]);
		buf_done(&entry->before);
		free(entry);
	}
}

void undo_all(void)
{
	struct err e = ERR_INIT;
	bool is_complete = true;

	if (newest == NULL)
		return;
	for (const struct entry *entry = newest; entry != NULL; entry = entry->earlier) {
		if (entry->undo(entry, &e) == ERR_OK)
			continue;
		dialog_say("mhad: while undoing the changes: %s", e.text);
		is_complete = false;
		if (entry->is_required)
			break;
	}
	if (host_flush("/etc", &e) != ERR_OK) /* the old services must also start after a power cut */
		dialog_say("mhad: warning: %s", e.text);
	dialog_say(is_complete ? "all changes to this host were undone" : "some changes to this host could not be undone");
	undo_commit();
}
