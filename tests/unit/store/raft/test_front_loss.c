/* What the front does when the other end of a connection between two dqlites is gone. */
#include "core/base/clock.h"
#include "tests/unit/store/raft/front_fixture.h"
#include "store/dq/net.h"

#include <endian.h>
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

enum { APPEND_ENTRIES = 1, REQUEST_VOTE = 3, INSTALL_SNAPSHOT = 5, TIMEOUT_NOW = 6 };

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

/* --- what dqlite says --- */

static void say(int fd, const uint64_t *words, size_t count)
{
	uint64_t le[32];

	for (size_t i = 0; i < count; i++)
		le[i] = htole64(words[i]);
	assert_int_equal(send(fd, le, count * sizeof *le, MSG_NOSIGNAL), count * sizeof *le);
}

#define SAY(fd, ...) say(fd, (const uint64_t[]){__VA_ARGS__}, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))
#define GREETING     1, 2, 4711, 4712

/* As dqlite does: a leader of this term, whose follower's log ends with entry 103 once it has taken this. */
static int lead(struct host *from, const struct host *to, uint64_t term)
{
	char back[1 + 32 + 88 + 16];
	int fd = -1;

	assert_int_equal(front_dial(from->front, to->address, &fd), 0);
	SAY(fd, GREETING);
	SAY(fd, APPEND_ENTRIES, 72, term, 102, term - 1, 100, 1, term, (uint64_t)16 << 32 | 1, 0, 0);
	SAY(fd, 12, 34);
	assert_int_equal(take(fd, back, sizeof back), sizeof back);
	return fd;
}

/* Any dqlite has heard this beginning of a message. */
static bool is_heard(uint64_t type, uint64_t bytes, uint64_t term, uint64_t index)
{
	const uint64_t words[] = {htole64(type), htole64(bytes), htole64(term), htole64(index)};

	return front_has_heard(words, sizeof words);
}

static void wait_heard(uint64_t type, uint64_t bytes, uint64_t term, uint64_t index)
{
	for (int64_t end_ms = clock_now_ms() + LIMIT_MS; !is_heard(type, bytes, term, index) && clock_now_ms() < end_ms;)
		usleep(1000);
	assert_true(is_heard(type, bytes, term, index));
}

#define PROPOSAL(term) TIMEOUT_NOW, 24, term, 103

/* --- the tests --- */

/* A leader that closes a connection, and lives, has no successor: nothing was said when the next one's is proposed. */
static void only_a_leader_whose_process_has_ended_is_succeeded(void **state)
{
	int fd;

	(void)state;
	front_forget();
	close(lead(&t.a, &t.b, 7));
	usleep(300000); /* its port is asked for a while */
	fd = lead(&t.a, &t.b, 8);
	host_stop(&t.a);
	wait_heard(PROPOSAL(8));
	assert_false(is_heard(PROPOSAL(7)));
	close(fd);
	host_start(&t.a, "n1", 1, false);
}

static void a_leader_is_succeeded_however_its_connection_ends(void **state)
{
	int fd = lead(&t.a, &t.b, 7);

	(void)state;
	front_forget();
	reset_instead_of_closing(&t.b);
	host_stop(&t.a);
	wait_heard(PROPOSAL(7));
	close(fd);
	host_start(&t.a, "n1", 1, false);
}

static void a_port_that_closes_slowly_is_asked_again(void **state)
{
	int fd = lead(&t.a, &t.b, 7);

	(void)state;
	front_forget();
	atomic_store(&resets, 10);
	host_stop(&t.a);
	wait_heard(PROPOSAL(7));
	close(fd);
	host_start(&t.a, "n1", 1, false);
}

/* Its votes may be on their way. */
static void a_candidate_is_given_time_to_win(void **state)
{
	struct host c;
	int leader = lead(&t.a, &t.b, 7), candidate = -1;

	(void)state;
	front_forget();
	host_start(&c, "n3", 3, false);
	assert_int_equal(front_dial(c.front, t.b.address, &candidate), 0);
	SAY(candidate, GREETING);
	SAY(candidate, REQUEST_VOTE, 40, 8, 4713, 103, 7, 1);
	wait_heard(REQUEST_VOTE, 40, 8, 4713);
	host_stop(&t.a);
	usleep(100000);
	SAY(candidate, APPEND_ENTRIES, 48, 8, 103, 7, 103, 0, 0);
	usleep(700000);
	assert_false(is_heard(PROPOSAL(8)));
	close(leader);
	close(candidate);
	host_stop(&c);
	host_start(&t.a, "n1", 1, false);
}

/* dqlite might still install it, and an election would end its process. Also when the connection broke in the meantime. */
static void nobody_stands_for_election_with_a_snapshot_alone(void **state)
{
	int first = lead(&t.a, &t.b, 7), second = lead(&t.a, &t.b, 7);

	(void)state;
	front_forget();
	SAY(first, INSTALL_SNAPSHOT, 56, 7, 200, 7, 1, 8, 0, 16, 12, 34);
	SAY(first, APPEND_ENTRIES, 48, 7, 200, 7, 200, 0, 0);
	wait_heard(APPEND_ENTRIES, 48, 7, 200);
	front_forget();
	SAY(second, APPEND_ENTRIES, 48, 7, 200, 7, 200, 0, 0);
	wait_heard(APPEND_ENTRIES, 48, 7, 200);
	host_stop(&t.a);
	usleep(300000);
	assert_false(is_heard(TIMEOUT_NOW, 24, 7, 200));
	close(first);
	close(second);
	host_start(&t.a, "n1", 1, false);
}

/* dqlite must learn of it before it has a vote to send. */
static void an_idle_connection_is_closed_with_its_other_end(void **state)
{
	int fd = lead(&t.a, &t.b, 7);
	char byte;

	(void)state;
	host_stop(&t.b);
	assert_int_equal(take(fd, &byte, 1), 0);
	close(fd);
	host_start(&t.b, "n2", 2, false);
}

static void only_the_latest_leaders_connection_counts(void **state)
{
	const struct raft_traffic *traffic = front_traffic(t.b.front);
	int former = lead(&t.a, &t.b, 7), latest = lead(&t.a, &t.b, 8);

	(void)state;
	assert_true(traffic->has_leader_link);
	close(latest);
	for (int64_t end_ms = clock_now_ms() + LIMIT_MS; traffic->has_leader_link && clock_now_ms() < end_ms;)
		usleep(1000);
	assert_false(traffic->has_leader_link);
	close(former);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        FRONT_TEST(only_a_leader_whose_process_has_ended_is_succeeded),
	        FRONT_TEST(a_leader_is_succeeded_however_its_connection_ends),
	        FRONT_TEST(a_port_that_closes_slowly_is_asked_again),
	        FRONT_TEST(a_candidate_is_given_time_to_win),
	        FRONT_TEST(nobody_stands_for_election_with_a_snapshot_alone),
	        FRONT_TEST(an_idle_connection_is_closed_with_its_other_end),
	        FRONT_TEST(only_the_latest_leaders_connection_counts),
	};

	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
