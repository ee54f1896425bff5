#include "core/trust/ca_files.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/crypto/trust_files.h"
#include "core/node/heartbeats.h"
#include "core/node/outbox.h"
#include "core/records/records.h"
#include "core/trust/replacement.h"
#include "core/trust/trust.h"

#include <stdlib.h>
#include <string.h>

#define REPORT_MS 1000
#define SETTLE_MS 3000 /* until the store and the database servers have loaded the changed files */
#define QUERY_MS  3000

static struct {
	json_t *applied; /* the last frame that is on disk */
	bool is_store_told, is_renewed, had_servers;
	int64_t changed_ms, report_ms;
	int reported_to;
	struct err complaint; /* the last one that was logged */
} files;

/* --- writing --- */

static int update_file(const char *name, const char *text, struct err *e)
{
	char *saved = nullptr;
	bool is_same = trust_files_load(this_node->config, name, &saved, nullptr) == ERR_OK && strcmp(saved, text) == 0;

	mem_free_secret(saved);
	return is_same ? ERR_OK : trust_files_save(this_node->config, name, text, e);
}

static int remove_file(const char *name, struct err *e)
{
	if (trust_files_has(this_node->config, name))
		trust_files_remove(this_node->config, name);
	if (trust_files_has(this_node->config, name))
		return err_set(e, ERR_IO, "could not remove tls/%s", name);
	return ERR_OK;
}

/* Appends the key and the certificates of the node, or of its database servers. */
static int read_pair(enum pki_kind kind, struct buf *ret, struct err *e)
{
	char *key = nullptr, *cert = nullptr;
	int rc = trust_files_load(this_node->config, kind == PKI_NODE ? TRUST_KEY : TRUST_SERVER, &key, e);

	if (rc == ERR_OK && kind == PKI_NODE)
		rc = trust_files_load(this_node->config, TRUST_CERT, &cert, e);
	if (rc == ERR_OK)
		buf_printf(ret, "%s%s", key, cert != nullptr ? cert : "");
	mem_free_secret(key);
	free(cert);
	return rc;
}

/* pair: this node's key and certificates. */
static int save_cas(const json_t *o, const char *pair, struct err *e)
{
	json_int_t step = object_number(o, "step");
	struct buf cas = {};
	int rc = ERR_OK;

	buf_puts(&cas, object_text(o, "new_ca"));
	if (step < REPLACEMENT_SWITCHING && pki_check(cas.data, pair, pair, nullptr) != ERR_OK)
		rc = update_file(TRUST_PREVIOUS, pair, e);
	if (step < REPLACEMENT_RETIRING)
		buf_puts(&cas, object_text(o, "old_ca"));
	if (rc == ERR_OK) /* the node must be able to start with it */
		rc = pki_check(cas.data, pair, pair, e);
	if (rc == ERR_OK)
		rc = update_file(TRUST_CA, cas.data, e);
	buf_done(&cas);
	return rc;
}

/* In this order, no crash leaves the old CA in ca.pem without the pins. */
static int save_files(const json_t *o, struct err *e)
{
	json_int_t step = object_number(o, "step");
	struct buf pair = {};
	int rc = read_pair(PKI_NODE, &pair, e);

	if (rc == ERR_OK && step < REPLACEMENT_RETIRING)
		rc = update_file(TRUST_PINNED, object_text(o, "pinned"), e);
	if (rc == ERR_OK && step >= REPLACEMENT_TRUSTING)
		rc = save_cas(o, pair.data, e);
	if (rc == ERR_OK && step >= REPLACEMENT_SWITCHING)
		rc = remove_file(TRUST_PREVIOUS, e);
	if (rc == ERR_OK && step >= REPLACEMENT_RETIRING)
		rc = remove_file(TRUST_PINNED, e);
	mem_free_secret(pair.data);
	return rc;
}

static int find_controller(void)
{
	return node_is_controller() ? this_node->self : heartbeats_controller();
}

void ca_files_frame(int node, const char *, const json_t *o)
{
	struct err e = ERR_INIT;

	if (!trust_is_managed() || node != find_controller() ||
	    object_number(o, "number") <= object_number(files.applied, "number"))
		return;
	if (save_files(o, &e) != ERR_OK) {
		if (strcmp(e.text, files.complaint.text) != 0)
			log_error("tls", "could not follow the replacement of the CA: %s -> retrying", e.text);
		files.complaint = e;
		return;
	}
	json_decref(files.applied);
	files.applied = json_deep_copy(o);
	files.is_store_told = files.is_renewed = false;
	files.changed_ms = clock_now_ms();
	link_revocations_changed(this_node->hub, nullptr);
}

/* --- reporting --- */

static void pair_done(struct buf *pair)
{
	mem_free_secret(pair->data);
}

static int check_against_new_ca(enum pki_kind kind)
{
	AUTO(pair_done) struct buf pair = {};

	TRY(read_pair(kind, &pair, nullptr));
	return pki_check(object_text(files.applied, "new_ca"), pair.data, pair.data, nullptr);
}

/* True if the certificate is from the new CA already. */
static bool renew(enum pki_kind kind)
{
	if (check_against_new_ca(kind) == ERR_OK)
		return true;
	trust_want_new(kind);
	return false;
}

static void renew_certificates(void)
{
	json_int_t step = object_number(files.applied, "step");
	bool has_servers = trust_has_servers(this_node->config);

	if (files.is_renewed && has_servers == files.had_servers)
		return;
	files.had_servers = has_servers;
	files.is_renewed = true;
	if (step >= REPLACEMENT_RENEWING && !renew(PKI_NODE))
		files.is_renewed = false;
	if (step >= REPLACEMENT_SWITCHING && has_servers && !renew(PKI_SERVER))
		files.is_renewed = false;
	if (!files.is_renewed)
		files.changed_ms = clock_now_ms() + REPORT_MS; /* it may arrive at any time before the next look */
}

static void store_told_cb(void *number, const struct store_answer *got)
{
	if (got->outcome == STORE_DONE && (intptr_t)number == object_number(files.applied, "number"))
		files.is_store_told = true;
}

void ca_files_tick(void)
{
	json_int_t number = object_number(files.applied, "number");
	int controller = find_controller();
	int64_t now_ms = clock_now_ms();
	bool is_ready;

	if (!trust_is_managed() || trust_own() == nullptr || controller == NODE_NONE)
		return;
	if (now_ms < files.report_ms && controller == files.reported_to)
		return;
	files.report_ms = now_ms + REPORT_MS;
	files.reported_to = controller;
	if (number > 0)
		renew_certificates();
	if (number > 0 && !files.is_store_told) /* it then checks the connections of the Raft port */
		records_query("CALL mha_roster()", QUERY_MS, store_told_cb, (void *)(intptr_t)number);
	is_ready = files.is_store_told && files.is_renewed && now_ms - files.changed_ms >= SETTLE_MS;
	outbox_send_object(controller, json_pack("{s:s,s:s,s:I,s:b}", "t", "cert-ca-report", "fingerprint",
	                                         trust_own()->fingerprint, "number", number, "ready", is_ready));
}
