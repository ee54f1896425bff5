/* A connection to the SQL port for a command that uses libpq itself, beside the prompt's session. */
#ifndef SHELL_SQL_CONNECTION_H
#define SHELL_SQL_CONNECTION_H

#include "shell/client/shell.h"

#include <libpq-fe.h>

/* Once this view exists, the sqlite dialect writes the canonical forms too (store/frontend/shadow/relation.h). */
#define SQL_MARK_NORMALIZED "CREATE VIEW IF NOT EXISTS _mha_normalized AS SELECT 1 AS version"

/* A new session in the sqlite dialect, whatever the default is. *ret is returned also after a failure: PQfinish. Errors as for
 * sql_open. */
[[nodiscard]] int sql_connection_open_sqlite(struct shell *sh, const struct options *o, PGconn **ret, struct err *e);

/* Begins a connection, for PQconnectPoll, to the host that follows that of `failed`, which is taken. Returned: PQfinish. */
[[nodiscard]] PGconn *sql_connection_start_next(struct shell *sh, const struct options *o, PGconn *failed);

/* One statement in such a session of its own. param may be NULL. *ret is returned on success: PQclear. */
[[nodiscard]] int sql_connection_query(struct shell *sh, const struct options *o, const char *sql, const char *param,
                                       PGresult **ret, struct err *e);

/* ERR_OK, or the error of the statement `text` as sql_run reports it. res is taken. */
[[nodiscard]] int sql_connection_check(struct shell *sh, PGresult *res, const char *text, struct err *e);

#endif
