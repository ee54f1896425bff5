#include "drivers/common/meter.h"

#include "core/ipc/seqsock.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static void put(const char *dir, const char *name, size_t bytes)
{
	char path[256], *data = mem_alloc(bytes);

	snprintf(path, sizeof path, "%s/%s", dir, name);
	assert_int_equal(file_write(path, data, bytes, NULL), ERR_OK);
	free(data);
}

/* Until the guard's end hears that so much is copied. */
static void wait_for(int fd, uint64_t bytes)
{
	struct work_msg m = {0};
	struct pollfd p = {fd, POLLIN, 0};

	while (m.order.report.copied_bytes != bytes) {
		assert_int_equal(poll(&p, 1, 20000), 1);
		assert_int_equal(seq_recv(fd, &m, sizeof m, NULL), ERR_OK);
		assert_int_equal(m.type, WORK_COPIED);
		assert_int_equal(m.order.report.copy_bytes, 5000);
	}
}

static void the_guard_hears_how_much_is_there(void **state)
{
	char dir[] = "/tmp/mha-meter-XXXXXX", other[] = "/tmp/mha-meter-XXXXXX", path[256];
	int fds[2];

	(void)state;
	assert_non_null(mkdtemp(dir));
	assert_non_null(mkdtemp(other));
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds), 0);
	assert_int_equal(dup2(fds[0], 100), 100);
	assert_int_equal(dup2(fds[1], WORK_FD), WORK_FD);
	snprintf(path, sizeof path, "%s/pg_wal", dir);
	assert_int_equal(file_make_dirs(path, 0700, NULL), ERR_OK);
	put(path, "00", 700);
	put(dir, "one", 1000);
	put(other, "two", 50);
	meter_start(dir, "pg_wal", 5000);
	wait_for(100, 1000);
	snprintf(path, sizeof path, "%s/space", dir);
	assert_int_equal(symlink(other, path), 0);
	put(dir, "three", 3000);
	wait_for(100, 4050);
	meter_stop();
	meter_stop();
	assert_int_equal(file_remove_tree(dir, true, NULL), ERR_OK);
	assert_int_equal(file_remove_tree(other, true, NULL), ERR_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(the_guard_hears_how_much_is_there),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
