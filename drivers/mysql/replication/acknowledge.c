/* A replica acknowledges a transaction only when it arrives. If the connection breaks just then, or the replica becomes
 * synchronous later, the commit waits although the replica has it. Both servers take the offset from which a semi-synchronous
 * client requests the log as acknowledged. A replica that uses GTIDs names no offset, so the request is made here for it. */
#include "core/base/try.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define COM_DUMP_BINLOG 0x12
#define DUMP_NON_BLOCK  1
#define DUMP_FIXED_SIZE 11 /* command, offset, flags and server id */

/* How far the replica has read this server's binary log. That is as durable as what it acknowledges itself. */
static int read_place(struct driver_ctx *ctx, const char *user, const struct call_address *replica, struct log_place *ret,
                      struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	long long own_id = 0;
	AUTO(buf_done) struct buf id = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	TRY(my_query_number(ctx, "SELECT @@global.server_id", &own_id, e));
	TRY(my_open_peer(ctx, replica, MY_QUERY_MS, &conn, e));
	TRY(my_run(conn, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row != NULL && strcmp(my_field(r, row, f->io_running), "Yes") == 0 &&
	    strcmp(my_field(r, row, f->source_user), user) == 0 &&
	    strtoll(my_field(r, row, f->is_mariadb ? "Master_Server_Id" : "Source_Server_Id"), NULL, 10) == own_id) {
		STR_COPY(ret->file, my_field(r, row, f->is_mariadb ? "Master_Log_File" : "Source_Log_File"));
		ret->offset =
		        strtoull(my_field(r, row, f->is_mariadb ? "Read_Master_Log_Pos" : "Read_Source_Log_Pos"), NULL, 10);
	}
	/* MySQL counts acknowledgements by server id. MariaDB needs one only, and would disconnect a replica with the same id.
	 */
	if (!f->is_mariadb) {
		TRY(my_text(conn, "SELECT @@global.server_id", MY_QUERY_MS, &id, e));
		if (id.data != NULL)
			ret->server_id = (uint32_t)strtoul(id.data, NULL, 10);
	}
	return ERR_OK;
}

/* The client libraries have no common call for this request. The connection is a Unix socket without TLS. */
static int request_dump(MYSQL *conn, const struct log_place *from, struct err *e)
{
	size_t name_len = strlen(from->file), size = 4 + DUMP_FIXED_SIZE + name_len;
	unsigned char packet[4 + DUMP_FIXED_SIZE + LOG_NAME_SIZE] = {(unsigned char)(size - 4), 0, 0, 0, COM_DUMP_BINLOG};
	struct pollfd p = {call_socket(conn), POLLIN, 0};

	assert(size <= sizeof packet && from->offset <= UINT32_MAX);
	for (size_t i = 0; i < 4; i++) {
		packet[5 + i] = (unsigned char)(from->offset >> (8 * i));
		packet[11 + i] = (unsigned char)(from->server_id >> (8 * i));
	}
	packet[9] = DUMP_NON_BLOCK;
	memcpy(packet + 4 + DUMP_FIXED_SIZE, from->file, name_len);
	if (send(p.fd, packet, size, MSG_NOSIGNAL) != (ssize_t)size)
		return err_sys(e, errno, "cannot request the binary log");
	if (poll(&p, 1, MY_QUERY_MS) <= 0)
		return err_set(e, ERR_TIMEOUT, "the server did not send its binary log within %d ms", MY_QUERY_MS);
	shutdown(p.fd, SHUT_RDWR);
	return ERR_OK;
}

static int acknowledge(struct driver_ctx *ctx, const struct log_place *place, struct err *e)
{
	static const char introduce[] = "SET @rpl_semi_sync_slave=1, @rpl_semi_sync_replica=1, @mariadb_slave_capability=4, "
	                                "@master_binlog_checksum=@@global.binlog_checksum, "
	                                "@source_binlog_checksum=@@global.binlog_checksum";
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	if (place->offset > UINT32_MAX)
		return err_set(e, ERR_INVAL, "the binary log \"%s\" is too long to be acknowledged", place->file);
	TRY(my_open_own(ctx, MY_QUERY_MS, &conn, e));
	TRY(my_run(conn, introduce, MY_QUERY_MS, NULL, e));
	return request_dump(conn, place, e);
}

int acknowledge_again(struct driver_ctx *ctx, const char *node, const struct call_address *replica, struct err *e)
{
	struct log_place place = {0};
	char user[MY_USER_SIZE];

	TRY(read_place(ctx, my_sync_user(node, user), replica, &place, e));
	if (place.file[0] == '\0')
		return ERR_OK;
	return acknowledge(ctx, &place, e);
}

int acknowledge_find_end(const struct driver_ctx *ctx, struct log_place *ret, struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	struct stat st;

	TRY(binlog_list(ctx->inst->data_dir, "binlog", &files, e));
	if (files.len == 0)
		return err_set(e, ERR_NOTFOUND, "the binary log is missing");
	const char *path = held_logs_pop(&files);

	STR_COPY(ret->file, basename(path));
	if (stat(path, &st) != 0)
		return err_sys(e, errno, "cannot read \"%s\"", path);
	ret->offset = (unsigned long long)st.st_size;
	return ERR_OK;
}

/* No server of the group has one of the highest ids (identity.c). */
int acknowledge_killed(struct driver_ctx *ctx, const struct log_place *end, unsigned count, struct err *e)
{
	struct log_place place = *end;

	for (unsigned i = 0; i < count; i++) {
		place.server_id = UINT32_MAX - i;
		TRY(acknowledge(ctx, &place, e));
	}
	return ERR_OK;
}
