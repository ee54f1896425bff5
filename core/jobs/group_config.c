#include "core/jobs/group_config.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"
#include "core/jobs/group_doc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS   3000
#define REREAD_MS 5000
#define RESEND_MS 2000
#define TRIES_MAX 8

/* The newest document of a group. */
struct document {
	char group[NAME_SIZE];
	uint64_t version;
	char *text; /* as drivers read it; owned */
	int64_t sent_ms[MAX_NODES];
};

/* A question that a node has not answered. */
struct
try {
	uint64_t id; /* 0: free */
	int64_t until_ms;
	char node[NAME_SIZE];
	group_try_cb cb;
	void *arg;
};

struct group_configs {
	struct control *c;
	struct document documents[MAX_GROUPS];
	unsigned count;
	bool is_read; /* since this node is the controller */
	int64_t read_ms;
	uint64_t last_id;
	struct try tries[TRIES_MAX];
};

struct group_configs *group_configs_new(struct control *c)
{
	struct group_configs *g = mem_alloc(sizeof *g);

	g->c = c;
	return g;
}

static void forget(struct group_configs *g)
{
	unsigned i;

	for (i = 0; i < g->count; i++)
		free(g->documents[i].text);
	g->count = 0;
	g->is_read = false;
}

void group_configs_free(struct group_configs *g)
{
	if (g != NULL)
		forget(g);
	free(g);
}

void group_config_send(struct control *c, int node, json_t *o)
{
	char *json = json_dumps(o, JSON_COMPACT);

	json_decref(o);
	if (json != NULL)
		effects_send(c, node, json);
}

static void end_try(struct try *t, const struct err *e)
{
	struct try done = *t;

	t->id = 0;
	done.cb(done.arg, e, done.node);
}

static void try_answered(struct group_configs *g, int node, const json_t *o)
{
	uint64_t id = (uint64_t)json_integer_value(json_object_get(o, "id"));
	const char *text = json_string_value(json_object_get(o, "text"));
	json_int_t code = json_integer_value(json_object_get(o, "code"));
	struct err e = ERR_INIT;
	unsigned i;

	for (i = 0; i < TRIES_MAX; i++) {
		if (g->tries[i].id == 0 || g->tries[i].id != id ||
		    strcmp(g->tries[i].node, g->c->config->nodes[node].name) != 0)
			continue;
		if (code != ERR_OK)
			(void)err_set(&e, code > 0 && code <= ERR_AMBIGUOUS ? (enum err_code)code : ERR_PROTOCOL, "%s",
			              text != NULL ? text : "");
		end_try(&g->tries[i], &e);
		return;
	}
}

static int find_judge(const struct control *c, const struct group_record *r)
{
	int64_t now = clock_now_ms();
	unsigned i;

	if (r->primary != NODE_NONE && ctl_is_online(c->ctl, r->primary, now))
		return r->primary;
	for (i = 0; i < c->config->nodes_count; i++)
		if ((r->instances & node_bit((int)i)) != 0 && ctl_is_online(c->ctl, (int)i, now))
			return (int)i;
	return NODE_NONE;
}

/* Keep who asks; NULL: there is no room for more. */
static struct try *new_try(struct control *c, int node, int64_t limit_ms, group_try_cb cb, void *arg)
{
	struct group_configs *g = c->group_configs;
	unsigned i;

	for (i = 0; i < TRIES_MAX; i++) {
		if (g->tries[i].id != 0)
			continue;
		g->tries[i] = (struct try){.id = ++g->last_id, .until_ms = clock_now_ms() + limit_ms, .cb = cb, .arg = arg};
		str_copy(g->tries[i].node, sizeof g->tries[i].node, c->config->nodes[node].name);
		return &g->tries[i];
	}
	return NULL;
}

void group_configs_try(struct control *c, const char *group, const json_t *doc, group_try_cb cb, void *arg)
{
	const struct group_record *r = c->ctl != NULL ? ctl_find_group(c->ctl, group) : NULL;
	int node = r != NULL ? find_judge(c, r) : NODE_NONE;
	struct try *t = node != NODE_NONE ? new_try(c, node, GROUP_TRY_MS, cb, arg) : NULL;
	struct err e = ERR_INIT;
	struct buf text = {0};

	if (t == NULL) {
		(void)err_set(&e, ERR_REFUSED,
		              node == NODE_NONE ? "no node of the group is online to validate the settings"
		                                : "too many configurations are being validated");
		cb(arg, &e, "");
		return;
	}
	group_doc_render(doc, 0, &text);
	group_config_send(c, node,
	                  json_pack("{s:s,s:I,s:s,s:s}", "t", "config-try", "id", (json_int_t)t->id, "group", group, "text",
	                            text.data));
	buf_done(&text);
}

bool group_configs_restart(struct control *c, const char *group, int node, bool is_primary, group_try_cb cb, void *arg)
{
	struct try *t = new_try(c, node, GROUP_RESTART_MS, cb, arg);

	if (t != NULL)
		group_config_send(c, node,
		                  json_pack("{s:s,s:I,s:s,s:b}", "t", "config-restart", "id", (json_int_t)t->id, "group", group,
		                            "stop", is_primary));
	return t != NULL;
}

static struct document *find_document(struct group_configs *g, const char *group)
{
	unsigned i;

	for (i = 0; i < g->count; i++)
		if (strcmp(g->documents[i].group, group) == 0)
			return &g->documents[i];
	return NULL;
}

uint64_t group_configs_version(const struct control *c, const char *group)
{
	const struct document *d = find_document(c->group_configs, group);

	return d != NULL ? d->version : 0;
}

void group_configs_set(struct control *c, const char *group, uint64_t version, const json_t *doc)
{
	struct group_configs *g = c->group_configs;
	struct document *d = find_document(g, group);
	struct buf text = {0};

	if (d == NULL && g->count == MAX_GROUPS)
		return;
	if (d == NULL)
		d = &g->documents[g->count++];
	else
		free(d->text);
	memset(d, 0, sizeof *d);
	str_copy(d->group, sizeof d->group, group);
	d->version = version;
	group_doc_render(doc, version, &text);
	d->text = text.data;
	group_configs_tick(c);
}

static void documents_read(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate,
                           const char *message)
{
	struct control *c = arg;
	int row;

	if (outcome != STORE_DONE || res == NULL) {
		/* Also while the store's schema is older than this build. */
		log_debug("config", "could not read the group configurations: %s %s", sqlstate, message);
		return;
	}
	if (c->leadership != LEADERSHIP_ACTIVE || c->group_configs->is_read)
		return;
	c->group_configs->is_read = true;
	for (row = 0; row < PQntuples(res); row++) {
		json_t *doc = json_loads(PQgetvalue(res, row, 2), 0, NULL);
		uint64_t version = strtoull(PQgetvalue(res, row, 1), NULL, 10);

		/* One that was committed while this answer was on its way is newer. */
		if (doc != NULL && group_configs_version(c, PQgetvalue(res, row, 0)) < version)
			group_configs_set(c, PQgetvalue(res, row, 0), version, doc);
		json_decref(doc);
	}
}

void group_configs_begin(struct control *c)
{
	forget(c->group_configs);
	c->group_configs->read_ms = 0;
}

void group_configs_end(struct control *c)
{
	struct err e = ERR_INIT;
	unsigned i;

	(void)err_set(&e, ERR_NOQUORUM, "this node is no longer the leader: try again");
	forget(c->group_configs);
	for (i = 0; i < TRIES_MAX; i++)
		if (c->group_configs->tries[i].id != 0)
			end_try(&c->group_configs->tries[i], &e);
}

static void distribute(struct control *c, struct document *d, size_t index, int64_t now)
{
	const struct group_record *r = ctl_group(c->ctl, index);
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++) {
		const struct instance_report *report = ctl_instance(c->ctl, index, (int)i);

		if ((r->instances & node_bit((int)i)) == 0 || report == NULL || report->config_version == d->version ||
		    !ctl_is_online(c->ctl, (int)i, now) || (d->sent_ms[i] != 0 && now - d->sent_ms[i] < RESEND_MS))
			continue;
		d->sent_ms[i] = now;
		group_config_send(c, (int)i,
		                  json_pack("{s:s,s:s,s:I,s:s}", "t", "config", "group", d->group, "generation",
		                            (json_int_t)c->generation, "text", d->text));
	}
}

static void end_late_tries(struct group_configs *g, int64_t now)
{
	struct err e = ERR_INIT;
	unsigned i;

	(void)err_set(&e, ERR_TIMEOUT, "the node validating the settings is not responding");
	for (i = 0; i < TRIES_MAX; i++)
		if (g->tries[i].id != 0 && now > g->tries[i].until_ms)
			end_try(&g->tries[i], &e);
}

void group_configs_tick(struct control *c)
{
	struct group_configs *g = c->group_configs;
	const struct group_record *r;
	int64_t now = clock_now_ms();
	size_t i;

	end_late_tries(g, now);
	if (c->leadership != LEADERSHIP_ACTIVE || c->ctl == NULL)
		return;
	if (!g->is_read && (g->read_ms == 0 || now - g->read_ms > REREAD_MS)) {
		g->read_ms = now;
		store_session_query(c->store,
		                    "SELECT group_name, version, document FROM group_config AS g WHERE version = (SELECT "
		                    "max(version) FROM group_config WHERE group_name = g.group_name)",
		                    READ_MS, documents_read, c);
	}
	for (i = 0; (r = ctl_group(c->ctl, i)) != NULL; i++) {
		struct document *d = find_document(g, r->name);

		if (d != NULL)
			distribute(c, d, i, now);
	}
}

bool group_configs_frame(struct control *c, int node, const char *json, size_t len)
{
	const char *type;
	json_t *o;

	/* Heartbeats pass by here too: only what looks like ours is read. */
	if (len < 12 || memmem(json, len < 18 ? len : 18, "\"t\":\"config", 11) == NULL)
		return false;
	o = json_loadb(json, len, 0, NULL);
	type = json_string_value(json_object_get(o, "t"));
	if (type != NULL && strcmp(type, "config-tried") == 0)
		try_answered(c->group_configs, node, o);
	else if (type != NULL)
		own_config_frame(c->own_configs, node, type, o);
	json_decref(o);
	return true;
}
