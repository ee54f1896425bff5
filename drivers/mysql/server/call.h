/* The client library's calls, each with a limit of its own in milliseconds; the library's own time-outs are whole seconds. One
 * file for each library: call_mariadb.c for libmariadb, which reaches both servers, call_mysql.c for libmysqlclient (cmake
 * -DMHA_MYSQL_CLIENT=mysqlclient). ERR_TIMEOUT; ERR_SQL: mysql_errno and mysql_error say what. After either the connection is
 * good for nothing but mysql_close, unless the server itself refused the statement. */
#ifndef DRIVERS_MYSQL_SERVER_CALL_H
#define DRIVERS_MYSQL_SERVER_CALL_H

#include "core/base/err.h"
#include "core/base/try.h"

#include <mysql.h>
#include <stdbool.h>
#include <stdint.h>

DEFINE_RELEASE(MYSQL *, mysql_close)
DEFINE_RELEASE(MYSQL_RES *, mysql_free_result)

struct call_address {
	const char *socket; /* NULL: host and port */
	const char *host;
	unsigned port;
	const char *user;
	bool is_encrypted;       /* use TLS; libmariadb does without if the server offers none */
	bool is_plain;           /* my_open: leave the session's variables at the server's defaults */
	const char *certificate; /* PEM file with key and certificate; may be NULL */
	const char *ca;          /* verify the server against this file; may be NULL */
	bool names_host;         /* with ca: its certificate must name the host too */
};

int call_connect(MYSQL *conn, const struct call_address *to, int64_t until_ms) MUST_USE;
int call_query(MYSQL *conn, const char *sql, int64_t until_ms) MUST_USE;
/* *ret is returned: mysql_free_result; NULL for a statement without rows. */
int call_result(MYSQL *conn, MYSQL_RES **ret, int64_t until_ms) MUST_USE;
/* Nobody waits for the answer. */
int call_send(MYSQL *conn, const char *sql) MUST_USE;
int call_socket(MYSQL *conn);

#endif
