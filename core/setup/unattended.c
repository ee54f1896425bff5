#include "core/setup/unattended.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/roster.h"
#include "core/os/resolve.h"
#include "core/setup/join_http.h"
#include "core/setup/local_api.h"
#include "core/setup/plan.h"
#include "core/setup/system/dialog.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void derive(const char *secret, const json_t *identity, struct token *t)
{
	STR_COPY(t->cluster, object_text(identity, "cluster"));
	STR_COPY(t->uuid, object_text(identity, "uuid"));
	STR_COPY(t->ca, object_text(identity, "ca"));
	join_secret_derive(secret, t);
}

int unattended_refuse_other_cluster(const char *own_uuid, const char *other, const char *other_uuid, struct err *e)
{
	return err_set(e, ERR_EXISTS,
	               "this host is already a member of a cluster (%s), but %.64s belongs to another one (%s)\n"
	               "hint: compare `mha-shell cluster status` on both. If a reinstalled host has created a second cluster, "
	               "stop mhad on that host and follow \"Reinstalling a host\" in automation.md",
	               own_uuid, other, other_uuid);
}

/* --- the first host --- */

/* entry is NAME[=ADDRESS] or NAME:ROLE[=ADDRESS]. */
static int add_host(struct unattended *u, char *entry, struct err *e)
{
	struct token *t = &u->hosts[u->count];
	char *text = strsep(&entry, "="), *name = strsep(&text, ":"), address[INET6_ADDRSTRLEN];

	if (u->count == CONFIG_NODES_MAX)
		return err_set(e, ERR_INVAL, "--hosts: a cluster has at most %d nodes", CONFIG_NODES_MAX);
	if (entry != NULL && !resolve_is_host_name(entry) && resolve_address(entry, address, e) != ERR_OK)
		return err_wrap(e, "--hosts: expected NAME=ADDRESS or NAME:arbiter=ADDRESS");
	str_copy(u->addresses[u->count], sizeof u->addresses[0], entry != NULL ? entry : name);
	name_fold_host(name);
	name_fold(text);
	if (!str_is_name(name) || (text != NULL && choice_find(node_role_names, text) < 0))
		return err_set(e, ERR_INVAL, "--hosts: invalid entry \"%.80s\": give node names, such as n2,n3:arbiter", name);
	STR_COPY(t->node, name);
	t->role = text != NULL ? node_role_of(text) : NODE_DATA;
	u->count++;
	return ERR_OK;
}

int unattended_read(struct unattended *u, const struct setup_options *o, struct err *e)
{
	AUTO(free_local) char *list = mem_strdup(o->hosts != NULL ? o->hosts : "");

	for (char *rest = list, *host; (host = strsep(&rest, ", \t\r\n")) != NULL;)
		if (host[0] != '\0')
			TRY(add_host(u, host, e));
	if (o->secret_file == NULL && o->hosts == NULL)
		return ERR_OK;
	if (o->secret_file == NULL || u->count == 0)
		return err_set(e, ERR_INVAL,
		               "give both --secret-file and --hosts, which names the hosts that the secret admits");
	return join_secret_read(o->secret_file, access(o->config, F_OK) != 0, u->secret, e);
}

bool unattended_was_admitted(const struct roster *r, const char *name)
{
	for (unsigned i = 0; i < r->count; i++)
		if (strcmp(r->nodes[i].name, name) == 0)
			return true;
	return false;
}

static int invite(const struct progress *p, const struct token *t, struct err *e)
{
	json_auto_t *body = NULL;
	char hash[sizeof t->secret];

	token_hash(t->secret, true, hash);
	body = json_pack("{s:s,s:s,s:s,s:s}", "name", t->node, "role", node_role_names[t->role], "proof", t->id, "hash", hash);
	dialog_say("the secret admits node %s (%s)", t->node, node_role_names[t->role]);
	return progress_post(p, "/v1/nodes", body, e);
}

/* They are not revoked, because a set-up may name its hosts in several runs. */
static void warn_about_other_names(const struct unattended *u, const struct progress *p)
{
	json_auto_t *reply = NULL;
	struct err e = ERR_INIT;
	const json_t *tokens;

	if (local_api_call(p->config, "/v1/tokens", NULL, &reply, &e) != ERR_OK)
		dialog_say("warning: could not list the unused join tokens: %s", e.text);
	tokens = json_object_get(reply, "join_tokens");
	for (size_t i = 0; i < json_array_size(tokens); i++) {
		const json_t *token = json_array_get(tokens, i);
		const char *node = object_text(token, "name") + strlen("join:");
		bool is_named = false;

		for (const struct token *t = u->hosts; t < u->hosts + u->count; t++)
			is_named |= strcmp(t->node, node) == 0;
		if (!is_named && object_text(token, "expires_at")[0] == '\0')
			dialog_say("warning: the secret of an earlier run still admits node %s: to revoke that, run `mha-shell "
			           "token drop join:%s`",
			           node, node);
	}
}

int unattended_invite(struct unattended *u, const struct progress *p, struct err *e)
{
	json_auto_t *body = json_pack("{s:s}", "lookup", p->config->node);
	json_auto_t *identity = NULL;
	struct roster roster;

	TRY(roster_load(p->config, &roster, e));
	TRY(local_api_call(p->config, "/v1/join", body, &identity, e));
	for (struct token *t = u->hosts; t < u->hosts + u->count; t++) {
		if (unattended_was_admitted(&roster, t->node))
			continue;
		derive(u->secret, identity, t);
		TRY(invite(p, t, e));
	}
	warn_about_other_names(u, p);
	return ERR_OK;
}

/* --- a joining host --- */

/* *ret is returned, also after a failure. The host's name may not resolve until it has booted. */
static int look_up(const char *host, uint16_t port, struct token *t, json_t **ret, struct err *e)
{
	char address[INET6_ADDRSTRLEN];

	if (resolve_address(host, address, e) != ERR_OK)
		return e->code = resolve_is_host_name(host) ? ERR_UNREACHABLE : ERR_INVAL;
	snprintf(t->addresses[0], sizeof t->addresses[0], strchr(address, ':') != NULL ? "[%s]:%u" : "%s:%u", address, port);
	t->address_count = 1;
	TRY(join_look_up(t, ret, e));
	if (object_text(*ret, "proof")[0] != '\0')
		return ERR_OK;
	if (json_is_true(json_object_get(*ret, "admitted")))
		return err_set(e, ERR_EXISTS,
		               "the cluster does not expect a node \"%s\": the secret admits each name only "
		               "once\n" UNATTENDED_REJOIN_HINT,
		               t->node, t->node, t->node);
	return err_set(e, ERR_REFUSED,
	               "the cluster does not expect a node \"%s\": `mhad init` has not finished, its --hosts lacks this name, "
	               "or the name was admitted before and needs a token from `mha-shell node add`",
	               t->node);
}

/* Any host could have answered. Only the proof makes the CA trusted, and all later requests verify that CA. */
static int authenticate(const char *secret, const json_t *identity, struct token *t, struct err *e)
{
	t->role = node_role_of(object_text(identity, "role"));
	derive(secret, identity, t);
	if (strcmp(t->id, object_text(identity, "proof")) != 0)
		return err_set(e, ERR_REFUSED,
		               "%s is not trusted: it was not set up with the same secret; compare the files on both hosts",
		               t->addresses[0]);
	return ERR_OK;
}

static int wait_for_cluster(const struct setup_options *o, uint16_t port, const char *secret, struct token *t, struct err *e)
{
	int64_t deadline_ms = clock_now_ms() + o->timeout_ms;
	struct err shown = ERR_INIT;

	for (;;) {
		json_auto_t *identity = NULL;
		int rc = look_up(o->token[0], port, t, &identity, e);

		if (rc == ERR_OK)
			return authenticate(secret, identity, t, e);
		if (rc == ERR_INVAL || rc == ERR_EXISTS || clock_now_ms() >= deadline_ms)
			return rc;
		if (strcmp(shown.text, e->text) != 0)
			dialog_say("waiting for %s: %s", o->token[0], e->text);
		shown = *e;
		sleep(1);
	}
}

static int describe_member(const char *host, const struct config *c, const struct roster *r, struct token *t, struct err *e)
{
	char address[INET6_ADDRSTRLEN];
	struct pki_subject found;

	TRY(resolve_address(host, address, e));
	STR_COPY(t->cluster, c->cluster);
	STR_COPY(t->uuid, r->uuid);
	t->role = c->role;
	if (join_identify(address, c->ports.peer, &found, e) == ERR_OK)
		return strcmp(found.uuid, r->uuid) == 0 ? ERR_OK
		                                        : unattended_refuse_other_cluster(r->uuid, host, found.uuid, e);
	dialog_say("warning: could not check that %s belongs to this host's cluster: %s", host, e->text);
	for (unsigned i = 0; i < r->count; i++)
		if (resolve_is_same(r->nodes[i].address, address))
			return ERR_OK;
	return err_set(e, ERR_REFUSED, "this host is already a member of cluster %s, which has no node at %s", c->cluster,
	               address);
}

static int find_token(const struct setup_options *o, const char *secret, struct token *t, struct err *e)
{
	AUTO(plan_free_local) struct plan *p = plan_new(o);
	AUTO(config_free_local) struct config *c = NULL;
	struct roster roster;

	t->mode = TLS_MANAGED;
	if (access(o->config, F_OK) != 0) {
		TRY(plan_check_host(e));
		TRY(plan_choose_name(p, NULL, e));
		STR_COPY(t->node, p->node);
		return wait_for_cluster(o, p->ports.peer, secret, t, e);
	}
	TRY(config_load_fresh(o->config, &c, e));
	STR_COPY(t->node, c->node);
	if (roster_load(c, &roster, NULL) == ERR_OK)
		return describe_member(o->token[0], c, &roster, t, e);
	return wait_for_cluster(o, c->ports.peer, secret, t, e);
}

static void wipe_secret(char (*secret)[JOIN_SECRET_BYTES])
{
	explicit_bzero(secret, sizeof *secret);
}

int unattended_token(const struct setup_options *o, struct token *t, struct err *e)
{
	AUTO(wipe_secret) char secret[JOIN_SECRET_BYTES] = "";

	if (o->token[1] != NULL || token_parse(o->token[0], t, NULL) == ERR_OK)
		return err_set(e, ERR_INVAL, "with --secret-file, give the address or name of the first host, and no token");
	TRY(join_secret_read(o->secret_file, false, secret, e));
	return find_token(o, secret, t, e);
}
