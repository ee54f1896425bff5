#include "shell/commands/backup.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/policy.h"
#include "core/crypto/repository.h"
#include "shell/client/api.h"
#include "shell/client/confirm.h"
#include "shell/client/poll.h"
#include "shell/client/progress.h"
#include "shell/commands/commands.h"
#include "shell/commands/commit_wait.h"
#include "shell/term/time_text.h"
#include "shell/term/text.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define INIT_MS     175000
#define LIMIT_MS    120000 /* without an answer */
#define STORE_SHOWN 5

static int require_text(const json_t *value, struct err *e)
{
	return value != NULL ? ERR_OK : err_set(e, ERR_INVAL, "an argument is not valid UTF-8");
}

static const json_t *subject_of(const json_t *reply, const char *group)
{
	return group[0] != '\0' ? poll_group(reply, group) : json_object_get(reply, "store");
}

/* --- showing --- */

static void describe_outage(const json_t *job, struct buf *ret)
{
	if (api_int(job, "outage_ms", 0) > 0)
		buf_printf(ret, "; estimated outage: about %lld s", (long long)(api_int(job, "outage_ms", 0) + 999) / 1000);
}

/* "upgrading; estimated outage: about 9 s", or "n1 copying 40%, n2 rehearsing". */
static void describe_progress(const json_t *job, bool has_percent, struct buf *ret)
{
	const json_t *nodes = json_object_get(job, "nodes");

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);
		int64_t total = api_int(node, "total_bytes", 0);

		buf_printf(ret, "%s%s %s", i > 0 ? ", " : "", api_string(node, "node"), api_string(node, "phase"));
		if (has_percent && total > 0)
			buf_printf(ret, " %d%%", (int)(MIN(api_int(node, "bytes", 0), total) * 100 / total));
	}
	if (json_array_size(nodes) == 0)
		buf_puts(ret, api_string(job, "phase"));
	if (strcmp(api_string(job, "phase"), "upgrading") == 0)
		describe_outage(job, ret);
}

static void describe_job(const json_t *job, struct buf *ret)
{
	int64_t took_ms = api_int(job, "restore_ms", api_int(job, "ended_at", 0) - api_int(job, "started_at", 0));
	bool is_ok = strcmp(api_string(job, "result"), "ok") == 0;
	char when[TIME_TEXT_SIZE];

	buf_puts(ret, api_string(job, "result"));
	if (is_ok && api_int(job, "to", 0) != 0)
		buf_printf(ret, " in %.1f s, %s PostgreSQL %d", (double)took_ms / 1000,
		           api_bool(job, "check") ? "ready for" : "now on", (int)api_int(job, "to", 0));
	else if (is_ok && api_string(job, "kept_on")[0] != '\0')
		buf_printf(ret, " in %.1f s, from the old data on %s", (double)took_ms / 1000, api_string(job, "kept_on"));
	else if (is_ok)
		buf_printf(ret, " in %.1f s, backup %s", (double)took_ms / 1000, api_string(job, "backup"));
	if (is_ok && api_bool(job, "check"))
		describe_outage(job, ret);
	if (is_ok && api_bool(job, "check") && api_int(job, "needed_bytes", 0) > 0)
		buf_printf(ret, "; space needed: %s", text_bytes((uint64_t)api_int(job, "needed_bytes", 0), when));
	if (is_ok && api_int(job, "reached_at", 0) != 0)
		buf_printf(ret, ", recovered to %s", time_text_format(api_int(job, "reached_at", 0), when));
	if (is_ok && api_int(job, "commit_at", 0) != 0)
		buf_puts(ret, " (the last commit)");
	if (api_string(job, "error")[0] != '\0')
		buf_printf(ret, "%s: %s", is_ok ? "; warning" : "", api_string(job, "error"));
	if (is_ok && api_string(job, "undo_backup")[0] != '\0')
		buf_printf(ret, "; the replaced data is in %s", api_string(job, "undo_backup"));
}

void backup_print_status(const struct out *o, const json_t *subject)
{
	const json_t *ranges = json_object_get(subject, "ranges"), *running = json_object_get(subject, "running");
	char from[TIME_TEXT_SIZE], to[TIME_TEXT_SIZE];
	struct buf text = {0};

	for (size_t i = 0; i < json_array_size(ranges); i++) {
		const json_t *range = json_array_get(ranges, i);
		const char *obstacle = api_string(range, "obstacle");

		fprintf(o->stream, "  %s from %s to %s\n", obstacle[0] != '\0' ? "backed up" : "restorable",
		        time_text_format(api_int(range, "from", 0), from), time_text_format(api_int(range, "to", 0), to));
		if (obstacle[0] != '\0')
			out_wrapped(o, "    but ", obstacle);
	}
	if (running == NULL)
		return;
	buf_printf(&text, "%s%s (", api_string(running, "kind"), api_bool(running, "check") ? " check" : "");
	describe_progress(running, true, &text);
	buf_puts(&text, ")");
	out_wrapped(o, "  in progress: ", text.data);
	buf_done(&text);
}

static void print_subject(const struct out *o, const json_t *subject)
{
	const json_t *refuted = json_object_get(subject, "refuted");
	struct buf text = {0};
	char when[TIME_TEXT_SIZE];
	const char *kind;
	json_t *job;

	if (api_string(subject, "name")[0] != '\0')
		out_wrapped(o, "group ", api_string(subject, "name"));
	else
		fputs("store\n", o->stream);
	if (api_string(subject, "problem")[0] != '\0')
		out_wrapped(o, "  problem: ", api_string(subject, "problem"));
	if (!api_bool(subject, "listed"))
		fputs("  the repository has not been read yet\n", o->stream);
	backup_print_status(o, subject);
	for (size_t i = 0; i < json_array_size(refuted); i++) {
		buf_clear(&text);
		buf_printf(&text, "%s: %s", api_string(json_array_get(refuted, i), "name"),
		           api_string(json_array_get(refuted, i), "fault"));
		out_wrapped(o, "  not restorable: backup ", text.data);
	}
	json_object_foreach(json_object_get(subject, "last"), kind, job) {
		buf_clear(&text);
		buf_printf(&text, "%s, %.16s: ", kind, time_text_format(api_int(job, "started_at", 0), when));
		describe_job(job, &text);
		out_wrapped(o, "  last ", text.data);
	}
	buf_done(&text);
}

/* Why a backup outlives `keep`; empty if it does not. */
static void describe_kept(const json_t *backup, struct buf *ret)
{
	buf_puts(ret, api_bool(backup, "weekly") ? "weekly" : "");
	if (api_bool(backup, "monthly"))
		buf_printf(ret, "%smonthly", ret->len > 0 ? ", " : "");
	if (api_string(backup, "point")[0] != '\0')
		buf_printf(ret, "%spoint %s", ret->len > 0 ? ", " : "", api_string(backup, "point"));
}

static void add_subject(const struct out *o, const json_t *subject, bool has_kept, struct table *t)
{
	const json_t *backups = json_object_get(subject, "backups");
	const char *name = api_string(subject, "name");
	size_t count = json_array_size(backups), hidden = 0;
	char text[TIME_TEXT_SIZE];

	if (o->format == OUT_TABLE)
		print_subject(o, subject);
	for (size_t i = 0; i < count; i++) {
		const json_t *backup = json_array_get(backups, i);
		AUTO(buf_done) struct buf kept = {};

		describe_kept(backup, &kept);
		if (o->format == OUT_TABLE && name[0] == '\0' && i + STORE_SHOWN < count && kept.len == 0) {
			hidden++;
			continue;
		}
		if (o->format == OUT_TABLE && api_bool(backup, "abandoned"))
			out_wrapped(o, "  backup with commits that a failover lost: ", api_string(backup, "name"));
		if (o->format == OUT_TABLE && api_string(backup, "obstacle")[0] != '\0')
			out_wrapped(o, "  backup that no node can restore: ", api_string(backup, "name"));
		if (o->format == OUT_TABLE && api_bool(backup, "in_doubt"))
			out_wrapped(o, "  backup that an interrupted prune may have damaged: ", api_string(backup, "name"));
		if (o->format == OUT_TABLE && name[0] != '\0' && !api_bool(backup, "checked"))
			out_wrapped(o, "  backup whose pages have not been checked: ", api_string(backup, "name"));
		table_cell(t, name[0] != '\0' ? name : "(store)");
		table_cell(t, api_string(backup, "name"));
		table_cell(t, time_text_format(api_int(backup, "at", 0), text));
		table_cell(t, text_bytes((uint64_t)api_int(backup, "bytes", 0), text));
		table_cell(t, text_bytes((uint64_t)api_int(backup, "added_bytes", 0), text));
		if (has_kept)
			table_cell(t, kept.data);
	}
	if (hidden > 0)
		fprintf(o->stream, "  %zu earlier backups are listed with -f csv or -f json\n", hidden);
}

static bool has_long_term(const json_t *settings)
{
	return policy_read(POLICY_BACKUP, "keep_weekly", api_string(settings, "keep_weekly")).number != 0 ||
	       policy_read(POLICY_BACKUP, "keep_monthly", api_string(settings, "keep_monthly")).number != 0;
}

static bool has_point(const json_t *subject)
{
	const json_t *backups = json_object_get(subject, "backups");

	for (size_t i = 0; i < json_array_size(backups); i++)
		if (json_object_get(json_array_get(backups, i), "point") != NULL)
			return true;
	return false;
}

static void print_list(const struct out *o, const json_t *reply)
{
	static const char *const titles[] = {"group", "backup", "time", "size", "added"};
	const json_t *groups = json_object_get(reply, "groups"), *settings = json_object_get(reply, "settings");
	bool has_kept = has_long_term(settings) || has_point(subject_of(reply, ""));
	struct buf text = {0};
	struct table t;

	for (size_t i = 0; i < json_array_size(groups); i++)
		has_kept |= has_point(json_array_get(groups, i));
	buf_printf(&text, "%s (%s;", api_string(reply, "repository"), api_string(reply, "mode"));
	for (const struct policy *p = NULL; (p = policy_next(POLICY_BACKUP, p)) != NULL;)
		if (strcmp(p->standard, "none") != 0 ||
		    policy_read(p->scope, p->name, api_string(settings, p->name)).number != 0)
			buf_printf(&text, " %s=%s", p->name, api_string(settings, p->name));
	buf_puts(&text, ")");
	if (o->format == OUT_TABLE)
		out_wrapped(o, "repository ", text.data);
	if (o->format == OUT_TABLE && json_object_get(reply, "password_change") != NULL)
		fputs("  in progress: change of the password\n", o->stream);
	buf_done(&text);
	table_init(&t);
	for (size_t i = 0; i < countof(titles); i++)
		table_column(&t, titles[i], i >= 3, 0);
	if (has_kept)
		table_column(&t, "kept", false, 0);
	for (size_t i = 0; i < json_array_size(groups); i++)
		add_subject(o, json_array_get(groups, i), has_kept, &t);
	if (subject_of(reply, "") != NULL)
		add_subject(o, subject_of(reply, ""), has_kept, &t);
	if (o->format == OUT_TABLE)
		fputc('\n', o->stream);
	table_finish(&t, o, 0);
}

int backup_list(struct shell *sh, const struct options *, const char *const *args, struct err *e)
{
	json_t *reply = NULL;
	int rc = api_get(sh, "/v1/backup", &reply, e);

	if (rc == ERR_OK && api_string(reply, "repository")[0] == '\0')
		rc = err_set(e, ERR_REFUSED, "backups are not set up: run `mha-shell backup init REPOSITORY`");
	if (rc == ERR_OK && args[0] != NULL) {
		json_object_del(reply, "store");
		if (json_object_set_new(reply, "groups", json_pack("[O]", poll_group(reply, args[0]))) != 0)
			rc = err_set(e, ERR_NOTFOUND, "group \"%.40s\" does not exist", args[0]);
	}
	if (rc == ERR_OK && sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (rc == ERR_OK)
		print_list(&sh->out, reply);
	json_decref(reply);
	return rc;
}

/* --- waiting for jobs --- */

struct watch {
	struct shell *sh;
	const char *kind;
	json_t *job; /* {"group", "id"}; it gets the members of the result */
	char label[80], phase[256];
	unsigned errors;
	bool was_seen;
	struct progress progress;
};

static enum poll_state look(const json_t *reply, void *arg, struct err *e)
{
	struct watch *w = arg;
	const json_t *subject = subject_of(reply, api_string(w->job, "group")), *running = json_object_get(subject, "running");
	json_t *last = json_object_get(json_object_get(subject, "last"), w->kind);
	struct buf phase = {0};

	if (subject == NULL && w->was_seen) {
		(void)err_set(e, ERR_NOTFOUND, "%s: the group was removed", w->label);
		return POLL_FINISHED;
	}
	w->was_seen = subject != NULL;
	/* A later backup or drill answers the same question, but a later restore or upgrade does not. */
	if (api_int(last, "id", 0) > api_int(w->job, "id", 0) &&
	    (strcmp(w->kind, "restore") == 0 || strcmp(w->kind, "upgrade") == 0)) {
		(void)err_set(e, ERR_AMBIGUOUS, "%s: another %s has followed it: see `mha-shell cluster events`", w->label,
		              w->kind);
		return POLL_FINISHED;
	}
	if (api_int(last, "id", 0) >= api_int(w->job, "id", 0)) {
		json_object_update(w->job, last);
		return POLL_FINISHED;
	}
	if (running == NULL)
		return POLL_WAITING;
	if (api_string(running, "error")[0] != '\0' && ++w->errors == 1) {
		progress_clear(&w->progress);
		shell_say("%s: %s; retrying", w->label, api_string(running, "error"));
	}
	buf_puts(&phase, "");
	describe_progress(running, false, &phase);
	if (progress_is_wanted(w->sh) && api_int(running, "total_bytes", 0) > 0)
		progress_draw(&w->progress, (uint64_t)api_int(running, "bytes", 0),
		              (uint64_t)api_int(running, "total_bytes", 0));
	else if (progress_is_wanted(w->sh))
		progress_say(&w->progress, phase.data);
	else if (w->sh->out.format == OUT_TABLE && strncmp(phase.data, w->phase, sizeof w->phase - 1) != 0)
		shell_say("%s: %s", w->label, phase.data);
	STR_COPY(w->phase, phase.data);
	buf_done(&phase);
	return POLL_PROGRESS;
}

static int wait_for_job(struct shell *sh, const char *kind, json_t *job, struct err *e)
{
	struct watch w = {.sh = sh, .kind = kind, .job = job, .progress.what = w.label};
	struct poll p = {.path = "/v1/backup", .limit_ms = LIMIT_MS, .look = look, .arg = &w, .what = w.label};
	const char *group = api_string(job, "group");
	struct buf text = {0};
	int rc;

	snprintf(w.label, sizeof w.label, "%s of %s%.40s", kind, group[0] != '\0' ? "group " : "the store", group);
	rc = poll_until_finished(sh, &p, e);
	progress_clear(&w.progress);
	if (rc != ERR_OK)
		return rc;
	buf_printf(&text, "%s: ", w.label);
	describe_job(job, &text);
	if (strcmp(api_string(job, "result"), "ok") != 0)
		rc = err_set(e, ERR_REFUSED, "%s", text.data);
	else if (sh->out.format != OUT_JSON)
		out_wrapped(&sh->out, "", text.data);
	buf_done(&text);
	return rc;
}

static int wait_for_jobs(struct shell *sh, const struct options *o, const char *kind, const json_t *reply, struct err *e)
{
	const json_t *jobs = json_object_get(reply, "jobs");
	int rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && !o->no_wait && i < json_array_size(jobs); i++)
		rc = wait_for_job(sh, kind, json_array_get(jobs, i), e);
	if (rc == ERR_OK && sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (o->no_wait)
		fprintf(sh->out.stream, "started the %s; see `mha-shell backup list`\n", kind);
	return rc;
}

/* body is taken. ret may be NULL. */
static int post(struct shell *sh, const char *path, json_t *body, json_t **ret, struct err *e)
{
	struct api_call c = {.path = path, .body = body, .timeout_ms = INIT_MS};
	json_t *reply = NULL;
	int rc = require_text(body, e);

	if (rc == ERR_OK)
		rc = api_call(sh, &c, ret != NULL ? ret : &reply, e);
	json_decref(reply);
	return rc;
}

int backup_run_jobs(struct shell *sh, const struct options *o, const char *kind, const char *path, json_t *body, struct err *e)
{
	json_t *reply = NULL;
	int rc = post(sh, path, body, &reply, e);

	if (rc == ERR_OK)
		rc = wait_for_jobs(sh, o, kind, reply, e);
	json_decref(reply);
	return rc;
}

int backup_create(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	return backup_run_jobs(sh, o, "backup", "/v1/backup/create", json_pack("{s:s*}", "group", args[0]), e);
}

int backup_drill(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	return backup_run_jobs(sh, o, "drill", "/v1/backup/drill", json_pack("{s:s*}", "group", args[0]), e);
}

int backup_cancel(struct shell *sh, const struct options *, const char *const *args, struct err *e)
{
	json_t *body = json_pack("{s:s*}", "group", args[0]);

	if (require_text(body, e) != ERR_OK)
		return ERR_INVAL;
	return api_post(sh, "/v1/backup/cancel", body, "cancelled", e);
}

/* --- settings --- */

static int add_setting(json_t *settings, const char *text, struct err *e)
{
	const char *equals = strchr(text, '=');

	if (equals == NULL || json_object_setn_new(settings, text, (size_t)(equals - text), json_string(equals + 1)) != 0)
		return err_set(e, ERR_INVAL, "expected NAME=VALUE, such as keep=14d, not \"%.40s\"", text);
	return ERR_OK;
}

int backup_init(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	json_t *credentials = json_object(), *settings = json_object();
	struct err ambiguity = ERR_INIT;
	int rc = repository_read_credentials(o->credentials, credentials, &ambiguity, e);
	const char *const all[] = {NULL};

	for (unsigned i = 0; rc == ERR_OK && i < o->set_count; i++)
		rc = add_setting(settings, o->sets[i], e);
	if (rc == ERR_OK)
		rc = post(sh, "/v1/backup/init",
		          json_pack("{s:s,s:O,s:O,s:b,s:b}", "repository", args[0], "credentials", credentials, "settings",
		                    settings, "force", o->force, "must_exist", ambiguity.code != ERR_OK),
		          NULL, e);
	json_decref(credentials);
	json_decref(settings);
	if (rc != ERR_OK && rc != ERR_INVAL && ambiguity.code != ERR_OK)
		shell_hint(sh, "an ambiguous file cannot set the password of a new repository: %s", ambiguity.text);
	if (rc != ERR_OK)
		return rc;
	shell_say(
	        "backups are set up. Keep the repository's address and credentials outside the cluster: a rebuild needs them.");
	return backup_create(sh, o, all, e);
}

int backup_set(struct shell *sh, const struct options *, const char *const *args, struct err *e)
{
	json_t *settings = json_object();
	int rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && args[i] != NULL; i++)
		rc = add_setting(settings, args[i], e);
	if (rc == ERR_OK)
		rc = api_post(sh, "/v1/backup/set", json_pack("{s:O}", "settings", settings), NULL, e);
	json_decref(settings);
	return rc;
}

static enum poll_state look_at_password(const json_t *reply, void *arg, struct err *e)
{
	const json_t *change = json_object_get(reply, "password_change");

	if (change == NULL)
		return POLL_FINISHED;
	if (api_string(change, "error")[0] == '\0')
		return POLL_PROGRESS;
	(void)err_set(e, ERR_REFUSED, "%s", api_string(change, "error"));
	shell_hint(arg, "keep both passwords; the cluster keeps trying, and this command can be repeated");
	return POLL_FINISHED;
}

int backup_password(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	static const char done[] = "the password is in effect. Keep it outside the cluster: a rebuild needs it.";
	struct poll p = {.path = "/v1/backup",
	                 .limit_ms = LIMIT_MS,
	                 .look = look_at_password,
	                 .arg = sh,
	                 .what = "the change of the password"};
	json_auto_t *credentials = json_object(), *reply = NULL;
	struct err ambiguity = ERR_INIT;
	int rc = repository_read_credentials(o->credentials, credentials, &ambiguity, e);
	const char *password = api_string(credentials, "RESTIC_PASSWORD");

	if (rc == ERR_OK && ambiguity.code != ERR_OK)
		rc = err_set(e, ERR_INVAL, "%s", ambiguity.text);
	if (rc == ERR_OK && password[0] == '\0')
		rc = err_set(e, ERR_INVAL, "set the new RESTIC_PASSWORD in the environment or in the file of --credentials");
	if (rc == ERR_OK)
		rc = confirm(sh, o, "The present password will no longer open any backup.\n", NULL, e);
	if (rc == ERR_OK)
		rc = post(sh, "/v1/backup/password", json_pack("{s:s}", "password", password), &reply, e);
	if (rc == ERR_OK && !o->no_wait) {
		shell_say("%s", api_string(reply, "text"));
		json_object_set_new(reply, "text", json_string(done));
		rc = poll_until_finished(sh, &p, e);
	}
	if (rc == ERR_OK && sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (rc == ERR_OK)
		out_wrapped(&sh->out, "", api_string(reply, "text"));
	return rc;
}

int backup_stop(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	int rc = confirm(sh, o, "Later writes will not be backed up. The repository is kept.\n", NULL, e);

	if (rc != ERR_OK)
		return rc;
	return api_post(sh, "/v1/backup/stop", json_object(), NULL, e);
}

/* --- group restore --- */

static int read_target(const struct options *o, json_t **ret, struct buf *text, struct err *e)
{
	char local[TIME_TEXT_SIZE], utc[32];
	int targets = (o->time != NULL) + (o->position != NULL) + o->latest + o->undo;
	int64_t at_ms = 0;

	if (o->point != NULL && (targets > 0 || o->backup != NULL))
		return err_set(e, ERR_INVAL, "--point cannot be combined with another target");
	if (targets > 1 || (targets == 0 && o->backup == NULL && o->point == NULL))
		return err_set(e, ERR_INVAL,
		               "give exactly one of --time, --position, --latest and --undo, or --backup, or both; or --point");
	if (o->point != NULL) {
		*ret = json_pack("{s:s}", "point", o->point);
		buf_printf(text, "restore point %s", o->point);
	} else if (o->time != NULL) {
		if (time_text_parse_past(o->time, clock_wall_ms(), &at_ms, e) != ERR_OK)
			return ERR_INVAL;
		*ret = json_pack("{s:I}", "time", (json_int_t)at_ms);
		buf_printf(text, "%s (%s)", time_text_format(at_ms, local), clock_format_wall(at_ms, utc));
	} else if (targets == 0) {
		*ret = json_pack("{s:s}", "backup", o->backup);
		buf_printf(text, "backup %s", o->backup);
	} else if (o->position != NULL) {
		*ret = json_pack("{s:s}", "position", o->position);
		buf_printf(text, "position %s", o->position);
	} else if (o->undo) {
		*ret = json_pack("{s:b}", "undo", true);
		buf_puts(text, "its state before the last restore");
	} else {
		*ret = json_object();
		buf_puts(text, "its latest restorable state");
	}
	if (targets > 0 && o->backup != NULL) {
		buf_printf(text, ", starting from backup %s", o->backup);
		if (json_object_set_new(*ret, "base", json_string(o->backup)) != 0)
			return require_text(NULL, e);
	}
	return require_text(*ret, e);
}

/* The cluster checks the request before the user is asked. body is taken. */
static int run_restore(struct shell *sh, const struct options *o, const char *path, json_t *body, const char *effect,
                       struct err *e)
{
	json_auto_t *request = body;
	int rc;

	json_object_set_new(request, "force", json_boolean(o->force));
	json_object_set_new(request, "check", json_true());
	rc = post(sh, path, json_copy(request), NULL, e);
	if (rc == ERR_OK)
		rc = confirm(sh, o, effect, NULL, e);
	if (rc != ERR_OK)
		return rc;
	json_object_del(request, "check");
	return backup_run_jobs(sh, o, "restore", path, json_incref(request), e);
}

static int restore_in_place(struct shell *sh, const struct options *o, const char *const *args, json_t *target, struct err *e)
{
	static const char effect[] = "Later changes will be removed from the group, and its present data set aside.\n"
	                             "Clients will be disconnected, and the replicas reinitialized.\n";
	const char *path = api_path("groups", args[0], "restore");

	if (o->port != NULL || o->vip != NULL || o->engine != NULL)
		return err_set(e, ERR_INVAL, "--port, --vip and --engine are valid only with --as");
	return run_restore(sh, o, path, json_pack("{s:O,s:s*}", "target", target, "node", args[1]), effect, e);
}

/* If the group exists, the cluster refuses the name. */
static int confirm_own_name(struct shell *sh, const struct options *o, struct err *e)
{
	static const char effect[] = "The data that was kept when the group was removed may be newer than its backups.\n"
	                             "It will be replaced and set aside. To serve it instead, use `group create`.\n";
	json_auto_t *reply = NULL;
	int rc = api_get(sh, "/v1/groups", &reply, e);

	if (rc != ERR_OK || poll_group(reply, o->as) != NULL)
		return rc;
	return confirm(sh, o, effect, NULL, e);
}

static int restore_beside(struct shell *sh, const struct options *o, const char *const *args, json_t *target, struct err *e)
{
	json_t *body, *jobs;
	uint64_t port = 0;
	int rc;

	if (!str_is_name(o->as))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", o->as);
	if (o->port != NULL && str_to_u64(o->port, "--port", 1, UINT16_MAX, &port, e) != ERR_OK)
		return ERR_INVAL;
	if (strcmp(o->as, args[0]) == 0 && confirm_own_name(sh, o, e) != ERR_OK)
		return e->code;
	body = json_pack("{s:s*,s:s*,s:[s*],s:{s:s,s:O,s:b}}", "node", args[1], "engine", o->engine, "vips", o->vip, "restore",
	                 "source", args[0], "target", target, "force", o->force);
	if (port != 0)
		json_object_set_new(body, "port", json_integer((json_int_t)port));
	rc = post(sh, api_path("groups", o->as, "create"), body, NULL, e);
	if (rc != ERR_OK)
		return rc;
	jobs = json_pack("{s:i,s:[{s:s,s:i}]}", "version", 1, "jobs", "group", o->as, "id", 1);
	rc = wait_for_jobs(sh, o, "restore", jobs, e);
	json_decref(jobs);
	if (rc == ERR_OK && !o->no_wait)
		group_wait_for_vips(sh, o->as);
	if (rc == ERR_REFUSED)
		shell_hint(sh, "try again with `mha-shell group restore %s` and a target, or run `mha-shell group remove %s`",
		           o->as, o->as);
	return rc;
}

int group_restore(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct buf text = {0};
	json_t *target = NULL;
	int rc;

	if (!str_is_name(args[0]))
		return err_set(e, ERR_INVAL, "invalid group name \"%.40s\"", args[0]);
	rc = read_target(o, &target, &text, e);
	if (rc == ERR_OK)
		shell_say("restore group %s to %s%s", args[0], text.data, o->undo ? " or upgrade" : "");
	if (rc == ERR_OK && o->as == NULL)
		commit_wait_warn_of_copy(sh, args[0]);
	if (rc == ERR_OK && o->as != NULL)
		rc = restore_beside(sh, o, args, target, e);
	else if (rc == ERR_OK)
		rc = restore_in_place(sh, o, args, target, e);
	buf_done(&text);
	json_decref(target);
	return rc;
}

int backup_create_if_on(struct shell *sh, const char *group, struct err *e)
{
	json_auto_t *status = NULL, *reply = NULL;
	int rc = api_get(sh, "/v1/backup", &status, e);

	if (rc != ERR_OK || strcmp(api_string(status, "mode"), "on") != 0)
		return rc;
	rc = post(sh, "/v1/backup/create", json_pack("{s:s}", "group", group), &reply, e);
	if (rc != ERR_OK)
		return rc;
	return wait_for_job(sh, "backup", json_array_get(json_object_get(reply, "jobs"), 0), e);
}

int store_restore(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	static const char effect[] = "The database config will be backed up, and then replaced. Writers wait meanwhile.\n";
	static const char path[] = "/v1/store/restore";
	json_auto_t *target = NULL;
	struct buf text = {0};
	int rc;

	if ((o->time != NULL) + (o->backup != NULL) + (o->point != NULL) + o->undo != 1)
		return err_set(e, ERR_INVAL, "give exactly one of --time, --backup, --point and --undo");
	rc = read_target(o, &target, &text, e);
	if (rc == ERR_OK)
		shell_say("restore the store to %s%s", o->time != NULL ? "its last backup before " : "", text.data);
	buf_done(&text);
	if (rc != ERR_OK)
		return rc;
	return run_restore(sh, o, path, json_pack("{s:O}", "target", target), effect, e);
}
