#include "drivers/mysql/replication/stuck_accounts.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/mysql/server/connect.h"

#include <signal.h>
#include <stdlib.h>

#define STUCK_MS 20000 /* a failover comes first, if there is a candidate */

static void close_spare(struct my *my)
{
	mysql_close(my->spare);
	my->spare = NULL;
}

void stuck_accounts_prepare(struct driver_ctx *ctx, const struct my_role *role)
{
	struct my *my = my_of(ctx);

	my->waiting_session = 0;
	if (my->spare != NULL && (role->sync_count == 0 || my_is_closed(my->spare)))
		close_spare(my);
	if (my->spare == NULL && role->sync_count > 0 && my_open_own(ctx, MY_QUERY_MS, &my->spare, NULL) != ERR_OK)
		my->spare = NULL; /* the next look tries again */
}

/* The session that has waited for a replica for a second or more; 0: none. Unlike a SELECT, this statement needs no lock on the
 * accounts. */
static long long find_waiting_session(struct my *my)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	long long id = 0;

	if (my_run(my->spare, "SHOW PROCESSLIST", MY_QUERY_MS, &r, NULL) != ERR_OK) {
		close_spare(my);
		return 0;
	}
	while ((row = mysql_fetch_row(r)) != NULL)
		if (strstr(my_field(r, row, "State"), "semi-sync ACK") != NULL && strcmp(my_field(r, row, "Time"), "0") != 0)
			id = strtoll(my_field(r, row, "Id"), NULL, 10);
	return id;
}

/* A server that is paused or overloaded does not answer the spare session either, or its commits move on. */
void stuck_accounts_end(struct driver_ctx *ctx)
{
	struct my *my = my_of(ctx);
	long long id = my->spare != NULL ? find_waiting_session(my) : 0;

	if (id != my->waiting_session) {
		my->waiting_session = id;
		my->waiting_since_ms = clock_now_ms();
	}
	if (id == 0 || clock_now_ms() - my->waiting_since_ms < STUCK_MS || ctx->server_pid == 0)
		return;
	driver_note(ctx, ERR_TIMEOUT,
	            "a commit that waits for a replica keeps the replicas from logging in -> restarting the server");
	kill(ctx->server_pid, SIGKILL);
}
