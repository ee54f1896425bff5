/* Watchers of one table, and writers of it: the store's load program for `contrib/bench watch`. etcdwatch.go is etcd's.
 *
 *	watchload TARGET WATCHERS WRITERS SECONDS
 *
 * Each writer waits for its answer before it inserts again. A row carries the time at which it was sent. One thread serves all
 * connections. It prints one line of JSON, and fails unless every watcher has got every change exactly once. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/os/open_files.h"

#include <inttypes.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#define DATA_BYTES  128
#define WARM_UP_NS  (300 * CLOCK_NS_PER_MS)
#define SILENCE_MS  30000
#define SAMPLES_MAX (1 << 20)
#define SAMPLED     16 /* watchers whose delays are kept */
#define DATA_KEY    "\"data\":\""

struct client {
	PGconn *pg;
	bool is_writer, is_sampled;
	int64_t last_id;
};

struct load {
	int64_t start_ns, end_ns;
	int64_t written, received; /* in all */
	int64_t commits, changes;  /* between those times */
	int writing;
	int64_t *delays_ns;
	size_t delay_count;
};

[[noreturn]] static void die(const char *text)
{
	fprintf(stderr, "watchload: %s\n", text);
	exit(1);
}

static void check(PGconn *pg, PGresult *res)
{
	if (PQresultStatus(res) != PGRES_COMMAND_OK)
		die(PQerrorMessage(pg));
	PQclear(res);
}

static PGconn *connect_to(const char *target)
{
	PGconn *pg = PQconnectdb(target);

	if (PQstatus(pg) != CONNECTION_OK)
		die(PQerrorMessage(pg));
	return pg;
}

static bool is_measured(const struct load *l, int64_t at_ns)
{
	return at_ns >= l->start_ns && at_ns < l->end_ns;
}

static void write_row(struct load *l, const struct client *c)
{
	char data[DATA_BYTES + 1];

	snprintf(data, sizeof data, "%0*" PRId64, DATA_BYTES, clock_now_ns());
	if (PQsendQueryPrepared(c->pg, "insert", 1, (const char *[]){data}, nullptr, nullptr, 0) != 1)
		die(PQerrorMessage(c->pg));
	l->writing++;
}

static void take_answer(struct load *l, const struct client *c)
{
	if (PQisBusy(c->pg))
		return;
	for (PGresult *res; (res = PQgetResult(c->pg)) != nullptr;)
		check(c->pg, res);
	l->writing--;
	l->written++;
	l->commits += is_measured(l, clock_now_ns());
	if (clock_now_ns() < l->end_ns)
		write_row(l, c);
}

static void take_changes(struct load *l, struct client *c)
{
	int64_t now_ns = clock_now_ns();

	for (PGnotify *n; (n = PQnotifies(c->pg)) != nullptr; PQfreemem(n)) {
		const char *id = strstr(n->extra, "{\"id\":"), *data = id != nullptr ? strstr(id, DATA_KEY) : nullptr;

		if (data == nullptr || strtoll(id + strlen("{\"id\":"), nullptr, 10) != ++c->last_id)
			die(n->extra);
		l->received++;
		l->changes += is_measured(l, now_ns);
		if (c->is_sampled && is_measured(l, now_ns) && l->delay_count < SAMPLES_MAX)
			l->delays_ns[l->delay_count++] = now_ns - strtoll(data + strlen(DATA_KEY), nullptr, 10);
	}
}

static int compare_cb(const void *a, const void *b)
{
	return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

static void print_result(struct load *l, int seconds)
{
	if (l->delay_count == 0)
		die("no change arrived in time");
	qsort(l->delays_ns, l->delay_count, sizeof(*l->delays_ns), compare_cb);
	int64_t median_ns = l->delays_ns[(l->delay_count - 1) / 2], slow_ns = l->delays_ns[(l->delay_count - 1) * 99 / 100];
	printf("{\"changes_per_s\": %.1f, \"commits_per_s\": %.1f, \"p50_ms\": %.4f, \"p99_ms\": %.4f}\n",
	       (double)l->changes / seconds, (double)l->commits / seconds, (double)median_ns / 1e6, (double)slow_ns / 1e6);
}

int main(int argc, char **argv)
{
	if (argc != 5)
		die("usage: watchload TARGET WATCHERS WRITERS SECONDS");
	int watchers = (int)strtol(argv[2], nullptr, 10), count = watchers + (int)strtol(argv[3], nullptr, 10);
	int seconds = (int)strtol(argv[4], nullptr, 10), poller = epoll_create1(EPOLL_CLOEXEC);
	if (watchers < 1 || count <= watchers || seconds < 1)
		die("the numbers must be positive");
	open_files_raise((size_t)count + 64);

	PGconn *setup = connect_to(argv[1]);
	check(setup, PQexec(setup, "DROP TABLE IF EXISTS bench_watched; CREATE TABLE bench_watched (id bigserial PRIMARY KEY,"
	                           " data text NOT NULL); ALTER TABLE bench_watched ENABLE HISTORY"));
	PQfinish(setup);

	struct client *clients = mem_alloc((size_t)count * sizeof(*clients));
	for (int i = 0; i < count; i++) {
		struct client *c = &clients[i];

		*c = (struct client){connect_to(argv[1]), .is_writer = i >= watchers,
		                     .is_sampled = i % (watchers / SAMPLED + 1) == 0};
		if (c->is_writer)
			check(c->pg, PQprepare(c->pg, "insert", "INSERT INTO bench_watched (data) VALUES ($1)", 0, nullptr));
		else
			check(c->pg, PQexec(c->pg, "CALL mha_watch('bench_watched')"));
		if (epoll_ctl(poller, EPOLL_CTL_ADD, PQsocket(c->pg), &(struct epoll_event){EPOLLIN, {.ptr = c}}) != 0)
			die("epoll failed");
	}

	struct load l = {.start_ns = clock_now_ns() + WARM_UP_NS, .delays_ns = mem_alloc(SAMPLES_MAX * sizeof(int64_t))};
	l.end_ns = l.start_ns + (int64_t)seconds * 1000 * CLOCK_NS_PER_MS;
	for (int i = watchers; i < count; i++)
		write_row(&l, &clients[i]);
	while (l.writing > 0 || l.received < l.written * watchers) {
		struct epoll_event events[256];
		int ready = epoll_wait(poller, events, (int)countof(events), SILENCE_MS);

		if (ready == 0)
			die("changes are missing");
		for (int i = 0; i < ready; i++) {
			struct client *c = events[i].data.ptr;

			if (PQconsumeInput(c->pg) != 1)
				die(PQerrorMessage(c->pg));
			if (c->is_writer)
				take_answer(&l, c);
			else
				take_changes(&l, c);
		}
	}
	print_result(&l, seconds);
	for (int i = 0; i < count; i++)
		PQfinish(clients[i].pg);
	free(clients);
	free(l.delays_ns);
	return 0;
}
