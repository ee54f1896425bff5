/* The raft port without dqlite: two fronts in one process, each with an echo where its node would be. */
#ifndef TESTS_FRONT_FIXTURE_H
#define TESTS_FRONT_FIXTURE_H

#include "store/raft/front.h"
#include "tests/unit/core/crypto/tls_fixture.h"

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

#define LIMIT_MS 20000

/* Stands for dqlite or the SQL front end: says its letter, then what it hears. */
struct echo {
	char name[32], letter;
	int listen_fd;
	pthread_t thread;
};

struct host {
	struct tls_host files;
	const char *cert; /* the one that it started with */
	struct tls *tls;
	struct echo raft, sql;
	struct front *front;
	char address[40];
};

extern struct front_bench {
	struct tls_ca ca;
	struct host a, b; /* n1, n2 */
	struct config nodes;
	struct config_node list[2];
} t;

#define FRONT_TEST(name) cmocka_unit_test_setup_teardown(name, front_setup, front_teardown)
int front_setup(void **state);
int front_setup_plain(void **state); /* without TLS */
int front_teardown(void **state);

void host_start(struct host *h, const char *name, unsigned number, bool is_plain);
void host_stop(struct host *h);

/* Exactly len bytes, unless the end comes first. Returns how many. */
size_t take(int fd, char *buf, size_t len);
/* front_connect, which must work. */
int open_way(struct host *from, const char *address, const char *preface);

#endif
