/* `cluster init`: the explicit, one-time act that makes a cluster of one. What node.yaml says about groups and addresses is
 * registered with it.
 *
 * Managed certificates come first, since the store opens its credentials when it starts: CA, key and certificate are written,
 * and the CA's key beside them until the store has it. So an init that stops anywhere can be repeated: before the store was
 * made, everything is made anew; after that, the records are written with the CA that is there. */
#include "core/api/routes/handlers.h"

#include "core/api/request/audit.h"
#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/config/client_tls.h"
#include "core/host/own_config.h"
#include "core/os/uuid.h"
#include "core/config/config_conflicts.h"
#include "core/config/roster.h"
#include "core/crypto/tls.h"
#include "core/crypto/tls_creds.h"
#include "core/crypto/trust_files.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/policy_rows.h"
#include "core/records/records.h"
#include "core/records/secrets.h"
#include "core/trust/presented.h"
#include "core/trust/trust.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alert_rows.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define INIT_MS    30000
#define RESTORE_MS 3600000

/* The events that the latest restore wrote together with its own (store/backup/restore.c), as a JSON array. */
#define RESTORE_WARNINGS_SQL                                                                                                   \
	"SELECT json_group_array(text) FROM event JOIN (SELECT id, at, generation FROM event WHERE text GLOB 'restored from "  \
	"a backup of *' ORDER BY id DESC LIMIT 1) AS restore USING (at, generation) WHERE event.id <> restore.id"

#define DIALECT_SQL "SELECT coalesce(dialect, 'sqlite') FROM secret_login"

static bool is_initialising; /* a `cluster init` is being carried out */

struct init_job {
	struct http_request *http;
	char uuid[40];
	char *restore;            /* the backup to begin with, NULL */
	char *ca, *ca_key, *cert; /* PEM, until add_key encrypts ca_key; NULL unless managed */
	unsigned checked;         /* instances, for adoption */
};

static void free_job(struct init_job *j)
{
	is_initialising = false;
	free(j->ca);
	mem_free_secret(j->ca_key);
	free(j->cert);
	free(j->restore);
	free(j);
}

/* --- certificates --- */

static int make_certificates(struct init_job *j, struct err *e)
{
	const struct config *c = this_node->config;
	struct pki_subject self = {.kind = PKI_NODE, .rotation = 1};
	int64_t now_s = clock_wall_ms() / 1000, lifetime = policy_read(POLICY_CLUSTER, TRUST_LIFETIME_POLICY, "").number;
	AUTO(free_local) char *request = nullptr;
	AUTO(mem_free_secret_local) char *key = nullptr;

	STR_COPY(self.name, c->node);
	STR_COPY(self.uuid, j->uuid);
	STR_COPY(self.address, c->address);
	trust_name_vips(c, &self);
	TRY(pki_ca_new(c->cluster, j->uuid, &j->ca, &j->ca_key, e));
	TRY(pki_request_new(c->node, &request, &key, e));
	TRY(pki_sign(j->ca, j->ca_key, request, &self, now_s, lifetime, &j->cert, e));

	TRY(trust_files_make_dirs(c, e));
	TRY(trust_files_save(c, TRUST_INIT, j->ca_key, e));
	TRY(trust_files_save(c, TRUST_CA, j->ca, e));
	return trust_files_save_pair(c, &(struct trust_pair){j->cert, key, j->ca}, e);
}

/* What an init has left that got as far as the store. */
static int reload_certificates(struct init_job *j, struct err *e)
{
	const struct config *c = this_node->config;

	TRY(trust_files_load(c, TRUST_CA, &j->ca, e));
	TRY(trust_files_load(c, TRUST_INIT, &j->ca_key, e));
	return trust_files_load(c, TRUST_CERT, &j->cert, e);
}

/* The operator's own certificates must be there and fit before anything is made. */
static int prepare_identity(struct init_job *j, struct err *e)
{
	const struct config *c = this_node->config;
	struct creds *own;

	TRY(config_check_addresses(c, e));
	uuid_make(j->uuid);
	if (trust_is_managed())
		return make_certificates(j, e);
	if (tls_is_off(c))
		return ERR_OK;
	TRY(creds_load(c, true, &own, e));
	creds_unref(own);
	return ERR_OK;
}

static void remove_files(const struct config *c)
{
	static const char *const names[] = {TRUST_CERT, TRUST_KEY, TRUST_CA, TRUST_INIT};
	size_t i;

	for (i = 0; i < countof(names); i++)
		trust_files_remove(c, names[i]);
}

/* --- records --- */

static void registered(void *arg, const struct store_answer *got)
{
	struct init_job *j = arg;

	if (got->outcome != STORE_DONE) {
		api_errorf(j->http, store_error(got->outcome, got->sqlstate), "run `mha-shell cluster init` again to resume",
		           "the cluster was created, but its records could not be written: %s %s", got->sqlstate, got->message);
	} else {
		trust_files_remove(this_node->config, TRUST_INIT);
		log_info("cluster", "initialized cluster %s", j->uuid);
		api_json(j->http, 200,
		         json_pack("{s:s,s:s,s:s,s:o*}", "cluster", this_node->config->cluster, "uuid", j->uuid, "dialect",
		                   PQgetvalue(got->res, 0, 1), "warnings", json_loads(PQgetvalue(got->res, 0, 0), 0, NULL)));
		leader_reload("the cluster was initialized; reloading the cluster state");
		roster_refresh();
	}
	free_job(j);
}

static void add_trust(struct init_job *j, struct buf *b)
{
	const struct config *c = this_node->config;
	struct pki_info info;
	struct creds *creds;

	nodes_add_row(b, "INSERT " ROSTER_ROW ";",
	              &(struct config_node){.name = c->node,
	                                    .address = c->address,
	                                    .role = c->role,
	                                    .failure_domain = c->failure_domain,
	                                    .peer_port = c->ports.peer,
	                                    .raft_port = c->ports.raft,
	                                    .sql_port = c->ports.sql});
	buf_puts(b, "UPDATE roster_number SET number = number + 1;");
	if (tls_is_off(c))
		return;
	sql_add(b, "INSERT INTO secret_ca (id, cert, key, created_at) VALUES (1, ?, ?, ?);", j->ca != NULL ? j->ca : "",
	        j->ca_key != NULL ? j->ca_key : "", clock_wall_ms());
	if (j->cert != NULL && pki_describe(j->cert, &info, NULL) == ERR_OK) {
		buf_puts(b, "DELETE FROM certificate WHERE revoked_at = 0;"); /* restored rows of an external CA */
		trust_certificate_row(b, &info);
	} else if (creds_load(c, false, &creds, NULL) == ERR_OK) {
		presented_put_join(b, c->node, creds->own.serial, creds->own.not_after_s);
		creds_unref(creds);
	}
}

static void add_cluster(struct init_job *j, struct buf *b, int64_t now)
{
	const struct config *c = this_node->config;

	sql_add(b, "INSERT INTO cluster (id, name, uuid, profile, created_at) VALUES (1, ?, ?, ?, ?);", c->cluster, j->uuid,
	        c->profile, now);
	sql_add(b, "INSERT INTO node (name, raft_id, address, raft_address, role, joined_at) VALUES (?, ?, ?, ?, 'voter', ?);",
	        c->node, this_node->member.raft_id, c->address, this_node->member.raft_address, now);
	sql_add(b,
	        "INSERT INTO voter_set (number, members, committed_at) VALUES (coalesce((SELECT number FROM number_floor WHERE "
	        "name = 'voter_set'), 0) + 1, ?, ?);",
	        c->node, now);
}

/* A cluster that is rebuilt from a repository may be a copy, which must not page as the original. */
static void hold_sinks(const struct init_job *j, struct buf *b)
{
	json_auto_t *body = json_loads(http_body(j->http), 0, NULL);
	const char *repository = object_text(body, "repository");

	alert_queue_clear(b, "*"); /* what a dump has queued is the original cluster's to send */
	if (repository[0] != '\0')
		sql_add(b,
		        "INSERT OR REPLACE INTO policy (name, value) SELECT '" SINK_HOLD "' || name, ? FROM secret_alert_sink;",
		        repository);
}

/* A new store begins with `required`. A restored one keeps its policy, and an embedded one has none. */
static void relax_client_tls(const struct init_job *j, struct buf *b)
{
	const struct config *c = this_node->config;

	if (j->restore == NULL && (c->sql.tls == SQL_TLS_OFFERED || !client_tls_is_possible(c)))
		policy_drop(b, CLIENT_TLS_POLICY);
}

/* This is the only node, so the key is used at once, and the CA's key never reaches the Raft log in plain text. */
static int add_key(struct init_job *j, struct buf *b, struct err *e)
{
	const struct keyring_key *key;
	char *stored = NULL;

	TRY(secrets_new_key(&key, e));
	if (j->ca_key != NULL)
		TRY(cipher_encrypt(key, CIPHER_CONTEXT_CA, j->ca_key, &stored, e));
	mem_free_secret(j->ca_key);
	j->ca_key = stored;
	policy_put(b, SECRETS_KEY_POLICY, "%s", key->id);
	secrets_use_key(key->id);
	return ERR_OK;
}

/* `mhad init --from` creates the groups and VIPs itself, because the groups must wait for their data. */
static bool wants_groups(const struct http_request *r)
{
	json_auto_t *body = json_loads(http_body(r), 0, NULL);
	bool is_wanted = !json_is_false(json_object_get(body, "groups"));

	return is_wanted;
}

static void register_all(struct init_job *j)
{
	const struct config *c = this_node->config;
	int64_t now = clock_wall_ms();
	AUTO(buf_done) struct buf b = {};
	struct err e = ERR_INIT;
	bool has_groups = wants_groups(j->http);
	unsigned i;

	if (add_key(j, &b, &e) != ERR_OK) {
		api_errorf(j->http, e.code, "run `mha-shell cluster init` again to resume",
		           "the cluster was created, but the key for its secrets could not be saved: %s", e.text);
		free_job(j);
		return;
	}
	add_cluster(j, &b, now);
	add_trust(j, &b);
	hold_sinks(j, &b);
	relax_client_tls(j, &b);
	for (i = 0; has_groups && i < c->instances_count; i++) {
		const struct config_instance *inst = &c->instances[i], *engine = config_find_engine(c, inst->engine);

		api_group_add_rows(&b, inst, c->node, engine != NULL && strcmp(engine->engine, inst->engine) == 0);
	}
	for (i = 0; has_groups && i < c->vips_count; i++)
		sql_add(&b, "INSERT INTO vip (address, owner) VALUES (?, ?);", c->vips[i].address, c->vips[i].owner);
	sql_add(&b,
	        "INSERT INTO event (at, generation, severity, text) VALUES (?, 0, 'info', 'cluster ' || ? || ' was initialized "
	        "on ' || ?);",
	        now, c->cluster, c->node);
	audit_put(j->http, &b);
	buf_puts(&b, "SELECT (" RESTORE_WARNINGS_SQL "), (" DIALECT_SQL ")");
	records_query(b.data, INIT_MS, registered, j);
	explicit_bzero(b.data, b.len);
}

/* --- a fresh node --- */

static void bootstrapped(void *arg, const struct store_answer *got)
{
	struct init_job *j = arg;
	struct err e = ERR_INIT;

	if (got->outcome != STORE_DONE) {
		api_errorf(j->http, got->outcome == STORE_UNKNOWN ? ERR_TIMEOUT : ERR_REFUSED,
		           got->outcome == STORE_UNKNOWN ? "run `mha-shell cluster init` again to resume" : NULL,
		           "could not initialize the store: %s %s", got->sqlstate, got->message);
		/* After a refusal this node is as fresh as before. Otherwise the store may live: its certificates stay. */
		if (got->outcome == STORE_FAILED && j->ca != NULL && !member_load(&e) && e.code != ERR_IO)
			remove_files(this_node->config);
		free_job(j);
		return;
	}
	if (!member_load(&e)) {
		api_error(j->http, ERR_IO, e.text, NULL);
		free_job(j);
		return;
	}
	register_all(j);
}

static void bootstrap(struct init_job *j)
{
	const struct config *c = this_node->config;
	json_auto_t *body = json_loads(http_body(j->http), 0, NULL);
	AUTO(buf_done) struct buf b = {};

	if (j->restore != NULL)
		sql_add(&b, "CALL mha_init(?, ?, ?, ?)", c->cluster, j->uuid, c->profile, j->restore);
	else
		sql_add(&b, "CALL mha_create(?, ?, ?, ?)", c->cluster, j->uuid, c->profile, object_text(body, "dialect"));
	records_query(b.data, j->restore != NULL ? RESTORE_MS : INIT_MS, bootstrapped, j);
}

static void init_fresh(struct init_job *j)
{
	const struct config *c = this_node->config;
	struct err e = ERR_INIT;
	int rc = prepare_identity(j, &e);

	if (rc == ERR_OK) {
		bootstrap(j);
		return;
	}
	if (trust_is_managed())
		remove_files(c);
	api_error(j->http, rc, e.text, NULL);
	free_job(j);
}

/* The node's database ports are fenced as soon as it is a member, so each driver is first asked whether its database can be
 * adopted. e: the answer for the previous instance. */
static void check_adoption(void *arg, const struct err *e)
{
	const struct config *c = this_node->config;
	struct init_job *j = arg;

	if (e->code == ERR_OK) {
		if (j->checked < c->instances_count)
			own_config_check_adoption(c->instances[j->checked++].group, check_adoption, j);
		else
			init_fresh(j);
		return;
	}
	api_error(j->http, e->code, e->text, "the server keeps running: fix the cause and run `mha-shell cluster init` again");
	free_job(j);
}

/* --- a member: perhaps its init did not come to its end --- */

static void counted(void *arg, const struct store_answer *got)
{
	struct init_job *j = arg;
	struct err e = ERR_INIT;
	bool has_schema = got->outcome != STORE_FAILED || strcmp(got->sqlstate, "42P01") != 0;
	int rc = ERR_OK;

	if (has_schema && got->outcome != STORE_DONE)
		rc = err_set(&e, ERR_NOQUORUM,
		             "this node is already a member of a cluster, and its store is not responding: %s", got->message);
	else if (has_schema && strcmp(PQgetvalue(got->res, 0, 0), "0") != 0)
		rc = err_set(&e, ERR_EXISTS, "this node is already a member of a cluster");
	else if (trust_is_managed())
		rc = reload_certificates(j, &e);
	if (rc == ERR_OK) {
		records_query("CALL mha_migrate()", INIT_MS, bootstrapped, j);
		return;
	}
	api_error(j->http, rc, e.text, "see `mha-shell cluster status`");
	free_job(j);
}

/* {"restore": FILE}; NULL otherwise. Returned: free(). */
static char *restore_of(const struct http_request *r)
{
	json_auto_t *body = json_loads(http_body(r), 0, NULL);
	const char *path = json_string_value(json_object_get(body, "restore"));
	char *copy = path != NULL ? mem_strdup(path) : NULL;

	return copy;
}

/* Only a node that is alone can have an unfinished init. The query that finds one would fail on a follower. */
static bool has_other_members(void)
{
	struct roster roster;

	return heartbeats_controller() != NODE_NONE ||
	       (roster_load(this_node->config, &roster, NULL) == ERR_OK && roster.count > 1);
}

static void start_init(struct http_request *r)
{
	const struct config *config = this_node->config;
	struct init_job *j;

	if (this_node->member.is_member && has_other_members()) {
		api_error(r, ERR_EXISTS, "this node is already a member of a cluster", "see `mha-shell cluster status`");
		return;
	}
	if (config_is_arbiter(config)) {
		api_error(r, ERR_REFUSED, "an arbiter cannot be the first node", "run `mha-shell cluster init` on a data node");
		return;
	}
	if (!this_node->member.is_member && trust_is_managed() && trust_files_has(config, TRUST_CERT) &&
	    !trust_files_has(config, TRUST_INIT)) {
		api_error(r, ERR_EXISTS, "this host has used a join token and is waiting to be admitted to that cluster",
		          "to create a new cluster instead, stop mhad, empty its state directory and start it again");
		return;
	}
	if (!listen_is_here(config->address)) {
		api_errorf(r, ERR_REFUSED,
		           "correct `address` in node.yaml and restart mhad, or wait for the interface to come up",
		           "address %s is not configured on any interface of this host", config->address);
		return;
	}
	/* It goes on when whoever asked for it has left, and would find another one's certificates in the place of its own. */
	if (is_initialising) {
		api_error(r, ERR_REFUSED, "`cluster init` is already in progress on this node",
		          "wait until `mha-shell cluster status` shows the cluster");
		return;
	}
	/* Typed right behind the start of mhad, it may be here before the store is. */
	if (!records_is_connected() && postpone(r))
		return;
	is_initialising = true;
	j = mem_alloc(sizeof *j);
	j->http = r;
	j->restore = restore_of(r);
	if (!this_node->member.is_member) {
		if (j->restore != NULL)
			init_fresh(j);
		else
			check_adoption(j, &(struct err)ERR_INIT);
		return;
	}
	STR_COPY(j->uuid, this_node->member.uuid);
	records_query("SELECT count(*) FROM cluster", INIT_MS, counted, j);
}

/* A repeated init must not report a cluster as the one that it was asked for when that has another dialect. */
static void dialect_read(void *arg, const struct store_answer *got)
{
	struct http_request *r = arg;
	json_auto_t *body = json_loads(http_body(r), 0, NULL);

	if (!store_has_row(got))
		api_errorf(r, ERR_NOQUORUM, "repeat the command, or omit --dialect",
		           "this node is already a member of a cluster, and could not read its dialect: %s", got->message);
	else if (strcmp(PQgetvalue(got->res, 0, 0), object_text(body, "dialect")) != 0)
		api_errorf(r, ERR_REFUSED, NULL,
		           "this node is already a member of a cluster, whose store has the %s dialect: omit --dialect, and "
		           "change it with ALTER DATABASE config SET mha.dialect",
		           PQgetvalue(got->res, 0, 0));
	else
		start_init(r);
}

void api_init(struct http_request *r)
{
	json_auto_t *body = json_loads(http_body(r), 0, NULL);
	bool has_dialect = json_object_get(body, "dialect") != NULL;

	if (has_dialect && !str_is_one_of(object_text(body, "dialect"), "postgresql|sqlite"))
		api_error(r, ERR_INVAL, "the dialect must be postgresql or sqlite", NULL);
	else if (has_dialect && json_object_get(body, "restore") != NULL)
		api_error(r, ERR_INVAL, "a restored store keeps the dialect of its backup",
		          "omit --dialect, and change it later with ALTER DATABASE config SET mha.dialect");
	else if (has_dialect && this_node->member.is_member && !config_is_arbiter(this_node->config))
		records_look_local(DIALECT_SQL, dialect_read, r);
	else
		start_init(r);
}
