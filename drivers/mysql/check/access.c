#include "drivers/mysql/check/access.h"

#include "core/base/try.h"
#include "drivers/check/inspect.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <string.h>

#define HOST_SIZE 256

/* The host is an address, a network or a pattern of LIKE. A pattern is tried on the address that `net` holds. */
static bool matches(const char *host, const struct subnet *net)
{
	char copy[HOST_SIZE], address[INET6_ADDRSTRLEN], *mask = copy;
	struct subnet named;

	if (subnet_parse(host, &named))
		return subnet_contains(&named, net);
	STR_COPY(copy, host);
	strsep(&mask, "/");
	if (mask != NULL)
		return subnet_parse(copy, &named) && subnet_apply_mask(&named, mask) && subnet_contains(&named, net);
	for (char *c = copy; (c = strpbrk(c, "%_")) != NULL;)
		*c = *c == '%' ? '*' : '?';
	return fnmatch(copy, inet_ntop(net->family, net->ip, address, sizeof address), 0) == 0;
}

static bool matches_this_host(const char *host, const struct networks *all, int family)
{
	for (const struct network *n = all->list; n < all->list + all->count; n++) {
		struct subnet address = n->own;

		address.bits = subnet_max_bits(address.family);
		if (!n->is_for_guests && address.family == family && matches(host, &address))
			return true;
	}
	return false;
}

bool my_access_is_local(const char *host)
{
	return fnmatch("@(localhost|::1|127.+([0-9.%_])?(/255.*))", host, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool is_own(const struct driver_ctx *ctx, const char *user)
{
	return strcmp(user, ctx->inst->replication_user) == 0 || strncmp(user, MY_SYNC_PREFIX, strlen(MY_SYNC_PREFIX)) == 0;
}

/* A new database has only the accounts of its administrators, and so nobody to refuse. MariaDB lists roles without a host. */
static int check_remote(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] = "SELECT user, host FROM mysql.user WHERE host <> ''";
	static const char administrators[] = "@(root|mysql|mysql.*|mariadb.sys|debian-sys-maint)";
	bool has_application = false, has_remote = false;
	MYSQL_ROW row;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, sql, INSPECT_LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		if (is_own(ctx, row[0]))
			continue;
		has_remote |= !my_access_is_local(row[1]);
		has_application |=
		        fnmatch(administrators, row[0], FNM_EXTMATCH) != 0 && strcmp(row[0], ctx->inst->os_user) != 0;
	}
	if (has_application && !has_remote)
		return err_set(e, ERR_REFUSED, "create an account for the network of the clients");
	return ERR_OK;
}

static int check_guests(struct driver_ctx *ctx, const struct networks *all, const struct network *guests, struct err *e)
{
	static const char sql[] = "SELECT user, GROUP_CONCAT(host SEPARATOR ' ') FROM mysql.user GROUP BY user ORDER BY user";
	MYSQL_ROW row;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, sql, INSPECT_LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		bool is_host_admitted = false, is_guest_admitted = false;

		if (is_own(ctx, row[0]))
			continue;
		for (char *rest = row[1]; rest != NULL;) {
			const char *host = strsep(&rest, " ");

			is_host_admitted |= matches_this_host(host, all, guests->own.family);
			is_guest_admitted |= matches(host, &guests->own);
		}
		if (is_host_admitted && !is_guest_admitted)
			return err_set(e, ERR_REFUSED, "create an account of user \"%.40s\" for that network", row[0]);
	}
	return ERR_OK;
}

int my_access_check(struct driver_ctx *ctx, const struct networks *all, const struct network *guests, struct err *e)
{
	return guests != NULL ? check_guests(ctx, all, guests, e) : check_remote(ctx, e);
}
