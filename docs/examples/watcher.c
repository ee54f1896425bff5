/* Prints the leader and the primary of a cluster, and then every event, across failovers. Delays each switchover briefly, as an
 * application would to finish its work.
 *	cc watcher.c $(pkg-config --cflags --libs mha4rdb) -o watcher
 *	./watcher "hosts=n1,n2,n3 user=app password=..." main backup-job 500 */
#include <inttypes.h>
#include <mha4rdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct watcher {
	int prepare_ms; /* -1: it does not acknowledge */
	mha_subscription *subscription;
};

static const char *const kinds[] = {"",          "leader",    "failover", "primary", "prepare", "node up",
                                    "node down", "recovered", "table",    "lost",    "other",   "given up"};

static int64_t now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void finish_work(int ms)
{
	const struct timespec t = {ms / 1000, ms % 1000 * 1000000L};

	nanosleep(&t, NULL);
}

/* Called on a library thread, for one event at a time. */
static void event_came(void *arg, const mha_event *e)
{
	struct watcher *w = arg;

	printf("%" PRId64 "\t%s\t%s\t%s\t%" PRId64 "\t%s\n", e->id, kinds[e->kind], e->group, e->node,
	       (now_us() - e->at_us) / 1000, e->text);
	fflush(stdout);
	if (!e->must_ack || w->prepare_ms < 0)
		return;
	if (e->kind == MHA_EVENT_PREPARE)
		finish_work(w->prepare_ms);
	if (mha_acknowledge(w->subscription, e->id) != MHA_OK)
		fprintf(stderr, "event %" PRId64 " is not acknowledged: %s\n", e->id, mha_errmsg());
}

static void say(const char *what, int rc, const mha_endpoint *e)
{
	if (rc == MHA_OK)
		printf("%s\t%s\t%s\t%d\n", what, e->node, e->address, e->port);
	else
		printf("%s\t%s\n", what, mha_errmsg());
	fflush(stdout);
}

int main(int argc, char **argv)
{
	struct watcher w = {.prepare_ms = argc == 5 ? atoi(argv[4]) : 0};
	mha_endpoint e;
	mha *m;

	if (argc < 4 || mha_connect(argv[1], &m) != MHA_OK) {
		fprintf(stderr, "%s\n", argc < 4 ? "watcher OPTIONS GROUP NAME [PREPARE_MS]" : mha_errmsg());
		return EXIT_FAILURE;
	}
	say("leader", mha_leader(m, &e), &e);
	say("primary", mha_primary(m, argv[2], &e), &e);
	if (mha_subscribe(m, argv[3], 0, 0, event_came, &w, &w.subscription) != MHA_OK) {
		fprintf(stderr, "%s\n", mha_errmsg());
		mha_close(m);
		return EXIT_FAILURE;
	}
	printf("subscribed\n");
	fflush(stdout);
	while (getchar() != EOF) /* until its input ends */
		;
	mha_unsubscribe(w.subscription);
	mha_close(m);
	return EXIT_SUCCESS;
}
