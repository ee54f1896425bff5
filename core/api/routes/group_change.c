/* One change: read the newest document, make the new one of it, let a server try it, commit both version and event. */
#include "core/api/routes/handlers.h"

#include "core/api/request/postpone.h"
#include "core/base/try.h"
#include "core/config/config_spelling.h"
#include "core/control/standby_loss.h"
#include "core/ipc/dbd_msg.h"
#include "core/jobs/group_config.h"
#include "core/jobs/group_doc.h"
#include "core/jobs/topology.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/records/txn.h"
#include "core/records/group_secrets.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS 3000

struct change {
	struct http_request *http;
	char group[NAME_SIZE], who[64], tried_on[NAME_SIZE];
	json_t *body, *old, *doc, *changes; /* owned */
	json_t *restart_for;                /* the names in a DBD_RESTART_NOTE; NULL: unknown. Owned */
	uint64_t old_version;
	bool is_rollback;
	uint64_t back_to; /* version 0 is the empty document */
	bool is_rewired;  /* the controller's policies change with it */
	bool has_default_charset;
	char summary[400];
};

static void free_change(struct change *g)
{
	json_decref(g->body);
	json_decref(g->old);
	json_decref(g->doc);
	json_decref(g->changes);
	json_decref(g->restart_for);
	free(g);
}

/* Any other change replaces the controller for a moment. Nothing is saved then, and the request begins again. */
static void refuse(struct change *g, const struct err *e, const char *hint)
{
	if (e->code != ERR_NOQUORUM || !postpone(g->http))
		api_error(g->http, e->code, e->text, hint);
	free_change(g);
}

/* The document decides which replicas are delayed. */
static const char *notice_of(const struct change *g)
{
	const struct group_record *rec = leader_view() != NULL ? ctl_find_group(leader_view(), g->group) : NULL;
	const json_t *nodes = json_object_get(g->doc, "nodes");
	struct group_record changed;

	if (rec == NULL)
		return "";
	changed = *rec;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		STR_COPY(changed.tags.delay[node], object_text(json_object_get(nodes, node_name(node)), "delay"));
	return standby_loss_notice(leader_view(), &changed);
}

static void answer(struct change *g, uint64_t number)
{
	char text[sizeof g->summary + 200];

	snprintf(text, sizeof text, "%s%s", g->summary, notice_of(g));
	api_json(g->http, 200,
	         json_pack("{s:s,s:I,s:O,s:s,s:O*,s:o}", "group", g->group, "number", (json_int_t)number, "changes", g->changes,
	                   "tried_on", g->tried_on, "restart_for", g->restart_for, "text", api_text(text)));
	free_change(g);
}

/* --- committing --- */

static void committed(void *arg, const struct err *e, const char *result)
{
	struct change *g = arg;
	bool is_rewired = g->is_rewired;

	(void)result;
	if (e->code != ERR_OK) {
		refuse(g, e, "`mha-shell group history GROUP` shows the current version");
		return;
	}
	if (node_is_controller())
		group_configs_set(g->group, g->old_version + 1, g->doc);
	answer(g, g->old_version + 1);
	if (is_rewired)
		leader_refresh("the replication topology changed; reloading the cluster state");
}

/* The policies that follow from the document, when they are others than before. */
static void add_policies(struct change *g, struct buf *sql)
{
	AUTO(buf_done) struct buf old = {};
	AUTO(buf_done) struct buf new = {};

	topology_policies(g->group, g->old, &old);
	topology_policies(g->group, g->doc, &new);
	g->is_rewired = strcmp(old.data, new.data) != 0;
	if (g->is_rewired)
		buf_puts(sql, new.data);
}

static void commit(struct change *g)
{
	const struct group_version version = {.group = g->group,
	                                      .who = g->who,
	                                      .summary = g->summary,
	                                      .number = g->old_version + 1};
	struct buf sql = {0};
	AUTO(buf_done) struct buf event = {};
	struct err e = ERR_INIT;

	if (group_configs_begin_commit(&version, g->doc, &sql, &event, &e) != ERR_OK) {
		refuse(g, &e, "the configuration is unchanged");
		return;
	}
	add_policies(g, &sql);
	txn_submit(&sql, g->group, event.data, NULL, committed, g);
}

static void tried(void *arg, const struct err *e, const char *node)
{
	struct change *g = arg;
	const json_t *check = json_object_get(g->body, "check");
	struct err why = *e;

	if (why.code == ERR_OK && strncmp(why.text, DBD_RESTART_NOTE, strlen(DBD_RESTART_NOTE)) == 0)
		g->restart_for = api_text(why.text + strlen(DBD_RESTART_NOTE));
	str_copy(g->tried_on, sizeof g->tried_on, node);
	if (why.code == ERR_TIMEOUT) /* which would mean that the change may still take effect */
		why.code = ERR_REFUSED;
	if (why.code != ERR_OK) {
		if (node[0] != '\0' && (why.code == ERR_INVAL || why.code == ERR_REFUSED))
			(void)err_wrap(&why, "validation failed on node %s", node);
		refuse(g, &why, "the configuration is unchanged");
	} else if (check != NULL && !json_is_false(check))
		answer(g, g->old_version);
	else
		commit(g);
}

/* --- making the new document --- */

static int check_instance(const struct change *g, const char *name, struct err *e)
{
	const struct group_record *r = ctl_find_group(leader_view(), g->group);
	int node = codec_node(this_node->config, name);

	if (node == NODE_NONE || r == NULL || (r->instances & node_bit(node)) == 0)
		return err_set(e, ERR_NOTFOUND, "group %s has no instance on node \"%s\"", g->group, name);
	return ERR_OK;
}

/* Only what the change adds is checked: the document may still name a node that has been removed. */
static int check_nodes(const struct change *g, struct err *e)
{
	const char *name;
	json_t *entry;

	json_object_foreach(json_object_get(g->doc, "nodes"), name, entry) {
		const json_t *old = json_object_get(json_object_get(g->old, "nodes"), name);
		const char *follow = object_text(entry, "follow");

		if (old == NULL)
			TRY(check_instance(g, name, e));
		if (follow[0] != '\0' && strcmp(follow, object_text(old, "follow")) != 0)
			TRY(check_instance(g, follow, e));
	}
	return ERR_OK;
}

static int make_document(struct change *g, struct err *e)
{
	const json_t *base = json_object_get(g->body, "base"), *set = json_object_get(g->body, "set");
	const struct group_record *group = ctl_find_group(leader_view(), g->group);
	json_t *config = json_object_get(g->body, "config");

	if (base == NULL && config != NULL)
		return err_set(e, ERR_INVAL, "\"base\" is required: the version this document is based on");
	if (base != NULL && (!json_is_integer(base) || (uint64_t)json_integer_value(base) != g->old_version))
		return err_set(e, ERR_REFUSED, "concurrent change: the document is not based on the latest version, %" PRIu64,
		               g->old_version);

	if (g->is_rollback) {
		if (g->back_to == 0)
			g->doc = json_object();
		if (g->doc == NULL)
			return err_set(e, ERR_NOTFOUND, "group %s has no configuration version %" PRIu64, g->group, g->back_to);
	} else if (config != NULL) {
		g->doc = json_incref(config);
		TRY(group_doc_normalize(g->doc, e));
		if (json_object_get(g->doc, PERSISTED_PART) == NULL) /* as a file on a server would stay */
			json_object_set_new(g->doc, PERSISTED_PART, json_deep_copy(json_object_get(g->old, PERSISTED_PART)));
	} else {
		g->doc = json_deep_copy(g->old);
		for (size_t i = 0; i < json_array_size(set); i++) {
			const char *text = json_string_value(json_array_get(set, i));

			TRY(group_doc_set(g->doc, text != NULL ? text : "", e));
		}
	}

	TRY(group_doc_check(g->doc, e));
	if (!g->is_rollback)
		group_doc_replace_persisted(g->doc, g->old);
	if (g->has_default_charset)
		group_doc_add_character_set(g->doc);
	if (!g->is_rollback)
		TRY(check_nodes(g, e));
	if (group == NULL)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" was removed", g->group);
	topology_stamp(g->doc, g->old, group->epoch);
	return ERR_OK;
}

/* One row: newest version, its document, the document to go back to, whether a version has the default character set. */
static int take_documents(struct change *g, const PGresult *res, struct err *e)
{
	g->old_version = records_number(res, 0, 0);
	g->has_default_charset = records_number(res, 0, 3) > 0;
	TRY(group_secrets_decrypt(g->group, g->old_version > 0 ? PQgetvalue(res, 0, 1) : "{}", &g->old, e));
	if (PQgetvalue(res, 0, 2)[0] != '\0')
		TRY(group_secrets_decrypt(g->group, PQgetvalue(res, 0, 2), &g->doc, e));
	return ERR_OK;
}

static const char *hint_for(const struct change *g, const struct err *e)
{
	if (e->code == ERR_REFUSED)
		return "reload the configuration and repeat the change";
	return g->is_rollback ? "`mha-shell group history` lists the versions" : "docs/groups.md describes the document";
}

static void current_read(void *arg, const struct store_answer *got)
{
	struct change *g = arg;
	struct err e = ERR_INIT;

	if (!store_has_row(got) || !node_is_controller()) {
		(void)err_set(&e, ERR_NOQUORUM, "could not read the current configuration: %s %s", got->sqlstate, got->message);
		refuse(g, &e, NULL);
		return;
	}
	if (take_documents(g, got->res, &e) != ERR_OK) {
		refuse(g, &e, "the configuration is unchanged");
		return;
	}
	if (make_document(g, &e) != ERR_OK) {
		refuse(g, &e, hint_for(g, &e));
		return;
	}
	g->changes = group_doc_diff(g->old, g->doc);
	group_doc_summary(g->changes, g->summary, sizeof g->summary);
	if (json_array_size(g->changes) == 0)
		answer(g, g->old_version);
	else
		group_configs_try(g->group, g->doc, tried, g);
}

static bool is_request_sound(struct change *g)
{
	const json_t *to = json_object_get(g->body, "to");

	if (g->is_rollback && json_is_integer(to) && json_integer_value(to) >= 0) {
		g->back_to = (uint64_t)json_integer_value(to);
		return true;
	}
	if (!g->is_rollback &&
	    (json_is_object(json_object_get(g->body, "config")) || json_is_array(json_object_get(g->body, "set"))))
		return true;
	api_error(g->http, ERR_INVAL,
	          g->is_rollback ? "\"to\" must be the version to roll back to"
	                         : "either \"config\" (an object) or \"set\" (a list of NAME=VALUE) is required",
	          NULL);
	return false;
}

static void begin_change(struct http_request *r, const char *group, const json_t *body, bool is_rollback)
{
	struct change *g = mem_alloc(sizeof *g);

	g->http = r;
	g->body = json_deep_copy(body);
	str_copy(g->group, sizeof g->group, group);
	str_copy(g->who, sizeof g->who, http_name(r));
	g->is_rollback = is_rollback;
	if (!is_request_sound(g)) {
		free_change(g);
		return;
	}
	records_query(sql_bind("SELECT coalesce(max(version), 0), (SELECT document FROM group_config WHERE group_name = ? "
	                       "ORDER BY version DESC LIMIT 1), (SELECT document FROM group_config WHERE group_name = ? AND "
	                       "version = ?), max(instr(document, ?)) FROM group_config WHERE group_name = ?",
	                       group, group, g->back_to, "\"" CHARACTER_SET_DEFAULT "\"", group),
	              READ_MS, current_read, g);
}

/* The body {"base": N, "config": {..}} replaces the document, {"set": ["NAME=VALUE", ..]} changes parts of it. "base" names the
 * version it was made from: another newest one is a refusal. "check": true stops before the commit. */
void api_group_change(struct http_request *r, const struct group_record *g, const json_t *body)
{
	begin_change(r, g->name, body, false);
}

void api_group_rollback(struct http_request *r, const struct group_record *g, const json_t *body)
{
	begin_change(r, g->name, body, true);
}
