/* What the replicas of a primary have. The server knows who they are, and they know what they have; asking them may hang, so
 * the keeper does it and the prober reads its notes. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NOTES       "standbys"
#define FRESH_MS    3000
#define STUCK_LOOKS 3
#define NOTE_MS     1000 /* for one replica's answer: notes are fresh although one of them is gone */
#define WAIT_MS     300  /* the same while nobody can write */

static char *notes_path(const struct driver_ctx *ctx, char *buf)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%.480s/" NOTES, ctx->socket_dir);
	return buf;
}

/* The replica in this row of the server's list; borrows from row. */
static struct call_address address_of(const struct driver_ctx *ctx, MYSQL_RES *r, MYSQL_ROW row)
{
	return (struct call_address){.host = my_field(r, row, "Host"),
	                             .port = (unsigned)strtoul(my_field(r, row, "Port"), NULL, 10),
	                             .user = ctx->inst->replication_user};
}

/* ERR_UNREACHABLE: it takes no session. */
static int ask(struct driver_ctx *ctx, MYSQL_RES *r, MYSQL_ROW row, int limit_ms, uint64_t *ret)
{
	struct call_address replica = address_of(ctx, r, row);
	AUTO(gtid_done) struct gtid_set all = {};
	MYSQL *conn;
	int rc = peer_acquire(ctx, replica.host, replica.port, limit_ms, &conn, NULL);

	if (rc != ERR_OK)
		return rc == ERR_TIMEOUT ? ERR_UNREACHABLE : rc;
	rc = my_history(conn, my_of(ctx)->f, limit_ms, &all, NULL);
	peer_release(ctx, conn, rc);
	TRY(rc);
	*ret = gtid_position(&all);
	return ERR_OK;
}

/* Not durable: it is about this moment. A reader sees the old notes or the new ones. */
static void replace_notes(const struct driver_ctx *ctx, const struct buf *text)
{
	char path[DRIVER_PATH_SIZE], temporary[DRIVER_PATH_SIZE + 8];
	FILE *f;

	snprintf(temporary, sizeof temporary, "%s.new", notes_path(ctx, path));
	f = fopen(temporary, "we");
	if (f == NULL)
		return;
	fprintf(f, "%" PRId64 "\n%s", clock_now_ms(), text->len > 0 ? text->data : "");
	if (fclose(f) == 0 && rename(temporary, path) != 0)
		unlink(temporary);
}

/* The users through whose doors somebody receives, with a comma around each. */
static int list_users(struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	buf_puts(out, ",");
	return my_keep(ctx, my_text(my_of(ctx)->conn,
	                            "SELECT CONCAT(GROUP_CONCAT(user), ',') FROM information_schema.processlist WHERE command "
	                            "LIKE 'Binlog "
	                            "Dump%'",
	                            MY_QUERY_MS, out, e));
}

/* The position that `needed` of the members have; 0 if there are fewer. */
static uint64_t common_position(const uint64_t *members, unsigned count, unsigned needed)
{
	uint64_t best = 0;
	unsigned i, k, have;

	for (i = 0; i < count; i++) {
		for (have = k = 0; k < count; k++)
			have += members[k] >= members[i];
		if (have >= needed && members[i] > best)
			best = members[i];
	}
	return best;
}

/* Do commits wait although enough members have everything? Several looks in a row: an acknowledgement may be on its way. */
static int look_for_stuck(struct driver_ctx *ctx, const struct my_role *role, uint64_t replicated, struct err *e)
{
	struct my *my = my_of(ctx);
	AUTO(gtid_done) struct gtid_set own = {};
	long long waiting = 0;
	unsigned stuck = my->stuck;
	bool has_moved = replicated != my->replicated;

	my->stuck = 0;
	my->replicated = replicated;
	if (role->sync_count > 0)
		TRY(my_query_number(ctx, my->f->waiting, &waiting, e));
	if (waiting <= 0)
		return ERR_OK;
	TRY(my_own_history(ctx, &own, e));
	if (replicated >= gtid_position(&own) && !has_moved)
		my->stuck = stuck + 1;
	return ERR_OK;
}

static void release_commits(struct driver_ctx *ctx, MYSQL_RES *r, MYSQL_ROW row)
{
	struct call_address replica = address_of(ctx, r, row);
	const char *node = my_field(r, row, "User");
	struct err why = ERR_INIT;

	log_info(ctx->obj, "commits are waiting although %s has received them -> repeating its acknowledgement", node);
	if (acknowledge_again(ctx, node, &replica, &why) != ERR_OK)
		log_warn(ctx->obj, "cannot repeat the acknowledgement of %s: %s", node, why.text);
}

/* A replica that has restarted is listed twice until its old connection times out. */
static bool is_noted(const struct buf *notes, const char *node)
{
	char start[DBD_NAME_SIZE + 2];
	int len = snprintf(start, sizeof start, "\n%s ", node);

	return notes->data != NULL &&
	       (strncmp(notes->data, start + 1, (size_t)len - 1) == 0 || strstr(notes->data, start) != NULL);
}

int my_note_standbys(struct driver_ctx *ctx, const struct my_role *role, struct err *e)
{
	char user[MY_USER_SIZE + 2], name[MY_USER_SIZE];
	AUTO(buf_done) struct buf notes = {};
	AUTO(buf_done) struct buf users = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	uint64_t has, members[DBD_MAX_STANDBYS];
	unsigned count = 0;

	TRY(my_query(ctx, my_of(ctx)->f->standbys, MY_QUERY_MS, &r, e));
	TRY(list_users(ctx, &users, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *node = my_field(r, row, "User");

		if (!str_is_name(node) || is_noted(&notes, node) || ask(ctx, r, row, NOTE_MS, &has) != ERR_OK)
			continue;
		snprintf(user, sizeof user, ",%s,", my_sync_user(node, name));
		bool is_sync =
		        text_has_item(role->sync_members, ',', node) && users.data != NULL && strstr(users.data, user) != NULL;
		if (is_sync && count < DBD_MAX_STANDBYS)
			members[count++] = has;
		if (is_sync && my_of(ctx)->stuck % (STUCK_LOOKS + 1) == STUCK_LOOKS)
			release_commits(ctx, r, row);
		buf_printf(&notes, "%s %" PRIu64 " %d\n", node, has, is_sync);
	}
	replace_notes(ctx, &notes);
	return look_for_stuck(ctx, role, common_position(members, count, role->sync_count), e);
}

/* One whose host is gone stays in the list for a quarter of an hour. It is left out: nobody is promoted who lacks something. */
static bool lacks(struct driver_ctx *ctx, MYSQL_RES *r, MYSQL_ROW row, uint64_t position)
{
	uint64_t has = 0;
	int rc = ask(ctx, r, row, WAIT_MS, &has);

	return rc != ERR_UNREACHABLE && (rc != ERR_OK || has < position);
}

int my_wait_standbys(struct driver_ctx *ctx, const char *only, uint64_t position, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_query(ctx, my_of(ctx)->f->standbys, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *node = my_field(r, row, "User");

		if (only[0] != '\0' && strcmp(node, only) != 0)
			continue;
		while (str_is_name(node) && lacks(ctx, r, row, position)) {
			if (clock_now_ms() >= until_ms)
				return err_set(e, ERR_TIMEOUT, "node \"%s\" did not receive all transactions within %d ms",
				               node, limit_ms);
			usleep(MY_POLL_MS * 1000);
		}
	}
	return ERR_OK;
}

int my_wait_caught_up(struct driver_ctx *ctx, const char *only, int limit_ms, struct err *e)
{
	AUTO(gtid_done) struct gtid_set all = {};

	TRY(my_own_history(ctx, &all, e));
	return my_wait_standbys(ctx, only, gtid_position(&all), limit_ms, e);
}

static void take_notes(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	char path[DRIVER_PATH_SIZE], name[DBD_NAME_SIZE];
	int64_t at_ms = 0;
	uint64_t has;
	unsigned is_sync, i;
	AUTO(fclose_local) FILE *f = fopen(notes_path(ctx, path), "re");

	if (f == NULL)
		return;
	if (fscanf(f, "%" SCNd64, &at_ms) == 1 && clock_now_ms() - at_ms < FRESH_MS)
		while (fscanf(f, "%39s %" SCNu64 " %u", name, &has, &is_sync) == 3)
			for (i = 0; i < ret->standby_count; i++)
				if (strcmp(ret->standbys[i].name, name) == 0) {
					ret->standbys[i].flushed = has;
					ret->standbys[i].is_sync = is_sync != 0;
				}
}

static bool is_listed(const struct dbd_report *report, const char *node)
{
	unsigned i;

	for (i = 0; i < report->standby_count; i++)
		if (strcmp(report->standbys[i].name, node) == 0)
			return true;
	return false;
}

/* Who receives is known at once, what he has as soon as he was asked. */
void my_read_standbys(struct driver_ctx *ctx, int limit_ms, struct dbd_report *ret)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	ret->standby_count = 0;
	if (my_run(my_of(ctx)->conn, my_of(ctx)->f->standbys, limit_ms, &r, NULL) != ERR_OK) {
		my_disconnect(my_of(ctx));
		return;
	}
	while (ret->standby_count < DBD_MAX_STANDBYS && (row = mysql_fetch_row(r)) != NULL) {
		const char *node = my_field(r, row, "User");

		if (!str_is_name(node) || is_listed(ret, node))
			continue;
		str_copy(ret->standbys[ret->standby_count].name, DBD_NAME_SIZE, node);
		ret->standbys[ret->standby_count++].is_streaming = 1;
	}
	take_notes(ctx, ret);
}
