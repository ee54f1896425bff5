/* What the front and the succession do when the other end of a connection between two dqlites is gone. */
#include "core/base/clock.h"
#include "tests/unit/store/raft/front_fixture.h"
#include "store/dq/net.h"
#include "store/raft/succession.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#define TURN_MS 500

/* --- what differs when a process is killed --- */

/* No goodbye. */
int SSL_shutdown(SSL *ssl)
{
	(void)ssl;
	return 1;
}

static atomic_int resets; /* so often SO_ERROR says that the port has just been closed */

int getsockopt(int fd, int level, int name, void *restrict value, socklen_t *restrict len)
{
	long rc = syscall(SYS_getsockopt, fd, level, name, value, len);

	if (level == SOL_SOCKET && name == SO_ERROR && atomic_load(&resets) > 0) {
		atomic_fetch_sub(&resets, 1);
		*(int *)value = ECONNRESET;
	}
	return (int)rc;
}

/* Connections on which something was still to be read are reset. Here: all between the two. */
static void reset_instead_of_closing(const struct host *listener)
{
	const struct linger now = {.l_onoff = 1};
	struct sockaddr_storage address, near, far;

	assert_int_equal(net_parse(listener->address, &address, NULL), 0);
	for (int fd = 0; fd < 1024; fd++) {
		socklen_t near_len = sizeof near, far_len = sizeof far;

		if (getsockname(fd, (struct sockaddr *)&near, &near_len) == 0 &&
		    getpeername(fd, (struct sockaddr *)&far, &far_len) == 0 &&
		    (memcmp(&near, &address, 8) == 0 || memcmp(&far, &address, 8) == 0)) /* family, port, host */
			assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof now), 0);
	}
}

/* --- the tests --- */

static struct succession succession;
static struct raft_view view;

static void lose_leader(void)
{
	view = (struct raft_view){.term = 7, .may_succeed = true};
	succession_init(&succession, t.b.front, 4 * TURN_MS);
	succession_begin(&succession, t.a.address, view.term);
}

/* Runs the steps up to the result or the wait for another candidate. */
static int run(void)
{
	int64_t end_ms = clock_now_ms() + LIMIT_MS;
	int next;

	while ((next = succession_step(&succession, &view)) > 0 && next < TURN_MS && clock_now_ms() < end_ms)
		usleep(1000);
	return next;
}

static void only_a_leader_whose_process_has_ended_is_succeeded(void **state)
{
	(void)state;
	lose_leader();
	assert_int_equal(run(), SUCCESSION_OVER);
	host_stop(&t.a);
	lose_leader();
	assert_int_equal(run(), SUCCESSION_CAMPAIGN);
	host_start(&t.a, "n1", 1, false);
}

static void a_port_that_closes_slowly_is_asked_again(void **state)
{
	(void)state;
	host_stop(&t.a);
	atomic_store(&resets, 10);
	lose_leader();
	assert_int_equal(run(), SUCCESSION_CAMPAIGN);
	assert_int_equal(atomic_load(&resets), 0);
	host_start(&t.a, "n1", 1, false);
}

/* Its votes may be on their way. */
static void a_candidate_is_given_time_to_win(void **state)
{
	(void)state;
	host_stop(&t.a);
	for (int has_won = 0; has_won <= 1; has_won++) {
		lose_leader();
		view.term++;
		assert_int_equal(run(), TURN_MS);
		view.may_succeed = !has_won;
		assert_int_equal(run(), has_won ? SUCCESSION_OVER : SUCCESSION_CAMPAIGN);
	}
	host_start(&t.a, "n1", 1, false);
}

/* An election during the installation of a snapshot fails an assertion of dqlite. */
static void a_follower_stores_its_log_before_it_campaigns(void **state)
{
	(void)state;
	host_stop(&t.a);
	lose_leader();
	view.is_storing = true;
	for (int i = 0; i < 100; i++)
		assert_true(succession_step(&succession, &view) > 0);
	view.is_storing = false;
	assert_int_equal(run(), SUCCESSION_CAMPAIGN);
	host_start(&t.a, "n1", 1, false);
}

/* dqlite must learn of it to succeed a leader, and before it has a vote to send. */
static void an_idle_connection_is_closed_however_its_other_end_goes(void **state)
{
	(void)state;
	for (int is_reset = 0; is_reset <= 1; is_reset++) {
		char back[1 + 8];
		int fd = -1;

		assert_int_equal(front_dial(t.a.front, t.b.address, &fd), 0);
		assert_int_equal(send(fd, "greeting", 8, MSG_NOSIGNAL), 8);
		assert_int_equal(take(fd, back, sizeof back), sizeof back);
		if (is_reset)
			reset_instead_of_closing(&t.b);
		host_stop(&t.b);
		assert_int_equal(take(fd, back, 1), 0);
		close(fd);
		host_start(&t.b, "n2", 2, false);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        FRONT_TEST(only_a_leader_whose_process_has_ended_is_succeeded),
	        FRONT_TEST(a_port_that_closes_slowly_is_asked_again),
	        FRONT_TEST(a_candidate_is_given_time_to_win),
	        FRONT_TEST(a_follower_stores_its_log_before_it_campaigns),
	        FRONT_TEST(an_idle_connection_is_closed_however_its_other_end_goes),
	};

	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
