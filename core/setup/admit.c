#include "core/setup/admit.h"

#include "core/base/save.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/config_conflicts.h"
#include "core/config/roster.h"
#include "core/crypto/pki.h"
#include "core/crypto/trust_files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool admit_is_member(const struct config *c, const struct token *t)
{
	struct roster roster;

	return roster_load(c, &roster, NULL) == ERR_OK && strcmp(roster.uuid, t->uuid) == 0;
}

int admit_check_not_removed(const struct config *c, struct err *e)
{
	struct roster roster;

	if (roster_load(c, &roster, NULL) != ERR_OK)
		return ERR_OK;
	for (const struct roster_node *n = roster.nodes; n < roster.nodes + roster.count; n++)
		if (n->is_removed && strcmp(n->name, c->node) == 0)
			return err_set(e, ERR_REFUSED,
			               "node %s was removed from cluster %s: to rejoin, stop mhad here, empty %s (keep backup/ "
			               "if you need it), and run `mhad join` with a token from `mha-shell node add %s`",
			               c->node, c->cluster, c->state_dir, c->node);
	return ERR_OK;
}

static int check_fresh(const struct config *c, const struct token *t, struct err *e)
{
	struct roster roster;
	bool has_roster = roster_load(c, &roster, NULL) != ERR_NOTFOUND;
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/store/node.json", c->state_dir);
	json_auto_t *identity = json_load_file(path, 0, NULL);

	if (identity == NULL && !save_is_absent(path))
		return err_set(e, ERR_IO, "%s is unreadable or damaged: restore it, or empty %s to join as a new node", path,
		               c->state_dir);
	if (object_text(identity, "cluster_uuid")[0] == '\0' && !trust_files_has(c, TRUST_CERT) && !has_roster)
		return ERR_OK;
	if (strcmp(object_text(identity, "state"), "embedded") == 0)
		return err_set(e, ERR_REFUSED,
		               "%s contains an application's embedded store: run `mha-shell cluster init` here to turn it into "
		               "a cluster that other hosts can join, or empty the directory to discard it",
		               c->state_dir);
	return err_set(e, ERR_REFUSED,
	               "this host is already a member of a cluster (%s)%s: to rejoin, remove it from that cluster (`mha-shell "
	               "node remove %s`), stop mhad here, empty %s (keep backup/ if you need it), and use a new join token",
	               c->state_dir, has_roster && !admit_is_member(c, t) ? ", and the join token is for another one" : "",
	               c->node, c->state_dir);
}

/* --- the answer --- */

static int check_cert(const struct config *c, const struct token *t, const struct trust_pair *p, struct err *e)
{
	struct pki_info info;

	TRY(pki_describe(p->ca, &info, e));
	if (strcmp(info.fingerprint, t->ca) != 0)
		return err_set(e, ERR_PROTOCOL, "the CA does not match the join token");
	TRY(pki_check(p->ca, p->cert, p->key, e));
	TRY(pki_describe(p->cert, &info, e));
	if (info.subject.kind != PKI_NODE || strcmp(info.subject.name, c->node) != 0 || strcmp(info.subject.uuid, t->uuid) != 0)
		return err_set(e, ERR_PROTOCOL, "it was issued for \"%s\"", info.subject.name);
	return ERR_OK;
}

static int save_roster(const struct config *c, const json_t *answer, const char *uuid, struct err *e)
{
	AUTO(free_local) char *text = json_dumps(json_object_get(answer, "roster"), JSON_COMPACT);
	char path[PATH_MAX];
	struct roster roster;
	struct stat st;

	TRY(roster_parse(text != NULL ? text : "", &roster, e));
	if (strcmp(roster.uuid, uuid) != 0)
		return err_set(e, ERR_PROTOCOL, "the response comes from a different cluster");
	TRY(roster_save(c, &roster, e));
	snprintf(path, sizeof path, "%s/roster", c->state_dir);
	if (geteuid() != 0 || stat(path, &st) != 0)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/roster/nodes.json", c->state_dir);
	if (lchown(path, st.st_uid, st.st_gid) != 0)
		return err_sys(e, errno, "could not set the owner of %s", path);
	return ERR_OK;
}

static int take_answer(const struct config *c, const struct token *t, const char *text, const char *key, struct err *e)
{
	json_auto_t *o = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
	const char *cert = json_string_value(json_object_get(o, "cert")), *ca = json_string_value(json_object_get(o, "ca"));
	struct trust_pair p = {cert, key, ca};

	if (cert == NULL || ca == NULL)
		return err_set(e, ERR_PROTOCOL, "invalid response");
	if (key == NULL)
		return save_roster(c, o, t->uuid, e);
	if (check_cert(c, t, &p, e) != ERR_OK)
		return err_wrap(e, "the received certificate is not usable");

	/* The roster comes first: a running node opens its ports as soon as it sees the certificate. */
	TRY(save_roster(c, o, t->uuid, e));
	TRY(trust_files_save(c, TRUST_CA, ca, e));
	return trust_files_save_pair(c, &p, e);
}

/* --- all of it --- */

static char *make_body(const struct config *c, const struct token *t, const char *request, bool is_renewal)
{
	json_auto_t *o =
	        json_pack("{s:s,s:s,s:s,s:s,s:s,s:i,s:i,s:i,s:s,s:s}", "node", c->node, "id", t->id, "secret", t->secret,
	                  "request", request, "address", c->address, "peer_port", c->ports.peer, "raft_port", c->ports.raft,
	                  "sql_port", c->ports.sql, "role", node_role_names[c->role], "failure_domain", c->failure_domain);

	if (is_renewal)
		json_object_set_new(o, "renew", json_true());
	return json_dumps(o, JSON_COMPACT);
}

int admit_node(const struct config *c, const struct token *t, struct join_reply *reply, struct err *e)
{
	AUTO(free_local) char *request = NULL;
	AUTO(mem_free_secret_local) char *key = NULL;

	TRY(check_fresh(c, t, e));
	TRY(config_check_addresses(c, e));
	TRY(trust_files_make_dirs(c, e));
	if (t->mode == TLS_MANAGED)
		TRY(pki_request_new(c->node, &request, &key, e));

	AUTO(mem_free_secret_local) char *body = make_body(c, t, request != NULL ? request : "", false);
	int rc = join_post(c, t, body, reply, e);

	if (rc == ERR_AMBIGUOUS)
		snprintf(reply->hint, sizeof reply->hint,
		         "if `mha-shell node list` shows this node, remove it and use a new join token%s",
		         t->mode == TLS_FILES
		                 ? "; otherwise check whether tls.cert has expired or is revoked (`mha-shell cert show`)"
		                 : "");
	TRY(rc);

	AUTO(free_local) char *answer = reply->text;

	rc = take_answer(c, t, answer, key, e);
	if (rc != ERR_OK)
		STR_COPY(reply->hint, "the join token has been used: run `mha-shell node remove`, then create a new one");
	return rc;
}

int admit_renew(const struct config *c, const struct token *t, struct join_reply *reply, struct err *e)
{
	AUTO(free_local) char *request = NULL;
	AUTO(mem_free_secret_local) char *key = NULL;

	if (strcmp(t->node, c->node) != 0 || !admit_is_member(c, t))
		return err_set(e, ERR_REFUSED, "the token is for the member \"%s\" of cluster %s, which this host is not",
		               t->node, t->cluster);
	TRY(pki_request_new(c->node, &request, &key, e));
	AUTO(mem_free_secret_local) char *body = make_body(c, t, request, true);

	TRY(join_post(c, t, body, reply, e));
	AUTO(free_local) char *answer = reply->text;

	TRY(take_answer(c, t, answer, key, e));

	/* This node may have left a replacement of the CA halfway. */
	trust_files_remove(c, TRUST_PINNED);
	trust_files_remove(c, TRUST_PREVIOUS);
	return ERR_OK;
}

int admit_preview(const struct token *t, json_t **ret, struct join_reply *reply, struct err *e)
{
	json_auto_t *request = json_pack("{s:s,s:s,s:b}", "id", t->id, "secret", t->secret, "preview", true);
	AUTO(mem_free_secret_local) char *body = json_dumps(request, JSON_COMPACT);

	TRY(join_post(NULL, t, body, reply, e));
	AUTO(free_local) char *text = reply->text;
	json_auto_t *answer = json_loads(text, JSON_REJECT_DUPLICATES, NULL);

	*ret = json_incref(json_object_get(answer, "layout"));
	if (*ret == NULL)
		return err_set(e, ERR_PROTOCOL, "invalid response");
	return ERR_OK;
}
