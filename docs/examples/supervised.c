/* Runs a database server next to an embedded store. Prints the server's address and then its events, until standard input is
 * closed. The server stops when the program exits.
 *	cc supervised.c $(pkg-config --cflags --libs mha4rdb) -o supervised
 *	./supervised /var/lib/appliance /etc/appliance/node.yaml main [more options] */
#include <mha4rdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void event_came(void *arg, const mha_event *e)
{
	(void)arg;
	if (e->kind == MHA_EVENT_FAILOVER)
		printf("down: %s\n", e->text);
	else if (e->kind == MHA_EVENT_PRIMARY)
		printf("up\n"); /* sessions were lost: connect again */
	else if (e->kind == MHA_EVENT_GIVEN_UP)
		printf("given up: %s\n", e->text);
	fflush(stdout);
}

/* mha_open also succeeds if the server is still starting at the timeout. */
static int wait_for_server(mha *m, const char *group, mha_endpoint *e)
{
	int rc;

	while ((rc = mha_primary(m, group, e)) == MHA_ENOLEADER)
		sleep(1);
	return rc;
}

int main(int argc, char **argv)
{
	mha_subscription *s;
	char options[1024];
	mha_endpoint e;
	mha *m;
	int rc;

	if (argc < 4) {
		fprintf(stderr, "supervised DIRECTORY NODE.YAML GROUP [OPTIONS]\n");
		return 2;
	}
	snprintf(options, sizeof options, "supervise='%s' %s", argv[2], argc > 4 ? argv[4] : "");
	if (mha_open(argv[1], options, &m) != MHA_OK) {
		fprintf(stderr, "%s\n", mha_errmsg());
		return EXIT_FAILURE;
	}
	rc = mha_subscribe(m, "example", 0, 0, event_came, NULL, &s);
	if (rc == MHA_OK)
		rc = wait_for_server(m, argv[3], &e);
	if (rc != MHA_OK) {
		fprintf(stderr, "%s\n", mha_errmsg());
		mha_close(m);
		return EXIT_FAILURE;
	}
	printf("%s answers at %s, port %d\n", argv[3], e.address, e.port);
	fflush(stdout);
	while (getchar() != EOF)
		;
	mha_unsubscribe(s);
	mha_close(m);
	return EXIT_SUCCESS;
}
