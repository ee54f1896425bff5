#include "core/os/boot_id.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/random.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/crypto/tls.h"
#include "core/os/uuid.h"
#include "core/os/memory_available.h"
#include "store/dq/dq.h"
#include "store/node/node.h"
#include "store/node/node_damage.h"
#include "store/node/node_disk.h"
#include "store/node/node_dqlite.h"
#include "store/node/node_hint.h"
#include "store/node/node_poll.h"
#include "store/node/node_scrub.h"
#include "store/raft/front.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LISTENERS_MAX 8
#define NODE_SQL_CAP  32
#define MEMORY_MS     5000
#define OUTVOTED_MS   2000 /* for the verdict to show it, and the others to take a snapshot */

#define EMBEDDED_TEXT                                                                                                          \
	"%s contains an application's embedded store: `mha-shell cluster init` turns it into a cluster; to discard "           \
	"it, stop mhad and empty that directory"

struct listener {
	void (*cb)(void *arg, const struct node_leader *l);
	void *arg;
};

struct node {
	uv_loop_t *loop;
	struct node_disk disk;
	char local[DQLITE_LOCAL_CAP], sql[NODE_SQL_CAP];
	struct tls *tls;            /* NULL: plaintext, or not initialised or joined */
	struct node_dqlite *dqlite; /* NULL: not initialised or joined */
	struct node_poll *poll;
	struct node_hint *hint;
	struct node_scrub *scrub;
	int64_t outvoted_ms;             /* since when; 0: its copy is not known to be wrong */
	int64_t memory_bytes, memory_ms; /* available, and when that was read */
	bool needs_restart;
	bool is_alone; /* in its application: no port */
	struct node_leader leader;
	struct listener listeners[LISTENERS_MAX];
	unsigned listener_count;
};

/* --- leadership --- */

static void set_leader(struct node *n, uint64_t id, const char *address)
{
	struct node_leader *l = &n->leader;

	if (id == 0)
		address = "";
	if (!n->is_alone)
		front_set_leader(node_dqlite_front(n->dqlite), address);
	if (l->id == id && strcmp(l->address, address) == 0)
		return;
	l->id = id;
	str_copy(l->address, sizeof l->address, address);
	l->is_self = id == n->disk.identity.id;
	l->change_count++;
	if (id == 0)
		log_info("store", "no leader is known");
	else
		log_info("store", "the leader is %llu at %s%s", (unsigned long long)id, l->address,
		         l->is_self ? " (this node)" : "");
	for (unsigned i = 0; i < n->listener_count; i++)
		n->listeners[i].cb(n->listeners[i].arg, l);
}

/* From the first data on this node may not come back empty. */
static void note_membership(struct node *n)
{
	struct err e = ERR_INIT;

	if (n->disk.identity.state != IDENTITY_JOINING || !node_disk_has_data(&n->disk))
		return;
	n->disk.identity.state = IDENTITY_MEMBER;
	if (node_disk_save(&n->disk, &e) != 0) {
		n->disk.identity.state = IDENTITY_JOINING; /* tried again with the next poll */
		log_error("store", "%s", e.text);
	} else {
		node_scrub_add_identity(n->scrub);
	}
}

/* The node has left Raft already. The next start finds no files and copies the store. Without room for the old files it stays
 * as it is, because a start would load them again. An embedded store has no peers, and never gets here. */
static void replace_wrong_copy(struct node *n)
{
	struct err e = ERR_INIT;

	if (n->outvoted_ms == 0)
		n->outvoted_ms = clock_now_ms();
	if (clock_now_ms() - n->outvoted_ms < OUTVOTED_MS || !node_damage_has_room(&n->disk))
		return;
	(void)err_set(&e, ERR_IO, "its data differed from that of the majority");
	(void)node_damage_set_aside(&n->disk, &e);
	log_error("store", "%s", e.text);
	if (save_is_absent(n->disk.data_dir))
		_exit(EXIT_FAILURE);
	n->outvoted_ms = clock_now_ms();
}

/* An intact copy is replaced only by one that is known to be intact. */
static void exchange_facts(struct node *n)
{
	struct raft_status status = node_dqlite_status(n->dqlite);
	enum scrub_verdict own = node_scrub_check_after(n->scrub, status.check_index);

	if (clock_now_ms() - n->memory_ms >= MEMORY_MS) {
		n->memory_bytes = memory_available_bytes() | 1; /* 0 would mean unknown */
		n->memory_ms = clock_now_ms();
	}
	node_dqlite_set_facts(n->dqlite, own == SCRUB_INTACT ? status.check_index : 0, (uint64_t)n->memory_bytes);
	if (status.is_outvoted && (status.is_leader_intact || own == SCRUB_CORRUPT))
		replace_wrong_copy(n);
}

static bool told_cb(void *arg, uint64_t id, const char *address)
{
	struct node *n = arg;

	note_membership(n);
	if (!n->is_alone)
		exchange_facts(n);
	if (id == 0)
		id = node_hint_poll(n->hint, false, &address);
	set_leader(n, id, address);
	return id != 0;
}

/* A stall of Raft's thread is not an election, so the peers say who leads. If none does, another leader may be granting this
 * node's advisory locks, unless no election is possible. */
static void waiting_cb(void *arg, bool is_overdue)
{
	struct node *n = arg;
	const char *address = "";
	uint64_t id;

	if (n->is_alone || node_dqlite_status(n->dqlite).is_sole_voter)
		return;
	id = node_hint_poll(n->hint, true, &address);
	if (is_overdue && !node_dqlite_is_busy(n->dqlite))
		set_leader(n, id, address);
}

/* --- start and stop --- */

static int open_tls(struct node *n, struct err *e)
{
	int rc;

	if (n->tls != NULL || tls_is_off(n->disk.config))
		return 0;
	rc = tls_open(n->disk.config, &n->tls, e);
	if (rc == ERR_NOTFOUND && e != NULL)
		e->code = ERR_INVAL; /* whoever asks for the raft port must have one */
	return rc == ERR_NOTFOUND ? ERR_INVAL : rc;
}

static int start_dqlite(struct node *n, struct err *e)
{
	const struct identity *id = &n->disk.identity;
	struct node_dqlite_params p = {.id = id->id,
	                               .address = id->address,
	                               .dir = n->disk.data_dir,
	                               .marks_path = n->disk.marks_path,
	                               .has_had_log = id->state == IDENTITY_MEMBER,
	                               .has_peers = id->state == IDENTITY_JOINING || node_disk_has_peers(&n->disk),
	                               .local = n->local,
	                               .sql = n->sql,
	                               .config = n->disk.config,
	                               .is_small = n->is_alone};
	struct node_poll_params poll = {.local = n->local, .told = told_cb, .waiting = waiting_cb, .arg = n};
	int rc = identity_latency_ms(id->profile, &p.latency_ms, e);

	if (rc == 0 && !n->is_alone)
		rc = open_tls(n, e);
	if (rc == 0 && !n->is_alone)
		rc = boot_id_get(n->disk.config->run_dir, &p.boot_id, e);
	if (rc != 0)
		return rc;
	poll.latency_ms = p.latency_ms;
	n->poll = node_poll_new(n->loop, &poll);
	p.tls = n->tls;
	p.on_election = node_poll_news;
	p.arg = n->poll;
	rc = n->is_alone ? node_dqlite_start_private(&p, &n->dqlite, e) : node_dqlite_start(&p, &n->dqlite, e);
	if (rc != 0) {
		node_poll_close(n->poll);
		n->poll = NULL;
		return rc == NODE_DQLITE_DAMAGED ? node_damage_set_aside(&n->disk, e) : rc;
	}
	n->hint = node_hint_new(n->loop, n->disk.config, n);
	log_info("store", "node %llu of cluster \"%s\" at %s, profile %s", (unsigned long long)id->id, id->cluster, id->address,
	         id->profile);
	n->scrub = node_scrub_start(node_dqlite_node(n->dqlite), &n->disk);
	if (id->state != IDENTITY_JOINING)
		node_scrub_add_identity(n->scrub);
	return 0;
}

static int create_alone(struct node_disk *d, node_fill_fn fill, void *arg, struct err *e)
{
	struct identity *id = &d->identity;
	char dir[PATH_MAX];
	int rc = save_sync_parent(d->dir, e);

	id->state = IDENTITY_INITIALISING;
	id->cluster[0] = '\0';
	str_copy(id->profile, sizeof id->profile, d->config->profile);
	uuid_make(id->cluster_uuid);
	if (rc == 0)
		rc = node_disk_save(d, e);
	if (rc != 0)
		return rc;
	rc = node_disk_bootstrap_beside(d, dir, e);
	if (rc == 0 && fill != NULL)
		rc = fill(arg, id, dir, e);
	if (rc != 0) {
		node_disk_drop_copy(dir);
		return rc;
	}
	rc = node_disk_adopt(d, e);
	id->state = IDENTITY_EMBEDDED;
	return rc == 0 ? node_disk_save(d, e) : rc;
}

int node_create_alone(const struct config *c, node_fill_fn fill, void *arg, struct err *e)
{
	struct node_disk d = {.is_for_restore = true};
	int rc = node_disk_open(&d, c, e);

	if (rc == 0 && d.identity.state != IDENTITY_FRESH)
		rc = err_set(e, ERR_INVAL, "%s already contains a store: move %s away, or choose another directory",
		             c->state_dir, d.dir);
	if (rc == 0)
		rc = create_alone(&d, fill, arg, e);
	if (rc == 0)
		node_disk_unmark_restore(&d);
	node_disk_close(&d);
	return rc;
}

/* A store for this application alone: what is there, or a new one. */
static int settle_alone(struct node *n, struct err *e)
{
	const struct identity *id = &n->disk.identity;

	if (id->state == IDENTITY_JOINING || (id->state == IDENTITY_MEMBER && node_disk_has_peers(&n->disk)))
		return err_set(e, ERR_INVAL,
		               "%s belongs to a member of cluster \"%s\", which has other nodes: access it through mhad",
		               n->disk.dir, id->cluster);
	if (id->state != IDENTITY_FRESH)
		return 0;
	if (node_disk_check_no_restore(&n->disk, e) != 0)
		return ERR_REFUSED;
	return create_alone(&n->disk, NULL, NULL, e);
}

/* Abstract socket names are shared by the whole host, and a copy of an embedded store has the ID of its original. */
static void name_sockets(struct node *n)
{
	uint64_t number = n->disk.identity.id;

	if (n->is_alone)
		random_fill(&number, sizeof number);
	node_dqlite_local_address(number, n->local);
	snprintf(n->sql, sizeof n->sql, "@mha-sql-%016" PRIx64, number);
}

static int start_node(struct node *n, uv_loop_t *loop, const struct config *c, struct node **ret, struct err *e)
{
	int rc;

	n->loop = loop;
	rc = node_disk_open(&n->disk, c, e);
	if (n->is_alone && (rc == ERR_INVAL || rc == ERR_REFUSED) && n->disk.identity.id == 0 && node_disk_has_data(&n->disk))
		(void)err_wrap(e, "the store is damaged; mha_repair() or `mhad repair --directory` can keep its rows");
	if (rc == 0 && n->is_alone)
		rc = settle_alone(n, e);
	if (rc == 0) {
		name_sockets(n);
		if (node_is_member(n))
			rc = start_dqlite(n, e);
		else
			log_info("store", "node %llu is not initialized: waiting for CALL mha_init or CALL mha_join",
			         (unsigned long long)node_id(n));
	}
	if (rc != 0) {
		node_stop(n);
		return rc;
	}
	*ret = n;
	return 0;
}

int node_start(uv_loop_t *loop, const struct config *c, struct node **ret, struct err *e)
{
	return start_node(mem_alloc(sizeof(struct node)), loop, c, ret, e);
}

int node_start_alone(uv_loop_t *loop, const struct config *c, struct node **ret, struct err *e)
{
	struct node *n = mem_alloc(sizeof *n);

	n->is_alone = true;
	return start_node(n, loop, c, ret, e);
}

void node_stop(struct node *n)
{
	if (n == NULL)
		return;
	if (n->scrub != NULL)
		node_scrub_stop(n->scrub, n->is_alone || !node_disk_has_peers(&n->disk));
	node_dqlite_stop(n->dqlite); /* its threads tell the others news until now */
	node_poll_close(n->poll);
	node_hint_close(n->hint);
	tls_free(n->tls);
	node_disk_close(&n->disk);
	free(n);
}

/* --- becoming a member --- */

static int set_cluster(struct node *n, const char *uuid, const char *profile, enum identity_state state, struct err *e)
{
	struct identity *id = &n->disk.identity, before = *id;
	int rc;

	id->state = state;
	str_copy(id->cluster, sizeof id->cluster, n->disk.config->cluster);
	str_copy(id->cluster_uuid, sizeof id->cluster_uuid, uuid);
	str_copy(id->profile, sizeof id->profile, profile);
	rc = node_disk_save(&n->disk, e);
	if (rc != 0)
		*id = before;
	return rc;
}

/* Nothing has been acknowledged under the new cluster: the node may as well be fresh again. */
static void forget_cluster(struct node *n)
{
	struct identity *id = &n->disk.identity;
	struct err e = ERR_INIT;

	id->state = IDENTITY_FRESH;
	id->cluster[0] = id->cluster_uuid[0] = id->profile[0] = '\0';
	if (node_disk_save(&n->disk, &e) != 0)
		log_warn("store", "%s", e.text); /* the next start settles it */
}

static int check_cluster(const struct node *n, const char *cluster, struct err *e)
{
	if (strcmp(cluster, n->disk.config->cluster) == 0)
		return 0;
	return err_set(e, ERR_REFUSED, "node.yaml names the cluster \"%s\", not \"%s\"", n->disk.config->cluster, cluster);
}

static int check_arguments(const char *uuid, const char *profile, struct err *e)
{
	unsigned latency_ms;
	int rc = identity_check_uuid(uuid, e);

	if (rc == 0)
		rc = identity_latency_ms(profile, &latency_ms, e);
	return rc;
}

/* What an application kept for itself becomes the data of a cluster. A crash in between leaves it the application's. */
static int take_in(struct node *n, const char *cluster, const char *uuid, const char *profile, struct err *e)
{
	struct identity *id = &n->disk.identity;
	struct node_dqlite_params p = {.id = id->id, .address = id->address, .dir = n->disk.data_dir};
	int rc = check_arguments(uuid, profile, e);

	if (rc == 0)
		rc = check_cluster(n, cluster, e);
	if (rc == 0)
		rc = open_tls(n, e); /* before anything is written */
	if (rc == 0)
		rc = node_dqlite_take_over(&p, e);
	if (rc == 0)
		rc = set_cluster(n, uuid, profile, IDENTITY_MEMBER, e);
	if (rc != 0)
		return rc;
	rc = start_dqlite(n, e);
	n->needs_restart = rc != 0;
	return rc;
}

int node_init_begin(struct node *n, const char *cluster, const char *uuid, const char *profile, bool is_restore, char *ret_dir,
                    struct err *e)
{
	const struct identity *id = &n->disk.identity;
	int rc = check_arguments(uuid, profile, e);

	if (rc != 0)
		return rc;
	if (node_is_member(n))
		return err_set(e, ERR_REFUSED, "node \"%s\" already belongs to cluster \"%s\" (%s)", id->name, id->cluster,
		               id->cluster_uuid);
	if (id->state == IDENTITY_INITIALISING)
		return err_set(e, ERR_REFUSED, "node \"%s\" is already being initialized: wait for that to finish", id->name);
	if (id->state == IDENTITY_EMBEDDED)
		return err_set(e, ERR_REFUSED, EMBEDDED_TEXT, n->disk.dir);
	rc = check_cluster(n, cluster, e);
	if (rc == 0)
		rc = open_tls(n, e); /* before anything is written */
	if (rc == 0)
		rc = is_restore ? node_disk_mark_restore(&n->disk, e) : node_disk_check_no_restore(&n->disk, e);
	if (rc != 0)
		return rc;
	rc = set_cluster(n, uuid, profile, IDENTITY_INITIALISING, e);
	if (rc == 0)
		rc = node_disk_bootstrap_beside(&n->disk, ret_dir, e);
	if (rc != 0)
		forget_cluster(n);
	return rc;
}

int node_init_end(struct node *n, bool is_ok, struct err *e)
{
	char uuid[sizeof n->disk.identity.cluster_uuid], profile[sizeof n->disk.identity.profile];
	int rc;

	if (!is_ok) {
		forget_cluster(n);
		return 0;
	}
	str_copy(uuid, sizeof uuid, n->disk.identity.cluster_uuid);
	str_copy(profile, sizeof profile, n->disk.identity.profile);
	rc = node_disk_adopt(&n->disk, e);
	if (rc == 0)
		rc = set_cluster(n, uuid, profile, IDENTITY_MEMBER, e);
	if (rc == 0)
		rc = start_dqlite(n, e);
	n->needs_restart = rc != 0;
	return rc;
}

void node_end_restore(struct node *n)
{
	node_disk_unmark_restore(&n->disk);
}

bool node_is_embedded(const struct node *n)
{
	return n->disk.identity.state == IDENTITY_EMBEDDED;
}

bool node_needs_restart(const struct node *n)
{
	return n->needs_restart;
}

int node_init(struct node *n, const char *cluster, const char *uuid, const char *profile, struct err *e)
{
	char dir[PATH_MAX];
	int rc;

	if (node_is_embedded(n))
		return take_in(n, cluster, uuid, profile, e);
	rc = node_init_begin(n, cluster, uuid, profile, false, dir, e);

	return rc == 0 ? node_init_end(n, true, e) : rc;
}

int node_join(struct node *n, const char *uuid, const char *profile, struct err *e)
{
	const struct identity *id = &n->disk.identity;
	int rc = check_arguments(uuid, profile, e);

	if (rc != 0)
		return rc;
	if (node_is_member(n) && strcmp(id->cluster_uuid, uuid) != 0)
		return err_set(e, ERR_REFUSED,
		               "node \"%s\" belongs to cluster %s, not to %s: to move it, remove it there, stop it and empty "
		               "%s",
		               id->name, id->cluster_uuid, uuid, n->disk.dir);
	if (node_is_member(n))
		return 0;
	if (id->state == IDENTITY_EMBEDDED)
		return err_set(e, ERR_REFUSED, EMBEDDED_TEXT, n->disk.dir);
	rc = open_tls(n, e); /* before anything is written */
	if (rc != 0)
		return rc;
	rc = set_cluster(n, uuid, profile, IDENTITY_JOINING, e);
	if (rc == 0)
		rc = start_dqlite(n, e);
	if (rc != 0)
		forget_cluster(n);
	return rc;
}

/* --- the other nodes --- */

void node_nodes_changed(struct node *n)
{
	if (n->dqlite != NULL && !n->is_alone)
		front_set_nodes(node_dqlite_front(n->dqlite), n->disk.config);
}

int node_connect(struct node *n, const char *address, const char *preface, int *ret_fd, struct err *e)
{
	int rc = n->dqlite == NULL || n->is_alone ? ENOTCONN
	                                          : front_connect(node_dqlite_front(n->dqlite), address, preface, ret_fd);

	return rc == 0 ? 0 : err_set(e, ERR_UNREACHABLE, "could not connect to %s: %s", address, strerror(rc));
}

/* --- what others ask --- */

bool node_is_member(const struct node *n)
{
	enum identity_state state = n->disk.identity.state;

	return state == IDENTITY_MEMBER || state == IDENTITY_JOINING || (state == IDENTITY_EMBEDDED && n->is_alone);
}

struct dqlite_node *node_engine(const struct node *n)
{
	return n->dqlite != NULL ? node_dqlite_node(n->dqlite) : NULL;
}

uint64_t node_id(const struct node *n)
{
	return n->disk.identity.id;
}

const char *node_raft_address(const struct node *n)
{
	return n->disk.identity.address;
}

const char *node_local_address(const struct node *n)
{
	return n->local;
}

const char *node_sql_address(const struct node *n)
{
	return n->sql;
}

const char *node_cluster_uuid(const struct node *n)
{
	return n->disk.identity.cluster_uuid;
}

const char *node_profile(const struct node *n)
{
	return n->disk.identity.profile;
}

const char *node_name(const struct node *n)
{
	return n->disk.identity.name;
}

struct raft_status node_status(const struct node *n)
{
	struct raft_status status = node_dqlite_status(n->dqlite);

	if (status.is_outvoted && n->outvoted_ms != 0 && !node_damage_has_room(&n->disk))
		str_copy(status.detail, sizeof status.detail,
		         "its store's data differs from that of the majority again: check the disk and the memory, then delete "
		         "raft.damaged.* under state_dir to continue");
	node_scrub_report(n->scrub, &status);
	/* The process goes on, because its memory may hold the last copy. A node that votes has stored its term. */
	if ((status.is_voting || strcmp(status.state, "disk_error") == 0) && node_damage_is_deleted(&n->disk))
		return raft_status_deleted();
	return status;
}

bool node_is_copy_older(const struct node *n)
{
	return node_dqlite_status(n->dqlite).is_copy_older;
}

int node_record_applied(const struct node *n, struct err *e)
{
	return node_dqlite_record_applied(n->dqlite, e);
}

char *node_take_stale_table(struct node *n)
{
	return node_scrub_take_stale_table(n->scrub);
}

bool node_is_busy(const struct node *n)
{
	return node_dqlite_is_busy(n->dqlite);
}

int64_t node_room_bytes(const struct node *n)
{
	return node_dqlite_room_bytes(n->dqlite);
}

const struct node_leader *node_leader(const struct node *n)
{
	return &n->leader;
}

void node_on_leader_change(struct node *n, void (*cb)(void *arg, const struct node_leader *l), void *arg)
{
	if (n->listener_count == LISTENERS_MAX)
		abort(); /* a bug: the listeners are few and known */
	n->listeners[n->listener_count++] = (struct listener){cb, arg};
}

void node_forget_leader_change(struct node *n, const void *arg)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < n->listener_count; i++)
		if (n->listeners[i].arg != arg)
			n->listeners[kept++] = n->listeners[i];
	n->listener_count = kept;
}
