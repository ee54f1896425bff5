/* The raft port, with TLS and without, but without dqlite. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "tests/unit/store/raft/front_fixture.h"
#include "store/dq/net.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/pem.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define FLOOD     1000
#define BIG_BYTES ((size_t)4 << 20)
#define HELLO     "greetings"

/* Does an echo answer at the other end? */
static bool answers(int fd, char letter)
{
	char buf[1 + sizeof HELLO] = "";

	if (send(fd, HELLO, sizeof HELLO, MSG_NOSIGNAL) != sizeof HELLO)
		return false;
	return take(fd, buf, sizeof buf) == sizeof buf && buf[0] == letter && strcmp(buf + 1, HELLO) == 0;
}

static void assert_way(struct host *from, struct host *to)
{
	int fd = open_way(from, to->address, "");

	assert_true(answers(fd, 'r'));
	close(fd);
}

static void assert_closed(int fd)
{
	char byte;

	assert_int_equal(take(fd, &byte, 1), 0);
	close(fd);
}

/* It has to speak first: nothing comes back from a silent way in any case. */
static void assert_no_way(struct host *from, struct host *to)
{
	int fd = open_way(from, to->address, "");

	assert_false(answers(fd, 'r'));
	close(fd);
}

static int dial_tcp(const char *from, const char *to)
{
	struct sockaddr_storage ss;
	struct sockaddr_in local = {.sin_family = AF_INET};
	struct err e = ERR_INIT;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(fd >= 0);
	inet_pton(AF_INET, from, &local.sin_addr);
	assert_int_equal(bind(fd, (struct sockaddr *)&local, sizeof local), 0);
	assert_int_equal(net_parse(to, &ss, &e), 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&ss, sizeof(struct sockaddr_in)), 0);
	return fd;
}

/* --- tests --- */

static void the_first_bytes_decide_where_a_connection_leads(void **state)
{
	int raft = open_way(&t.a, t.b.address, ""), sql = open_way(&t.a, t.b.address, FRONT_SQL);

	(void)state;
	assert_true(answers(raft, 'r'));
	assert_true(answers(sql, 's'));
	close(raft);
	close(sql);
}

static void dqlites_own_way_leads_there_too(void **state)
{
	int fd = -1;

	(void)state;
	assert_int_equal(front_dial(t.a.front, t.b.address, &fd), 0);
	assert_true(answers(fd, 'r'));
	close(fd);
	assert_int_equal(front_dial(t.a.front, "127.0.0.31:1", &fd), ECONNREFUSED);
}

/* Much more than all buffers on the way hold, both ways at once: nothing is lost, nothing stands still. */
static void large_amounts_pass_both_ways(void **state)
{
	int fd = open_way(&t.a, t.b.address, "");
	char *out = mem_alloc(BIG_BYTES), *in = mem_alloc(BIG_BYTES + 1);
	size_t sent = 0, got = 0;

	(void)state;
	for (size_t i = 0; i < BIG_BYTES; i++)
		out[i] = (char)(i * 31 + i / 251);
	while (got < BIG_BYTES + 1) {
		struct pollfd p = {.fd = fd, .events = (short)(POLLIN | (sent < BIG_BYTES ? POLLOUT : 0))};
		ssize_t n;

		if (poll(&p, 1, LIMIT_MS) <= 0)
			fail_msg("stands still at %zu sent, %zu received", sent, got);
		n = (p.revents & POLLOUT) != 0 ? send(fd, out + sent, BIG_BYTES - sent, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
		sent += n > 0 ? (size_t)n : 0;
		n = (p.revents & POLLIN) != 0 ? recv(fd, in + got, BIG_BYTES + 1 - got, MSG_DONTWAIT) : 0;
		got += n > 0 ? (size_t)n : 0;
	}
	assert_memory_equal(in + 1, out, BIG_BYTES);
	free(out);
	free(in);
	close(fd);
}

static void another_node_at_the_address_is_refused(void **state)
{
	(void)state;
	t.list[1].name = "n3"; /* says the list; n2 answers */
	front_set_nodes(t.a.front, &t.nodes);
	assert_no_way(&t.a, &t.b);
	t.nodes.nodes_count = 1; /* not listed: any node of the cluster */
	front_set_nodes(t.a.front, &t.nodes);
	assert_way(&t.a, &t.b);
}

static void a_removed_node_is_neither_dialled_nor_let_in(void **state)
{
	int open = open_way(&t.b, t.a.address, ""), fd = -1;

	(void)state;
	assert_true(answers(open, 'r'));
	t.list[1].is_removed = true;
	front_set_nodes(t.a.front, &t.nodes); /* n1 knows that n2 was removed */
	assert_closed(open);                  /* within the next tick */
	assert_no_way(&t.b, &t.a);
	assert_no_way(&t.a, &t.b);
	assert_int_equal(front_dial(t.a.front, t.b.address, &fd), EHOSTUNREACH);
}

static void an_open_connection_ends_when_its_certificate_is_revoked(void **state)
{
	int open = open_way(&t.b, t.a.address, "");
	struct pki_info own;

	(void)state;
	assert_true(answers(open, 'r'));
	assert_int_equal(pki_describe(t.b.cert, &own, NULL), ERR_OK);
	tls_host_write(&t.a.files, "revoked", own.serial, 0644);
	assert_closed(open);
	assert_no_way(&t.b, &t.a);
}

static void rotation_leaves_open_connections_alone(void **state)
{
	struct tls_leaf next = tls_leaf(&t.ca, PKI_NODE, "n2", TLS_UUID);
	int open = open_way(&t.a, t.b.address, "");
	int64_t end_ms = clock_now_ms() + LIMIT_MS;
	unsigned before = tls_refresh(t.b.tls);
	char buf[sizeof HELLO];

	(void)state;
	assert_true(answers(open, 'r'));
	tls_host_give(&t.b.files, &t.ca, &next);
	while (tls_refresh(t.b.tls) == before && clock_now_ms() < end_ms)
		usleep(50000);
	assert_int_not_equal(tls_refresh(t.b.tls), before);
	assert_way(&t.a, &t.b);
	assert_int_equal(send(open, HELLO, sizeof HELLO, MSG_NOSIGNAL), sizeof HELLO);
	assert_int_equal(take(open, buf, sizeof buf), sizeof buf);
	close(open);
}

static void an_administrators_certificate_opens_nothing(void **state)
{
	struct tls_leaf admin = tls_leaf(&t.ca, PKI_ADMIN, "n1", TLS_UUID);
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	BIO *cert = BIO_new_mem_buf(admin.cert, -1), *key = BIO_new_mem_buf(admin.key, -1);
	X509 *x = PEM_read_bio_X509(cert, NULL, NULL, NULL);
	EVP_PKEY *k = PEM_read_bio_PrivateKey(key, NULL, NULL, NULL);
	SSL *ssl = SSL_new(ctx);
	int fd = dial_tcp("127.0.0.39", t.b.address);
	char byte;

	(void)state;
	assert_int_equal(SSL_use_cert_and_key(ssl, x, k, NULL, 1), 1);
	SSL_set_fd(ssl, fd);
	assert_int_equal(SSL_connect(ssl), 1);
	(void)SSL_write(ssl, HELLO, sizeof HELLO);
	assert_true(SSL_read(ssl, &byte, 1) <= 0);
	SSL_free(ssl);
	SSL_CTX_free(ctx);
	X509_free(x);
	EVP_PKEY_free(k);
	BIO_free(cert);
	BIO_free(key);
	close(fd);
}

static void plain_bytes_and_silence_are_sent_away(void **state)
{
	int loud = dial_tcp("127.0.0.39", t.b.address), silent = dial_tcp("127.0.0.39", t.b.address);
	char buf[64];

	(void)state;
	assert_int_equal(send(loud, FRONT_SQL "more", 12, MSG_NOSIGNAL), 12);
	while (take(loud, buf, 1) == 1) /* TLS says goodbye with an alert */
		;
	close(loud);
	assert_closed(silent);
}

/* Silent connections without end, the next as soon as one is closed: nodes get in all the same. */
static void a_flood_of_silent_connections_keeps_nobody_out(void **state)
{
	static int fds[FLOOD];

	(void)state;
	for (int i = 0; i < FLOOD; i++)
		fds[i] = dial_tcp("127.0.0.39", t.b.address);
	for (int i = 0; i < 5; i++)
		assert_way(&t.a, &t.b);
	for (int i = 0; i < FLOOD; i++)
		close(fds[i]);
	assert_way(&t.a, &t.b);
}

static void stopping_closes_what_is_open_and_refuses_what_is_new(void **state)
{
	int open = open_way(&t.a, t.b.address, ""), fd = -1;

	(void)state;
	assert_true(answers(open, 'r'));
	front_stop(t.a.front);
	assert_closed(open);
	assert_int_equal(front_connect(t.a.front, t.b.address, "", &fd), ESHUTDOWN);
	front_free(t.a.front);
	t.a.front = NULL;
}

#define PLAIN(name)                                                                                                            \
	{                                                                                                                      \
		"plain_" #name, name, front_setup_plain, front_teardown, NULL                                                  \
	}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        FRONT_TEST(the_first_bytes_decide_where_a_connection_leads),
	        PLAIN(the_first_bytes_decide_where_a_connection_leads),
	        FRONT_TEST(dqlites_own_way_leads_there_too),
	        PLAIN(dqlites_own_way_leads_there_too),
	        FRONT_TEST(large_amounts_pass_both_ways),
	        PLAIN(large_amounts_pass_both_ways),
	        FRONT_TEST(another_node_at_the_address_is_refused),
	        FRONT_TEST(a_removed_node_is_neither_dialled_nor_let_in),
	        FRONT_TEST(an_open_connection_ends_when_its_certificate_is_revoked),
	        FRONT_TEST(rotation_leaves_open_connections_alone),
	        FRONT_TEST(an_administrators_certificate_opens_nothing),
	        FRONT_TEST(plain_bytes_and_silence_are_sent_away),
	        FRONT_TEST(a_flood_of_silent_connections_keeps_nobody_out),
	        PLAIN(a_flood_of_silent_connections_keeps_nobody_out),
	        FRONT_TEST(stopping_closes_what_is_open_and_refuses_what_is_new),
	};

	const struct rlimit files = {4096, 4096}; /* both ends of the flood are here */

	signal(SIGPIPE, SIG_IGN);
	(void)setrlimit(RLIMIT_NOFILE, &files);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
