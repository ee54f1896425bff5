/* The measuring half of a load program. One thread serves all clients, so that the program takes as little of the machine as it
 * can from the servers beside it. Each client waits for its answer before it asks again. What an operation is on the wire, the
 * driver says. */
#ifndef BENCH_LOAD_H
#define BENCH_LOAD_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define LOAD_DATA_BYTES 128 /* of one row */

/* One request and its answer. */
enum load_step { LOAD_BEGIN, LOAD_INSERT, LOAD_COMMIT, LOAD_SELECT, LOAD_UPDATE, LOAD_LOG, LOAD_RENEW, LOAD_STEP_COUNT };

/* The statements, the same for every contestant but for the way parameters are written. */
#define LOAD_SQL_CREATE(key_type) "CREATE TABLE IF NOT EXISTS bench_written (id " key_type " PRIMARY KEY, data TEXT NOT NULL)"

#define LOAD_SQL_INSERT "INSERT INTO bench_written (data) VALUES "
#define LOAD_SQL_SELECT "SELECT data FROM bench_read WHERE id = "

/* What a step is about: the row to write, the key to read. */
struct load_row {
	int64_t key;
	char data[LOAD_DATA_BYTES + 1];
};

/* One connection. connect, exec and prepare wait for the server; a client that returned an error is only good for close. */
struct load_driver {
	const char *create_written; /* bench_written, whose key the server generates */
	int (*connect)(const char *target, void **ret, struct err *e);
	void (*close)(void *client); /* NULL is fine */
	int (*exec)(void *client, const char *sql, struct err *e);
	int (*prepare)(void *client, enum load_step step, struct err *e);
	int (*fd)(void *client);
	int (*send)(void *client, enum load_step step, const struct load_row *row, struct err *e);
	/* Called when fd is readable. Not done: call again. A row that is read must be there. */
	int (*receive)(void *client, bool *ret_is_done, struct err *e);
};

/* The program: WORK and options from the command line, one line of JSON on stdout. Returns the exit code. */
int load_main(int argc, char **argv, const struct load_driver *driver);

#endif
