/* The other half of clone.c: a copy of this server, or of its group_files.h, for each node that asks for one. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/os/resolve.h"
#include "core/base/tool.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/copy_port.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ASKED          "mha_clone_"
#define ASKED_FILES    "mha_files_"
#define START_LIMIT_MS 5000
#define GIVE_UP        "setsockopt-int=6:18:300000" /* TCP_USER_TIMEOUT: the backup holds locks on the server */

/* In a session of its own: it goes on when the keeper ends, and ends when nobody takes what it sends. */
static int send_copy(struct driver_ctx *ctx, const char *host, unsigned port, const char *request, struct err *e)
{
	static const char script[] =
	        "setsid /bin/bash -c 'set -o pipefail; PATH=${1%/*}:$PATH; mkdir -p \"$4/clone-$$\"; { "
	        "[ -z \"${11}\" ] || mariadb --no-defaults -u \"$3\" -S \"$7\" -e \"${11}\" >&2; "
	        "\"$1\" --defaults-file=\"$2\" --backup --stream=mbstream --user=\"$3\" --socket=\"$7\" "
	        "--databases-exclude=lost+found --target-dir=\"$4/clone-$$\" && cd \"$4/clone-$$\" && "
	        "(cd \"${10}\" && " TABLESPACES_LIST ") >" TABLESPACES_FILE " && mbstream -c " TABLESPACES_FILE "; "
	        "} 2>\"$4/clone.log\" |"
	        " socat -u STDIN \"$8:$5:$6,pf=ip4,retry=100,interval=0.1," GIVE_UP
	        "$9\" 2>>\"$4/clone.log\"; rm -rf \"$4/clone-$$\"'"
	        " \"$@\" </dev/null >/dev/null 2>&1 &";
	char program[MY_PATH_SIZE], conf[DRIVER_PATH_SIZE], port_text[8], socket[108], options[2 * MY_PATH_SIZE] = "";
	bool is_verified = strstr(request, "_verified") != NULL;
	bool is_encrypted = is_verified || my_is_encrypted(ctx);
	const char *argv[] = {"/bin/bash",
	                      "-c",
	                      script,
	                      "mha-dbd",
	                      "mha-dbd",
	                      program,
	                      conf,
	                      my_of(ctx)->user,
	                      ctx->state_dir,
	                      host,
	                      port_text,
	                      my_socket_path(ctx, socket),
	                      is_encrypted ? "OPENSSL" : "TCP",
	                      options,
	                      ctx->inst->data_dir,
	                      strstr(request, "_checkpoint") != NULL ? TABLESPACES_CHECKPOINT : "",
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = START_LIMIT_MS};

	TRY(my_find_program(ctx, "mariadb-backup", program, e));
	if (is_verified) /* socat compares the certificate with the host's address */
		snprintf(options, sizeof options, ",verify=1,cert=%s,cafile=%s", driver_path(ctx, TLS_PEER, conf), conf);
	else if (is_encrypted)
		str_copy(options, sizeof options, ",verify=0");
	driver_path(ctx, MY_CONF, conf);
	snprintf(port_text, sizeof port_text, "%u", port);
	return tool_run(&t, NULL, e);
}

static int send_files(struct driver_ctx *ctx, const char *host, const char *request, struct err *e)
{
	unsigned port = (unsigned)strtoul(request + strlen(ASKED_FILES), nullptr, 10);
	char pem[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf packed = {};

	TRY(group_files_pack(ctx->inst->data_dir, &packed, e));
	driver_path(ctx, TLS_PEER, pem);
	return copy_port_send(host, port, strstr(request, "_verified") != nullptr ? pem : nullptr, &packed, e);
}

/* Unless skip_name_resolve is on, the server lists a client by its DNS name, which its certificate does not have. */
static void read_address(const char *client, char ret[DBD_ADDRESS_SIZE])
{
	AUTO(free_local) char *name = mem_strdup(client);
	char *port = strrchr(name, ':');

	if (port != nullptr)
		*port = '\0';
	if (resolve_address(name, ret, NULL) != ERR_OK)
		str_copy(ret, DBD_ADDRESS_SIZE, name);
}

/* The copy goes to the host that the question came from. Ending the question answers it. */
int my_serve_clones(struct driver_ctx *ctx, bool is_primary, struct err *e)
{
	char sql[512], host[DBD_ADDRESS_SIZE];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	snprintf(sql, sizeof sql,
	         "SELECT id, host, info FROM information_schema.processlist WHERE user = '%s' AND info LIKE 'SELECT "
	         "SLEEP(%%%s%%'",
	         ctx->inst->replication_user, is_primary && my_of(ctx)->f->is_mariadb ? "mha_" : ASKED_FILES);
	TRY(my_query(ctx, sql, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *port = strstr(row[2], ASKED), *files = strstr(row[2], ASKED_FILES);

		read_address(row[1], host);
		snprintf(sql, sizeof sql, "KILL %s", row[0]);
		if ((port == NULL && files == nullptr) || my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) != ERR_OK)
			continue; /* it has given up */
		if (files != nullptr) {
			struct err why = ERR_INIT;

			/* A failure is the asking node's to report. */
			if (send_files(ctx, host, files, &why) != ERR_OK)
				log_warn(ctx->obj, "cannot send the time zone and the RSA keys: %s", why.text);
			continue;
		}
		log_info(ctx->obj, "%s requested a copy of this server -> sending it", host);
		TRY(send_copy(ctx, host, (unsigned)strtoul(port + strlen(ASKED), NULL, 10), port, e));
	}
	return ERR_OK;
}
