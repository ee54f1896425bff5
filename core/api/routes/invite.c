/* POST /v1/nodes: an invitation. The answer holds the only copy of the secret: the store keeps its hash. */
#include "core/api/routes/handlers.h"

#include "core/base/clock.h"
#include "core/base/random.h"
#include "core/base/try.h"
#include "core/crypto/join_secret.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/records/txn.h"
#include "core/trust/replacement.h"
#include "core/trust/trust.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TTL_DEFAULT_S 3600
#define TTL_MAX_S     (7 * 86400)
#define RENAME_HINT                                                                                                            \
	"to replace a lost host, remove it first (`mha-shell node remove NAME`); nodes cannot be renamed: remove the old "     \
	"name and add the new one"

struct invite_job {
	struct http_request *http;
	struct token token;
	int64_t expires_ms;
	char hash[65];
	bool is_derived; /* from a shared secret, by the caller */
	bool is_renewal; /* for `mhad renew` on a member */
};

static void free_job(struct invite_job *j)
{
	explicit_bzero(j, sizeof *j);
	free(j);
}

static void invited(void *arg, const struct err *e, const char *result)
{
	struct invite_job *j = arg;
	char when[32];

	(void)result;
	if (e->code == ERR_REFUSED && !j->is_renewal) {
		api_errorf(j->http, ERR_EXISTS, RENAME_HINT, "node \"%s\" is already a member of the cluster", j->token.node);
	} else if (e->code != ERR_OK) {
		api_error(j->http, e->code, e->text, NULL);
	} else {
		AUTO(mem_free_secret_local) char *text = j->is_derived ? mem_strdup("") : token_format(&j->token);

		api_json(j->http, 200,
		         json_pack("{s:s,s:s,s:s,s:s}", "node", j->token.node, "role", node_role_names[j->token.role], "token",
		                   text, "expires_at", clock_format_wall(j->expires_ms, when)));
	}
	free_job(j);
}

/* The peer ports of everybody who is online, this node first: it is the controller. */
static void list_addresses(struct token *t)
{
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count && t->address_count < TOKEN_ADDRESSES_MAX; i++) {
		unsigned node = i == 0 ? (unsigned)this_node->self : i <= (unsigned)this_node->self ? i - 1 : i;
		const struct config_node *n = &this_node->config->nodes[node];
		bool is_v6 = strchr(n->address, ':') != NULL;

		if (n->is_removed || ((int)node != this_node->self && !ctl_is_online(leader_view(), (int)node, now)))
			continue;
		snprintf(t->addresses[t->address_count++], sizeof t->addresses[0], "%s%s%s:%u", is_v6 ? "[" : "", n->address,
		         is_v6 ? "]" : "", n->peer_port);
	}
}

static int fill_token(struct token *t, struct err *e)
{
	struct pki_info ca;
	int rc;

	str_copy(t->cluster, sizeof t->cluster, this_node->config->cluster);
	str_copy(t->uuid, sizeof t->uuid, this_node->member.uuid);
	t->mode = this_node->config->tls.mode;
	list_addresses(t);
	if (!trust_is_managed())
		return ERR_OK;
	rc = pki_describe(trust_first_ca(), &ca, e);
	if (rc == ERR_OK)
		str_copy(t->ca, sizeof t->ca, ca.fingerprint);
	return rc;
}

/* Earlier invitations of the same name end with this one. */
static void record(struct invite_job *j)
{
	char event[160], when[32];
	struct buf sql = {0};

	txn_begin(&sql);
	if (j->is_derived) /* the same token would admit a removed node again */
		txn_require(&sql, "NOT EXISTS (SELECT 1 FROM roster WHERE name = ?)", j->token.node);
	if (!j->is_renewal)
		txn_require(&sql,
		            "NOT EXISTS (SELECT 1 FROM roster WHERE name = ? AND removed_at = 0) AND NOT EXISTS (SELECT 1 FROM "
		            "node WHERE name = ?)",
		            j->token.node, j->token.node);
	sql_add(&sql, "DELETE FROM secret_join WHERE (node = ? AND node != '') OR expires_at < ?;", j->token.node,
	        clock_wall_ms());
	sql_add(&sql, "INSERT INTO secret_join (id, node, role, secret_hash, expires_at) VALUES (?, ?, ?, ?, ?);", j->token.id,
	        j->token.node, node_role_names[j->token.role], j->hash, j->expires_ms);
	snprintf(event, sizeof event, "created a %s token for %s%s (%s), valid until %s", j->is_renewal ? "renewal" : "join",
	         j->token.node[0] != '\0' ? "node " : "a new node", j->token.node, node_role_names[j->token.role],
	         clock_format_wall(j->expires_ms, when));
	txn_submit(&sql, "", event, NULL, invited, j);
}

/* A derived token does not expire, because the clock of a new host may be set at any moment. */
static int choose_secret(struct invite_job *j, const json_t *body, struct err *e)
{
	const char *proof = object_text(body, "proof"), *hash = object_text(body, "hash");

	j->is_renewal = json_is_true(json_object_get(body, "renew"));
	j->is_derived = json_object_get(body, "proof") != NULL && !j->is_renewal;
	if (!j->is_derived) {
		random_hex(j->is_renewal ? TOKEN_RENEWAL_ID_LEN / 2 : 8, j->token.id);
		random_hex(32, j->token.secret);
		token_hash(j->token.secret, j->token.node[0] != '\0', j->hash);
		return ERR_OK;
	}
	if (j->token.node[0] == '\0' || strlen(proof) != JOIN_SECRET_ID_LEN || strlen(hash) != sizeof j->hash - 1)
		return err_set(e, ERR_INVAL, "a derived join token needs a name, a proof of 32 digits and a hash of 64");
	str_copy(j->token.id, sizeof j->token.id, proof);
	str_copy(j->hash, sizeof j->hash, hash);
	j->expires_ms = JOIN_SECRET_NEVER_MS;
	return ERR_OK;
}

static int read_body(struct invite_job *j, const json_t *body, struct err *e)
{
	const json_t *ttl = json_object_get(body, "ttl_s");
	int64_t ttl_s = json_is_integer(ttl) ? json_integer_value(ttl) : TTL_DEFAULT_S;
	const char *name = object_text(body, "name"), *role = object_text(body, "role");

	if (role[0] == '\0')
		role = node_role_names[NODE_DATA];
	if (json_object_get(body, "name") != NULL && !str_is_name(name))
		return err_set(e, ERR_INVAL, "invalid name \"%.40s\": " NAME_RULE, name);
	if (choice_find(node_role_names, role) < 0)
		return err_set(e, ERR_INVAL, "role must be data or arbiter, not \"%.20s\"", role);
	if ((ttl != NULL && !json_is_integer(ttl)) || ttl_s < 1 || ttl_s > TTL_MAX_S)
		return err_set(e, ERR_INVAL, "ttl_s must be between 1 and %d seconds", TTL_MAX_S);
	str_copy(j->token.node, sizeof j->token.node, name);
	j->token.role = node_role_of(role);
	j->expires_ms = clock_wall_ms() + ttl_s * 1000;
	return choose_secret(j, body, e);
}

static int choose_member(struct invite_job *j, const struct config_node *n, struct err *e)
{
	if (!trust_is_managed())
		return err_set(e, ERR_REFUSED, "this cluster does not issue certificates");
	if (n == NULL || n->is_removed)
		return err_set(e, ERR_NOTFOUND, "node \"%s\" is not a member of the cluster", j->token.node);
	if (ctl_is_online(leader_view(), codec_node(this_node->config, n->name), clock_now_ms()))
		return err_set(e, ERR_REFUSED, "node %s is online: `mha-shell cert rotate %s` renews its certificate", n->name, n->name);
	j->token.role = n->role;
	return ERR_OK;
}

static int prepare(struct invite_job *j, const json_t *body, struct err *e)
{
	TRY(read_body(j, body, e));

	const struct config_node *n = config_find_node(this_node->config, j->token.node);

	if (j->is_renewal)
		TRY(choose_member(j, n, e));
	else if (n != NULL && !n->is_removed)
		return err_set(e, ERR_EXISTS, "node \"%s\" is already a member of the cluster, at %s", n->name, n->address);
	/* A token that names the old CA could be intercepted with its key. */
	TRY(replacement_require(REPLACEMENT_OVERLAP, e));
	return fill_token(&j->token, e);
}

void api_invite(struct http_request *r, const json_t *body)
{
	struct invite_job *j = mem_alloc(sizeof *j);
	struct err e = ERR_INIT;
	int rc = prepare(j, body, &e);

	j->http = r;
	if (rc == ERR_OK) {
		record(j);
		return;
	}
	api_error(r, rc, e.text, rc == ERR_EXISTS ? RENAME_HINT : NULL);
	free_job(j);
}
