#include "drivers/host/procs.h"

#include "core/base/spawn.h"
#include "drivers/host/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static char dir[] = "/tmp/mha-test-procs-XXXXXX";
static char real_dir[PATH_MAX];

static int make_dir(void **state)
{
	(void)state;
	if (mkdtemp(dir) == NULL)
		return -1;
	procs_real_dir(dir, real_dir);
	return 0;
}

static int remove_dir(void **state)
{
	(void)state;
	return file_remove_tree(dir, true, NULL);
}

static struct spawned start_sleep(const char *cwd)
{
	static const char *const argv[] = {"/bin/sleep", "60", NULL};
	struct spawn_opts o = SPAWN_INIT;
	struct spawned s;

	o.argv = argv;
	o.cwd = cwd;
	assert_int_equal(spawn_start(&o, &s, NULL), ERR_OK);
	close(s.pidfd);
	return s;
}

static void a_process_is_known_by_directory_and_program(void **state)
{
	struct spawned in = start_sleep(dir), out = start_sleep("/");

	(void)state;
	assert_true(procs_is_server(in.pid, real_dir, "sleep"));
	assert_false(procs_is_server(out.pid, real_dir, "sleep"));
	assert_false(procs_is_server(in.pid, real_dir, "postgres"));
	assert_false(procs_is_server(0, real_dir, "sleep"));
	assert_int_equal(procs_find_main(real_dir, "sleep"), in.pid);
	assert_int_equal(procs_signal(real_dir, "sleep", 0, 0), 1);
	assert_int_equal(procs_signal(real_dir, "sleep", SIGKILL, in.pid), 0);
	assert_int_equal(procs_signal(real_dir, "sleep", SIGKILL, 0), 1);
	assert_int_equal(waitpid(in.pid, NULL, 0), in.pid);
	assert_int_equal(kill(out.pid, 0), 0);
	kill(out.pid, SIGKILL);
	waitpid(out.pid, NULL, 0);
}

static void a_zombie_is_no_server(void **state)
{
	struct spawned s = start_sleep(dir);
	siginfo_t info;

	(void)state;
	kill(s.pid, SIGKILL);
	assert_int_equal(waitid(P_PID, (id_t)s.pid, &info, WEXITED | WNOWAIT), 0);
	assert_false(procs_is_server(s.pid, real_dir, "sleep"));
	assert_int_equal(procs_find_main(real_dir, "sleep"), 0);
	waitpid(s.pid, NULL, 0);
}

static void a_link_to_the_directory_is_resolved(void **state)
{
	char link[PATH_MAX + 8], resolved[PATH_MAX];

	(void)state;
	snprintf(link, sizeof link, "%s/link", dir);
	assert_int_equal(symlink(dir, link), 0);
	assert_string_equal(procs_real_dir(link, resolved), real_dir);
	assert_string_equal(procs_real_dir("/nonexistent/x", resolved), "/nonexistent/x");
}

/* Locks `file` in dir under the name of a server, as one does whose links in /proc are hidden. */
static pid_t start_locker(const char *file)
{
	struct flock l = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	char path[PATH_MAX + 32];
	int ready[2], fd;
	pid_t pid;
	char c;

	assert_int_equal(pipe(ready), 0);
	pid = fork();
	if (pid == 0) {
		snprintf(path, sizeof path, "%s/%s", dir, file);
		fd = open(path, O_RDWR | O_CREAT, 0600);
		if (fd >= 0 && fcntl(fd, F_SETLK, &l) == 0 && prctl(PR_SET_NAME, "mariadbd") == 0 &&
		    write(ready[1], "", 1) == 1)
			pause();
		_exit(1);
	}
	close(ready[1]);
	assert_int_equal(read(ready[0], &c, 1), 1);
	close(ready[0]);
	return pid;
}

static void a_hidden_server_is_known_by_its_lock(void **state)
{
	pid_t pid = start_locker("ibdata1");

	(void)state;
	assert_int_equal(procs_find_main(real_dir, "mariadbd"), 0);
	assert_int_equal(procs_find_locker(real_dir, "mariadbd"), pid);
	assert_int_equal(procs_find_locker(real_dir, "postgres"), 0);
	assert_int_equal(procs_find_locker(real_dir, NULL), pid);
	assert_false(procs_kill_locker(real_dir, "postgres"));
	assert_true(procs_kill_locker(real_dir, "mariadbd"));
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	assert_int_equal(procs_find_locker(real_dir, NULL), 0);
}

/* A shell in a mount namespace of its own, until it has become `sleep`; $1 is dir. */
static struct spawned start_apart(const char *script)
{
	const char *argv[] = {"/usr/bin/unshare", "-m", "/bin/sh", "-c", script, "sh", dir, NULL};
	struct spawn_opts o = SPAWN_INIT;
	struct spawned s;
	char exe[64], to[PATH_MAX];
	int tries = 1000;
	ssize_t n;

	o.argv = argv;
	assert_int_equal(spawn_start(&o, &s, NULL), ERR_OK);
	close(s.pidfd);
	snprintf(exe, sizeof exe, "/proc/%d/exe", (int)s.pid);
	while (tries-- > 0 && ((n = readlink(exe, to, sizeof to)) < 5 || memcmp(to + n - 5, "sleep", 5) != 0))
		usleep(5000);
	assert_true(tries > 0);
	return s;
}

static void a_container_with_the_same_path_is_somebody_elses(void **state)
{
	struct spawned same, other;

	(void)state;
	if (geteuid() != 0)
		skip();
	same = start_apart("cd \"$1\" && exec sleep 60");
	other = start_apart("mount -t tmpfs none \"$1\" && cd \"$1\" && exec sleep 60");
	assert_true(procs_is_server(same.pid, real_dir, "sleep"));
	assert_false(procs_is_server(other.pid, real_dir, "sleep"));
	kill(same.pid, SIGKILL);
	kill(other.pid, SIGKILL);
	waitpid(same.pid, NULL, 0);
	waitpid(other.pid, NULL, 0);
}

static void a_descendant_is_known_as_one(void **state)
{
	struct spawned s = start_sleep("/");

	(void)state;
	assert_true(procs_is_below(s.pid, getpid()));
	assert_true(procs_is_below(s.pid, getppid()));
	assert_false(procs_is_below(getpid(), s.pid));
	kill(s.pid, SIGKILL);
	waitpid(s.pid, NULL, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_process_is_known_by_directory_and_program),
	        cmocka_unit_test(a_zombie_is_no_server),
	        cmocka_unit_test(a_hidden_server_is_known_by_its_lock),
	        cmocka_unit_test(a_link_to_the_directory_is_resolved),
	        cmocka_unit_test(a_container_with_the_same_path_is_somebody_elses),
	        cmocka_unit_test(a_descendant_is_known_as_one),
	};

	return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
