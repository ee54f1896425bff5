#include "drivers/mysql/server/quiet.h"

#include <fnmatch.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#define ANNOUNCED_MAX_BYTES 1024
#define CHANGES                                                                                                                \
	"@(ALTER|CHANGE|CLONE|CREATE|DELETE|DROP|FLUSH|GRANT|INSERT|INSTALL|KILL|PURGE|RENAME|REPLACE|RESET|REVOKE|SHUTDOWN|"  \
	"SET GLOBAL|SET PERSIST|START SLAVE|START REPLICA|STOP|TRUNCATE|UNINSTALL|UPDATE)*"

static int set_variable(MYSQL *conn, const char *sql, int64_t until_ms)
{
	if (conn->unix_socket != nullptr && call_query(conn, sql, until_ms) == ERR_TIMEOUT)
		return ERR_TIMEOUT;
	return ERR_OK;
}

/* With that limit, no statement counts as slow or as lacking an index. */
int quiet_begin(MYSQL *conn, int64_t until_ms)
{
	return set_variable(conn, "SET sql_log_off=1, min_examined_row_limit=4294967295", until_ms);
}

/* The text is a comment of the statement that turns the log off again. So nothing has to follow the change, whose error the
 * caller may still examine, or which may end the session. */
int quiet_announce(MYSQL *conn, const char *sql, int64_t until_ms)
{
	AUTO(buf_done) struct buf announcement = {};
	char beginning[ANNOUNCED_MAX_BYTES];

	STR_COPY(beginning, sql);
	if (fnmatch(CHANGES, beginning, FNM_EXTMATCH) != 0)
		return ERR_OK;
	buf_puts(&announcement, "SET sql_log_off=1 -- mha-dbd runs: ");
	buf_add_escaped(&announcement, beginning, ""); /* a line break would end the comment */
	TRY(set_variable(conn, "SET sql_log_off=0", until_ms));
	return set_variable(conn, announcement.data, until_ms);
}

/* The plugin filters by user name alone. The server's OS user could rewrite the audit file anyway, and the replication user
 * cannot write. But the name root is also that of administrators on other hosts. */
void quiet_add_audit_option(const struct driver_ctx *ctx, struct buf *out)
{
	const struct passwd *own = getpwuid(geteuid());
	const char *const users[] = {own != nullptr ? own->pw_name : nullptr, ctx->inst->replication_user};
	AUTO(buf_done) struct buf list = {};

	for (size_t i = 0; i < countof(users); i++)
		if (users[i] != nullptr && strcmp(users[i], "root") != 0)
			buf_printf(&list, "%s%s", list.len > 0 ? "," : "", users[i]);
	if (list.len > 0)
		buf_printf(out, "loose_server_audit_excl_users=%s\n", list.data);
}
