/* Certificates: what was issued, new ones for administrators and nodes, rotation, revocation. */
#include "core/api/routes/handlers.h"

#include "core/api/request/known.h"
#include "core/api/request/revocation.h"
#include "core/api/request/rows.h"
#include "core/backup/repo_exposed.h"
#include "core/backup/repo_password.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/crypto/tls_creds.h"
#include "core/crypto/trust_files.h"
#include "core/host/nodes.h"
#include "core/records/txn.h"
#include "core/trust/dates.h"
#include "core/trust/replacement.h"
#include "core/trust/trust.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_MS  3000
#define MAX_DAYS 3650

struct certs_job {
	struct http_request *http;
	char serial[SERIAL_SIZE];
};

/* --- listing --- */

static json_t *info_json(const struct pki_info *info)
{
	char when[32];

	return json_pack("{s:s,s:s,s:s,s:s}", "name", info->subject.name, "kind", pki_kind_name(info->subject.kind), "serial",
	                 info->serial, "not_after", clock_format_wall(info->not_after_s * 1000, when));
}

/* When the certificate was issued with which the node has revoked this one; 0: it has not. */
static int64_t replaced_at_ms(const PGresult *res, int row)
{
	const char *serial = PQgetvalue(res, row, 2);
	struct pki_subject node = {0};
	char first[PKI_SERIAL_DIGITS];

	if (strcmp(PQgetvalue(res, row, 1), "node") != 0 || !trust_is_managed())
		return 0;
	str_copy(node.name, sizeof node.name, PQgetvalue(res, row, 0));
	str_copy(node.uuid, sizeof node.uuid, this_node->member.uuid);
	node.rotation = creds_find_rotation(this_node->config, &node);
	snprintf(first, sizeof first, PKI_ROTATION_FORMAT, node.rotation);
	if (node.rotation == 0 || (strlen(serial) == PKI_SERIAL_DIGITS && strcmp(serial, first) > 0))
		return 0;
	return records_number(res, row, 5);
}

static json_t *row_json(const PGresult *res, int row)
{
	int64_t revoked_ms = records_number(res, row, 4);
	char until[32], when[32];

	if (revoked_ms == 0)
		revoked_ms = replaced_at_ms(res, row);
	return json_pack("{s:s,s:s,s:s,s:s,s:s}", "name", PQgetvalue(res, row, 0), "kind", PQgetvalue(res, row, 1), "serial",
	                 PQgetvalue(res, row, 2), "not_after", clock_format_wall(records_number(res, row, 3), until), "revoked",
	                 revoked_ms > 0 ? clock_format_wall(revoked_ms, when) : "");
}

/* What clients should trust; NULL without TLS. Returned: json_decref. */
static json_t *read_ca_file(void)
{
	char path[256];
	AUTO(free_local) char *pem = NULL;

	if (trust_read_file(creds_path(this_node->config, CREDS_CA, path), &pem, NULL) != ERR_OK)
		return NULL;
	return json_string(pem);
}

static json_t *describe_replacement(void)
{
	json_t *o = replacement_json();
	AUTO(buf_done) struct buf problem = {};

	if (o == NULL)
		return NULL;
	buf_puts(&problem, "");
	if (repo_is_exposed())
		repo_password_problem(&problem);
	json_object_set_new(o, "password", json_string(repo_exposed_state()));
	json_object_set_new(o, "password_error", api_text(problem.data));
	return o;
}

static void listed(void *arg, const struct store_answer *got)
{
	struct http_request *r = arg;
	const struct pki_info *own = trust_own();
	struct pki_info ca;
	json_t *list, *o;
	int i;

	if (!api_has_answer(r, got))
		return;
	list = json_array();
	for (i = 0; i < PQntuples(got->res); i++)
		json_array_append_new(list, row_json(got->res, i));
	o = json_pack("{s:s,s:s,s:o}", "mode", tls_mode_names[this_node->config->tls.mode], "node", this_node->config->node,
	              "certificates", list);
	if (own != NULL)
		json_object_set_new(o, "own", info_json(own));
	if (trust_ca(&ca))
		json_object_set_new(o, "ca", info_json(&ca));
	json_object_set_new(o, "ca_pem", read_ca_file());
	json_object_set_new(o, "replacement", describe_replacement());
	api_json(r, 200, o);
}

void api_certs(struct http_request *r)
{
	/* The certificate of a removed node is refused by its name, even if its row is not revoked. */
	records_look("SELECT name, kind, serial, not_after, iif(revoked_at > 0 OR kind <> 'node', revoked_at, "
	             "(SELECT removed_at FROM roster r WHERE r.name = certificate.name)), "
	             "lead(issued_at, 1, issued_at) OVER (PARTITION BY kind, name ORDER BY rowid) "
	             "FROM certificate ORDER BY kind DESC, name, not_after, rowid",
	             READ_MS, listed, r);
}

/* --- issuing --- */

static void issued_one(void *arg, const struct err *e, const struct trust_issued *issued)
{
	struct http_request *r = arg;
	json_t *o;

	known_forget();
	if (issued == NULL) {
		api_error(r, e->code, e->text, NULL);
	} else {
		o = info_json(&issued->info);
		json_object_set_new(o, "cert", json_string(issued->cert));
		json_object_set_new(o, "ca", json_string(issued->undated_ca));
		if (replacement_is_running()) /* the nodes may show certificates from either CA */
			json_object_set_new(o, "ca", read_ca_file());
		dates_admins_changed();
		known_respond(r, o);
	}
}

static void issue(struct http_request *r, const struct pki_subject *subject, const json_t *body)
{
	struct trust_issue i = {.subject = *subject, .request = object_text(body, "request")};
	const json_t *days = json_object_get(body, "days");
	char event[160];

	if (i.request[0] == '\0' || strlen(i.request) > PKI_PEM_MAX) {
		api_error(r, ERR_INVAL, "request must be a certificate signing request in PEM format", NULL);
		return;
	}
	if (days != NULL && (!json_is_integer(days) || json_integer_value(days) < 1 || json_integer_value(days) > MAX_DAYS)) {
		api_error(r, ERR_INVAL, "days must be between 1 and 3650", NULL);
		return;
	}
	i.seconds = json_integer_value(days) * 86400;
	if (subject->kind == PKI_ADMIN)
		snprintf(event, sizeof event, "issued a certificate for administrator %s, requested by %.40s", subject->name,
		         http_name(r));
	else
		snprintf(event, sizeof event, "node %s renewed its certificate", subject->name);
	i.event = event;
	trust_issue(&i, issued_one, r);
}

void api_certs_issue(struct http_request *r, const json_t *body)
{
	struct pki_subject s = {.kind = PKI_ADMIN};

	str_copy(s.name, sizeof s.name, object_text(body, "name"));
	if (str_is_name(object_text(body, "name")))
		issue(r, &s, body);
	else
		api_error(r, ERR_INVAL, "invalid name: " NAME_RULE, NULL);
}

void api_certs_renew(struct http_request *r)
{
	struct pki_subject s = {.kind = PKI_NODE};
	const struct config_node *n;
	const char *name;

	if (http_who(r, &name) != HTTP_NODE || (n = config_find_node(this_node->config, name)) == NULL || n->is_removed) {
		api_json(r, 403,
		         json_pack("{s:s,s:s}", "error", "refused", "message",
		                   "only a node can renew a certificate, and only its own"));
		return;
	}

	json_auto_t *body = api_body(r);

	if (body == NULL)
		return;
	str_copy(s.name, sizeof s.name, n->name);
	str_copy(s.address, sizeof s.address, n->address);
	issue(r, &s, body);
}

/* --- rotating --- */

void api_certs_rotate(struct http_request *r, const json_t *body)
{
	json_auto_t *asked = json_array();
	json_auto_t *missed = json_array();
	const char *only;
	unsigned i;

	only = object_text(body, "node");
	if (!trust_is_managed()) {
		api_error(r, ERR_REFUSED, "this cluster does not issue certificates",
		          "replace the files listed under `tls` in node.yaml; they are reloaded within a second, without a "
		          "restart");
	} else if (only[0] != '\0' && config_find_node(this_node->config, only) == NULL) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell node list`", "node \"%.40s\" does not exist", only);
	} else {
		for (i = 0; i < this_node->config->nodes_count; i++) {
			const struct config_node *n = &this_node->config->nodes[i];

			if (n->is_removed || (only[0] != '\0' && strcmp(only, n->name) != 0))
				continue;
			json_array_append_new(trust_ask_to_rotate((int)i) ? asked : missed, json_string(n->name));
		}
		api_json(r, 200, json_pack("{s:O,s:O}", "asked", asked, "unreachable", missed));
	}
}

/* --- revoking --- */

static json_t *describe_revocation(const char *serial, const json_t *row)
{
	json_t *o = json_pack("{s:s,s:s}", "serial", serial, "name", object_text(row, "name"));

	if (object_text(row, "name")[0] == '\0')
		revocation_warn(o, "the cluster has no record of a certificate with this serial: check that it is the right "
		                   "one, and not that of a CA");
	if (strcmp(object_text(row, "kind"), "server") == 0 && !trust_is_managed())
		revocation_warn(o, "the node uses this certificate until you replace the file that tls.server names");
	if (object_number(row, "groups") > 0)
		revocation_warn(o, "open database sessions continue, and a server that trusts a CA of yours still accepts "
		                   "this certificate, but for replication only from a data node's address");
	return o;
}

static void revoked(void *arg, const struct err *e, const char *result)
{
	struct certs_job *j = arg;
	json_auto_t *row = json_loads(result, 0, NULL);

	known_forget();
	roster_refresh();
	if (e->code == ERR_REFUSED && trust_is_managed() && link_is_revoked(this_node->hub, j->serial)) {
		api_error(j->http, ERR_NOTFOUND, "the certificate does not exist or is already revoked",
		          "see `mha-shell cert show`");
	} else if (e->code != ERR_OK) {
		api_error(j->http, e->code, e->text, NULL);
	} else {
		log_warn("tls", "revoked certificate %s of %s", j->serial, object_text(row, "name"));
		revocation_confirm(j->http, j->serial, describe_revocation(j->serial, row));
		dates_admins_changed();
	}
	free(j);
}

/* A certificate may have no row: the operator's CA, a clone or `mhad renew` can have issued it. */
static void record_revocation(struct http_request *r, const char *serial)
{
	struct buf sql = {0};
	struct certs_job *j = mem_alloc(sizeof *j);
	int64_t now = clock_wall_ms();
	char event[160];

	j->http = r;
	str_copy(j->serial, sizeof j->serial, serial);
	txn_begin(&sql);
	if (trust_is_managed())
		txn_require(&sql, "NOT EXISTS (SELECT 1 FROM certificate WHERE serial = ? AND revoked_at > 0)", serial);
	sql_add(&sql,
	        "INSERT OR IGNORE INTO certificate (serial, kind, name, issued_at, not_after) VALUES (?, 'node', '', ?, ?);",
	        serial, now, now + (int64_t)MAX_DAYS * 86400000);
	sql_add(&sql, "UPDATE certificate SET revoked_at = ? WHERE serial = ?;", now, serial);
	snprintf(event, sizeof event, "revoked certificate %s, requested by %.40s", serial, http_name(r));
	txn_submit(&sql, "", event,
	           sql_bind("SELECT json_object('name', name, 'kind', kind, 'groups', (SELECT count(*) FROM db_group)) FROM "
	                    "certificate WHERE serial = ?",
	                    serial),
	           revoked, j);
}

void api_certs_revoke(struct http_request *r, const json_t *body)
{
	const struct pki_info *own = trust_own();
	char serial[SERIAL_SIZE];
	struct pki_info ca;

	if (!serial_parse(object_text(body, "serial"), serial))
		api_error(r, ERR_INVAL, "serial must be a certificate serial number in hexadecimal",
		          "see `mha-shell cert show` or `openssl x509 -noout -serial -in FILE`");
	else if (own != NULL && serial_compare(own->serial, serial) == 0)
		api_error(r, ERR_REFUSED, "cannot revoke the certificate that the leader is using",
		          "renew it first (`mha-shell cert rotate NODE`), then revoke the old one");
	else if (trust_is_managed() && trust_ca(&ca) && serial_compare(ca.serial, serial) == 0)
		api_error(r, ERR_REFUSED, "cannot revoke the certificate of the CA",
		          "to replace the CA, run `mha-shell cert replace-ca`");
	else
		record_revocation(r, serial);
}
