/* Every test runs twice: with pidfds and without. */
#include "core/base/process.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <glob.h>
#include <poll.h>
#include <pthread.h>
#include <seccomp.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define LIMIT_S  60
#define LIMIT_MS (LIMIT_S * 1000)
#define BRIEF_MS 50

static pthread_mutex_t first_thread; /* robust, and held until that thread exits. ASan cannot join the first thread. */
static int ready[2];

static void *outlive_first_thread(void *)
{
	pid_t pid = getpid();

	if (pthread_mutex_lock(&first_thread) == EOWNERDEAD && write(ready[1], &pid, sizeof pid) > 0)
		sleep(LIMIT_S);
	_exit(0);
}

/* Returns a process that /proc shows as a zombie, with a misleading name, although its second thread runs. */
static pid_t start(bool is_grandchild, pid_t *ret_child)
{
	pthread_mutexattr_t robust;
	pthread_t second;
	pid_t pid;

	*ret_child = fork();
	assert_true(*ret_child >= 0);
	if (*ret_child == 0) {
		if (is_grandchild && fork() != 0)
			_exit((int)sleep(LIMIT_S));
		prctl(PR_SET_NAME, "a) X 1");
		pthread_mutexattr_init(&robust);
		pthread_mutexattr_setrobust(&robust, PTHREAD_MUTEX_ROBUST);
		pthread_mutex_init(&first_thread, &robust);
		pthread_mutex_lock(&first_thread);
		pthread_create(&second, NULL, outlive_first_thread, NULL);
		pthread_exit(NULL);
	}
	assert_int_equal(read(ready[0], &pid, sizeof pid), sizeof pid);
	return pid;
}

static void check_life(bool is_grandchild)
{
	pid_t child, pid = start(is_grandchild, &child);
	struct pollfd watch = {.fd = process_watch(pid), .events = POLLIN};
	struct process p;

	assert_true(process_open(&p, pid));
	assert_false(process_has_ended(&p, BRIEF_MS));
	assert_int_equal(poll(&watch, 1, 0), 0);
	assert_int_equal(process_signal(&p, SIGKILL), 0);
	assert_int_equal(poll(&watch, 1, LIMIT_MS), 1);
	assert_true(watch.revents & POLLIN);
	assert_true(process_has_ended(&p, 0));
	if (is_grandchild) {
		kill(child, SIGKILL);
		assert_int_equal(waitpid(child, NULL, 0), child);
	}
	assert_int_equal(waitpid(pid, NULL, 0), pid);

	p.pid = getpid(); /* as if another process had got the id */
	assert_true(process_has_ended(&p, 0));
	assert_int_equal(process_signal(&p, 0), -1);
	assert_int_equal(errno, ESRCH);
	process_close(&p);
	close(watch.fd);
}

static void a_child_ends_with_its_last_thread(void **)
{
	check_life(false);
}

static void another_process_ends_with_its_last_thread(void **)
{
	check_life(true);
}

static void an_invalid_id_reaches_no_process_group(void **)
{
	struct process p;

	for (pid_t pid = -1; pid <= 0; pid++) {
		assert_false(process_open(&p, pid));
		assert_int_equal(process_signal(&p, 0), -1);
		assert_int_equal(process_watch(pid), -1);
	}
}

static size_t count_threads(void)
{
	glob_t found;
	size_t count;

	assert_int_equal(glob("/proc/self/task/*", 0, NULL, &found), 0);
	count = found.gl_pathc;
	globfree(&found);
	return count;
}

static void a_closed_watch_leaves_no_thread(void **)
{
	assert_int_equal(close(process_watch(getpid())), 0);
	for (int ms = 0; count_threads() > 1; ms++) {
		assert_true(ms < LIMIT_MS);
		poll(NULL, 0, 1);
	}
}

static int hide_pidfds(void **)
{
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);

	assert_int_equal(seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(pidfd_open), 0), 0);
	assert_int_equal(seccomp_load(filter), 0);
	seccomp_release(filter);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_child_ends_with_its_last_thread),
	        cmocka_unit_test(a_closed_watch_leaves_no_thread), /* between the forks, which must not copy a held lock */
	        cmocka_unit_test(another_process_ends_with_its_last_thread),
	        cmocka_unit_test(an_invalid_id_reaches_no_process_group),
	};

	if (pipe(ready) != 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL) || cmocka_run_group_tests(tests, hide_pidfds, NULL);
}
