/* Who may receive from this server.
 *
 * The server waits for acknowledgements of replicas that offer them and cannot be told whose it wants. So there are two doors:
 * the replication user's, through which a replica receives and acknowledges nothing, and one for each member of the synchronous
 * set, through which its replica offers acknowledgements. A server that is no member any more finds that door closed, also
 * after a time when nobody could reach it. (Promise 2: what is acknowledged is on members only.)
 *
 * Accounts are local: they are no transactions, which might wait for the very replicas that they let in. An
 * administrator's statements about them do replicate, so every server has the same ones, and a closed door is a locked
 * account. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <assert.h>
#include <mysqld_error.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GONE_LIMIT_MS 3000

/* Names that are too long for MySQL are told apart by their hash. */
char *my_sync_user(const char *node, char *buf)
{
	size_t room = MY_USER_SIZE - 1 - strlen(MY_SYNC_PREFIX);

	if (strlen(node) <= room)
		snprintf(buf, MY_USER_SIZE, MY_SYNC_PREFIX "%s", node);
	else
		snprintf(buf, MY_USER_SIZE, MY_SYNC_PREFIX "%.*s%08x", (int)room - 8, node, str_hash(node, strlen(node)));
	return buf;
}

static bool has(const struct buf *list, const char *account)
{
	return list->data != NULL && strstr(list->data, account) != NULL;
}

static void add_user(const struct driver_ctx *ctx, const char *user, struct buf *list)
{
	char account[384];

	for (unsigned i = 0; i < ctx->peers.count; i++) {
		snprintf(account, sizeof account, "'%s'@'%s',", user, ctx->peers.address[i]);
		if (!has(list, account))
			buf_puts(list, account);
	}
}

static void add_nodes(const struct driver_ctx *ctx, const char *names, struct buf *list)
{
	char user[MY_USER_SIZE], *save = NULL;
	AUTO(free_local) char *copy = mem_strdup(names);

	for (char *name = strtok_r(copy, ",", &save); name != NULL; name = strtok_r(NULL, ",", &save))
		add_user(ctx, my_sync_user(name, user), list);
}

/* The accounts as 'user'@'host', each with a comma behind it. */
struct accounts {
	struct buf wanted;
	struct buf open;    /* wanted, and unlocked */
	struct buf missing; /* wanted, and not there as it should be */
	struct buf extra;   /* ours, and not wanted */
	struct buf to_lock, to_unlock;
	bool needs_certificate; /* one of those that are there does */
	bool has_namesake;      /* the operator has an account of their own with the name of replication_user */
};

static void accounts_done(struct accounts *a)
{
	buf_done(&a->wanted);
	buf_done(&a->open);
	buf_done(&a->missing);
	buf_done(&a->extra);
	buf_done(&a->to_lock);
	buf_done(&a->to_unlock);
}

static bool is_damaged(const struct accounts *a)
{
	return a->missing.len > 0 || a->to_lock.len > 0 || a->to_unlock.len > 0;
}

/* Nobody acknowledges to a replica. */
static void list_wanted(const struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct accounts *a)
{
	add_user(ctx, ctx->inst->replication_user, &a->open);
	if (is_primary)
		add_nodes(ctx, role->sync_members, &a->open);
	buf_puts(&a->wanted, a->open.len > 0 ? a->open.data : "");
	add_nodes(ctx, ctx->peers.names, &a->wanted);
}

static bool is_sync_user(const char *user)
{
	return strncmp(user, MY_SYNC_PREFIX, strlen(MY_SYNC_PREFIX)) == 0;
}

enum column { C_USER, C_HOST, C_SSL_TYPE, C_HAS_PASSWORD, C_IS_LOCKED, C_IS_COMPLETE };

static bool is_true(const char *field)
{
	return field != NULL && field[0] == '1';
}

/* Ours have no password. A missing account is created locked. */
static int compare(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct accounts *a, struct err *e)
{
	char account[384], *save = NULL;
	const char *ssl_type;
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf there = {};
	AUTO(buf_done) struct buf unlocked = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(tls_requirement(ctx, &ssl_type, NULL, e));
	buf_printf(&sql, "%s WHERE user = '%s' OR user LIKE 'mha\\_sync\\_%%'", my_of(ctx)->f->accounts,
	           ctx->inst->replication_user);
	TRY(my_query(ctx, sql.data, MY_QUERY_MS, &r, e));
	list_wanted(ctx, role, is_primary, a);
	while ((row = mysql_fetch_row(r)) != NULL) {
		bool has_password = is_true(row[C_HAS_PASSWORD]);

		snprintf(account, sizeof account, "'%s'@'%s',", row[C_USER], row[C_HOST]);
		if (has(&a->wanted, account) && row[C_SSL_TYPE][0] != '\0' && strcmp(row[C_SSL_TYPE], "ANY") != 0)
			a->needs_certificate = true;
		if (!has(&a->wanted, account)) {
			if (is_sync_user(row[C_USER]) || !has_password)
				buf_puts(&a->extra, account);
			else
				a->has_namesake = true;
		} else if (is_true(row[C_IS_COMPLETE]) && !has_password && strcmp(row[C_SSL_TYPE], ssl_type) == 0) {
			buf_puts(&there, account);
			if (!is_true(row[C_IS_LOCKED]))
				buf_puts(&unlocked, account);
		}
	}
	AUTO(free_local) char *copy = mem_strdup(a->wanted.data != NULL ? a->wanted.data : "");
	for (char *one = strtok_r(copy, ",", &save); one != NULL; one = strtok_r(NULL, ",", &save)) {
		snprintf(account, sizeof account, "%s,", one);
		if (!has(&there, account))
			buf_puts(&a->missing, account);
		if (has(&a->open, account) && !has(&unlocked, account))
			buf_puts(&a->to_unlock, account);
		if (!has(&a->open, account) && has(&unlocked, account))
			buf_puts(&a->to_lock, account);
	}
	return ERR_OK;
}

static int change(MYSQL *conn, const char *before, const struct buf *accounts, const char *after, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	if (accounts->len == 0)
		return ERR_OK;
	buf_printf(&sql, "%s %.*s%s", before, (int)accounts->len - 1, accounts->data, after);
	return my_run(conn, sql.data, MY_QUERY_MS * 2, NULL, e);
}

static int create_identified(MYSQL *conn, const struct buf *accounts, const char *by, const char *require, struct err *e)
{
	AUTO(free_local) char *copy = mem_strdup(accounts->data);
	char *save = NULL;
	AUTO(buf_done) struct buf list = {};

	assert(accounts->len > 0);
	for (char *one = strtok_r(copy, ",", &save); one != NULL; one = strtok_r(NULL, ",", &save))
		buf_printf(&list, "%s %s,", one, by);
	return change(conn, "CREATE USER IF NOT EXISTS", &list, require, e);
}

/* A password policy rejects an account without a password, although this one is protected by a certificate or an address.
 * Policies do not apply to socket accounts, so it is created as one and then converted. */
static int create_under_policy(MYSQL *conn, const struct my_flavour *f, const struct buf *accounts, const char *require,
                               struct err *e)
{
	AUTO(buf_done) struct buf convert = {};
	AUTO(free_local) char *copy = mem_strdup(accounts->data);
	char *save = NULL;

	buf_printf(&convert, "%sCONCAT(QUOTE(user), '@', QUOTE(host)) IN (", f->drop_password);
	for (char *one = strtok_r(copy, ",", &save); one != NULL; one = strtok_r(NULL, ",", &save)) {
		my_add_literal(&convert, one);
		buf_puts(&convert, ", ");
	}
	buf_puts(&convert, "'')");
	TRY(create_identified(conn, accounts, f->by_socket, require, e));
	TRY(my_run(conn, convert.data, MY_QUERY_MS * 2, NULL, e));
	return my_run(conn, "FLUSH LOCAL PRIVILEGES", MY_QUERY_MS * 2, NULL, e);
}

/* MySQL shows events only to an account that may change them, so an account that is trusted by its address does not see them.
 */
static int create(struct driver_ctx *ctx, MYSQL *conn, const struct buf *accounts, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(buf_done) struct buf require = {};
	const char *ssl_type;
	char grant[128];

	TRY(tls_requirement(ctx, &ssl_type, &require, e));
	buf_puts(&require, " ACCOUNT LOCK");
	snprintf(grant, sizeof grant, "GRANT %s ON *.* TO", f->grants);
	int rc = create_identified(conn, accounts, f->by_plugin, require.data, e);
	if (rc == ERR_SQL && mysql_errno(conn) == ER_NOT_VALID_PASSWORD)
		rc = create_under_policy(conn, f, accounts, require.data, e);
	TRY(rc);
	TRY(change(conn, f->table_grant, accounts, "", e));
	TRY(change(conn, grant, accounts, "", e));
	if (f->event_grant != NULL && auth_mode(ctx) == AUTH_REQUIRED)
		TRY(change(conn, f->event_grant, accounts, "", e));
	return change(conn, "ALTER USER", accounts, ADMIN_ACCOUNT_OPTIONS, e);
}

/* An account that a dump has removed from the tables is still in the server's memory, so the missing ones are dropped too.
 * Version 0.1 has not set the options of our own account. */
static int change_all(struct driver_ctx *ctx, MYSQL *conn, const void *accounts, struct err *e)
{
	const struct accounts *a = accounts;

	TRY(change(conn, "ALTER USER", &a->to_lock, " ACCOUNT LOCK", e));
	TRY(change(conn, "DROP USER IF EXISTS", &a->extra, "", e));
	if (a->missing.len > 0) {
		TRY(my_run(conn, "ALTER USER CURRENT_USER()" ADMIN_ACCOUNT_OPTIONS, MY_QUERY_MS * 2, NULL, e));
		TRY(change(conn, "DROP USER IF EXISTS", &a->missing, "", e));
		TRY(create(ctx, conn, &a->missing, e));
	}
	return change(conn, "ALTER USER", &a->to_unlock, " ACCOUNT UNLOCK", e);
}

/* Readers with accounts of their own, such as change data capture, are never touched. Unless skip_name_resolve is on, the
 * server lists a host's name, which cannot be compared. */
static bool is_stranger(const struct driver_ctx *ctx, const struct accounts *a, const char *user, const char *host)
{
	const char *port = strrchr(host, ':');
	int len = port != NULL ? (int)(port - host) : (int)strlen(host);
	char account[384];

	if (!is_sync_user(user) && (strcmp(user, ctx->inst->replication_user) != 0 || a->has_namesake))
		return false;
	if (strspn(host, "0123456789.") >= (size_t)len || memchr(host, ':', (size_t)len) != NULL)
		snprintf(account, sizeof account, "'%s'@'%.*s',", user, len, host);
	else
		snprintf(account, sizeof account, "'%s'@", user);
	return !has(&a->open, account);
}

/* *ret_count: how many receive from here through a door that is closed now. They are told to go. */
static int end_strangers(struct driver_ctx *ctx, const struct accounts *a, unsigned *ret_count, struct err *e)
{
	char sql[64];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	*ret_count = 0;
	TRY(my_query(ctx, "SELECT id, user, host FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'",
	             MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		if (!is_stranger(ctx, a, row[1], row[2]))
			continue;
		++*ret_count;
		snprintf(sql, sizeof sql, "KILL %s", row[0]);
		if (my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) != ERR_OK)
			continue; /* it has gone by itself */
	}
	return ERR_OK;
}

int my_accounts(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct err *e)
{
	int64_t until_ms = clock_now_ms() + GONE_LIMIT_MS;
	AUTO(accounts_done) struct accounts a = {};

	TRY(admin_ensure(ctx, e));
	TRY(compare(ctx, role, is_primary, &a, e));
	if (is_damaged(&a) || a.extra.len > 0)
		TRY(admin_run_unlogged(ctx, change_all, &a, e));
	for (;;) {
		unsigned left;

		TRY(end_strangers(ctx, &a, &left, e));
		if (left == 0)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT,
			               "%u replicas that are no longer allowed to replicate from this server are still "
			               "connected",
			               left);
		usleep(MY_POLL_MS * 1000);
	}
}

/* The list of peers may be newer than this process. */
static int find_damage(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, bool *ret, struct err *e)
{
	AUTO(accounts_done) struct accounts a = {};
	char path[DRIVER_PATH_SIZE];
	struct peer_list peers;

	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) == ERR_OK)
		ctx->peers = peers;
	TRY(compare(ctx, role, is_primary, &a, e));
	/* A policy that cannot be read is no reason to stop asking for certificates. */
	*ret = is_damaged(&a) && !(a.needs_certificate && auth_mode(ctx) == AUTH_UNKNOWN);
	return ERR_OK;
}

static int restore(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct err *e)
{
	TRY(my_accounts(ctx, role, is_primary, e));
	driver_note(ctx, ERR_REFUSED, "restored the replication accounts: they were missing or had been changed");
	return ERR_OK;
}

/* A server that is neither the primary nor has an upstream may be in the middle of its promotion. */
static int check_or_restore(struct driver_ctx *ctx, bool is_locked, bool *ret_is_due, struct err *e)
{
	struct my_role role;
	bool is_primary;

	*ret_is_due = false;
	TRY(my_role_read(ctx, &role, e));
	TRY(my_is_primary(ctx, &is_primary, e));
	if (!is_primary && role.upstream[0] == '\0')
		return ERR_OK;
	TRY(find_damage(ctx, &role, is_primary, ret_is_due, e));
	if (!*ret_is_due || !is_locked)
		return ERR_OK;
	return restore(ctx, &role, is_primary, e);
}

int my_restore_accounts(struct driver_ctx *ctx, struct err *e)
{
	bool is_due;
	AUTO(close_local) int lock = -1;

	TRY(check_or_restore(ctx, false, &is_due, e));
	if (!is_due)
		return ERR_OK;
	usleep(MY_SETTLE_MS * 1000);
	TRY(my_lock(ctx, &lock, e));
	return check_or_restore(ctx, true, &is_due, e);
}

bool my_restore_replica_accounts(struct driver_ctx *ctx)
{
	struct my_role nobody = {0};
	struct err why = ERR_INIT;
	bool is_due = false;

	if (find_damage(ctx, &nobody, false, &is_due, &why) == ERR_OK && is_due)
		return restore(ctx, &nobody, false, &why) == ERR_OK;
	return admin_check(ctx, MY_QUERY_MS, &why) == ERR_REFUSED && admin_restore(ctx, &why) == ERR_OK;
}

int my_renew_accounts(struct driver_ctx *ctx, struct err *e)
{
	struct my_role role;
	bool is_primary;
	AUTO(close_local) int lock = -1;

	TRY(my_is_primary(ctx, &is_primary, e));
	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	return my_accounts(ctx, &role, is_primary, e);
}

/* A start creates them too. */
int my_peers(struct driver_ctx *ctx, struct err *e)
{
	return ctx->server_pid != 0 ? my_renew_accounts(ctx, e) : ERR_OK;
}
