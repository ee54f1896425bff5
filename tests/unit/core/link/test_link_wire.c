/* What a hub does with connections on which the test itself speaks, frame by frame. */
#include "link_fixture.h"

#include "core/base/log.h"
#include "core/base/str.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

static const char *const addresses[] = {"127.7.3.1", "127.7.3.2"};
static uv_loop_t loop;
static struct fixture_node nodes[2];

static int start_loop(void **state)
{
	(void)state;
	uv_loop_init(&loop);
	fixture_config(&nodes[0], 0, NULL, addresses, 2);
	fixture_config(&nodes[1], 1, NULL, addresses, 2);
	return 0;
}

static int end_loop(void **state)
{
	(void)state;
	return fixture_end(&loop, nodes, 2);
}

static const char upgrade[] = "GET /v1/peer HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                              "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
                              "Sec-WebSocket-Protocol: mha-peer-1\r\n\r\n";

/* A client's text frame, masked with zeros. */
static void add_frame(struct buf *b, const char *text, size_t len)
{
	unsigned char head[14] = {0x81};
	size_t n = 2, i;

	if (len < 126) {
		head[1] = (unsigned char)(0x80 | len);
	} else {
		head[1] = 0x80 | 127;
		for (i = 0; i < 8; i++)
			head[2 + i] = (unsigned char)((uint64_t)len >> (56 - 8 * i));
		n = 10;
	}
	buf_add(b, head, n + 4);
	buf_add(b, text, len);
}

static void add_hello(struct buf *b, const char *name)
{
	char text[100];
	int len = snprintf(text, sizeof text, "{\"node\":\"%s\",\"hello\":{}}", name);

	buf_puts(b, upgrade);
	add_frame(b, text, (size_t)len);
	add_frame(b, "{\"welcome\":true}", 16);
}

/* A connection of the test's own, to say things bit by bit. */
static int connect_raw(const char *address)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(fixture_port())};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	inet_pton(AF_INET, address, &sa.sin_addr);
	assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof sa), 0);
	return fd;
}

static void say_text(int fd, const char *text)
{
	struct buf b = {0};

	add_frame(&b, text, strlen(text));
	assert_int_equal(send(fd, b.data, b.len, MSG_NOSIGNAL), b.len);
	buf_done(&b);
}

static bool has_seen_first_hello(void *arg)
{
	return strcmp(((struct fixture_node *)arg)->hello, "{\"link\":1}") == 0;
}

/* What the dialler had sent on a connection that it has given up may arrive after it has dialled again. */
static void older_connection_delivers_nothing_after_a_newer_hello(void **state)
{
	int old, newer;

	(void)state;
	fixture_start(&nodes[1], &loop);
	old = connect_raw(addresses[1]);
	assert_int_equal(send(old, upgrade, strlen(upgrade), MSG_NOSIGNAL), strlen(upgrade));
	say_text(old, "{\"node\":\"n1\",\"hello\":{\"link\":1}}");
	assert_true(fixture_run(&loop, has_seen_first_hello, &nodes[1]));
	newer = connect_raw(addresses[1]);
	assert_int_equal(send(newer, upgrade, strlen(upgrade), MSG_NOSIGNAL), strlen(upgrade));
	say_text(newer, "{\"node\":\"n1\",\"hello\":{\"link\":2}}");
	say_text(newer, "{\"welcome\":true}");
	say_text(newer, "{\"t\":\"ask\"}");
	assert_true(fixture_run(&loop, fixture_has_frame, &nodes[1]));
	(void)!send(old, "\x81\x90\0\0\0\0{\"welcome\":true}\x81\x8f\0\0\0\0{\"t\":\"release\"}", 43, MSG_NOSIGNAL);
	fixture_run_for(&loop, 300);
	assert_int_equal(nodes[1].ups, 1);
	assert_int_equal(nodes[1].downs, 0);
	assert_int_equal(nodes[1].frames, 1);
	assert_string_equal(nodes[1].frame, "{\"t\":\"ask\"}");
	close(old);
	close(newer);
}

static void oversized_frame_closes_the_link(void **state)
{
	struct buf b = {0};
	char *huge = mem_alloc(1100 * 1024), *answer;

	(void)state;
	memset(huge, 'x', 1100 * 1024);
	fixture_start(&nodes[1], &loop);
	add_hello(&b, "n1");
	add_frame(&b, huge, 1100 * 1024);
	answer = fixture_exchange(&loop, addresses[1], b.data, b.len);
	assert_int_equal(nodes[1].ups, 1);
	assert_int_equal(nodes[1].downs, 1);
	assert_string_equal(nodes[1].reason, "it sent a frame of more than 1 MiB");
	assert_int_equal(nodes[1].frames, 0);
	free(answer);
	free(huge);
	buf_done(&b);
}

static void newer_link_of_a_peer_replaces_the_older(void **state)
{
	struct buf b = {0};
	int fd;
	pid_t pid;

	(void)state;
	fixture_start_linked(&loop, nodes, 2);
	add_hello(&b, "n1");
	pid = fixture_exchange_start(addresses[1], b.data, b.len, &fd);
	assert_true(fixture_run(&loop, fixture_has_two_ups, &nodes[1]));
	assert_int_equal(nodes[1].downs, 1);
	assert_string_equal(nodes[1].reason, "replaced by a newer link");
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	close(fd);
	buf_done(&b);
}

static void link_at_another_path_or_without_the_subprotocol_is_not_accepted(void **state)
{
	static const char *const bad[] = {
	        "GET /other HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: "
	        "dGhlIHNhbXBsZSBub25jZQ==\r\n"
	        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: mha-peer-1\r\n\r\n",
	        "GET /v1/peer HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: "
	        "dGhlIHNhbXBsZSBub25jZQ==\r\n"
	        "Sec-WebSocket-Version: 13\r\n\r\n",
	};
	unsigned i;

	(void)state;
	fixture_start(&nodes[1], &loop);
	for (i = 0; i < 2; i++) {
		char *answer = fixture_exchange(&loop, addresses[1], bad[i], strlen(bad[i]));

		assert_null(strstr(answer, "101 Switching"));
		free(answer);
	}
}

static void first_frame_that_is_no_hello_closes_the_link(void **state)
{
	struct buf b = {0};
	char *answer;

	(void)state;
	fixture_start(&nodes[1], &loop);
	buf_puts(&b, upgrade);
	add_frame(&b, "{\"x\":[", 6);
	answer = fixture_exchange(&loop, addresses[1], b.data, b.len);
	assert_non_null(strstr(answer, "101 Switching"));
	assert_int_equal(nodes[1].ups, 0);
	free(answer);
	buf_done(&b);
}

#define test(f) cmocka_unit_test_setup_teardown(f, start_loop, end_loop)

int main(void)
{
	const struct CMUnitTest tests[] = {
	        test(oversized_frame_closes_the_link),
	        test(older_connection_delivers_nothing_after_a_newer_hello),
	        test(newer_link_of_a_peer_replaces_the_older),
	        test(link_at_another_path_or_without_the_subprotocol_is_not_accepted),
	        test(first_frame_that_is_no_hello_closes_the_link),
	};

	log_init("test_link_wire", "");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
