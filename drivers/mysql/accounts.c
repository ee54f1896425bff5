/* Who may receive from this server.
 *
 * The server waits for acknowledgements of replicas that offer them and cannot be told whose it wants. So there are two doors:
 * the replication user's, through which a replica receives and acknowledges nothing, and one for each member of the synchronous
 * set, through which its replica offers acknowledgements. A server that is no member any more finds that door closed, also
 * after a time when nobody could reach it. (Promise 2: what is acknowledged is on members only.)
 *
 * Accounts are local: they are no transactions, which might wait for the very replicas that they let in. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/mysql/my.h"
#include "drivers/mysql/reserve.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GONE_LIMIT_MS 3000
#define OWN_LIMIT     " WITH MAX_USER_CONNECTIONS " RESERVE_ACCOUNT_LIMIT
#define SYNC_PREFIX   "mha_sync_"

/* Names that are too long for MySQL are told apart by their hash. */
char *my_sync_user(const char *node, char *buf)
{
	size_t room = MY_USER_SIZE - 1 - strlen(SYNC_PREFIX);

	if (strlen(node) <= room)
		snprintf(buf, MY_USER_SIZE, SYNC_PREFIX "%s", node);
	else
		snprintf(buf, MY_USER_SIZE, SYNC_PREFIX "%.*s%08x", (int)room - 8, node, str_hash(node, strlen(node)));
	return buf;
}

static void add_user(const struct driver_ctx *ctx, const char *user, struct buf *wanted)
{
	unsigned i;

	for (i = 0; i < ctx->peers.count; i++)
		buf_printf(wanted, "'%s'@'%s',", user, ctx->peers.address[i]);
}

/* Each as 'user'@'host' with a comma behind it. Nobody acknowledges to a replica. */
static void list_wanted(const struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct buf *wanted)
{
	char members[sizeof role->sync_members], user[MY_USER_SIZE], *save = NULL, *name;

	add_user(ctx, ctx->inst->replication_user, wanted);
	str_copy(members, sizeof members, is_primary ? role->sync_members : "");
	for (name = strtok_r(members, ",", &save); name != NULL; name = strtok_r(NULL, ",", &save))
		add_user(ctx, my_sync_user(name, user), wanted);
}

static bool has(const struct buf *list, const char *account)
{
	return list->data != NULL && strstr(list->data, account) != NULL;
}

/* What is wanted and not there goes to missing, what is there and not wanted to extra. */
static int compare(struct driver_ctx *ctx, const struct buf *wanted, struct buf *missing, struct buf *extra, struct err *e)
{
	char sql[512], account[256], *copy, *save = NULL, *one;
	struct buf there = {0};
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc;

	snprintf(sql, sizeof sql,
	         "SELECT user, host, ssl_type, references_priv, max_user_connections FROM mysql.user WHERE user = '%s' OR user "
	         "LIKE "
	         "'mha\\_sync\\_%%'",
	         ctx->inst->replication_user);
	rc = my_query(ctx, sql, MY_QUERY_MS, &r, e);
	if (rc != ERR_OK)
		return rc;
	while ((row = mysql_fetch_row(r)) != NULL) {
		bool has_grants = my_of(ctx)->f->is_mariadb || row[3][0] == 'Y'; /* version 0.1 granted less */
		bool is_as_wanted = has_grants && row[4][0] != '0' && (row[2][0] != '\0') == my_is_encrypted(ctx);

		snprintf(account, sizeof account, "'%s'@'%s',", row[0], row[1]);
		if (is_as_wanted)
			buf_puts(&there, account);
		if (!is_as_wanted || !has(wanted, account))
			buf_puts(extra, account);
	}
	mysql_free_result(r);
	copy = mem_strdup(wanted->data != NULL ? wanted->data : "");
	for (one = strtok_r(copy, ",", &save); one != NULL; one = strtok_r(NULL, ",", &save)) {
		snprintf(account, sizeof account, "%s,", one);
		if (!has(&there, account))
			buf_puts(missing, account);
	}
	free(copy);
	buf_done(&there);
	return ERR_OK;
}

static int change(struct driver_ctx *ctx, const char *before, const struct buf *accounts, const char *after, struct err *e)
{
	struct buf sql = {0};
	int rc;

	if (accounts->len == 0)
		return ERR_OK;
	buf_printf(&sql, "%s %.*s%s", before, (int)accounts->len - 1, accounts->data, after);
	rc = my_query(ctx, sql.data, MY_QUERY_MS * 2, NULL, e);
	buf_done(&sql);
	return rc;
}

static int change_all(struct driver_ctx *ctx, const struct buf *missing, const struct buf *extra, bool is_primary,
                      struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	const char *options = my_is_encrypted(ctx) ? " REQUIRE SSL" OWN_LIMIT : OWN_LIMIT;
	char grant[128];
	int rc;

	if (missing->len == 0 && extra->len == 0)
		return ERR_OK;
	snprintf(grant, sizeof grant, "GRANT %s ON *.* TO", f->grants);
	if ((rc = my_query(ctx, "SET SESSION sql_log_bin=0", MY_QUERY_MS, NULL, e)) == ERR_OK &&
	    (rc = my_query(ctx, f->let_admin, MY_QUERY_MS, NULL, e)) == ERR_OK &&
	    (rc = change(ctx, "DROP USER IF EXISTS", extra, "", e)) == ERR_OK &&
	    (rc = change(ctx, "CREATE USER IF NOT EXISTS", missing, options, e)) == ERR_OK &&
	    (rc = my_query(ctx, "ALTER USER CURRENT_USER()" OWN_LIMIT, MY_QUERY_MS * 2, NULL, e)) == ERR_OK &&
	    (f->table_grant == NULL || (rc = change(ctx, f->table_grant, missing, "", e)) == ERR_OK))
		rc = change(ctx, grant, missing, "", e);
	if (!is_primary && my_query(ctx, f->shut_admin, MY_QUERY_MS, NULL, rc == ERR_OK ? e : NULL) != ERR_OK && rc == ERR_OK)
		rc = (int)e->code;
	if (my_query(ctx, "SET SESSION sql_log_bin=1", MY_QUERY_MS, NULL, rc == ERR_OK ? e : NULL) != ERR_OK)
		my_disconnect(my_of(ctx)); /* nothing of ours may stay out of the log by mistake */
	return rc;
}

/* *ret_count: how many receive from here through a door that is closed now. They are told to go. */
static int end_strangers(struct driver_ctx *ctx, const struct buf *wanted, unsigned *ret_count, struct err *e)
{
	char account[256], sql[64];
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc = my_query(ctx, "SELECT id, user, host FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'",
	                  MY_QUERY_MS, &r, e);

	*ret_count = 0;
	while (rc == ERR_OK && (row = mysql_fetch_row(r)) != NULL) {
		const char *port = strrchr(row[2], ':');

		snprintf(account, sizeof account, "'%s'@'%.*s',", row[1], port != NULL ? (int)(port - row[2]) : 64, row[2]);
		if (has(wanted, account))
			continue;
		++*ret_count;
		snprintf(sql, sizeof sql, "KILL %s", row[0]);
		if (my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) != ERR_OK)
			continue; /* it has gone by itself */
	}
	mysql_free_result(r);
	return rc;
}

int my_accounts(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct err *e)
{
	int64_t until_ms = clock_now_ms() + GONE_LIMIT_MS;
	struct buf wanted = {0}, missing = {0}, extra = {0};
	unsigned left = 1;
	int rc;

	list_wanted(ctx, role, is_primary, &wanted);
	rc = compare(ctx, &wanted, &missing, &extra, e);
	if (rc == ERR_OK)
		rc = change_all(ctx, &missing, &extra, is_primary, e);
	while (rc == ERR_OK && (rc = end_strangers(ctx, &wanted, &left, e)) == ERR_OK && left > 0) {
		if (clock_now_ms() >= until_ms)
			rc = err_set(e, ERR_TIMEOUT,
			             "%u replicas that are no longer allowed to replicate from this server are still connected",
			             left);
		usleep(MY_POLL_MS * 1000);
	}
	buf_done(&wanted);
	buf_done(&missing);
	buf_done(&extra);
	return rc;
}

/* The list of peers may be newer than this process. Changes other than a missing account are left to my_accounts. */
static int add_missing(struct driver_ctx *ctx, bool is_locked, bool *ret_is_due, struct err *e)
{
	struct buf wanted = {0}, missing = {0}, extra = {0};
	char path[DRIVER_PATH_SIZE];
	struct peer_list peers;
	struct my_role role;
	bool is_primary;
	int rc;

	*ret_is_due = false;
	if ((rc = my_role_read(ctx, &role, e)) != ERR_OK || role.upstream[0] == '\0' ||
	    (rc = my_is_primary(ctx, &is_primary, e)) != ERR_OK || is_primary)
		return rc;
	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) == ERR_OK)
		ctx->peers = peers;
	list_wanted(ctx, &role, false, &wanted);
	rc = compare(ctx, &wanted, &missing, &extra, e);
	*ret_is_due = rc == ERR_OK && missing.len > 0 && extra.len == 0;
	if (*ret_is_due && is_locked)
		rc = change_all(ctx, &missing, &extra, false, e);
	buf_done(&wanted);
	buf_done(&missing);
	buf_done(&extra);
	return rc;
}

int my_restore_accounts(struct driver_ctx *ctx, struct err *e)
{
	bool is_due;
	int fd, rc = add_missing(ctx, false, &is_due, e);

	if (rc != ERR_OK || !is_due || (rc = my_lock(ctx, &fd, e)) != ERR_OK)
		return rc;
	rc = add_missing(ctx, true, &is_due, e);
	close(fd);
	if (rc == ERR_OK && is_due)
		log_warn(ctx->obj, "created the missing replication accounts on this replica");
	return rc;
}

int my_peers(struct driver_ctx *ctx, struct err *e)
{
	struct my_role role;
	bool is_primary;
	int fd, rc;

	if (ctx->server_pid == 0)
		return ERR_OK; /* the next start of a primary or replica does it */
	if ((rc = my_is_primary(ctx, &is_primary, e)) != ERR_OK || (rc = my_lock(ctx, &fd, e)) != ERR_OK)
		return rc;
	rc = my_role_read(ctx, &role, e);
	if (rc == ERR_OK)
		rc = my_accounts(ctx, &role, is_primary, e);
	close(fd);
	return rc;
}
