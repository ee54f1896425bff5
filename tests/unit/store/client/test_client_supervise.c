/* A store with a database beside it. Instead of mha-dbd there is a script, which refuses its configuration when it is told to.
 */
#include "core/base/clock.h"
#include "store/client/mha4rdb.h"

#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define LIMIT_MS 60000

static char dir[64];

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

static void write_file(const char *name, mode_t mode, const char *text)
{
	char path[128];
	int fd;

	snprintf(path, sizeof path, "%s/%s", dir, name);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
}

static void count_event(void *arg, const mha_event *e)
{
	atomic_int *count = arg;

	(void)e;
	(*count)++;
}

static void subscribers_hear_that_a_database_is_given_up(void **state)
{
	atomic_int heard = 0;
	mha_subscription *s;
	char text[512];
	mha *m;

	(void)state;
	write_file("dbd", 0700, "#!/bin/sh\nuntil [ -e ${0%/*}/go ]; do sleep 0.05; done\nexit 2\n");
	snprintf(text, sizeof text,
	         "{cluster: c, node: n1, address: 127.0.0.1, state_dir: %s, run_dir: %s, "
	         "instances: [{group: main, engine: postgresql, data_dir: %s/pg, port: 5432}]}\n",
	         dir, dir, dir);
	write_file("node.yaml", 0600, text);
	snprintf(text, sizeof text, "supervise=%s/node.yaml dbd=%s/dbd timeout=2000", dir, dir);
	assert_int_equal(mha_open(dir, text, &m), MHA_OK); /* it may still come up */
	assert_int_equal(mha_subscribe(m, "test", 1 << MHA_EVENT_GIVEN_UP, 0, count_event, &heard, &s), MHA_OK);
	write_file("go", 0600, "");
	for (int64_t end_ms = clock_now_ms() + LIMIT_MS; heard == 0 && clock_now_ms() < end_ms;)
		usleep(10000);
	assert_int_equal(heard, 1);
	mha_unsubscribe(s);
	mha_close(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(subscribers_hear_that_a_database_is_given_up),
	};

	return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
