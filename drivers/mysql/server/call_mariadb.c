#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/mysql/server/call.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define TLS_LIMIT_S 3
#define CA_FILE     "SSL_CERT_FILE"

/* With the library's suspended calls each wait is ours. 0: the time is up. */
static int wait_socket(MYSQL *conn, int wants, int64_t until_ms)
{
	struct pollfd p = {mysql_get_socket(conn), 0, 0};
	int64_t left = until_ms - clock_now_ms();
	int got = 0;

	p.events = (short)(((wants & MYSQL_WAIT_READ) != 0 ? POLLIN : 0) | ((wants & MYSQL_WAIT_WRITE) != 0 ? POLLOUT : 0) |
	                   ((wants & MYSQL_WAIT_EXCEPT) != 0 ? POLLPRI : 0));
	if (left <= 0 || poll(&p, 1, (int)left) <= 0)
		return 0;
	got |= (p.revents & (POLLIN | POLLHUP | POLLERR)) != 0 && (wants & MYSQL_WAIT_READ) != 0 ? MYSQL_WAIT_READ : 0;
	got |= (p.revents & (POLLOUT | POLLHUP | POLLERR)) != 0 && (wants & MYSQL_WAIT_WRITE) != 0 ? MYSQL_WAIT_WRITE : 0;
	got |= (p.revents & POLLPRI) != 0 ? MYSQL_WAIT_EXCEPT : 0;
	return got;
}

static int open_connection(MYSQL *conn, const struct call_address *to, int64_t until_ms)
{
	my_bool yes = 1, names_host = to->names_host;
	unsigned limit_s = TLS_LIMIT_S;
	MYSQL *done = NULL;
	int status, got;

	mysql_options(conn, MYSQL_OPT_NONBLOCK, 0);
	mysql_optionsv(conn, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "mha-dbd");
	/* Over TLS a suspended call may wait in the library all the same. */
	if (to->is_encrypted) {
		mysql_options(conn, MYSQL_OPT_CONNECT_TIMEOUT, &limit_s);
		mysql_options(conn, MYSQL_OPT_READ_TIMEOUT, &limit_s);
		mysql_options(conn, MYSQL_OPT_WRITE_TIMEOUT, &limit_s);
		mysql_options(conn, MYSQL_OPT_SSL_ENFORCE, &yes);
		mysql_options(conn, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &names_host);
	}
	if (to->ca != NULL)
		mysql_options(conn, MYSQL_OPT_SSL_CA, to->ca);
	if (to->certificate != NULL) {
		mysql_options(conn, MYSQL_OPT_SSL_CERT, to->certificate);
		mysql_options(conn, MYSQL_OPT_SSL_KEY, to->certificate);
	}
	status = mysql_real_connect_start(&done, conn, to->host, to->user, "", NULL, to->port, to->socket, 0);
	while (status != 0) {
		if ((got = wait_socket(conn, status, until_ms)) == 0)
			return ERR_TIMEOUT;
		status = mysql_real_connect_cont(&done, conn, got);
	}
	return done != NULL ? ERR_OK : ERR_SQL;
}

/* The library parses the system's CA bundle for every TLS connection, unless a CA is named, which would turn
 * verification on. So OpenSSL is pointed at an empty bundle, but only here: hooks inherit the environment. */
int call_connect(MYSQL *conn, const struct call_address *to, int64_t until_ms)
{
	const char *bundle = getenv(CA_FILE);
	AUTO(buf_done) struct buf saved = {};

	if (!to->is_encrypted || to->ca != NULL)
		return open_connection(conn, to, until_ms);
	if (bundle != NULL)
		buf_puts(&saved, bundle);
	(void)setenv(CA_FILE, "/dev/null", 1);
	int rc = open_connection(conn, to, until_ms);
	(void)(saved.data != NULL ? setenv(CA_FILE, saved.data, 1) : unsetenv(CA_FILE));
	return rc;
}

int call_query(MYSQL *conn, const char *sql, int64_t until_ms)
{
	int failed = 0, got, status = mysql_real_query_start(&failed, conn, sql, strlen(sql));

	while (status != 0) {
		if ((got = wait_socket(conn, status, until_ms)) == 0)
			return ERR_TIMEOUT;
		status = mysql_real_query_cont(&failed, conn, got);
	}
	return failed == 0 ? ERR_OK : ERR_SQL;
}

int call_result(MYSQL *conn, MYSQL_RES **ret, int64_t until_ms)
{
	MYSQL_RES *r = NULL;
	int got, status = mysql_store_result_start(&r, conn);

	while (status != 0) {
		if ((got = wait_socket(conn, status, until_ms)) == 0)
			return ERR_TIMEOUT;
		status = mysql_store_result_cont(&r, conn, got);
	}
	if (r == NULL && mysql_errno(conn) != 0)
		return ERR_SQL;
	*ret = r;
	return ERR_OK;
}

int call_send(MYSQL *conn, const char *sql)
{
	return mysql_send_query(conn, sql, strlen(sql)) != 0 ? ERR_SQL : ERR_OK;
}

int call_socket(MYSQL *conn)
{
	return mysql_get_socket(conn);
}
