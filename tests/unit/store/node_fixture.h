/* A real dqlite node in this process, alone in its cluster, with a client and the admin commands. */
#ifndef TESTS_NODE_FIXTURE_H
#define TESTS_NODE_FIXTURE_H

#include "store/node/node.h"
#include "tests/unit/store/store_fixture.h"

#define NODE_NAME "n1"

extern struct bench {
	char dir[64];
	uv_loop_t loop;
	struct config config;
	struct node *node;
	struct admin *admin;
	struct dq *dq;
	struct answer answer;
} t;

extern const char *const bench_init_args[3]; /* of mha_init */

#define FRESH(test)  cmocka_unit_test_setup_teardown(test, bench_fresh, bench_teardown)
#define MEMBER(test) cmocka_unit_test_setup_teardown(test, bench_member, bench_teardown)

int bench_fresh(void **state);  /* the node has never been in a cluster */
int bench_member(void **state); /* it has made one */
int bench_teardown(void **state);

void bench_start(void);
void bench_stop(void);

/* An admin command and an admin table; the answer is t.answer. */
struct answer *bench_call(const char *name, const char *const *args, size_t n);
struct answer *bench_show(const char *what);

/* SQL that must succeed; a query returns its first cell. */
void bench_exec(const char *sql);
const char *bench_query(const char *sql);

/* For fixture_wait: a callback that sets the bool at arg, and the conditions. */
void bench_set_cb(void *arg);
bool bench_is_set(void *arg);
bool bench_is_leader(void *unused);

#endif
