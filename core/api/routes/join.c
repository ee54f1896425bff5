/* POST /v1/join: the one route that needs no certificate. Whoever knows the secret of an invitation is let in, once; everybody
 * else hears the same sentence, whatever was wrong. A lost answer is not repeated: the invitation is used up, make a new one.
 */
#include "core/api/routes/handlers.h"

#include "core/api/request/audit.h"
#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/crypto/join_secret.h"
#include "core/host/nodes.h"
#include "core/jobs/join_layout.h"
#include "core/records/txn.h"
#include "core/trust/presented.h"
#include "core/trust/trust.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS         3000
#define ATTEMPTS_PER_S  5 /* of one address */
#define SENDERS_MAX     64
#define FAILURES_ALARM  5
#define FAILURE_SPAN_MS 60000
#define REFUSAL         "invalid join token: it was already used, has expired or was revoked"
#define REFUSAL_HINT    "create a new join token on a member: `mha-shell node add NAME`"

struct join_job {
	struct http_request *http;
	char id[33], secret[65];
	bool is_preview; /* only asks for the layout; the token stays unused */
	bool is_renewal; /* of a member's certificate */
	char node[33];
	char address[48], role[12], failure_domain[33];
	uint16_t peer_port, raft_port, sql_port;
	char *request; /* NULL: the certificate is the operator's own, or there is none */
};

/* Of this process: how often it was refused lately. */
static struct {
	int64_t span_ms;
	unsigned failures, unlogged;
} tries;

/* Who asked within the last second, so that a flood shuts out nobody but its sender. */
static struct sender {
	char from[64];
	int64_t since_ms;
	unsigned attempts;
} senders[SENDERS_MAX];

static void free_job(struct join_job *j)
{
	free(j->request);
	explicit_bzero(j, sizeof *j);
	free(j);
}

/* --- refusing --- */

/* When all places are taken, the last one is shared. */
static struct sender *find_sender(const char *from, int64_t now)
{
	struct sender *free_one = &senders[SENDERS_MAX - 1];
	unsigned i;

	for (i = 0; i < SENDERS_MAX; i++) {
		if (strcmp(senders[i].from, from) == 0)
			return &senders[i];
		if (now - senders[i].since_ms >= 1000)
			free_one = &senders[i];
	}
	return free_one;
}

static bool is_flooding(const char *from, int64_t now)
{
	struct sender *s = find_sender(from, now);

	if (now - s->since_ms >= 1000) {
		str_copy(s->from, sizeof s->from, from);
		s->since_ms = now;
		s->attempts = 0;
	}
	return ++s->attempts > ATTEMPTS_PER_S;
}

static void record_failures(void)
{
	char text[160];

	snprintf(text, sizeof text, "%u attempts to join with an invalid, used or expired join token within a minute",
	         tries.failures);
	txn_note("warning", "", text, READ_MS);
}

/* The reason goes to the log, the first of each minute at once; the event table hears of repeated failures. */
static void count_failure(const char *reason)
{
	int64_t now = clock_now_ms();

	if (tries.span_ms == 0 || now - tries.span_ms > FAILURE_SPAN_MS) {
		if (tries.unlogged > 0)
			log_warn("join", "%u more attempts were rejected", tries.unlogged);
		tries.span_ms = now;
		tries.failures = tries.unlogged = 0;
	}
	if (++tries.failures == 1)
		log_warn("join", "rejected: %s", reason);
	else
		tries.unlogged++;
	if (tries.failures == FAILURES_ALARM)
		record_failures();
}

static void refuse(struct http_request *r, const char *reason)
{
	count_failure(reason);
	api_json(r, 403, json_pack("{s:s,s:s,s:s}", "error", "refused", "message", REFUSAL, "hint", REFUSAL_HINT));
}

/* --- letting in --- */

static void let_in(void *arg, const struct err *e, const struct trust_issued *issued)
{
	struct join_job *j = arg;
	json_auto_t *all = issued != NULL ? json_loads(issued->result, 0, NULL) : NULL;

	if (issued == NULL && e->code == ERR_REFUSED)
		refuse(j->http, "the join token was used by another request, or a member already has this name");
	else if (issued == NULL)
		api_error(j->http, e->code, e->text, e->code == ERR_AMBIGUOUS ? REFUSAL_HINT : NULL);
	else {
		log_info("join", "admitted node %s at %s", j->node, j->address);
		api_json(j->http, 200,
		         json_pack("{s:s,s:s,s:s,s:s,s:o}", "cert", issued->cert, "ca", issued->ca, "uuid", issued->uuid,
		                   "profile", this_node->member.profile->name, "roster",
		                   json_incref(json_object_get(all, "roster"))));
		trust_revoke_earlier(&issued->info.subject);
		roster_refresh();
	}
	free_job(j);
}

static void record_renewal(struct join_job *j)
{
	struct trust_issue i = {.subject.kind = PKI_NODE, .request = j->request, .is_joining = true};
	const struct config_node *n = config_find_node(this_node->config, j->node);
	AUTO(buf_done) struct buf sql = {};
	char event[160];

	txn_require(&sql,
	            "EXISTS (SELECT 1 FROM secret_join WHERE id = ? AND used_at = 0 AND expires_at > ?) AND EXISTS (SELECT 1 "
	            "FROM roster WHERE name = ? AND removed_at = 0)",
	            j->id, clock_wall_ms(), j->node);
	sql_add(&sql, "UPDATE secret_join SET used_at = ? WHERE id = ?;", clock_wall_ms(), j->id);
	snprintf(event, sizeof event, "node %s renewed its certificate with a token", j->node);
	STR_COPY(i.subject.name, j->node);
	STR_COPY(i.subject.address, n != NULL ? n->address : "");
	i.sql = sql.data;
	i.event = event;
	i.select = "SELECT json_object(" NODES_SQL ")";
	trust_issue(&i, let_in, j);
}

static void record(struct join_job *j)
{
	struct trust_issue i = {.subject.kind = PKI_NODE, .request = j->request, .is_joining = true};
	AUTO(buf_done) struct buf sql = {};
	char event[160];

	txn_require(&sql,
	            "EXISTS (SELECT 1 FROM secret_join WHERE id = ? AND used_at = 0 AND expires_at > ?) AND NOT EXISTS (SELECT "
	            "1 FROM roster WHERE name = ? AND removed_at = 0)",
	            j->id, clock_wall_ms(), j->node);
	sql_add(&sql, "UPDATE secret_join SET used_at = ? WHERE id = ?;", clock_wall_ms(), j->id);
	nodes_add_row(&sql, "INSERT OR REPLACE " ROSTER_ROW ";",
	              &(struct config_node){.name = j->node,
	                                    .address = j->address,
	                                    .role = node_role_of(j->role),
	                                    .failure_domain = j->failure_domain,
	                                    .peer_port = j->peer_port,
	                                    .raft_port = j->raft_port,
	                                    .sql_port = j->sql_port});
	presented_put_join(&sql, j->node, http_credential(j->http)->serial, http_credential(j->http)->not_after_s);
	buf_puts(&sql, "UPDATE roster_number SET number = number + 1;");
	snprintf(event, sizeof event, "admitted node %s (%s) at %s with a join token", j->node, j->role, j->address);
	str_copy(i.subject.name, sizeof i.subject.name, j->node);
	str_copy(i.subject.address, sizeof i.subject.address, j->address);
	i.sql = sql.data;
	i.event = event;
	i.select = "SELECT json_object(" NODES_SQL ")";
	trust_issue(&i, let_in, j);
}

/* --- checking --- */

/* NULL: this is the invitation's guest. */
static const char *find_fault(const struct join_job *j, const json_t *row)
{
	const char *hash = json_string_value(json_object_get(row, "hash"));
	const char *stranger = "0000000000000000000000000000000000000000000000000000000000000000";
	const char *name = NULL;
	char given[65];
	bool is_right;

	token_hash(j->secret, object_text(row, "node")[0] != '\0', given);
	is_right = CRYPTO_memcmp(hash != NULL && strlen(hash) == 64 ? hash : stranger, given, 64) == 0;
	if (hash == NULL)
		return "unknown join token";
	if (!is_right)
		return "wrong secret in the join token";
	if (object_number(row, "used_at") != 0)
		return "the join token was already used";
	if (object_number(row, "expires_at") <= clock_wall_ms())
		return "the join token has expired";
	if (http_who(j->http, &name) == HTTP_NODE && strcmp(name, j->node) != 0)
		return "the client certificate and the join token name different nodes";
	return NULL;
}

/* The guest is known; what he says about himself must fit the cluster. */
static int check_guest(const struct join_job *j, const json_t *row, struct err *e)
{
	const char *role = object_text(row, "role");
	const struct config *c = this_node->config;
	const struct config_node *namesake = config_find_node(c, j->node);
	bool is_named = object_text(row, "node")[0] != '\0';
	unsigned i;

	if (j->is_renewal != (strlen(j->id) == TOKEN_RENEWAL_ID_LEN))
		return err_set(e, ERR_REFUSED, "this token is for `mhad %s`", j->is_renewal ? "join" : "renew");
	if (!str_is_name(j->node))
		return err_set(e, ERR_INVAL, "the join token names no node, so the request must: " NAME_RULE);
	if (!is_named && namesake != NULL && !namesake->is_removed)
		return err_set(e, ERR_REFUSED, "node \"%s\" is already a member of the cluster, at %s: choose another name",
		               j->node, namesake->address);
	/* An arbiter is trusted with less than a data node. */
	if (strcmp(role, j->role) != 0 && (is_named || node_role_of(j->role) != NODE_ARBITER))
		return err_set(e, ERR_REFUSED, "the join token of node \"%s\" is for role %s, but its node.yaml has role: %s",
		               j->node, role, j->role);
	if (trust_is_managed() != (j->request != NULL))
		return err_set(e, ERR_REFUSED, "the cluster's tls mode is \"%s\": set the same mode in the node.yaml of \"%s\"",
		               tls_mode_names[c->tls.mode], j->node);
	for (i = 0; i < c->nodes_count; i++) {
		const struct config_node *n = &c->nodes[i];

		if (!n->is_removed && strcmp(n->name, j->node) != 0 && strcmp(n->address, j->address) == 0 &&
		    (n->peer_port == j->peer_port || n->raft_port == j->raft_port))
			return err_set(e, ERR_REFUSED,
			               "address %s with these ports is used by node \"%s\": give \"%s\" a different address or "
			               "ports",
			               j->address, n->name, j->node);
	}
	if (namesake == NULL && c->nodes_count == CONFIG_NODES_MAX)
		return err_set(e, ERR_REFUSED,
		               "the cluster has used all of its %d node names: reuse the name of a removed node",
		               CONFIG_NODES_MAX);
	return ERR_OK;
}

/* False: it is answered. */
static bool receive(struct join_job *j, const json_t *row)
{
	struct err e = ERR_INIT;

	if (check_guest(j, row, &e) == ERR_OK) {
		if (j->is_renewal)
			record_renewal(j);
		else
			record(j);
		return true;
	}
	api_error(j->http, e.code, e.text, "nothing was changed: correct the problem and use the same join token again");
	return false;
}

static void invitation_read(void *arg, const struct store_answer *got)
{
	struct join_job *j = arg;
	const char *fault;

	if (got->outcome != STORE_DONE || !node_is_controller()) {
		api_error(j->http, ERR_NOQUORUM,
		          got->message[0] != '\0' ? got->message : "this node is no longer the leader: try again", NULL);
		free_job(j);
		return;
	}

	json_auto_t *row = PQntuples(got->res) == 1 ? records_value(got) : NULL;

	if (object_text(row, "node")[0] != '\0')
		str_copy(j->node, sizeof j->node, object_text(row, "node"));
	fault = find_fault(j, row);
	if (fault != NULL)
		refuse(j->http, fault);
	else if (j->is_preview)
		api_json(j->http, 200,
		         json_pack("{s:o}", "layout", join_layout(node_role_of(object_text(row, "role")) == NODE_DATA)));
	else if (audit_begin(j->http) /* not before: strangers could fill it */ && receive(j, row))
		return;
	free_job(j);
}

static bool take_port(const json_t *body, const char *key, uint16_t *ret)
{
	json_int_t n = object_number(body, key);

	*ret = (uint16_t)n;
	return n >= 1 && n <= UINT16_MAX;
}

static int read_body(struct join_job *j, const json_t *body, struct err *e)
{
	const char *secret = object_text(body, "secret"), *request = object_text(body, "request");
	const char *address = object_text(body, "address"), *domain = object_text(body, "failure_domain");
	unsigned char ip[16];

	if (!str_copy(j->id, sizeof j->id, object_text(body, "id")) || j->id[strspn(j->id, "0123456789abcdef")] != '\0' ||
	    strlen(secret) != 64)
		return err_set(e, ERR_INVAL, "malformed join token id or secret");
	str_copy(j->secret, sizeof j->secret, secret);
	if (!str_copy(j->node, sizeof j->node, object_text(body, "node")))
		return err_set(e, ERR_INVAL, "invalid node name: " NAME_RULE);
	j->is_renewal = json_is_true(json_object_get(body, "renew"));
	j->is_preview = json_is_true(json_object_get(body, "preview"));
	if (j->is_preview)
		return ERR_OK;
	if (inet_pton(AF_INET, address, ip) != 1 && inet_pton(AF_INET6, address, ip) != 1)
		return err_set(e, ERR_INVAL, "address must be a numeric IP address");
	if (domain[0] != '\0' && !str_is_name(domain))
		return err_set(e, ERR_INVAL, "failure_domain is not a valid name");
	if (!take_port(body, "peer_port", &j->peer_port) || !take_port(body, "raft_port", &j->raft_port) ||
	    !take_port(body, "sql_port", &j->sql_port))
		return err_set(e, ERR_INVAL, "peer_port, raft_port and sql_port must be valid port numbers");
	if (strlen(request) > PKI_PEM_MAX)
		return err_set(e, ERR_INVAL, "the request is too long");
	str_copy(j->address, sizeof j->address, address);
	str_copy(j->role, sizeof j->role, object_text(body, "role"));
	str_copy(j->failure_domain, sizeof j->failure_domain, domain);
	j->request = request[0] != '\0' ? mem_strdup(request) : NULL;
	return ERR_OK;
}

/* All of this is public: the node's certificate shows the same identity, and the proof admits no host (ADR 0072). */
static void looked_up(void *arg, const struct store_answer *got)
{
	json_auto_t *row = NULL;
	struct pki_info ca;

	if (!api_has_answer(arg, got))
		return;
	if (!trust_is_managed() || pki_describe(trust_first_ca(), &ca, NULL) != ERR_OK) {
		api_error(arg, ERR_REFUSED, "a shared secret requires tls mode managed", "use `mha-shell node add`");
		return;
	}
	row = records_value(got);
	api_json(arg, 200,
	         json_pack("{s:s,s:s,s:s,s:s,s:s,s:b}", "cluster", this_node->config->cluster, "uuid", this_node->member.uuid,
	                   "ca", ca.fingerprint, "role", object_text(row, "role"), "proof", object_text(row, "id"), "admitted",
	                   object_number(row, "admitted") != 0));
}

static void removal_read(void *arg, const struct store_answer *got)
{
	if (api_has_answer(arg, got))
		api_json(arg, 200,
		         json_pack("{s:s,s:b}", "uuid", this_node->member.uuid, "removed", records_number(got->res, 0, 0) != 0));
}

/* Another host may have taken the name since. Then the certificate was revoked before that host joined. */
static void read_removal(struct http_request *r, const char *name, const char *serial)
{
	records_look(sql_bind("SELECT EXISTS (SELECT 1 FROM roster WHERE name = ? AND removed_at > 0) OR EXISTS (SELECT 1 FROM "
	                      "certificate c JOIN node n ON n.name = c.name WHERE c.name = ? AND serial = ? AND revoked_at > 0 "
	                      "AND revoked_at < joined_at)",
	                      name, name, serial),
	             READ_MS, removal_read, r);
}

void api_join(struct http_request *r)
{
	struct err e = ERR_INIT;
	struct join_job *j;
	json_auto_t *body = NULL;

	if (!audit_has_begun(r) && is_flooding(http_from(r), clock_now_ms())) {
		api_json(r, 429, json_pack("{s:s,s:s}", "error", "refused", "message", "too many attempts: wait a second"));
		return;
	}
	body = api_body(r);
	if (body == NULL)
		return;
	if (str_is_name(object_text(body, "member")) && strlen(object_text(body, "serial")) < SERIAL_SIZE) {
		read_removal(r, object_text(body, "member"), object_text(body, "serial"));
		return;
	}
	if (str_is_name(object_text(body, "lookup"))) {
		records_query(sql_bind("SELECT json_object('id', max(id), 'role', max(role), 'admitted', (SELECT count(*) FROM "
		                       "roster WHERE name = ?)) FROM secret_join WHERE node = ? AND length(id) = ? AND used_at "
		                       "= 0 AND expires_at > 0",
		                       object_text(body, "lookup"), object_text(body, "lookup"), JOIN_SECRET_ID_LEN),
		              READ_MS, looked_up, r);
		return;
	}
	j = mem_alloc(sizeof *j);
	j->http = r;
	if (read_body(j, body, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		free_job(j);
	} else {
		records_query(sql_bind("SELECT json_object('node', node, 'role', role, 'hash', secret_hash, 'expires_at', "
		                       "expires_at, 'used_at', used_at) FROM secret_join WHERE id = ?",
		                       j->id),
		              READ_MS, invitation_read, j);
	}
}
