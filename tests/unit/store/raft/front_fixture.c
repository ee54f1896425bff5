#include "tests/unit/store/raft/front_fixture.h"

#include "core/base/str.h"
#include "tests/unit/store/store_fixture.h"

#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

/* --- what stands for dqlite and the SQL front end: says its letter, then what it hears --- */

static void *echo_one(void *arg)
{
	int fd = (int)(intptr_t)arg;
	char buf[16384];
	ssize_t n;

	while ((n = recv(fd, buf, sizeof buf, 0)) > 0) {
		for (ssize_t at = 0, m; at < n; at += m)
			if ((m = send(fd, buf + at, (size_t)(n - at), MSG_NOSIGNAL)) <= 0)
				break;
	}
	close(fd);
	return NULL;
}

static void *echo_main(void *arg)
{
	struct echo *x = arg;
	pthread_t thread;
	int fd;

	while ((fd = accept(x->listen_fd, NULL, NULL)) >= 0) {
		if (send(fd, &x->letter, 1, MSG_NOSIGNAL) == 1 &&
		    pthread_create(&thread, NULL, echo_one, (void *)(intptr_t)fd) == 0)
			pthread_detach(thread);
		else
			close(fd);
	}
	return NULL;
}

static void echo_start(struct echo *x, const char *what, char letter)
{
	static unsigned count;
	struct sockaddr_un sun = {.sun_family = AF_UNIX};

	snprintf(x->name, sizeof x->name, "@mha-test-%d-%u-%s", getpid(), count++, what);
	x->letter = letter;
	memcpy(sun.sun_path, x->name, strlen(x->name));
	sun.sun_path[0] = '\0';
	x->listen_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(x->listen_fd, (struct sockaddr *)&sun,
	                      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(x->name))),
	                 0);
	assert_int_equal(listen(x->listen_fd, 64), 0);
	assert_int_equal(pthread_create(&x->thread, NULL, echo_main, x), 0);
}

static void echo_stop(struct echo *x)
{
	shutdown(x->listen_fd, SHUT_RDWR);
	pthread_join(x->thread, NULL);
	close(x->listen_fd);
}

/* --- a node --- */

struct front_bench t;

void host_start(struct host *h, const char *name, unsigned number, bool is_plain)
{
	struct tls_leaf leaf = tls_leaf(&t.ca, PKI_NODE, name, TLS_UUID);
	struct front_params p = {.user_timeout_ms = 5000, .dial_ms = 2000};
	struct err e = ERR_INIT;

	tls_host_init(&h->files, name);
	tls_host_give(&h->files, &t.ca, &leaf);
	h->cert = leaf.cert;
	if (!is_plain && tls_open(&h->files.config, &h->tls, &e) != ERR_OK)
		fail_msg("%s", e.text);
	echo_start(&h->raft, "raft", 'r');
	echo_start(&h->sql, "sql", 's');
	snprintf(h->address, sizeof h->address, "127.0.0.%u:%u", 30 + number, fixture_port(number));
	p.address = h->address;
	p.raft = h->raft.name;
	p.sql = h->sql.name;
	p.tls = h->tls;
	if (front_open(&p, &h->front, &e) != ERR_OK)
		fail_msg("%s", e.text);
	front_set_nodes(h->front, &t.nodes);
	assert_int_equal(front_run(h->front, &e), ERR_OK);
}

void host_stop(struct host *h)
{
	front_stop(h->front);
	front_free(h->front);
	echo_stop(&h->raft);
	echo_stop(&h->sql);
	tls_free(h->tls);
	tls_host_done(&h->files);
}

static void name_node(unsigned i, char *name, const char *address)
{
	t.list[i].name = name;
	t.list[i].address = mem_strdup(address);
	t.list[i].raft_port = fixture_port(i + 1);
	t.list[i].is_removed = false;
}

static int start(bool is_plain)
{
	memset(&t, 0, sizeof t);
	t.ca = tls_ca(TLS_UUID);
	t.nodes.nodes = t.list;
	t.nodes.nodes_count = 2;
	name_node(0, "n1", "127.0.0.31");
	name_node(1, "n2", "127.0.0.32");
	host_start(&t.a, "n1", 1, is_plain);
	host_start(&t.b, "n2", 2, is_plain);
	return 0;
}

int front_setup(void **state)
{
	(void)state;
	return start(false);
}

int front_setup_plain(void **state)
{
	(void)state;
	return start(true);
}

int front_teardown(void **state)
{
	(void)state;
	host_stop(&t.a);
	host_stop(&t.b);
	free(t.list[0].address);
	free(t.list[1].address);
	return 0;
}

/* --- the near end --- */

/* Exactly len bytes, unless the end comes first. Returns how many. */
size_t take(int fd, char *buf, size_t len)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	size_t have = 0;
	ssize_t n;

	while (have < len) {
		if (poll(&p, 1, LIMIT_MS) <= 0)
			fail_msg("nothing came, and no end either");
		n = recv(fd, buf + have, len - have, MSG_DONTWAIT);
		if (n <= 0)
			break;
		have += (size_t)n;
	}
	return have;
}

int open_way(struct host *from, const char *address, const char *preface)
{
	int fd = -1;

	assert_int_equal(front_connect(from->front, address, preface, &fd), 0);
	return fd;
}
