#include "tests/bench/load.h"

#include "core/base/clock.h"
#include "core/base/str.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define CLIENTS_MAX   1024
#define WARM_UP_NS    (300 * CLOCK_NS_PER_MS)
#define ANSWER_MAX_MS 30000
#define ROWS          10000
#define SETUP_SQL_READ                                                                                                         \
	"INSERT INTO bench_read (id, data) SELECT n, substr('%s%s', 1 + n %% %d, %d) FROM ("                                   \
	"WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < %d) SELECT n FROM r) AS numbers"

/* Steps of one operation, in their order. */
struct work {
	const char *name;
	size_t step_count;
	enum load_step steps[5];
};

static const struct work works[] = {{"setup", 0, {0}},
                                    {"insert", 1, {LOAD_INSERT}},
                                    {"select", 1, {LOAD_SELECT}},
                                    {"renew", 1, {LOAD_RENEW}},
                                    {"update", 5, {LOAD_BEGIN, LOAD_SELECT, LOAD_UPDATE, LOAD_LOG, LOAD_COMMIT}}};

struct client {
	void *conn;
	struct load_row row;
	size_t step; /* of the operation under way */
	int64_t begin_ns;
};

struct plan {
	const struct load_driver *driver;
	const char *target;
	const struct work *work;
	uint64_t clients, seconds;
	int epoll;
	size_t under_way;         /* operations that wait for an answer */
	int64_t start_ns, end_ns; /* what is answered outside is not counted */
	uint64_t random;
	uint32_t *took_ns; /* [count] */
	size_t count, cap;
};

/* --- one client --- */

/* xorshift64*: which key is read next and what is written need no better one. */
static uint64_t next_random(struct plan *p)
{
	p->random ^= p->random >> 12;
	p->random ^= p->random << 25;
	p->random ^= p->random >> 27;
	return p->random * UINT64_C(2685821657736338717);
}

static void fill_data(struct plan *p, char *data)
{
	for (size_t i = 0; i < LOAD_DATA_BYTES; i++)
		data[i] = (char)('a' + next_random(p) % 26);
	data[LOAD_DATA_BYTES] = '\0';
}

static void note_took(struct plan *p, int64_t ns)
{
	if (p->count == p->cap) {
		p->cap = p->cap == 0 ? 65536 : 2 * p->cap;
		p->took_ns = mem_resize(p->took_ns, p->cap * sizeof *p->took_ns);
	}
	p->took_ns[p->count++] = ns < UINT32_MAX ? (uint32_t)ns : UINT32_MAX;
}

static int send_step(struct plan *p, struct client *c, struct err *e)
{
	return p->driver->send(c->conn, p->work->steps[c->step], &c->row, e);
}

static int begin_operation(struct plan *p, struct client *c, int64_t now_ns, struct err *e)
{
	c->step = 0;
	c->begin_ns = now_ns;
	c->row.key = (int64_t)(next_random(p) % ROWS) + 1;
	return send_step(p, c, e);
}

static int take_answer(struct plan *p, struct client *c, struct err *e)
{
	bool is_done = false;
	int64_t now_ns;
	int rc = p->driver->receive(c->conn, &is_done, e);

	if (rc != 0 || !is_done)
		return rc;
	if (++c->step < p->work->step_count)
		return send_step(p, c, e);
	now_ns = clock_now_ns();
	if (now_ns >= p->start_ns && now_ns < p->end_ns)
		note_took(p, now_ns - c->begin_ns);
	if (now_ns < p->end_ns)
		return begin_operation(p, c, now_ns, e);
	p->under_way--;
	return 0;
}

/* --- all of them --- */

static int connect_client(struct plan *p, struct client *c, struct err *e)
{
	struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
	bool is_prepared[LOAD_STEP_COUNT] = {false};
	int rc = p->driver->connect(p->target, &c->conn, e);

	fill_data(p, c->row.data);
	for (size_t i = 0; i < p->work->step_count && rc == 0; i++) {
		enum load_step step = p->work->steps[i];

		if (!is_prepared[step])
			rc = p->driver->prepare(c->conn, step, e);
		is_prepared[step] = true;
	}
	if (rc == 0 && epoll_ctl(p->epoll, EPOLL_CTL_ADD, p->driver->fd(c->conn), &event) != 0)
		rc = err_sys(e, errno, "epoll_ctl");
	return rc;
}

/* Until every client has the answer to what it began before the end. */
static int serve(struct plan *p, struct client *clients, struct err *e)
{
	struct epoll_event events[CLIENTS_MAX];
	int64_t now_ns = clock_now_ns();
	int rc = 0;

	p->start_ns = now_ns + WARM_UP_NS;
	p->end_ns = p->start_ns + (int64_t)p->seconds * 1000 * CLOCK_NS_PER_MS;
	for (size_t i = 0; i < p->clients && rc == 0; i++, p->under_way++)
		rc = begin_operation(p, &clients[i], clock_now_ns(), e);
	while (rc == 0 && p->under_way > 0) {
		int n = epoll_wait(p->epoll, events, CLIENTS_MAX, ANSWER_MAX_MS);

		if (n == 0)
			return err_set(e, ERR_TIMEOUT, "no answer within %d ms", ANSWER_MAX_MS);
		for (int i = 0; i < n && rc == 0; i++)
			rc = take_answer(p, events[i].data.ptr, e);
	}
	return rc;
}

static int compare_took(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

static double percentile_us(const struct plan *p, unsigned percent)
{
	return p->count == 0 ? 0 : (double)p->took_ns[(p->count - 1) * percent / 100] / 1000;
}

static void print_result(const struct plan *p, double cpu)
{
	qsort(p->took_ns, p->count, sizeof *p->took_ns, compare_took);
	printf("{\"work\": \"%s\", \"clients\": %" PRIu64 ", \"seconds\": %" PRIu64
	       ", \"ops\": %zu, \"ops_per_s\": %.1f, \"p50_us\": %.1f, \"p99_us\": %.1f, \"max_us\": %.1f, \"load_cpu\": "
	       "%.3f}\n",
	       p->work->name, p->clients, p->seconds, p->count, (double)p->count / (double)p->seconds, percentile_us(p, 50),
	       percentile_us(p, 99), percentile_us(p, 100), cpu);
}

static double cpu_seconds(void)
{
	struct timespec t;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int run_clients(struct plan *p, struct err *e)
{
	struct client *clients = mem_alloc(p->clients * sizeof *clients);
	double cpu;
	int64_t begin_ns;
	int rc = 0;

	p->epoll = epoll_create1(EPOLL_CLOEXEC);
	for (size_t i = 0; i < p->clients && rc == 0; i++)
		rc = connect_client(p, &clients[i], e);
	cpu = cpu_seconds();
	begin_ns = clock_now_ns();
	if (rc == 0)
		rc = serve(p, clients, e);
	if (rc == 0 && p->count == 0)
		rc = err_set(e, ERR_TIMEOUT, "nothing was answered in time");
	if (rc == 0)
		print_result(p, (cpu_seconds() - cpu) * 1e9 / (double)(clock_now_ns() - begin_ns));
	for (size_t i = 0; i < p->clients; i++)
		p->driver->close(clients[i].conn);
	close(p->epoll);
	free(p->took_ns);
	free(clients);
	return rc;
}

/* Tables, and rows to read. What earlier runs wrote goes away, so that each begins with the same database. */
static int set_up(struct plan *p, struct err *e)
{
	const char *const make[] =
	        {"CREATE TABLE IF NOT EXISTS bench_read (id INTEGER PRIMARY KEY, data TEXT NOT NULL, n INTEGER DEFAULT 0)",
	         "CREATE TABLE IF NOT EXISTS bench_log (id INTEGER, n INTEGER)",
	         "DELETE FROM bench_log",
	         p->driver->create_written,
	         "DELETE FROM bench_written",
	         "DELETE FROM bench_read"};
	char data[LOAD_DATA_BYTES + 1], fill[sizeof SETUP_SQL_READ + 2 * LOAD_DATA_BYTES + 32];
	void *conn = NULL;
	int rc = p->driver->connect(p->target, &conn, e);

	for (size_t i = 0; i < sizeof make / sizeof *make && rc == 0; i++)
		rc = p->driver->exec(conn, make[i], e);
	fill_data(p, data);
	snprintf(fill, sizeof fill, SETUP_SQL_READ, data, data, LOAD_DATA_BYTES, LOAD_DATA_BYTES, ROWS);
	if (rc == 0)
		rc = p->driver->exec(conn, fill, e);
	p->driver->close(conn);
	return rc;
}

/* --- the command line --- */

static const struct work *find_work(const char *name)
{
	for (size_t i = 0; i < sizeof works / sizeof *works; i++)
		if (strcmp(name, works[i].name) == 0)
			return &works[i];
	return NULL;
}

static int parse(int argc, char **argv, struct plan *p, struct err *e)
{
	static const struct option options[] = {{"target", 1, NULL, 't'},
	                                        {"work", 1, NULL, 'w'},
	                                        {"clients", 1, NULL, 'c'},
	                                        {"seconds", 1, NULL, 's'},
	                                        {0}};
	int c, rc = 0;

	while (rc == 0 && (c = getopt_long(argc, argv, "", options, NULL)) != -1) {
		if (c == 't')
			p->target = optarg;
		else if (c == 'c')
			rc = str_to_u64(optarg, "clients", 1, CLIENTS_MAX, &p->clients, e);
		else if (c == 's')
			rc = str_to_u64(optarg, "seconds", 1, 3600, &p->seconds, e);
		else if (c == 'w')
			p->work = find_work(optarg);
	}
	if (rc == 0 && (p->target == NULL || p->work == NULL))
		rc = err_set(e, ERR_INVAL,
		             "usage: %s --target T --work setup|insert|update|select|renew [--clients N] "
		             "[--seconds S]",
		             argv[0]);
	return rc;
}

int load_main(int argc, char **argv, const struct load_driver *driver)
{
	struct plan p = {.driver = driver, .clients = 1, .seconds = 3, .random = UINT64_C(0x9e3779b97f4a7c15)};
	struct err e = ERR_INIT;
	int rc = parse(argc, argv, &p, &e);

	if (rc == 0)
		rc = p.work->step_count == 0 ? set_up(&p, &e) : run_clients(&p, &e);
	if (rc != 0)
		fprintf(stderr, "load: %s\n", e.text);
	return rc != 0;
}
