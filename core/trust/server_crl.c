#include "core/trust/server_crl.h"

#include "core/base/clock.h"
#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/crypto/crl.h"
#include "core/crypto/rotation.h"
#include "core/crypto/trust_files.h"
#include "core/crypto/trust_watch.h"
#include "core/host/nodes.h"
#include "core/host/revoked.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/records.h"
#include "core/records/secrets.h"
#include "core/trust/trust.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ASK_MS  1000
#define READ_MS 3000

/* Everything that makes the list of this node outdated. */
struct basis {
	unsigned revocations;
	uint32_t cas, groups; /* hashes */
};

static struct {
	struct basis wanted, saved;
	json_int_t serial; /* of the requests since `wanted` has changed */
	int64_t asked_ms;
	char *cas; /* owned */
	unsigned files_seen;
	bool has_complained;
} crl;

static char *path_of(const struct config_instance *inst, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/config/%s/" AUTH_REVOKED_FILE, this_node->config->state_dir, inst->group);
	return ret;
}

static struct basis find_basis(void)
{
	const struct config *c = this_node->config;
	struct basis b = {.revocations = nodes_revocations(), .cas = str_hash(crl.cas, strlen(crl.cas))};

	for (unsigned i = 0; i < c->instances_count; i++)
		b.groups += str_hash(c->instances[i].group, strlen(c->instances[i].group));
	return b;
}

static bool has_read_cas(void)
{
	char *pem;

	if (crl.cas != nullptr && !trust_watch_has_changed(&crl.files_seen))
		return true;
	if (trust_files_load(this_node->config, TRUST_CA, &pem, nullptr) != ERR_OK) {
		crl.files_seen = 0;
		return false;
	}
	free(crl.cas);
	crl.cas = pem;
	return true;
}

void server_crl_tick(void)
{
	int controller = node_is_controller() ? this_node->self : heartbeats_controller();
	struct basis now;

	if (!trust_is_managed() || !this_node->member.is_member || !trust_has_servers(this_node->config) || !has_read_cas())
		return;
	now = find_basis();
	if (memcmp(&now, &crl.wanted, sizeof now) != 0) {
		crl.wanted = now;
		crl.serial++;
		crl.asked_ms = 0;
	}
	if (controller == NODE_NONE || memcmp(&now, &crl.saved, sizeof now) == 0 ||
	    (crl.asked_ms != 0 && clock_now_ms() - crl.asked_ms < ASK_MS))
		return;
	crl.asked_ms = clock_now_ms();
	outbox_send_object(controller, json_pack("{s:s,s:I}", "t", "cert-list-request", "serial", crl.serial));
}

/* The controller no longer has the key of a CA that is being replaced, so that CA's last list stays. */
static int save_for(const struct config_instance *inst, const char *lists, struct err *e)
{
	struct buf known = {}, selected = {};
	char path[PATH_MAX];
	bool has_all;
	int rc;

	buf_puts(&known, lists);
	rc = file_read_tail(path_of(inst, path), AUTH_REVOKED_MAX, &known, e);
	buf_puts(&selected, "");
	has_all = crl_select(crl.cas, known.data, &selected);
	if (rc != ERR_OK || strcmp(known.data + strlen(lists), selected.data) != 0)
		rc = save_file(path, selected.data, selected.len, 0640, e);
	if (rc == ERR_OK && !has_all)
		rc = err_set(e, ERR_NOTFOUND, "the leader does not have the key of each CA in " TRUST_CA);
	buf_done(&known);
	buf_done(&selected);
	return rc;
}

static void take_lists(const json_t *frame)
{
	const struct config *c = this_node->config;
	struct err e = ERR_INIT;
	bool is_saved = true;

	if (crl.cas == nullptr || object_number(frame, "serial") != crl.serial)
		return;
	for (unsigned i = 0; i < c->instances_count; i++)
		if (engine_of(c->instances[i].engine)->has_replication_auth &&
		    save_for(&c->instances[i], object_text(frame, "lists"), &e) != ERR_OK)
			is_saved = false;
	if (is_saved)
		crl.saved = crl.wanted;
	else if (!crl.has_complained)
		log_warn("tls", "the revocation list of the database servers is incomplete: %s -> retrying", e.text);
	crl.has_complained = !is_saved;
}

/* --- the controller's side --- */

struct request {
	char node[NAME_SIZE];
	json_int_t serial;
};

/* A restored store may lack revocations that the nodes remember. */
static void add_remembered(struct buf *serials)
{
	struct revoked remembered = {};
	char *lines, *rest;

	revoked_load(&remembered);
	rest = lines = revoked_lines(&remembered);
	for (const char *line; (line = strsep(&rest, "\n")) != nullptr;)
		if (line[0] != '\0' && strlen(line) != ROTATION_MARK_SIZE - 1)
			buf_printf(serials, "%s\n", line);
	free(lines);
	free(remembered.list);
}

static int sign_one(const PGresult *cas, int row, const char *serials, struct buf *lists, struct err *e)
{
	AUTO(mem_free_secret_local) char *key = nullptr;

	TRY(secrets_decrypt(CIPHER_CONTEXT_CA, PQgetvalue(cas, row, 1), &key, e));
	return crl_sign(PQgetvalue(cas, row, 0), key, serials, lists, e);
}

static void sign_all(const PGresult *cas, struct buf *lists)
{
	AUTO(buf_done) struct buf serials = {};

	buf_puts(&serials, PQgetvalue(cas, 0, 2));
	add_remembered(&serials);
	for (int row = 0; row < PQntuples(cas); row++) {
		struct err e = ERR_INIT;

		if (sign_one(cas, row, serials.data, lists, &e) != ERR_OK)
			log_debug("tls", "no revocation list: %s", e.text); /* the node that has asked warns */
	}
}

static void cas_read(void *arg, const struct store_answer *got)
{
	struct request *r = arg;
	int node = codec_node(this_node->config, r->node);
	struct buf lists = {};

	if (node != NODE_NONE && got->outcome == STORE_DONE && PQntuples(got->res) > 0) {
		buf_puts(&lists, "");
		sign_all(got->res, &lists);
		outbox_send_object(node,
		                   json_pack("{s:s,s:I,s:s}", "t", "cert-list", "serial", r->serial, "lists", lists.data));
	}
	buf_done(&lists);
	free(r);
}

/* A node revokes its earlier certificates with a mark, which a list cannot express, so they are taken from the table. */
static void answer(int node, const json_t *frame)
{
	struct request *r = mem_alloc(sizeof *r);

	STR_COPY(r->node, node_name(node));
	r->serial = object_number(frame, "serial");
	records_query("SELECT cert, key, (SELECT coalesce(group_concat(serial || char(10), ''), '') FROM certificate c "
	              "WHERE revoked_at > 0 OR kind = 'node' AND EXISTS (SELECT 1 FROM certificate WHERE kind = 'node' AND "
	              "name = c.name AND (length(serial), serial) > (length(c.serial), c.serial))) FROM secret_ca",
	              READ_MS, cas_read, r);
}

void server_crl_frame(int node, const char *type, const json_t *frame)
{
	if (strcmp(type, "cert-list") == 0)
		take_lists(frame);
	else if (strcmp(type, "cert-list-request") == 0 && node_is_controller() && trust_is_managed())
		answer(node, frame);
}
