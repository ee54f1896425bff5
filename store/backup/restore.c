#include "store/backup/restore.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/mapping.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/sql/lease_terms.h"
#include "store/backup/backup_keys.h"
#include "store/backup/backup_source.h"
#include "store/node/node_dqlite.h"
#include "store/shim/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LATENCY_MS 20
#define LEADER_MS  30000

/* What the operator must do about credentials: each query returns one `text`, or NULL. They run before `settle` and become
 * events, which `cluster init` returns (core/api/routes/init.c). */
static const char *const warnings[] = {
        "SELECT 'API tokens are not restored; create those that you still need with `mha-shell token add`: ' || "
        "group_concat(name || ' (' || role || ')', ', ') AS text FROM (SELECT name, role FROM secret_token ORDER BY name)",
        "SELECT 'the cluster has a new CA; issue the administrator certificates that you still need with `mha-shell cert "
        "issue`: ' || group_concat(name, ', ') AS text FROM (SELECT DISTINCT name FROM certificate, secret_ca WHERE kind = "
        "'admin' AND revoked_at = 0 AND secret_ca.key <> '' ORDER BY name)",
        "SELECT 'certificates from your own CA stay valid unless they were revoked before the backup: revoke those of lost "
        "hosts with `mha-shell cert revoke`' AS text FROM secret_ca WHERE key = ''",
        "SELECT 'these SQL users are restored with the passwords and privileges that they had in the backup: ' || "
        "group_concat(name, ', ') AS text FROM (SELECT name FROM secret_role ORDER BY name)",
        "SELECT 'revocations, dropped users and password changes after the backup are not restored: repeat them' AS text",
};

/* Removes what belongs to the old cluster alone. Any of its tokens may have been dropped since the backup. An external CA
 * outlives the cluster, so its certificates stay listed, and revocations stay. */
static const char *const settle[] = {
        "UPDATE number_floor SET number = number + " NUMBER_STEP,
        "INSERT OR REPLACE INTO number_floor (name, number) SELECT 'epoch:' || name, epoch + " NUMBER_STEP " FROM db_group",
        "INSERT OR REPLACE INTO number_floor (name, number) SELECT 'voter_set', coalesce(max(number), 0) + " NUMBER_STEP
        " FROM voter_set",
        "UPDATE roster_number SET number = number + " NUMBER_STEP,
        "INSERT OR REPLACE INTO policy (name, value) SELECT 'group:' || name || ':restored', epoch + 1 + " NUMBER_STEP
        " FROM db_group WHERE system_id <> ''",
        "DELETE FROM cluster",
        "DELETE FROM node",
        "DELETE FROM voter_set",
        "DELETE FROM db_instance",
        "DELETE FROM db_group",
        "DELETE FROM vip",
        "DELETE FROM operation",
        "DELETE FROM decision_guard",
        "DELETE FROM certificate WHERE revoked_at = 0 AND (SELECT key FROM secret_ca) <> ''",
        "DELETE FROM secret_ca",
        "DELETE FROM secret_join",
        "DELETE FROM secret_token",
        "UPDATE certificate SET revoked_at = (SELECT removed_at FROM roster r WHERE r.name = certificate.name) WHERE kind = "
        "'node' AND revoked_at = 0 AND name IN (SELECT name FROM roster WHERE removed_at > 0)",
        "DELETE FROM policy WHERE name GLOB 'fingerprint:*' OR name = 'key_replacement'",
        "DELETE FROM roster",
        "DELETE FROM policy WHERE name = '" MAPPING_ROW "'",
        "DELETE FROM backup",
};

static int write_events(struct dq_sync *s, const struct backup_info *info, struct err *e)
{
	char text[400], at[32];
	struct dq_value params[2] = {dq_param_integer(clock_wall_ms())};
	AUTO(buf_done) struct buf sql = {};

	snprintf(text, sizeof text, "restored from a backup of cluster %s (%s) taken on %s at %s", info->cluster, info->uuid,
	         info->node, clock_format_wall(info->at_ms, at));
	params[1] = dq_param_text(text);
	buf_puts(&sql, "INSERT INTO event (at, generation, severity, text) SELECT ?1, generation, 'warning', text FROM "
	               "controller, (SELECT ?2 AS text");
	for (size_t i = 0; i < sizeof warnings / sizeof *warnings; i++)
		buf_printf(&sql, " UNION ALL %s", warnings[i]);
	buf_puts(&sql, ") WHERE text IS NOT NULL");
	return dq_sync_exec(s, sql.data, params, 2, e);
}

/* The generation is the upper half of a revision. Two stores from the same backup must not give out the same revisions, or a
 * watcher would take a place in the history of one for a place in the other's. */
#define NEW_GENERATION_SQL                                                                                                     \
	"UPDATE controller SET generation = generation + " NUMBER_STEP " + abs(random() % 40000), node = '', since = 0"

static int settle_mha(struct dq_sync *s, const struct backup_info *info, struct err *e)
{
	TRY(dq_sync_migrate(s, migrations_mha, e));
	TRY(dq_sync_exec(s, "BEGIN IMMEDIATE", NULL, 0, e));
	TRY(dq_sync_exec(s, NEW_GENERATION_SQL, NULL, 0, e));
	TRY(write_events(s, info, e));
	for (size_t i = 0; i < sizeof settle / sizeof *settle; i++)
		TRY(dq_sync_exec(s, settle[i], NULL, 0, e));
	return dq_sync_exec(s, "COMMIT", NULL, 0, e);
}

/* A lease may have passed to another holder since the backup, so its token must not be accepted again. It stays taken for its
 * time to live, as its last holder may still be acting. */
static int revoke_leases(struct dq_sync *s, struct err *e)
{
	int64_t count;

	TRY(dq_sync_number(s, "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = '" LEASE_TABLE "'", &count, e));
	if (count == 0)
		return ERR_OK;
	return dq_sync_exec(s, "UPDATE " LEASE_TABLE " SET is_revoked = 1", NULL, 0, e);
}

int restore_interrupt_histories(struct dq_sync *config, struct err *e)
{
	const struct dq_value no_revision = dq_param_integer(0);

	return dq_sync_exec(config, "BEGIN IMMEDIATE;" HISTORY_INTERRUPT("rebuild") ";COMMIT", &no_revision, 1, e);
}

/* What came out must hold what went in. */
int restore_compare(struct dqlite_node *n, const struct backup_db *from, const char *name, struct err *e)
{
	char before[65], after[65];
	AUTO(backup_db_close) struct backup_db to = {};

	TRY(backup_source_pin(n, name, &to, e));
	TRY(backup_db_check(&to, e));
	TRY(backup_db_digest(from, before, e));
	TRY(backup_db_digest(&to, after, e));
	if (strcmp(before, after) != 0)
		return err_set(e, ERR_INVAL, "the restored data differs from the backup (SHA-256 %.12s..., not %.12s...)",
		               after, before);
	return ERR_OK;
}

static int load_database(struct restore *r, const struct backup_info *info, unsigned i, const struct backup_db *from,
                         struct node_dqlite *node, struct err *e)
{
	const char *name = info->parts[i].name;
	char local[DQLITE_LOCAL_CAP];
	AUTO(dq_sync_free_local) struct dq_sync *s = dq_sync_new(node_dqlite_local_address(r->id, local), name);

	TRY(backup_db_check(from, e));
	TRY(dq_sync_wait_leader(s, r->id, LEADER_MS, e));
	TRY(restore_load(from, s, &r->progress, e));
	TRY(restore_compare(node_dqlite_node(node), from, name, e));
	if (i == 1)
		return settle_mha(s, info, e);
	TRY(restore_interrupt_histories(s, e));
	return revoke_leases(s, e);
}

static int load_databases(struct restore *r, const struct backup_info *info, struct err *e)
{
	struct node_dqlite_params p = {.id = r->id, .address = r->address, .dir = r->dir, .latency_ms = LATENCY_MS};
	AUTO(node_dqlite_stop_local) struct node_dqlite *node = NULL;

	TRY(node_dqlite_start_private(&p, &node, e));
	for (unsigned i = 0; i < BACKUP_PARTS; i++) {
		AUTO(backup_db_close) struct backup_db from = {};

		TRY(backup_source_unpack(r->path, info, i, &from, e));
		if (load_database(r, info, i, &from, node, e) != ERR_OK)
			return err_wrap(e, "database %s", info->parts[i].name);
	}
	return ERR_OK;
}

static int check_version(const struct backup_info *info, struct err *e)
{
	int newest = 0;

	for (const struct migration *m = migrations_mha; m->version != 0; m++)
		newest = m->version;
	if (info->schema_version <= newest)
		return 0;
	return err_set(e, ERR_REFUSED,
	               "the backup has schema version %" PRId64
	               ", but this program supports only %d: install the release that wrote it (%s)",
	               info->schema_version, newest, info->program);
}

static int run(struct restore *r, struct err *e)
{
	struct backup_info info;

	TRY(backup_file_read(r->path, &info, e));
	TRY(check_version(&info, e));
	TRY(load_databases(r, &info, e));
	return backup_keys_restore(r->config, &info, e);
}

void restore_run(struct restore *r)
{
	int64_t start_ms = clock_now_ms();

	log_info("restore", "loading %s", r->path);
	if (run(r, &r->e) == 0) {
		r->e.code = ERR_OK;
		log_info("restore", "restored %" PRId64 " rows and verified them against the backup in %" PRId64 " ms",
		         (int64_t)r->progress.rows, clock_now_ms() - start_ms);
	}
}
