#include "core/backup/repo_config.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/jobs/group_config.h"
#include "core/leader/leadership.h"
#include "core/records/txn.h"
#include "core/trust/group_secrets.h"

#include <stdlib.h>
#include <string.h>

#define STORE_MS  5000
#define SCHEDULER "event_scheduler"
#define WHO       "restore"

struct copy {
	char source[NAME_SIZE], group[NAME_SIZE];
	struct repo_subject *subject;
	json_t *doc;
	uint64_t version;
	bool has_scheduler;
};

static void finish(struct copy *c, const char *error)
{
	if (c->subject->config_copy == c) { /* else its job has ended */
		c->subject->config_copy = NULL;
		(void)err_set(&c->subject->config_error, error[0] != '\0' ? ERR_REFUSED : ERR_OK, "%s", error);
	}
	json_decref(c->doc);
	free(c);
}

/* Replication from or to other systems, the archive and scheduled events belong to the source alone. */
static json_t *copy_part(const json_t *part)
{
	json_t *copy = json_pack("{s:o*,s:O*}", "settings", json_copy(json_object_get(part, "settings")), "hba",
	                         json_object_get(part, "hba"));
	json_t *settings = json_object_get(copy, "settings"), *value;
	const char *name;
	void *next;

	json_object_foreach_safe(settings, next, name, value)
	{
		if (strncasecmp(name, "archive_", strlen("archive_")) == 0 || strcasecmp(name, SCHEDULER) == 0)
			json_object_del(settings, name);
	}
	return copy;
}

static json_t *copy_document(const json_t *doc, bool has_scheduler)
{
	static const char *const roles[] = {"primary", "replica"};
	json_t *copy = copy_part(doc), *nodes = json_object_get(doc, "nodes"), *part;
	const char *name;

	for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
		if (json_object_get(doc, roles[i]) != NULL)
			json_object_set_new(copy, roles[i], copy_part(json_object_get(doc, roles[i])));
	if (nodes != NULL)
		json_object_set_new(copy, "nodes", json_object());
	json_object_foreach(nodes, name, part)
	{
		json_object_set_new(json_object_get(copy, "nodes"), name, copy_part(part));
	}
	if (has_scheduler) {
		json_object_update_missing_new(copy, json_pack("{s:{}}", "settings"));
		json_object_set_new(json_object_get(copy, "settings"), SCHEDULER, json_string("OFF"));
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
		c->doc = copy_document(doc, c->has_scheduler);
	json_decref(doc);
	if (c->doc == NULL || group_secrets_encrypt(c->group, c->doc, &text, &e) != ERR_OK) {
		finish(c, e.text);
		return;
	}
	txn_begin(&sql);
	sql_add(&sql,
	        "INSERT INTO group_config (group_name, version, at, who, summary, document) VALUES (?, ?, ?, '" WHO
	        "', 'copied from group ' || ?, ?);",
	        c->group, c->version, clock_wall_ms(), c->source, text);
	txn_commit(&sql, STORE_MS, written, c);
	free(text);
}

/* It is copied once, so that a document that was edited after a failed attempt stays. */
static void begin(struct repo_subject *s)
{
	struct copy *c = mem_alloc(sizeof *c);

	str_copy(c->source, sizeof c->source, repo_source(s));
	str_copy(c->group, sizeof c->group, s->name);
	c->subject = s;
	s->config_copy = c;
	c->has_scheduler = config_counts_transactions(ctl_find_group(leader_view(), s->name)->engine); /* MariaDB and MySQL */
	records_query(sql_bind("SELECT (SELECT document FROM group_config WHERE group_name = ? ORDER BY version DESC LIMIT 1), "
	                       "(SELECT coalesce(max(version), 0) FROM group_config WHERE group_name = ?) "
	                       "WHERE NOT EXISTS (SELECT 1 FROM group_config WHERE group_name = ? AND who = '" WHO "')",
	                       c->source, c->group, c->group),
	              STORE_MS, was_read, c);
}

enum step_outcome repo_config_copy(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (strcmp(repo_source(s), s->name) == 0)
		return STEP_DONE;
	if (s->state.job.is_first_call)
		begin(s);
	if (s->config_copy != NULL)
		return STEP_WAITING;
	if (s->config_error.code == ERR_OK)
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "could not copy the configuration of group %s: %s", repo_source(s), s->config_error.text);
	return STEP_RETRY;
}
