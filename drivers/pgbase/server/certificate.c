/* replication_tls replaces the server's certificate, so both ends can verify each other. replication_auth leaves a certificate
 * that the user has configured in place, because applications may verify it. Peers then verify the server
 * against its issuers (ADR 0104).
 *
 * The settings decide, not whether their files can be read now: a running server keeps what it has loaded, and a start fails
 * with the name of the file. Only may_substitute knows exceptions. */
#include "drivers/pgbase/server/certificate.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/key_pair.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define AUTHORITIES     "authorities.pem" /* the user's CA file and ours */
#define REVOKED         "revoked.pem"     /* exists while each of our CAs has a revocation list */
#define RELOAD_LIMIT_MS 2000
#define PEM_MAX         (4 << 20)
#define PATH_MAX_LEN    200                 /* primary_conninfo names it three times, and PostgreSQL keeps 1023 bytes of that */
#define REVOKED_MAX_LEN 160                 /* a fourth path fits only if they are this short */
#define SNAKEOIL        "ssl-cert-snakeoil" /* Debian's placeholder, which differs on each host */

/* Comments in PG_TLS_CONF: the node's file does not replace one of the user. Releases up to 0.4.0 wrote none. */
#define NO_CERTIFICATE "# no certificate is configured\n"
#define NO_AUTHORITY   "# no CA is configured\n"
/* Another one: the server uses this file, which no setting names. A renewal may remove it for a moment. */
#define STANDARD_CERTIFICATE "# server.crt is in use\n"

/* A file that the settings name. */
struct user_file {
	const char *setting;
	char path[PATH_MAX]; /* "": none */
	int error;           /* why it cannot be read; 0: it can */
};

/* What the user has configured, and what the server was given last. */
struct tls_state {
	struct user_file cert, key, ca;
	bool is_standard;         /* ssl_cert_file is not set */
	bool is_dormant;          /* only postgresql.conf names the files, and it leaves ssl off */
	struct buf text, written; /* PG_TLS_CONF, and its settings */
};

static enum replication_auth node_mode(const struct driver_ctx *ctx)
{
	return replication_auth_parse(ctx->inst->replication_tls);
}

enum replication_auth pg_auth(const struct driver_ctx *ctx)
{
	enum replication_auth group = auth_mode(ctx), mode = node_mode(ctx) > group ? node_mode(ctx) : group;

	return mode > AUTH_OFF ? mode : AUTH_OFF;
}

/* With a list for only some CAs, OpenSSL would refuse every certificate of the others. */
static int take_revocations(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	bool is_complete;
	int rc = auth_copy_revocations(ctx, PG_CERT, nullptr, &is_complete, nullptr, e);

	if (rc == ERR_OK && is_complete)
		return auth_copy_revocations(ctx, PG_CERT, REVOKED, &is_complete, nullptr, e);
	return file_exists(driver_path(ctx, REVOKED, path)) ? file_remove(path, e) : rc;
}

/* A server may start before there is a certificate: it loads it with a reload, and replicas wait until then. */
int pg_certificate_take(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (pg_auth(ctx) == AUTH_OFF)
		return ERR_OK;
	if (strlen(driver_path(ctx, PG_CERT, path)) > PATH_MAX_LEN)
		return err_set(e, ERR_INVAL, "state_dir is too long for encrypted replication: \"%s\" exceeds %d bytes", path,
		               PATH_MAX_LEN);
	int rc = auth_copy_certificate(ctx, PG_CERT, NULL, e);
	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	return take_revocations(ctx, e);
}

static void find_file(const struct driver_ctx *ctx, const struct buf *conf, const char *setting, const char *standard,
                      struct user_file *ret)
{
	const char *name = pg_conf_get(conf, setting) != NULL ? pg_conf_get(conf, setting) : standard;

	*ret = (struct user_file){.setting = setting};
	if (name[0] == '\0')
		return;
	if (name[0] == '/')
		str_copy(ret->path, sizeof ret->path, name);
	else
		snprintf(ret->path, sizeof ret->path, "%s/%s", ctx->inst->data_dir, name);
	if (access(ret->path, R_OK) != 0)
		ret->error = errno;
}

static bool is_dormant(const struct driver_ctx *ctx, const struct buf *conf)
{
	static const char *const names[] = {"ssl_cert_file", "ssl_key_file", "ssl_ca_file"};
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf file = {};
	bool is_only_there = true;

	if (pg_conf_get(conf, "ssl") != NULL)
		return pg_conf_is(conf, "ssl", "off");
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		const char *value = pg_conf_get(conf, names[i]);

		if (value == NULL)
			continue;
		if (file.len == 0)
			pg_conf_add_file(&file, pg_data_path(ctx, "postgresql.conf", path));
		if (!pg_conf_is(&file, names[i], value))
			is_only_there = false;
	}
	return is_only_there;
}

static bool has_comment(const struct tls_state *s, const char *comment)
{
	return s->text.len > 0 && strstr(s->text.data, comment) != NULL;
}

/* ssl = on alone asks for any certificate, unless the data directory has one under the standard name. */
static bool has_own_certificate(const struct tls_state *s, const struct buf *conf)
{
	if (pg_conf_is(conf, "ssl", "off") || s->cert.path[0] == '\0')
		return false;
	if (!s->is_standard)
		return true;
	return pg_conf_is(conf, "ssl", "on") && (s->cert.error != ENOENT || has_comment(s, STANDARD_CERTIFICATE));
}

/* settings: those of the user. */
static void state_init(const struct driver_ctx *ctx, const struct buf *settings, struct tls_state *s)
{
	static const struct buf none;
	const struct buf *conf = node_mode(ctx) <= AUTH_OFF ? settings : &none;
	char path[DRIVER_PATH_SIZE];

	*s = (struct tls_state){0};
	pg_conf_add_file(&s->written, driver_path(ctx, PG_TLS_CONF, path));
	if (file_read_tail(path, PEM_MAX, &s->text, NULL) != ERR_OK)
		buf_clear(&s->text);
	find_file(ctx, conf, "ssl_cert_file", "server.crt", &s->cert);
	find_file(ctx, conf, "ssl_key_file", "server.key", &s->key);
	find_file(ctx, conf, "ssl_ca_file", "", &s->ca);
	s->is_standard = pg_conf_get(conf, "ssl_cert_file") == NULL;
	s->is_dormant = is_dormant(ctx, conf);
	if (!has_own_certificate(s, conf))
		s->cert = s->key = (struct user_file){0};
}

static void state_done(struct tls_state *s)
{
	buf_done(&s->text);
	buf_done(&s->written);
}

static bool was_set_to(const struct driver_ctx *ctx, const struct tls_state *s, const char *setting, const char *file)
{
	char path[DRIVER_PATH_SIZE];

	return pg_conf_is(&s->written, setting, driver_path(ctx, file, path));
}

/* The user has not asked for this file. */
static bool is_optional(const struct tls_state *s, const struct user_file *f)
{
	return s->is_dormant || strstr(f->path, SNAKEOIL) != NULL;
}

/* Whether the node's file may replace one that cannot be read. It never replaces one that this node has used. It stays
 * where an earlier release has put it, because the server would not start after the upgrade. */
static bool may_substitute(const struct driver_ctx *ctx, const struct tls_state *s, const struct user_file *f,
                           const char *unconfigured)
{
	if (s->text.len == 0)
		return is_optional(s, f);
	if (!was_set_to(ctx, s, f->setting, PG_CERT))
		return false;
	return is_optional(s, f) || !has_comment(s, unconfigured);
}

static void add_file_setting(const struct driver_ctx *ctx, const char *name, const char *file, struct buf *b)
{
	char path[DRIVER_PATH_SIZE];

	buf_printf(b, "%s = ", name);
	pg_add_setting(b, driver_path(ctx, file, path));
	buf_puts(b, "\n");
}

static int write_authorities(const struct driver_ctx *ctx, const char *users, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf pem = {};

	TRY(file_read_tail(users, PEM_MAX, &pem, e));
	buf_puts(&pem, "\n");
	TRY(file_read_tail(driver_path(ctx, PG_CERT, path), PEM_MAX, &pem, e));
	return file_update(driver_path(ctx, AUTHORITIES, path), pem.data, NULL, e);
}

static void add_certificate(const struct driver_ctx *ctx, const struct tls_state *s, struct buf *b)
{
	bool is_readable = s->cert.error == 0 && s->key.error == 0;

	if (s->cert.path[0] == '\0') {
		buf_puts(b, NO_CERTIFICATE);
	} else if (is_readable || !may_substitute(ctx, s, &s->cert, NO_CERTIFICATE)) {
		if (s->is_standard)
			buf_puts(b, STANDARD_CERTIFICATE);
		return;
	}
	add_file_setting(ctx, "ssl_cert_file", PG_CERT, b);
	add_file_setting(ctx, "ssl_key_file", PG_CERT, b);
}

/* The last copy of the user's CA stays in use while the file cannot be read. Without a copy, the server gets the user's
 * setting. */
static int add_authorities(const struct driver_ctx *ctx, const struct tls_state *s, struct buf *b, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (s->ca.path[0] == '\0') {
		buf_puts(b, NO_AUTHORITY);
		add_file_setting(ctx, "ssl_ca_file", PG_CERT, b);
		if (file_exists(driver_path(ctx, REVOKED, path)))
			add_file_setting(ctx, "ssl_crl_file", REVOKED, b);
	} else if (s->ca.error == 0) {
		add_file_setting(ctx, "ssl_ca_file", AUTHORITIES, b);
		return write_authorities(ctx, s->ca.path, e);
	} else if (was_set_to(ctx, s, "ssl_ca_file", AUTHORITIES)) {
		add_file_setting(ctx, "ssl_ca_file", AUTHORITIES, b);
	} else if (may_substitute(ctx, s, &s->ca, NO_AUTHORITY)) {
		add_file_setting(ctx, "ssl_ca_file", PG_CERT, b);
	}
	return ERR_OK;
}

static int check_file(const struct driver_ctx *ctx, const struct tls_state *s, const struct user_file *f, struct err *e)
{
	const char *effect = "the server cannot reload its TLS files or start again";

	if (f->error == 0)
		return ERR_OK;
	if (was_set_to(ctx, s, f->setting, PG_CERT) && is_optional(s, f))
		return ERR_OK;
	if (was_set_to(ctx, s, f->setting, PG_CERT))
		effect = "the server uses the cluster's file instead";
	else if (was_set_to(ctx, s, f->setting, AUTHORITIES))
		effect = "the server uses an earlier copy";
	return err_set(e, ERR_REFUSED, "cannot read %s \"%.200s\" (%s): %s", f->setting, f->path, strerror(f->error), effect);
}

static int check_files(const struct driver_ctx *ctx, const struct tls_state *s, struct err *e)
{
	const struct user_file *const files[] = {&s->cert, &s->key, &s->ca};

	for (size_t i = 0; s->text.len > 0 && i < sizeof files / sizeof files[0]; i++)
		TRY(check_file(ctx, s, files[i], e));
	return ERR_OK;
}

int pg_certificate_check(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(state_done) struct tls_state s = {};

	if (pg_auth(ctx) == AUTH_OFF)
		return ERR_OK;
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	state_init(ctx, &conf, &s);
	return check_files(ctx, &s, e);
}

/* Without replication_auth the server gets the user's settings as they are. */
static bool would_stop_start(const struct driver_ctx *ctx, const struct tls_state *s, enum replication_auth mode,
                             const struct user_file *f)
{
	if (f->error == 0 || mode == AUTH_OFF)
		return f->error != 0;
	if (f == &s->ca)
		return !was_set_to(ctx, s, f->setting, AUTHORITIES) && !may_substitute(ctx, s, f, NO_AUTHORITY);
	return !may_substitute(ctx, s, &s->cert, NO_CERTIFICATE);
}

static int check_start(const struct driver_ctx *ctx, const struct buf *conf, enum replication_auth mode, bool has_data,
                       struct err *e)
{
	AUTO(state_done) struct tls_state s = {};
	const struct user_file *const files[] = {&s.cert, &s.key, &s.ca};

	if (mode == AUTH_OFF && !pg_conf_is(conf, "ssl", "on"))
		return ERR_OK;
	state_init(ctx, conf, &s);
	for (size_t i = 0; i < countof(files); i++) {
		const struct user_file *f = files[i];

		if (would_stop_start(ctx, &s, mode, f) &&
		    (has_data || strncmp(f->path, ctx->inst->data_dir, strlen(ctx->inst->data_dir)) != 0))
			return err_set(e, ERR_REFUSED, "cannot read %s \"%.200s\" (%s): the server cannot start", f->setting,
			               f->path, strerror(f->error));
	}
	if (s.cert.path[0] == '\0' || s.cert.error != 0 || s.key.error != 0)
		return ERR_OK;
	const char *flaw = pg_key_pair_flaw(s.cert.path, s.key.path);
	if (flaw != NULL)
		return err_set(e, ERR_REFUSED, "cannot use ssl_cert_file \"%.200s\" and its key: %s", s.cert.path, flaw);
	return ERR_OK;
}

int pg_certificate_check_start(const struct driver_ctx *ctx, const struct buf *conf, bool has_data, struct err *e)
{
	return check_start(ctx, conf, pg_auth(ctx), has_data, e);
}

int pg_tls_check(const struct driver_ctx *ctx, const struct buf *conf, struct err *e)
{
	static const char *const lists[] = {"ssl_crl_file", "ssl_crl_dir"};
	AUTO(buf_done) struct buf altered = {};

	if (node_mode(ctx) > AUTH_OFF)
		return ERR_OK;
	pg_conf_add_auto(&altered, ctx);
	if (pg_conf_is(&altered, "ssl", "off") || pg_conf_get(&altered, "ssl_ca_file") != NULL)
		return err_set(e, ERR_REFUSED,
		               "ALTER SYSTEM has set %s, so replicas cannot authenticate: reset it, or move it to "
		               "postgresql.conf",
		               pg_conf_is(&altered, "ssl", "off") ? "ssl = off" : "ssl_ca_file");
	for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
		if (pg_conf_get(conf, lists[i]) != NULL && !pg_conf_is(conf, lists[i], ""))
			return err_set(e, ERR_REFUSED,
			               "%s is set, so the server would refuse the cluster's certificates: remove it, or turn "
			               "authenticated replication off",
			               lists[i]);
	return ERR_OK;
}

int pg_certificate_check_auth(const struct driver_ctx *ctx, const struct buf *conf, struct err *e)
{
	TRY(check_start(ctx, conf, AUTH_PREFERRED, true, e));
	return pg_tls_check(ctx, conf, e);
}

int pg_tls_conf_write(const struct driver_ctx *ctx, const struct buf *conf, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf b = {};

	TRY(pg_certificate_take(ctx, e));
	buf_puts(&b, "");
	if (pg_auth(ctx) != AUTH_OFF && file_exists(driver_path(ctx, PG_CERT, path))) {
		AUTO(state_done) struct tls_state s = {};

		state_init(ctx, conf, &s);
		buf_puts(&b, "ssl = on\n");
		add_certificate(ctx, &s, &b);
		TRY(add_authorities(ctx, &s, &b, e));
	}
	return file_update(driver_path(ctx, PG_TLS_CONF, path), b.data, NULL, e);
}

/* Changes whenever one of the files is replaced. 0: the server uses none. */
static uint64_t stamp_files(const struct driver_ctx *ctx, const struct buf *conf, bool has_auth)
{
	static const char *const names[] = {PG_CERT, PG_TLS_CONF, AUTHORITIES, REVOKED};
	char path[DRIVER_PATH_SIZE];
	AUTO(state_done) struct tls_state s = {};
	uint64_t stamp = 0;

	state_init(ctx, conf, &s);
	if (has_auth || !s.is_dormant)
		stamp = file_stamp(s.cert.path) + file_stamp(s.key.path) + file_stamp(s.ca.path);
	/* A reload fails as a whole while a file cannot be read, so it is repeated when they all can. */
	if (has_auth && check_files(ctx, &s, NULL) != ERR_OK)
		stamp++;
	for (size_t i = 0; has_auth && i < sizeof names / sizeof names[0]; i++)
		stamp += file_stamp(driver_path(ctx, names[i], path));
	return stamp;
}

int pg_certificate_keep(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	bool has_auth = pg_auth(ctx) != AUTH_OFF;

	if (has_auth)
		TRY(pg_tls_conf_write(ctx, &conf, e));
	uint64_t stamp = stamp_files(ctx, &conf, has_auth);
	if (stamp != pg_of(ctx)->tls_stamp)
		TRY(pg_query(ctx, "SELECT pg_reload_conf()", RELOAD_LIMIT_MS, NULL, e));
	pg_of(ctx)->tls_stamp = stamp;
	if (has_auth)
		TRY(pg_tls_check(ctx, &conf, e));
	return ERR_OK;
}

void pg_tls_add_conninfo(const struct driver_ctx *ctx, const char *host, struct buf *out)
{
	enum replication_auth mode = pg_auth(ctx);
	char path[DRIVER_PATH_SIZE];
	struct auth_upstream upstream;

	if (mode == AUTH_OFF)
		return;
	auth_find_upstream(ctx, host, PG_CERT, &upstream);
	driver_path(ctx, PG_CERT, path);
	if (node_mode(ctx) == AUTH_REQUIRED || (node_mode(ctx) == AUTH_PREFERRED && mode == AUTH_PREFERRED)) {
		STR_COPY(upstream.ca, path);
		upstream.is_cluster_ca = true;
	}
	if (mode != AUTH_REQUIRED)
		buf_puts(out, " sslmode=prefer");
	else
		buf_puts(out, upstream.ca[0] != '\0' ? " sslmode=verify-ca" : " sslmode=require");
	pg_conninfo_add(out, "sslcert", path);
	pg_conninfo_add(out, "sslkey", path);
	/* libpq verifies the server whenever this file exists, and its default is a file of the user. */
	pg_conninfo_add(out, "sslrootcert", upstream.ca[0] != '\0' ? upstream.ca : "/nonexistent");
	/* It ignores a list that is missing. */
	if (!upstream.is_cluster_ca || strlen(driver_path(ctx, REVOKED, path)) > REVOKED_MAX_LEN)
		STR_COPY(path, "/nonexistent");
	pg_conninfo_add(out, "sslcrl", path);
}
