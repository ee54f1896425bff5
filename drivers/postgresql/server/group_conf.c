#include "drivers/postgresql/server/group_conf.h"

#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define FOR_REPLICAS "failover times depend on it; a value in node.yaml applies to the primary's subscriptions"

/* On a primary the first three would apply to logical replication. wal_receiver_timeout also makes an idle replica ask for a
 * sign of life after half of it, which is evidence for the leader. The process title shows a recovery that lacks WAL. */
static const char replica_settings[] = "wal_retrieve_retry_interval = 100ms\n"
                                       "wal_receiver_status_interval = 1s\n"
                                       "wal_receiver_timeout = 3s\n"
                                       "update_process_title = on\n";

/* What failover, fencing, the promise of durability or the files of mha-dbd depend on. */
static const struct {
	const char *name, *way_out;
} ours[] = {
        {"synchronous_standby_names", "it is derived from the group's durability"},
        {"synchronous_commit", "it is derived from the group's durability; a session may lower it with SET"},
        {"primary_conninfo", "the leader controls the replication topology: see `mha-shell group switchover`"},
        {"primary_slot_name", "the leader controls the replication topology"},
        {"recovery_min_apply_delay", "use the node's `delay`, which also excludes the replica from failover"},
        {"recovery_target", "recovery must continue until a promotion"},
        {"recovery_target_action", "recovery must continue until a promotion"},
        {"recovery_target_inclusive", "recovery must continue until a promotion"},
        {"recovery_target_lsn", "recovery must continue until a promotion"},
        {"recovery_target_name", "recovery must continue until a promotion"},
        {"recovery_target_time", "recovery must continue until a promotion"},
        {"recovery_target_timeline", "replicas must follow a new primary to its timeline"},
        {"recovery_target_xid", "recovery must continue until a promotion"},
        {"promote_trigger_file", "only the leader promotes servers: see `mha-shell group switchover`"},
        {"hot_standby", "replicas must accept queries to be monitored"},
        {"wal_level", "replication requires replica or logical"},
        {"wal_log_hints", "pg_rewind requires it"},
        {"fsync", "acknowledged commits would be lost in a crash"},
        {"full_page_writes", "a crash could corrupt the database without it"},
        {"restart_after_crash", "a server that restarts itself would be writable without a lease"},
        {"wal_retrieve_retry_interval", FOR_REPLICAS},
        {"wal_receiver_status_interval", FOR_REPLICAS},
        {"wal_receiver_timeout", FOR_REPLICAS},
        {"track_activities", "promotions and changes of the synchronous replicas depend on it"},
        {"port", "it is chosen when the group is created (--port)"},
        {"listen_addresses", "control access with hba rules"},
        {"unix_socket_directories", "mha-dbd connects through that socket"},
        {"unix_socket_permissions", "mha-dbd connects through that socket"},
        {"config_file", "mha-dbd writes the configuration"},
        {"data_directory", "node.yaml sets it (engines: data_root, or instances: data_dir)"},
        {"hba_file", "put access rules under hba"},
        {"external_pid_file", "mha-dbd monitors the server process itself"},
        {"include", "set the parameters directly"},
        {"include_if_exists", "set the parameters directly"},
        {"include_dir", "set the parameters directly"},
};

/* Ours too when the servers show certificates to each other. */
static const char *const encryption[] = {"ssl", "ssl_cert_file", "ssl_key_file", "ssl_ca_file"};

const char *group_conf_refusal(const struct driver_ctx *ctx, const char *name)
{
	size_t i;

	for (i = 0; i < sizeof ours / sizeof ours[0]; i++)
		if (strcmp(ours[i].name, name) == 0)
			return ours[i].way_out;
	for (i = 0; config_needs_server_cert(ctx->inst) && i < sizeof encryption / sizeof encryption[0]; i++)
		if (strcmp(encryption[i], name) == 0)
			return "it is derived from replication_tls in node.yaml";
	return strncmp(name, "mha.", 4) == 0 ? "the prefix mha. is reserved" : NULL;
}

static const char *own_scope(const struct driver_ctx *ctx, char *buf, size_t size)
{
	snprintf(buf, size, "node:%s", ctx->cfg->node);
	return buf;
}

bool group_conf_is_delayed(const struct driver_ctx *ctx, const char *text)
{
	AUTO(buf_done) struct buf delay = {};
	char scope[64];

	document_pick(text, own_scope(ctx, scope, sizeof scope), "delay", &delay);
	return delay.len > 0;
}

int group_conf_write(struct driver_ctx *ctx, bool is_primary, char *ret_mark, struct err *e)
{
	char path[DRIVER_PATH_SIZE], scope[64], mark[64];
	const char *role = is_primary ? "primary" : "replica";
	AUTO(buf_done) struct buf text = {}, conf = {}, delay = {};
	struct pg_slots logical;

	TRY(document_read(ctx, "current", &text, e));
	document_remove_persisted(&text); /* they are in postgresql.auto.conf, where a RESET takes effect immediately */
	uint64_t version = document_version(text.data);
	snprintf(mark, sizeof mark, "%llu %s %s%s", (unsigned long long)version, role, replication_auth_name(pg_auth(ctx)),
	         file_exists(driver_path(ctx, PG_CERT, path)) ? " certificate" : "");
	buf_printf(&conf, "# Written by mha-dbd: `mha-shell group edit-config %s` changes it.\nmha.config = '%s'\n",
	           ctx->inst->group, mark);
	document_pick(text.data, "all", "set", &conf);
	document_pick(text.data, role, "set", &conf);
	document_pick(text.data, own_scope(ctx, scope, sizeof scope), "set", &conf);
	document_pick(text.data, scope, "delay", &delay);
	pg_logical_want(text.data, &logical);
	if (delay.len > 0)
		buf_printf(&conf, "recovery_min_apply_delay = '%.*s'\n", (int)strcspn(delay.data, "\n"), delay.data);
	else if (logical.count > 0) /* the primary must keep the catalog rows that the copies of the slots are decoded with */
		buf_puts(&conf, "hot_standby_feedback = on\n");
	if (!is_primary)
		buf_puts(&conf, replica_settings);
	TRY(file_update(driver_path(ctx, PG_GROUP_CONF, path), conf.data, NULL, e));
	if (ret_mark != NULL)
		str_copy(ret_mark, sizeof mark, mark);
	return ERR_OK;
}

int group_conf_hba(const struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	AUTO(buf_done) struct buf text = {};
	char scope[64];

	TRY(document_read(ctx, "current", &text, e));
	document_pick(text.data, own_scope(ctx, scope, sizeof scope), "hba", out);
	document_pick(text.data, "all", "hba", out);
	return ERR_OK;
}

unsigned pg_slots_parse(const char *text, struct pg_slot *ret)
{
	AUTO(buf_done) struct buf lines = {};
	unsigned count = 0;

	document_pick(text, "all", "slot", &lines);
	for (const char *at = lines.data != NULL ? lines.data : ""; *at != '\0' && count < PG_SLOTS_MAX;
	     at += strcspn(at, "\n") + 1) {
		struct pg_slot *s = &ret[count];
		char type[16];

		memset(s, 0, sizeof *s);
		int n = sscanf(at, "%63s %15s %63s %" SCNu64 " %63[^\n]", s->name, type, s->plugin, &s->epoch, s->database);
		s->is_logical = n == 5;
		count += s->is_logical || (n >= 2 && strcmp(type, "physical") == 0);
	}
	return count;
}

const struct pg_slot *pg_slots_find(const struct pg_slots *s, const char *name)
{
	unsigned i;

	for (i = 0; i < s->count; i++)
		if (strcmp(s->slot[i].name, name) == 0)
			return &s->slot[i];
	return NULL;
}

void pg_logical_want(const char *text, struct pg_slots *ret)
{
	struct pg_slots all;
	unsigned i;

	all.count = pg_slots_parse(text, all.slot);
	ret->count = 0;
	for (i = 0; i < all.count; i++)
		if (all.slot[i].is_logical)
			ret->slot[ret->count++] = all.slot[i];
}
