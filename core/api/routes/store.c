/* The store: backups and their state. */
#include "core/api/routes/handlers.h"

#include "core/api/request/postpone.h"
#include "core/api/routes/releases.h"
#include "core/api/routes/status.h"
#include "core/backup/backups.h"
#include "core/backup/repo_status.h"
#include "core/base/clock.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/records.h"

#include <stdlib.h>

#define READ_MS 5000

struct status_job {
	struct http_request *http;
	json_int_t bytes; /* that the store takes on this node's disk; 0: it does not say */
	json_int_t database_bytes, database_limit_bytes;
	json_t *downgrade; /* taken first, because the node may no longer lead when the store answers */
};

static json_t *disk_list(void)
{
	json_t *list = json_array();
	int order[MAX_NODES];
	unsigned i, count = api_node_order(order);

	for (i = 0; i < count; i++) {
		const struct config_node *n = &this_node->config->nodes[order[i]];
		const struct hb_extra *x = order[i] == this_node->self ? heartbeats_own() : &heartbeats_of(order[i])->extra;

		if (n->is_removed)
			continue;
		json_array_append_new(list,
		                      json_pack("{s:s,s:I,s:I,s:I,s:o}", "node", n->name, "free_mb",
		                                (json_int_t)x->disk_free_mb, "free_percent", (json_int_t)x->disk_percent,
		                                "schema_known", (json_int_t)x->schema, "release", releases_of_node(order[i])));
	}
	return list;
}

static void read_cb(void *arg, const struct store_answer *got)
{
	struct status_job *j = arg;
	json_auto_t *downgrade = j->downgrade;
	json_t *o = records_value(got);

	if (o == NULL) {
		api_errorf(j->http, got->outcome == STORE_UNKNOWN ? ERR_NOQUORUM : store_error(got->outcome, got->sqlstate),
		           NULL, "could not read the store: %s %s", got->sqlstate, got->message);
		free(j);
		return;
	}
	json_object_set_new(o, "bytes", json_integer(j->bytes));
	json_object_set_new(o, "database_bytes", json_integer(j->database_bytes));
	json_object_set_new(o, "database_limit_bytes", json_integer(j->database_limit_bytes));
	json_object_set_new(o, "leader", json_string(this_node->config->node));
	json_object_set_new(o, "schema_known", json_integer((json_int_t)heartbeats_own()->schema));
	releases_note_schema(downgrade, object_number(o, "schema"));
	json_object_set(o, "downgrade", downgrade);
	json_object_set_new(o, "backup_dir", json_string(this_node->config->backup.dir));
	json_object_set_new(o, "backup_every_s", json_integer(this_node->config->backup.every_s));
	json_object_set_new(o, "backup_keep", json_integer(this_node->config->backup.keep));
	json_object_set_new(o, "backup", backups_progress());
	json_object_set_new(o, "repository", repo_status_json("", false));
	json_object_set_new(o, "now_ms", json_integer(clock_wall_ms()));
	json_object_set_new(o, "nodes", disk_list());
	api_json(j->http, 200, o);
	free(j);
}

static void stats_cb(void *arg, const struct store_answer *got)
{
	struct status_job *j = arg;
	json_auto_t *o = records_value(got);

	j->bytes = object_number(o, "disk_bytes");
	j->database_bytes = object_number(o, "database_bytes");
	j->database_limit_bytes = object_number(o, "database_limit_bytes");
	records_look("SELECT json_object('schema', (SELECT max(version) FROM schema_version), 'last_backup', (SELECT "
	             "json_object('at_ms', at, 'node', node, 'path', path, 'bytes', bytes, 'result', result, 'reason', reason) "
	             "FROM backup ORDER BY id DESC LIMIT 1), 'last_good_ms', (SELECT at FROM backup WHERE result = 'ok' ORDER "
	             "BY id DESC))",
	             READ_MS, read_cb, j);
}

void api_store_status(struct http_request *r)
{
	struct status_job *j = mem_alloc(sizeof *j);

	j->http = r;
	j->downgrade = releases_downgrade(leader_view());
	records_look("SHOW mha.stats", READ_MS, stats_cb, j);
}

void api_store_backup(struct http_request *r, const json_t *body)
{
	/* The file holds the cluster's CA: who may only operate does not choose where it goes. */
	if (object_text(body, "to")[0] != '\0' && http_who(r, NULL) != HTTP_ADMIN)
		api_error(r, ERR_REFUSED, "only an administrator can choose the backup file", "omit \"to\"");
	else if (!backups_is_dumping() || !postpone(r))
		backups_begin(object_text(body, "to"), r);
}
