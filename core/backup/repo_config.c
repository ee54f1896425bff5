#include "core/backup/repo_config.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/jobs/group_config.h"
#include "core/leader/leadership.h"
#include "core/records/group_secrets.h"
#include "core/records/txn.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define STORE_MS   5000
#define SCHEDULER  "event_scheduler"
#define WHO        "restore"
#define NOT_COPIED "@(archive_*|" SCHEDULER "|init_file|wsrep_*|group_replication_*|keyring_*file_data)"

struct copy {
	char source[NAME_SIZE], group[NAME_SIZE];
	struct repo_subject *subject;
	json_t *doc;
	json_t *added; /* settings for the group's own document; NULL: that of the source is copied */
	uint64_t version;
	bool has_scheduler;
};

static void finish(struct copy *c, const char *error)
{
	if (c->subject->restore.config_copy == c) { /* else its job has ended */
		c->subject->restore.config_copy = NULL;
		(void)err_set(&c->subject->restore.config_error, error[0] != '\0' ? ERR_REFUSED : ERR_OK, "%s", error);
	}
	json_decref(c->doc);
	json_decref(c->added);
	free(c);
}

/* Replication from or to other systems, the archive, a keyring and statements that run by themselves belong to the source
 * alone. */
static json_t *copy_part(const json_t *part)
{
	json_t *copy = json_pack("{s:o*,s:O*}", "settings", json_copy(json_object_get(part, "settings")), "hba",
	                         json_object_get(part, "hba"));
	json_t *settings = json_object_get(copy, "settings"), *value;
	const char *name;
	void *next;

	json_object_foreach_safe(settings, next, name, value) {
		if (fnmatch(NOT_COPIED, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
			json_object_del(settings, name);
	}
	return copy;
}

static json_t *copy_document(const json_t *doc, bool has_scheduler)
{
	static const char *const roles[] = {"primary", "replica", PERSISTED_PART};
	json_t *copy = copy_part(doc), *nodes = json_object_get(doc, "nodes"), *part;
	const char *name;

	for (size_t i = 0; i < countof(roles); i++)
		if (json_object_get(doc, roles[i]) != NULL)
			json_object_set_new(copy, roles[i], copy_part(json_object_get(doc, roles[i])));
	if (nodes != NULL)
		json_object_set_new(copy, "nodes", json_object());
	json_object_foreach(nodes, name, part) {
		json_object_set_new(json_object_get(copy, "nodes"), name, copy_part(part));
	}
	if (has_scheduler) {
		json_object_update_missing_new(copy, json_pack("{s:{}}", "settings"));
		json_object_set_new(json_object_get(copy, "settings"), SCHEDULER, json_string("OFF"));
	}
	return copy;
}

/* The sections of roles and nodes would override the general one. */
static json_t *extend_document(const json_t *doc, json_t *added)
{
	json_t *copy = doc != NULL ? json_deep_copy(doc) : json_object(), *part;
	const char *name;

	json_object_update_missing_new(copy, json_pack("{s:{}}", "settings"));
	json_object_update(json_object_get(copy, "settings"), added);
	json_object_update_existing(json_object_get(json_object_get(copy, "primary"), "settings"), added);
	json_object_update_existing(json_object_get(json_object_get(copy, PERSISTED_PART), "settings"), added);
	json_object_foreach(json_object_get(copy, "nodes"), name, part) {
		json_object_update_existing(json_object_get(part, "settings"), added);
	}
	return copy;
}

static void written(void *arg, const struct store_answer *got)
{
	struct copy *c = arg;

	if (got->outcome == STORE_DONE && leader_view() != NULL)
		group_configs_set(c->group, c->version, c->doc);
	finish(c, got->outcome == STORE_DONE ? "" : "the store did not commit it");
}

static void was_read(void *arg, const struct store_answer *got)
{
	struct err e = ERR_INIT;
	struct copy *c = arg;
	struct buf sql = {0};
	json_t *doc = NULL;
	char *text = NULL;

	if (!store_has_row(got) || leader_view() == NULL || (PQgetisnull(got->res, 0, 0) && !c->has_scheduler)) {
		finish(c, got->outcome == STORE_DONE && leader_view() != NULL ? "" : "the store did not answer");
		return;
	}
	c->version = strtoull(PQgetvalue(got->res, 0, 1), NULL, 10) + 1;
	if (PQgetisnull(got->res, 0, 0) || group_secrets_decrypt(c->source, PQgetvalue(got->res, 0, 0), &doc, &e) == ERR_OK)
		c->doc = c->added != NULL ? extend_document(doc, c->added) : copy_document(doc, c->has_scheduler);
	json_decref(doc);
	if (c->doc == NULL || group_secrets_encrypt(c->group, c->doc, &text, &e) != ERR_OK) {
		finish(c, e.text);
		return;
	}
	txn_begin(&sql);
	sql_add(&sql,
	        "INSERT INTO group_config (group_name, version, at, who, summary, document) VALUES (?, ?, ?, '" WHO
	        "', ? || ?, ?);",
	        c->group, c->version, clock_wall_ms(),
	        c->added != NULL ? "added from the backup to group " : "copied from group ", c->source, text);
	txn_commit(&sql, STORE_MS, written, c);
	free(text);
}

/* It is copied once, so that a document that was edited after a failed attempt stays. */
static void begin(struct repo_subject *s, const char *source, json_t *added)
{
	struct copy *c = mem_alloc(sizeof *c);

	STR_COPY(c->source, source);
	c->added = json_incref(added);
	STR_COPY(c->group, s->name);
	c->subject = s;
	s->restore.config_copy = c;
	c->has_scheduler = engine_of(repo_group(s)->engine)->has_scheduler;
	records_query(sql_bind("SELECT (SELECT document FROM group_config WHERE group_name = ? ORDER BY version DESC LIMIT 1), "
	                       "(SELECT coalesce(max(version), 0) FROM group_config WHERE group_name = ?) "
	                       "WHERE ? = ? OR NOT EXISTS (SELECT 1 FROM group_config WHERE group_name = ? AND who = '" WHO
	                       "')",
	                       c->source, c->group, c->source, c->group, c->group),
	              STORE_MS, was_read, c);
}

static enum step_outcome follow(struct repo_subject *s, struct err *e)
{
	if (s->restore.config_copy != NULL)
		return STEP_WAITING;
	if (s->restore.config_error.code == ERR_OK)
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "could not copy the configuration of group %s: %s", repo_source(s)->name,
	              s->restore.config_error.text);
	return STEP_RETRY;
}

enum step_outcome repo_config_copy(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_source(s) == s)
		return STEP_DONE;
	if (s->state.job.is_first_call)
		begin(s, repo_source(s)->name, NULL);
	return follow(s, e);
}

enum step_outcome repo_config_extend(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct group_record *g = repo_group(s);
	const struct instance_report *report;
	enum step_outcome outcome;
	size_t index = 0;

	if (s->restore.settings == NULL)
		return STEP_DONE;
	if (s->state.job.is_first_call)
		begin(s, s->name, s->restore.settings);
	outcome = follow(s, e);
	if (outcome != STEP_DONE)
		return outcome;
	while (ctl_group(leader_view(), index) != g)
		index++;
	report = ctl_instance(leader_view(), index, s->state.restore.node);
	if (report == NULL || report->config_version != group_configs_version(s->name))
		return STEP_WAITING;
	return STEP_DONE;
}
