/* Who the nodes are. The roster in the store is the truth; the controller reads it, every node keeps it on disk and passes it
 * on: to a peer as the first frame of a link, to all peers when it has changed. So no frame ever names a node that its receiver
 * has not been told of. With it goes the list of revoked certificates. */
#include "core/host/nodes.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/roster.h"
#include "core/host/helpers.h"
#include "core/host/member.h"
#include "core/host/revoked.h"
#include "core/ipc/vip_msg.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/records.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define STATEMENT_MS 3000
#define FAREWELL_MS  500
#define NO_LEADER_MS 5000

static struct roster taken; /* last; number 0: none yet */
static bool is_unsaved;
static struct revoked revoked;
static unsigned saves_sent, saves_loaded; /* revoked.saves when the store was last notified, and what it has confirmed */
static int64_t relink_ms;                 /* when the links are brought in line with the roster; 0: they are */

/* --- what the other programs of this host make of it --- */

static void fill_peers(struct dbd_msg *d, struct vip_msg *v)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count && d->peer_count < DBD_MAX_PEERS; i++) {
		const struct config_node *n = &this_node->config->nodes[i];

		if (n->is_removed || n->role == NODE_ARBITER)
			continue;
		str_copy(d->peers[d->peer_count++], sizeof d->peers[0], n->address);
		dbd_msg_add_name(d->sync_members, sizeof d->sync_members, n->name);
		vip_addr_fill(&v->addrs[v->addr_count++], n->address);
	}
}

static void make_peers(struct dbd_msg *d, struct vip_msg *v)
{
	memset(d, 0, sizeof *d);
	memset(v, 0, sizeof *v);
	d->version = DBD_MSG_VERSION;
	d->type = DBD_PEERS;
	v->version = VIP_MSG_VERSION;
	v->type = VIP_PEERS;
	d->seq = v->seq = helpers_next_seq();
	fill_peers(d, v);
}

void nodes_tell_dbd(int index)
{
	struct dbd_msg d;
	struct vip_msg v;

	make_peers(&d, &v);
	(void)child_sock_send(helpers_dbd(index)->sock, &d); /* a guard that is away is told when it is back */
}

void nodes_tell_vipd(void)
{
	struct dbd_msg d;
	struct vip_msg v;

	make_peers(&d, &v);
	(void)child_sock_send(helpers_vipd(), &v);
}

static void store_told_cb(void *arg, const struct store_answer *got)
{
	if (got->outcome == STORE_DONE)
		saves_loaded = (unsigned)(uintptr_t)arg;
}

void nodes_tell_store(void)
{
	saves_sent = revoked.saves;
	if (taken.number > 0)
		records_query("CALL mha_roster()", STATEMENT_MS, store_told_cb, (void *)(uintptr_t)saves_sent);
}

bool nodes_store_has_revocations(void)
{
	return !revoked.is_unsaved && saves_loaded == revoked.saves;
}

static void tell_host(void)
{
	unsigned i;

	for (i = 0; i < this_node->config->instances_count; i++)
		if (child_sock_is_up(helpers_dbd(i)->sock))
			nodes_tell_dbd((int)i);
	if (helpers_vipd() != NULL && child_sock_is_up(helpers_vipd()))
		nodes_tell_vipd();
	nodes_tell_store();
}

/* Who has only been invited has no part in the Raft group. Without a roster (none was ever made) everybody who is listed
 * counts. */
bool nodes_is_member(const char *name)
{
	unsigned i;

	for (i = 0; i < taken.count; i++)
		if (strcmp(taken.nodes[i].name, name) == 0)
			return taken.nodes[i].raft_id[0] != '\0' && !taken.nodes[i].is_removed;
	return taken.count == 0;
}

const char *nodes_history(void)
{
	return taken.readdressed;
}

void nodes_fill_agent(struct agent_node *nodes)
{
	unsigned i;

	memset(nodes, 0, MAX_NODES * sizeof *nodes);
	for (i = 0; i < this_node->config->nodes_count; i++) {
		str_copy(nodes[i].name, sizeof nodes[i].name, node_name(i));
		str_copy(nodes[i].host, sizeof nodes[i].host, this_node->config->nodes[i].address);
		nodes[i].is_arbiter = this_node->config->nodes[i].role == NODE_ARBITER;
		nodes[i].is_outside = !nodes_is_member(node_name(i));
	}
}

/* --- the frame --- */

static char *make_frame(void)
{
	AUTO(free_local) char *roster = roster_format(&taken);
	struct buf b = {0};

	buf_printf(&b, "{\"t\":\"roster\",\"roster\":%s,\"revoked\":%s}", roster, revoked.list != NULL ? revoked.list : "[]");
	return b.data;
}

void nodes_link_up(const char *peer)
{
	if (taken.number == 0)
		return;
	AUTO(free_local) char *frame = make_frame();

	(void)link_send(this_node->hub, peer, frame, strlen(frame));
}

static void tell_peers(void)
{
	unsigned i;

	for (i = 0; this_node->hub != NULL && i < this_node->config->nodes_count; i++)
		if (link_is_up(this_node->hub, node_name(i)))
			nodes_link_up(node_name(i));
}

/* --- taking one over --- */

static void log_changes(const struct roster *r)
{
	unsigned i;

	for (i = 0; i < r->count; i++) {
		const struct config_node *n = config_find_node(this_node->config, r->nodes[i].name);

		if (n == NULL && !r->nodes[i].is_removed)
			log_info("membership", "node %s at %s is a member of the cluster", r->nodes[i].name,
			         r->nodes[i].address);
		else if (n != NULL && !n->is_removed && r->nodes[i].is_removed)
			log_info("membership", "node %s was removed from the cluster", n->name);
		else if (n != NULL && strcmp(n->address, r->nodes[i].address) != 0 &&
		         strcmp(n->name, this_node->config->node) != 0)
			log_info("membership", "node %s moved to %s", n->name, r->nodes[i].address);
	}
}

static void leave_if_removed(void)
{
	if (this_node->self < 0 || !this_node->config->nodes[this_node->self].is_removed || this_node->is_stopping)
		return;
	log_error("membership",
	          "this node was removed from cluster \"%s\" and is stopping; to rejoin, empty %s and use a new join token",
	          this_node->config->cluster, this_node->config->state_dir);
	node_stop(EXIT_CONFIG);
}

static void save_roster(void)
{
	struct err e = ERR_INIT;
	bool was_unsaved = is_unsaved;

	is_unsaved = taken.number > 0 && roster_save(this_node->config, &taken, &e) != ERR_OK;
	if (is_unsaved && !was_unsaved)
		log_error("membership", "could not save the member list: %s -> retrying", e.text);
	if (was_unsaved && !is_unsaved)
		nodes_tell_store(); /* it reads the file */
}

static void apply(const struct roster *r)
{
	struct agent_node nodes[MAX_NODES];
	struct err e = ERR_INIT;
	bool has_other_history = strcmp(taken.readdressed, r->readdressed) != 0;

	log_changes(r);
	/* A removed name may return in this roster. Its last heartbeat has the store ID of the previous host. */
	for (int i = 0; i < (int)this_node->config->nodes_count; i++)
		if (this_node->config->nodes[i].is_removed)
			heartbeats_forget(i);
	if (roster_merge(r, this_node->config, &e) != ERR_OK) {
		log_error("membership", "%s", e.text);
		return;
	}
	taken = *r;
	if (has_other_history && this_node->member.is_member)
		member_set_hello();
	save_roster();
	nodes_fill_agent(nodes);
	if (host_agent() != NULL)
		agent_set_nodes(host_agent(), nodes, (int)this_node->config->nodes_count);
}

void nodes_note_own_removal(void)
{
	for (unsigned i = 0; i < taken.count; i++)
		if (strcmp(taken.nodes[i].name, this_node->config->node) == 0)
			taken.nodes[i].is_removed = true;
	apply(&taken);
	leave_if_removed();
}

static bool is_removed_linked(void)
{
	unsigned i;

	for (i = 0; this_node->hub != NULL && i < this_node->config->nodes_count; i++)
		if (this_node->config->nodes[i].is_removed && link_is_up(this_node->hub, node_name(i)))
			return true;
	return false;
}

static void update_links(void)
{
	AUTO(free_local) char *unsaved = NULL;

	if (relink_ms == 0 || clock_now_ms() < relink_ms || this_node->hub == NULL)
		return;
	relink_ms = 0;
	link_peers_changed(this_node->hub);
	if (revoked.is_unsaved)
		unsaved = revoked_lines(&revoked);
	link_revocations_changed(this_node->hub, unsaved);
}

static void take(const struct roster *r, const json_t *serials)
{
	bool is_newer = r->number > taken.number;
	bool is_revoked_new = revoked_take(&revoked, serials);

	if (is_newer)
		apply(r);
	if (!is_newer && !is_revoked_new)
		return;
	tell_peers();
	/* A node that was removed shall get to read that before its link goes. */
	relink_ms = clock_now_ms() + (is_removed_linked() ? FAREWELL_MS : 0);
	update_links();
	tell_host();
	leave_if_removed();
}

static void local_list_cb(void *arg, const struct store_answer *got)
{
	json_auto_t *all = records_value(got);
	const json_t *roster = json_object_get(all, "roster");

	(void)arg;
	/* After `mhad readdress`, the store has the old addresses until there is a leader. */
	if ((uint64_t)object_number(roster, "number") > taken.number && strcmp(object_text(roster, "uuid"), taken.uuid) == 0 &&
	    strcmp(object_text(roster, "readdressed"), taken.readdressed) == 0)
		nodes_read(all);
}

/* If every running peer has joined while this node was off, no link brings the member list, but Raft does. */
static void look_for_new_members(void)
{
	static int64_t since_ms;
	int64_t now_ms = clock_now_ms();

	if (since_ms == 0 || !this_node->member.is_member || node_has_generation() || heartbeats_controller() != NODE_NONE)
		since_ms = now_ms;
	if (now_ms - since_ms < NO_LEADER_MS)
		return;
	since_ms = now_ms;
	records_look_local("SELECT json_object(" NODES_SQL ")", local_list_cb, NULL);
}

void nodes_tick(void)
{
	if (is_unsaved)
		save_roster();
	if (revoked.is_unsaved)
		revoked_save(&revoked);
	if (!revoked.is_unsaved && saves_sent != revoked.saves)
		nodes_tell_store();
	update_links();
	look_for_new_members();
}

void nodes_revoke_before(const char *mark)
{
	json_auto_t *list = json_pack("[s]", mark);

	if (revoked_take(&revoked, list))
		tell_peers();
}

unsigned nodes_revocations(void)
{
	return revoked.saves;
}

void nodes_frame(int node, const char *, const json_t *o)
{
	AUTO(free_local) char *text = json_dumps(json_object_get(o, "roster"), JSON_COMPACT);
	AUTO(free_local) struct roster *r = mem_alloc(sizeof *r);
	struct err e = ERR_INIT;

	if (roster_parse(text != NULL ? text : "", r, &e) != ERR_OK)
		log_warn("peer", "ignored the member list from %s: %s", node_name(node), e.text);
	else if (this_node->member.is_member && strcmp(r->uuid, this_node->member.uuid) != 0)
		log_warn("peer", "ignored the member list from %s: it belongs to another cluster", node_name(node));
	else if (r->number >= taken.number) /* an old one says nothing about what is revoked now either */
		take(r, json_object_get(o, "revoked"));
}

void nodes_forget_others(void)
{
	if (strcmp(taken.uuid, this_node->member.uuid) != 0)
		taken = (struct roster){0}; /* or ours would have to have a higher number to be taken */
}

/* --- the controller's side --- */

void nodes_add_row(struct buf *b, const char *insert, const struct config_node *n)
{
	sql_add(b, insert, n->name, n->address, n->peer_port, n->raft_port, n->sql_port, node_role_names[n->role],
	        n->failure_domain);
}

void nodes_read(const json_t *all)
{
	AUTO(free_local) char *text = json_dumps(json_object_get(all, "roster"), JSON_COMPACT);
	AUTO(free_local) struct roster *r = mem_alloc(sizeof *r);
	struct err e = ERR_INIT;

	if (text == NULL || roster_parse(text, r, &e) != ERR_OK) {
		if (json_is_object(json_object_get(all, "roster")))
			log_error("membership", "invalid member list in the store: %s", e.text);
	} else {
		take(r, json_object_get(all, "revoked"));
	}
}

static void refreshed(void *arg, const struct store_answer *got)
{
	(void)arg;
	json_auto_t *all = records_value(got);

	if (all != NULL)
		nodes_read(all);
	else
		log_warn("membership", "could not read the member list: %s %s", got->sqlstate, got->message);
}

void roster_refresh(void)
{
	records_query("SELECT json_object(" NODES_SQL ")", STATEMENT_MS, refreshed, NULL);
}

void nodes_look(void)
{
	if (this_node->member.is_member || taken.number > 0)
		return;
	AUTO(free_local) struct roster *r = mem_alloc(sizeof *r);

	if (roster_load(this_node->config, r, NULL) == ERR_OK)
		take(r, NULL);
}

void nodes_start(void)
{
	struct err e = ERR_INIT;

	if (roster_load(this_node->config, &taken, &e) != ERR_OK && e.code != ERR_NOTFOUND)
		log_error("membership", "%s", e.text);
	revoked_load(&revoked);
}
