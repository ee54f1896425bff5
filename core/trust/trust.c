/* This node's certificate, and that of its database servers: their keys rotate, and dated ones are replaced (ADR 0066). */
#include "core/trust/trust.h"

#include "core/base/clock.h"
#include "core/control/health/health.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/config/catalog.h"
#include "core/crypto/cert_files.h"
#include "core/crypto/rotation.h"
#include "core/crypto/tls.h"
#include "core/crypto/tls_creds.h"
#include "core/crypto/trust_files.h"
#include "core/crypto/trust_watch.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/node/heartbeats.h"
#include "core/node/outbox.h"
#include "core/os/resolve.h"
#include "core/records/secrets.h"
#include "core/trust/dates.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_MS        1000
#define HURRY_MS       50
#define ASK_MS         3000 /* from one request to the next while none is answered */
#define ASK_FIRST_MS   1000 /* the same while there is no certificate at all */
#define SETTLE_MS      1500 /* until every process of this node uses a new certificate */
#define RENEWAL_MS     4000 /* from a request until the leader has heard of the new certificate */

struct held {
	enum pki_kind kind;
	struct pki_info info;         /* serial "": there is none */
	char *pem;                    /* what it was read from; owned */
	int64_t asked_ms, request_ms; /* the last time, the first with this request */
	bool is_wanted;               /* a new one was asked for */
	char *key, *request;          /* while a request is out; the key stays here until its certificate has come */
	char complaint[512];          /* last one logged */
};

static struct {
	bool has_own, has_servers;
	bool is_server_shared; /* every instance has server.pem */
	struct held own, server;
	struct pki_info ca;
	char *ca_pem; /* what it was read from; owned */
	int64_t look_ms, renewed_ms;
	unsigned files_seen;             /* 0: read the files at the next tick, even if they are unchanged */
	uint32_t marked;                 /* the rotation in this node's mark */
	unsigned revocations;            /* nodes_revocations() when that was read */
	int64_t signed_ms[MAX_NODES][2]; /* for the node, for its servers */
} trust;

void trust_start(void)
{
	trust.has_servers = trust_has_servers(this_node->config);
	trust.revocations = UINT_MAX;
	trust.own.kind = PKI_NODE;
	trust.server.kind = PKI_SERVER;
	trust_watch_start(this_node->config);
}

static void forget_request(struct held *h)
{
	mem_free_secret(h->key);
	free(h->request);
	h->key = h->request = NULL;
}

void trust_instances_changed(void)
{
	trust.has_servers = trust_has_servers(this_node->config);
	trust.is_server_shared = false;
	if (!trust.has_servers)
		dates_note_server(NULL, &(struct err)ERR_INIT);
	trust.look_ms = 0;
	trust.files_seen = 0;
}

void trust_stop(void)
{
	forget_request(&trust.own);
	forget_request(&trust.server);
	mem_free_secret(trust.server.pem);
}

bool trust_is_managed(void)
{
	return this_node->config->tls.mode == TLS_MANAGED;
}

const struct pki_info *trust_own(void)
{
	return trust.has_own ? &trust.own.info : NULL;
}

const struct pki_info *trust_server(void)
{
	return trust.server.info.serial[0] != '\0' ? &trust.server.info : NULL;
}

bool trust_ca(struct pki_info *ret)
{
	if (trust.ca.serial[0] == '\0')
		return false;
	*ret = trust.ca;
	return true;
}

/* --- looking --- */

static void complain(struct held *h, const char *text)
{
	if (strcmp(h->complaint, text) == 0)
		return;
	str_copy(h->complaint, sizeof h->complaint, text);
	log_warn("tls", "%s", text);
}

static const char *name_of(const struct held *h)
{
	return h->kind == PKI_SERVER ? "the certificate of this node's database servers" : "this node's certificate";
}

static int read_cert(const char *name, const char *path, char **ret, struct err *e)
{
	return trust_is_managed() ? trust_files_load(this_node->config, name, ret, e) : trust_read_file(path, ret, e);
}

/* pem is taken; *known: the one that *ret tells of. To parse a certificate costs more than all else that an idle node does in a
 * second. */
static int note_cert(char *pem, char **known, struct pki_info *ret, struct err *e)
{
	int rc = *known == NULL || strcmp(*known, pem) != 0 ? pki_describe(pem, ret, e) : ERR_OK;

	if (rc != ERR_OK) {
		free(pem);
		return rc;
	}
	free(*known);
	*known = pem;
	return ERR_OK;
}

/* An undated certificate that an earlier release has kept aside replaces ca.pem. */
static int read_ca(char **ret, struct err *e)
{
	const struct config *c = this_node->config;

	if (!trust_is_managed() || trust_files_load(c, TRUST_NEXT_CA, ret, NULL) != ERR_OK)
		return read_cert(TRUST_CA, c->tls.ca, ret, e);
	trust.files_seen = 0;
	if (trust_files_save(c, TRUST_CA, *ret, NULL) == ERR_OK)
		trust_files_remove(c, TRUST_NEXT_CA);
	return ERR_OK;
}

static void look_at_own(void)
{
	const struct config_tls *files = &this_node->config->tls;
	struct err e = ERR_INIT;
	struct pki_expiry expiry;
	char *pem = NULL;
	int rc;

	if (trust.has_own && !trust_is_managed() && cert_files_check_node(this_node->config, true, &expiry, NULL) != ERR_OK) {
		trust.files_seen = 0; /* the previous certificate is still in use */
		return;
	}
	rc = read_ca(&pem, &e);
	if (rc == ERR_OK)
		rc = note_cert(pem, &trust.ca_pem, &trust.ca, &e);
	if (rc == ERR_OK)
		rc = read_cert(TRUST_CERT, files->cert, &pem, &e);
	if (rc == ERR_OK)
		rc = note_cert(pem, &trust.own.pem, &trust.own.info, &e);
	trust.has_own = rc == ERR_OK;
	if (rc != ERR_OK && rc != ERR_NOTFOUND)
		complain(&trust.own, e.text);
}

const char *trust_first_ca(void)
{
	const char *second;

	look_at_own();
	if (!trust.has_own)
		return "";
	second = strstr(trust.own.pem + 1, "-----BEGIN CERTIFICATE");
	return second != NULL ? second : trust.ca_pem;
}

/* Only this node knows when its new key is on disk and in use, so it revokes the earlier ones itself. */
static void keep_mark(int64_t now)
{
	const struct pki_subject *self = &trust.own.info.subject;

	if (trust.revocations != nodes_revocations())
		trust.marked = creds_find_rotation(this_node->config, self);
	trust.revocations = nodes_revocations();
	if (self->rotation > trust.marked && now - trust.renewed_ms >= SETTLE_MS)
		trust_revoke_earlier(self);
}

void trust_revoke_earlier(const struct pki_subject *node)
{
	char mark[ROTATION_MARK_SIZE];

	if (!trust_is_managed())
		return;
	rotation_mark(node, mark);
	nodes_revoke_before(mark);
}

static int check_server(const char *pem, struct err *e)
{
	if (trust_is_managed())
		return ERR_OK;
	return cert_files_check_server(this_node->config, pem, e);
}

/* A file that peers would reject never replaces one that they accept. Otherwise it is used despite the error, because a server
 * does not start without one. */
static int load_server(struct err *e)
{
	struct held *h = &trust.server;
	char *pem = NULL, *joined = NULL;
	int rc = read_cert(TRUST_SERVER, this_node->config->tls.server, &pem, e);

	if (rc == ERR_OK)
		rc = cert_files_join_server(pem, trust.ca_pem, &joined, e);
	mem_free_secret(pem);
	if (rc != ERR_OK)
		return rc;
	rc = check_server(joined, e);
	if (h->pem != NULL && (strcmp(joined, h->pem) == 0 || (rc != ERR_OK && check_server(h->pem, NULL) == ERR_OK))) {
		mem_free_secret(joined);
		return rc;
	}
	mem_free_secret(h->pem);
	h->pem = joined;
	trust.is_server_shared = false;
	if (pki_describe(joined, &h->info, e) != ERR_OK)
		return e->code;
	return rc;
}

static void look_at_server(void)
{
	const struct config *c = this_node->config;
	struct err e = ERR_INIT;
	int rc = load_server(&e);

	if (trust.server.pem != NULL && !trust.is_server_shared)
		trust.is_server_shared = trust_share_server(c, trust.server.pem, &e) == ERR_OK;
	if (e.code != ERR_OK) {
		trust.files_seen = 0;
		(void)err_wrap(&e, "%s", trust_is_managed() ? name_of(&trust.server) : c->tls.server);
		if (rc != ERR_NOTFOUND)
			complain(&trust.server, e.text);
	}
	if (!trust_is_managed())
		dates_note_server(trust.server.pem, &e);
}

/* After two thirds of the key's time. The clock may also have been set back by that much, but a flat battery must
 * not cost two rotations at every boot: snapshots would soon be too old to return. */
static bool is_due(const struct pki_info *info, int64_t now_s)
{
	if (now_s < CLOCK_MIN_S && info->key_from_s >= CLOCK_MIN_S)
		return false;
	return info->serial[0] == '\0' || llabs(now_s - info->key_from_s) * 3 > (info->key_until_s - info->key_from_s) * 2;
}

static int find_controller(void)
{
	return node_is_controller() ? this_node->self : heartbeats_controller();
}

/* The `api: listen` that this certificate should name, or NULL. */
static const char *api_address_of(const struct held *h)
{
	const struct config *c = this_node->config;

	return h->kind == PKI_NODE && trust_is_api_address(c, c->api.listen) ? c->api.listen : NULL;
}

/* A leader of DOWNGRADE_RELEASE leaves that address out, however often it is asked. */
static bool can_get_api_address(void)
{
	int controller = find_controller();

	if (controller == this_node->self)
		return true;
	return controller != NODE_NONE && heartbeats_of(controller)->extra.schema > DOWNGRADE_SCHEMA;
}

/* Clients check the address that they connect to. Without a catalog, the leader's node.yaml decides the VIPs and may differ
 * from ours. */
static bool has_other_addresses(const struct held *h)
{
	const struct config *c = this_node->config;
	const char *api = api_address_of(h);
	bool names_api = false, names_other = false;
	unsigned vips = 0;

	for (unsigned i = 0; i < PKI_VIPS_MAX && h->info.subject.vips[i][0] != '\0'; i++) {
		const char *named = h->info.subject.vips[i];

		if (catalog_find_vip(c->vips, c->vips_count, named) != NULL)
			vips++;
		else if (api != NULL && resolve_is_same(named, api))
			names_api = true;
		else
			names_other = true;
	}
	if (api != NULL && !names_api && can_get_api_address())
		return true;
	return own_catalog() != NULL && (names_other || vips < c->vips_count);
}

/* --- asking --- */

static bool needs_renewal(const struct held *h, int64_t now_s)
{
	if (h->kind == PKI_NODE && h->info.subject.rotation < trust.marked)
		return true; /* this host was restored from a snapshot */
	if (h->kind == PKI_SERVER && link_is_revoked(this_node->hub, h->info.serial))
		return true;
	if (!pki_is_undated(&h->info) || !pki_is_undated(&trust.ca))
		return true;
	if (h->info.subject.address[0] != '\0' && !resolve_is_same(h->info.subject.address, this_node->config->address))
		return true;
	return h->is_wanted || is_due(&h->info, now_s) || has_other_addresses(h);
}

static void ask_for_new(struct held *h, int64_t now)
{
	struct err e = ERR_INIT;
	int controller = find_controller();
	bool is_first = h->info.serial[0] == '\0';

	if (controller == NODE_NONE || (h->asked_ms != 0 && now - h->asked_ms < (is_first ? ASK_FIRST_MS : ASK_MS)))
		return;
	h->asked_ms = now;
	if (h->request == NULL) {
		if (pki_request_new(this_node->config->node, &h->request, &h->key, &e) != ERR_OK) {
			complain(h, e.text);
			return;
		}
		h->request_ms = now;
		log_info("tls", "%s is due for renewal: requesting it from %s", name_of(h), node_name(controller));
	}
	outbox_send_object(controller,
	                   json_pack("{s:s,s:s,s:I,s:s,s:I,s:s*}", "t", "cert-request", "kind", pki_kind_name(h->kind),
	                             "rotation", (json_int_t)h->info.subject.rotation, "request", h->request, "now",
	                             (json_int_t)(clock_wall_ms() / 1000), "api", api_address_of(h)));
}

static bool is_server_waiting(void)
{
	return trust.has_servers && trust_is_managed() && this_node->member.is_member && trust.server.info.serial[0] == '\0';
}

void trust_tick(void)
{
	int64_t now = clock_now_ms(), now_s = clock_wall_ms() / 1000;
	bool has_changed;

	/* The servers of a new member wait for their certificate. */
	if (trust.look_ms != 0 && now - trust.look_ms < (is_server_waiting() ? HURRY_MS : LOOK_MS))
		return;
	trust.look_ms = now;
	nodes_look();
	dates_tick();
	if (tls_is_off(this_node->config))
		return;
	has_changed = trust_watch_has_changed(&trust.files_seen);
	if (has_changed)
		look_at_own();
	if (!trust.has_own || !this_node->member.is_member) {
		trust.files_seen = 0;
		return;
	}
	if (has_changed && trust.has_servers)
		look_at_server();
	if (!trust_is_managed())
		return;
	keep_mark(now);
	if (needs_renewal(&trust.own, now_s))
		ask_for_new(&trust.own, now);
	if (trust.has_servers && needs_renewal(&trust.server, now_s))
		ask_for_new(&trust.server, now);
}

/* --- frames: this node's side --- */

static int save_new(const struct held *h, const struct trust_pair *p, struct err *e)
{
	struct buf both = {0};
	int rc;

	if (h->kind == PKI_NODE)
		return trust_files_save_pair(this_node->config, p, e);
	buf_printf(&both, "%s%s", p->key, p->cert);
	rc = trust_files_save(this_node->config, TRUST_SERVER, both.data, e);
	mem_free_secret(both.data);
	return rc;
}

static void new_one_came(struct held *h, const json_t *o)
{
	const char *cert = json_string_value(json_object_get(o, "cert"));
	const char *ca = object_text(o, "ca");
	struct pki_info info;
	struct err e = ERR_INIT;
	int rc;

	if (cert == NULL || h->key == NULL)
		return; /* answered twice */
	rc = pki_check(trust.ca_pem, cert, h->key, &e);
	if (rc == ERR_OK)
		rc = pki_describe(cert, &info, &e);
	if (rc == ERR_OK && (info.subject.kind != h->kind || strcmp(info.subject.name, this_node->config->node) != 0))
		rc = err_set(&e, ERR_PROTOCOL, "it was issued for \"%s\"", info.subject.name);
	if (rc == ERR_OK && !pki_is_undated(&trust.ca) && pki_check(ca, cert, h->key, NULL) == ERR_OK)
		rc = trust_files_save(this_node->config, TRUST_CA, ca, &e);
	if (pki_check(trust_first_ca(), cert, h->key, NULL) == ERR_OK) /* unless the CA has been replaced */
		ca = trust_first_ca();
	if (rc == ERR_OK)
		rc = save_new(h, &(struct trust_pair){cert, h->key, ca}, &e);
	if (rc != ERR_OK) {
		h->asked_ms += (clock_now_ms() - h->request_ms) / 4; /* each attempt leaves a row in the store */
		log_error("tls", "%s: the renewed certificate is not usable: %s", name_of(h), e.text);
		return;
	}
	log_info("tls", "%s was renewed: %s replaces %s", name_of(h), info.serial,
	         h->info.serial[0] != '\0' ? h->info.serial : "none");
	forget_request(h);
	h->info = info;
	h->is_wanted = false;
	h->complaint[0] = '\0';
	trust.renewed_ms = clock_now_ms();
	trust.files_seen = 0;
	if (h->kind == PKI_SERVER && trust.ca_pem != NULL)
		look_at_server(); /* servers that wait for it have it at once */
}

static void refusal_came(struct held *h, const json_t *o)
{
	char line[300];

	snprintf(line, sizeof line, "could not renew %s: %.200s", name_of(h), object_text(o, "text"));
	complain(h, line);
}

/* --- frames: which is which --- */

bool trust_ask_to_rotate(int node)
{
	if (node != this_node->self && !link_is_up(this_node->hub, node_name(node)))
		return false;
	outbox_send_object(node, json_pack("{s:s}", "t", "cert-rotate"));
	return true;
}

void trust_want_new(enum pki_kind kind)
{
	struct held *h = kind == PKI_SERVER ? &trust.server : &trust.own;

	h->is_wanted = true;
}

bool trust_is_renewing(int node)
{
	return trust.signed_ms[node][0] != 0 && clock_now_ms() - trust.signed_ms[node][0] < RENEWAL_MS;
}

static void want_both(void)
{
	trust.own.is_wanted = trust.server.is_wanted = true;
	trust.own.asked_ms = trust.server.asked_ms = 0;
}

void trust_frame(int node, const char *type, const json_t *o)
{
	struct held *h = strcmp(object_text(o, "kind"), pki_kind_name(PKI_SERVER)) == 0 ? &trust.server : &trust.own;

	if (tls_is_off(this_node->config))
		return;
	if (strcmp(type, "cert") == 0)
		new_one_came(h, o);
	else if (strcmp(type, "cert-refused") == 0)
		refusal_came(h, o);
	else if (strcmp(type, "cert-rotate") == 0)
		want_both();
	else if (strcmp(type, "cert-request") == 0)
		trust_renew(node, h->kind, o, &trust.signed_ms[node][h->kind == PKI_SERVER]);
	else if (strcmp(type, "cert-ends") == 0)
		trust_record_end(node, o);
}
