/* A copy of a running MySQL by its CLONE statement. The statement runs in a server, and the instance's own may be damaged or
 * missing: so it runs in an empty one that lives for this statement only, and writes to a directory of its own. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/auth.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define RECIPIENT_CONF   "recipient.cnf"
#define DONOR_IS_BUSY    ": 3634 " /* the donor's error number, within the recipient's message */
#define INSTALL_LIMIT_MS 120000
#define START_LIMIT_MS   120000

/* As for a start, without what refers to the instance's own data or log. */
int my_add_group_settings(struct driver_ctx *ctx, json_t *settings, struct err *e)
{
	char loose[OPTION_NAME_SIZE + 8];
	AUTO(buf_done) struct buf document = {};
	json_t *value;
	const char *name;

	TRY(document_read(ctx, "current", &document, e));
	json_auto_t *group = options_of_role(ctx, document.data, false);
	json_object_del(group, "init_file");
	json_object_del(group, "log_error");
	json_object_foreach(group, name, value) {
		snprintf(loose, sizeof loose, "loose_%s", name);
		json_object_set(settings, loose, value);
	}
	return ERR_OK;
}

/* CLONE requires the donor's values of these, which may come from SET GLOBAL or from settings for that node only. */
static int add_donor_settings(struct driver_ctx *ctx, const struct dbd_msg *order, json_t *settings, struct err *e)
{
	static const char sql[] = "SHOW GLOBAL VARIABLES WHERE variable_name IN ('character_set_server', 'collation_server', "
	                          "'character_set_filesystem')";
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	AUTO(mysql_close_local) MYSQL *donor = NULL;

	TRY(my_connect_peer(ctx, order->peer_node, order->peer_host, order->peer_port, &donor, e));
	TRY(my_run(donor, sql, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		json_object_set_new(settings, row[0], json_string(row[1]));
	return ERR_OK;
}

static int make_empty(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	json_auto_t *settings = json_object();
	char path[DRIVER_PATH_SIZE];
	struct temporary t = {.data = TEMPORARY_EMPTY,
	                      .conf = driver_path(ctx, RECIPIENT_CONF, path),
	                      .data_dir = dir,
	                      .more = {"--skip-log-bin", "--initialize-insecure"},
	                      .limit_ms = INSTALL_LIMIT_MS};

	TRY(my_add_group_settings(ctx, settings, e));
	TRY(add_donor_settings(ctx, order, settings, e));
	TRY(options_write_confined(ctx, path, settings, e));
	TRY(file_remove_tree(dir, true, e));
	TRY(file_make_dirs(dir, 0700, e));
	return temporary_start(ctx, &t, e);
}

static int start_empty(struct driver_ctx *ctx, const char *dir, const char *socket, struct spawned *ret, struct err *e)
{
	char conf[DRIVER_PATH_SIZE], log[DRIVER_PATH_SIZE];
	struct temporary t = {.data = TEMPORARY_EMPTY,
	                      .conf = driver_path(ctx, RECIPIENT_CONF, conf),
	                      .data_dir = dir,
	                      .socket = socket,
	                      .more = {"--skip-log-bin"},
	                      .ret_process = ret,
	                      .output_path = driver_path(ctx, "clone.log", log)};

	return temporary_start(ctx, &t, e);
}

static int set_certificate(const struct driver_ctx *ctx, const char *host, MYSQL *conn, struct err *e)
{
	struct auth_upstream donor;
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SET GLOBAL clone_ssl_cert=");
	my_add_literal(&sql, driver_path(ctx, TLS_PEER, path));
	buf_puts(&sql, ", GLOBAL clone_ssl_key=");
	my_add_literal(&sql, path);
	auth_find_upstream(ctx, host, TLS_PEER, &donor);
	buf_puts(&sql, ", GLOBAL clone_ssl_ca=");
	my_add_literal(&sql, donor.ca);
	return my_run(conn, sql.data, MY_QUERY_MS, NULL, e);
}

/* A donor gives one copy at a time. */
static int clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, const char *socket, struct err *e)
{
	int64_t until_ms = clock_now_ms() + START_LIMIT_MS;
	struct call_address empty = {.socket = socket, .user = "root"};
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	char sql[2048];

	int rc;

	while ((rc = my_open(&empty, MY_QUERY_MS, &conn, e)) != ERR_OK && clock_now_ms() < until_ms)
		usleep(20 * MY_POLL_MS * 1000);
	TRY(rc);
	snprintf(sql, sizeof sql, "SET GLOBAL clone_valid_donor_list='%s:%u'", order->peer_host, order->peer_port);
	TRY(my_run(conn, sql, MY_QUERY_MS, NULL, e));
	if (my_of(ctx)->has_certificate)
		TRY(set_certificate(ctx, order->peer_host, conn, e));
	snprintf(sql, sizeof sql, "CLONE INSTANCE FROM '%s'@'%s':%u IDENTIFIED BY '' DATA DIRECTORY='%s'%s",
	         ctx->inst->replication_user, order->peer_host, order->peer_port, dir,
	         my_of(ctx)->has_certificate ? " REQUIRE SSL" : "");
	for (;;) {
		rc = my_run(conn, sql, DRIVER_COPY_MS, NULL, e);
		if (rc != ERR_SQL || strstr(e->text, DONOR_IS_BUSY) == NULL)
			return rc;
		progress_assume(true); /* the node that is being served notices if its copy stalls */
		sleep(2);
		progress_assume(false);
	}
}

static int clone_in_empty(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, const char *empty,
                          struct err *e)
{
	struct spawned server;
	char socket[108];

	snprintf(socket, sizeof socket, "%.90s/clone.sock", ctx->socket_dir);
	TRY(make_empty(ctx, order, empty, e));
	TRY(start_empty(ctx, empty, socket, &server, e));
	int rc = clone(ctx, order, dir, socket, e);
	kill(server.pid, SIGKILL); /* what is of worth lies in dir, complete */
	waitpid(server.pid, NULL, 0);
	close(server.pidfd);
	return rc;
}

int my_clone_by_plugin(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	char empty[DRIVER_PATH_SIZE];
	int rc = clone_in_empty(ctx, order, dir, driver_path(ctx, "recipient", empty), e);
	int removed = file_remove_tree(empty, true, rc == ERR_OK ? e : NULL);

	if (rc != ERR_OK || removed != ERR_OK)
		return err_wrap(e, "cannot clone node \"%s\"", order->peer_node);
	return ERR_OK;
}
