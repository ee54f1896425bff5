/* A store inside one process: libmha4rdb beside SQLite. One client, one row of 128 bytes for each commit.
 *
 *   embedded mha|sqlite DIR COMMITS
 *
 * Prints one line of JSON: us from the call that opens it to the first row that is read, us of each commit and of closing,
 * kB of memory. */
#include "core/base/str.h"
#include "store/client/mha4rdb.h"
#include "tests/bench/load.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CREATE_SQL "CREATE TABLE IF NOT EXISTS bench_written (id INTEGER PRIMARY KEY, data TEXT)"

struct contestant {
	const char *name;
	void (*open)(const char *dir); /* returns when a row was read */
	void (*write)(const struct load_row *row);
	void (*close)(void);
};

static void die(const char *what, const char *why)
{
	fprintf(stderr, "embedded: %s: %s\n", what, why);
	exit(EXIT_FAILURE);
}

static int64_t now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* --- libmha4rdb --- */

static mha *handle;

static void mha_check(int rc)
{
	if (rc != MHA_OK)
		die("mha", mha_errmsg());
}

static void open_mha(const char *dir)
{
	mha_check(mha_open(dir, NULL, &handle));
	mha_check(mha_exec(handle, "SELECT count(*) FROM sqlite_schema", NULL, 0, NULL));
}

static void write_mha(const struct load_row *row)
{
	const mha_value value = mha_text(row->data);

	mha_check(mha_exec(handle, LOAD_SQL_INSERT "(?)", &value, 1, NULL));
}

static void close_mha(void)
{
	mha_close(handle);
}

/* --- SQLite --- */

static sqlite3 *db;
static sqlite3_stmt *insert;

static void sqlite_check(int rc)
{
	if (rc != SQLITE_OK)
		die("sqlite", sqlite3_errmsg(db));
}

static void open_sqlite(const char *dir)
{
	char path[512];

	snprintf(path, sizeof path, "%s/db", dir);
	sqlite_check(sqlite3_open(path, &db));
	sqlite_check(sqlite3_exec(db, "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; " CREATE_SQL, NULL, NULL, NULL));
	sqlite_check(sqlite3_prepare_v2(db, LOAD_SQL_INSERT "(?)", -1, &insert, NULL));
}

static void write_sqlite(const struct load_row *row)
{
	sqlite_check(sqlite3_bind_text(insert, 1, row->data, -1, SQLITE_STATIC));
	if (sqlite3_step(insert) != SQLITE_DONE)
		die("sqlite", sqlite3_errmsg(db));
	sqlite_check(sqlite3_reset(insert));
}

static void close_sqlite(void)
{
	sqlite3_finalize(insert);
	sqlite3_close(db);
}

/* --- measuring --- */

static const struct contestant contestants[] = {{"mha", open_mha, write_mha, close_mha},
                                                {"sqlite", open_sqlite, write_sqlite, close_sqlite}};

static long memory_kb(void)
{
	FILE *f = fopen("/proc/self/status", "r");
	char line[128];
	long kb = 0;

	while (f != NULL && fgets(line, sizeof line, f) != NULL)
		if (strncmp(line, "VmRSS:", 6) == 0)
			kb = atol(line + 6);
	if (f != NULL)
		fclose(f);
	return kb;
}

static void run(const struct contestant *c, const char *dir, size_t count)
{
	struct load_row row = {0};
	int64_t *times = mem_alloc((count + 1) * sizeof *times), start = now_us(), open_us, close_us;
	long idle_kb, kb;

	c->open(dir);
	open_us = now_us() - start;
	idle_kb = memory_kb();
	if (c->open == open_mha)
		mha_check(mha_exec(handle, CREATE_SQL, NULL, 0, NULL));
	memset(row.data, 'x', LOAD_DATA_BYTES);
	for (size_t i = 0; i < count; i++) {
		start = now_us();
		c->write(&row);
		times[i] = now_us() - start;
	}
	kb = memory_kb();
	start = now_us();
	c->close();
	close_us = now_us() - start;
	printf("{\"open_us\": %" PRId64 ", \"close_us\": %" PRId64 ", \"idle_kb\": %ld, \"kb\": %ld, \"commits_us\": [", open_us,
	       close_us, idle_kb, kb);
	for (size_t i = 0; i < count; i++)
		printf("%s%" PRId64, i > 0 ? ", " : "", times[i]);
	puts("]}");
	free(times);
}

int main(int argc, char **argv)
{
	for (size_t i = 0; argc == 4 && i < sizeof contestants / sizeof *contestants; i++) {
		if (strcmp(argv[1], contestants[i].name) != 0)
			continue;
		run(&contestants[i], argv[2], strtoul(argv[3], NULL, 10));
		return EXIT_SUCCESS;
	}
	fprintf(stderr, "embedded: say mha or sqlite, DIR and COMMITS\n");
	return 2;
}
