#include "core/jobs/group_config.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/host/own_catalog.h"
#include "core/host/own_config.h"
#include "core/jobs/group_client_tls.h"
#include "core/jobs/group_defaults.h"
#include "core/jobs/group_doc.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/node/pending.h"
#include "core/records/txn.h"
#include "core/records/group_secrets.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS    3000
#define REREAD_MS  5000
#define RESEND_MS  2000
#define TRIES_MAX  8
#define DEFAULT_MS 500 /* between two attempts to store a new group's default */

#define KEEP_VERSIONS 100

#define REPLICAS_MS 5000 /* how much longer than the primary the replicas may take to validate */

/* The newest document of a group. */
struct document {
	char group[NAME_SIZE];
	uint64_t version;
	json_t *doc; /* owned */
	char *text;  /* as drivers read it; owned */
	int64_t sent_ms[MAX_NODES];
};

/* A validation or a restart that a node has been asked for. */
struct question {
	int judge; /* the others that are asked are replicas */
	bool is_restart;
	bool is_accepted; /* by the judge */
	struct err refusal;
	group_try_cb cb;
	void *arg;
};

/* A new version of a document that is being stored for a new group. */
struct draft {
	char group[NAME_SIZE], engine[NAME_SIZE];
	uint64_t version;
	json_t *doc; /* owned */
};

static struct {
	struct document documents[MAX_GROUPS];
	unsigned count;
	bool is_read;     /* since this node is the controller */
	bool is_reported; /* same: a document could not be read */
	int64_t read_ms;
	int64_t default_ms[MAX_GROUPS];
} group_configs;

void group_configs_end(void)
{
	unsigned i;

	for (i = 0; i < group_configs.count; i++) {
		free(group_configs.documents[i].text);
		json_decref(group_configs.documents[i].doc);
	}
	group_configs.count = 0;
	group_configs.is_read = group_configs.is_reported = false;
}

/* A replica can object to a value. If it is unable to validate, that does not hold up the change. */
static void take_answer(struct pending *p, int node, const json_t *o)
{
	struct question *q = p->arg;
	json_int_t code = object_number(o, "code");

	p->asked &= (node_set)~node_bit(node);
	if (code == ERR_INVAL || (node == q->judge && code != ERR_OK)) {
		(void)err_set(&q->refusal, code > 0 && code <= ERR_AMBIGUOUS ? (enum err_code)code : ERR_PROTOCOL, "%s",
		              object_text(o, "text"));
		q->judge = node;
		p->asked = 0;
	} else if (node == q->judge) {
		q->is_accepted = true;
		STR_COPY(q->refusal.text, object_text(o, "text"));
		p->deadline_ms = clock_now_ms() + REPLICAS_MS;
	}
	if (p->asked == 0)
		pending_end(p, PENDING_READY);
}

static void end_question(const struct pending *p, enum pending_outcome outcome)
{
	AUTO(free_local) struct question *q = p->arg;
	bool is_late = outcome == PENDING_TIMEOUT && !q->is_accepted;

	if (outcome == PENDING_DEPOSED)
		(void)err_set(&q->refusal, ERR_NOQUORUM, "this node is no longer the leader: try again");
	else if (is_late && q->is_restart)
		(void)err_set(&q->refusal, ERR_TIMEOUT, "the restart made no progress for %d s: see the server's log",
		              GROUP_RESTART_MS / 1000);
	else if (is_late)
		(void)err_set(&q->refusal, ERR_TIMEOUT, "the node validating the settings is not responding");
	q->cb(q->arg, &q->refusal, node_name(q->judge));
}

static const struct pending_kind questions = {.scope = PENDING_IN_CONTROLLER,
                                              .reply = "config-tried",
                                              .on_reply = take_answer,
                                              .on_end = end_question};

static int find_judge(const struct group_record *r)
{
	int64_t now = clock_now_ms();
	unsigned i;

	if (r->primary != NODE_NONE && ctl_is_online(leader_view(), r->primary, now))
		return r->primary;
	for (i = 0; i < this_node->config->nodes_count; i++)
		if ((r->instances & node_bit((int)i)) != 0 && ctl_is_online(leader_view(), (int)i, now))
			return (int)i;
	return NODE_NONE;
}

/* NULL: too many questions are pending. */
static struct pending *begin_question(struct question question, int64_t limit_ms)
{
	if (pending_count(&questions) == TRIES_MAX)
		return NULL;

	struct question *q = mem_alloc(sizeof *q);

	*q = question;
	return pending_begin(&questions, q, clock_now_ms() + limit_ms);
}

static void ask(struct pending *p, int node, const char *group, const char *text)
{
	pending_ask(p, node, json_pack("{s:s,s:s,s:s}", "t", "config-try", "group", group, "text", text));
}

/* Append the document without the sections of other nodes. */
static void pick_for_node(const char *text, int node, struct buf *out)
{
	static const char persisted[] = "node:" PERSISTED_NODE " ";
	char own[NAME_SIZE + 8];
	size_t len;

	snprintf(own, sizeof own, "node:%s ", node_name(node));
	for (; *text != '\0'; text += len) {
		len = strcspn(text, "\n");
		len += text[len] == '\n';
		if (strncmp(text, "node:", 5) != 0 || strncmp(text, own, strlen(own)) == 0 ||
		    strncmp(text, persisted, strlen(persisted)) == 0)
			buf_add(out, text, len);
	}
}

/* Libraries, files and memory differ from host to host. */
static void ask_replicas(struct pending *p, const struct group_record *r, int judge, const char *text)
{
	AUTO(buf_done) struct buf own = {};
	size_t index = 0;

	while (ctl_group(leader_view(), index) != r)
		index++;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *report = ctl_instance(leader_view(), index, node);

		if (node == judge || (r->instances & node_bit(node)) == 0 || report == NULL ||
		    report->process != DBD_PROC_RUNNING || !ctl_is_online(leader_view(), node, clock_now_ms()))
			continue;
		buf_clear(&own);
		pick_for_node(text, node, &own);
		ask(p, node, r->name, own.data);
	}
}

void group_configs_try(const char *group, const json_t *doc, group_try_cb cb, void *arg)
{
	const struct group_record *r = leader_view() != NULL ? ctl_find_group(leader_view(), group) : NULL;
	int node = r != NULL ? find_judge(r) : NODE_NONE;
	struct pending *p = NULL;
	AUTO(buf_done) struct buf text = {};

	if (node != NODE_NONE)
		p = begin_question((struct question){.judge = node, .cb = cb, .arg = arg}, GROUP_TRY_MS);
	if (p == NULL) {
		struct err e = ERR_INIT;

		(void)err_set(&e, ERR_REFUSED,
		              node == NODE_NONE ? "no node of the group is online to validate the settings"
		                                : "too many configurations are being validated");
		cb(arg, &e, "");
		return;
	}
	group_doc_render(doc, 0, &text);
	ask_replicas(p, r, node, text.data);
	ask(p, node, group, text.data);
}

bool group_configs_restart(const char *group, int node, bool is_primary, bool is_checkpoint, group_try_cb cb, void *arg)
{
	int drain_ms = is_checkpoint ? (int)ctl_find_group(leader_view(), group)->drain_limit_ms : 0;
	struct pending *p = begin_question((struct question){.judge = node, .is_restart = true, .cb = cb, .arg = arg},
	                                   GROUP_RESTART_MS + drain_ms);

	if (p == NULL)
		return false;
	pending_ask(p, node,
	            json_pack("{s:s,s:s,s:b,s:b,s:i}", "t", "config-restart", "group", group, "stop", is_primary, "checkpoint",
	                      is_checkpoint, "drain", drain_ms));
	return true;
}

static struct document *find_document(const char *group)
{
	unsigned i;

	for (i = 0; i < group_configs.count; i++)
		if (strcmp(group_configs.documents[i].group, group) == 0)
			return &group_configs.documents[i];
	return NULL;
}

const char *group_configs_text(const char *group)
{
	const struct document *d = find_document(group);

	return d != NULL ? d->text : "";
}

const json_t *group_configs_document(const char *group)
{
	const struct document *d = find_document(group);

	return d != nullptr ? d->doc : nullptr;
}

bool group_configs_are_read(void)
{
	return group_configs.is_read;
}

int group_configs_begin_commit(const struct group_version *v, const json_t *doc, struct buf *sql, struct buf *event,
                               struct err *e)
{
	AUTO(free_local) char *text = nullptr;

	TRY(group_secrets_encrypt(v->group, doc, &text, e));
	txn_begin(sql);
	txn_require(sql, "(SELECT coalesce(max(version), 0) FROM group_config WHERE group_name = ?) = ?", v->group,
	            v->number - 1);
	sql_add(sql,
	        "INSERT INTO group_config (group_name, version, at, who, summary, document) VALUES (?, ?, ?, ?, ?, ?);DELETE "
	        "FROM group_config WHERE group_name = ? AND version <= ?;",
	        v->group, v->number, clock_wall_ms(), v->who, v->summary, text, v->group, (int64_t)v->number - KEEP_VERSIONS);
	buf_printf(event, "group %s: configuration version %" PRIu64 " saved by %s: %s", v->group, v->number, v->who,
	           v->summary);
	return ERR_OK;
}

uint64_t group_configs_version(const char *group)
{
	const struct document *d = find_document(group);

	return d != NULL ? d->version : 0;
}

void group_configs_set(const char *group, uint64_t version, const json_t *doc)
{
	struct document *d = find_document(group);
	struct buf text = {0};

	if (d == NULL && group_configs.count == MAX_GROUPS)
		return;
	if (d == NULL) {
		d = &group_configs.documents[group_configs.count++];
	} else {
		free(d->text);
		json_decref(d->doc);
	}
	memset(d, 0, sizeof *d);
	str_copy(d->group, sizeof d->group, group);
	d->version = version;
	d->doc = json_deep_copy(doc);
	group_doc_render(doc, version, &text);
	d->text = text.data;
	group_configs_tick();
}

static void report_unreadable(const char *group, const struct err *e)
{
	group_configs.is_read = false;
	if (group_configs.is_reported)
		return;
	group_configs.is_reported = true;
	log_warn("config", "%s", e->text);
	txn_note("warning", group, e->text, READ_MS);
}

static void documents_read(void *arg, const struct store_answer *got)
{
	int row;

	(void)arg;
	if (got->outcome != STORE_DONE || got->res == NULL) {
		/* Also while the store's schema is older than this build. */
		log_debug("config", "could not read the group configurations: %s %s", got->sqlstate, got->message);
		return;
	}
	if (!node_is_controller() || group_configs.is_read)
		return;
	group_configs.is_read = true;
	for (row = 0; row < PQntuples(got->res); row++) {
		const char *group = PQgetvalue(got->res, row, 0);
		uint64_t version = records_number(got->res, row, 1);
		struct err e = ERR_INIT;
		json_auto_t *doc = NULL;

		/* The servers keep the document that they have until this one can be read. */
		if (group_secrets_decrypt(group, PQgetvalue(got->res, row, 2), &doc, &e) != ERR_OK)
			report_unreadable(group, &e);
		/* One that was committed while this answer was on its way is newer. */
		else if (group_configs_version(group) < version)
			group_configs_set(group, version, doc);
	}
}

void group_configs_begin(const json_t *records)
{
	(void)records;
	group_configs_end();
	group_configs.read_ms = 0;
}

static void distribute(struct document *d, size_t index, int64_t now)
{
	const struct group_record *r = ctl_group(leader_view(), index);
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct instance_report *report = ctl_instance(leader_view(), index, (int)i);

		if ((r->instances & node_bit((int)i)) == 0 || report == NULL || report->config_version == d->version ||
		    !ctl_is_online(leader_view(), (int)i, now) || (d->sent_ms[i] != 0 && now - d->sent_ms[i] < RESEND_MS))
			continue;
		d->sent_ms[i] = now;
		outbox_send_object((int)i, json_pack("{s:s,s:s,s:I,s:s}", "t", "config", "group", d->group, "generation",
		                                     (json_int_t)this_node->generation, "text", d->text));
	}
}

static void end_draft(struct draft *d, bool is_stored)
{
	if (is_stored && node_is_controller() && group_configs_version(d->group) < d->version)
		group_configs_set(d->group, d->version, d->doc);
	json_decref(d->doc);
	free(d);
}

static void default_written(void *arg, const struct store_answer *got)
{
	end_draft(arg, got->outcome == STORE_DONE);
}

/* The entry of node.yaml that the group is created from. The leader need not run an instance of it. */
static const struct config_instance *find_entry(const char *name)
{
	const json_t *group = object_find(json_object_get(own_catalog(), "groups"), "name", name);

	return group != NULL ? catalog_source(this_node->config, group) : config_find_instance(this_node->config, name);
}

/* The group has a document already if it was removed before, or after an earlier attempt. */
static void default_read(void *arg, const struct store_answer *got)
{
	const struct config_instance *entry;
	struct draft *d = arg;
	struct err e = ERR_INIT;
	struct buf sql = {0};
	AUTO(free_local) char *text = NULL;
	bool is_changed;

	if (!store_has_row(got) || !node_is_controller() ||
	    group_secrets_decrypt(d->group, PQgetvalue(got->res, 0, 1), &d->doc, &e) != ERR_OK) {
		end_draft(d, false);
		return;
	}
	d->version = records_number(got->res, 0, 0);
	entry = find_entry(d->group);
	is_changed = group_defaults_add(d->doc, d->engine, entry, d->version == 0);
	if (d->version == 0 && group_client_tls_add(d->doc, d->group, d->engine, entry))
		is_changed = true;
	if (!is_changed) {
		end_draft(d, true);
		return;
	}
	if (group_secrets_encrypt(d->group, d->doc, &text, &e) != ERR_OK) {
		end_draft(d, false);
		return;
	}
	d->version++;
	txn_begin(&sql);
	sql_add(&sql,
	        "INSERT INTO group_config (group_name, version, at, who, summary, document) "
	        "VALUES (?, ?, ?, 'mha4rdb', 'the defaults of a new database', ?);",
	        d->group, d->version, clock_wall_ms(), text);
	txn_commit(&sql, READ_MS, default_written, d);
}

static void store_default(const struct group_record *r, size_t index, int64_t now)
{
	struct draft *d;

	if (r->state != STATE_CREATING || r->source != SOURCE_EMPTY || !engine_of(r->engine)->has_first_document ||
	    now < group_configs.default_ms[index])
		return;
	group_configs.default_ms[index] = now + DEFAULT_MS;
	d = mem_alloc(sizeof *d);
	str_copy(d->group, sizeof d->group, r->name);
	str_copy(d->engine, sizeof d->engine, r->engine);
	records_query(sql_bind("SELECT coalesce(max(version), 0), coalesce((SELECT document FROM group_config WHERE group_name "
	                       "= ? "
	                       "ORDER BY version DESC LIMIT 1), '{}') FROM group_config WHERE group_name = ?",
	                       r->name, r->name),
	              READ_MS, default_read, d);
}

void group_configs_extend_restart(const void *arg)
{
	struct pending *p;

	PENDING_FOREACH(p, &questions)
		if (((const struct question *)p->arg)->arg == arg)
			p->deadline_ms = clock_now_ms() + GROUP_RESTART_MS;
}

void group_configs_tick(void)
{
	const struct group_record *r;
	int64_t now = clock_now_ms();
	size_t i;

	if (!node_is_controller() || leader_view() == NULL)
		return;
	if (!group_configs.is_read && (group_configs.read_ms == 0 || now - group_configs.read_ms > REREAD_MS)) {
		group_configs.read_ms = now;
		records_query("SELECT group_name, version, document FROM group_config AS g WHERE version = (SELECT "
		              "max(version) FROM group_config WHERE group_name = g.group_name) AND group_name IN (SELECT name "
		              "FROM db_group)",
		              READ_MS, documents_read, NULL);
	}
	for (i = 0; (r = ctl_group(leader_view(), i)) != NULL; i++) {
		struct document *d = find_document(r->name);

		if (d != NULL)
			distribute(d, i, now);
		store_default(r, i, now);
	}
}
