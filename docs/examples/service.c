/* A scheduler for virtual machines. One copy runs on each node, and each has a cache that follows the table vm. The copy that
 * holds the lease "scheduler" is active, and places every machine that has no host. SIGUSR1 prints the cache.
 *
 *	CREATE TABLE vm (id INTEGER PRIMARY KEY, host TEXT, token BIGINT);
 *	ALTER TABLE vm ENABLE HISTORY;
 *	CREATE USER scheduler PASSWORD '...';
 *	GRANT SELECT, UPDATE ON vm TO scheduler;
 *
 *	cc service.c $(pkg-config --cflags --libs mha4rdb) -o service
 *	./service "hosts=n1,n2,n3 user=scheduler password=..." n1 6000 */
#include <inttypes.h>
#include <mha4rdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct vm {
	int64_t id;
	char host[64]; /* "": not placed */
};

struct service {
	mha *m;
	const char *node;
	unsigned ttl_ms;
	mha_lease *lease;     /* NULL: another copy may be active */
	int64_t placing;      /* the machine of the running transaction */
	pthread_mutex_t lock; /* for the cache, which a thread of the library changes */
	struct vm *vms;
	size_t vm_count;
};

/* Each line begins with the seconds since the boot. */
__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
	struct timespec now;
	va_list args;

	clock_gettime(CLOCK_BOOTTIME, &now);
	flockfile(stdout);
	printf("%lld.%06ld ", (long long)now.tv_sec, now.tv_nsec / 1000);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\n");
	fflush(stdout);
	funlockfile(stdout);
}

/* --- the cache --- */

static void cache_remove(struct service *s, const mha_value *row)
{
	for (size_t i = 0; i < s->vm_count; i++) {
		if (s->vms[i].id == row[0].as.integer) {
			s->vms[i] = s->vms[--s->vm_count];
			return;
		}
	}
}

static void cache_add(struct service *s, const mha_value *row)
{
	struct vm vm = {.id = row[0].as.integer};
	struct vm *vms = realloc(s->vms, (s->vm_count + 1) * sizeof vm);

	if (vms == NULL)
		abort();
	if (row[1].type == MHA_TEXT)
		snprintf(vm.host, sizeof vm.host, "%s", row[1].as.text);
	s->vms = vms;
	s->vms[s->vm_count++] = vm;
}

static void rows_cb(void *arg, const mha_rows *rows)
{
	struct service *s = arg;

	if (rows->kind == MHA_ROWS_ENDED) {
		say("error: %s", rows->text);
		_Exit(EXIT_FAILURE);
	}
	pthread_mutex_lock(&s->lock);
	if (rows->kind == MHA_ROWS_RESET)
		s->vm_count = 0;
	for (size_t i = 0; i < rows->change_count; i++) {
		if (rows->changes[i].old_row != NULL)
			cache_remove(s, rows->changes[i].old_row);
		if (rows->changes[i].new_row != NULL)
			cache_add(s, rows->changes[i].new_row);
	}
	pthread_mutex_unlock(&s->lock);
	say("%s %zu rows at revision %" PRId64, rows->kind == MHA_ROWS_RESET ? "loaded" : "changed", rows->change_count,
	    rows->revision);
}

static void cache_print(struct service *s)
{
	pthread_mutex_lock(&s->lock);
	for (size_t i = 0; i < s->vm_count; i++)
		say("vm %" PRId64 " %s", s->vms[i].id, s->vms[i].host);
	say("cached %zu rows", s->vm_count);
	pthread_mutex_unlock(&s->lock);
}

/* 0: all are placed. */
static int64_t cache_find_unplaced(struct service *s)
{
	int64_t id = 0;

	pthread_mutex_lock(&s->lock);
	for (size_t i = 0; i < s->vm_count && id == 0; i++)
		if (s->vms[i].host[0] == '\0')
			id = s->vms[i].id;
	pthread_mutex_unlock(&s->lock);
	return id;
}

/* --- the active copy --- */

/* This is the place to end any work that is under way. */
static void lost_cb(void *arg, const char *reason)
{
	(void)arg;
	say("lost the lease: %s", reason);
}

/* The process may be paused at any point, so only the store can tell whether the token is still current. */
static int place(mha_tx *tx, void *arg)
{
	const struct service *s = arg;
	const mha_value values[] = {mha_text(s->node), mha_int(mha_lease_token(s->lease)), mha_int(s->placing)};
	int rc = mha_tx_require(tx, s->lease);

	if (rc != MHA_OK)
		return rc;
	return mha_tx_exec(tx, "UPDATE vm SET host = $1, token = $2 WHERE id = $3 AND host IS NULL", values, 3, NULL);
}

static void step(struct service *s)
{
	int rc = MHA_OK;

	if (s->lease == NULL) {
		rc = mha_lease_acquire(s->m, "scheduler", s->node, s->ttl_ms, 1000, lost_cb, s, &s->lease);
		if (rc == MHA_OK)
			say("active with token %" PRId64, mha_lease_token(s->lease));
	} else if (mha_lease_remaining_ms(s->lease) == 0) {
		say("standby");
		rc = mha_lease_release(s->lease);
		s->lease = NULL;
	} else if ((s->placing = cache_find_unplaced(s)) != 0) {
		say("placing vm %" PRId64, s->placing);
		rc = mha_transact(s->m, place, s);
	}
	if (rc != MHA_OK && rc != MHA_EBUSY) {
		say("error: %s", mha_errmsg());
		sleep(1);
	}
}

/* The service may start before the store does. */
static int start(struct service *s, const char *options, mha_subscription **ret)
{
	for (;;) {
		int rc = s->m == NULL ? mha_connect(options, &s->m) : MHA_OK;

		if (rc == MHA_OK)
			rc = mha_watch_rows(s->m, "vm", 0, rows_cb, s, ret);
		if (rc != MHA_OK)
			say("error: %s", mha_errmsg());
		if (rc != MHA_EUNREACHABLE && rc != MHA_ENOLEADER)
			return rc;
		sleep(1);
	}
}

int main(int argc, char **argv)
{
	const struct timespec pause = {0, 20000000};
	struct service s = {.lock = PTHREAD_MUTEX_INITIALIZER};
	mha_subscription *watch;
	sigset_t signals;
	int number;

	if (argc != 4) {
		fprintf(stderr, "service OPTIONS NODE TTL_MS\n");
		return EXIT_FAILURE;
	}
	s.node = argv[2];
	s.ttl_ms = (unsigned)atoi(argv[3]);
	if (start(&s, argv[1], &watch) != MHA_OK)
		return EXIT_FAILURE;

	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGUSR1);
	pthread_sigmask(SIG_BLOCK, &signals, NULL); /* the library's threads take no signals */
	say("started");
	while ((number = sigtimedwait(&signals, NULL, &pause)) != SIGTERM) {
		if (number == SIGUSR1)
			cache_print(&s);
		step(&s);
	}

	say("standby");
	mha_lease_release(s.lease); /* so that another copy need not wait for the lease to expire */
	mha_unsubscribe(watch);
	mha_close(s.m);
	free(s.vms);
	return EXIT_SUCCESS;
}
