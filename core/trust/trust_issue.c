/* The controller signs: read the CA, sign, and record certificate, event and whatever hangs on it in one guarded transaction. A
 * certificate is handed out only after that. */
#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/object.h"
#include "core/config/policy.h"
#include "core/crypto/rotation.h"
#include "core/crypto/tls_creds.h"
#include "core/node/node.h"
#include "core/os/resolve.h"
#include "core/records/secrets.h"
#include "core/records/txn.h"
#include "core/trust/replacement.h"
#include "core/trust/trust.h"

#include <stdio.h>
#include <stdlib.h>

#define READ_MS     3000
#define KEEP_ADMINS 1000 /* rows of expired certificates: the clock may be wrong, and only what has a row is accepted */

struct issue_job {
	struct trust_issue issue; /* its strings are this job's */
	trust_issued_cb cb;
	void *arg;
	char *cert, *ca, *undated_ca;
	char uuid[40];
	struct pki_info info;
};

static char *copy(const char *text)
{
	return text != NULL ? mem_strdup(text) : NULL;
}

static void end_job(void *arg, const struct err *e, const char *result)
{
	struct issue_job *j = arg;
	struct trust_issued r = {.cert = j->cert != NULL ? j->cert : "",
	                         .ca = j->ca != NULL ? j->ca : "",
	                         .undated_ca = j->undated_ca,
	                         .uuid = j->uuid,
	                         .result = result,
	                         .info = j->info};

	j->cb(j->arg, e, e->code == ERR_OK ? &r : NULL);
	free((char *)(uintptr_t)j->issue.request);
	free((char *)(uintptr_t)j->issue.sql);
	free((char *)(uintptr_t)j->issue.event);
	free((char *)(uintptr_t)j->issue.select);
	free(j->cert);
	free(j->ca);
	free(j->undated_ca);
	free(j);
}

void trust_certificate_row(struct buf *b, const struct pki_info *info)
{
	sql_add(b, "INSERT INTO certificate (serial, kind, name, issued_at, not_after) VALUES (?, ?, ?, ?, ?);", info->serial,
	        pki_kind_name(info->subject.kind), info->subject.name, clock_wall_ms(), info->not_after_s * 1000);
	if (info->subject.kind == PKI_ADMIN)
		sql_add(b,
		        "DELETE FROM policy WHERE name GLOB 'fingerprint:*' AND name NOT IN (SELECT 'fingerprint:' || serial "
		        "FROM certificate WHERE revoked_at = 0);"
		        "INSERT INTO policy (name, value) VALUES ('fingerprint:' || ?, ?);",
		        info->serial, info->fingerprint);
}

/* A node's mark keeps out the certificates whose rows go here. It may be two rotations behind the new one. */
static void prune_rows(struct buf *b, const struct pki_subject *s)
{
	char first[PKI_SERIAL_DIGITS];

	if (s->kind == PKI_ADMIN)
		sql_add(b,
		        "DELETE FROM certificate WHERE serial IN (SELECT serial FROM certificate WHERE kind = 'admin' AND "
		        "revoked_at = 0 AND not_after < ? ORDER BY not_after DESC LIMIT 100 OFFSET ?);",
		        clock_wall_ms(), KEEP_ADMINS);
	if (s->rotation <= ROTATION_WINDOW + 2)
		return;
	snprintf(first, sizeof first, PKI_ROTATION_FORMAT, s->rotation - ROTATION_WINDOW - 2);
	sql_add(b,
	        "DELETE FROM certificate WHERE kind = ? AND name = ? AND revoked_at = 0 AND length(serial) = ? AND serial < ?;",
	        pki_kind_name(s->kind), s->name, PKI_SERIAL_DIGITS, first);
}

static void record(struct issue_job *j)
{
	const struct trust_issue *i = &j->issue;
	struct buf b = {0}, event = {0};

	txn_begin(&b);
	if (j->cert != NULL) {
		prune_rows(&b, &j->info.subject);
		trust_certificate_row(&b, &j->info);
	}
	if (i->sql != NULL)
		buf_puts(&b, i->sql);
	buf_puts(&event, i->event);
	if (j->cert != NULL)
		buf_printf(&event, " (certificate %s)", j->info.serial);
	txn_submit(&b, "", event.data, i->select, end_job, j);
	buf_done(&event);
}

void trust_name_vips(const struct config *config, struct pki_subject *s)
{
	unsigned i;

	for (i = 0; i < config->vips_count && i < PKI_VIPS_MAX; i++)
		str_copy(s->vips[i], sizeof s->vips[i], config->vips[i].address);
}

bool trust_is_api_address(const struct config *config, const char *address)
{
	struct sockaddr_storage at;

	if (address == NULL || !listen_fill(address, 0, &at))
		return false;
	for (unsigned i = 0; i < config->nodes_count; i++)
		if (!config->nodes[i].is_removed && resolve_is_same(config->nodes[i].address, address))
			return false;
	for (unsigned i = 0; i < config->vips_count; i++)
		if (resolve_is_same(config->vips[i].address, address))
			return false;
	return true;
}

static void name_api_address(struct pki_subject *s, const char *address)
{
	unsigned slot = 0;

	while (slot < PKI_VIPS_MAX - 1 && s->vips[slot][0] != '\0')
		slot++;
	if (s->kind == PKI_NODE && trust_is_api_address(this_node->config, address))
		STR_COPY(s->vips[slot], address);
}

static uint32_t next_rotation(const struct trust_issue *i)
{
	uint32_t last = creds_find_rotation(this_node->config, &i->subject);

	if (i->subject.rotation > last)
		last = i->subject.rotation;
	return last + (i->is_joining ? 2 * ROTATION_WINDOW : 1);
}

static int sign(struct issue_job *j, const json_t *o, struct err *e)
{
	const char *ca = json_string_value(json_object_get(o, "ca")), *key = json_string_value(json_object_get(o, "key"));
	struct policy_value lifetime = policy_read(POLICY_CLUSTER, TRUST_LIFETIME_POLICY, object_text(o, "lifetime"));
	int64_t seconds = j->issue.seconds > 0 ? j->issue.seconds : lifetime.number;
	char *plain = NULL;
	int rc;

	if (ca == NULL || key == NULL || key[0] == '\0')
		return err_set(e, ERR_REFUSED,
		               "this cluster does not issue certificates: they are issued externally (tls: {mode: files}) or "
		               "TLS is off");
	if (replacement_require(REPLACEMENT_RENEWING, e) != ERR_OK) {
		e->code = ERR_NOQUORUM; /* it passes, like an election */
		return ERR_NOQUORUM;
	}
	if (secrets_decrypt(CIPHER_CONTEXT_CA, key, &plain, e) != ERR_OK) {
		(void)err_wrap(e, "could not read the CA's key");
		e->code = ERR_IO; /* callers take ERR_REFUSED for a failed condition of the transaction */
		return ERR_IO;
	}
	str_copy(j->issue.subject.uuid, sizeof j->issue.subject.uuid, j->uuid);
	trust_name_vips(this_node->config, &j->issue.subject);
	name_api_address(&j->issue.subject, j->issue.api_address);
	if (j->issue.subject.kind != PKI_ADMIN)
		j->issue.subject.rotation = next_rotation(&j->issue);
	rc = pki_sign(ca, plain, j->issue.request, &j->issue.subject, clock_wall_ms() / 1000 + j->issue.clock_ahead_s, seconds,
	              &j->cert, e);
	if (rc == ERR_OK)
		rc = pki_ca_undate(ca, plain, &j->undated_ca, e);
	mem_free_secret(plain);
	if (rc == ERR_OK)
		rc = pki_describe(j->cert, &j->info, e);
	if (rc == ERR_OK)
		j->ca = mem_strdup(ca);
	return rc;
}

static void ca_read(void *arg, const struct store_answer *got)
{
	struct issue_job *j = arg;
	struct err e = ERR_INIT;
	json_t *o;

	if (!store_has_row(got)) {
		(void)err_set(&e, ERR_NOQUORUM, "could not read the CA: %s %s", got->sqlstate, got->message);
		end_job(j, &e, "");
		return;
	}
	o = records_value(got);
	str_copy(j->uuid, sizeof j->uuid, object_text(o, "uuid"));
	if (!node_is_controller())
		(void)err_set(&e, ERR_NOQUORUM, "this node is no longer the leader: try again");
	else if (j->issue.request != NULL)
		(void)!sign(j, o, &e);
	json_decref(o);
	if (e.code != ERR_OK)
		end_job(j, &e, "");
	else
		record(j);
}

void trust_issue(const struct trust_issue *i, trust_issued_cb cb, void *arg)
{
	struct issue_job *j = mem_alloc(sizeof *j);

	j->issue = *i;
	j->issue.request = copy(i->request);
	j->issue.sql = copy(i->sql);
	j->issue.event = copy(i->event);
	j->issue.select = copy(i->select);
	j->cb = cb;
	j->arg = arg;
	/* During the overlap of a replacement, row 2 has the old CA, which the clients of the database servers expect. */
	records_query(sql_bind("SELECT json_object('ca', cert, 'key', key, 'uuid', (SELECT uuid FROM cluster), "
	                       "'lifetime', (SELECT value FROM policy WHERE name = '" TRUST_LIFETIME_POLICY "')) "
	                       "FROM (SELECT 1) LEFT JOIN secret_ca ON id <= ? ORDER BY id DESC LIMIT 1",
	                       i->subject.kind == PKI_SERVER ? 2 : 1),
	              READ_MS, ca_read, j);
}
