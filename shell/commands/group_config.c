/* group edit-config, show-config, diff, history, rollback: what a group's servers are configured with. */
#include "core/base/clock.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/config/config.h"
#include "shell/client/api.h"
#include "shell/client/poll.h"
#include "shell/commands/commands.h"
#include "shell/commands/effective.h"
#include "shell/client/states.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHANGE_TIMEOUT_MS 60000 /* a server tries the settings meanwhile */
#define SLOW_MS           5000  /* for a server that has not applied a version and gives no reason */
#define APPLY_LIMIT_MS    30000 /* for one that gives a reason, which may still be about the previous version */
#define JSON_STYLE        (JSON_INDENT(2) | JSON_PRESERVE_ORDER)

static int get(struct shell *sh, const char *group, const char *what, json_t **ret, struct err *e)
{
	if (!str_is_name(group))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", group);
	return api_get(sh, api_path("groups", group, what), ret, e);
}

/* --- reading --- */

int group_show_config(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	char what[64] = "config";
	uint64_t version = 0;
	json_t *reply;
	int rc = args[1] != NULL ? str_to_u64(args[1], "VERSION", 1, INT64_MAX, &version, e) : ERR_OK;

	if (rc != ERR_OK)
		return rc;
	if (o->effective && version > 0)
		return err_set(e, ERR_INVAL, "--effective shows the running server, and takes no VERSION");
	if (o->effective)
		return effective_show(sh, o->file != NULL ? o->file : CONFIG_DEFAULT_PATH, args[0], e);
	if (o->file != NULL)
		return err_set(e, ERR_INVAL, "--file requires --effective");
	if (version > 0)
		snprintf(what, sizeof what, "config?to=%" PRIu64, version);
	rc = get(sh, args[0], what, &reply, e);
	if (rc != ERR_OK)
		return rc;
	if (sh->out.format == OUT_JSON) {
		out_json(&sh->out, reply);
	} else {
		out_json_styled(&sh->out, json_object_get(reply, "config"), JSON_STYLE);
		if (api_int(reply, "number", 0) > 0)
			shell_say("configuration version %" PRId64, api_int(reply, "number", 0));
		else
			shell_say("group %s has no cluster-wide configuration yet: only node.yaml applies", args[0]);
	}
	json_decref(reply);
	return ERR_OK;
}

int group_history(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"number", "at", "who", "text", NULL};
	json_t *reply;
	int rc;

	(void)o;
	if (args[1] != NULL)
		return operation_show(sh, args[0], args[1], e);
	rc = get(sh, args[0], "history", &reply, e);
	if (rc != ERR_OK)
		return rc;
	states_list(&sh->out, reply, "versions", keys);
	json_decref(reply);
	return ERR_OK;
}

int group_diff(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name", "from", "to", NULL};
	uint64_t from = 0, to = 0;
	char what[96] = "diff";
	json_t *reply;
	int rc = args[1] != NULL ? str_to_u64(args[1], "FROM", 0, INT64_MAX, &from, e) : ERR_OK;

	(void)o;
	if (rc == ERR_OK && args[1] != NULL && args[2] != NULL)
		rc = str_to_u64(args[2], "TO", 1, INT64_MAX, &to, e);
	if (rc == ERR_OK && args[1] != NULL)
		snprintf(what, sizeof what, "diff?from=%" PRIu64 "&to=%" PRIu64, from, to);
	if (rc == ERR_OK)
		rc = get(sh, args[0], what, &reply, e);
	if (rc != ERR_OK)
		return rc;
	states_list(&sh->out, reply, "changes", keys);
	json_decref(reply);
	return ERR_OK;
}

/* --- changing --- */

struct saved {
	const char *group;
	int64_t version; /* 0: nothing to wait for */
	int64_t at_ms;
	bool is_check; /* nothing is saved */
};

/* A server that is down or does not respond gets the version later, so only one that reports an error is a failure. */
static enum poll_state look_at_instances(const json_t *reply, void *arg, struct err *e)
{
	const struct saved *s = arg;
	const char *slow = NULL;
	const json_t *instance;
	size_t i;

	json_array_foreach(json_object_get(poll_group(reply, s->group), "instances"), i, instance)
	{
		bool is_silent = str_is_one_of(api_string(instance, "state"), "not responding|suspended");
		const char *why = is_silent || api_bool(instance, "restart_pending") ? "" : api_string(instance, "config_text");

		if (strcmp(api_string(instance, "role"), "down") == 0 || api_int(instance, "config", s->version) >= s->version)
			continue;
		slow = api_string(instance, "node");
		if (why[0] == '\0')
			continue;
		(void)err_set(e, ERR_IO, "version %" PRId64 " is saved, but %s could not apply it: %s", s->version, slow, why);
		return POLL_WAITING;
	}
	if (slow != NULL && clock_now_ms() - s->at_ms < SLOW_MS)
		return POLL_WAITING;
	if (slow != NULL)
		shell_say("%s has not applied it yet; the leader keeps sending it", slow);
	return POLL_FINISHED;
}

static int wait_until_applied(struct shell *sh, const struct options *o, struct saved *s, struct err *e)
{
	struct poll p = {.path = "/v1/groups",
	                 .limit_ms = APPLY_LIMIT_MS,
	                 .look = look_at_instances,
	                 .arg = s,
	                 .what = "the configuration change"};

	s->at_ms = clock_now_ms();
	return o->no_wait || s->is_check || s->version == 0 ? ERR_OK : poll_until_finished(sh, &p, e);
}

static void print_check(struct shell *sh, const char *group, json_t *reply)
{
	static const char *const keys[] = {"name", "from", "to", NULL};
	const char *restart_for = json_string_value(json_object_get(reply, "restart_for"));

	states_list(&sh->out, reply, "changes", keys);
	if (restart_for == NULL)
		shell_say("whether it needs a restart is unknown: the server on %s is stopped, or its node runs an earlier "
		          "release",
		          api_string(reply, "tried_on"));
	else if (restart_for[0] != '\0')
		shell_say("it needs `mha-shell group restart %s` for: %s", group, restart_for);
	else
		shell_say("it needs no restart");
	shell_say("the change is valid, and was not saved");
}

/* body is taken. */
static int change(struct shell *sh, struct saved *s, const char *verb, json_t *body, struct err *e)
{
	char text[32];
	struct api_call c = {.path = api_path("groups", s->group, verb), .body = body, .timeout_ms = CHANGE_TIMEOUT_MS};
	json_t *reply;
	int rc;

	if (s->is_check)
		json_object_set_new(body, "check", json_true());
	rc = api_call(sh, &c, &reply, e);
	if (rc != ERR_OK)
		return rc;
	bool has_changes = json_array_size(json_object_get(reply, "changes")) > 0;
	s->version = has_changes ? api_int(reply, "number", 0) : 0;
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (!has_changes)
		shell_say("no changes: version %" PRId64 " is identical", api_int(reply, "number", 0));
	else if (s->is_check)
		print_check(sh, s->group, reply);
	else
		shell_say("saved version %" PRId64 " (%s); `mha-shell cluster status` shows pending restarts",
		          api_int(reply, "number", 0), api_text(reply, "text", text));
	json_decref(reply);
	return ERR_OK;
}

int group_rollback(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct saved s = {.group = args[0]};
	uint64_t version;
	json_t *body;
	int rc = str_to_u64(args[1], "VERSION", 0, INT64_MAX, &version, e);

	if (rc == ERR_OK && !str_is_name(args[0]))
		rc = err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", args[0]);
	if (rc != ERR_OK)
		return rc;
	body = json_pack("{s:I}", "to", (json_int_t)version);
	rc = change(sh, &s, "rollback", body, e);
	return rc == ERR_OK ? wait_until_applied(sh, o, &s, e) : rc;
}

static int read_document(const char *path, json_t **ret, struct err *e)
{
	json_error_t je;
	json_t *doc = strcmp(path, "-") == 0 ? json_loadf(stdin, JSON_REJECT_DUPLICATES, &je)
	                                     : json_load_file(path, JSON_REJECT_DUPLICATES, &je);

	if (json_is_object(doc)) {
		*ret = doc;
		return ERR_OK;
	}
	json_decref(doc);
	return err_set(e, ERR_INVAL, "%s, line %d: %s", path, doc == NULL ? je.line : 1,
	               doc == NULL ? je.text : "not a JSON object");
}

/* The editor gets the terminal; its path may come with options. */
static int run_editor(const char *path, struct err *e)
{
	const char *editor = getenv("VISUAL");
	char command[600];
	pid_t pid;
	int status;

	if (editor == NULL || editor[0] == '\0')
		editor = getenv("EDITOR");
	snprintf(command, sizeof command, "%.500s \"$1\"", editor != NULL && editor[0] != '\0' ? editor : "vi");
	pid = fork();
	if (pid == 0) {
		execl("/bin/sh", "sh", "-c", command, "sh", path, (char *)NULL);
		_exit(127);
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		return err_sys(e, errno, "could not run the editor");
	if (status != 0)
		return err_set(e, ERR_REFUSED, "the editor exited with an error; the configuration is unchanged");
	return ERR_OK;
}

/* The present document in a file of its own; *ret is what it was when the editor had ended. What was typed is never thrown
 * away. */
static int edit(struct shell *sh, const json_t *now, char *path, json_t **ret, struct err *e)
{
	json_t *config = json_deep_copy(json_object_get(now, "config"));
	char *text;
	int fd, rc;

	if (json_object_size(config) == 0) {
		json_object_set_new(config, "settings", json_object());
		json_object_set_new(config, "hba", json_array());
	}
	text = json_dumps(config, JSON_STYLE);
	json_decref(config);
	fd = mkstemps(path, 5);
	if (fd < 0 || text == NULL) {
		free(text);
		return err_sys(e, errno, "could not create \"%s\"", path);
	}
	rc = save_write(fd, text, strlen(text));
	close(fd);
	free(text);
	if (rc != 0)
		return err_sys(e, rc, "could not write \"%s\"", path);
	rc = run_editor(path, e);
	if (rc == ERR_OK)
		rc = read_document(path, ret, e);
	if (rc != ERR_OK)
		shell_hint(sh, "your edits are saved in %s; correct them and apply them with --file", path);
	return rc;
}

static int replace(struct shell *sh, struct saved *s, json_int_t base, json_t *doc, struct err *e)
{
	return change(sh, s, "config", json_pack("{s:I,s:O}", "base", base, "config", doc), e);
}

/* After a refusal. A file is based on no version, and the request has made an earlier ALTER SYSTEM a new one. */
static int replace_if_newer(struct shell *sh, struct saved *s, json_int_t base, json_t *doc, struct err *e)
{
	struct err ignored = ERR_INIT;
	json_auto_t *now = nullptr;

	if (get(sh, s->group, "config", &now, &ignored) != ERR_OK || api_int(now, "number", 0) == base)
		return ERR_REFUSED;
	return replace(sh, s, api_int(now, "number", 0), doc, e);
}

static int change_whole(struct shell *sh, struct saved *s, const char *file, struct err *e)
{
	const char *folder = getenv("TMPDIR");
	char path[PATH_MAX];
	json_t *now, *doc = NULL;
	int rc = get(sh, s->group, "config", &now, e);

	if (rc != ERR_OK)
		return rc;
	snprintf(path, sizeof path, "%s/mha-config-XXXXXX.json", folder != NULL && folder[0] != '\0' ? folder : "/tmp");
	rc = file != NULL ? read_document(file, &doc, e) : edit(sh, now, path, &doc, e);
	if (rc == ERR_OK) {
		rc = replace(sh, s, api_int(now, "number", 0), doc, e);
		if (rc == ERR_REFUSED && file != NULL)
			rc = replace_if_newer(sh, s, api_int(now, "number", 0), doc, e);
		json_decref(doc);
		if (file == NULL && rc == ERR_OK && s->is_check)
			shell_say("your edits are saved in %s; apply them with --file", path);
		else if (file == NULL && rc == ERR_OK)
			unlink(path);
		else if (file == NULL)
			shell_hint(sh, "your edits are saved in %s; correct them and apply them with --file", path);
	}
	json_decref(now);
	return rc;
}

static int change_some(struct shell *sh, struct saved *s, const struct options *o, struct err *e)
{
	json_t *body, *set;
	unsigned i;

	if (!str_is_name(s->group))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", s->group);
	set = json_array();
	for (i = 0; i < o->set_count; i++)
		json_array_append_new(set, json_string(o->sets[i]));
	body = json_pack("{s:o}", "set", set);
	return change(sh, s, "config", body, e);
}

int group_edit_config(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct saved s = {.group = args[0], .is_check = o->check};
	int rc;

	if (o->set_count > 0 && o->file != NULL)
		return err_set(e, ERR_INVAL, "--set and --file cannot be used together");
	rc = o->set_count > 0 ? change_some(sh, &s, o, e) : change_whole(sh, &s, o->file, e);
	return rc == ERR_OK ? wait_until_applied(sh, o, &s, e) : rc;
}
