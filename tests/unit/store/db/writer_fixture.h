/* The store's writer with a dqlite that writes down what it is asked, and answers as each test says. */
#ifndef TESTS_WRITER_FIXTURE_H
#define TESTS_WRITER_FIXTURE_H

#include "core/base/str.h"
#include "store/db/writer.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#define IDS_MAX 2048

/* What SQLite would tell. */
extern struct ear {
	uint64_t last_id;
	bool is_counted[IDS_MAX], was_stopped[IDS_MAX];
	bool is_before_commit; /* what fails next fails before the COMMIT of its request */
} ear;

extern struct dq {
	struct buf log; /* texts without marks, joined by ';'; what stood behind a ';' of its own behind '+' */
	size_t param_count;
	dq_cb cb; /* of the request in flight */
	void *arg;
} fake;

extern uv_loop_t loop;
extern struct writer *writer;
extern char told[256];       /* "name:code " per answer */
extern uint64_t counts[128]; /* of changed rows, by the statement's letter */

/* Answer what is in flight, and what comes next, with these codes. */
void answer_all(const int *codes, size_t n);
#define ANSWER(...) answer_all((const int[]){__VA_ARGS__}, sizeof((int[]){__VA_ARGS__}) / sizeof(int))

/* Writes to told and counts; arg is the statement's name. */
void told_cb(void *arg, const struct dq_result *r);

/* A statement whose text is its name. */
struct writer_unit *submit(const char *name);

int fixture_setup(void **state);
int fixture_teardown(void **state);

#define WRITER_TEST(f) cmocka_unit_test_setup_teardown(f, fixture_setup, fixture_teardown)

#endif
