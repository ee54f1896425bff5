#include "store/offline/recover.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/config/roster.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "store/backup/rebuild.h"
#include "store/backup/restore.h"
#include "store/dq/dq_sync.h"
#include "store/node/node_dqlite.h"
#include "store/offline/offline.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- comparing --- */

int recover_describe(const struct node_disk *d, struct recover_entry *ret, struct err *e)
{
	const struct identity *id = &d->identity;
	struct node_dqlite_params p = {.id = id->id,
	                               .address = id->address,
	                               .dir = d->data_dir,
	                               .has_peers = node_disk_has_peers(d)};
	int rc;

	if (id->state != IDENTITY_MEMBER)
		return err_set(e, ERR_REFUSED, "node \"%s\" is not a member of a cluster: nothing to recover", id->name);
	str_copy(ret->node, sizeof ret->node, id->name);
	str_copy(ret->cluster, sizeof ret->cluster, id->cluster);
	str_copy(ret->uuid, sizeof ret->uuid, id->cluster_uuid);
	ret->raft_id = id->id;
	ret->is_arbiter = config_is_arbiter(d->config);
	rc = node_dqlite_last_entry(&p, &ret->index, &ret->term, e);
	if (rc == 0 && ret->index == 0)
		return err_set(e, ERR_REFUSED, "node \"%s\" has no copy of the store: run the recovery on another node",
		               id->name);
	return rc;
}

int recover_parse(const char *json, struct recover_entry *ret, struct err *e)
{
	json_t *o = json_loads(json, 0, NULL);
	const char *node = json_string_value(json_object_get(o, "node")), *uuid = json_string_value(json_object_get(o, "uuid"));
	const json_t *term = json_object_get(o, "term"), *entry = json_object_get(o, "index");
	bool is_good = node != NULL && uuid != NULL && json_is_integer(term) && json_is_integer(entry) && str_is_name(node);

	if (is_good) {
		str_copy(ret->node, sizeof ret->node, node);
		str_copy(ret->uuid, sizeof ret->uuid, uuid);
		ret->term = (uint64_t)json_integer_value(term);
		ret->index = (uint64_t)json_integer_value(entry);
		ret->is_arbiter = node_role_of(object_text(o, "role")) == NODE_ARBITER;
	}
	json_decref(o);
	return is_good ? 0 : err_set(e, ERR_INVAL, "not output of `mhad recover --compare`: %.60s", json);
}

int recover_compare(const struct recover_entry *own, const struct recover_entry *other, struct err *e)
{
	if (strcmp(own->uuid, other->uuid) != 0)
		return err_set(e, ERR_REFUSED, "node \"%s\" belongs to another cluster (%s, this is %s)", other->node,
		               other->uuid, own->uuid);
	if (other->term > own->term || (other->term == own->term && other->index > own->index))
		return err_set(e, ERR_REFUSED,
		               "node \"%s\" is ahead: term %" PRIu64 ", entry %" PRIu64 "; this node has term %" PRIu64
		               ", entry %" PRIu64 ": %s",
		               other->node, other->term, other->index, own->term, own->index,
		               other->is_arbiter
		                       ? "it is an arbiter and cannot be recovered; delete its line to accept the loss of "
		                         "the writes that only it has"
		                       : "run the recovery on that node, or acknowledged writes will be lost");
	return 0;
}

/* --- the copy --- */

/* Lost members can neither vote nor be taken for members again, and whatever they may have counted is below what counts here.
 */
static int settle(struct dq_sync *s, const struct identity *id, const char *host, struct err *e)
{
	static const struct {
		size_t param_count;
		const char *sql; /* ?1: this node, ?2: now, ?3: its Raft id, ?4: its address, ?5: with the Raft port */
	} steps[] = {
	        {0, "BEGIN IMMEDIATE"},
	        {0, "UPDATE controller SET generation = generation + " NUMBER_STEP ", node = '', since = 0"},
	        {0, "UPDATE db_group SET epoch = epoch + " NUMBER_STEP},
	        {0, "UPDATE number_floor SET number = number + " NUMBER_STEP},
	        {0, "UPDATE roster_number SET number = number + " NUMBER_STEP},
	        {0, "DELETE FROM secret_join"},
	        {2, "INSERT INTO voter_set (number, members, committed_at) SELECT coalesce(max(number), 0) + " NUMBER_STEP
	            ", ?1, ?2 FROM voter_set"},
	        {2, "UPDATE roster SET removed_at = ?2 WHERE name <> ?1 AND removed_at = 0"},
	        {2, "UPDATE certificate SET revoked_at = ?2 WHERE kind <> 'admin' AND name <> ?1 AND revoked_at = 0"
	            " AND (SELECT key FROM secret_ca) <> ''"},
	        {1, "DELETE FROM node WHERE name <> ?1"},
	        {5, "UPDATE node SET raft_id = ?3, address = ?4, raft_address = ?5 WHERE name = ?1"},
	        {4, "UPDATE roster SET address = ?4 WHERE name = ?1"},
	        {1, "DELETE FROM db_instance WHERE node <> ?1"},
	        {2, "INSERT INTO event (at, generation, severity, text) SELECT ?2, generation, 'critical',"
	            " 'recovered on ' || ?1 || ' as a single node after quorum loss' FROM controller"},
	        {0, "COMMIT"},
	};
	struct dq_value params[5] = {dq_param_text(id->name), dq_param_integer(clock_wall_ms())};
	char raft_id[24];
	int rc = 0;

	snprintf(raft_id, sizeof raft_id, "%" PRIu64, id->id);
	params[2] = dq_param_text(raft_id);
	params[3] = dq_param_text(host);
	params[4] = dq_param_text(id->address);
	for (size_t i = 0; rc == 0 && i < sizeof steps / sizeof *steps; i++)
		rc = dq_sync_exec(s, steps[i].sql, params, steps[i].param_count, e);
	return rc;
}

static int change_copy(const struct identity *id, const char *host, const char *dir, int64_t *ret_roster, struct err *e)
{
	struct offline_store s;
	int rc = offline_start(id, dir, &s, e);

	if (rc != 0)
		return rc;
	rc = dq_sync_migrate(s.sync, migrations_mha, e);
	if (rc == 0)
		rc = settle(s.sync, id, host, e);
	if (rc == 0)
		rc = dq_sync_number(s.sync, "SELECT number FROM roster_number", ret_roster, e);
	offline_stop(&s);
	return rc;
}

/* --- the act --- */

static struct roster_node *find_node(struct roster *r, const struct config_node *n)
{
	for (unsigned i = 0; i < r->count; i++)
		if (strcmp(r->nodes[i].name, n->name) == 0)
			return &r->nodes[i];
	return r->count < ROSTER_NODES_MAX ? &r->nodes[r->count++] : NULL;
}

/* Before the store runs for the first time again, its front must know whom to refuse: the raft of an old majority that wakes up
 * would take this one for a follower of its own and overwrite its log. */
static int save_roster(const struct config *c, const struct identity *id, int64_t number, struct err *e)
{
	struct roster r = {0};
	int rc = roster_load(c, &r, e);

	if (rc != 0 && rc != ERR_NOTFOUND)
		return rc;
	r.number = (uint64_t)number;
	str_copy(r.uuid, sizeof r.uuid, id->cluster_uuid);
	for (unsigned i = 0; i < c->nodes_count; i++) {
		const struct config_node *from = &c->nodes[i];
		struct roster_node *n = find_node(&r, from);

		if (n == NULL)
			return err_set(e, ERR_INVAL, "the member list is full");
		str_copy(n->name, sizeof n->name, from->name);
		str_copy(n->address, sizeof n->address, from->address);
		n->role = from->role;
		str_copy(n->failure_domain, sizeof n->failure_domain, from->failure_domain);
		n->peer_port = from->peer_port;
		n->raft_port = from->raft_port;
		n->sql_port = from->sql_port;
		n->is_removed = strcmp(n->name, id->name) != 0;
		if (!n->is_removed)
			snprintf(n->raft_id, sizeof n->raft_id, "%" PRIu64, id->id);
	}
	return roster_save(c, &r, e);
}

/* The control process would begin with the set of before; without the file it takes the one of the store. */
static int remove_voters(const struct node_disk *d, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/voters", d->dir);
	if (unlink(path) != 0 && errno != ENOENT)
		return err_sys(e, errno, "recovery succeeded, but %s must be deleted before mhad starts", path);
	return save_sync_parent(path, e);
}

int recover_apply(struct node_disk *d, struct buf *repair_report, struct err *e)
{
	char copy[PATH_MAX], old[PATH_MAX];
	struct identity id = d->identity, fresh;
	int64_t number = 0;
	int rc = identity_create(id.name, id.address, &fresh, e);

	if (rc != 0)
		return rc;
	id.id = fresh.id; /* an old member that wakes up must not take this one for the voter it knew */
	node_disk_follow_link(d);
	rc = node_disk_copy_data(d, copy, e);
	if (rc == 0 && repair_report != NULL)
		rc = rebuild_copy(d, copy, repair_report, e);
	if (rc == 0)
		rc = change_copy(&id, d->config->address, copy, &number, e);
	if (rc == 0)
		rc = save_roster(d->config, &id, number, e);
	if (rc == 0)
		rc = node_disk_swap(d, copy, &id, e);
	if (rc != 0)
		return rc;
	snprintf(old, sizeof old, "%s/raft.before-%" PRId64, d->data_parent, clock_wall_ms() / 1000);
	if (rename(copy, old) != 0)
		return err_sys(e, errno, "recovery succeeded, but %s could not be renamed", copy);
	return remove_voters(d, e);
}
