#include "drivers/backup/keys.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/base/object.h"
#include "drivers/backup/access.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define PREFIX  "group-"
#define ID_SIZE 65

static void add_directories(const char *store_dir, json_t *groups)
{
	char path[PATH_MAX];
	AUTO(closedir_local) DIR *dir = opendir(backup_path(store_dir, "..", path));
	const struct dirent *entry;

	if (dir == NULL) /* it need not be readable */
		return;
	while ((entry = readdir(dir)) != NULL)
		if (strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0 && str_is_name(entry->d_name + strlen(PREFIX)))
			json_object_set_new(groups, entry->d_name + strlen(PREFIX), json_string(""));
}

int keys_find_owners(struct operation *op, struct err *e)
{
	json_t *groups = json_deep_copy(op->order->groups), *owner;
	const char *store_dir = restic_directory(&op->restic), *name;

	op->answer->groups = groups;
	TRY(access_check(op, e));
	if (store_dir == NULL)
		return ERR_OK;
	add_directories(store_dir, groups);
	json_object_foreach(groups, name, owner) {
		char dir[PATH_MAX], logs[PATH_MAX], uid[16];
		struct stat st;

		snprintf(dir, sizeof dir, "%s/../" PREFIX "%s", store_dir, name);
		if (stat(backup_path(dir, "logs", logs), &st) != 0 && stat(dir, &st) != 0)
			continue;
		snprintf(uid, sizeof uid, "%u", (unsigned)st.st_uid);
		json_string_set(owner, uid);
	}
	return ERR_OK;
}

static int use_password(const char *password, struct err *e)
{
	if (password == NULL)
		return err_set(e, ERR_INVAL, "the backup request lacks a password");
	if (setenv("RESTIC_PASSWORD", password, 1) != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

/* A key that the password opens; ERR_NOTFOUND if there is none, and ERR_UNREACHABLE if there is no repository. Later runs of
 * restic use this password. */
static int find_key(const struct restic *r, const char *password, char ret[ID_SIZE], struct err *e)
{
	const char *args[] = {"key", "list", "--no-lock", "--json", NULL};
	AUTO(buf_done) struct buf out = {};

	TRY(use_password(password, e));
	enum restic_outcome outcome = restic_try(r, args, NULL, &out, e);
	if (outcome == RESTIC_NO_REPOSITORY)
		return ERR_UNREACHABLE;
	if (outcome != RESTIC_OK)
		return outcome == RESTIC_WRONG_PASSWORD ? ERR_NOTFOUND : ERR_IO;

	json_auto_t *keys = json_loads(strstr(out.data, "[{"), JSON_DISABLE_EOF_CHECK, NULL);
	for (size_t i = 0; i < json_array_size(keys); i++)
		if (json_is_true(json_object_get(json_array_get(keys, i), "current")))
			return object_copy(json_array_get(keys, i), "id", ret, ID_SIZE, e);
	return err_set(e, ERR_PROTOCOL, "restic did not name the key that it uses");
}

/* The password goes through the standard input, because restic trims one that it reads from a file. */
static int add_key(struct operation *op, const char *password, struct err *e)
{
	const char *args[] = {"key", "add", NULL};
	char id[ID_SIZE];

	TRY(snapshots_unlock(op, &op->restic, e));
	if (restic_try(&op->restic, args, password, NULL, e) != RESTIC_OK)
		return ERR_IO;
	return find_key(&op->restic, password, id, e);
}

/* restic runs with the password that stays, and refuses to remove the key that it uses. So that key always remains. */
static int remove_keys(struct operation *op, const char *password, const char *retired, struct err *e)
{
	char id[ID_SIZE];
	const char *args[] = {"key", "remove", id, NULL};
	int rc;

	while ((rc = find_key(&op->restic, retired, id, e)) == ERR_OK) {
		TRY(use_password(password, e));
		TRY(snapshots_unlock(op, &op->restic, e));
		TRY(restic_run(&op->restic, args, NULL, e));
	}
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

int keys_change(struct operation *op, struct err *e)
{
	const char *password = op->order->repo->password;
	char id[ID_SIZE];
	int rc = find_key(&op->restic, password, id, e);
	bool has_key = rc == ERR_OK;

	for (size_t i = 0; rc == ERR_NOTFOUND && i < op->order->other_count; i++)
		rc = find_key(&op->restic, op->order->others[i].password, id, e);
	if (!op->order->is_required && (rc == ERR_NOTFOUND || rc == ERR_UNREACHABLE))
		return ERR_OK;
	TRY(rc);
	if (!has_key)
		TRY(add_key(op, password, e));
	if (!op->order->must_remove)
		return ERR_OK;
	for (size_t i = 0; i < op->order->other_count; i++)
		TRY(remove_keys(op, password, op->order->others[i].password, e));
	return ERR_OK;
}
