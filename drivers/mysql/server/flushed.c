/* MariaDB shows a GTID as soon as it is written, before the log is flushed. Both happen under one lock, which SHOW MASTER
 * STATUS takes too: when that statement returns, whatever was shown before it is on disk. It blocks while the disk is slow or a
 * commit waits for a replica, so it has a connection of its own and a later probe can collect the answer. It returns no
 * row if the server has lost its log. The position stops then, so it is asked even if that has not moved. */
#include "drivers/mysql/server/flushed.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/mysql/server/connect.h"

#include <poll.h>

#define ANSWER_WAIT_MS 20

void flushed_done(struct flushed *f)
{
	if (f->conn != NULL)
		mysql_close(f->conn);
	f->conn = NULL;
	f->is_asking = false;
}

static void collect(struct flushed *f, int wait_ms, int64_t until_ms)
{
	struct pollfd p = {call_socket(f->conn), POLLIN, 0};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	if (poll(&p, 1, wait_ms) <= 0)
		return;
	f->is_asking = false;
	if (mysql_read_query_result(f->conn) != 0 || call_result(f->conn, &r, until_ms) != ERR_OK)
		flushed_done(f);
	else if (r != NULL && mysql_num_rows(r) == 0)
		f->is_log_lost = true;
	else
		f->known = f->asked;
}

void flushed_update(struct driver_ctx *ctx, struct flushed *f, struct flushed_point written, int limit_ms)
{
	int64_t until_ms = clock_now_ms() + limit_ms;

	if (f->server_pid != ctx->server_pid || written.position < f->known.position) {
		flushed_done(f);
		*f = (struct flushed){.server_pid = ctx->server_pid};
	}
	if (f->is_asking)
		collect(f, 0, until_ms);
	if (f->is_asking || (f->conn == NULL && my_open_own(ctx, limit_ms, &f->conn, NULL) != ERR_OK))
		return;
	if (call_send(f->conn, "SHOW MASTER STATUS") != ERR_OK) {
		flushed_done(f);
		return;
	}
	f->is_asking = true;
	f->asked = written;
	collect(f, limit_ms < ANSWER_WAIT_MS ? limit_ms : ANSWER_WAIT_MS, until_ms);
}
