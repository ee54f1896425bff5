#include "core/base/clock.h"
#include "store/client/subscription.h"

#include <dlfcn.h>
#include <ftw.h>
#include <netdb.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cmocka.h>

#define THREADS 6
#define WRITES  25

#define SILENT_NAME "silent.invalid"
#define SILENT_MS   3000

static char dir[64];
static mha *store;

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)type;
	(void)ftw;
	return remove(path);
}

static int make_dir(void **state)
{
	(void)state;
	strcpy(dir, "/tmp/mha-client-XXXXXX");
	return mkdtemp(dir) != NULL ? 0 : -1;
}

static int remove_dir(void **state)
{
	(void)state;
	return nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static int open_store(void **state)
{
	if (make_dir(state) != 0 || mha_open(dir, "pool=3 timeout=60000", &store) != MHA_OK) {
		fprintf(stderr, "%s\n", mha_errmsg());
		return -1;
	}
	return mha_exec(store, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)", NULL, 0, NULL);
}

static int close_store(void **state)
{
	mha_close(store);
	return remove_dir(state);
}

static int64_t number(const char *sql)
{
	mha_result *r;
	int64_t n;

	assert_int_equal(mha_exec(store, sql, NULL, 0, &r), MHA_OK);
	n = mha_get_int(r, 0, 0);
	mha_result_free(r);
	return n;
}

/* A client of the store, as other programs on this host can be. */
static mha *connect_here(const char *options)
{
	char text[256];
	mha *m;

	snprintf(text, sizeof text, "hosts=%s user=mha %s", dir, options);
	assert_int_equal(mha_connect(text, &m), MHA_OK);
	return m;
}

static void count_event(void *arg, const mha_event *e)
{
	atomic_int *count = arg;

	(void)e;
	(*count)++;
}

static void wait_for(const atomic_int *count, int wanted)
{
	for (int64_t end_ms = clock_now_ms() + 60000; *count < wanted && clock_now_ms() < end_ms;)
		usleep(10000);
	assert_int_equal(*count, wanted);
}

/* --- options --- */

static void options_are_read_as_libpq_reads_them(void **state)
{
	struct options o;

	(void)state;
	assert_int_equal(options_read(" hosts = a,b user='it\\'s me' password=\\ x  pool=3", FOR_CONNECT, &o), MHA_OK);
	assert_string_equal(o.hosts, "a,b");
	assert_string_equal(o.user, "it's me");
	assert_string_equal(o.password, " x");
	assert_int_equal(o.pool_size, 3);
	assert_int_equal(o.timeout_ms, 10000);
	options_done(&o);
}

static void wrong_options_are_refused(void **state)
{
	static const char *const wrong[] = {"hosts",     "=x",          "hosts='a",         "hosts=a pool=0",
	                                    "hosts=a b", "hosts=a x=1", "hosts=a listen=1", "hosts=a commit=maybe"};
	struct options o;

	(void)state;
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
		assert_int_equal(options_read(wrong[i], FOR_CONNECT, &o), MHA_EINVAL);
		assert_null(o.hosts);
		assert_string_not_equal(mha_errmsg(), "");
	}
}

/* --- values --- */

static void what_is_out_of_range_is_nothing(void **state)
{
	mha_result *r;
	size_t size = 1;

	(void)state;
	assert_int_equal(mha_exec(store, "SELECT 7 AS a, x'00ff' AS b", NULL, 0, &r), MHA_OK);
	assert_string_equal(mha_column_name(r, 0), "a");
	assert_int_equal(mha_get_int(r, 0, 0), 7);
	assert_int_equal(mha_column_type(r, 1, 0), MHA_NULL);
	assert_int_equal(mha_get_int(r, 0, 2), 0);
	assert_string_equal(mha_get_text(r, -1, 0), "");
	assert_non_null(mha_get_blob(r, 5, 5, &size));
	assert_int_equal(size, 0);
	mha_result_free(r);
	assert_int_equal(mha_row_count(NULL), 0);
	mha_result_free(NULL);
}

static void a_text_with_a_zero_byte_is_refused(void **state)
{
	mha_value v = mha_text("a");

	(void)state;
	v.size = 2; /* its terminator too */
	assert_int_equal(mha_exec(store, "SELECT ?", &v, 1, NULL), MHA_EINVAL);
	v.type = 99;
	assert_int_equal(mha_exec(store, "SELECT ?", &v, 1, NULL), MHA_EINVAL);
	assert_int_equal(mha_exec(store, NULL, NULL, 0, NULL), MHA_EINVAL);
	assert_int_equal(mha_exec(store, "SELECT ?", NULL, 1, NULL), MHA_EINVAL);
}

/* The pages of the large ones are never touched. */
static void what_no_server_takes_is_refused_at_once(void **state)
{
	size_t size = ((size_t)1 << 32) + 5;
	void *data = mmap(NULL, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	mha_value *values = calloc(65536, sizeof *values);
	const mha_value large = mha_blob(data, size), medium = mha_blob(data, 17 << 20);
	mha *group = connect_here("group=main group_port=5433 dbname=config");
	mha_tx *tx;

	(void)state;
	assert_ptr_not_equal(data, MAP_FAILED);
	assert_int_equal(mha_exec(store, "SELECT length(?)", &large, 1, NULL), MHA_EINVAL);
	assert_int_equal(mha_exec(store, "SELECT length(?)", &medium, 1, NULL), MHA_EINVAL);
	assert_int_equal(mha_exec(store, "SELECT 1", values, 65536, NULL), MHA_EINVAL);
	assert_int_equal(mha_exec(group, "SELECT length($1)", &large, 1, NULL), MHA_EINVAL);
	assert_int_equal(mha_begin(store, &tx), MHA_OK);
	assert_int_equal(mha_tx_exec(tx, "SELECT length(?)", &large, 1, NULL), MHA_EINVAL);
	assert_int_equal(mha_commit(tx), MHA_EINVAL);
	mha_close(group);
	free(values);
	munmap(data, size);
}

/* --- hosts --- */

/* The system's resolver, and a name whose servers are silent. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **ret)
{
	int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

	if (name != NULL && strcmp(name, SILENT_NAME) == 0) {
		usleep(SILENT_MS * 1000);
		return EAI_AGAIN;
	}
	*(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
	return real(name, service, hints, ret);
}

static void a_name_that_nobody_resolves_delays_nobody(void **state)
{
	int64_t begun_ms = clock_now_ms();
	char options[128];
	mha *m;

	(void)state;
	snprintf(options, sizeof options, "hosts=" SILENT_NAME ",%s user=mha", dir);
	assert_int_equal(mha_connect(options, &m), MHA_OK);
	mha_close(m);
	assert_int_equal(mha_connect("hosts=" SILENT_NAME " timeout=200", &m), MHA_EUNREACHABLE);
	assert_non_null(strstr(mha_errmsg(), "host name lookup timed out"));
	assert_true(clock_now_ms() - begun_ms < SILENT_MS);
}

/* The store plays the group's database, too. */
static void the_only_connection_learns_the_hosts_after_a_commit(void **state)
{
	mha *m = connect_here("group=main group_port=5433 dbname=config pool=1");
	mha_tx *tx;

	(void)state;
	m->learn_ms = 0;
	assert_int_equal(mha_begin(m, &tx), MHA_OK);
	assert_int_equal(mha_commit(tx), MHA_OK);
	assert_non_null(m->idle);
	assert_int_equal(m->idle->target, TO_STORE);
	mha_close(m);
}

static void a_batch_that_reaches_nobody_blames_no_statement(void **state)
{
	const mha_statement statement = {"INSERT INTO t (n) VALUES (1)", NULL, 0};
	mha *m = connect_here("timeout=200");

	(void)state;
	strcpy(m->hosts[0].port, "1");
	pool_close(m);
	assert_int_equal(mha_batch(m, &statement, 1), MHA_EUNREACHABLE);
	assert_ptr_equal(strstr(mha_errmsg(), "could not connect to any host"), mha_errmsg());
	mha_close(m);
}

static void a_comma_in_a_path_makes_no_second_host(void **state)
{
	char path[80];
	mha *m;

	(void)state;
	snprintf(path, sizeof path, "%s/a,b", dir);
	assert_int_equal(mha_open(path, NULL, &m), MHA_OK);
	mha_close(m);
}

/* The server's last words and the end of the connection, as both arrive together. */
static void a_session_that_has_ended_is_not_lent(void **state)
{
	static const char last[] = "E\0\0\0\x19"
	                           "SFATAL\0"
	                           "C57P01\0"
	                           "Mstop\0";
	mha *m = connect_here("pool=1");
	int fds[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
	assert_int_equal(write(fds[1], last, sizeof last), sizeof last);
	assert_int_not_equal(dup2(fds[0], PQsocket(m->idle->pg)), -1);
	close(fds[0]);
	close(fds[1]);
	assert_int_equal(mha_exec(m, "UPDATE t SET n = 0 WHERE id = 0", NULL, 0, NULL), MHA_OK);
	mha_close(m);
}

/* --- events --- */

/* As the controller of a cluster does. */
static PGconn *control(void)
{
	const char *const names[] = {"host", "port", "dbname", "user", "application_name", NULL};
	const char *const values[] = {dir, "5433", "mha", "mha", "mha-control", NULL};
	PGconn *pg = PQconnectdbParams(names, values, 0);

	assert_int_equal(PQstatus(pg), CONNECTION_OK);
	return pg;
}

static void do_sql(PGconn *pg, const char *sql)
{
	PGresult *res = PQexec(pg, sql);

	assert_int_equal(PQresultStatus(res), PGRES_COMMAND_OK);
	PQclear(res);
}

/* Events 1 to 6; the fifth must be acknowledged. */
static PGconn *write_events(void)
{
	PGconn *pg = control();

	do_sql(pg, "DELETE FROM event");
	do_sql(pg, "INSERT INTO event (id, at, generation, severity, text, kind, must_ack) VALUES (1, 1, 1, 'info', '', "
	           "'other', 0), "
	           "(2, 1, 1, 'info', '', 'other', 0), (3, 1, 1, 'info', '', 'other', 0), (4, 1, 1, 'info', '', 'node_up', 0), "
	           "(5, 1, 1, 'info', '', 'recovered', 1), (6, 1, 1, 'info', '', 'prepare', 0)");
	return pg;
}

struct heard {
	atomic_int count;
	char text[256]; /* "kind:id " of each */
};

static void note_event(void *arg, const mha_event *e)
{
	struct heard *h = arg;
	size_t len = strlen(h->text);

	snprintf(h->text + len, sizeof h->text - len, "%d:%d ", e->kind, (int)e->id);
	h->count++;
}

/* What a subscriber hears who knows the events up to `after`. */
static void assert_heard(int64_t after, int count, const char *expected)
{
	struct heard h = {0};
	mha_subscription *s;

	assert_int_equal(mha_subscribe(store, "late", 0, after, note_event, &h, &s), MHA_OK);
	wait_for(&h.count, count);
	mha_unsubscribe(s);
	assert_string_equal(h.text, expected);
}

static void what_is_left_of_old_events_is_told_after_the_loss(void **state)
{
	PGconn *pg = write_events();

	(void)state;
	assert_heard(2, 4, "10:3 5:4 7:5 4:6 ");
	do_sql(pg, "DELETE FROM event WHERE id = 3");
	assert_heard(2, 4, "9:3 5:4 7:5 4:6 ");
	assert_heard(3, 3, "5:4 7:5 4:6 ");
	do_sql(pg, "DELETE FROM event WHERE id IN (1, 4)");
	assert_heard(1, 4, "10:2 9:4 7:5 4:6 ");
	PQfinish(pg);
}

/* Its numbers begin anew, and a switchover waits for who has heard of that. */
static void a_restored_store_begins_anew(void **state)
{
	PGconn *pg = write_events();
	struct heard h = {0};
	mha_subscription *s;
	PGnotify *n = NULL;
	bool is_waited_for = false;

	(void)state;
	assert_int_equal(mha_subscribe(store, "late", 0, 500, note_event, &h, &s), MHA_OK);
	wait_for(&h.count, 2);
	assert_string_equal(h.text, "9:6 7:5 ");
	do_sql(pg, "LISTEN mha_control");
	for (int64_t end_ms = clock_now_ms() + 20000; !is_waited_for && clock_now_ms() < end_ms; usleep(10000)) {
		assert_int_equal(PQconsumeInput(pg), 1);
		while ((n = PQnotifies(pg)) != NULL) {
			is_waited_for |= strstr(n->extra, "{\"name\":\"late\",\"acked\":6}") != NULL;
			PQfreemem(n);
		}
	}
	assert_true(is_waited_for);
	mha_unsubscribe(s);
	PQfinish(pg);
}

/* Another host of a cluster, as it seems: its log begins before the last change that was told, and lacks that. */
static void a_watcher_hears_that_its_store_is_another(void **state)
{
	struct heard here = {0}, there = {0};
	mha_subscription *s, *keeps_log;
	char path[80];
	mha *m, *other;

	(void)state;
	snprintf(path, sizeof path, "%s/other", dir);
	assert_int_equal(mha_open(path, NULL, &other), MHA_OK);
	assert_int_equal(mha_exec(other, "CREATE TABLE u (n INTEGER)", NULL, 0, NULL), MHA_OK);
	assert_int_equal(mha_watch_table(other, "*", note_event, &there, &keeps_log), MHA_OK);
	assert_int_equal(mha_exec(other, "INSERT INTO u VALUES (1)", NULL, 0, NULL), MHA_OK);
	wait_for(&there.count, 1);
	m = connect_here("");
	assert_int_equal(mha_exec(store, "CREATE TABLE u (n INTEGER)", NULL, 0, NULL), MHA_OK);
	assert_int_equal(mha_watch_table(m, "u", note_event, &here, &s), MHA_OK);
	for (int i = 1; i <= 20; i++) {
		assert_int_equal(mha_exec(store, "INSERT INTO u VALUES (1)", NULL, 0, NULL), MHA_OK);
		wait_for(&here.count, i);
	}
	here = (struct heard){0};
	strcpy(m->hosts[0].name, path);
	pthread_mutex_lock(&s->lock);
	assert_int_equal(shutdown(PQsocket(s->session->pg), SHUT_RDWR), 0);
	pthread_mutex_unlock(&s->lock);
	wait_for(&here.count, 1);
	assert_memory_equal(here.text, "9:", 2);
	mha_unsubscribe(s);
	mha_close(m);
	mha_unsubscribe(keeps_log);
	mha_close(other);
}

/* --- signals --- */

static void ignore_signal(int number)
{
	(void)number;
}

static int conflict_ten_times(mha_tx *tx, void *arg)
{
	int *count = arg;

	(void)tx;
	return ++*count <= 10 ? MHA_ECONFLICT : MHA_OK;
}

/* The handler stays: under valgrind the last signal may come late. */
static void signals_do_not_end_the_repeating(void **state)
{
	const struct sigaction act = {.sa_handler = ignore_signal};
	const struct itimerval often = {{0, 5000}, {0, 5000}}, never = {{0, 0}, {0, 0}};
	int count = 0, rc;

	(void)state;
	assert_int_equal(sigaction(SIGALRM, &act, NULL), 0);
	assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
	rc = mha_transact(store, conflict_ten_times, &count);
	assert_int_equal(setitimer(ITIMER_REAL, &never, NULL), 0);
	assert_int_equal(rc, MHA_OK);
	assert_int_equal(count, 11);
}

/* --- threads --- */

static int add_one(mha_tx *tx, void *arg)
{
	mha_result *r;
	mha_value next;
	int rc = mha_tx_exec(tx, "SELECT n + 1 FROM t WHERE id = 1", NULL, 0, &r);

	(void)arg;
	if (rc != MHA_OK)
		return rc;
	next = mha_int(mha_get_int(r, 0, 0));
	mha_result_free(r);
	return mha_tx_exec(tx, "UPDATE t SET n = $1 WHERE id = 1", &next, 1, NULL);
}

static void *count_up(void *arg)
{
	int *rc = arg;

	for (int i = 0; i < WRITES && *rc == MHA_OK; i++)
		*rc = mha_transact(store, add_one, NULL);
	return NULL;
}

static void threads_lose_no_update_and_each_is_told_once(void **state)
{
	pthread_t threads[THREADS];
	int codes[THREADS] = {0};
	atomic_int heard = 0;
	mha_subscription *s;

	(void)state;
	assert_int_equal(mha_exec(store, "INSERT INTO t VALUES (1, 0)", NULL, 0, NULL), MHA_OK);
	assert_int_equal(mha_watch_table(store, "t", count_event, &heard, &s), MHA_OK);
	for (int i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, count_up, &codes[i]), 0);
	for (int i = 0; i < THREADS; i++) {
		assert_int_equal(pthread_join(threads[i], NULL), 0);
		assert_int_equal(codes[i], MHA_OK);
	}
	assert_int_equal(number("SELECT n FROM t WHERE id = 1"), THREADS * WRITES);
	wait_for(&heard, THREADS * WRITES);
	mha_unsubscribe(s);
}

struct slow {
	mha *m;
	atomic_int steps;
	int code;
};

static int work_slowly(mha_tx *tx, void *arg)
{
	struct slow *s = arg;

	(void)tx;
	s->steps++;
	usleep(200000);
	s->steps++;
	return MHA_ECONFLICT;
}

static void *transact_slowly(void *arg)
{
	struct slow *s = arg;

	s->code = mha_transact(s->m, work_slowly, s);
	return NULL;
}

static void close_waits_for_a_transaction_that_is_repeated(void **state)
{
	struct slow s = {.m = connect_here("")};
	pthread_t thread;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, transact_slowly, &s), 0);
	wait_for(&s.steps, 1);
	mha_close(s.m);
	assert_int_equal(s.steps, 2);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(s.code, MHA_ECLOSED);
}

struct writer {
	pthread_t thread;
	mha *m;
	int code;
};

static void *write_until_closed(void *arg)
{
	struct writer *w = arg;

	while (w->code == MHA_OK)
		w->code = mha_exec(w->m, "INSERT INTO t (n) VALUES (1)", NULL, 0, NULL);
	return NULL;
}

static void start_writers(struct writer writers[THREADS], mha *m)
{
	for (int i = 0; i < THREADS; i++) {
		writers[i] = (struct writer){.m = m};
		assert_int_equal(pthread_create(&writers[i].thread, NULL, write_until_closed, &writers[i]), 0);
	}
	usleep(50000); /* whether they have begun or not, the outcome is the same */
}

static void join_writers(const struct writer writers[THREADS])
{
	for (int i = 0; i < THREADS; i++) {
		assert_int_equal(pthread_join(writers[i].thread, NULL), 0);
		assert_int_equal(writers[i].code, MHA_ECLOSED);
	}
}

static void threads_that_go_on_until_a_shutdown_are_joined_before_the_close(void **state)
{
	struct writer writers[THREADS];
	mha *m = connect_here("");

	(void)state;
	start_writers(writers, m);
	mha_shutdown(m);
	join_writers(writers);
	assert_int_equal(mha_exec(m, "SELECT 1", NULL, 0, NULL), MHA_ECLOSED);
	mha_close(m);
}

/* A write that was sent may last. Transactions may outlive the handle: they end with MHA_ECLOSED, and with them the last of its
 * memory. */
static void close_ends_the_calls_of_others(void **state)
{
	struct writer writers[THREADS];
	atomic_int heard = 0;
	mha_subscription *s;
	mha_tx *tx;

	(void)state;
	assert_int_equal(mha_watch_table(store, "t", count_event, &heard, &s), MHA_OK);
	assert_int_equal(mha_begin(store, &tx), MHA_OK);
	start_writers(writers, store);
	mha_close(store);
	join_writers(writers);
	assert_int_equal(mha_tx_exec(tx, "SELECT 1", NULL, 0, NULL), MHA_ECLOSED);
	assert_int_equal(mha_commit(tx), MHA_ECLOSED);
	mha_unsubscribe(s);
	assert_int_equal(mha_open(dir, NULL, &store), MHA_OK);
}

/* --- several stores --- */

struct own_store {
	pthread_t thread;
	const char *name;
	int code;
};

/* These statements are not SQLite's: they have to be rewritten. */
static void *use_own_store(void *arg)
{
	struct own_store *o = arg;
	char path[80];
	mha *m;

	snprintf(path, sizeof path, "%s/%s", dir, o->name);
	o->code = mha_open(path, NULL, &m);
	if (o->code != MHA_OK)
		return NULL;
	o->code = mha_exec(m, "CREATE TABLE s (id SERIAL PRIMARY KEY, name TEXT)", NULL, 0, NULL);
	if (o->code == MHA_OK)
		o->code = mha_exec(m, "SELECT * FROM s WHERE name ILIKE 'a'", NULL, 0, NULL);
	mha_close(m);
	return NULL;
}

static void stores_that_begin_together_do_not_meet(void **state)
{
	struct own_store stores[] = {{.name = "one"}, {.name = "two"}};

	(void)state;
	for (int i = 0; i < 2; i++)
		assert_int_equal(pthread_create(&stores[i].thread, NULL, use_own_store, &stores[i]), 0);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(pthread_join(stores[i].thread, NULL), 0);
		assert_int_equal(stores[i].code, MHA_OK);
	}
}

#ifdef __SANITIZE_THREAD__
/* libuv and dqlite open and close files behind its back: it takes them for earlier ones of the same number. These functions
 * touch nothing but such numbers. */
#define NUMBERS_OF(function) "race:^__interceptor_" function "$\n"

__attribute__((visibility("default"))) const char *__tsan_default_suppressions(void);
const char *__tsan_default_suppressions(void)
{
	return NUMBERS_OF("mmap") NUMBERS_OF("open") NUMBERS_OF("open64") NUMBERS_OF("close") NUMBERS_OF("closedir")
	        NUMBERS_OF("epoll_ctl") NUMBERS_OF("pipe2") NUMBERS_OF("socket") NUMBERS_OF("socketpair") NUMBERS_OF("bind")
	                NUMBERS_OF("listen") NUMBERS_OF("connect") NUMBERS_OF("accept4") NUMBERS_OF("eventfd");
}
#endif

int main(void)
{
	const struct CMUnitTest first[] = {cmocka_unit_test(stores_that_begin_together_do_not_meet)};
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(options_are_read_as_libpq_reads_them),
	        cmocka_unit_test(wrong_options_are_refused),
	        cmocka_unit_test(what_is_out_of_range_is_nothing),
	        cmocka_unit_test(a_text_with_a_zero_byte_is_refused),
	        cmocka_unit_test(what_no_server_takes_is_refused_at_once),
	        cmocka_unit_test(a_name_that_nobody_resolves_delays_nobody),
	        cmocka_unit_test(the_only_connection_learns_the_hosts_after_a_commit),
	        cmocka_unit_test(a_batch_that_reaches_nobody_blames_no_statement),
	        cmocka_unit_test(a_comma_in_a_path_makes_no_second_host),
	        cmocka_unit_test(a_session_that_has_ended_is_not_lent),
	        cmocka_unit_test(what_is_left_of_old_events_is_told_after_the_loss),
	        cmocka_unit_test(a_restored_store_begins_anew),
	        cmocka_unit_test(a_watcher_hears_that_its_store_is_another),
	        cmocka_unit_test(signals_do_not_end_the_repeating),
	        cmocka_unit_test(threads_lose_no_update_and_each_is_told_once),
	        cmocka_unit_test(close_waits_for_a_transaction_that_is_repeated),
	        cmocka_unit_test(threads_that_go_on_until_a_shutdown_are_joined_before_the_close),
	        cmocka_unit_test(close_ends_the_calls_of_others),
	};

	return cmocka_run_group_tests(first, make_dir, remove_dir) + cmocka_run_group_tests(tests, open_store, close_store);
}
