#include "drivers/postgresql/server/hba.h"

#include "core/base/try.h"
#include "core/config/default_rule.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/server/group_conf.h"

#include <stdlib.h>
#include <string.h>

#define WRITTEN         "hba.written" /* a copy, by which changes are noticed */
#define FILE_MAX        (1 << 20)
#define RELOAD_LIMIT_MS 2000

/* Where a certificate is required, the user's rules must not admit a peer's address without one. */
static void add_peer(const struct driver_ctx *ctx, const char *address, bool needs_certificate, struct buf *b)
{
	const char *user = ctx->inst->replication_user, *bits = strchr(address, ':') != NULL ? "128" : "32";

	buf_printf(b, "%s replication,postgres," PG_OWN_DATABASE " \"%s\" %s/%s trust%s\n",
	           needs_certificate ? "hostssl" : "host", user, address, bits,
	           needs_certificate ? " clientcert=verify-ca" : "");
	if (needs_certificate)
		buf_printf(b, "host replication,all \"%s\" %s/%s reject\n", user, address, bits);
}

static bool has_group_rules(const char *document)
{
	AUTO(buf_done) struct buf rules = {};

	document_pick(document, "all", "hba", &rules);
	return rules.len > 0;
}

int pg_hba_add_node_rules(const struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	AUTO(buf_done) struct buf document = {};

	TRY(document_read(ctx, "current", &document, e));
	bool has_rules = has_group_rules(document.data);
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		if (!has_rules || strstr(ctx->inst->hba[i], DEFAULT_RULE_FALLBACK) == NULL)
			buf_printf(out, "%s\n", ctx->inst->hba[i]);
	return ERR_OK;
}

int pg_hba_check_removal(const struct driver_ctx *ctx, const char *candidate, struct err *e)
{
	AUTO(buf_done) struct buf current = {};

	TRY(document_read(ctx, "current", &current, e));
	if (!has_group_rules(current.data) || has_group_rules(candidate))
		return ERR_OK;
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		if (strstr(ctx->inst->hba[i], DEFAULT_RULE_FALLBACK) != NULL)
			return err_set(e, ERR_INVAL,
			               "hba: without any rule, the initial rules in node.yaml would apply again: keep one, "
			               "such as \"host all all all reject\"");
	return ERR_OK;
}

int pg_hba_write(struct driver_ctx *ctx, const char *rules, struct err *e)
{
	bool needs_certificate = pg_auth(ctx) == AUTH_REQUIRED;
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf b = {};

	buf_printf(&b, "# Written by mha-dbd, which undoes changes: use `mha-shell group edit-config %s`.\n", ctx->inst->group);
	buf_printf(&b, "local all \"%s\" peer\n", pg_of(ctx)->user);
	for (unsigned i = 0; i < ctx->peers.count; i++)
		add_peer(ctx, ctx->peers.address[i], needs_certificate, &b);
	/* The first matching line wins, so the group's come before the node's own. */
	if (rules != NULL)
		buf_puts(&b, rules);
	else
		TRY(group_conf_hba(ctx, &b, e));
	TRY(pg_hba_add_node_rules(ctx, &b, e));
	TRY(file_update(driver_path(ctx, PG_HBA, path), b.data, NULL, e));
	return file_update(driver_path(ctx, WRITTEN, path), b.data, NULL, e);
}

bool pg_hba_is_modified(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf written = {}, found = {};

	if (file_read_tail(driver_path(ctx, WRITTEN, path), FILE_MAX, &written, NULL) != ERR_OK || written.len == 0)
		return false;
	if (file_read_tail(driver_path(ctx, PG_HBA, path), FILE_MAX, &found, NULL) != ERR_OK || found.len == 0)
		return true;
	return strcmp(found.data, written.data) != 0;
}

static bool is_among(const char *word, const char *const *words)
{
	while (*words != NULL && strcmp(word, *words) != 0)
		words++;
	return *words != NULL;
}

static bool is_plausible(const char *rule)
{
	static const char *const types[] = {"local", "host", "hostssl", "hostnossl", "hostgssenc", "hostnogssenc", NULL};
	static const char *const methods[] = {"trust", "reject", "scram-sha-256", "md5",  "password", "gss",   "ident",
	                                      "peer",  "ldap",   "radius",        "cert", "pam",      "oauth", NULL};
	AUTO(free_local) char *copy = mem_strdup(rule);
	char *rest = NULL, *word = strtok_r(copy, " \t", &rest);
	bool is_valid = word == NULL || word[0] == '#' || strncmp(word, "include", 7) == 0 || strchr(rule, '"') != NULL;

	if (!is_valid && is_among(word, types)) {
		int before_method = strcmp(word, "local") == 0 ? 2 : 3;

		while (!is_valid && (word = strtok_r(NULL, " \t#", &rest)) != NULL)
			is_valid = before_method-- <= 0 && is_among(word, methods);
	}
	return is_valid;
}

int pg_hba_check(const struct driver_ctx *ctx, struct err *e)
{
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		if (!is_plausible(ctx->inst->hba[i]))
			return err_set(e, ERR_INVAL, "invalid hba rule \"%.100s\": expected TYPE DATABASE USER ADDRESS METHOD",
			               ctx->inst->hba[i]);
	return ERR_OK;
}

int pg_peers(struct driver_ctx *ctx, struct err *e)
{
	TRY(pg_hba_write(ctx, NULL, e));
	/* Also when the file is unchanged: an earlier attempt may have failed before the reload. */
	if (ctx->server_pid != 0)
		TRY(pg_query(ctx, "SELECT pg_reload_conf()", RELOAD_LIMIT_MS, NULL, e));
	return ERR_OK;
}
