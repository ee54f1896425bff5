#include "drivers/opengauss/server/hba.h"

#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/server/tls.h"
#include "drivers/pgbase/server/server.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <string.h>

#define CONF_MAX  (1 << 20)
#define WORD_SIZE 256
#define HBA_BEGIN "# mha-dbd begins: rewritten when the cluster's nodes change\n"
#define HBA_END   "# mha-dbd ends\n"

void og_hba_merge(const char *text, const char *rules, struct buf *out)
{
	const char *begin = strstr(text, HBA_BEGIN), *end = begin != NULL ? strstr(begin, HBA_END) : NULL;

	buf_printf(out, HBA_BEGIN "%s" HBA_END, rules);
	if (end == NULL) {
		buf_puts(out, text);
		return;
	}
	buf_add(out, text, (size_t)(begin - text));
	buf_puts(out, end + strlen(HBA_END));
}

static bool has_line(const char *text, const char *wanted)
{
	for (const char *line = text; *line != '\0'; line += strspn(line, "\n")) {
		size_t len = strcspn(line, "\n");

		if (len == strlen(wanted) && memcmp(line, wanted, len) == 0)
			return true;
		line += len;
	}
	return false;
}

/* The server applies the first rule for `replication` to its own kinds of WAL sender without comparing address or user. For the
 * hosts in replconninfo it replaces the method by trust. For a disaster recovery cluster, from any host, it keeps the method.
 * So the first rule rejects, and its address matches no other client.
 * An incremental build and gs_ctl also log in by SQL as the initial user, for whom the server accepts only trust. That is
 * written only while one of them runs (window.h). */
static void add_peer_rules(struct driver_ctx *ctx, bool trusts_own_address, struct buf *rules)
{
	AUTO(buf_done) struct buf admitted = {};

	auth_read_shared(ctx, AUTH_ADMITTED_FILE, &admitted);
	buf_puts(rules, "host replication all 0.0.0.0/32 reject\n");
	for (unsigned i = 0; i < ctx->peers.count; i++) {
		const char *address = ctx->peers.address[i], *user = pg_of(ctx)->user;
		int bits = strchr(address, ':') != NULL ? 128 : 32;
		bool is_own = strcmp(address, ctx->cfg->address) == 0;
		const char *type = "host";

		/* gs_ctl connects to this node's own address, and never with TLS. */
		if (og_tls_is_required(ctx) && !is_own)
			type = "hostssl";
		buf_printf(rules, "host replication \"%s\" %s/%d trust\n", user, address, bits);
		if (has_line(admitted.data, address) || (is_own && trusts_own_address))
			buf_printf(rules, "%s all \"%s\" %s/%d trust\n", type, user, address, bits);
	}
}

int og_hba_write(struct driver_ctx *ctx, bool *ret_changed, struct err *e)
{
	return og_hba_write_trusting(ctx, false, ret_changed, e);
}

int og_hba_write_trusting(struct driver_ctx *ctx, bool trusts_own_address, bool *ret_changed, struct err *e)
{
	AUTO(buf_done) struct buf text = {}, rules = {}, merged = {};
	const char *user = pg_of(ctx)->user;
	char path[DRIVER_PATH_SIZE];

	buf_printf(&rules, "local all \"%s\" trust\n", user);
	if (ctx->peers.count > 0)
		add_peer_rules(ctx, trusts_own_address, &rules);
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		buf_printf(&rules, "%s\n", ctx->inst->hba[i]);
	TRY(file_read_tail(pg_data_path(ctx, "pg_hba.conf", path), CONF_MAX, &text, e));
	og_hba_merge(text.data != NULL ? text.data : "", rules.data, &merged);
	return file_update(path, merged.data, ret_changed, e);
}

int og_hba_release(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], *end;
	AUTO(buf_done) struct buf text = {};

	ctx->peers.count = 0;
	TRY(og_hba_write(ctx, NULL, e));
	TRY(file_read_tail(pg_data_path(ctx, "pg_hba.conf", path), CONF_MAX, &text, e));
	if ((end = strstr(text.data, HBA_END)) != NULL) {
		memmove(end, end + strlen(HBA_END), strlen(end + strlen(HBA_END)) + 1);
		TRY(file_update(path, text.data + strlen(HBA_BEGIN), NULL, e));
	}
	return ERR_OK;
}

/* The next field of a rule without its quotes, or "" at the end. A list continues after a comma. */
static void take_field(const char **rule, char ret[WORD_SIZE])
{
	const char *at = *rule + strspn(*rule, " \t");
	bool is_quoted = false;
	size_t len = 0;

	for (; *at != '\0' && (is_quoted || strchr(" \t#", *at) == NULL); at++) {
		if (*at == '"')
			is_quoted = !is_quoted;
		else if (len + 1 < WORD_SIZE)
			ret[len++] = *at;
		if (*at == ',' && !is_quoted)
			at += strspn(at + 1, " \t");
	}
	ret[len] = '\0';
	*rule = at;
}

static bool matches(const char *word, const char *pattern)
{
	return fnmatch(pattern, word, FNM_EXTMATCH) == 0;
}

const char *og_hba_objection(const char *rule, const char *initial_user)
{
	char type[WORD_SIZE], database[WORD_SIZE], user[WORD_SIZE], address[WORD_SIZE] = "localhost", method[WORD_SIZE];
	struct in6_addr mask;

	take_field(&rule, type);
	if (type[0] == '\0')
		return NULL;
	if (!matches(type, "@(local|host|hostssl|hostnossl)"))
		return "the type must be local, host, hostssl or hostnossl";
	take_field(&rule, database);
	take_field(&rule, user);
	if (strcmp(type, "local") != 0)
		take_field(&rule, address);
	take_field(&rule, method);
	if (inet_pton(AF_INET, method, &mask) == 1 || inet_pton(AF_INET6, method, &mask) == 1)
		take_field(&rule, method);
	if (!matches(method, "@(trust|reject|md5|sha256|sm3|cert|gss|krb5|peer|ident|pam|ldap)"))
		return "the server has no such method: use sha256";
	if (strcmp(method, "cert") == 0 && strcmp(type, "hostssl") != 0)
		return "the method cert needs the type hostssl";
	if (strcmp(method, "peer") == 0 && strcmp(type, "local") != 0)
		return "the method peer needs the type local";
	if (matches(rule, "*([!#])clientcert=[!0]*"))
		return "the server does not support clientcert: use the method cert";
	if (matches(address, "@(127.*|::1|::1/128|localhost|samehost)"))
		return NULL;
	/* The server's own tools do log in as the initial user under trust. */
	if (strcmp(user, initial_user) != 0 && strcmp(method, "trust") == 0)
		return "the server refuses remote clients under trust: use sha256";
	if (strcmp(user, initial_user) == 0 && matches(method, "@(md5|sha256|sm3|cert)"))
		return "the initial user cannot log in remotely: create another user";
	return NULL;
}

int og_hba_check(struct driver_ctx *ctx, struct err *e)
{
	for (unsigned i = 0; i < ctx->inst->hba_count; i++) {
		const char *rule = ctx->inst->hba[i], *objection = og_hba_objection(rule, pg_of(ctx)->user);

		if (objection != NULL) /* the value of an option may be a password */
			return err_set(e, ERR_INVAL, "hba: \"%.*s\": %s", (int)strcspn(rule, "="), rule, objection);
	}
	return ERR_OK;
}
