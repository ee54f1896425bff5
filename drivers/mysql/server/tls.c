#include "drivers/mysql/server/tls.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdcountof.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define TRUSTED       "ca.pem" /* the cluster's CA, and the one in `settings` */
#define REVOKED       "revoked.pem"
#define STALE         "tls-stale" /* exists while the running server has older files than these */
#define PEM_MAX       (1 << 20)
#define TOOL_LIMIT_MS 10000

bool tls_is_option(const char *name)
{
	return strcmp(name, "ssl_ca") == 0 || strcmp(name, "ssl_capath") == 0 || strcmp(name, "ssl_cert") == 0 ||
	       strcmp(name, "ssl_key") == 0;
}

const char *tls_certificate(const struct driver_ctx *ctx, char *buf)
{
	return auth_mode(ctx) >= AUTH_PREFERRED && file_exists(driver_path(ctx, TLS_PEER, buf)) ? buf : NULL;
}

static int add_own_ca(const struct driver_ctx *ctx, struct buf *trusted, struct err *e)
{
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE + OPTION_VALUE_SIZE];

	if (!options_get(ctx, "ssl_ca", value))
		return ERR_OK;
	snprintf(path, sizeof path, "%s/%s", value[0] == '/' ? "" : ctx->inst->data_dir, value);
	return file_read_tail(path, PEM_MAX, trusted, e) == ERR_OK ? ERR_OK : err_wrap(e, "ssl_ca");
}

/* With a revocation list, the server wants one for every CA, and refuses the certificates of the others. */
static bool has_only_our_ca(const struct driver_ctx *ctx)
{
	static const char *const names[] = {"ssl_ca", "ssl_capath", "ssl_crl", "ssl_crlpath"};
	char value[OPTION_VALUE_SIZE];

	for (size_t i = 0; i < countof(names); i++)
		if (options_get(ctx, names[i], value))
			return false;
	return true;
}

static bool can_use_revocations(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	bool is_complete;

	return has_only_our_ca(ctx) && file_exists(driver_path(ctx, REVOKED, path)) &&
	       auth_copy_revocations(ctx, TLS_PEER, nullptr, &is_complete, nullptr, nullptr) == ERR_OK && is_complete;
}

/* ERR_NOTFOUND: the node has no certificate yet. */
static int write_files(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf peer = {};
	AUTO(buf_done) struct buf trusted = {};
	bool is_changed = false, has_new_list = false, is_complete;

	TRY(auth_copy_certificate(ctx, TLS_PEER, NULL, e));
	TRY(file_read_tail(driver_path(ctx, TLS_PEER, path), PEM_MAX, &peer, e));
	int rc = add_own_ca(ctx, &trusted, e);
	if (rc == ERR_NOTFOUND)
		return e->code = ERR_INVAL;
	TRY(rc);
	const char *certificates = peer.data != NULL ? strstr(peer.data, "-----BEGIN CERTIFICATE") : NULL;
	buf_printf(&trusted, "\n%s", certificates != NULL ? certificates : "");
	TRY(file_update(driver_path(ctx, TRUSTED, path), trusted.data, &is_changed, e));
	TRY(auth_copy_revocations(ctx, TLS_PEER, REVOKED, &is_complete, &has_new_list, e));
	if (is_changed || has_new_list)
		TRY(file_update(my_run_path(ctx, STALE, path), "", NULL, e));
	return ERR_OK;
}

int tls_fetch(const struct driver_ctx *ctx, struct err *e)
{
	struct err why = ERR_INIT;
	int rc = auth_mode(ctx) >= AUTH_PREFERRED ? write_files(ctx, &why) : ERR_OK;

	return rc == ERR_OK || rc == ERR_NOTFOUND ? ERR_OK : err_set(e, why.code, "%s", why.text);
}

static bool has_own_certificate(const struct driver_ctx *ctx)
{
	char value[OPTION_VALUE_SIZE];

	return options_get(ctx, "ssl_cert", value);
}

static bool is_switched_off(const struct driver_ctx *ctx)
{
	char value[OPTION_VALUE_SIZE];

	if (options_get(ctx, "ssl", value))
		return fnmatch("@(0|off|false)", value, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
	return options_get(ctx, "skip_ssl", value) || options_get(ctx, "disable_ssl", value);
}

int tls_check_files(const struct driver_ctx *ctx, bool has_data, struct err *e)
{
	static const char *const names[] = {"ssl_cert", "ssl_key"};
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE + OPTION_VALUE_SIZE];

	if (!has_own_certificate(ctx) || is_switched_off(ctx))
		return ERR_OK;
	for (size_t i = 0; i < countof(names); i++) {
		if (!options_get(ctx, names[i], value) || value[0] == '\0' || (!has_data && value[0] != '/'))
			continue;
		snprintf(path, sizeof path, "%s/%s", value[0] == '/' ? "" : ctx->inst->data_dir, value);
		if (access(path, R_OK) != 0)
			return err_set(e, ERR_CONFIG, "cannot read %s \"%s\" (%s): the server cannot load its certificate",
			               names[i], value, strerror(errno));
	}
	return ERR_OK;
}

/* MySQL generates a certificate by itself if it is given none. */
int tls_add_options(const struct driver_ctx *ctx, struct buf *conf, struct err *e)
{
	char path[MY_PATH_SIZE];

	/* MariaDB would exit without naming the file. */
	if (my_flavour_of(ctx->inst->engine)->is_mariadb && tls_check_files(ctx, true, e) != ERR_OK)
		return ERR_CONFIG;
	int rc = auth_mode(ctx) >= AUTH_PREFERRED ? write_files(ctx, e) : ERR_NOTFOUND;
	if (rc == ERR_OK) {
		buf_printf(conf, "ssl_ca=%s\n", driver_path(ctx, TRUSTED, path));
		if (can_use_revocations(ctx))
			buf_printf(conf, "ssl_crl=%s\n", driver_path(ctx, REVOKED, path));
		driver_path(ctx, TLS_PEER, path);
	} else if (rc == ERR_NOTFOUND && my_is_encrypted(ctx) && my_flavour_of(ctx->inst->engine)->is_mariadb) {
		TRY(my_make_certificate(ctx, e));
		driver_path(ctx, MY_CERT, path);
	} else {
		return rc == ERR_NOTFOUND ? ERR_OK : rc;
	}
	if (!has_own_certificate(ctx))
		buf_printf(conf, "ssl_cert=%s\nssl_key=%s\n", path, path);
	return file_remove(my_run_path(ctx, STALE, path), e);
}

/* In the notation in which the servers compare it. */
static int add_issuer(const struct driver_ctx *ctx, struct buf *clause, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	const char *argv[] = {"/bin/sh",
	                      "-c",
	                      "exec openssl x509 -noout -issuer -nameopt compat -in \"$1\"",
	                      "mha-dbd",
	                      driver_path(ctx, TLS_PEER, path),
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = TOOL_LIMIT_MS};
	AUTO(buf_done) struct buf output = {};

	TRY(tool_run(&t, &output, e));
	char *name = output.data != NULL ? strchr(output.data, '/') : NULL;
	if (name == NULL)
		return err_set(e, ERR_PROTOCOL, "the certificate in \"%s\" has no issuer", path);
	name[strcspn(name, "\n")] = '\0';
	buf_puts(clause, " REQUIRE ISSUER ");
	my_add_literal(clause, name);
	return ERR_OK;
}

/* The certificates of a CA in `settings` belong to applications, and must not open these accounts. */
int tls_requirement(const struct driver_ctx *ctx, const char **ret_type, struct buf *clause, struct err *e)
{
	char value[OPTION_VALUE_SIZE];
	bool is_required = auth_mode(ctx) == AUTH_REQUIRED;

	if (is_required && (options_get(ctx, "ssl_ca", value) || options_get(ctx, "ssl_capath", value))) {
		*ret_type = "SPECIFIED";
		return clause != NULL ? add_issuer(ctx, clause, e) : ERR_OK;
	}
	*ret_type = is_required ? "X509" : my_is_encrypted(ctx) ? "ANY" : "";
	if (clause != NULL)
		buf_puts(clause, is_required ? " REQUIRE X509" : my_is_encrypted(ctx) ? " REQUIRE SSL" : "");
	return ERR_OK;
}

static int64_t read_expiry(const char *pem)
{
	BIO *bio = BIO_new_mem_buf(pem, -1);
	X509 *x = bio != nullptr ? PEM_read_bio_X509(bio, nullptr, nullptr, (char[]){""}) : nullptr;
	struct tm tm;
	int64_t at_s = x != nullptr && ASN1_TIME_to_tm(X509_get0_notAfter(x), &tm) == 1 ? timegm(&tm) : -1;

	X509_free(x);
	BIO_free(bio);
	ERR_clear_error();
	return at_s;
}

/* The server shows only the dates of its certificate. If they differ from the file's, it has not loaded that yet. */
static void publish(const struct driver_ctx *ctx, int64_t served_expiry_s)
{
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE + OPTION_VALUE_SIZE], cas[DRIVER_PATH_SIZE];
	bool is_own = options_get(ctx, "ssl_cert", value);
	AUTO(buf_done) struct buf pem = {};

	driver_path(ctx, TLS_PEER, path);
	if (is_own)
		snprintf(path, sizeof path, "%s/%s", value[0] == '/' ? "" : ctx->inst->data_dir, value);
	if (file_read_tail(path, PEM_MAX, &pem, nullptr) == ERR_OK && pem.len > 0 &&
	    (!is_own || read_expiry(pem.data) == served_expiry_s))
		auth_publish(ctx, pem.data, driver_path(ctx, TRUSTED, cas));
}

/* MariaDB tells only a session that uses TLS. */
int tls_read_served_expiry(struct driver_ctx *ctx, int64_t *ret_s, struct err *e)
{
	bool is_mariadb = my_of(ctx)->f->is_mariadb;
	char path[DRIVER_PATH_SIZE], socket[108];
	struct call_address own = {.socket = my_socket_path(ctx, socket), .user = my_of(ctx)->user, .is_encrypted = is_mariadb};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	struct tm tm = {0};

	if (is_switched_off(ctx) || (!has_own_certificate(ctx) && (is_mariadb || tls_certificate(ctx, path) != NULL))) {
		publish(ctx, 0);
		*ret_s = 0;
		return ERR_OK;
	}
	TRY(my_open(&own, MY_QUERY_MS, &conn, e));
	TRY(my_run(conn, "SHOW STATUS LIKE 'Ssl_server_not_after'", MY_QUERY_MS, &r, e));
	MYSQL_ROW row = mysql_fetch_row(r);
	*ret_s = row != NULL && row[1] != NULL && strptime(row[1], "%b %d %T %Y", &tm) != NULL ? timegm(&tm) : 0;
	publish(ctx, *ret_s);
	return ERR_OK;
}

/* MariaDB keeps the setting of its start. */
static int choose_revocations(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf sql = {};

	if (my_of(ctx)->f->is_mariadb || !has_only_our_ca(ctx) || tls_certificate(ctx, path) == nullptr)
		return ERR_OK;
	buf_puts(&sql, "SET GLOBAL ssl_crl=");
	if (can_use_revocations(ctx))
		my_add_literal(&sql, driver_path(ctx, REVOKED, path));
	else
		buf_puts(&sql, "NULL");
	return my_query(ctx, sql.data, MY_QUERY_MS, nullptr, e);
}

static int reload(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(choose_revocations(ctx, e));
	TRY(my_query(ctx, my_of(ctx)->f->reload_tls, MY_QUERY_MS, NULL, e));
	return file_remove(my_run_path(ctx, STALE, path), e);
}

int tls_keep(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(tls_fetch(ctx, e));
	return file_exists(my_run_path(ctx, STALE, path)) ? reload(ctx, e) : ERR_OK;
}

static uint64_t stamp_own_file(const struct driver_ctx *ctx, const char *option)
{
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE + OPTION_VALUE_SIZE];

	if (!options_get(ctx, option, value) || value[0] == '\0')
		return 0;
	snprintf(path, sizeof path, "%s/%s", value[0] == '/' ? "" : ctx->inst->data_dir, value);
	return file_stamp(path);
}

/* A server that cannot use the new files keeps the old ones, and is asked again. */
int tls_keep_own(struct driver_ctx *ctx, struct err *e)
{
	uint64_t stamp = stamp_own_file(ctx, "ssl_cert") + stamp_own_file(ctx, "ssl_key");

	if (stamp == my_of(ctx)->tls_stamp || is_switched_off(ctx) || tls_check_files(ctx, true, NULL) != ERR_OK)
		return ERR_OK;
	TRY(reload(ctx, e));
	my_of(ctx)->tls_stamp = stamp;
	return ERR_OK;
}

static int set_path(struct driver_ctx *ctx, const char *variable, const char *file, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SET GLOBAL %s=", variable);
	my_add_literal(&sql, driver_path(ctx, file, path));
	return my_query(ctx, sql.data, MY_QUERY_MS, NULL, e);
}

static int is_using_files(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf sql = {};
	long long is_used = 0;

	buf_puts(&sql, "SELECT @@global.ssl_ca <=> ");
	my_add_literal(&sql, driver_path(ctx, TRUSTED, path));
	int rc = my_query_number(ctx, sql.data, &is_used, e);
	*ret = is_used != 0;
	return rc;
}

/* MariaDB can reload its files, but not take other ones. ssl_ca is set last: it tells whether this has been done. */
static int use_files(struct driver_ctx *ctx, bool *ret_is_used, struct err *e)
{
	char path[MY_PATH_SIZE];
	bool is_used;
	int rc = is_using_files(ctx, &is_used, e);

	*ret_is_used = is_used || !my_of(ctx)->f->is_mariadb;
	TRY(rc);
	if (is_used || !*ret_is_used)
		return ERR_OK;
	if (!has_own_certificate(ctx)) {
		TRY(set_path(ctx, "ssl_cert", TLS_PEER, e));
		TRY(set_path(ctx, "ssl_key", TLS_PEER, e));
	}
	TRY(set_path(ctx, "ssl_ca", TRUSTED, e));
	return file_update(my_run_path(ctx, STALE, path), "", NULL, e);
}

/* A receiver that is connected without the certificate would be refused at its next reconnect. my_attach changes it. */
static int check_receiver(struct driver_ctx *ctx, bool *ret_is_ready, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	*ret_is_ready = row == NULL || strcmp(my_field(r, row, f->io_running), "Yes") != 0 ||
	                my_field(r, row, f->source_certificate)[0] != '\0';
	return ERR_OK;
}

/* ERR_NOTFOUND: the node has no certificate yet. */
static int adopt_certificate(struct driver_ctx *ctx, bool *ret_is_ready, struct buf *pending, struct err *e)
{
	TRY(write_files(ctx, e));
	TRY(use_files(ctx, ret_is_ready, e));
	if (!*ret_is_ready) {
		buf_printf(pending, "%s" REPLICATION_AUTH_POLICY, pending->len > 0 ? ", " : "");
		return ERR_OK;
	}
	TRY(tls_keep(ctx, e));
	return check_receiver(ctx, ret_is_ready, e);
}

int tls_configure(struct driver_ctx *ctx, struct dbd_report *ret, struct buf *pending, struct err *e)
{
	enum replication_auth mode = auth_mode(ctx);
	bool is_ready = true;
	int rc = mode >= AUTH_PREFERRED ? adopt_certificate(ctx, &is_ready, pending, e) : ERR_OK;

	ret->is_address_trusted = 1;
	if (rc == ERR_NOTFOUND || !is_ready)
		snprintf(ret->config_text, sizeof ret->config_text, REPLICATION_AUTH_POLICY " is waiting for %s",
		         is_ready ? "this node's certificate" : "the upstream to accept this node's certificate");
	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	if (mode != AUTH_UNKNOWN)
		TRY(my_renew_accounts(ctx, e));
	ret->is_address_trusted = mode != AUTH_REQUIRED;
	ret->auth = (uint8_t)(is_ready ? mode : AUTH_UNKNOWN);
	return ERR_OK;
}

/* The server verifies a certificate whenever a client presents one. */
static int try_login(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct call_address own = {.host = ctx->cfg->address,
	                           .port = ctx->inst->port,
	                           .user = ctx->inst->replication_user,
	                           .is_encrypted = true,
	                           .certificate = driver_path(ctx, TLS_PEER, path)};
	AUTO(mysql_close_local) MYSQL *conn = nullptr;

	TRY(my_open(&own, MY_QUERY_MS, &conn, e));
	if (mysql_get_ssl_cipher(conn) == nullptr)
		return err_set(e, ERR_REFUSED, "the server does not offer TLS");
	return ERR_OK;
}

int tls_check_auth(struct driver_ctx *ctx, enum replication_auth next, struct err *e)
{
	char value[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf ca = {};
	bool is_used = true;

	if (is_switched_off(ctx))
		return err_set(e, ERR_REFUSED, "`settings` in node.yaml turns TLS off");
	if (options_get(ctx, "ssl_crl", value) || options_get(ctx, "ssl_crlpath", value))
		return err_set(e, ERR_REFUSED,
		               "with ssl_crl or ssl_crlpath, the server would refuse the cluster's certificates");
	TRY(add_own_ca(ctx, &ca, e));
	TRY(tls_check_files(ctx, true, e));
	if (next != AUTH_REQUIRED)
		return ERR_OK;
	TRY(is_using_files(ctx, &is_used, e));
	if (!is_used && my_of(ctx)->f->is_mariadb)
		return err_set(e, ERR_REFUSED, "the server needs a restart: run `group restart %s`", ctx->inst->group);
	return try_login(ctx, e);
}

void tls_report_stopped(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	enum replication_auth mode = auth_mode(ctx);

	if (mode < AUTH_PREFERRED || auth_copy_certificate(ctx, TLS_PEER, NULL, NULL) == ERR_OK)
		ret->auth = (uint8_t)mode;
	ret->is_address_trusted = mode != AUTH_REQUIRED;
}
