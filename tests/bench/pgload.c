/* Load over PostgreSQL's protocol. --target is a libpq connection string. */
#include "tests/bench/load.h"

#include <libpq-fe.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

static const char *const names[LOAD_STEP_COUNT] = {"begin", "insert", "commit", "select", "update", "log", "renew"};
static const char *const statements[LOAD_STEP_COUNT] = {"BEGIN",
                                                        LOAD_SQL_INSERT "($1)",
                                                        "COMMIT",
                                                        LOAD_SQL_SELECT "$1",
                                                        "UPDATE bench_read SET n = n + 1 WHERE id = $1",
                                                        "INSERT INTO bench_log VALUES ($1, 1)"};

static int fail(const PGconn *conn, PGresult *r, struct err *e)
{
	err_set(e, ERR_SQL, "%s", PQerrorMessage(conn));
	PQclear(r);
	return ERR_SQL;
}

/* Takes r. */
static int expect(const PGconn *conn, PGresult *r, ExecStatusType status, struct err *e)
{
	if (PQresultStatus(r) != status)
		return fail(conn, r, e);
	PQclear(r);
	return 0;
}

static int pg_exec(void *client, const char *sql, struct err *e)
{
	return expect(client, PQexec(client, sql), PGRES_COMMAND_OK, e);
}

static void pg_close(void *client)
{
	PQfinish(client); /* NULL is fine */
}

/* Each client gets a lease of its own, which outlives the run. */
static int prepare_renewal(PGconn *conn, struct err *e)
{
	char name[32], sql[128];
	PGresult *r;

	snprintf(name, sizeof name, "bench-%d-%d", (int)getpid(), PQsocket(conn));
	snprintf(sql, sizeof sql, "CALL mha_lease_acquire('%s', 'bench', 600000)", name);
	r = PQexec(conn, sql);
	if (PQresultStatus(r) != PGRES_TUPLES_OK)
		return fail(conn, r, e);
	snprintf(sql, sizeof sql, "CALL mha_lease_renew('%s', %s)", name, PQgetvalue(r, 0, 0));
	PQclear(r);
	return expect(conn, PQprepare(conn, names[LOAD_RENEW], sql, 0, NULL), PGRES_COMMAND_OK, e);
}

static int pg_prepare(void *client, enum load_step step, struct err *e)
{
	if (step == LOAD_RENEW)
		return prepare_renewal(client, e);
	return expect(client, PQprepare(client, names[step], statements[step], 0, NULL), PGRES_COMMAND_OK, e);
}

static int pg_connect(const char *target, void **ret, struct err *e)
{
	PGconn *conn = PQconnectdb(target);

	*ret = conn;
	return PQstatus(conn) == CONNECTION_OK ? 0 : err_set(e, ERR_UNREACHABLE, "%s", PQerrorMessage(conn));
}

static int pg_fd(void *client)
{
	return PQsocket(client);
}

static int pg_send(void *client, enum load_step step, const struct load_row *row, struct err *e)
{
	char key[24];
	const char *values[] = {step == LOAD_INSERT ? row->data : key};
	int count = step != LOAD_BEGIN && step != LOAD_COMMIT && step != LOAD_RENEW;

	snprintf(key, sizeof key, "%" PRId64, row->key);
	if (PQsendQueryPrepared(client, names[step], count, values, NULL, NULL, 0) == 0)
		return fail(client, NULL, e);
	return 0;
}

/* Takes r: the outcome of a statement; a SELECT must have found its row. */
static int check(const PGconn *conn, PGresult *r, struct err *e)
{
	if (PQresultStatus(r) != PGRES_TUPLES_OK)
		return expect(conn, r, PGRES_COMMAND_OK, e);
	if (PQntuples(r) != 1 || PQgetlength(r, 0, 0) != LOAD_DATA_BYTES) {
		PQclear(r);
		return err_set(e, ERR_SQL, "a row is not there");
	}
	PQclear(r);
	return 0;
}

static int pg_receive(void *client, bool *ret_is_done, struct err *e)
{
	int rc = PQconsumeInput(client) != 0 ? 0 : fail(client, NULL, e);

	while (rc == 0 && !*ret_is_done && PQisBusy(client) == 0) {
		PGresult *r = PQgetResult(client);

		if (r == NULL)
			*ret_is_done = true;
		else
			rc = check(client, r, e);
	}
	return rc;
}

int main(int argc, char **argv)
{
	static const struct load_driver driver = {.create_written = LOAD_SQL_CREATE("BIGSERIAL"),
	                                          .connect = pg_connect,
	                                          .close = pg_close,
	                                          .exec = pg_exec,
	                                          .prepare = pg_prepare,
	                                          .fd = pg_fd,
	                                          .send = pg_send,
	                                          .receive = pg_receive};

	return load_main(argc, argv, &driver);
}
