#include "core/setup/files.h"

#include "core/base/file.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/listen_allow.h"
#include "core/setup/adoption.h"
#include "core/setup/readers.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/required.h"
#include "core/setup/system/service.h"
#include "core/setup/system/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEADER    "# Written by `mhad init` or `mhad join`. You may edit this file.\n"
#define LOCK_PATH "/run/mhad-setup.lock"
#define PLAIN     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./"

bool files_is_generated(const char *config_path)
{
	AUTO(fclose_local) FILE *f = fopen(config_path, "re");
	char line[sizeof HEADER];

	return f != NULL && fgets(line, sizeof line, f) != NULL && strcmp(line, HEADER) == 0;
}

int files_lock(struct err *e)
{
	static int fd;

	fd = open(LOCK_PATH, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0)
		return err_set(e, ERR_REFUSED, "another `mhad init` or `mhad join` is running on this host");
	return ERR_OK;
}

/* --- directories --- */

static int make_parents(const char *path, struct err *e)
{
	char parent[PATH_MAX];

	STR_COPY(parent, path);
	for (char *slash = strchr(parent + 1, '/'); slash != NULL && slash[strspn(slash, "/")] != '\0';
	     slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(parent, 0755) == 0)
			undo_remove(parent);
		else if (errno != EEXIST)
			return err_sys(e, errno, "could not create directory %s", parent);
		*slash = '/';
	}
	return ERR_OK;
}

/* A directory of root that holds nothing, such as a new mount point, is given to the user. Any other keeps its owner. */
static int make_dir_for(const char *path, const char *user, struct err *e)
{
	const struct passwd *pw = getpwnam(user);
	char owner[DIALOG_ANSWER_BYTES];
	struct stat st;

	if (pw == NULL)
		return err_set(e, ERR_IO, "the OS user \"%s\" does not exist", user);
	if (stat(path, &st) != 0) {
		TRY(make_parents(path, e));
		if (mkdir(path, 0700) != 0)
			return err_sys(e, errno, "could not create directory %s", path);
		undo_remove(path);
	} else if (st.st_uid == 0 && host_is_empty(path, NULL)) {
		snprintf(owner, sizeof owner, "0:%u", (unsigned)st.st_gid);
		UNDO_COMMAND("chown", owner, path);
	} else {
		return ERR_OK;
	}
	if (chown(path, pw->pw_uid, pw->pw_gid) != 0)
		return err_sys(e, errno, "could not change the owner of %s", path);
	return ERR_OK;
}

/* A reinitialization creates its copy beside the data directory, so a missing parent belongs to the server's user too. */
static int make_instance_dir(const json_t *instance, struct err *e)
{
	const char *dir = object_text(instance, "data_dir"), *user = object_text(instance, "os_user");
	char copy[PATH_MAX];

	STR_COPY(copy, dir);
	const char *parent = dirname(copy);

	if (access(parent, F_OK) != 0)
		TRY(make_dir_for(parent, user, e));
	return make_dir_for(dir, user, e);
}

static int make_data_dirs(const struct plan *p, struct err *e)
{
	const char *dir;
	json_t *entry;
	size_t i;

	json_array_foreach(p->engines, i, entry) {
		const char *root = object_text(entry, "data_root");
		bool is_new = access(root, F_OK) != 0;

		TRY(make_dir_for(root, object_text(entry, "os_user"), e));
		if (is_new)
			undo_new_entries(root); /* a replica that does not start is set aside there */
	}
	json_array_foreach(p->instances, i, entry) {
		TRY(make_instance_dir(entry, e));
	}
	json_object_foreach(p->new_dirs, dir, entry) {
		undo_new_entries(dir);
	}
	return ERR_OK;
}

/* --- files --- */

static int write_file(const char *path, const struct buf *text, mode_t mode, struct err *e)
{
	TRY(make_parents(path, e));
	dialog_say("writing %s", path);
	undo_content(path);
	return save_file(path, text->data, text->len, mode, e);
}

/* A JSON value is also valid YAML. */
static void add_value(struct buf *b, const json_t *value)
{
	const char *text = json_string_value(value);
	AUTO(free_local) char *quoted = json_dumps(value, JSON_ENCODE_ANY);

	if (text == NULL || strspn(text, PLAIN) == 0 || text[strspn(text, PLAIN "-")] != '\0')
		text = quoted != NULL ? quoted : "";
	buf_printf(b, " %s\n", text);
}

static void add_text(struct buf *b, const char *key, const char *text)
{
	json_auto_t *value = text != NULL ? json_string(text) : NULL;

	if (value != NULL) {
		buf_printf(b, "%s:", key);
		add_value(b, value);
	}
}

static void add_lines(struct buf *b, const json_t *lines)
{
	buf_puts(b, "\n");
	for (size_t i = 0; i < json_array_size(lines); i++) {
		buf_puts(b, "      -");
		add_value(b, json_array_get(lines, i));
	}
}

static void add_list(struct buf *b, const char *name, const json_t *list)
{
	json_t *entry, *value;
	const char *key;
	size_t i;

	if (json_array_size(list) > 0)
		buf_printf(b, "%s:\n", name);
	json_array_foreach(list, i, entry) {
		char mark = '-';

		json_object_foreach(entry, key, value) {
			buf_printf(b, "  %c %s:", mark, key);
			if (json_array_size(value) > 1)
				add_lines(b, value);
			else
				add_value(b, value);
			mark = ' ';
		}
	}
}

/* The file gets its name only with its readers, because a second run would not add them. */
static int write_limited(const struct plan *p, const struct buf *text, struct err *e)
{
	const char *path = p->options->config;
	char draft[PATH_MAX];

	TRY(make_parents(path, e));
	dialog_say("writing %s", path);
	snprintf(draft, sizeof draft, "%s.draft", path);
	undo_remove(draft);
	TRY(save_file(draft, text->data, text->len, 0600, e));
	TRY(readers_admit(p, draft, e));
	TRY(file_sync(draft, e));
	undo_remove(path);
	if (rename(draft, path) != 0)
		return err_sys(e, errno, "could not rename %s", draft);
	return save_sync_parent(path, e);
}

static int write_config(const struct plan *p, const char *allow_path, struct err *e)
{
	AUTO(buf_done) struct buf b = {};

	buf_puts(&b, HEADER "# See node.yaml(5). After a change, run `mhad --check` and restart mhad.\n");
	add_text(&b, "cluster", p->cluster);
	add_text(&b, "node", p->node);
	add_text(&b, "role", node_role_names[p->role]);
	add_text(&b, "address", p->address);
	add_text(&b, "user", PLAN_USER);
	add_text(&b, "failure_domain", p->options->failure_domain);
	add_text(&b, "profile", p->options->profile);
	add_text(&b, "vip_allow", allow_path);
	buf_printf(&b, "ports: {peer: %u, raft: %u, sql: %u}\ntls: {mode: %s}\n", p->ports.peer, p->ports.raft, p->ports.sql,
	           tls_mode_names[p->tls_mode]);
	if (p->sql_tls != SQL_TLS_OMITTED)
		buf_printf(&b, "sql: {tls: %s}\n", sql_tls_names[p->sql_tls]);
	add_list(&b, "engines", p->engines);
	add_list(&b, "instances", p->instances);
	add_list(&b, "vips", p->vips);
	if (!readers_are_limited(p))
		return write_file(p->options->config, &b, 0644, e);
	return write_limited(p, &b, e);
}

static int locate_permits(const struct plan *p, char ret_path[PATH_MAX], struct err *e)
{
	char copy[PATH_MAX], dir[PATH_MAX];

	STR_COPY(copy, p->options->config);
	TRY(make_parents(copy, e));
	if (realpath(dirname(copy), dir) == NULL || snprintf(ret_path, PATH_MAX, "%s/vip.allow", dir) >= PATH_MAX)
		return err_sys(e, errno, "could not use the directory of %s", p->options->config);
	return ERR_OK;
}

/* A file that somebody has prepared is root's decision, and is kept. */
static int write_lines(const char *path, const char *comment, json_t *lines, struct err *e)
{
	AUTO(buf_done) struct buf b = {};
	const char *line;
	json_t *value;

	if (access(path, F_OK) == 0 && !files_is_generated(path)) {
		dialog_say("keeping the existing %s", path);
		return ERR_OK;
	}
	buf_printf(&b, HEADER "# %s; see vip.allow(5).\n", comment);
	json_object_foreach(lines, line, value) {
		buf_printf(&b, "%s\n", line);
	}
	return write_file(path, &b, 0644, e);
}

/* node.yaml comes last: once it exists, a second run only continues. */
int files_install(const struct plan *p, struct err *e)
{
	bool has_permits = json_object_size(p->permits) > 0;
	char allow_path[PATH_MAX], listen_path[PATH_MAX];

	if (has_permits)
		TRY(service_check_fence(e));
	umask(022);
	dialog_catch_interrupts();
	TRY(make_data_dirs(p, e));
	TRY(required_provide(p->engines, e));
	TRY(required_provide(p->instances, e));
	TRY(locate_permits(p, allow_path, e));
	if (has_permits)
		TRY(write_lines(allow_path, "The addresses, interfaces and ports that the cluster may use here", p->permits,
		                e));
	if (p->listen != NULL)
		TRY(write_lines(listen_allow_path(allow_path, listen_path),
		                "The SQL ports answer only at loopback, the node's address, the VIPs and the addresses below",
		                p->listen, e));
	TRY(dialog_check_interrupt(e));

	if (p->survey != NULL) {
		TRY(adoption_save_survey(p, e));
		undo_try(adoption_restore_settings);
	}
	for (size_t i = 0; i < p->packaged_count; i++)
		TRY(packaged_disable(&p->packaged[i], e));

	/* After the stop, so that the undo restores them before the start. */
	TRY(adoption_write_files(p, e));
	TRY(write_config(p, allow_path, e));
	undo_new_entries(CONFIG_STATE_DIR);
	undo_new_entries(CONFIG_RUN_DIR);
	adoption_prepare_undo();
	return service_check(p->options->config, e);
}
