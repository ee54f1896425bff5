#include "tests/unit/store/db/writer_fixture.h"

#include "store/db/writer_internal.h"
#include "store/shim/interrupt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* --- what SQLite would tell --- */

struct ear ear;

uint64_t interrupt_next_id(void)
{
	assert_true(ear.last_id + 1 < IDS_MAX);
	return ++ear.last_id;
}

void history_sign(struct buf *sql, const char *user, bool)
{
	buf_printf(sql, "<%s>", user);
}

void interrupt_put_mark_for(struct buf *sql, uint64_t id, uint32_t schema)
{
	(void)schema;
	interrupt_put_mark(sql, id);
}

void interrupt_put_mark(struct buf *sql, uint64_t id)
{
	buf_printf(sql, "/*%u*/", (unsigned)id);
}

void interrupt_request(uint64_t id)
{
	ear.was_stopped[id] = true;
}

void interrupt_forget(uint64_t id)
{
	ear.was_stopped[id] = false;
}

bool interrupt_is_running(uint64_t id)
{
	(void)id;
	return false;
}

/* These writers do not share commits. */
sqlite3 *writer_chain_borrow(const struct writer *w, uint64_t id)
{
	(void)w, (void)id;
	return NULL;
}

int64_t writer_chain_last_bytes(const struct writer *)
{
	return 0;
}

bool writer_chain_must_end(const struct writer *w)
{
	return w->chain != NULL;
}

bool writer_chain_withdraw(struct writer *w)
{
	return w->chain != NULL;
}

bool writer_chain_begin(struct writer *w)
{
	return w->chain != NULL;
}

bool writer_chain_finish(struct writer *w, bool is_commit)
{
	(void)is_commit;
	return w->chain != NULL;
}

void writer_chain_close(struct writer *w)
{
	(void)w;
}

bool writer_is_ahead(const struct writer *)
{
	return false;
}

bool writer_short_accepts(const struct writer *, const struct writer_stmt *)
{
	return false;
}

bool writer_short_start(struct writer *)
{
	return false;
}

void writer_short_close(struct writer *)
{
}

void interrupt_count(uint64_t id)
{
	ear.is_counted[id] = true;
}

bool interrupt_has_started(uint64_t id)
{
	return ear.is_counted[id] && !ear.is_before_commit;
}

/* A statement changes as many rows as its number says. */
bool interrupt_take_count(uint64_t id, uint64_t *ret)
{
	assert_true(ear.is_counted[id]);
	ear.is_counted[id] = false;
	*ret = id;
	return !ear.is_before_commit;
}

void effect_watch(struct effect_watch *w, uint64_t id, const char *table, int64_t last_id)
{
	(void)table;
	(void)last_id;
	w->id = id;
}

struct effect effect_take(struct effect_watch *w)
{
	return w->effect;
}

/* --- a dq that writes down what it is asked, and answers when told --- */

struct dq fake;

struct dq *dq_new(uv_loop_t *its_loop, const char *address, const char *database)
{
	(void)its_loop;
	(void)address;
	(void)database;
	return &fake;
}

static void take(const char *sql, dq_cb cb, void *arg)
{
	assert_null(fake.cb); /* one at a time */
	if (fake.log.len > 0)
		buf_puts(&fake.log, ";");
	for (; *sql != '\0'; sql++) {
		const char *behind = strncmp(sql, "/*", 2) == 0 ? strstr(sql, "*/") : NULL;

		if (behind != NULL)
			sql = behind + 2;
		if (*sql != '\0' && *sql != '\n')
			buf_add(&fake.log, *sql == ';' ? "+" : sql, 1);
		if (*sql == '\0')
			break;
	}
	fake.cb = cb;
	fake.arg = arg;
}

void dq_exec(struct dq *d, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb, void *arg)
{
	(void)d;
	(void)params;
	fake.param_count = param_count;
	take(sql, cb, arg);
}

void dq_query(struct dq *d, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb, void *arg)
{
	dq_exec(d, sql, params, param_count, cb, arg);
}

void dq_set_strict(struct dq *d)
{
	(void)d;
}

void dq_reopen(struct dq *d)
{
	(void)d;
}

void dq_close(struct dq *d, void (*done_cb)(void *arg), void *arg)
{
	struct dq_result r = {.code = DQ_DISCONNECTED, .message = "", .is_last = true};
	dq_cb cb = d->cb;

	d->cb = NULL;
	if (cb != NULL)
		cb(d->arg, &r);
	done_cb(arg);
}

/* Answer what is in flight. */
static void answer(int code)
{
	struct dq_result r = {.code = code, .message = code != 0 ? "no" : "", .is_last = true, .was_sent = true, .changes = 1};
	dq_cb cb = fake.cb;

	assert_non_null(cb);
	fake.cb = NULL;
	cb(fake.arg, &r);
}

void answer_all(const int *codes, size_t n)
{
	size_t i;

	for (i = 0; i < n; i++)
		answer(codes[i]);
}

/* --- the test's side --- */

uv_loop_t loop;
struct writer *writer;
char told[256];
uint64_t counts[128];

void told_cb(void *arg, const struct dq_result *r)
{
	size_t len = strlen(told);

	counts[(unsigned char)*(const char *)arg & 127] = r->changes;

	snprintf(told + len, sizeof(told) - len, "%s:%d ", (const char *)arg, r->code);
}

struct writer_unit *submit(const char *name)
{
	struct writer_stmt stmt = {.sql = name};

	return writer_submit(writer, &stmt, told_cb, (void *)name);
}

int fixture_setup(void **state)
{
	(void)state;
	told[0] = '\0';
	memset(&fake, 0, sizeof(fake));
	memset(&ear, 0, sizeof(ear));
	memset(&counts, 0, sizeof(counts));
	uv_loop_init(&loop);
	writer = writer_new(&loop, "", "config");
	return 0;
}

int fixture_teardown(void **state)
{
	(void)state;
	writer_close(writer, NULL, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
	buf_done(&fake.log);
	return 0;
}
