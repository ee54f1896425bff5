/* The store's SQL sessions on all nodes: store sessions, store cancel and store terminate. */
#include "shell/commands/commands.h"

#include "shell/client/sql_connection.h"
#include "shell/client/sql_print.h"

#include <stdlib.h>
#include <string.h>

#define PID_DIGITS 10

static const char list_sessions[] =
        "SELECT pid, node, usename AS \"user\", application_name AS application, client_addr AS client, state,"
        " CAST(unixepoch() - unixepoch(substr(xact_start, 1, 19)) AS INTEGER) AS transaction_s,"
        " CAST(nullif(trim(pg_blocking_pids(pid), '{}'), '') AS INTEGER) AS blocked_by, query"
        " FROM pg_stat_activity WHERE pid <> pg_backend_pid() ORDER BY xact_start IS NULL, xact_start, node, pid";

int store_sessions(struct shell *sh, const struct options *o, const char *const *, struct err *e)
{
	PGresult *res = NULL;
	int rc = sql_connection_query(sh, o, list_sessions, NULL, &res, e);

	if (rc != ERR_OK)
		return rc;
	sql_print_untrusted(&sh->out, res);
	PQclear(res);
	return ERR_OK;
}

static int send_signal(struct shell *sh, const struct options *o, const char *sql, const char *pid, struct err *e)
{
	size_t digits = strspn(pid, "0123456789");
	PGresult *res = NULL;
	int rc;

	if (digits == 0 || digits > PID_DIGITS || pid[digits] != '\0')
		return err_set(e, ERR_INVAL, "invalid pid \"%s\": use a number from `store sessions`", pid);
	rc = sql_connection_query(sh, o, sql, pid, &res, e);
	if (rc != ERR_OK)
		return rc;
	if (strcmp(PQgetvalue(res, 0, 0), "t") == 0)
		sql_print_result(&sh->out, res, false);
	else
		rc = err_set(e, ERR_SQL, "there is no session with pid %s: see `store sessions`", pid);
	PQclear(res);
	return rc;
}

int store_cancel(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	return send_signal(sh, o, "SELECT pg_cancel_backend($1) AS canceled", args[0], e);
}

int store_terminate(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	return send_signal(sh, o, "SELECT pg_terminate_backend($1) AS terminated", args[0], e);
}
