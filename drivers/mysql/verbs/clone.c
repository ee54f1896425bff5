/* A copy of a running MariaDB. mariabackup reads the files of a server, so it runs beside the server that is copied: the node
 * that wants a copy opens its port and asks by a query; the keeper there sees the query and sends the copy (donor.c). */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/copy_port.h"
#include "drivers/mysql/replication/other_values.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>
#include <string.h>

#define SEED_MAX (1 << 20)
#define FILES_MS 20000

/* The peer's own address may be another one than it was asked at, so it is known by its certificate, or else the copy proves
 * itself by its content. The guard ends a copy that makes no progress. */
static int receive(struct driver_ctx *ctx, MYSQL *peer, const char *dir, const char *flag, struct err *e)
{
	char unpack[MY_PATH_SIZE], sql[128], path[DRIVER_PATH_SIZE];
	const char *argv[] = {"/bin/sh", "-c", "umask 077; exec \"$0\" -x -C \"$1\"", unpack, dir, NULL}, *pem = NULL;
	bool is_verified = my_of(ctx)->has_certificate;
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};
	AUTO(copy_port_free_local) struct copy_port *port = NULL;

	TRY(my_find_program(ctx, "mbstream", unpack, e));
	if (strchr(ctx->cfg->address, ':') != nullptr)
		return err_set(e, ERR_INVAL, "cannot copy a MariaDB server to %s: an IPv4 address is required",
		               ctx->cfg->address);
	if (is_verified) {
		pem = driver_path(ctx, TLS_PEER, path);
	} else if (my_is_encrypted(ctx)) {
		TRY(my_make_certificate(ctx, e));
		pem = driver_path(ctx, MY_CERT, path);
	}
	TRY(copy_port_new(ctx->cfg->address, ctx->inst->port, pem, is_verified, &port, e));
	snprintf(sql, sizeof sql, "SELECT SLEEP(20) AS mha_clone_%u%s%s", ctx->inst->port, is_verified ? "_verified" : "",
	         flag);
	if (call_send(peer, sql) != ERR_OK)
		return err_set(e, ERR_SQL, "%s", mysql_error(peer));
	return copy_port_receive(port, &t, e);
}

/* They have a private key, so they are encrypted also where replication is not. */
static int copy_group_files(struct driver_ctx *ctx, const struct my_role *from, const char *dir, const char *mark, int limit_ms,
                            struct err *e)
{
	AUTO(mysql_close_local) MYSQL *peer = nullptr;
	AUTO(copy_port_free_local) struct copy_port *port = nullptr;
	AUTO(buf_done) struct buf packed = {};
	char sql[128], pem[DRIVER_PATH_SIZE];

	TRY(my_connect_peer(ctx, from->upstream, from->host, from->port, &peer, e));
	bool is_verified = my_of(ctx)->has_certificate;
	if (!is_verified)
		TRY(my_make_certificate(ctx, e));
	driver_path(ctx, is_verified ? TLS_PEER : MY_CERT, pem);
	TRY(copy_port_new(ctx->cfg->address, ctx->inst->port, pem, is_verified, &port, e));
	snprintf(sql, sizeof sql, "SELECT SLEEP(%d) AS mha_files_%u%s", limit_ms / 1000, ctx->inst->port,
	         is_verified ? "_verified" : "");
	if (call_send(peer, sql) != ERR_OK)
		return err_set(e, ERR_SQL, "%s", mysql_error(peer));
	TRY(copy_port_read(port, limit_ms, &packed, e));
	TRY(file_remove(mark, e));
	return group_files_unpack(&packed, dir, e);
}

/* The mark is absent while the files are replaced, so that an interrupted start does that again. */
int my_fetch_group_files(struct driver_ctx *ctx, const struct my_role *from, const char *dir, int limit_ms, struct err *e)
{
	char mark[MY_PATH_SIZE];

	snprintf(mark, sizeof mark, "%s/" GROUP_FILES_MARK, dir);
	if (copy_group_files(ctx, from, dir, mark, limit_ms, e) != ERR_OK)
		return err_wrap(e, "cannot copy the time zone and the RSA keys of node \"%s\"", from->upstream);
	return file_write(mark, "", 0, e);
}

/* Release 0.5.0 does not answer, and the group needs its replica all the same. Each start tries again. */
static void add_group_files(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir)
{
	struct err why = ERR_INIT;
	struct my_role from = {};

	if (my_role_set_upstream(&from, order, &why) == ERR_OK) {
		if (my_fetch_group_files(ctx, &from, dir, FILES_MS, &why) == ERR_OK)
			return;
	}
	driver_note(ctx, why.code, "%s", why.text);
	(void)!group_files_add_missing(ctx->inst->data_dir, dir, nullptr);
}

/* MariaDB 11.1 renamed the files in which a copy describes itself. */
char *my_copy_info_path(const char *dir, const char *name, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/mariadb_backup_%s", dir, name);
	if (!file_exists(buf))
		snprintf(buf, MY_PATH_SIZE, "%s/xtrabackup_%s", dir, name);
	return buf;
}

/* The copy's own option file has its page size and key management. */
int my_prepare_copy(struct driver_ctx *ctx, const char *dir, struct err *e)
{
	char program[MY_PATH_SIZE], conf[MY_PATH_SIZE + 32], target[MY_PATH_SIZE + 16], path[MY_PATH_SIZE];
	const char *argv[] = {program, conf, "--prepare", target, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};

	TRY(my_find_program(ctx, "mariadb-backup", program, e));
	if (!file_exists(my_copy_info_path(dir, "info", path))) /* the last file of a copy */
		return err_set(e, ERR_IO, "the copy is incomplete: see clone.log on the source node");
	snprintf(conf, sizeof conf, "--defaults-file=%s/backup-my.cnf", dir);
	snprintf(target, sizeof target, "--target-dir=%s", dir);
	return tool_run(&t, NULL, e);
}

/* The copy ends at what its notes say; who wrote what before is known from the peer. */
static int write_seed(const char *dir, struct gtid_set *all, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf notes = {};
	AUTO(buf_done) struct buf seed = {};

	TRY(file_read_tail(my_copy_info_path(dir, "binlog_info", path), 65536, &notes, e));
	const char *last = notes.data != NULL ? strrchr(notes.data, '\t') : NULL;
	if (last == NULL)
		return err_set(e, ERR_PROTOCOL, "\"%s\" contains no GTID position", path);
	TRY(gtid_parse(all, last + 1, e));
	gtid_list(all, true, &seed);
	snprintf(path, sizeof path, "%s/" MY_SEED, dir);
	return file_write(path, seed.data != NULL ? seed.data : "", seed.len, e);
}

/* The peer ends the session that asks. */
static int fetch(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, const char *flag, struct err *e)
{
	MYSQL *peer = NULL;

	TRY(file_remove_tree(dir, true, e));
	TRY(file_make_dirs(dir, 0700, e));
	TRY(my_connect_peer(ctx, order->peer_node, order->peer_host, order->peer_port, &peer, e));
	int rc = receive(ctx, peer, dir, flag, e);
	mysql_close(peer); /* preparing can take hours */
	TRY(rc);
	return my_prepare_copy(ctx, dir, e);
}

/* A forced checkpoint slows a busy primary, so only the second attempt asks for one. */
static int copy_files(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct gtid_set *all, struct err *e)
{
	struct err why = ERR_INIT;

	TRY(fetch(ctx, order, dir, "", e));
	if (completeness_check_tablespaces(dir, &why) != ERR_OK) {
		driver_note(ctx, why.code, "%s -> copying again after a checkpoint", why.text);
		TRY(fetch(ctx, order, dir, "_checkpoint", e));
		TRY(completeness_check_tablespaces(dir, e));
	}
	TRY(write_seed(dir, all, e));
	return tree_sync(&(struct tree){dir, NULL}, e);
}

static int check_donor(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *donor = NULL;

	TRY(my_connect_peer(ctx, order->peer_node, order->peer_host, order->peer_port, &donor, e));
	TRY(version_check_donor(ctx, mysql_get_server_version(donor), e));
	return completeness_check_donor(donor, e);
}

/* Checked afterwards too: a table may have been created, or a dump begun, during the copy. */
static int clone_checked(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	TRY(check_donor(ctx, order, e));
	TRY(my_clone_by_plugin(ctx, order, dir, e));
	TRY(check_donor(ctx, order, e));
	return completeness_mark_copy(dir, e);
}

/* The peer's transactions, and the name of its database. */
static int identify_peer(struct driver_ctx *ctx, const struct dbd_msg *order, struct gtid_set *ret, struct my_id *ret_id,
                         struct err *e)
{
	AUTO(mysql_close_local) MYSQL *peer = NULL;
	const char *system = ret_id->system;

	TRY(my_connect_peer(ctx, order->peer_node, order->peer_host, order->peer_port, &peer, e));
	if (ctx->inst->clone.command != NULL || ctx->inst->clone.from != NULL)
		return err_set(e, ERR_INVAL,
		               "clone.command and clone.from are supported for postgresql only: remove them from node.yaml");
	TRY(my_history(peer, my_of(ctx)->f, MY_QUERY_MS, ret, e));
	gtid_system(ret, order->system_id, ret_id->system, sizeof ret_id->system);
	if (system[0] == '\0')
		return err_set(e, ERR_REFUSED, "node \"%s\" has never been the primary of a group: there is nothing to copy",
		               order->peer_node);
	if (order->system_id[0] != '\0' && strcmp(system, order->system_id) != 0)
		return err_set(e, ERR_REFUSED, "node \"%s\" serves another database (system identifier %s, the group's is %s)",
		               order->peer_node, system, order->system_id);
	return ERR_OK;
}

int my_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	struct my_id id = {.server = 1};
	AUTO(gtid_done) struct gtid_set all = {};

	TRY(identify_peer(ctx, order, &all, &id, e));
	if (my_of(ctx)->f->is_mariadb)
		TRY(copy_files(ctx, order, dir, &all, e));
	else
		TRY(clone_checked(ctx, order, dir, e));
	add_group_files(ctx, order, dir);
	return my_id_write(dir, &id, e);
}

static void add_list(const struct gtid_set *all, bool with_all, struct buf *out)
{
	AUTO(buf_done) struct buf list = {};

	gtid_list(all, with_all, &list);
	buf_puts(out, list.data != NULL ? list.data : "");
}

/* A statement a line. The new file begins with all that they set. */
static void add_seed_statements(struct driver_ctx *ctx, const struct gtid_set *all, struct buf *out)
{
	if (my_of(ctx)->f->is_mariadb) {
		buf_puts(out, "RESET MASTER\nSET GLOBAL gtid_binlog_state='");
		add_list(all, true, out);
		buf_puts(out, "'\nSET GLOBAL gtid_slave_pos='");
		add_list(all, false, out);
	} else {
		buf_puts(out, mysql_get_server_version(my_of(ctx)->conn) < 80200 ? "RESET MASTER" : "RESET BINARY LOGS AND GTIDS");
		buf_puts(out, "\nSET GLOBAL gtid_purged='");
		gtid_format(all, out);
	}
	buf_puts(out, "'\nFLUSH BINARY LOGS\n");
}

int my_sow_seed(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE], *save = NULL;
	AUTO(buf_done) struct buf text = {};
	AUTO(buf_done) struct buf script = {};
	AUTO(gtid_done) struct gtid_set all = {};

	if (!file_exists(my_data_path(ctx, MY_SEED, path)))
		return ERR_OK;
	TRY(file_read_tail(path, SEED_MAX, &text, e));
	TRY(gtid_parse(&all, text.data != NULL ? text.data : "", e));
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	add_seed_statements(ctx, &all, &script);
	for (char *sql = text_first_line(&script, &save); sql != NULL; sql = strtok_r(NULL, "\n", &save))
		TRY(my_query(ctx, sql, DRIVER_COPY_MS, NULL, e));
	TRY(other_values_forget_position(ctx, e));
	return file_remove(path, e);
}
