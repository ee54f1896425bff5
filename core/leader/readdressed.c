#include "core/leader/readdressed.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/mapping.h"
#include "core/host/nodes.h"
#include "core/records/group_secrets.h"
#include "core/records/policy_rows.h"
#include "core/records/secrets.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>

#define STORE_MS 10000

static bool is_busy;
static size_t applied_len; /* of the store's history */

static void finished_cb(void *, const struct store_answer *got)
{
	is_busy = false;
	if (got->outcome != STORE_DONE)
		log_warn("controller", "could not record the new addresses: %s -> retrying", got->message);
}

/* moved: all values as they will be. Addresses are unique and may be swapped, so the old ones are cleared first. */
static void add_updates(struct buf *sql, const char *moved)
{
	buf_puts(sql, "DELETE FROM vip; UPDATE node SET raft_address = name; UPDATE roster_number SET number = number + 1;");
	sql_add(sql, "INSERT INTO vip (address, owner) SELECT value ->> 0, value ->> 1 FROM json_each(?, '$.vips');", moved);
	sql_add(sql, "UPDATE roster SET address = value FROM json_each(?, '$.roster') WHERE key = name;", moved);
	sql_add(sql,
	        "UPDATE node SET address = value ->> 0, raft_address = value ->> 1 FROM json_each(?, '$.nodes') WHERE key = "
	        "name;",
	        moved);
}

static int put_document(struct buf *sql, const char *pending, const char *group, const char *stored, struct err *e)
{
	json_auto_t *doc = nullptr;
	AUTO(free_local) char *encrypted = nullptr;

	TRY(group_secrets_decrypt(group, stored, &doc, e));

	AUTO(mem_free_secret_local) char *plain = json_dumps(doc, JSON_COMPACT);
	AUTO(mem_free_secret_local) char *moved = mapping_apply(pending, plain);
	json_auto_t *moved_doc = json_loads(moved, 0, NULL);

	TRY(group_secrets_encrypt(group, moved_doc, &encrypted, e));
	if (strcmp(plain, moved) != 0)
		sql_add(sql,
		        "INSERT INTO group_config (group_name, version, at, who, summary, document) SELECT group_name,"
		        " max(version) + 1, ?, 'readdress', 'new addresses', ? FROM group_config WHERE group_name = ?;",
		        clock_wall_ms(), encrypted, group);
	return ERR_OK;
}

/* A lost key must not keep the cluster from having a controller. */
static void add_document(struct buf *sql, const char *pending, const char *group, const char *stored)
{
	struct err e = ERR_INIT;

	if (put_document(sql, pending, group, stored, &e) == ERR_OK)
		return;
	(void)err_wrap(&e, "the group's configuration keeps its old addresses");
	txn_event(sql, "critical", group, e.text);
}

/* Only nodes with this history reach this store, and none of them is a controller before the commit. So the values that were
 * read are current as long as the store's history is unchanged. */
static void read_cb(void *arg, const struct store_answer *got)
{
	const char *pending = nodes_history() + applied_len;
	struct buf sql = {0};
	AUTO(buf_done) struct buf event = {};

	if (got->outcome != STORE_DONE) {
		finished_cb(arg, got);
		return;
	}

	AUTO(free_local) char *moved = mapping_apply(pending, PQgetvalue(got->res, 0, 0));

	txn_require(&sql, "length(" NODES_HISTORY_SQL ") = ?", applied_len);
	add_updates(&sql, moved);
	for (int row = 1; row < PQntuples(got->res); row++)
		add_document(&sql, pending, PQgetvalue(got->res, row, 1), PQgetvalue(got->res, row, 0));
	policy_put(&sql, MAPPING_ROW, "%s", nodes_history());
	if (strstr(pending, MAPPING_CLONE) != NULL) /* the repository belongs to the original */
		buf_puts(&sql, "UPDATE policy SET value = json_set(value, '$.mode', 'stopped') WHERE name = 'backup';");
	buf_printf(&event, "the cluster was readdressed: %.*s", (int)strlen(pending) - 1, pending);
	txn_event(&sql, "info", "", event.data);
	txn_commit(&sql, STORE_MS, finished_cb, NULL);
}

bool readdressed_update(const json_t *records)
{
	const char *applied = object_text(json_object_get(records, "roster"), "readdressed");
	size_t len = strlen(applied);

	if (strncmp(nodes_history(), applied, len) != 0 || nodes_history()[len] == '\0')
		return false;
	if (is_busy)
		return true;
	is_busy = true;
	applied_len = len;
	secrets_use_key(object_text(json_object_get(records, "policies"), SECRETS_KEY_POLICY));
	/* One row of addresses, then each group's newest configuration. */
	records_query("SELECT json_object('vips', (SELECT json_group_array(json_array(address, owner)) FROM vip),"
	              "'roster', (SELECT json_group_object(name, address) FROM roster),"
	              "'nodes', (SELECT json_group_object(name, json_array(address, raft_address)) FROM node)), '', 0"
	              " UNION ALL SELECT document, group_name, max(version) FROM group_config GROUP BY group_name ORDER BY 2",
	              STORE_MS, read_cb, NULL);
	return true;
}
