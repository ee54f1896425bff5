#include "shell/commands/existing.h"

#include "core/base/clock.h"
#include "core/base/file.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/choice.h"
#include "core/config/engine.h"
#include "core/crypto/pki.h"
#include "core/os/resolve.h"
#include "shell/client/api.h"
#include "shell/commands/backup.h"
#include "shell/commands/restore_point.h"

#include <assert.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

struct request {
	struct shell *sh;
	const struct options *options;
	const char *const *args;
	const json_t *reply;
	const json_t *item; /* the entry of the kind's list that is named args[0] */
};

/* This and each compare_ function return ERR_EXISTS for the same thing, ERR_OK for none, and ERR_REFUSED for another one. */
static int compare(const char *what, const char *found, const char *wanted, struct err *e)
{
	if (wanted == NULL || strcmp(found, wanted) == 0)
		return ERR_EXISTS;
	return err_set(e, ERR_REFUSED, "it already exists with %s %s, not %s", what, found, wanted);
}

static int compare_node(const struct request *r, struct err *e)
{
	return compare("role", node_role_names[node_role_of(api_string(r->item, "role"))], r->options->role, e);
}

static int compare_token(const struct request *r, struct err *e)
{
	const char *expiry = api_string(r->item, "expires_at");
	char now[32];

	if (expiry[0] != '\0' && strcmp(expiry, clock_format_wall(clock_wall_ms(), now)) < 0)
		return err_set(e, ERR_REFUSED, "it has expired: omit --if-not-exists to replace it");
	return compare("role", api_string(r->item, "role"), r->options->role, e);
}

static int compare_owner(const json_t *reply, const char *address, const char *owner, struct err *e)
{
	const json_t *vips = json_object_get(reply, "vips");

	for (size_t i = 0; i < json_array_size(vips); i++) {
		const char *found = api_string(json_array_get(vips, i), "owner");

		if (strncmp(found, "group:", strlen("group:")) == 0 && strchr(owner, ':') == NULL)
			found += strlen("group:");
		if (resolve_is_same(api_string(json_array_get(vips, i), "address"), address))
			return compare("owner", found, owner, e);
	}
	return ERR_OK;
}

static int compare_vip(const struct request *r, struct err *e)
{
	return compare_owner(r->reply, r->args[0], r->args[1], e);
}

static int compare_group(const struct request *r, struct err *e)
{
	const struct options *o = r->options;
	const json_t *primary = object_find(json_object_get(r->item, "instances"), "node", api_string(r->item, "primary"));
	char port[32];

	if (o->engine != NULL && compare("engine", api_string(r->item, "engine"), engine_spell(o->engine), e) != ERR_EXISTS)
		return e->code;
	if (api_int(primary, "port", 0) != 0 && compare("port", api_text(primary, "port", port), o->port, e) != ERR_EXISTS)
		return e->code;
	if (o->vip != NULL && compare_owner(r->reply, o->vip, r->args[0], e) != ERR_EXISTS)
		return err_set(e, ERR_REFUSED, "it already exists without the VIP %s: use `mha-shell vip add`", o->vip);
	if (!o->no_wait && str_is_one_of(api_string(r->item, "state"), "new|creating") &&
	    group_create_wait(r->sh, r->args[0], e) != ERR_OK)
		return e->code;
	return ERR_EXISTS;
}

static int compare_rule(const struct request *r, struct err *e)
{
	return compare("expression", api_string(r->item, "expression"), r->args[1], e);
}

/* The message shows no URL, which may contain a token. */
static int compare_sink(const struct request *r, struct err *e)
{
	if (strcmp(api_string(r->item, "target"), r->args[1]) != 0)
		return err_set(e, ERR_REFUSED, "it already exists with another target");
	return ERR_EXISTS;
}

static int compare_repository(const struct request *r, struct err *e)
{
	const char *found = api_string(r->reply, "repository"), *wanted = r->args[0];
	size_t len = strlen(found);

	if (strcmp(api_string(r->reply, "mode"), "on") != 0)
		return ERR_OK;
	if (strncmp(wanted, "file://", strlen("file://")) == 0)
		wanted += strlen("file://");
	if (strncmp(wanted, found, len) != 0 || wanted[len + strspn(wanted + len, "/")] != '\0')
		return err_set(e, ERR_REFUSED, "the backups already go to %s", found);
	return ERR_EXISTS;
}

/* A certificate is of use only with its key, so it exists if --out has a valid one. */
static int compare_certificate(const struct request *r, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf pem = {};
	struct pki_info info = {};

	if (r->options->out_dir == NULL)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/admin.pem", r->options->out_dir);
	if (file_read_tail(path, PKI_PEM_MAX, &pem, NULL) != ERR_OK || pem.len == 0)
		return ERR_OK;
	if (pki_describe(pem.data, &info, NULL) != ERR_OK)
		return ERR_OK;

	const json_t *listed = object_find(json_object_get(r->reply, "certificates"), "serial", info.serial);
	if (listed == NULL || api_string(listed, "revoked")[0] != '\0' || info.not_after_s * 1000 < clock_wall_ms())
		return ERR_OK;
	return compare("name", info.subject.name, r->args[0], e);
}

static const struct kind {
	existing_fn *add;
	const char *noun;
	unsigned arg_count; /* with fewer, the command does something else */
	const char *path;   /* NULL: the command's own ERR_EXISTS decides */
	const char *list;
	int (*compare)(const struct request *r, struct err *e);
} kinds[] = {
        {cluster_init, "cluster", 0, NULL, NULL, NULL},
        {node_add, "node", 1, "/v1/nodes", "nodes", compare_node},
        {group_create, "group", 1, "/v1/status", "groups", compare_group},
        {vip_add, "VIP", 2, "/v1/vips", NULL, compare_vip},
        {user_add, "user", 1, "/v1/users", "users", NULL},
        {token_add, "API token", 1, "/v1/tokens", "tokens", compare_token},
        {cert_issue, "certificate", 1, "/v1/certs", NULL, compare_certificate},
        {backup_init, "backup repository", 1, "/v1/backup", NULL, compare_repository},
        {restore_point_add, "restore point", 1, NULL, NULL, NULL},
        {alert_rule, "alert rule", 2, "/v1/alerts", "rules", compare_rule},
        {alert_sink, "alert sink", 2, "/v1/alerts", "sinks", compare_sink},
};

static int look(const struct kind *k, struct request r, struct err *e)
{
	json_auto_t *reply = NULL;
	int rc = api_get(r.sh, k->path, &reply, e);

	if (rc != ERR_OK)
		return rc;
	r.reply = reply;
	r.item = object_find(json_object_get(reply, k->list), "name", r.args[0]);
	if (json_is_false(json_object_get(reply, "quorum")))
		return api_check_quorum(r.sh, reply, e);
	if (k->list != NULL && r.item == NULL)
		return ERR_OK;
	rc = k->compare != NULL ? k->compare(&r, e) : ERR_EXISTS;
	return rc == ERR_REFUSED ? err_wrap(e, "could not add the %s", k->noun) : rc;
}

static int report_unchanged(struct shell *sh, const struct kind *k)
{
	json_auto_t *reply = json_pack("{s:i,s:b}", "version", 1, "unchanged", true);

	buf_clear(&sh->hint);
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	shell_say("the %s already exists; nothing was changed", k->noun);
	return ERR_OK;
}

int existing_run(existing_fn *add, struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const struct request r = {.sh = sh, .options = o, .args = args};
	const struct kind *k = kinds;
	struct err ignored = ERR_INIT;
	int rc;

	for (; k->add != add; k++)
		assert(k + 1 < kinds + countof(kinds));
	for (unsigned i = 0; i < k->arg_count; i++)
		if (args[i] == NULL)
			return err_set(e, ERR_INVAL, "--if-not-exists requires all arguments of %s %s", o->words[0],
			               o->words[1]);
	rc = k->path != NULL ? look(k, r, e) : ERR_OK;
	if (rc == ERR_OK) {
		rc = add(sh, o, args, e);
		/* Another host may have been faster. Or something else exists, such as the VIP of a new group. */
		if (rc == ERR_EXISTS && k->path != NULL && look(k, r, &ignored) != ERR_EXISTS)
			return rc;
	}
	return rc == ERR_EXISTS ? report_unchanged(sh, k) : rc;
}
